/* snapshot_audit_priv: the state shared by the files of the snapshot audit
 * (protocol/snapshot-sealing.md#audit). Before a snapshot is listed, a majority of every
 * partition's replicas makes sure that it has exactly the puts that the snapshot shows. */
#ifndef TOYSTORE_CORE_HISTORY_SNAPSHOT_AUDIT_PRIV_H
#define TOYSTORE_CORE_HISTORY_SNAPSHOT_AUDIT_PRIV_H

#include "core/history/snapshot_audit.h"
#include "core/history/cluster_snapshots_priv.h"
#include "core/state/operation.h"

enum { AUDIT_SYNCS_MAX = 32, AUDIT_TIMEOUT_MS = 2000, SETTLER_ROUNDS_MAX = 16 };

/* A peer's state for one partition, as one byte of its reply to AuditRoots. */
enum audit_peer {
    AUDIT_PEER_UNFIT,  /* the peer is not a replica of the partition, or is recovering */
    AUDIT_PEER_BEHIND, /* the peer has another Merkle root, and is catching up */
    AUDIT_PEER_DIFFERS,
    AUDIT_PEER_EQUAL,
    /* The peer has another Merkle root, and may lack most of the partition (audited_is_copying());
     * sent as BEHIND before protocol version 8. */
    AUDIT_PEER_COPYING
};

/* The states of a partition during an audit. snapshot_audit.c has the state table. */
enum audit_state { AUDIT_IDLE, AUDIT_PROBED, AUDIT_COMPARING, AUDIT_COMPARED, AUDIT_FINISHED };

/* The audit of one partition. The masks are over the partition's replicas. */
struct audit_partition {
    struct operation operation; /* state machine; its handle is the partition number */
    struct view view;
    /* Replicas that refuse further puts up to the snapshot time, and have this node's layouts. */
    uint32_t fenced;
    uint32_t behind;   /* replicas in `fenced` that are catching up */
    uint32_t copying;  /* replicas in `fenced` that may lack most of the partition */
    uint32_t compared; /* replicas in `fenced` that have nothing that this node lacks */
    uint32_t tried;    /* replicas with which a Merkle tree comparison has begun */
    uint64_t sync;     /* handle of the running Merkle tree comparison */
    /* True if the running tree comparison is with a replica that may lack most of the partition. */
    bool is_long;
    bool is_learner; /* true if the partition is moving to this node, which has not caught up */
    /* True if Paxos could not decide a key that the running tree comparison found different. */
    bool failed;
};

struct audit {
    /* snapshot_audit.c */
    uint64_t target_us; /* snapshot time up to which the running pass audits; 0: none runs */
    uint64_t pass; /* number of passes begun that check this node's partitions for a snapshot */
    bool urgent;
    struct audit_partition *partitions;
    size_t probes, syncs; /* AuditRoots requests and Merkle tree comparisons in progress */
    struct timer step;
    struct pool calls;

    /* snapshot_audit_compare.c */
    struct pool keys;        /* struct audit_key: differing keys that are being examined */
    struct obstacle failure; /* cause of the last failed AuditRoots request or tree comparison */
    uint64_t failed_us;      /* monotonic time of `failure` */

    /* snapshot_audit_round.c */
    struct pool rounds; /* running audit_round() calls, as struct audit_round */
    /* Newest snapshot time on whose contents this node knows enough replicas to agree. */
    uint64_t covered_us;
    /* Why too few replicas had agreed on the snapshot's contents when they were last polled. */
    struct obstacle obstacle;

    /* unsettled_key_paxos_rounds.c */
    struct settler_round {
        struct blob *key; /* key whose value a Paxos round is deciding; NULL: the slot is free */
        uint64_t accepts;
    } settling[SETTLER_ROUNDS_MAX];
    /* Monotonic time until which sloppy puts get their Paxos round without delay. */
    uint64_t hurry_until_us;
    /* Monotonic time until which no Paxos round starts, after a failed one. */
    uint64_t paused_until_us;
    /* Monotonic time from which automatic snapshots stop waiting for sloppy puts that still need a
     * Paxos round; 0: there are none. */
    uint64_t stuck_at_us;
    struct timer settle;
};

/* ---- snapshot_audit.c ---- */
/* Schedules the running check of this node's partitions for a snapshot (audit pass) to continue
 * after the caller has returned. */
void audit_wake(struct core *core);
/* Checks that an Audit or AuditRoots request can be served, and adopts its snapshot fence, the time
 * up to which puts are refused. Returns false if the request has been answered already, or must
 * wait until this node knows the sender's layouts. */
bool audit_admit(struct core *core, const struct rpc_request *request, const struct view *view);

/* ---- snapshot_audit_compare.c ---- */
void audit_compare_init(struct audit *audit);
void audit_compare_free(struct audit *audit);
/* Sends the Merkle roots of the partitions that still need a comparison to the replicas that have
 * not answered for them. */
void audit_probe(struct core *core);
/* Starts to compare the Merkle tree of partition `number` with one more replica. Returns false if
 * no replica is left. */
bool audit_compare(struct core *core, uint32_t number, const struct electorate *electorate);
/* Returns the reason why this node has not finished comparing its partitions for a snapshot. */
struct obstacle audit_own_obstacle(const struct core *core);
/* Ends the partition's running Merkle tree comparison without a result. */
void audit_compare_cancel(struct core *core, uint32_t number);
/* Returns true if the partition's answering replicas are a majority only when those that may lack
 * most of it (`copying`) are counted. While there is such a replica, those with full disks are
 * treated like it. */
bool audit_needs_copying(const struct core *core, const struct audit_partition *partition,
                         const struct electorate *electorate);

/* ---- snapshot_audit_round.c ---- */
void audit_rounds_init(struct audit *audit);
/* Decodes a reply to Audit into *ret. Returns true if it has a state for each partition, under this
 * node's layouts. */
bool audit_reply_take(struct core *core, const struct rpc_answer *answer, node_id from,
                      struct audit_reply *ret);
/* Returns why audit_reply_take() has returned false. */
enum toystore_status audit_reply_status(const struct rpc_answer *answer,
                                        const struct audit_reply *reply);

/* ---- unsettled_key_paxos_rounds.c ---- */
/* Sets blocked[p] for each partition with a key that Paxos must decide before the snapshot at
 * `at_us` is final, and starts those rounds. Returns true if any round is running. */
bool settler_blocks(struct core *core, uint64_t at_us, bool *blocked);

#endif
