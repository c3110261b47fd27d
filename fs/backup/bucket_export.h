/* Writes the settings and versions of S3 buckets into an archive (bucket_member.h), after its
 * files.
 *
 * The index of an incremental backup has a stamp for each bucket's settings and for each version.
 * Their keys begin with "/", which no path does. They are kept aside while the files are compared.
 */
#ifndef TOYSTORE_FS_BACKUP_BUCKET_EXPORT_H
#define TOYSTORE_FS_BACKUP_BUCKET_EXPORT_H

#include "backup/copy.h"

struct bucket_export {
    struct copier *copier;
    struct index before, after; /* a stamp moves from one to the other when it has been seen */
    struct map buckets;         /* path -> struct vfs_node, a reference; those of the last scan */
    struct index copied;        /* the files of buckets that this archive has */
    struct map lost_lists;      /* a set: for each, the common beginning of its stamps' keys */
    uint64_t lists;             /* of removed versions, so far */
    uint64_t members;           /* so far, without those of data */
    bool may_be_lost; /* the versions that are missing now; they are not listed as removed */
};

/* Takes the stamps of buckets out of the index. */
void bucket_export_begin(struct bucket_export *ret, struct copier *copier, struct index *index);
/* Lists the versions of the buckets that the scan lacks as removed. Call this before any file is
 * copied, because a file may have taken the name of such a bucket. */
void bucket_export_removed(struct bucket_export *export, const struct scan *scan);
/* Notes the buckets of a scan, and which of their files have just been copied. */
void bucket_export_note(struct bucket_export *export, const struct scan *scan);
/* Writes what has changed, gives `index` the new stamps unless it is NULL, and frees `export`. */
void bucket_export_finish(struct bucket_export *export, struct index *index);

#endif
