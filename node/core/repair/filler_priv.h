/* filler_priv: the state of the filler, which fetches missing chunk data from other nodes. */
#ifndef TOYSTORE_CORE_FILLER_PRIV_H
#define TOYSTORE_CORE_FILLER_PRIV_H

#include "core/repair/filler.h"
#include "core/state/state.h"

struct fill {
    struct list link; /* in filler->queue or filler->hurried, until it starts */
    struct pace_step step;
    pool_handle handle;
    struct blob *key, *head, *frame; /* `frame` contains the body that is being stored */
    struct shard_set *shards;        /* NULL until the first shard arrives */
    node_id *sources;
    size_t source_count, next_source;
    uint64_t id; /* of the body, as a lost part */
    enum { FILL_QUEUED, FILL_RUNNING } state;
    enum pace_priority priority; /* PACE_FOREGROUND: it was hurried */
    bool unanswered;             /* a node that may have the body did not say */
    bool on_absent_disk;         /* a node has a shard that it cannot read now */
    bool is_listed;              /* by the running pass; otherwise it was only hurried */
    bool is_urgent; /* it has no spare copy, and is stored even if snapshots then expire */
};

struct lost_keys {
    struct blob *keys[FILLER_LOST_MAX];
    size_t count;
    struct blob **unreadable; /* see filler_unreadable_key(); NULL while there are none */
    size_t unreadable_count;
    struct buf unreadable_ids, acknowledged_ids;
    struct blob *waiting; /* see filler_waiting_key() */
};

struct filler {
    enum { PASS_IDLE, PASS_LISTING, PASS_FILLING, PASS_ENDING, PASS_EXAMINING } state;
    struct pool fills;
    struct map by_key; /* key -> struct fill, queued or running */
    struct list queue, hurried;
    unsigned running;
    struct fill *next;        /* counts as running, but waits for its turn; or NULL */
    uint32_t complete_layout; /* the last one in which this node has had all its bodies */
    struct blob *after;       /* the position in the list */
    struct timer timer;
    uint64_t began_us, not_before_us;
    unsigned retry_ms;         /* 0: the last pass left nothing that it should have filled */
    uint64_t missing, corrupt; /* in the last report */
    uint32_t layout;           /* the newest one at the last report */
    uint64_t changes;          /* see filler_status.is_outdated */
    uint64_t pass_changes, judged_changes;          /* when this pass began, and the last one */
    enum { AGAIN_NO, AGAIN_SOON, AGAIN_NOW } again; /* was asked for during this pass */
    struct filler_status status, pass;              /* of the last pass, and of this one */
    struct lost_keys lost, pass_lost;
};

/* Fetches and stores one missing chunk. Calls fill_end() or fill_fail() after it has returned. */
void fill_fetch(struct core *core, struct fill *fill);

/* Both end the fetch of a missing chunk and free `fill`; fill_fail() if no node supplied it. */
void fill_end(struct core *core, struct fill *fill);
void fill_fail(struct core *core, struct fill *fill);
/* These record a chunk that repair could not fetch, as unreadable or as waiting, for reports. */
void filler_note_unreadable(struct filler *filler, const struct fill *fill);
void filler_note_waiting(struct filler *filler, struct blob *key);
/* Returns true, and counts the chunk, if an administrator has acknowledged its loss. Every node was
 * asked for the chunk before that, so a node that is down now has no copy either. */
bool filler_note_if_acknowledged(struct core *core, const struct fill *fill);

#endif
