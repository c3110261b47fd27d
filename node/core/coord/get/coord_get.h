/* coord_get: one get, shared by coord_get.c (asking, deciding), coord_get_settle.c (what must be
 * settled or spread first), coord_own.c and coord_get_sloppy.c (without a quorum). */
#ifndef TOYSTORE_CORE_COORD_GET_H
#define TOYSTORE_CORE_COORD_GET_H

#include "core/coord/quorum_call.h"
#include "core/lease/key_cache.h"

struct coord_get {
    struct quorum_call call; /* done: NULL for a repair */
    bool admits; /* it has asked a replica to admit a sloppy put (rules/sloppy_put_in_snapshot.h) */
    bool strict;
    bool brief;   /* TOYSTORE_STAT */
    bool skips_prefetch;  /* GET_NO_PREFETCH */
    bool wants_tombstone; /* GET_TOMBSTONE; otherwise only one that says where its file went */
    uint64_t at_us; /* GET_AT; else 0 */
    bool is_reduced; /* the replicas may omit the values that this get does not return */
    bool hedged;  /* everybody has been asked, and had time */
    bool changes; /* it is being changed: the leader says when that is done, and no other owner */
    bool settled; /* the base's register is known to be chosen */
    bool leasing; /* it asks for leases, and these owners have granted them */
    uint32_t granted;
    bool reports_lease; /* see coord_get_lease() */
    struct op_id sought; /* see coord_get_find(); sequence 0: none */
    struct key_cache_request lease;
    bool watches;              /* TOYSTORE_WATCH, where everybody knows what that is */
    struct key_cache_watch watch;
    struct op_id own; /* the sloppy put of this node's own that is given to the owners */
};

enum {
    QUORUM_STATES(GET), /* ASK: r owners of every live layout */
    GET_KNOWN,          /* from memory */
    GET_WATCH,          /* until it is not certain any more */
    GET_REST,           /* all of them */
    GET_SETTLE,         /* an owner settles the key by a round */
    GET_OWN,    /* a sloppy put of this node's own that they do not show goes to the owners */
    GET_SPREAD, /* visible sloppy puts go to n - r + 1 owners */
    GET_SLOPPY  /* fallbacks and hint holders are asked too */
};

static inline struct coord_get *get_of(struct operation *operation)
{
    return container_of(operation, struct coord_get, call.op);
}

/* Reads the key strictly, never from the cache. The result has `more` if the replicas have granted
 * a lease. A Recall may have overtaken it, which the caller must check. */
void coord_get_lease(struct core *core, struct slice key, unsigned deadline_ms, ask_done_fn *done,
                     uint64_t handle);

/* Reads the key strictly, from enough replicas to see every acknowledged put. The result has `more`
 * if the record has `op` or a version that replaced it. A cached record without it is read again
 * from the replicas, which also updates this node's last collected era. With sequence 0 nothing is
 * sought, and any cached record will do. */
void coord_get_find(struct core *core, struct slice key, const struct op_id *op,
                    unsigned deadline_ms, ask_done_fn *done, uint64_t handle);

void get_move(struct core *core, struct coord_get *get, unsigned state);
/* Begins the question for the key's record. */
void get_question(struct coord_get *get, rpc_done_fn *answered);
/* Gives what the base shows. */
void get_answer(struct core *core, struct coord_get *get, bool sloppy);
/* The base is chosen: spreads siblings if it must, then answers. */
void get_chosen(struct core *core, struct coord_get *get);
/* The base is chosen, and enough replicas have its sloppy puts. Answers, once those are admitted. */
void get_held(struct core *core, struct coord_get *get);
/* This attempt came to nothing: a pause, or no quorum for too long. */
void get_no_quorum(struct core *core, struct coord_get *get);

void get_settle(struct core *core, struct operation *operation);
void get_spread(struct core *core, struct operation *operation);
void get_sloppy(struct core *core, struct operation *operation);
/* Stale and absent owners, behind the answer. */
void get_repair(struct core *core, struct coord_get *get);

#endif
