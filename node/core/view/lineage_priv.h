/* lineage_priv: the state for comparing this member's cluster history with those of its peers. */
#ifndef TOYSTORE_CORE_VIEW_LINEAGE_PRIV_H
#define TOYSTORE_CORE_VIEW_LINEAGE_PRIV_H

#include "core/view/lineage.h"
#include "rules/lineage.h"

/* lineage_item.flags */
enum {
    LINEAGE_STORES = 1,
    LINEAGE_STARTED = 2,
    LINEAGE_SET_BACK = 4,        /* the sender has yet to recover from a rollback */
    LINEAGE_DISPUTED = 8,        /* a member disputes the sender's history */
    LINEAGE_LISTS_SENDER = 16,   /* the sender's newest layout has the sender */
    LINEAGE_LISTS_RECEIVER = 32, /* and the receiver */
    LINEAGE_KEEPS_OUT = 64,      /* the sender keeps the receiver out */
    LINEAGE_ABANDONS = 128 /* and its own history runs, or has gone on, without the receiver */
};

/* A storage node, or a client that differs from this member, as of its last Hello. */
struct lineage_peer {
    node_id id;
    struct session session;
    struct blob *bytes;
    struct lineage_item said; /* borrows from `bytes` */
    enum lineage_memory memory;
    struct node_progress remembered;
    enum lineage_relation relation;
    enum lineage_verdict verdict;
    uint32_t refusal; /* LINEAGE_KEEPS_OUT and LINEAGE_ABANDONS, from its last reply */
    uint64_t heard_us;
    uint64_t differs_since_us; /* 0 while there is no divergence */
};

struct lineage {
    struct map peers; /* by id */
    struct timer tick;
    uint64_t resumed_syncs;  /* META_RESUMED */
    uint64_t unmerged_syncs; /* META_UNMERGED */
    bool has_resumed;        /* in this process */
};

static inline bool lineage_verdict_keeps_out(enum lineage_verdict verdict)
{
    return verdict == LINEAGE_WAITS || verdict == LINEAGE_DISPUTES;
}

/* ---- lineage.c ---- */

/* Returns the Hello flags for conflicting cluster histories: LINEAGE_KEEPS_OUT (and perhaps
 * LINEAGE_ABANDONS) if we reject `receiver`; LINEAGE_DISPUTED if a peer takes ours as abandoned. */
uint32_t lineage_divergence_flags(const struct core *core, node_id receiver);

/* ---- lineage_loss.c ---- */

/* Records a data loss if this node was rolled back to before the write counters `remembered` by the
 * peer `name`, which will never merge back. Skips a loss already recovered or reported. */
void lineage_record_unmerged(struct core *core, const char *name, struct node_progress remembered);

/* ---- lineage_compare.c ---- */

/* Returns the sender's cluster history from a Hello, as a new encoded lineage_item. If it has no
 * valid one, as up to protocol version 7, derives one from the Hello's other fields. */
struct blob *lineage_item_of(const struct core *core, const struct rpc_greeting *greeting);
enum lineage_relation lineage_compare(const struct core *core, const struct lineage_peer *peer);
/* Returns true if this node has yet to recover from a rollback. */
bool lineage_is_set_back(const struct core *core);

#endif
