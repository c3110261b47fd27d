/* abandoned_history_peers_priv: the state for comparing this member's cluster history with those of
 * its peers. */
#ifndef TOYSTORE_CORE_VIEW_ABANDONED_HISTORY_PEERS_PRIV_H
#define TOYSTORE_CORE_VIEW_ABANDONED_HISTORY_PEERS_PRIV_H

#include "core/view/abandoned_history_peers.h"
#include "rules/abandoned_history_check.h"

/* The bits of lineage_item.flags, with which a Hello describes its sender's cluster history. */
enum {
    LINEAGE_STORES = 1,
    LINEAGE_STARTED = 2,
    LINEAGE_SET_BACK = 4,        /* the sender has yet to recover from a rollback */
    LINEAGE_DISPUTED = 8,        /* a member disputes the sender's history */
    LINEAGE_LISTS_SENDER = 16,   /* the sender's newest layout includes the sender */
    LINEAGE_LISTS_RECEIVER = 32, /* the sender's newest layout includes the receiver */
    /* The sender rejects the receiver because their histories differ. */
    LINEAGE_KEEPS_OUT = 64,
    /* With LINEAGE_KEEPS_OUT: the sender's history runs, or has gone on, without the receiver. */
    LINEAGE_ABANDONS = 128
};

/* A peer's cluster history, as of its last Hello. Kept for storage nodes, and for clients whose
 * history differs from this member's. */
struct lineage_peer {
    node_id id;
    struct session session;
    struct blob *bytes;
    struct lineage_item said; /* the history that the peer described; points into `bytes` */
    enum lineage_memory memory;
    struct node_progress remembered;
    enum lineage_relation relation;
    enum lineage_verdict verdict;
    /* Flags LINEAGE_KEEPS_OUT and LINEAGE_ABANDONS of the peer's last reply; 0 if it accepts this
     * member. */
    uint32_t refusal;
    uint64_t heard_us;
    uint64_t differs_since_us; /* when the two histories were found to conflict; 0 if they do not */
};

struct lineage {
    struct map peers; /* node id -> struct lineage_peer */
    struct timer tick;
    /* This node's write counter `syncs` when it last found the cluster running with the same
     * history as its own (META_RESUMED). */
    uint64_t resumed_syncs;
    /* Highest value of this node's write counter `syncs` whose rollback is recorded as a data loss
     * (META_UNMERGED). */
    uint64_t unmerged_syncs;
    /* True once this process has found the cluster running with the same history as this node's. */
    bool has_resumed;
};

static inline bool lineage_verdict_keeps_out(enum lineage_verdict verdict)
{
    return verdict == LINEAGE_WAITS || verdict == LINEAGE_DISPUTES;
}

/* ---- abandoned_history_peers.c ---- */

/* Returns the Hello flags for conflicting cluster histories: LINEAGE_KEEPS_OUT (and perhaps
 * LINEAGE_ABANDONS) if we reject `receiver`; LINEAGE_DISPUTED if a peer takes ours as abandoned. */
uint32_t lineage_divergence_flags(const struct core *core, node_id receiver);

/* ---- abandoned_history_peers_loss.c ---- */

/* Records a data loss if this node was rolled back to before the write counters `remembered` by the
 * peer `name`, which will never merge back. Skips a loss already recovered or reported. */
void lineage_record_unmerged(struct core *core, const char *name, struct node_progress remembered);

/* ---- abandoned_history_peers_compare.c ---- */

/* Returns the sender's cluster history from a Hello, as a new encoded lineage_item. If it has no
 * valid one, as up to protocol version 7, derives one from the Hello's other fields. */
struct blob *lineage_item_of(const struct core *core, const struct rpc_greeting *greeting);
enum lineage_relation lineage_compare(const struct core *core, const struct lineage_peer *peer);
/* Returns true if this node has yet to recover from a rollback. */
bool lineage_is_set_back(const struct core *core);

#endif
