/* Restores one path from a chain of archives, as it was in the last archive that has it.
 *
 * selection_read() goes through the headers of all archives and finds the member that holds the
 * final state of each name. selection_extract() then restores only those members. It deletes
 * nothing, and leaves directories above the path alone unless they are missing. */
#ifndef TOYSTORE_FS_BACKUP_RESTORE_PATH_SELECTION_H
#define TOYSTORE_FS_BACKUP_RESTORE_PATH_SELECTION_H

#include "backup/restore/bucket_selection.h"
#include "backup/restore/hard_link_targets.h"

struct selection {
    const char *path; /* the clean path to restore, never ""; borrowed, like `files` */
    char *const *files;
    size_t file_count;
    /* Path at or below `path` -> the archive member with its final state (struct choice). */
    struct path_map chosen;
    struct map enclosing; /* path of a directory above `path` -> its struct member */
    size_t deleted_by; /* index of the archive that deleted `path`; file_count if it still exists */
    struct link_origins links;
    struct bucket_selection buckets;
};

/* Reads the archives in order, and selects their members at or below `path`. Prints the cause and
 * returns false if an archive is broken or none has the path. Each archive is verified, because a
 * corrupt one may hide a later state of the path. The caller frees the selection in any case. */
bool selection_read(struct selection *selection, char *const *files, size_t file_count,
                    const char *path, enum verification verification);
/* Restores the selected members into the store, and any missing directories above them. Returns
 * false if an archive is broken. Other failures are counted in `extraction`. */
bool selection_extract(struct selection *selection, struct extraction *extraction,
                       enum verification verification);
/* Returns the number of the archive from which a partial restore is to extract `path`, or
 * selection->file_count if there is none. */
size_t selection_archive_of(struct selection *selection, const char *path);
void selection_free(struct selection *selection);

#endif
