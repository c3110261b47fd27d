/* chunk_refetch_priv: the state of the filler, which fetches missing chunk data from other nodes.
 */
#ifndef TOYSTORE_CORE_REPAIR_CHUNK_REFETCH_PRIV_H
#define TOYSTORE_CORE_REPAIR_CHUNK_REFETCH_PRIV_H

#include "core/repair/chunk_refetch.h"
#include "core/state/state.h"

struct fill {
    struct list link; /* link in filler->queue or filler->hurried, until the fetch starts */
    struct pace_step step;
    pool_handle handle;
    /* The chunk's key and metadata, and the received message with the body being stored. */
    struct blob *key, *head, *frame;
    /* Erasure-coded shards gathered so far; NULL until the first arrives. */
    struct shard_set *shards;
    node_id *sources;
    size_t source_count, next_source;
    uint64_t id; /* the chunk's id in lists of lost parts (rules/lost_data_id_list.h) */
    enum { FILL_QUEUED, FILL_RUNNING } state;
    enum pace_priority priority; /* pacing priority; PACE_FOREGROUND after filler_hurry() */
    bool unanswered;             /* true if a node that may have the chunk gave no usable answer */
    bool on_absent_disk; /* true if a node has a shard of the chunk that it cannot read now */
    /* True if the running pass queued this fetch; false if only filler_hurry() did. */
    bool is_listed;
    /* True if the chunk has no spare copy, and is stored even if snapshots then expire. */
    bool is_urgent;
};

struct lost_keys {
    struct blob *keys[FILLER_LOST_MAX];
    size_t count;
    /* Keys of the chunks that no node had, or NULL; see filler_unreadable_key(). */
    struct blob **unreadable;
    size_t unreadable_count;
    struct buf unreadable_ids, acknowledged_ids;
    struct blob *waiting; /* key of one needed chunk that could not be fetched yet, or NULL */
};

struct filler {
    enum { PASS_IDLE, PASS_LISTING, PASS_FILLING, PASS_ENDING, PASS_EXAMINING } state;
    struct pool fills;
    struct map by_key; /* chunk key -> struct fill, queued or running */
    struct list queue, hurried;
    unsigned running;
    struct fill *next; /* fetch that counts as running, but waits for the pacer; or NULL */
    /* Number of the last layout in which this node had all its chunk data. */
    uint32_t complete_layout;
    struct blob *after; /* position of the pass in the body store's list of missing chunks */
    struct timer timer;
    uint64_t began_us, not_before_us;
    unsigned retry_ms; /* pause before the next pass; 0: the last pass fetched all that it should */
    uint64_t missing, corrupt; /* missing and corrupt chunks in the body store's last report */
    uint32_t layout;           /* newest layout number at the body store's last report */
    /* Count of the events that make the status outdated (filler_status.is_outdated). */
    uint64_t changes;
    /* Count of status-changing events (`changes`) when this pass began, and when the last finished
     * pass began. */
    uint64_t pass_changes, judged_changes;
    /* Whether another pass was requested during this one. */
    enum { AGAIN_NO, AGAIN_SOON, AGAIN_NOW } again;
    /* Results of the last finished pass, and of the running one. */
    struct filler_status status, pass;
    struct lost_keys lost, pass_lost;
};

/* Fetches and stores one missing chunk. Calls fill_end() or fill_fail() after it has returned. */
void fill_fetch(struct core *core, struct fill *fill);

/* fill_end() ends the fetch of a missing chunk, and frees `fill`. fill_fail() does the same if no
 * node supplied the chunk. */
void fill_end(struct core *core, struct fill *fill);
void fill_fail(struct core *core, struct fill *fill);
/* For reports, filler_note_unreadable() records a chunk that no node had, and filler_note_waiting()
 * a needed chunk that could not be fetched yet. */
void filler_note_unreadable(struct filler *filler, const struct fill *fill);
void filler_note_waiting(struct filler *filler, struct blob *key);
/* Returns true, and counts the chunk, if an administrator has acknowledged its loss. Every node was
 * asked for the chunk before that, so a node that is down now has no copy either. */
bool filler_note_if_acknowledged(struct core *core, const struct fill *fill);

#endif
