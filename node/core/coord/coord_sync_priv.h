/* coord_sync_priv: the state of a Sync, the request that makes keys durable on their replicas. */
#ifndef TOYSTORE_CORE_COORD_SYNC_PRIV_H
#define TOYSTORE_CORE_COORD_SYNC_PRIV_H

#include "core/coord/failure_causes.h"
#include "core/coord/coord_priv.h"

/* A replica of one or more of the Sync's keys, and the writes that it must make durable. */
struct sync_member {
    node_id id;
    struct buf keys, ops;
    uint32_t count;
    uint32_t question; /* sequence number of the last request to this replica */
    /* `open`: a reply is pending. `synced`: the replica has made the writes durable. */
    bool open, synced;
    bool down;  /* true if the replica's last answer showed that it is down */
    bool lacks; /* true if the replica last answered that it lacks one of the keys */
    bool full;  /* true if the replica last answered that it has no space for the keys */
};

/* The write that must become durable on the replicas of a key. */
struct sync_key {
    struct op_id op; /* op id of the write to make durable; sequence 0: none */
    /* True if the write to make durable (`op`) is known; otherwise a get must find it. */
    bool known;
    bool lost; /* true if a get did not find the write, and it cannot have been garbage-collected */
    /* True if every replica lacked the key in the last pass of the key's single-key child Sync. */
    bool is_nowhere;
    enum { KEY_UNCONFIRMED, KEY_IN_PART, KEY_DURABLE } state;
};

struct coord_sync {
    struct operation op;
    uint32_t layout; /* number of the newest layout when the replicas were asked */
    ask_done_fn *done;
    uint64_t done_handle;
    struct arena arena;
    struct toystore_request request;
    struct sync_key *keys;
    size_t read; /* index of the key that a get is reading */
    bool missed; /* true if a replica lacks one of the writes */
    /* Replicas of the keys; at most one per member of the live layouts. */
    struct sync_member *members;
    size_t member_count;
    uint32_t questions;
    size_t unconfirmed; /* number of keys that are not yet KEY_DURABLE */
    unsigned misses;    /* number of passes in which a replica lacked a key */
    unsigned parts;     /* number of single-key child Syncs (*parts*) in progress */
    size_t next_part;   /* index of the first key that has had no child Sync in this pass */
    pool_handle whole;  /* in a single-key child Sync, the parent Sync; otherwise 0 */
    size_t whole_index; /* in a child Sync, the index of its key in the parent */
    unsigned copies;    /* number of chunk copies to replicas in progress */
    uint64_t repair_us; /* earliest time for the next repair of a replica */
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
/* Returns true if a get has shown that one of the writes to be synced is lost. */
bool coord_sync_has_lost_key(const struct coord_sync *sync);
/* Answers the caller with `status`, and frees the Sync. */
void coord_sync_finish(struct core *core, struct coord_sync *sync, enum toystore_status status);

/* Repairs the replicas that lack keys of a Sync. With several keys, starts a separate Sync for each
 * unconfirmed one. With one key, copies that key to the replicas that lack it. */
void coord_sync_repair(struct core *core, struct coord_sync *sync);
void coord_sync_part_on_end(struct core *core, const struct coord_sync *part,
                            enum toystore_status status);

#endif
