/* The stamps that the index has for the settings and versions of S3 buckets.
 *
 * The name of a stamp is a prefix that begins with "/", as no path does, the bucket's path and
 * "//"; for a version also its key, "//" and its ID. By path_compare(), names thus ascend with the
 * bucket, and then with the key. The caller visits both in that order, so the old stamps are read
 * in one pass, and only those of one key are in memory. */
#ifndef TOYSTORE_FS_BACKUP_BUCKET_STAMPS_H
#define TOYSTORE_FS_BACKUP_BUCKET_STAMPS_H

#include "backup/path_sorter.h"
#include "backup/row_table.h"
#include "buckets/saved_key.h"

struct bucket_stamps {
    /* Borrowed. A row stays known until it is renewed, and is a candidate if it may be lost. */
    struct row_table *old;
    struct row_cursor cursor;
    struct buf name;   /* of the current key's stamps, without the ID */
    struct map of_key; /* the text of an ID -> struct old_stamp */
    struct path_sorter renewed;
};

/* The parts of a name, which they borrow from. */
struct bucket_stamp_name {
    struct slice bucket, key; /* `key` is empty for the settings */
    struct version_id id;
};

/* Returns false if the name is none that a release writes. */
bool bucket_stamp_parse(const char *name, struct bucket_stamp_name *ret);

void bucket_stamps_begin(struct bucket_stamps *stamps, struct row_table *old);
/* Makes `key` the current one, or with NULL the bucket's settings, whose `id` below is NULL. */
void bucket_stamps_seek(struct bucket_stamps *stamps, const char *bucket, const char *key);
/* Returns the old stamp of a version of the current key, or NULL if it has none or is renewed. */
const struct stamp *bucket_stamps_get(const struct bucket_stamps *stamps,
                                      const struct version_id *id);
/* Sets the stamp for the next index, and returns the old one, or else zeros. */
struct stamp bucket_stamps_renew(struct bucket_stamps *stamps, const struct version_id *id,
                                 struct stamp stamp);
/* Notes that the list of the current key's versions is lost. */
void bucket_stamps_doubt_key(struct bucket_stamps *stamps);
/* Replaces the old stamps by the renewed ones, and frees `stamps`. */
void bucket_stamps_finish(struct bucket_stamps *stamps);

#endif
