/* The part of restore --only that concerns buckets (path_selection.h). It restores the settings of
 * the buckets at or below the path, and the versions of the keys there that the last archive still
 * has.
 */
#ifndef TOYSTORE_FS_BACKUP_RESTORE_BUCKET_SELECTION_H
#define TOYSTORE_FS_BACKUP_RESTORE_BUCKET_SELECTION_H

#include "backup/restore/extract.h"

struct selection;

struct bucket_selection {
    /* The object versions to restore: "BUCKET/KEY//ID" -> struct selected_version. */
    struct path_map versions;
    struct map archives; /* set of the numbers of the archives with selected bucket members */
};

/* Reads a tar member about an S3 bucket from archive number `file`, and updates the set of object
 * versions that a restore of selection->path will extract. */
void bucket_selection_note(struct selection *selection, size_t file, struct tar_reader *reader,
                           const struct member *member);
/* Restores the selected bucket settings and object versions. Call it after the selected files have
 * been restored. Returns false if an archive is broken. */
bool bucket_selection_extract(struct selection *selection, struct extraction *extraction,
                              enum verification verification);
void bucket_selection_free(struct bucket_selection *buckets);

#endif
