/* The fsynced copy of the write-ahead log's mark shows that a log is too short. It may be much
 * older than a lost mark, so it never shows that corruption lies beyond the last fsync. */
#include "io/recovery/wal_sync_mark.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

enum { SYNCED_BYTES = 100 };

#define LOG "db/000007.log"

static char directory[] = "/tmp/toystore-log-mark-XXXXXX";

/* Leaves the copy, and a log of that size, but no mark. */
static void lose_mark(off_t log_size)
{
    struct log_mark_file file = {.fd = -1};
    int fd = open(LOG, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    assert_true(fd >= 0 && ftruncate(fd, log_size) == 0 && close(fd) == 0);
    log_mark_put(&file, "db", &(struct log_mark){.number = 7, .size = SYNCED_BYTES});
    log_mark_close(&file);
    assert_true(log_mark_copy("db", "copy"));
    log_mark_remove("db");
}

static void the_copy_exposes_a_short_log(void **state)
{
    (void)state;
    char error[200];
    lose_mark(SYNCED_BYTES - 1);
    assert_true(log_mark_restore("db", "copy"));
    assert_int_equal(log_mark_check("db", error, sizeof error), -EUCLEAN);
}

static void the_copy_does_not_vouch_for_a_longer_log(void **state)
{
    (void)state;
    lose_mark(SYNCED_BYTES + 1);
    assert_true(log_mark_restore("db", "copy"));
    assert_false(log_mark_proves("db"));
}

static int make_directory(void **state)
{
    (void)state;
    return mkdtemp(directory) == NULL || chdir(directory) != 0 || mkdir("db", 0700) != 0 ? -1 : 0;
}

static int remove_directory(void **state)
{
    (void)state;
    log_mark_remove("db");
    return unlink("copy") | unlink(LOG) | rmdir("db") | rmdir(directory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_copy_exposes_a_short_log),
                                       cmocka_unit_test(the_copy_does_not_vouch_for_a_longer_log)};
    return cmocka_run_group_tests(tests, make_directory, remove_directory);
}
