/* The part of `toystore history --forget` for a path in the receiving directory of a mirror.
 *
 * The receiver assembles each new file in a staging directory, under a number instead of its name.
 * A snapshot that is taken during a run keeps that file. If a later run replaces the file before
 * another snapshot that is still kept lists it, no snapshot relates the file to its path. The
 * command cannot erase such a file, so it reports the snapshots that may have one. */
#ifndef TOYSTORE_FS_CLI_CMD_HISTORY_FORGET_MIRROR_STAGING_H
#define TOYSTORE_FS_CLI_CMD_HISTORY_FORGET_MIRROR_STAGING_H

#include "client/connection/remote.h"

/* The result of a search of the snapshots for files in a mirror's staging directory. */
struct staged_versions {
    char *directory; /* a mirror's staging directory that has files in some snapshot, or NULL */
    bool is_unknown; /* true if some snapshot could not be checked */
};

/* Searches the snapshots at `times_us` for files in a mirror's staging directory, which may be
 * versions of `path`. Prints nothing. The caller frees the result. */
struct staged_versions staged_versions_find(struct remote *remote, const char *path,
                                            const uint64_t *times_us, size_t time_count);
static inline bool staged_versions_may_exist(const struct staged_versions *staged)
{
    return staged->directory != NULL || staged->is_unknown;
}
/* Prints where versions of `path` may remain in a mirror's staging directory, if anywhere, and how
 * to erase them. */
void staged_versions_report(const struct staged_versions *staged, const char *path);
void staged_versions_free(struct staged_versions *staged);

#endif
