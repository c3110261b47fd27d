/* Sends the settings and versions of the S3 buckets in a cut (format/buckets.h). */
#ifndef TOYSTORE_FS_MIRROR_SEND_SEND_BUCKETS_H
#define TOYSTORE_FS_MIRROR_SEND_SEND_BUCKETS_H

#include "mirror/peer_connection.h"
#include "mirror/open_scanned_trees.h"

/* The S3 buckets of the snapshot that is being sent. The caller sets the first three fields. */
struct sent_buckets {
    struct link *link;
    struct scanned_tree *cut;
    bool receiver_asks; /* true if the receiver supports the messages PATHS and SURPLUS */

    struct buf list, paths; /* payloads of BUCKETS and PATHS; empty if the snapshot has no bucket */
    struct map by_entry;    /* a bucket's entry number in `list` -> its path in the mirrored tree */
    unsigned unreadable;    /* number of object versions that could not be read, each printed */
    /* True if changes were not sent, because an older receiver might have deleted its copies of
     * lost versions. */
    bool has_withheld;
};

/* Fills buckets->list with the snapshot's S3 buckets, except those whose settings are lost. */
void sent_buckets_list(struct sent_buckets *buckets);
/* Sends the list of buckets (BUCKETS), and their paths (PATHS) if the receiver supports that. */
void sent_buckets_announce(const struct sent_buckets *buckets);
/* Exits if send_kept_apply() has changed an S3 bucket's position in the tree being sent, and the
 * mirror's receiver is an old release that finds buckets only by position. */
void sent_buckets_require_numbers(const struct sent_buckets *buckets);
/* Sends the versions in which a bucket differs from the receiver's digests in `holdings`. Returns
 * the first message not about that bucket. `base` is the last common snapshot, or NULL. */
struct message sent_buckets_serve(struct sent_buckets *buckets, struct scanned_tree *base,
                                  struct message holdings);
void sent_buckets_free(struct sent_buckets *buckets);

#endif
