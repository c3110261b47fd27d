/* A sync never misses a new log, although it lists the directory only after a change. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "io/store/log_sync.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static char top[] = "/tmp/toystore-log-sync.XXXXXX";
static char database[64];

static const char *log_path(unsigned number)
{
    static char path[100];
    snprintf(path, sizeof path, "%s/%06u.log", database, number);
    return path;
}

static void append(unsigned number)
{
    int fd = open(log_path(number), O_WRONLY | O_CREAT | O_APPEND, 0600);
    assert_int_equal(write(fd, "x", 1), 1);
    close(fd);
}

/* The mark must have all of the log, so that a shorter one is found corrupt. */
static void assert_marked(unsigned number, off_t size)
{
    char error[300];
    assert_int_equal(log_mark_check(database, error, sizeof error), 0);
    assert_int_equal(truncate(log_path(number), size - 1), 0);
    assert_int_equal(log_mark_check(database, error, sizeof error), -EUCLEAN);
    append(number);
}

static void every_new_log_is_synced(void **state)
{
    enum { LOGS = 12 };
    struct log_sync sync;
    (void)state;
    assert_non_null(mkdtemp(top));
    snprintf(database, sizeof database, "%s/db", top);
    assert_int_equal(mkdir(database, 0700), 0);
    log_sync_init(&sync);
    for (unsigned number = 1; number <= LOGS; number++) {
        /* Some logs follow each other at once, and the others once the listing is trusted. */
        off_t size = 0;
        do {
            append(number);
            assert_int_equal(log_sync_run(&sync, database), 0);
            assert_marked(number, ++size);
        } while (number % 4 == 0 && sync.listed_ms <= sync.seen_ms + 25);
    }
    log_sync_free(&sync);
    for (unsigned number = 1; number <= LOGS; number++)
        unlink(log_path(number));
    log_mark_remove(database);
    assert_int_equal(rmdir(database) + rmdir(top), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_new_log_is_synced)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
