/* Which versions a register keeps for snapshots, and what a snapshot shows of it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "io/store/value_files.h"
#include "rules/snapshot_settings.h"
#include "rules/versions_kept_for_snapshots.h"

#define MINUTE HISTORY_MINUTE_US
#define HOUR   (60 * MINUTE)
#define DAY    (24 * HOUR)

static const uint64_t noon = 20000 * DAY + 12 * HOUR;

static struct arena arena;
static struct record record;
static struct retention plan;
static struct old_version_rules rules;

static int begin(void **state)
{
    (void)state;
    record = (struct record){0};
    plan = (struct retention){.known = true, .minute_us = MINUTE, .closed_us = noon};
    rules = (struct old_version_rules){.plan = &plan, .monotonic = true};
    return 0;
}

static int end(void **state)
{
    (void)state;
    arena_free(&arena);
    return 0;
}

/* NULL is a tombstone. The op and the file are numbered by the time. */
static struct version version_of(uint64_t now_us, const char *value)
{
    struct version version = {.kind = value ? TOYSTORE_FILE : TOYSTORE_TOMBSTONE};
    version.op.sequence = now_us;
    version.attributes.file.sequence = value ? 1 : 0;
    version.value = slice_str(value ? value : "");
    version.checksum = version_checksum(&version);
    return version;
}

/* Returns false if the put needs a copy first. */
static bool put_copying(uint64_t now_us, uint64_t asker_us, const char *value,
                        struct old_version_copy *ret_copy)
{
    struct reg reg = {.version = version_of(now_us, value)};
    rules.now_us = now_us;
    for (size_t i = 0; i < record.sloppy_count; i++)
        covers_add_one(&arena, &reg.version, &record.sloppy[i].version.op, (struct era){0});
    bool done = old_versions_on_put(&arena, &rules, &record, asker_us, &reg, ret_copy);
    if (done)
        record = (struct record){.has_register = true, .reg = reg};
    return done;
}

static void put(uint64_t now_us, const char *value)
{
    struct old_version_copy copy;
    assert_true(put_copying(now_us, 0, value, &copy));
}

/* Replaces the register and the sloppy put before it, if there is one. */
static void put_sloppy(uint64_t now_us, const char *value)
{
    struct sloppy *sloppy = arena_alloc(&arena, sizeof *sloppy);
    sloppy->version = version_of(now_us, value);
    sloppy->version.op.session.bytes[0] = 1;
    sloppy->version.time_us = 5; /* the asker's clock decides nothing */
    sloppy->sees = record.reg.ballot;
    rules.now_us = now_us;
    old_versions_stamp_sloppy(&rules, &record, sloppy);
    record.sloppy = sloppy;
    record.sloppy_count = 1;
}

static enum old_version_result sight_at(uint64_t at_us)
{
    const struct version *version = NULL;
    return old_version_at(&arena, &rules, &record, at_us, &version);
}

static bool shows_at(uint64_t at_us, const char *value)
{
    const struct version *version = NULL;
    enum old_version_result sight = old_version_at(&arena, &rules, &record, at_us, &version);
    return value ? sight == OLD_VERSION_FOUND && slice_equal(version->value, slice_str(value))
                 : sight == OLD_VERSION_ABSENT;
}

static void assert_encodes(void)
{
    struct buf bytes = {0};
    struct record read;
    record_encode(&bytes, &record);
    assert_int_equal(record_decode(&arena, buf_slice(&bytes), &read), 0);
    assert_true(record_equal(&read, &record));
    buf_free(&bytes);
}

static const char *large_value(void)
{
    static char large[OLD_VERSION_INLINE_MAX + 2];
    memset(large, 'x', sizeof large - 1);
    return large;
}

static void a_plan_needs_listed_snapshots_and_open_minutes(void **state)
{
    struct snapshot_span span;
    (void)state;
    retention_add(&plan, noon - HOUR + 7);
    assert_false(retention_needs(&plan, noon - 10 * MINUTE, noon + MINUTE, NULL));
    assert_false(retention_needs(&plan, noon - 2 * HOUR, noon - HOUR + 7, NULL));
    assert_true(retention_needs(&plan, noon - HOUR + 7, noon - HOUR + 8, NULL));
    assert_true(retention_needs(&plan, noon + 1, noon + 3 * MINUTE + 1, &span));
    assert_int_equal(span.first_us, noon + MINUTE);
    assert_int_equal(span.last_us, noon + 3 * MINUTE);
    assert_true(retention_needs(&(struct retention){.known = false}, 1, 2, NULL));
    assert_false(retention_needs(&(struct retention){.known = true}, 0, noon, NULL));
}

static void each_snapshot_has_its_version(void **state)
{
    (void)state;
    put(noon + 1, "one");
    put(noon + MINUTE + 1, "two");
    put(noon + MINUTE + 2, "three");
    put(noon + 2 * MINUTE + 1, NULL);
    put(noon + 4 * MINUTE, "four");
    assert_true(shows_at(noon, NULL));
    assert_true(shows_at(noon + MINUTE, "one"));
    assert_true(shows_at(noon + 2 * MINUTE, "three"));
    assert_true(shows_at(noon + 3 * MINUTE, NULL));
    assert_true(shows_at(noon + 4 * MINUTE, "four"));
    assert_int_equal(record.reg.past_count, 3); /* "two" was current at no full minute */
    assert_encodes();
}

static void a_stamp_never_goes_back(void **state)
{
    (void)state;
    put(noon + DAY, "one");
    put(noon, "two");
    assert_int_equal(record.reg.since_us, noon + DAY + 1);
}

static void protocol_4_follows_an_asker_for_five_seconds(void **state)
{
    struct old_version_copy copy;
    (void)state;
    rules.monotonic = false;
    put_copying(noon + 1000, noon + 3000, "one", &copy);
    assert_int_equal(record.reg.since_us, noon + 3000);
    put(noon + 2000, "two");
    assert_int_equal(record.reg.since_us, noon + 3001);
    put_copying(noon + 4000, noon + DAY, "three", &copy);
    assert_int_equal(record.reg.since_us, noon + 4000 + STAMP_AHEAD_MAX_US);
}

static void a_large_value_is_copied_first(void **state)
{
    struct old_version_copy copy = {0};
    const struct version *version = NULL;
    (void)state;
    put(noon + 1, large_value());
    assert_false(put_copying(noon + MINUTE + 1, 0, "small", &copy));
    assert_int_equal(copy.op.sequence, noon + 1);
    put(noon + MINUTE + 1, NULL); /* a tombstone carries it */
    assert_false(put_copying(noon + 2 * MINUTE, 0, "again", &copy));

    copy.name.sequence = 77;
    rules.copies = &copy;
    rules.copy_count = 1;
    put(noon + 2 * MINUTE, "again");
    assert_int_equal(old_version_at(&arena, &rules, &record, noon + MINUTE, &version),
                     OLD_VERSION_COPIED);
    assert_int_equal(old_version_copy_name(&version->op, version->value).sequence, 77);
}

static void a_value_without_a_copy_stays_in_the_record(void **state)
{
    (void)state;
    put(noon + 1, large_value());
    struct old_version_copy lost = {.op = record.reg.version.op, .lost = true};
    rules.copies = &lost;
    rules.copy_count = 1;
    put(noon + MINUTE + 1, "small");
    assert_true(shows_at(noon + MINUTE, large_value()));
}

/* Returns a value that differs for each `minute`. */
static const char *value_of_minute(size_t size, unsigned minute)
{
    char *value = arena_alloc(&arena, size + 1);
    memset(value, 'A' + (int)minute, size);
    value[size] = '\0';
    return value;
}

/* Puts a value in each minute after noon, until a put needs copies. Returns the number of puts. */
static unsigned fill_register(size_t size, struct old_version_copy *ret_copy)
{
    unsigned count = 0;
    rules.carries = true;
    while (put_copying(noon + count * MINUTE + 1, 0, value_of_minute(size, count), ret_copy))
        count++;
    return count;
}

static void a_full_register_needs_copies_of_all_large_values(void **state)
{
    struct old_version_copy first, copies[OLD_VERSIONS_LARGE_MAX + 1];
    (void)state;
    unsigned count = fill_register(4000, &first);
    assert_int_equal(count, 7);
    for (unsigned i = 0; i < count; i++)
        assert_true(shows_at(noon + (i + 1) * MINUTE, value_of_minute(4000, i)));
    for (const struct old_version_copy *copy = &first; copy != NULL; copy = copy->next) {
        bool is_current = op_id_equal(&copy->op, &record.reg.version.op);
        assert_int_equal(copy->since_us, copy->op.sequence);
        assert_int_equal(copy->until_us, is_current ? 0 : copy->since_us + MINUTE);
        copies[rules.copy_count++] = *copy;
    }
    assert_int_equal(rules.copy_count, count);
    rules.copies = copies;
    put(noon + count * MINUTE + 1, value_of_minute(4000, count));
    for (unsigned i = 0; i < count; i++)
        assert_int_equal(sight_at(noon + (i + 1) * MINUTE), OLD_VERSION_COPIED);
}

static void a_full_register_is_deleted_without_a_copy(void **state)
{
    struct old_version_copy copy;
    (void)state;
    unsigned count = fill_register(OLD_VERSION_INLINE_MAX + 1, &copy);
    assert_int_equal(count, OLD_VERSIONS_LARGE_MAX + 1);
    put(noon + count * MINUTE + 1, NULL);
}

static void a_file_record_carries_no_large_value(void **state)
{
    struct old_version_copy copy;
    (void)state;
    rules.file.sequence = 1;
    assert_int_equal(fill_register(OLD_VERSION_INLINE_MAX + 1, &copy), 1);
}

/* Gives every number of a version its longest encoding. */
static void widen(struct version *version)
{
    struct slice value = version->value;
    memset(version, 0x7f, sizeof *version);
    version->kind = TOYSTORE_FILE;
    version->value = value;
    version->extra = slice_of(NULL, 0);
    version->covers = NULL;
    version->cover_count = 0;
}

static void the_largest_carrying_register_needs_no_value_file(void **state)
{
    static struct cover covers[40];
    struct old_version_copy copy;
    struct buf bytes = {0}, stored = {0};
    struct reg reg;
    (void)state;
    rules.carries = true;
    for (unsigned minute = 0; minute < 60; minute++) {
        put(noon + minute * MINUTE + 1, value_of_minute(minute < 3 ? 2000 : 30, 0));
        widen(&record.reg.version);
    }
    memset(&reg, 0x7f, sizeof reg);
    memset(covers, 0x7f, sizeof covers);
    reg.recent_count = RECENT_MAX;
    reg.has_final_stamp = true;
    reg.version.value = slice_str(value_of_minute(OLD_VERSIONS_CARRIED_MAX, 0));
    widen(&reg.version);
    reg.version.covers = covers;
    reg.version.cover_count = ARRAY_COUNT(covers);
    rules.now_us += MINUTE;
    while (!old_versions_on_put(&arena, &rules, &record, 0, &reg, &copy))
        reg.version.value.size -= 16;
    record_encode(&bytes, &(struct record){.has_register = true, .reg = reg});
    entry_encode(&stored, &(struct entry){.promised = reg.ballot, .record = buf_slice(&bytes)});
    assert_in_range(stored.size, VALUE_FILE_MIN * 3 / 4, VALUE_FILE_MIN);
    buf_free(&bytes);
    buf_free(&stored);
}

static void a_reduced_register_shows_one_version_and_gaps(void **state)
{
    struct old_version_copy copy;
    (void)state;
    unsigned count = fill_register(4000, &copy);
    const struct record whole = record;
    for (unsigned read = 0; read <= count; read++) {
        unsigned shown = read == 0 ? count : read;
        record = whole;
        assert_true(old_versions_reduce(&arena, read == 0 ? 0 : noon + read * MINUTE, &record.reg));
        assert_true(old_versions_have_gap(&record.reg));
        assert_true(shows_at(noon + shown * MINUTE, value_of_minute(4000, shown - 1)));
        assert_true(shows_at(noon, NULL));
        for (unsigned other = 1; other < count; other++)
            assert_int_equal(sight_at(noon + other * MINUTE) == OLD_VERSION_LOST, other != shown);
        assert_int_equal(record.reg.version.value.size, shown == count ? 4000 : 0);
        assert_encodes();
    }
    assert_false(old_versions_have_gap(&whole.reg));
}

static void a_register_with_small_old_values_is_not_reduced(void **state)
{
    (void)state;
    put(noon + 1, "one");
    put(noon + MINUTE + 1, "two");
    assert_false(old_versions_reduce(&arena, noon + MINUTE, &record.reg));
    assert_true(shows_at(noon + 2 * MINUTE, "two"));
}

static void a_version_goes_with_its_last_snapshot(void **state)
{
    (void)state;
    put(noon + 1, "one");
    put(noon + MINUTE + 1, "two");
    plan.closed_us = noon + DAY;
    retention_add(&plan, noon + MINUTE);
    old_versions_expire(&arena, &rules, &record.reg);
    assert_true(shows_at(noon + MINUTE, "one"));
    plan.time_count = 0;
    old_versions_expire(&arena, &rules, &record.reg);
    assert_int_equal(record.reg.past_count, 0);
}

static void an_overflow_spares_the_oldest_versions(void **state)
{
    (void)state;
    put(noon + 1, "named");
    plan.known = false;
    for (uint64_t i = 1; i <= 3ull * PAST_VERSIONS_MAX; i++)
        put(noon + MINUTE + i, "later");
    assert_int_equal(record.reg.past_count, PAST_VERSIONS_MAX);
    assert_true(shows_at(noon + MINUTE, "named"));
    assert_int_equal(sight_at(noon + MINUTE + 2ull * PAST_VERSIONS_MAX), OLD_VERSION_LOST);
    assert_encodes();
}

static void a_sloppy_delete_changes_no_earlier_snapshot(void **state)
{
    (void)state;
    put(noon + 1, "one");
    put_sloppy(noon + MINUTE + 1, NULL);
    assert_encodes();
    for (int absorbed = 0; absorbed < 2; absorbed++) {
        assert_true(shows_at(noon + MINUTE, "one"));
        assert_true(shows_at(noon + 2 * MINUTE, NULL));
        put(noon + 3 * MINUTE, "two");
    }
}

/* The second sloppy put is made over a register that has absorbed the first, and then loses. */
static void a_register_that_loses_hides_no_replaced_sloppy_put(void **state)
{
    (void)state;
    put(noon + 1, "one");
    put_sloppy(noon + MINUTE + 1, "two");
    struct record chosen = record;
    put(noon + 2 * MINUTE + 1, "never chosen");
    record.sloppy = chosen.sloppy;
    record.sloppy_count = 1;
    put_sloppy(noon + 2 * MINUTE + 2, "three");
    record.reg = chosen.reg;
    assert_true(shows_at(noon + MINUTE, "one"));
    assert_int_equal(sight_at(noon + 2 * MINUTE), OLD_VERSION_LOST);
    assert_true(shows_at(noon + 3 * MINUTE, "three"));
}

static void a_replaced_sloppy_put_is_an_error(void **state)
{
    (void)state;
    put(noon + 1, "one");
    put_sloppy(noon + MINUTE + 1, "two");
    assert_true(shows_at(noon + 2 * MINUTE, "two"));
    put_sloppy(noon + 2 * MINUTE + 1, "three");
    for (int absorbed = 0; absorbed < 2; absorbed++) {
        assert_true(shows_at(noon + MINUTE, "one"));
        assert_int_equal(sight_at(noon + 2 * MINUTE), OLD_VERSION_LOST);
        assert_true(shows_at(noon + 3 * MINUTE, "three"));
        put(noon + 4 * MINUTE, "four");
    }
}

static void a_forgotten_file_keeps_only_its_current_version(void **state)
{
    (void)state;
    put(noon + 1, "secret");
    put(noon + MINUTE + 1, "public");
    struct forgotten file = {.id.sequence = 1, .until_us = noon + HOUR, .visible_from_us = 1};
    plan.forgotten = &file;
    plan.forgotten_count = 1;
    assert_true(shows_at(noon + MINUTE, NULL));
    assert_true(shows_at(noon + 2 * MINUTE, "public"));
    file.visible_from_us = noon + 3 * MINUTE;
    assert_true(shows_at(noon + 2 * MINUTE, NULL));
    old_versions_expire(&arena, &rules, &record.reg);
    assert_int_equal(record.reg.past_count, 0);
}

static void put_transient(uint64_t now_us, const char *value)
{
    put(now_us, value);
    record.reg.version.attributes.file.sequence |= FILE_TRANSIENT;
    record.reg.version.checksum = version_checksum(&record.reg.version);
}

static void only_complete_snapshots_keep_a_transient_file(void **state)
{
    (void)state;
    put(noon + 1, "ordinary");
    put_transient(noon + MINUTE + 1, "in an automatic snapshot");
    put_transient(noon + 2 * MINUTE + 1, "in a named snapshot");
    put(noon + 3 * MINUTE + 1, "last");
    assert_true(shows_at(noon + 2 * MINUTE, "in an automatic snapshot")); /* still open */

    plan.closed_us = noon + 3 * MINUTE;
    retention_insert(&plan, noon + 3 * MINUTE, true);
    retention_insert(&plan, noon + MINUTE, false);
    retention_insert(&plan, noon + 2 * MINUTE, false);
    assert_false(old_version_is_needed(&rules, &record.reg, 1, NULL));
    old_versions_expire(&arena, &rules, &record.reg);
    assert_true(shows_at(noon + MINUTE, "ordinary"));
    assert_true(shows_at(noon + 2 * MINUTE, NULL));
    assert_true(shows_at(noon + 3 * MINUTE, "in a named snapshot"));

    plan.time_count--; /* the name is released */
    old_versions_expire(&arena, &rules, &record.reg);
    assert_int_equal(record.reg.past_count, 2);
    for (size_t i = 0; i < record.reg.past_count; i++)
        assert_true(old_version_is_needed(&rules, &record.reg, i, NULL));
    assert_encodes();
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_plan_needs_listed_snapshots_and_open_minutes),
        TEST(each_snapshot_has_its_version),
        TEST(a_stamp_never_goes_back),
        TEST(protocol_4_follows_an_asker_for_five_seconds),
        TEST(a_large_value_is_copied_first),
        TEST(a_value_without_a_copy_stays_in_the_record),
        TEST(a_full_register_needs_copies_of_all_large_values),
        TEST(a_full_register_is_deleted_without_a_copy),
        TEST(a_file_record_carries_no_large_value),
        TEST(the_largest_carrying_register_needs_no_value_file),
        TEST(a_reduced_register_shows_one_version_and_gaps),
        TEST(a_register_with_small_old_values_is_not_reduced),
        TEST(a_version_goes_with_its_last_snapshot),
        TEST(an_overflow_spares_the_oldest_versions),
        TEST(a_sloppy_delete_changes_no_earlier_snapshot),
        TEST(a_replaced_sloppy_put_is_an_error),
        TEST(a_register_that_loses_hides_no_replaced_sloppy_put),
        TEST(a_forgotten_file_keeps_only_its_current_version),
        TEST(only_complete_snapshots_keep_a_transient_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
