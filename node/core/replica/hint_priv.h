/* hint_priv: what hint.c, hint_set.c, hint_deliver.c and hinted_handoff_batch.c share. */
#ifndef TOYSTORE_CORE_HINT_PRIV_H
#define TOYSTORE_CORE_HINT_PRIV_H

#include "core/state/state.h"

/* The keys of one owner's hints, by their 64-bit hashes: 16 bytes a hint at most, since there can
 * be as many as keys. It says how many there are and whether a key is among them; what is on the
 * disk is what counts. */
struct hint_set {
    uint64_t *slots; /* 0: free */
    size_t count, capacity;
};

uint64_t hint_hash(struct slice key); /* never 0 */
bool hint_set_has(const struct hint_set *set, uint64_t hash);
void hint_set_add(struct hint_set *set, uint64_t hash);
void hint_set_remove(struct hint_set *set, uint64_t hash);
void hint_set_free(struct hint_set *set);

/* A hint that was read and waits. */
struct hint_key {
    uint32_t partition;
    struct blob *name;
};

/* Small records and large values have a pass each, so that none waits behind the others. */
enum hint_size { HINT_SMALL, HINT_LARGE, HINT_LANES };

/* The pass over the hints of one owner and one size. */
struct hint_lane {
    struct hint_owner *owner;
    enum hint_size size;
    bool sweep; /* the view changed: look at all, deliverable or not */
    bool passing, more, stop;
    bool wanted; /* another pass was asked for meanwhile */
    bool added;  /* since the pass began */
    uint64_t advanced_us; /* when the pass began, or last read hints from the disk */
    size_t found; /* less those that it has removed */
    struct hint_key *queue;
    size_t queue_first, queue_count, queue_size;
    struct blob *after;  /* the last that was read */
    struct list parcels; /* hint_parcel.link */
    unsigned open;       /* how many these are */
};

/* Whom something is kept for. */
struct hint_owner {
    node_id id;
    struct hint_set keys;
    struct hint_set large; /* those of them that are known to be */
    int64_t since_us;      /* wall clock: since when something has waited for it; 0: not known */
    bool has_sloppy;       /* some of the hints stand for sloppy puts */
    uint64_t sloppy_due_us; /* monotonic: snapshots wait for those until then; 0: none has yet */
    struct hint_lane lanes[HINT_LANES];
};

/* One hint on its way to its owner. */
struct hint_send {
    struct blob *key; /* NULL: over */
    uint32_t partition;
    uint16_t message;    /* the first hint of the one that it travels in */
    bool again;          /* the hint was made once more since the record was read */
    bool fallback;       /* this node is no owner, and keeps nothing behind it */
    bool settled;        /* known to be chosen */
    struct blob *record; /* NULL: nothing to send */
};

/* Hints that are read together, and sent in one message for each partition. */
struct hint_parcel {
    struct list link;
    pool_handle handle;
    struct hint_lane *lane;
    unsigned count, open; /* hints, and those of them that are not over */
    unsigned reading;
    struct pace_step step;
    struct hint_send sends[HINT_PARCEL_MAX];
};

struct hints {
    struct hint_owner **owners; /* by id */
    size_t owner_count;
    struct pool parcels;
    struct timer round;
    void (*on_restored)(struct core *core);
    bool started;
};

struct hint_owner *hint_owner_find(const struct hints *hints, node_id id); /* or NULL */
struct hint_owner *hint_owner_get(struct hints *hints, node_id id);
/* The pair's key: the owner, then the key. */
struct blob *hint_pair(node_id owner, struct slice key);
bool hint_pair_key(struct slice pair, node_id *ret_owner, struct slice *ret_key);
bool hint_kept(const struct core *core, struct slice key); /* for anybody */
void hint_remove(struct core *core, struct hint_owner *owner, struct slice key,
                 struct batch *batch);

void hint_pass(struct core *core, struct hint_owner *owner);
void hint_queue_drop(struct hint_lane *lane);

/* hinted_handoff_batch.c. False: there is no room for one more. hint_pump is called when it is
 * over. */
bool hint_parcel_start(struct core *core, struct hint_lane *lane);
void hint_pump(struct core *core, struct hint_lane *lane);

#endif
