/* chunk_refetch: fetches missing chunk data: the *bodies* of the chunks of which this node has only
 * the metadata, or *head* (protocol/chunks.md#heads-and-bodies). A bad sector, a failed disk, a
 * missed write and a new replica are all this one case. */
#ifndef TOYSTORE_CORE_REPAIR_CHUNK_REFETCH_H
#define TOYSTORE_CORE_REPAIR_CHUNK_REFETCH_H

#include "core/state/state.h"

enum { FILLER_LOST_MAX = 1024, FILLER_UNREADABLE_MAX = 16384 };

struct filler_status {
    uint64_t filled; /* chunk bodies fetched since the node started */
    /* Sequence number by which received_is_durable() shows whether the last fetched chunk data is
     * on disk; see core/replica/repair_data_flush.h. */
    uint64_t filled_mark;
    uint64_t passes; /* number of finished passes over the missing chunk bodies */
    uint64_t lost;   /* chunks of the last pass that no storage node had, although all answered */
    /* Chunks of the last pass that no node supplied, while some did not answer. */
    uint64_t unavailable;
    /* Chunks of the last pass that were left out: this node is no replica, or a deleted chunk is
     * lost. */
    uint64_t skipped;
    uint64_t acknowledged; /* part of `skipped` whose loss an administrator has acknowledged */
    /* Chunks of the last pass that have more copies elsewhere than a read needs, and whose fetch
     * would make snapshots expire. */
    uint64_t paused;
    /* Chunks of the last pass that no file needs; see enum chunk_need. */
    uint64_t unpublished, abandoned;
    bool no_space; /* true if the last pass stopped because the disks are full or failing */
    bool running;
    /* True if, since the last pass began, further chunks may have gone missing, or may have to be
     * classified differently. */
    bool is_outdated;
};

struct filler *filler_new(void);
void filler_free(struct filler *filler);

/* Schedules a pass that fetches missing chunk bodies, because more are missing. While some cannot
 * be fetched, passes are spaced out. */
void filler_wake(struct core *core);
/* Starts a pass over the missing chunk bodies at once, or as soon as the current one ends, as for
 * `toystore repair`. */
void filler_retry(struct core *core);
/* Starts a pass over the missing chunks like filler_retry(), after the list of acknowledged losses
 * has changed. */
void filler_on_acknowledged(struct core *core);
/* Fetches the missing body of the chunk `key` before the others, because an fsync or a snapshot
 * waits for it. The fetch still pauses before it would make snapshots expire, unless the chunk has
 * no spare copy. */
void filler_hurry(struct core *core, struct slice key);
void filler_on_report(struct core *core, const struct body_report *report);
/* Retries the chunks that could not be fetched, if any. Call this when `member` is alive, because
 * it may supply them. */
void filler_on_member(struct core *core, const struct member *member);

struct filler_status filler_status(const struct core *core);
/* Returns the key of one of the first FILLER_LOST_MAX chunks that no node had (filler_status.lost),
 * or an empty slice after the last. The slice is valid until the next event. */
struct slice filler_lost_key(const struct core *core, size_t index);
/* Returns the key of a needed body that the last pass could not fetch, or an empty slice. */
struct slice filler_waiting_key(const struct core *core);
/* These count and return the keys of the chunks whose data no node had in the last pass, even on an
 * absent disk, including those of deleted chunks, unless their loss is acknowledged. At most
 * FILLER_UNREADABLE_MAX are listed; the keys are returned as by filler_lost_key(). */
size_t filler_unreadable_count(const struct core *core);
struct slice filler_unreadable_key(const struct core *core, size_t index);
/* Returns the id (rules/lost_data_id_list.h) of the unreadable chunk with this index. */
uint64_t filler_unreadable_id(const struct core *core, size_t index);
/* Returns the ids of the missing chunks whose loss is acknowledged (filler_status.acknowledged),
 * not sorted. */
struct slice filler_acknowledged_ids(const struct core *core);

#endif
