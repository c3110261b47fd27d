/* coord_sync_priv: the state of a Sync, the request that makes keys durable on their replicas. */
#ifndef TOYSTORE_CORE_COORD_SYNC_PRIV_H
#define TOYSTORE_CORE_COORD_SYNC_PRIV_H

#include "core/coord/causes.h"
#include "core/coord/coord_priv.h"

/* A replica of one or more of the Sync's keys, and the writes that it must make durable. */
struct sync_member {
    node_id id;
    struct buf keys, ops;
    uint32_t count;
    uint32_t question; /* its number */
    bool open, synced; /* its reply is pending; it has made the writes durable */
    bool down;         /* its last answer showed that it is down */
    bool lacks;        /* its last answer showed that it lacks one of the keys */
    bool full;         /* its last answer showed that it has no space for the keys */
};

/* The write that must become durable on the replicas of a key. */
struct sync_key {
    struct op_id op; /* sequence 0: nothing */
    bool known;      /* `op` is set; otherwise a get finds it */
    bool lost;       /* a get did not find it, and nobody can have forgotten it */
    bool is_nowhere; /* in the last pass of its part, every replica answered that it lacks it */
    enum { KEY_UNCONFIRMED, KEY_IN_PART, KEY_DURABLE } state;
};

struct coord_sync {
    struct operation op;
    uint32_t layout; /* the newest one when the members were asked */
    ask_done_fn *done;
    uint64_t done_handle;
    struct arena arena;
    struct toystore_request request;
    struct sync_key *keys;
    size_t read;                 /* the key that a get is under way for */
    bool missed;                 /* a replica lacks one of the writes */
    struct sync_member *members; /* at most one for each member of the live layouts */
    size_t member_count;
    uint32_t questions;
    size_t unconfirmed; /* keys that are not KEY_DURABLE */
    unsigned misses;    /* passes in which a replica lacked a key */
    unsigned parts;     /* in progress */
    size_t next_part;   /* the first key that has had no part in this pass */
    pool_handle whole;  /* of a part: the Sync that it belongs to; otherwise 0 */
    size_t whole_index; /* and the index of its key there */
    unsigned copies;    /* chunk copies in progress */
    uint64_t repair_us; /* no repair starts earlier */
    struct causes causes;
    struct timer timer, deadline;
    uint64_t begun_us, deadline_us, stand_in_us;
};

enum { SYNC_NEW, SYNC_READ, SYNC_ASK, SYNC_PAUSE, SYNC_DONE };

static inline struct coord_sync *sync_find(struct core *core, uint64_t handle)
{
    return pool_get(&core->coord->syncs, handle);
}

/* Creates a Sync, the operation that makes keys durable. Returns NULL if there are too many. */
struct coord_sync *coord_sync_new(struct core *core, const struct toystore_request *request);
void coord_sync_set_durable(struct coord_sync *sync, struct sync_key *key);
/* Returns true if a get has found one of the writes to be lost. */
bool coord_sync_has_lost_key(const struct coord_sync *sync);
/* Answers the caller, and frees the Sync. */
void coord_sync_finish(struct core *core, struct coord_sync *sync, enum toystore_status status);

/* Helps a Sync whose replicas lack keys. With several keys, starts a separate Sync for each
 * unconfirmed one. With one key, copies that key to the replicas that lack it. */
void coord_sync_repair(struct core *core, struct coord_sync *sync);
void coord_sync_part_on_end(struct core *core, const struct coord_sync *part,
                            enum toystore_status status);

#endif
