/* A register keeps the old values of a small file itself, so a change waits for no sync. Snapshots
 * still survive power cuts, and a read receives only the value that it needs
 * (protocol/snapshots.md#large-old-values, protocol/snapshots.md#reduced-registers). */
#include <stdio.h>

#include "story.h"
#include "take.h"

#include "core/replica/snapshot_only_data_priv.h"
#include "io/store/value_files.h"

enum { NODES = 3, FILE_BYTES = 4000, SNAPSHOT_COUNT = 40, SYNC_MS = 400, ENTRY_HEAD_MAX = 64 };

#define KEY "file"

static uint64_t times_us[SNAPSHOT_COUNT]; /* of the snapshot that shows each version */
static size_t file_bytes;

/* The result is valid until the next call. */
static const char *version_text(unsigned version)
{
    static char text[FILE_BYTES + 1];
    for (size_t i = 0; i < file_bytes; i++)
        text[i] = (char)('A' + version);
    text[file_bytes] = '\0';
    return text;
}

static void put_version(unsigned node, unsigned version)
{
    assert_int_equal(cluster_put(node, KEY, version_text(version)), TOYSTORE_OK);
}

static const char *snapshot_name(unsigned version)
{
    static char name[16];
    snprintf(name, sizeof name, "v%u", version);
    return name;
}

static void take_version(unsigned version)
{
    times_us[version] = take(0, snapshot_name(version));
}

/* Starts a cluster whose file has `count` versions, each in a snapshot. */
static void start_with_versions(size_t bytes, unsigned count)
{
    file_bytes = bytes;
    cluster_start(NODES);
    cluster_run_ms(MINUTE_MS);
    for (unsigned version = 0; version < count; version++) {
        put_version(0, version);
        take_version(version);
    }
}

static bool shows_versions(unsigned node, unsigned count)
{
    bool is_right = true;
    for (unsigned version = 0; version < count; version++)
        is_right = is_right && shows(get_at(node, KEY, times_us[version]), version_text(version));
    return is_right;
}

static size_t stored_bytes(unsigned node)
{
    struct entry entry;
    struct record record;
    return cluster_stored(node, KEY, &entry, &record) ? entry.record.size : 0;
}

static enum toystore_status delete_file(void)
{
    struct toystore_request put = put_request_of(KEY, "");
    put.change = TOYSTORE_DELETE;
    return cluster_call(0, &put)->status;
}

/* ---- syncs ---- */

static void set_sync_ms(unsigned ms)
{
    for (unsigned node = 0; node < NODES; node++)
        cluster_disk(node, ms);
}

/* Changes a file after each of `changes` snapshots. Returns how many syncs, one after the other,
 * the changes have waited for. */
static unsigned count_awaited_syncs(size_t bytes, unsigned changes)
{
    unsigned syncs = 0;
    start_with_versions(bytes, 1);
    for (unsigned version = 1; version <= changes; version++) {
        uint64_t began_us = cluster_now_us();
        set_sync_ms(SYNC_MS);
        put_version(0, version);
        syncs += (unsigned)((cluster_now_us() - began_us) / 1000 / SYNC_MS);
        set_sync_ms(0);
        cluster_run_ms(2 * SYNC_MS);
        EXPECT(stored_bytes(0) + ENTRY_HEAD_MAX <= VALUE_FILE_MIN);
        take_version(version);
    }
    EXPECT(shows_versions(1, changes + 1));
    return syncs;
}

static void the_first_changes_wait_for_no_sync(void)
{
    EXPECT(count_awaited_syncs(FILE_BYTES, 6) == 0);
}

/* Each full register waits for the sync of its first copy, and for one that the others share. */
static void a_full_register_moves_all_values_at_once(void)
{
    unsigned syncs = count_awaited_syncs(FILE_BYTES, 21);
    EXPECT(syncs >= 3 && syncs <= 6);
}

static void the_number_of_values_is_limited_too(void)
{
    unsigned syncs = count_awaited_syncs(OLD_VERSION_INLINE_MAX + 1, OLD_VERSIONS_LARGE_MAX + 1);
    EXPECT(syncs >= 1 && syncs <= 2);
}

static void a_busy_file_stops_carrying_its_values(void)
{
    start_with_versions(FILE_BYTES, 3);
    for (unsigned i = 0; i < OLD_VERSIONS_TURNS_MAX; i++)
        put_version(0, 3);
    EXPECT(stored_bytes(0) < (size_t)2 * FILE_BYTES);
    EXPECT(shows_versions(1, 3));
}

/* ---- failures ---- */

static void cut_power(void)
{
    for (unsigned node = 0; node < NODES; node++)
        cluster_power_cut(node);
    for (unsigned node = 0; node < NODES; node++)
        cluster_restart(node);
    cluster_run_ms(MINUTE_MS / 2);
}

/* The last change is lost, or it is durable on one node, which must have the old values too. */
static void a_power_cut_after_a_change_spares_all_snapshots(void)
{
    static const unsigned counts[] = {1, 2, 3, 7}; /* the last one fills the register */
    for (size_t i = 0; i < 2 * ARRAY_COUNT(counts); i++) {
        unsigned count = counts[i / 2];
        start_with_versions(FILE_BYTES, count);
        put_version(0, count);
        if (i % 2 == 1) {
            cluster_run_ms(1);
            cluster_end(1);
            cluster_restart(1);
        }
        cut_power();
        for (unsigned node = 0; node < NODES; node++)
            EXPECT(shows_versions(node, count));
        cluster_stop();
    }
}

static void a_full_disk_allows_a_deletion(void)
{
    start_with_versions(FILE_BYTES, 7);
    for (unsigned node = 0; node < NODES; node++)
        cluster_fill_disk(node, true);
    EXPECT(delete_file() == TOYSTORE_OK);
    EXPECT(shows_versions(1, 7));
    EXPECT(stored_bytes(0) + ENTRY_HEAD_MAX <= VALUE_FILE_MIN);
}

static void values_stay_if_their_copies_fail(void)
{
    start_with_versions(FILE_BYTES, 7);
    cluster_lose(METHOD_TRANSFER, true);
    cluster_lose(METHOD_HINT_PUT, true);
    put_version(0, 7);
    cluster_lose(METHOD_TRANSFER, false);
    cluster_lose(METHOD_HINT_PUT, false);
    EXPECT(stored_bytes(0) > (size_t)8 * FILE_BYTES);
    EXPECT(shows_versions(1, 7));
    put_version(0, 8);
    EXPECT(stored_bytes(0) < (size_t)2 * FILE_BYTES);
    EXPECT(shows_versions(2, 7));
}

/* Only read repair can reach the replica that has missed the change. */
static void read_repair_brings_the_old_values(void)
{
    unsigned owners[CLUSTER_MAX];
    start_with_versions(FILE_BYTES, 2);
    cluster_owners(KEY, owners);
    unsigned leader = owners[0], stale = owners[2];
    cluster_lose_comparing(true);
    cluster_lose_where(METHOD_PUT, leader, stale, true);
    cluster_lose_where(METHOD_PUT_TELL, leader, stale, true);
    cluster_lose_where(METHOD_DELTA, leader, stale, true);
    put_version(leader, 2);
    cluster_run_ms(10);
    size_t stale_bytes = stored_bytes(stale);
    assert_true(stale_bytes < stored_bytes(leader));

    struct toystore_request get = {.type = TOYSTORE_GET, .key = bytes_text(KEY), .r = NODES};
    assert_true(shows(cluster_call(owners[1], &get), version_text(2)));
    assert_true(shows(cluster_call(stale, &get), version_text(2)));
    cluster_run_ms(10);
    assert_int_not_equal(stored_bytes(stale), stale_bytes);
    EXPECT(stored_bytes(stale) == stored_bytes(leader));
    EXPECT(shows_versions(stale, 2));
}

static void a_cached_register_serves_no_snapshot(void)
{
    start_with_versions(FILE_BYTES, 3);
    unsigned mount = cluster_join_client();
    cluster_get(mount, KEY); /* a replica grants no lease at the first request */
    cluster_run_ms(100);
    assert_true(shows(cluster_get(mount, KEY), version_text(2)));
    cluster_sent(METHOD_LEASE);
    assert_true(shows(cluster_get(mount, KEY), version_text(2)));
    EXPECT(cluster_sent(METHOD_LEASE) == 0);
    EXPECT(shows_versions(mount, 3));
}

static void release_second_snapshot(struct history_settings *settings)
{
    history_release(settings, snapshot_name(1));
}

static void values_go_with_their_snapshots(void)
{
    start_with_versions(FILE_BYTES, 3);
    EXPECT(retained_bytes(cluster_core(0)) >= (uint64_t)2 * FILE_BYTES);
    put_settings(release_second_snapshot);
    cluster_run_ms(MINUTE_MS);
    for (unsigned node = 0; node < NODES; node++) {
        EXPECT(stored_bytes(node) < (size_t)3 * FILE_BYTES);
        EXPECT(retained_bytes(cluster_core(node)) < (uint64_t)2 * FILE_BYTES);
    }
    EXPECT(shows_versions(1, 1));
}

static bool add_note(void *arg, struct toystore_bytes key, struct toystore_bytes value)
{
    struct retained_note note;
    struct slice item;
    assert_true(retained_note_decode(slice_public(key), slice_public(value), &note, &item));
    *(uint64_t *)arg += note.bytes;
    return true;
}

/* The notes decide whether snapshots expire for the history limit. */
static void a_moved_value_is_noted_once(void)
{
    uint64_t bytes = 0;
    start_with_versions(FILE_BYTES, 8);
    cluster_run_ms(MINUTE_MS);
    struct toystore_store *store = cluster_store(0);
    store->ops->scan(store, TOYSTORE_META, bytes_text(META_RETAINED),
                     bytes_text(META_RETAINED "\xff"), add_note, &bytes);
    EXPECT(bytes >= (uint64_t)7 * FILE_BYTES && bytes < (uint64_t)9 * FILE_BYTES);
    EXPECT(shows_versions(1, 8));
}

/* ---- the bytes of a read ---- */

enum { READS = 6, READ_VERSIONS = 6 };

static size_t bytes_of_read(unsigned node, struct toystore_request get, unsigned version)
{
    get.key = bytes_text(KEY);
    cluster_received_bytes(node);
    assert_true(shows(cluster_call(node, &get), version_text(version)));
    return cluster_received_bytes(node);
}

static void measure_reads(unsigned protocol, size_t ret_bytes[READS])
{
    const unsigned last = READ_VERSIONS - 1;
    cluster_speak(protocol);
    start_with_versions(FILE_BYTES, READ_VERSIONS);
    unsigned mount = cluster_join_client();
    cluster_speak(0);
    EXPECT((stored_bytes(0) > (size_t)READ_VERSIONS * FILE_BYTES) == (protocol == 0));
    settings_at(mount);
    struct toystore_request get = {.type = TOYSTORE_GET}, at = {.type = TOYSTORE_GET_AT};
    ret_bytes[0] = bytes_of_read(mount, get, last);
    ret_bytes[1] = bytes_of_read(1, get, last);
    get.r = NODES; /* without a lease */
    ret_bytes[2] = bytes_of_read(mount, get, last);
    ret_bytes[3] = bytes_of_read(1, get, last);
    at.op.sequence = times_us[last];
    ret_bytes[4] = bytes_of_read(mount, at, last);
    at.op.sequence = times_us[1];
    ret_bytes[5] = bytes_of_read(mount, at, 1);
    cluster_stop();
}

/* Under protocol version 8, every large old value is in a copy. */
static void a_cold_read_receives_no_other_values(void)
{
    size_t with_copies[READS], carried[READS];
    measure_reads(PROTOCOL_CARRIED_VALUES - 1, with_copies);
    measure_reads(0, carried);
    for (unsigned i = 0; i < READS; i++) {
        print_message("read %u: %zu bytes, with copies %zu\n", i, carried[i], with_copies[i]);
        EXPECT(carried[i] > FILE_BYTES && carried[i] * 10 <= with_copies[i] * 11);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(the_first_changes_wait_for_no_sync, 0),
        STORY(a_full_register_moves_all_values_at_once, 0),
        STORY(the_number_of_values_is_limited_too, 0),
        STORY(a_busy_file_stops_carrying_its_values, 0),
        STORY(a_power_cut_after_a_change_spares_all_snapshots, 0),
        STORY(a_full_disk_allows_a_deletion, 0),
        STORY(values_stay_if_their_copies_fail, 0),
        STORY(read_repair_brings_the_old_values, WITHOUT(reduced_stored)),
        STORY(a_cached_register_serves_no_snapshot, 0),
        STORY(values_go_with_their_snapshots, 0),
        STORY(a_moved_value_is_noted_once, 0),
        STORY(a_cold_read_receives_no_other_values, 0),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
