/* hard_link_overflow: link buckets, for files with many hard links. The file record lists the first
 * 100 names. Each further name is hashed into one of up to 128 buckets, so adding or removing it
 * costs no more than the hundredth did.
 *
 * The file record treats a bucket as one more name, under the same rules (chunks/hard_links.c): the
 * bucket is listed, then put, and then the record is put again. It refers to the file for as long
 * as it exists. A bucket is also a record itself: it lists names, marks those that are in doubt,
 * and is deleted with its last name. A name is either in the file record or in its bucket.
 *
 * The file record also stores the number of names in each bucket, only for st_nlink. That number is
 * put after the bucket, so it is wrong if the mount is killed in between. A mount that reads the
 * file when its names have not changed for some minutes recounts the bucket
 * (link_buckets_recount()). */
#ifndef TOYSTORE_FS_CORE_CHUNKS_HARD_LINK_OVERFLOW_H
#define TOYSTORE_FS_CORE_CHUNKS_HARD_LINK_OVERFLOW_H

#include "fs/core/chunks/hard_links.h"

enum {
    NAMES_IN_RECORD = 100, /* further names go into buckets */
    LINKS_MAX = 65000      /* as ext4 */
};

/* A cache of the last link bucket (overflow list of hard links) that this mount has put. Adding a
 * name puts the same bucket again soon. */
struct last_bucket {
    struct toystore_op file, op;
    struct toystore_attributes attributes;
    struct blob *value;
};

/* ---- shared by chunks/hard_links.c, chunks/burial.c and chunks/hard_link_overflow.c ---- */

/* Returns true if the name `key` belongs in a link bucket (an overflow list of hard links) instead
 * of the file record. Set `comes` if the name may be new, and so may need a new bucket. */
bool link_buckets_own_name(const struct fs *fs, const struct links_version *record,
                           struct slice key, bool comes);
/* Performs links_add(), links_confirm() or links_mark_in_doubt() for a name in a bucket, given the
 * file record. */
void link_buckets_change(struct fs *fs, const struct links_version *record,
                         enum links_change change, struct slice key, struct slice leaves,
                         links_done_fn *done, void *arg);
void link_buckets_cache_put(struct fs *fs, const struct toystore_op *bucket,
                            const struct links_record *put);
void link_buckets_cache_clear(struct fs *fs);

/* ---- for other modules ---- */

/* Finds the link bucket that the name `key` hashes to. Returns true, with the bucket's id in
 * *ret_bucket, if the encoded file record lists that bucket. */
bool link_buckets_find(struct slice record_value, const struct toystore_op *file, struct slice key,
                       struct toystore_op *ret_bucket);
/* Returns true, with the bucket's id in *ret_bucket, if `row`, one encoded name of the file record,
 * is the link bucket that the name `key` hashes to. */
bool link_buckets_match(struct slice row, const struct toystore_op *file, struct slice key,
                        struct toystore_op *ret_bucket);
/* Checks whether `key` is listed as a name of the file, in its record or in a link bucket, and
 * passes the answer to `done`. If the bucket cannot be read, the name counts as listed. */
void link_buckets_check_name(struct fs *fs, const struct seen *file, struct slice key,
                             void (*done)(void *arg, bool listed), void *arg);
/* Starts a recount of the hard links in one link bucket whose count in the file record may be
 * wrong, if the file has been unchanged for LINKS_QUIET_MS. */
void link_buckets_recount(struct fs *fs, const struct seen *file);

#endif
