/* member: what is known of a member of the cluster, this node included. */
#ifndef TOYSTORE_CORE_MEMBER_H
#define TOYSTORE_CORE_MEMBER_H

#include "core/state/event.h"

/* What a storing member says of itself with each datagram; zero: it has not said. */
struct condition {
    uint64_t disk_size, disk_free; /* bytes */
    bool disk_full;                /* as this node judges it (members/disk_usage.c) */
};

enum { FAR_MAX = 15 };

struct member {
    node_id id;
    struct session session; /* of the process */
    uint64_t incarnation;
    enum toystore_member_state state;
    bool storing, witness;
    struct address rpc, gossip;
    char name[NAME_SIZE_MAX + 1], zone[ZONE_SIZE_MAX + 1];
    uint32_t weight;
    /* The data directory's last two starts, newest first
     * (protocol/rollbacks.md#progress-counters). */
    uint64_t nonces[2];
    uint8_t cluster[CLUSTER_ID_SIZE]; /* zero: not in one yet */
    uint32_t layout_newest;           /* newest layout it knows */
    bool keeps;                       /* it left, and still has data or hints on its disk */
    bool clean;                       /* it left, and its session needs no sweep */
    bool emptied;                     /* it is outside the ring, and has handed everything over */
    uint8_t far; /* from most other storing members (members/round_trip_times.c) */
    uint64_t state_since_us;          /* this node's clock */
};

#endif
