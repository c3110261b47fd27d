/* take: takes and reads snapshots in a scenario. */
#ifndef TOYSTORE_TEST_TAKE_H
#define TOYSTORE_TEST_TAKE_H

#include "../cluster.h"

#include "core/history/cluster_snapshots_priv.h"
#include "rules/snapshot_settings_edit.h"

#define MINUTE_MS 60000U

static inline const struct toystore_result *snapshot_call(unsigned node,
                                                          struct snapshot_request message)
{
    struct buf value = {0};
    snapshot_request_encode(&value, &message);
    struct toystore_request request = {.type = TOYSTORE_SNAPSHOT,
                                       .value = slice_to_public(buf_slice(&value))};
    const struct toystore_result *result = cluster_call(node, &request);
    buf_free(&value);
    return result;
}

static inline const struct history_settings *settings_at(unsigned node)
{
    assert_int_equal(
        snapshot_call(node, (struct snapshot_request){.action = SNAPSHOT_LIST})->status,
        TOYSTORE_OK);
    return &cluster_core(node)->history->cache.settings;
}

/* Changes the history settings through node 0. */
static inline void put_settings(void (*edit)(struct history_settings *settings))
{
    static struct history_settings settings;
    const struct toystore_result *stored = cluster_get(0, KEY_HISTORY);
    struct buf value = {0};
    history_settings_init(&settings);
    if (stored->status == TOYSTORE_OK)
        assert_true(history_settings_decode(slice_public(stored->versions[0].value), &settings));
    history_begin_edit(&settings, true, core_cluster_us(cluster_core(0)), 0);
    edit(&settings);
    history_settings_encode(&settings, &value);
    struct toystore_request put = put_request_of(KEY_HISTORY, "");
    put.kind = TOYSTORE_INTERNAL;
    put.value = slice_to_public(buf_slice(&value));
    assert_int_equal(cluster_call(0, &put)->status, TOYSTORE_OK);
    buf_free(&value);
    cluster_run_ms(31000); /* all nodes have read them */
}

static inline uint64_t newest_time(unsigned node)
{
    const struct history_settings *settings = settings_at(node);
    assert_int_not_equal(settings->snapshot_count, 0);
    return settings->snapshots[settings->snapshot_count - 1].time_us;
}

enum snapshot_due { DUE_AT_ONCE, DUE_AT_A_SECOND, DUE_AT_A_MINUTE };

/* Returns the snapshot's time once it is listed. */
static inline uint64_t take_expecting(unsigned node, const char *name, enum snapshot_due due)
{
    struct snapshot_reply reply;
    const struct toystore_result *result = snapshot_call(
        node, (struct snapshot_request){.action = SNAPSHOT_TAKE, .name = slice_str(name)});
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_true(snapshot_reply_decode(slice_public(result->versions[0].value), &reply));
    assert_int_equal(reply.delayed.size != 0, due == DUE_AT_A_MINUTE);
    assert_int_equal(reply.at_us % SECOND_US != 0, due == DUE_AT_ONCE);
    for (unsigned second = 0; second < 2 * 60; second++) {
        const struct snapshot *snapshot = history_find_at(settings_at(node), reply.at_us);
        assert_non_null(snapshot);
        if (snapshot->state == SNAPSHOT_SEALED)
            return snapshot->time_us;
        assert_int_not_equal(due, DUE_AT_ONCE);
        cluster_run_ms(1000);
    }
    fail();
    return 0;
}

static inline uint64_t take(unsigned node, const char *name)
{
    return take_expecting(node, name, DUE_AT_ONCE);
}

static inline const struct toystore_result *get_at(unsigned node, const char *key, uint64_t time_us)
{
    struct toystore_request get = {
        .type = TOYSTORE_GET_AT, .key = bytes_text(key), .op.sequence = time_us};
    return cluster_call(node, &get);
}

#endif
