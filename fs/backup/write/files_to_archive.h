/* Copies the changed entries of a scan from the store into an archive.
 *
 * Each file is copied from one version. If that version is deleted while it is being read, the
 * partial copy is taken back and the file is read again. A pipe cannot take bytes back, so there
 * the partial copy is padded with zeros and the complete copy follows under the same name. */
#ifndef TOYSTORE_FS_BACKUP_WRITE_FILES_TO_ARCHIVE_H
#define TOYSTORE_FS_BACKUP_WRITE_FILES_TO_ARCHIVE_H

#include "base/buf.h"
#include "backup/format/tar_output.h"
#include "client/client.h"
#include "client/progress.h"
#include "backup/write/incremental_index.h"
#include "backup/scratch_path_map.h"
#include "backup/write/tree_scan.h"
#include "backup/directory_settings.h"

struct copier {
    struct store_io *io;
    struct tar_output *output;
    struct index *index; /* index for incremental backups; NULL for a standalone archive */
    const struct settings *settings;
    /* The cluster connection and the backed-up `directory`, for the check that an incremental
     * backup lists no lost file as deleted (increment_guard_check()). */
    struct store_client *client;
    const char *directory;
    /* Exit status if the backup was refused because of data loss, so that nothing is written; else
     * 0. */
    int refusal;
    const struct lost_files *lost;
    /* Set of the lost paths that the archive lists in BACKUP_LOST (format.h). */
    struct path_map lacking;
    struct progress progress;
    unsigned failures; /* number of entries that could not be copied, each already printed */
    uint64_t vanished; /* number of entries that were listed, but gone when they were read */
};

/* Returns false once the cluster, the output or the temporary file has failed, or once the backup
 * was refused because of data loss. */
bool copier_can_continue(const struct copier *copier);
/* Copies the entries marked ROW_CHANGED into the archive, and marks those that no longer exist
 * ROW_VANISHED, and lost ones ROW_LOST. Records the copies in the index. Stops early unless
 * copier_can_continue(). */
void copy_changed(struct copier *copier, struct tree_scan *scan);
/* Adds `path` to the archive's list of files that are missing because of acknowledged data loss,
 * and prints that once. `why` is NULL for a file that cannot be read. */
void copy_note_lost(struct copier *copier, const char *path, const char *why);
/* Writes the list of lost files into the archive as BACKUP_LOST, unless the list is empty. */
void copy_lost_list(struct copier *copier);
/* Writes the archive member that makes releases before 0.3.0 fail, instead of restoring the members
 * about S3 buckets as files (BACKUP_NOTICE in format.h). */
void copy_notice(struct copier *copier);
/* Writes a list of distinct paths, such as one of deletions (format.h), as the private member
 * `name`, unless it is empty, and clears the list. */
void copy_paths(struct copier *copier, const char *name, struct path_sorter *list);
/* Writes `contents` into the archive as the internal member `name`, and frees the buffer. */
void copy_contents_as(struct copier *copier, const char *name, struct buf *contents);
/* Archives an open file of `size` bytes as the internal member `name`. After a failure, `cause` has
 * the reason, and the partial member is truncated away if possible, and otherwise padded. */
int copy_open_file(struct copier *copier, const char *name, struct vfs_file *file, uint64_t size,
                   struct reply *cause);

#endif
