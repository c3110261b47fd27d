/* key: the steps that the scenarios of this folder share. They all concern one key. */
#ifndef TOYSTORE_SCENARIO_CONSENSUS_KEY_H
#define TOYSTORE_SCENARIO_CONSENSUS_KEY_H

#include "../rule.h"

#define KEY "k"

enum {
    ARRIVE_MS = 10,   /* for the remaining messages of a put to arrive */
    DETECT_MS = 3000, /* for the members to notice that a node has died or returned */
    REPAIR_MS = 10000 /* for hinted handoff and anti-entropy to finish */
};

/* The replicas of the key in rank order, and the other storage nodes. */
struct roles {
    unsigned replicas[CLUSTER_MAX];
    unsigned fallbacks[CLUSTER_MAX];
};

static inline struct roles start_cluster(unsigned nodes)
{
    struct roles roles = {0};
    uint32_t replicas = 0;
    cluster_start(nodes);
    for (unsigned i = cluster_owners(KEY, roles.replicas); i-- > 0;)
        replicas |= 1U << roles.replicas[i];
    for (unsigned node = 0, count = 0; node < nodes; node++)
        if (!(replicas & 1U << node))
            roles.fallbacks[count++] = node;
    return roles;
}

static inline uint32_t key_partition(unsigned node)
{
    return view_partition_of(cluster_core(node), slice_str(KEY));
}

static inline bool leads_key(unsigned node)
{
    struct ballot ballot;
    return lead_leads(cluster_core(node), key_partition(node), &ballot);
}

/* Stops or resumes read repair, hinted handoff, anti-entropy and catch-ups. */
static inline void lose_repairs(bool lost)
{
    cluster_lose(METHOD_TRANSFER, lost);
    cluster_lose_comparing(lost);
}

/* Puts the value with a quorum, waits for the other replicas, and returns the version's op id. */
static inline struct toystore_op put_value(unsigned node, const char *value)
{
    struct toystore_request put = put_request_of(KEY, value);
    put.exclusive = true;
    const struct toystore_result *result = cluster_call(node, &put);
    assert_int_equal(result->status, TOYSTORE_OK);
    struct toystore_op op = result->op;
    cluster_run_ms(ARRIVE_MS);
    return op;
}

/* Reads from a quorum of the replicas. An explicit r bypasses the node's cache. */
static inline const struct toystore_result *quorum_get(unsigned node)
{
    struct electorate electorate;
    view_electorate_key(cluster_core(node), slice_str(KEY), 0, 0, &electorate);
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = bytes_text(KEY), .r = electorate.layouts[0].r, .strict = 1};
    return cluster_call(node, &get);
}

/* Whether the node's own register has this value. */
static inline bool stores(unsigned node, const char *value)
{
    struct entry entry;
    struct record record;
    return cluster_stored(node, KEY, &entry, &record) && record.has_register &&
           slice_equal(record.reg.version.value, slice_str(value));
}

/* Has the coordinator accept the value, and gives up before a quorum has. The caller arranges that
 * the accepts are lost. */
static inline void put_without_quorum(unsigned coordinator, const char *value)
{
    struct toystore_request put = put_request_of(KEY, value);
    put.exclusive = true;
    put.deadline_ms = 3 * SILENT_MS; /* enough to pass over a silent coordinator */
    assert_int_equal(cluster_call(coordinator, &put)->status, TOYSTORE_INDETERMINATE);
    assert_true(stores(coordinator, value));
}

/* Leaves the value at the coordinator alone. Repairs stay lost. */
static inline void accept_alone(unsigned coordinator, const char *value)
{
    lose_repairs(true);
    cluster_lose(METHOD_PUT, true);
    put_without_quorum(coordinator, value);
    cluster_lose(METHOD_PUT, false);
}

#endif
