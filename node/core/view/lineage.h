/* lineage: keeps out a member that may be left over from a history that a restore has abandoned
 * (PROTOCOL 7, "Abandoned histories").
 *
 * Each Hello and its reply describe the sender's history. rules/lineage.h judges a peer that has
 * more than this member. While it is kept out, neither its requests, its replies, its gossip nor
 * its memory of this node change any data or member. The judgement is repeated until the peer is
 * admitted, or has been silent for 15 s. */
#ifndef TOYSTORE_CORE_VIEW_LINEAGE_H
#define TOYSTORE_CORE_VIEW_LINEAGE_H

#include "core/rpc/rpc.h"
#include "core/state/state.h"

#define META_RESUMED  "resumed"  /* this node's `syncs` when it last found its history running */
#define META_UNMERGED "unmerged" /* its highest lost `syncs` for which it has recorded a loss */

struct lineage *lineage_new(void);
void lineage_free(struct lineage *lineage);
/* Restores META_RESUMED. What cannot be decoded is left out. */
void lineage_restore(struct core *core, struct slice value);
/* The same for META_UNMERGED. */
void lineage_restore_unmerged(struct core *core, struct slice value);
/* Runs after the greeting of a start. */
void lineage_start(struct core *core);

/* Appends the lineage_item for a Hello to `receiver`, which may be 0, or for a reply to it. */
void lineage_describe(const struct core *core, node_id receiver, struct buf *out);
/* Judges the sender of a Hello or of its reply. Returns false if it is kept out. */
bool lineage_hear(struct core *core, const struct rpc_greeting *greeting);
bool lineage_keeps_out(const struct core *core, node_id id);
/* Takes the Hello of a permanently removed member. Its only possible effect is a recorded loss. */
void lineage_hear_removed(struct core *core, const struct rpc_greeting *greeting);

/* A running peer with which this member cannot work. */
struct lineage_rift {
    enum {
        RIFT_PEER_ABANDONED, /* this member's history runs, or has gone on, without the peer */
        RIFT_SELF_ABANDONED, /* the peer's history has gone on without this member */
        RIFT_SELF_BEHIND,    /* too few nodes run to confirm the peer's history */
        RIFT_PEER_BEHIND     /* too few nodes run to confirm this member's history */
    } kind;
    struct member peer; /* only `id`, `name`, `rpc` and `storing` */
};

typedef void lineage_rift_fn(const struct core *core, const struct lineage_rift *rift,
                             const void *arg);
/* Calls `each` for the rifts that have lasted for some seconds. */
void lineage_for_each_rift(const struct core *core, lineage_rift_fn *each, const void *arg);
/* Returns true if the member runs, although it counts as dead because of a rift. */
bool lineage_has_rift(const struct core *core, node_id id);
bool lineage_has_any_rift(const struct core *core);

#endif
