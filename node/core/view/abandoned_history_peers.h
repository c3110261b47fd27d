/* abandoned_history_peers: keeps out a member that may be left over from a history that a restore
 * has abandoned (protocol/abandoned-histories.md#peers-that-are-kept-out).
 *
 * Each Hello and its reply describe the sender's history. rules/abandoned_history_check.h judges a
 * peer that has more than this member. While it is kept out, neither its requests, its replies, its
 * gossip nor its memory of this node change any data or member. The judgement is repeated until the
 * peer is admitted, or has been silent for 15 s. */
#ifndef TOYSTORE_CORE_VIEW_ABANDONED_HISTORY_PEERS_H
#define TOYSTORE_CORE_VIEW_ABANDONED_HISTORY_PEERS_H

#include "core/rpc/rpc.h"
#include "core/state/state.h"

/* Metadata key: this node's sync counter when it last found the cluster running with its own
 * history. */
#define META_RESUMED "resumed"
/* Metadata key: the highest sync counter whose rollback this node has recorded as a data loss. */
#define META_UNMERGED "unmerged"

struct lineage *lineage_new(void);
void lineage_free(struct lineage *lineage);
/* Loads META_RESUMED at startup: this node's sync counter when it last found the cluster running
 * with the same history as its own. Ignores a malformed value. */
void lineage_restore(struct core *core, struct slice value);
/* Loads META_UNMERGED at startup: the highest sync counter whose rollback this node has already
 * recorded as a data loss. Ignores a malformed value. */
void lineage_restore_unmerged(struct core *core, struct slice value);
/* Starts the periodic comparison of cluster histories. Call it after the Hellos at startup. */
void lineage_start(struct core *core);

/* Appends this member's cluster history, for a Hello or its reply to `receiver` (0: unknown). */
void lineage_describe(const struct core *core, node_id receiver, struct buf *out);
/* Compares the cluster history in a Hello or its reply with this member's. Returns false if the
 * sender must be ignored, because a restore may have abandoned its history. */
bool lineage_hear(struct core *core, const struct rpc_greeting *greeting);
bool lineage_keeps_out(const struct core *core, node_id id);
/* Records a data loss if the Hello of a permanently removed member shows this node's rollback. */
void lineage_hear_removed(struct core *core, const struct rpc_greeting *greeting);

/* A running peer that cannot cooperate with this member, because their cluster histories differ. */
struct lineage_divergence {
    enum {
        /* This member's history runs, or has gone on, without the peer. */
        DIVERGENCE_PEER_ABANDONED,
        DIVERGENCE_SELF_ABANDONED, /* the peer's history has gone on without this member */
        DIVERGENCE_SELF_BEHIND,    /* too few nodes run to confirm the peer's history */
        DIVERGENCE_PEER_BEHIND     /* too few nodes run to confirm this member's history */
    } kind;
    struct member peer; /* the diverged peer; only `id`, `name`, `rpc` and `storing` are set */
};

typedef void lineage_divergence_fn(const struct core *core,
                                   const struct lineage_divergence *divergence, const void *arg);
/* Calls `each` for the peers whose cluster history has conflicted with ours for some seconds. */
void lineage_for_each_divergence(const struct core *core, lineage_divergence_fn *each,
                                 const void *arg);
/* Returns true if the member runs, but counts as dead because its cluster history conflicts. */
bool lineage_has_divergence(const struct core *core, node_id id);
bool lineage_has_any_divergence(const struct core *core);

#endif
