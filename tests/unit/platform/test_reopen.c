/* A database that has failed, and whose directory is away, is opened again only after pauses. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "io/recovery/database_files.h"
#include "io/store/rocks.h"

enum { READS = 1000, RETURN_WAIT_MS = 30000, POLL_MS = 10 };

static void reads_share_one_attempt(void **state)
{
    (void)state;
    char top[] = "/tmp/toystore-reopen.XXXXXX", path[64], away[64], error[200] = "";
    struct rocks rocks;
    assert_non_null(mkdtemp(top));
    snprintf(path, sizeof path, "%s/db", top);
    snprintf(away, sizeof away, "%s/away", top);
    assert_int_equal(rocks_open(&rocks, path, ROCKS_NEW, error, sizeof error), 0);
    assert_int_equal(rename(path, away), 0);
    assert_int_equal(symlink("nowhere", path), 0); /* so that RocksDB creates no directory */
    atomic_store(&rocks.failed, true);
    assert_int_not_equal(rocks_recover(&rocks), 0);

    for (unsigned i = 0; i < READS; i++)
        assert_int_equal(rocks_read_begin(&rocks), -EIO);
    assert_in_range(atomic_load(&rocks.openings), 1, READS / 100);

    assert_int_equal(unlink(path), 0);
    assert_int_equal(rename(away, path), 0);
    for (unsigned ms = 0; rocks_read_begin(&rocks) != 0; ms += POLL_MS) {
        assert_in_range(ms, 0, RETURN_WAIT_MS);
        usleep(POLL_MS * 1000);
    }
    rocks_read_end(&rocks);
    rocks_close(&rocks);
    assert_int_equal(database_remove(path), 0);
    assert_int_equal(rmdir(top), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reads_share_one_attempt),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
