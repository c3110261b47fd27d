/* filler: fetches the bodies that this node's heads lack (PROTOCOL 8). A bad sector, a failed disk,
 * a missed write and a new replica are all this one case. */
#ifndef TOYSTORE_CORE_FILLER_H
#define TOYSTORE_CORE_FILLER_H

#include "core/state/state.h"

enum { FILLER_LOST_MAX = 1024, FILLER_UNREADABLE_MAX = 16384 };

struct filler_status {
    uint64_t filled;      /* bodies fetched since the node started */
    uint64_t filled_mark; /* of the last one; see core/replica/received.h */
    uint64_t passes;      /* finished passes over the missing bodies */
    uint64_t lost;        /* in the last pass: no storage node had the body, and all answered */
    uint64_t unavailable; /* in the last pass: no node supplied it, but some did not answer */
    uint64_t skipped; /* in the last pass: this node is no replica, or a deleted chunk is lost */
    uint64_t acknowledged; /* in the last pass: its loss is acknowledged; part of `skipped` */
    uint64_t paused; /* in the last pass: it has a spare copy, and would make snapshots expire */
    uint64_t unpublished, abandoned; /* in the last pass: no file needs it; see enum chunk_need */
    bool no_space; /* the last pass stopped because the disks are full or failing */
    bool running;
    /* Since the last pass began, further bodies may have become missing, or have to be judged
     * differently. */
    bool is_outdated;
};

struct filler *filler_new(void);
void filler_free(struct filler *filler);

/* Schedules a pass, because more bodies are missing. While some cannot be filled, passes are spaced
 * out. */
void filler_wake(struct core *core);
/* Starts a pass at once, or as soon as the current one ends, as for `toystore repair`. */
void filler_retry(struct core *core);
/* Like filler_retry(), after a change of the list of acknowledged lost parts. */
void filler_on_acknowledged(struct core *core);
/* Fetches this body before the others, because an fsync or a snapshot waits for it. The fetch still
 * pauses before it would make snapshots expire, unless the chunk has no spare copy. */
void filler_hurry(struct core *core, struct slice key);
void filler_on_report(struct core *core, const struct body_report *report);
void filler_on_member(struct core *core, const struct member *member); /* it is alive */

struct filler_status filler_status(const struct core *core);
/* Returns the key of one of the first FILLER_LOST_MAX bodies that filler_status.lost counts, or an
 * empty slice after the last. The slice is valid until the next event. */
struct slice filler_lost_key(const struct core *core, size_t index);
/* Returns the key of a needed body that the last pass could not fetch, or an empty slice. */
struct slice filler_waiting_key(const struct core *core);
/* Like filler_lost_key(), for the bodies that no node had in the last pass, even on an absent disk,
 * including those of deleted chunks, unless their loss is acknowledged. At most
 * FILLER_UNREADABLE_MAX are listed. */
size_t filler_unreadable_count(const struct core *core);
struct slice filler_unreadable_key(const struct core *core, size_t index);
uint64_t filler_unreadable_id(const struct core *core, size_t index); /* see rules/lost_parts.h */
/* Returns the ids of the bodies that filler_status.acknowledged counts, not sorted. */
struct slice filler_acknowledged_ids(const struct core *core);

#endif
