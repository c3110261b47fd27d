/* The settings and versions of S3 buckets on the receiver (format/buckets.h, buckets/import.h).
 *
 * They are imported after the plan has been applied, when each bucket is in its place and the data
 * of its current versions is in its files, and before the cut's snapshot is taken. The comparison
 * uses what the buckets really hold, so it can be repeated after any interruption. Since it needs
 * the sender, the next run finishes such a cut only when the sender begins it again. */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_RECEIVE_BUCKETS_H
#define TOYSTORE_FS_MIRROR_RECEIVE_RECEIVE_BUCKETS_H

#include "mirror/format/buckets.h"
#include "mirror/peer_connection.h"
#include "mirror/receive/local_change_check.h"

/* The S3 buckets of the snapshot that is being received. */
struct cut_buckets {
    struct link *link;
    uint32_t cut;
    struct bucket_list list;
    /* True if the sender must approve deletions of object versions (SURPLUS in
     * format/sender_receiver_messages.h). */
    bool asks_before_deleting;
    uint64_t refusals; /* number of changes that object locks have refused for the first time */
};

enum bucket_progress {
    BUCKETS_NONE,    /* the snapshot being received has no S3 buckets */
    BUCKETS_AWAITED, /* the import of the snapshot's buckets has not begun */
    BUCKETS_BEGUN    /* the plan has been applied, and locked versions may have been imported */
};
enum bucket_progress receive_buckets_progress(const struct run *run, uint32_t cut);

/* Receives the sender's list of buckets (BUCKETS and PATHS). The caller frees buckets->list. */
void receive_buckets_list(struct cut_buckets *buckets);
/* Checks the sender's S3 buckets against the tree in goal->plan, and records durably that their
 * import is pending. Call it before receiver_advance() writes the recovery journal. */
void receive_buckets_expect(const struct cut_buckets *buckets, const struct goal *goal);
/* Makes a mirror's receiver verify all S3 versions' data in each run, until one finds no loss. */
void receive_buckets_suspect_loss(const struct cut_buckets *buckets, const struct run *run);
/* Fetches from a mirror's sender, and imports, the settings and object versions of each S3 bucket
 * in buckets->list. Does nothing unless `goal` is for the snapshot buckets->cut. */
void receive_buckets(struct cut_buckets *buckets, const struct goal *goal);

/* ---- failover_lifecycle_rules.c ---- */

/* After a promotion: prints the buckets whose lifecycle rules are paused, or with --lifecycle
 * activates them. */
void buckets_promote(const struct run *run);

#endif
