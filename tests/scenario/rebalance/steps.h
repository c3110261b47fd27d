/* steps: changes the replicas of one key, and controls which of them can catch up. */
#ifndef TOYSTORE_SCENARIO_REBALANCE_STEPS_H
#define TOYSTORE_SCENARIO_REBALANCE_STEPS_H

#include "../consensus/key.h"

/* Runs the cluster until the condition is true, and fails the test if that takes too long. */
#define RUN_UNTIL(condition)                                                                       \
    for (unsigned waited_ms = 0; !(condition); waited_ms++, cluster_run_ms(1))                     \
    assert_true(waited_ms < 6 * REPAIR_MS)

/* Loses or delivers the requests with which `from` compares its data with that of `to`. */
static inline void lose_comparing_where(unsigned from, unsigned to, bool lost)
{
    cluster_lose_where(METHOD_ROOTS, from, to, lost);
    cluster_lose_where(METHOD_COMPARE, from, to, lost);
    cluster_lose_where(METHOD_TREE, from, to, lost);
    cluster_lose_where(METHOD_FETCH, from, to, lost);
    cluster_lose_where(METHOD_COPY, from, to, lost);
}

/* Stops all catch-ups, anti-entropy, hinted handoff and read repair, and elects no new leader. */
static inline void freeze_replicas(void)
{
    cluster_lose(METHOD_TRANSFER, true);
    cluster_lose(METHOD_LEAD, true);
    for (unsigned from = 0; from < CLUSTER_MAX; from++)
        for (unsigned to = 0; to < CLUSTER_MAX; to++)
            lose_comparing_where(from, to, from != to);
}

/* After freeze_replicas(), lets the node catch up from this source. */
static inline void allow_source(unsigned node, unsigned source)
{
    lose_comparing_where(node, source, false);
}

static inline bool is_rebalancing(unsigned node)
{
    return view_oldest(cluster_core(node)) != view_newest(cluster_core(node));
}

static inline bool is_caught_up(unsigned node)
{
    return view_holds(cluster_core(node), key_partition(node));
}

/* Starts the decommission, and returns once `observer` knows the new layout. */
static inline void begin_decommission(unsigned node, unsigned observer)
{
    uint32_t number = view_newest(cluster_core(observer))->number;
    assert_int_equal(cluster_change(node, "leave", 0, false, false), TOYSTORE_OK);
    RUN_UNTIL(view_newest(cluster_core(observer))->number > number);
}

/* Puts a value that all replicas but one accept. */
static inline void put_missing(unsigned coordinator, unsigned missing, const char *value)
{
    cluster_lose_where(METHOD_PUT, coordinator, missing, true);
    put_value(coordinator, value);
    cluster_lose_where(METHOD_PUT, coordinator, missing, false);
    assert_false(stores(missing, value));
}

/* Returns whether a get shows the value. The get must succeed. */
static inline bool reads(unsigned node, const char *value)
{
    const struct toystore_result *result = quorum_get(node);
    assert_int_equal(result->status, TOYSTORE_OK);
    return shows(result, value);
}

#endif
