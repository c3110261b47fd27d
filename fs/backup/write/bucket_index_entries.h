/* The backup index's entries (stamps; see file_change_stamp.h) for the settings and versions of S3
 * buckets.
 *
 * The name of a stamp is a prefix that begins with "/", as no path does, the bucket's path and
 * "//"; for a version also its key, "//" and its ID. By path_compare(), names thus ascend with the
 * bucket, and then with the key. The caller visits both in that order, so the old stamps are read
 * in one pass, and only those of one key are in memory. */
#ifndef TOYSTORE_FS_BACKUP_WRITE_BUCKET_INDEX_ENTRIES_H
#define TOYSTORE_FS_BACKUP_WRITE_BUCKET_INDEX_ENTRIES_H

#include "backup/path_sorter.h"
#include "backup/write/path_table.h"
#include "buckets/object_version_list.h"

struct bucket_stamps {
    /* The previous backup's index entries for S3 settings and versions; borrowed. A row has
     * `is_known` until its entry is replaced, and `is_candidate` if its version may be lost. */
    struct row_table *old;
    struct row_cursor cursor;
    /* Common name prefix of the current S3 key's entries, without the version ID. */
    struct buf name;
    struct map of_key; /* the current key's old entries: version ID as text -> struct old_stamp */
    struct path_sorter renewed;
};

/* The parsed name of an index entry for a bucket or a version. The slices borrow from the name. */
struct bucket_stamp_name {
    struct slice bucket, key; /* `key` is empty in the entry for a bucket's settings */
    struct version_id id;
};

/* Splits an index entry's name into bucket, key and version ID. Returns false if malformed. */
bool bucket_stamp_parse(const char *name, struct bucket_stamp_name *ret);

void bucket_stamps_begin(struct bucket_stamps *stamps, struct row_table *old);
/* Loads the index entries of the versions of `key`, for bucket_stamps_get() and _renew(). A NULL
 * `key` loads the entry of the bucket's settings, for which those functions take a NULL `id`. */
void bucket_stamps_seek(struct bucket_stamps *stamps, const char *bucket, const char *key);
/* Returns the previous backup's index entry for version `id` of the current key. Returns NULL if
 * there is none, or if bucket_stamps_renew() has replaced it. */
const struct stamp *bucket_stamps_get(const struct bucket_stamps *stamps,
                                      const struct version_id *id);
/* Sets the new index entry for version `id` of the current key. Returns the old one, or zeros. */
struct stamp bucket_stamps_renew(struct bucket_stamps *stamps, const struct version_id *id,
                                 struct stamp stamp);
/* Flags the S3 versions loaded by bucket_stamps_seek() as possibly lost rather than deleted. */
void bucket_stamps_doubt_key(struct bucket_stamps *stamps);
/* Replaces the index's bucket entries by those from bucket_stamps_renew(), and frees `stamps`. */
void bucket_stamps_finish(struct bucket_stamps *stamps);

#endif
