/* Sends the settings and versions of the S3 buckets in a cut (format/buckets.h). */
#ifndef TOYSTORE_FS_MIRROR_SEND_SEND_BUCKETS_H
#define TOYSTORE_FS_MIRROR_SEND_SEND_BUCKETS_H

#include "mirror/link.h"
#include "mirror/trees.h"

/* The buckets of the cut that is being sent. The caller sets the first three members. */
struct sent_buckets {
    struct link *link;
    struct scanned_tree *cut;
    bool receiver_asks; /* it knows PATHS and SURPLUS */

    struct buf list, paths; /* the bytes of BUCKETS and PATHS; none if the cut has no bucket */
    struct map by_entry;    /* a number in `list` -> the bucket's path below the top */
    unsigned unreadable;    /* versions that could not be read; each was printed */
    bool has_withheld; /* changes, because an older receiver might have deleted lost versions */
};

/* Lists the buckets, except those whose settings are lost. */
void sent_buckets_list(struct sent_buckets *buckets);
/* Sends BUCKETS, and PATHS if the receiver knows it. */
void sent_buckets_announce(const struct sent_buckets *buckets);
/* Stops the run if the cut's tree has been renumbered, and the receiver needs the old numbers. */
void sent_buckets_require_numbers(const struct sent_buckets *buckets);
/* Answers a HOLDINGS, and returns the first message that does not concern that bucket. `base` is as
 * for surplus_judge_open(). */
struct message sent_buckets_serve(struct sent_buckets *buckets, struct scanned_tree *base,
                                  struct message holdings);
void sent_buckets_free(struct sent_buckets *buckets);

#endif
