/* deleted_open_file_record: a copy of a deleted file's record, for mounts that have an earlier
 * version open.
 *
 * Changes in place may have freed chunks of that version, and its reader then needs the last one
 * (protocol/open-files.md#announcing). The copy is a chunk of the file, named by the FILEID, and is
 * garbage like the others. */
#ifndef TOYSTORE_FS_CORE_CHUNKS_DELETED_OPEN_FILE_RECORD_H
#define TOYSTORE_FS_CORE_CHUNKS_DELETED_OPEN_FILE_RECORD_H

#include "fs/core/chunks/hard_links.h"

/* Stores a copy of a file record that was just deleted, if a mount has announced the file as open
 * with another content version. The put runs in the background, and counts as a cleanup after an
 * unlink. */
void last_version_save(struct fs *fs, const struct links_version *deleted);

/* Reads the saved copy of a deleted file's record. `done` gets NULL if there is none, or if it
 * cannot be read. */
typedef void last_version_fn(void *arg, const struct toystore_version *record);
void last_version_fetch(struct fs *fs, const struct toystore_op *file, last_version_fn *done,
                        void *arg);

#endif
