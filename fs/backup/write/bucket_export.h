/* Writes the settings and versions of S3 buckets into an archive (bucket_member.h), after its
 * files. An incremental backup writes those that differ from their stamps (bucket_index_entries.h).
 */
#ifndef TOYSTORE_FS_BACKUP_WRITE_BUCKET_EXPORT_H
#define TOYSTORE_FS_BACKUP_WRITE_BUCKET_EXPORT_H

#include "backup/write/bucket_index_entries.h"
#include "backup/write/files_to_archive.h"

struct bucket_export {
    struct copier *copier;
    struct bucket_stamps stamps;
    uint64_t lists;   /* number of lists of removed versions written so far */
    uint64_t members; /* number of bucket members written so far, except data members */
    /* True if missing object versions may be lost, and so are not listed as removed. */
    bool may_be_lost;
};

/* Begins to archive S3 buckets. `stamps` is the backup index's table of archived versions. */
void bucket_export_begin(struct bucket_export *ret, struct copier *copier,
                         struct row_table *stamps);
/* Records in the archive that all versions of the buckets missing from `scan` were removed. Call
 * this before any file is copied, because a file may have taken the name of such a bucket. */
void bucket_export_removed(struct bucket_export *export, const struct tree_scan *scan);
/* Archives the changed settings and object versions of the buckets in `scan`, records them in the
 * backup index, and frees `export`. */
void bucket_export_finish(struct bucket_export *export, const struct tree_scan *scan);

#endif
