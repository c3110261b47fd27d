/* lost_or_deleted_paths: decides whether a name that a copy is about to remove may have been lost,
 * and not deleted. The names are in the scratch space of the process (spill_file.h).
 *
 * A loss lists each path as it was when the loss was found. The copy may have the same file under
 * an earlier name, and its directory may have been renamed since. A listed path therefore clears a
 * removal only if the two are known to be different files. */
#ifndef TOYSTORE_FS_CLIENT_LOSSES_LOST_OR_DELETED_PATHS_H
#define TOYSTORE_FS_CLIENT_LOSSES_LOST_OR_DELETED_PATHS_H

#include "base/scratch_file.h"
#include "rules/loss_list.h"

/* The paths that a mirror or incremental backup would remove. Set `directory`; zero the rest. */
struct removals {
    /* Normalized path of the directory that is mirrored or backed up; borrowed. */
    const char *directory;
    bool has_buckets; /* true if S3 object versions, which have no paths, may be removed too */
    /* True to assume that any file may be removed, as when a whole old backup is deleted with the
     * files that only it has. */
    bool is_whole_copy;

    /* The full store paths to be removed, each preceded by its size. Private, as are the fields
     * below. */
    struct scratch_array paths;
    uint64_t count;
    bool has_hard_link;
};

/* Records that a mirror or backup would remove `path`, relative to removals->directory, because the
 * source has deleted or replaced it. `may_be_linked`: it may have had other hard links. */
void removals_add(struct removals *removals, const char *path, bool may_be_linked);
bool removals_are_empty(const struct removals *removals);
void removals_free(struct removals *removals);

enum path_state { PATH_IS_FILE, PATH_IS_DIRECTORY, PATH_IS_MISSING_OR_UNREADABLE };
/* Returns the current type of `path` in the store. Anything but a directory counts as a file. */
typedef enum path_state path_probe_fn(void *arg, const char *path);

/* Returns true if a data loss may affect any file: it lists no paths, or a node was rolled back. */
bool loss_is_unnamed(const struct loss *loss);
/* Returns true if the data loss may be why a path in `removals` is missing from the source.
 * *ret_path is then the suspected lost path, or NULL if the loss does not list all of its paths.
 * After an error of the scratch space, every listed path is suspected. */
bool loss_may_explain(const struct loss *loss, const struct removals *removals,
                      path_probe_fn *probe, void *arg, const char **ret_path);

#endif
