/* Old versions: a replaced or deleted value can be read in each snapshot that is kept, and is freed
 * with the last one (protocol/snapshots.md#mutable-keys). */
#include <stdio.h>

#include "cluster.h"

#include "rules/snapshot_settings.h"
#include "rules/key.h"
#include "rules/versions_kept_for_snapshots.h"

#define MINUTE_US       10000000ull
#define SHORT_MINUTE_US 1000000ull /* where months go by */

static uint64_t now_us(void)
{
    return core_cluster_us(cluster_core(0));
}

/* So that the next full minute comes soon, and has passed. */
static uint64_t pass_minute_of(uint64_t minute_us)
{
    uint64_t next_us = (now_us() / minute_us + 1) * minute_us;
    cluster_run_ms((unsigned)((next_us - now_us() + minute_us / 10) / 1000));
    return next_us;
}

static uint64_t pass_minute(void)
{
    return pass_minute_of(MINUTE_US);
}

static void keep_but(uint64_t minute_us, const struct op_id *forgotten)
{
    struct buf value = {0}, items = {0};
    struct keep_settings settings = {.minute_us = minute_us};
    if (forgotten) {
        forget_item_encode(&items, &(struct forget_item){*forgotten, now_us()});
        settings.forgotten.count = 1;
        settings.forgotten.items = buf_slice(&items);
    }
    keep_settings_encode(&value, &settings);
    struct toystore_request put = put_request_of(".toystore/config/history", "");
    put.kind = TOYSTORE_INTERNAL;
    put.value = slice_to_public(buf_slice(&value));
    assert_int_equal(cluster_call(0, &put)->status, TOYSTORE_OK);
    buf_free(&value);
    buf_free(&items);
    cluster_run_ms(31000); /* all have read it */
}

static void keep_snapshots(uint64_t minute_us)
{
    keep_but(minute_us, NULL);
}

static int begin(void **state)
{
    (void)state;
    cluster_start(3);
    keep_snapshots(MINUTE_US);
    pass_minute();
    return 0;
}

static int end(void **state)
{
    (void)state;
    cluster_stop();
    return 0;
}

static const struct toystore_result *get_at(unsigned node, const char *key, uint64_t at_us)
{
    struct toystore_request get = {
        .type = TOYSTORE_GET_AT, .key = bytes_text(key), .op.sequence = at_us};
    return cluster_call(node, &get);
}

static enum toystore_status delete_key(const char *key)
{
    struct toystore_request put = put_request_of(key, "");
    put.change = TOYSTORE_DELETE;
    return cluster_call(0, &put)->status;
}

static void each_moment_shows_what_stood_then(void **state)
{
    (void)state;
    uint64_t before_us = pass_minute();
    cluster_put(0, "k", "one");
    uint64_t first_us = pass_minute();
    cluster_put(1, "k", "never at a full minute");
    cluster_put(1, "k", "two");
    uint64_t second_us = pass_minute();
    assert_int_equal(delete_key("k"), TOYSTORE_OK);
    uint64_t third_us = pass_minute();
    cluster_put(2, "k", "again");

    for (unsigned node = 0; node < 3; node++) {
        assert_int_equal(get_at(node, "k", before_us)->status, TOYSTORE_NOT_FOUND);
        assert_true(shows(get_at(node, "k", first_us), "one"));
        assert_true(shows(get_at(node, "k", second_us), "two"));
        assert_int_equal(get_at(node, "k", third_us)->status, TOYSTORE_NOT_FOUND);
        assert_int_equal(get_at(node, "k", now_us())->status, TOYSTORE_EXPIRED); /* no snapshot */
        assert_true(shows(cluster_get(node, "k"), "again"));
    }
}

/* Large values are in copies, which a put of the key does not carry along. */
static void a_large_value_is_kept_in_a_copy(void **state)
{
    (void)state;
    static char large[20000], other[20000];
    memset(large, 'a', sizeof large - 1);
    memset(other, 'b', sizeof other - 1);
    cluster_put(0, "k", large);
    uint64_t first_us = pass_minute();
    cluster_put(0, "k", other);
    struct entry entry;
    struct record record;
    assert_true(cluster_stored(0, "k", &entry, &record));
    assert_int_equal(record.reg.past_count, 1);
    assert_int_equal(record.reg.past[0].how, PAST_COPY);
    assert_true(shows(get_at(1, "k", first_us), large));

    uint64_t second_us = pass_minute();
    assert_int_equal(delete_key("k"), TOYSTORE_OK);
    assert_true(shows(get_at(2, "k", first_us), large));
    assert_true(shows(get_at(2, "k", second_us), other));
    assert_int_equal(cluster_get(0, "k")->status, TOYSTORE_NOT_FOUND);
}

/* Nobody noted then since when it stands. */
static void data_older_than_the_snapshots_is_kept(void **state)
{
    (void)state;
    static char large[20000];
    memset(large, 'a', sizeof large - 1);
    cluster_start(3);
    cluster_put(0, "k", large);
    keep_snapshots(MINUTE_US);
    uint64_t then_us = pass_minute();
    cluster_put(0, "k", "now");
    assert_true(shows(get_at(1, "k", then_us), large));
}

static void a_directory_has_the_names_of_then(void **state)
{
    (void)state;
    cluster_put(0, "d/old", "1");
    cluster_put(0, "d/both", "2");
    uint64_t then_us = pass_minute();
    delete_key("d/old");
    cluster_put(0, "d/new", "3");
    struct toystore_request list = {
        .type = TOYSTORE_LIST_AT, .key = bytes_text("d"), .op.sequence = then_us};
    const struct toystore_result *result = cluster_call(1, &list);
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_int_equal(result->entry_count, 2);
    for (size_t i = 0; i < 2; i++)
        assert_memory_not_equal(result->entries[i].name.data, "new", 3);
}

/* Lists all pages of a directory that has two names, and returns the number of tombstones. */
static unsigned count_continuations(struct toystore_request list)
{
    unsigned names = 0, continuations = 0;
    for (bool has_more = true; has_more;) {
        const struct toystore_result *result = cluster_call(1, &list);
        assert_int_equal(result->status, TOYSTORE_OK);
        for (size_t i = 0; i < result->entry_count; i++) {
            const struct toystore_entry *entry = &result->entries[i];
            assert_true(entry->cookie > list.after);
            assert_int_equal(entry->kind == TOYSTORE_TOMBSTONE, entry->name.size == 0);
            list.after = entry->cookie;
            names += entry->kind != TOYSTORE_TOMBSTONE;
            continuations += entry->kind == TOYSTORE_TOMBSTONE;
        }
        has_more = result->more;
        assert_true(!has_more || result->entry_count > 0);
    }
    assert_int_equal(names, 2);
    return continuations;
}

/* Callers that do not know the tombstone must get it only in place of a failure. */
static void later_names_do_not_make_a_listing_time_out(void **state)
{
    enum { LATER = 1500, WAY_US = 20000, SHORT_DEADLINE_MS = 400 };
    char key[20];
    (void)state;
    cluster_put(0, "d/first", "1");
    cluster_put(0, "d/second", "2");
    struct toystore_request list = {
        .type = TOYSTORE_LIST_AT, .key = bytes_text("d"), .op.sequence = pass_minute()};
    for (unsigned i = 0; i < LATER; i++) {
        snprintf(key, sizeof key, "d/later%u", i);
        cluster_put(0, key, "3");
    }
    cluster_delay(WAY_US);
    list.deadline_ms = SHORT_DEADLINE_MS;
    assert_true(count_continuations(list) > 0);

    for (struct toystore_request page = list;;) {
        page.deadline_ms = 0;
        uint64_t began_us = cluster_now_us();
        cluster_call(1, &page);
        page.deadline_ms = (unsigned)((cluster_now_us() - began_us) / 1000 * 5 / 4);
        const struct toystore_result *result = cluster_call(1, &page);
        assert_int_equal(result->status, TOYSTORE_OK);
        for (size_t i = 0; i < result->entry_count; i++) {
            assert_int_not_equal(result->entries[i].kind, TOYSTORE_TOMBSTONE);
            page.after = result->entries[i].cookie;
        }
        if (!result->more)
            break;
    }
}

static enum toystore_status part(uint64_t number, enum toystore_request_type type, bool deletes)
{
    const struct op_id file = {.sequence = 7}, part = {.sequence = number};
    char text[PART_KEY_SIZE_MAX];
    struct toystore_request request = {.type = type,
                                       .key = key_part(text, KEY_CHUNKS, &file, &part),
                                       .change = deletes ? TOYSTORE_DELETE : TOYSTORE_SET,
                                       .kind = TOYSTORE_INTERNAL,
                                       .value = bytes_text("bytes")};
    return cluster_call(0, &request)->status;
}

static enum toystore_status chunk(enum toystore_request_type type, bool deletes)
{
    return part(8, type, deletes);
}

/* Who deletes a chunk need not know whether a moment shows it. */
static void a_deleted_chunk_stays_as_long_as_a_moment_needs_it(void **state)
{
    (void)state;
    cluster_put(0, "k", "advances the clock, and the replicas' horizons");
    cluster_run_ms(10);
    chunk(TOYSTORE_STORE, false);
    chunk(TOYSTORE_STORE, true);
    assert_int_equal(chunk(TOYSTORE_FETCH, false), TOYSTORE_NOT_FOUND); /* no minute has seen it */
}

/* Large values have copies, and files chunks; who was away hears of it when it is back. */
static void what_is_forgotten_no_moment_shows(void **state)
{
    (void)state;
    static char large[OLD_VERSIONS_CARRIED_MAX];
    memset(large, 'a', sizeof large - 1);
    cluster_put(0, "k", "before");
    uint64_t first_us = pass_minute();
    cluster_put(0, "k", large);
    uint64_t second_us = pass_minute();
    cluster_put(0, "k", "behind");
    struct op_id secret = op_from_public(get_at(0, "k", second_us)->versions[0].op);
    char text[PART_KEY_SIZE_MAX];
    struct entry entry;
    struct record record;
    assert_true(cluster_stored(0, "k", &entry, &record));
    struct op_id copy = old_version_copy_name(&secret, record.reg.past[1].version.value);
    struct toystore_request fetch = {.type = TOYSTORE_FETCH,
                                     .key = key_part(text, KEY_CHUNKS, &secret, &copy)};
    assert_int_equal(cluster_call(0, &fetch)->status, TOYSTORE_OK);
    cluster_kill(2);
    keep_but(MINUTE_US, &secret);
    assert_int_equal(get_at(1, "k", second_us)->status, TOYSTORE_NOT_FOUND);
    assert_true(shows(get_at(1, "k", first_us), "before"));
    assert_true(shows(cluster_get(1, "k"), "behind"));
    cluster_restart(2);
    cluster_run_ms(40000);
    for (unsigned node = 0; node < 3; node++) {
        assert_int_equal(cluster_call(node, &fetch)->status, TOYSTORE_NOT_FOUND);
        assert_true(cluster_stored(node, text, &entry, &record));
        assert_int_equal(record.reg.version.kind, TOYSTORE_TOMBSTONE);
        assert_int_equal(get_at(node, "k", second_us)->status, TOYSTORE_NOT_FOUND);
    }
}

static void a_forgotten_value_leaves_its_register(void **state)
{
    (void)state;
    static char secret[4000];
    struct entry entry;
    struct record record;
    memset(secret, 'a', sizeof secret - 1);
    cluster_put(0, "k", secret);
    uint64_t then_us = pass_minute();
    cluster_put(0, "k", "behind");
    struct op_id op = op_from_public(get_at(0, "k", then_us)->versions[0].op);
    assert_true(cluster_stored(2, "k", &entry, &record) && entry.record.size > sizeof secret);
    cluster_kill(2);
    keep_but(MINUTE_US, &op);
    cluster_restart(2);
    cluster_run_ms(40000);
    for (unsigned node = 0; node < 3; node++) {
        assert_true(cluster_stored(node, "k", &entry, &record));
        assert_true(entry.record.size < sizeof secret);
        assert_int_equal(get_at(node, "k", then_us)->status, TOYSTORE_NOT_FOUND);
    }
}

static void kept_then_gone(void **state)
{
    (void)state;
    cluster_start(3);
    keep_snapshots(SHORT_MINUTE_US);
    chunk(TOYSTORE_STORE, false);
    cluster_put(0, "k", "one");
    pass_minute_of(SHORT_MINUTE_US);
    delete_key("k"); /* as the file layer does: first the record, then its chunks */
    chunk(TOYSTORE_STORE, true);
    chunk(TOYSTORE_STORE, true);
    assert_int_equal(chunk(TOYSTORE_FETCH, false), TOYSTORE_OK);
    struct entry entry;
    struct record record;
    assert_true(cluster_stored(1, "k", &entry, &record));
    assert_int_equal(record.reg.past_count, 1);
    /* Even a day's moment has gone by then. */
    for (unsigned day = 0; day < 32 && chunk(TOYSTORE_FETCH, false) == TOYSTORE_OK; day++)
        cluster_run_ms(24 * 60 * SHORT_MINUTE_US / 1000);
    cluster_run_ms(60 * SHORT_MINUTE_US / 1000);
    assert_int_equal(chunk(TOYSTORE_FETCH, false), TOYSTORE_NOT_FOUND);
    if (cluster_stored(1, "k", &entry, &record))
        assert_int_equal(record.reg.past_count, 0);
}

/* Is a version of that time kept? -1: its snapshot is about to expire, or just has. */
static int is_needed(uint64_t from_us, uint64_t to_us)
{
    uint64_t until_us = 0, going_us = 10 * SHORT_MINUTE_US;
    for (uint64_t at_us = (from_us / SHORT_MINUTE_US + 1) * SHORT_MINUTE_US; at_us < to_us;
         at_us += SHORT_MINUTE_US)
        until_us =
            max_u64(until_us, at_us + schedule_lifetime_us(&schedule_default, SHORT_MINUTE_US,
                                                           at_us - 1, at_us));
    return until_us > now_us() + going_us ? 1 : until_us + going_us < now_us() ? 0 : -1;
}

/* Each hour a chunk takes the place of another, and a name is put twice. */
static void a_week_leaves_what_its_moments_name(void **state)
{
    enum { HOURS = 7 * 24, FIRST = 100 };
    uint64_t since_us[HOURS + 1];
    unsigned kept = 0;
    (void)state;
    cluster_start(3);
    keep_snapshots(SHORT_MINUTE_US);
    for (unsigned hour = 0; hour <= HOURS; hour++) {
        char value[400];
        snprintf(value, sizeof value, "%0*u", hour % 2 ? 20 : 390, hour);
        part(FIRST + hour, TOYSTORE_STORE, false);
        cluster_put(hour % 3, "k", "soon replaced");
        cluster_put(hour % 3, "k", value);
        since_us[hour] = now_us();
        if (hour > 0)
            part(FIRST + hour - 1, TOYSTORE_STORE, true);
        cluster_run_ms(60 * SHORT_MINUTE_US / 1000);
    }
    for (unsigned hour = 0; hour < HOURS; hour++) {
        int needed = is_needed(since_us[hour], since_us[hour + 1]);
        bool there = part(FIRST + hour, TOYSTORE_FETCH, false) == TOYSTORE_OK;
        if (needed >= 0)
            assert_int_equal(there, needed);
        kept += there;
    }
    assert_in_range(kept, 24 + 5, 24 + 8);
    struct entry entry;
    struct record record;
    assert_true(cluster_stored(0, "k", &entry, &record));
    assert_in_range(record.reg.past_count, 24 + 5, 24 + 8);
}

/* By itself the youngest moment stays for 120 seconds, with such minutes. */
static void a_full_disk_expires_snapshots(void **state)
{
    (void)state;
    chunk(TOYSTORE_STORE, false);
    cluster_put(0, "k", "one");
    uint64_t then_us = pass_minute();
    cluster_put(0, "k", "two");
    chunk(TOYSTORE_STORE, true);
    assert_int_equal(chunk(TOYSTORE_FETCH, false), TOYSTORE_OK);
    assert_true(shows(get_at(0, "k", then_us), "one"));
    struct condition *disk = &cluster_core(1)->condition;
    disk->disk_size = 1000;
    disk->disk_free = 20;
    cluster_run_ms(10000);
    assert_true(shows(get_at(0, "k", then_us), "one")); /* a brief shortage spares the newer half */
    cluster_run_ms(80000);
    assert_int_equal(chunk(TOYSTORE_FETCH, false), TOYSTORE_NOT_FOUND);
    assert_int_equal(get_at(2, "k", then_us)->status, TOYSTORE_EXPIRED);
    assert_true(cluster_says(2, "status", "snapshots_expired\""));
    assert_true(shows(cluster_get(0, "k"), "two"));
    struct entry entry;
    struct record record;
    assert_true(cluster_stored(0, "k", &entry, &record));
    assert_int_equal(record.reg.past_count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(each_moment_shows_what_stood_then, begin, end),
        cmocka_unit_test_setup_teardown(a_large_value_is_kept_in_a_copy, begin, end),
        cmocka_unit_test_teardown(data_older_than_the_snapshots_is_kept, end),
        cmocka_unit_test_setup_teardown(a_directory_has_the_names_of_then, begin, end),
        cmocka_unit_test_setup_teardown(later_names_do_not_make_a_listing_time_out, begin, end),
        cmocka_unit_test_setup_teardown(a_deleted_chunk_stays_as_long_as_a_moment_needs_it, begin,
                                        end),
        cmocka_unit_test_setup_teardown(what_is_forgotten_no_moment_shows, begin, end),
        cmocka_unit_test_setup_teardown(a_forgotten_value_leaves_its_register, begin, end),
        cmocka_unit_test_teardown(kept_then_gone, end),
        cmocka_unit_test_teardown(a_week_leaves_what_its_moments_name, end),
        cmocka_unit_test_setup_teardown(a_full_disk_expires_snapshots, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
