/* When a node compacts its database to free the space of deleted records. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "io/store/garbage_estimate.h"

enum { DATABASE_BYTES = 8 << 20, FILE_BYTES = 4096, TOMBSTONE_BYTES = 200, CHECK_MS = 1000 };

static const uint64_t plenty = 100ULL << 30, little = 100 << 20;
static struct garbage garbage;
static uint64_t now_ms = 5000;

/* Deletes that many files, and returns true if the next check starts a compaction. */
static bool compacts_after(unsigned deletions, uint64_t available)
{
    for (unsigned i = 0; i < deletions; i++)
        garbage_note_write(&garbage, slice_of(&i, sizeof i), FILE_BYTES, TOMBSTONE_BYTES);
    now_ms += CHECK_MS;
    if (!garbage_is_due(&garbage, DATABASE_BYTES, available) ||
        garbage_postpone(&garbage, DATABASE_BYTES, available, now_ms))
        return false;
    garbage_clear(&garbage);
    return true;
}

static void a_mass_deletion_is_compacted_once_at_its_end(void **state)
{
    (void)state;
    for (int check = 0; check < 10; check++)
        assert_false(compacts_after(1000, plenty));
    assert_true(compacts_after(0, plenty));
    assert_false(compacts_after(0, plenty));
}

static void endless_deletions_are_compacted_every_minute(void **state)
{
    (void)state;
    for (int minute = 0; minute < 2; minute++) {
        for (int check = 0; check < GARBAGE_POSTPONE_MS / CHECK_MS; check++)
            assert_false(compacts_after(1000, plenty));
        assert_true(compacts_after(1000, plenty));
    }
}

static void a_filling_disk_is_compacted_at_once(void **state)
{
    (void)state;
    assert_true(compacts_after(1000, little));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_mass_deletion_is_compacted_once_at_its_end),
        cmocka_unit_test(endless_deletions_are_compacted_every_minute),
        cmocka_unit_test(a_filling_disk_is_compacted_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
