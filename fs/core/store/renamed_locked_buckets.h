/* renamed_locked_buckets: the cluster's record of the buckets with object lock that have lost their
 * name to a rename or an rmdir. Any directory can take such a name, and uploads to it would then
 * succeed without versions or locks. The verdict therefore warns of each entry, until the bucket
 * has its name again, or an administrator has confirmed the change through S3.
 *
 * Invariant: a bucket is in the record before it loses its name. The record is a sequence of
 * MessagePack strings, three for each entry. */
#ifndef TOYSTORE_FS_CORE_STORE_RENAMED_LOCKED_BUCKETS_H
#define TOYSTORE_FS_CORE_STORE_RENAMED_LOCKED_BUCKETS_H

#include "fs/core/store/store_interface.h"
#include "wire/cursor.h"

#define KEY_DISPLACED_BUCKETS ".toystore/config/displaced-buckets"

enum { DISPLACED_BUCKETS_MAX = 1000 };

struct displaced_bucket {
    struct slice id;     /* FILEID of the bucket's directory, as text */
    struct slice former; /* the bucket's name before its first rename or removal */
    /* the bucket's current name; empty if it was removed, or has left the top level */
    struct slice name;
};

/* Reads the next renamed or removed bucket from the encoded record. Returns false at the end, and
 * then sets cursor->bad if it is malformed. */
bool displaced_buckets_next(struct cursor *cursor, struct displaced_bucket *ret);

enum displacement_kind {
    DISPLACEMENT_BEGINS, /* the bucket is about to be renamed from `former` to `name` */
    DISPLACEMENT_ENDS,   /* the bucket is now called `name`, whether or not the rename succeeded */
    /* drops the bucket's entry, and those of the buckets that have lost `name` */
    DISPLACEMENT_CONFIRMED
};

struct displacement {
    enum displacement_kind kind;
    struct toystore_op bucket;
    struct slice former, name; /* the bucket's old and new name; both are copied */
};

/* Durably applies `change` to the record of renamed or removed buckets with object lock. Calls
 * `done` exactly once, and never before it returns. -EPERM: the record is full. */
void displaced_buckets_change(const struct store_face *face, struct displacement change,
                              void (*done)(void *arg, int error), void *arg);

#endif
