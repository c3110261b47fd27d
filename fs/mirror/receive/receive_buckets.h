/* The settings and versions of S3 buckets on the receiver (format/buckets.h, buckets/import.h).
 *
 * They are imported after the plan has been applied, when each bucket is in its place and the data
 * of its current versions is in its files, and before the cut's snapshot is taken. The comparison
 * uses what the buckets really hold, so it can be repeated after any interruption. Since it needs
 * the sender, the next run finishes such a cut only when the sender begins it again. */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_RECEIVE_BUCKETS_H
#define TOYSTORE_FS_MIRROR_RECEIVE_RECEIVE_BUCKETS_H

#include "mirror/format/buckets.h"
#include "mirror/link.h"
#include "mirror/receive/comparison.h"

/* The buckets of the cut that is being received. */
struct cut_buckets {
    struct link *link;
    uint32_t cut;
    struct bucket_list list;
    bool asks_before_deleting; /* with SURPLUS (format/stream.h) */
    uint64_t refusals;         /* changes that locks have refused for the first time */
};

enum bucket_progress {
    BUCKETS_NONE,    /* the cut has none */
    BUCKETS_AWAITED, /* nothing of them has been imported */
    BUCKETS_BEGUN    /* the plan has been applied, and locked versions may have been imported */
};
enum bucket_progress receive_buckets_progress(const struct run *run, uint32_t cut);

/* Receives BUCKETS and PATHS. The caller frees buckets->list. */
void receive_buckets_list(struct cut_buckets *buckets);
/* Checks the list against the plan, and notes that the cut has buckets. Call before the journal is
 * written. */
void receive_buckets_expect(const struct cut_buckets *buckets, const struct goal *goal);
/* Makes imports read the data of all versions, until one finds none lost. */
void receive_buckets_suspect_loss(const struct cut_buckets *buckets, const struct run *run);
/* Imports the buckets, if the goal is their cut. */
void receive_buckets(struct cut_buckets *buckets, const struct goal *goal);

/* ---- bucket_upkeep.c ---- */

/* After a promotion: names the buckets whose lifecycle rules are paused, or with --lifecycle
 * activates them. */
void buckets_promote(const struct run *run);

#endif
