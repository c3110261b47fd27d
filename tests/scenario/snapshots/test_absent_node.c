/* Named and held snapshots while a storage node or a mount does not answer
 * (protocol/snapshot-sealing.md#absent-nodes, protocol/snapshot-sealing.md#deferred-changes). */
#include "story.h"
#include "take.h"

#include "core/view/view.h"
#include "rules/key.h"

#include <stdio.h>

enum { NODES = 3, QUICK_MS = 10000, POLL_MS = 100 };

/* The leader of the settings, another node, and the one that is absent. */
static unsigned taker, other, absent;
static char key[16]; /* the absent node is its leader */

static void assign_roles(void)
{
    unsigned owners[CLUSTER_MAX];
    assert_int_equal(cluster_owners(KEY_HISTORY, owners), NODES);
    taker = owners[0];
    other = owners[1];
    absent = owners[2];
    for (unsigned i = 0; i == 0 || owners[0] != absent; i++) {
        snprintf(key, sizeof key, "key%u", i);
        cluster_owners(key, owners);
    }
}

static void probe_as_in_production(unsigned node, struct core_config *config)
{
    (void)node;
    config->probe_interval_ms = 1000;
}

/* Starts three nodes, and runs until 10 s after a full minute. */
static void start(unsigned protocol)
{
    cluster_speak(protocol);
    cluster_configure(probe_as_in_production);
    cluster_keeps_past(true);
    cluster_start(NODES);
    assign_roles();
    cluster_run_ms(2 * MINUTE_MS + 10000 -
                   (unsigned)(core_cluster_us(cluster_core(taker)) / 1000 % MINUTE_MS));
}

static void ask_for(unsigned node, const char *name)
{
    struct buf value = {0};
    snapshot_request_encode(
        &value, &(struct snapshot_request){.action = SNAPSHOT_TAKE, .name = slice_str(name)});
    cluster_ask(node, &(struct toystore_request){.type = TOYSTORE_SNAPSHOT,
                                                 .value = slice_to_public(buf_slice(&value))});
    buf_free(&value);
}

/* Returns the logical time of the snapshot that ask_for() has requested. */
static uint64_t answered_at(void)
{
    struct snapshot_reply reply;
    const struct toystore_result *result = cluster_answer();
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_true(snapshot_reply_decode(slice_public(result->versions[0].value), &reply));
    return reply.at_us;
}

/* Returns the snapshot's label once it is listed. */
static uint64_t await_listing(unsigned node, uint64_t at_us)
{
    for (unsigned ms = 0; ms < 2 * MINUTE_MS; ms += POLL_MS) {
        const struct snapshot *snapshot = history_find_at(settings_at(node), at_us);
        assert_non_null(snapshot);
        if (snapshot->state == SNAPSHOT_SEALED)
            return snapshot->time_us;
        cluster_run_ms(POLL_MS);
    }
    fail();
    return 0;
}

static uint64_t take_listed(unsigned node, const char *name)
{
    ask_for(node, name);
    return await_listing(node, answered_at());
}

static unsigned ms_since(uint64_t us)
{
    return (unsigned)((cluster_now_us() - us) / 1000);
}

static void put(unsigned node, const char *value)
{
    assert_int_equal(cluster_put(node, key, value), TOYSTORE_OK);
}

/* ---- how long it takes ---- */

enum outage { KILLED, STOPPED, PAUSED, CUT_OFF, OUTAGES };

static void begin_outage(enum outage outage, unsigned node)
{
    if (outage == KILLED)
        cluster_kill(node);
    else if (outage == STOPPED)
        cluster_end(node);
    else if (outage == PAUSED)
        cluster_pause(node);
    for (unsigned i = 1; outage == CUT_OFF && i < NODES; i++)
        cluster_cut(node, (node + i) % NODES);
}

static void end_outage(enum outage outage, unsigned node)
{
    if (outage == PAUSED)
        cluster_continue(node);
    else if (outage == CUT_OFF)
        cluster_heal();
    else
        cluster_restart(node);
}

static void any_outage_of_any_node_costs_seconds(void)
{
    for (unsigned i = 0; i < OUTAGES * NODES; i++) {
        unsigned down = i % NODES, up = (down + 1) % NODES;
        start(0);
        put(up, "before");
        begin_outage(i / NODES, down);
        uint64_t began_us = cluster_now_us();
        uint64_t time_us = take_listed(up, i % 2 == 0 ? "named" : "");
        EXPECT(ms_since(began_us) < QUICK_MS);
        end_outage(i / NODES, down);
        cluster_run_ms(3000);
        put(down, "after");
        cluster_run_ms(2 * MINUTE_MS);
        cluster_kill(up);
        EXPECT(shows(get_at(down, key, time_us), "before"));
        cluster_stop();
    }
}

static void a_new_cluster_does_not_wait_either(void)
{
    cluster_speak(0);
    cluster_keeps_past(false);
    cluster_start(NODES);
    assign_roles();
    static struct history_settings settings;
    struct buf value = {0};
    history_settings_init(&settings);
    history_begin_edit(&settings, true, core_cluster_us(cluster_core(taker)), 0);
    history_turn_on(&settings, core_cluster_us(cluster_core(taker)));
    history_settings_encode(&settings, &value);
    struct toystore_request request = put_request_of(KEY_HISTORY, "");
    request.kind = TOYSTORE_INTERNAL;
    request.value = slice_to_public(buf_slice(&value));
    assert_int_equal(cluster_call(taker, &request)->status, TOYSTORE_OK);
    buf_free(&value);
    snapshot_call(taker, (struct snapshot_request){.action = SNAPSHOT_ANNOUNCE});
    cluster_run_ms(500);

    cluster_kill(absent);
    uint64_t began_us = cluster_now_us();
    take_listed(taker, "early");
    EXPECT(ms_since(began_us) < QUICK_MS);
}

static void requests_share_an_awaited_second(void)
{
    start(0);
    cluster_kill(absent);
    ask_for(taker, "first");
    uint64_t at_us = answered_at();
    ask_for(other, "second");
    EXPECT(answered_at() == at_us);
    ask_for(other, ""); /* releasing the names would end this hold */
    uint64_t held_us = answered_at();
    EXPECT(held_us != at_us);
    ask_for(taker, "");
    EXPECT(answered_at() == held_us);
    await_listing(taker, at_us);
    ask_for(other, "later");
    EXPECT(answered_at() > at_us);
}

static void protocol_8_waits_for_the_minute(void)
{
    start(PROTOCOL_HORIZONS - 1);
    cluster_kill(absent);
    EXPECT(take_listed(taker, "named") % HISTORY_MINUTE_US == 0);
}

/* ---- a node that goes on working, but has not heard of the snapshot ---- */

static void hide_settings(bool hidden)
{
    for (unsigned node = 0; node < NODES; node++) {
        cluster_lose_where(METHOD_SEAL, node, absent, hidden);
        cluster_lose_where(METHOD_GET, absent, node, hidden);
    }
}

static bool knows_snapshot(uint64_t time_us)
{
    return history_find_time(&cluster_core(absent)->history->cache.settings, time_us) != NULL;
}

static void an_unaware_coordinator_keeps_the_version(void)
{
    start(0);
    put(absent, "before");
    cluster_run_ms(1000);
    hide_settings(true);
    uint64_t time_us = take_listed(taker, "named");
    put(absent, "after");
    put(absent, "still later");
    assert_false(knows_snapshot(time_us));
    EXPECT(shows(get_at(taker, key, time_us), "before"));
}

static bool keeps_deleted(const char *chunk)
{
    struct entry entry;
    struct record record;
    assert_true(cluster_stored(absent, chunk, &entry, &record));
    return record.reg.version.kind != TOYSTORE_TOMBSTONE && record.chunk.deleted_us != 0;
}

static void an_unaware_replica_keeps_the_chunk(void)
{
    char text[PART_KEY_SIZE_MAX + 1] = "";
    struct op_id file = {.sequence = FILE_TRANSIENT | 1}, name = {.sequence = 2};
    struct toystore_request chunk = {.type = TOYSTORE_STORE,
                                     .key = key_part(text, KEY_CHUNKS, &file, &name),
                                     .kind = TOYSTORE_INTERNAL,
                                     .value = bytes_text("data")};
    start(0);
    assert_int_equal(cluster_call(taker, &chunk)->status, TOYSTORE_OK);
    cluster_run_ms(1000);
    hide_settings(true);
    uint64_t time_us = take_listed(taker, "named");
    chunk.change = TOYSTORE_DELETE;
    chunk.value = bytes_text("");
    assert_int_equal(cluster_call(taker, &chunk)->status, TOYSTORE_OK);
    cluster_run_ms(10);
    assert_false(knows_snapshot(time_us));
    EXPECT(keeps_deleted(text));
    hide_settings(false);
    cluster_run_ms(2 * MINUTE_MS);
    EXPECT(keeps_deleted(text));
}

static void read_with_a_fast_clock(struct core *core, const struct core_event *event,
                                   struct resume resume)
{
    (void)event, (void)resume;
    snapshot_clock_observe(
        core, (struct snapshot_marks){.clock_us = snapshot_clock_now_us(core) + 5 * SECOND_US});
    settings_refresh(core, NULL, 0);
}

static bool has_stored_snapshot(unsigned node, const char *name)
{
    static struct history_settings settings;
    struct entry entry;
    struct record record;
    assert_true(cluster_stored(node, KEY_HISTORY, &entry, &record));
    assert_true(history_settings_decode(record.reg.version.value, &settings));
    return history_find_name(&settings, name) != NULL;
}

/* The absent node reads the settings after the time was chosen, but before it is recorded. */
static void a_late_read_moves_the_snapshot(void)
{
    start(0);
    put(absent, "before");
    cluster_cut(taker, absent);
    cluster_lose_where(METHOD_SEAL, other, absent, true);
    cluster_slow(METHOD_PUT, taker, other, 100);
    ask_for(taker, "named");
    while (!has_stored_snapshot(taker, "named"))
        cluster_run_ms(1);
    cluster_resume(absent, resume_to(read_with_a_fast_clock, 0, 0));
    cluster_run_ms(10);
    assert_false(has_stored_snapshot(other, "named"));
    hide_settings(true);
    uint64_t time_us = await_listing(taker, answered_at());
    put(absent, "after");
    assert_false(knows_snapshot(time_us));
    EXPECT(shows(get_at(taker, key, time_us), "before"));
}

/* The register has room for fewer versions than there are seconds. */
static void unread_settings_spoil_no_minute(void)
{
    start(0);
    hide_settings(true);
    for (unsigned second = 0; second < 4 * 60; second++) {
        put(absent, "value");
        cluster_run_ms(1000);
    }
    EXPECT(shows(get_at(taker, key, newest_time(taker)), "value"));
}

static void only_a_writing_cluster_polls_often(void)
{
    start(0);
    uint64_t reads = cluster_core(absent)->history->cache.reads;
    cluster_run_ms(30000);
    EXPECT(cluster_core(absent)->history->cache.reads <= reads + 3);
    for (unsigned i = 0; i < 15; i++) {
        struct entry entry;
        struct record record;
        put(absent, "value");
        assert_true(cluster_stored(absent, key, &entry, &record));
        EXPECT(record.reg.past_count == 0);
        cluster_run_ms(1100);
    }
}

/* ---- mounts ---- */

static void a_slow_mount_is_awaited(void)
{
    start(0);
    unsigned mount = cluster_join_client();
    cluster_run_ms(3000);
    cluster_slow_publication(mount, 4000);
    uint64_t began_us = core_cluster_us(cluster_core(taker));
    EXPECT(take(taker, "named") > began_us + 4 * SECOND_US);
}

static void a_paused_mount_is_left_out(void)
{
    start(0);
    unsigned mount = cluster_join_client();
    cluster_run_ms(3000);
    cluster_pause(mount);
    uint64_t began_us = cluster_now_us();
    take(taker, "first");
    EXPECT(ms_since(began_us) < 2000);
    cluster_run_ms(20000);
    began_us = cluster_now_us();
    take(taker, "second");
    EXPECT(ms_since(began_us) < 500);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(any_outage_of_any_node_costs_seconds, 0),
        STORY(a_new_cluster_does_not_wait_either, 0),
        STORY(requests_share_an_awaited_second, 0),
        STORY(protocol_8_waits_for_the_minute, 0),
        STORY(an_unaware_coordinator_keeps_the_version, WITHOUT(horizon_unkept)),
        STORY(an_unaware_replica_keeps_the_chunk, WITHOUT(horizon_unkept)),
        STORY(a_late_read_moves_the_snapshot, WITHOUT(horizon_unchecked)),
        STORY(unread_settings_spoil_no_minute, WITHOUT(horizon_overflows)),
        STORY(only_a_writing_cluster_polls_often, 0),
        STORY(a_slow_mount_is_awaited, WITHOUT(deferred_unawaited)),
        STORY(a_paused_mount_is_left_out, 0),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
