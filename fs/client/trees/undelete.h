/* toystore undelete: copies a tree from a snapshot to the same path in the present. */
#ifndef TOYSTORE_FS_CLIENT_TREES_UNDELETE_H
#define TOYSTORE_FS_CLIENT_TREES_UNDELETE_H

#include "client/client.h"
#include "client/files/blocking_store_io.h"
#include "tree/clone.h"
#include "wire/reports.h"

struct undelete_choice {
    /* The snapshot to restore from; NULL if none has the path. */
    const struct snapshot_info *snapshot;
    /* The newest snapshot with the path. If it is not `snapshot`, it has only part of the tree. */
    const struct snapshot_info *newest;
    /* The oldest and newest of the earlier snapshots that have files which the chosen one lacks,
     * and which may have been deleted on purpose. Both are NULL if none was found, and they are
     * equal if one was found. */
    const struct snapshot_info *oldest_fuller, *newest_fuller;
    /* An earlier snapshot that could not be compared with the chosen one, and so may have more
     * files; or NULL. */
    const struct snapshot_info *unchecked;
    /* True if the path is a directory, and still older snapshots, which may have more of its files,
     * were not compared with the chosen one. */
    bool may_be_partial;
};

/* Finds the newest snapshot in `report`, from snapshots_fetch(), that has all of `path`. Returns an
 * exit status. */
int undelete_choose_snapshot(struct store_client *client, const struct snapshots_report *report,
                             const char *path, struct undelete_choice *ret);

struct undeletion {
    const char *path;   /* the normalized path to restore */
    uint64_t at_us;     /* time of the snapshot to restore from, which the caller must hold */
    const char *time;   /* the snapshot's time as text, for messages */
    bool expects_names; /* true with --missing: a name that already exists is not a failure */
    const char *repair; /* suggested command line that restores the names still missing */
    /* All snapshots, from snapshots_fetch(), or NULL. A file whose data is lost is taken from the
     * newest earlier snapshot in which it is readable. */
    const struct snapshot_info_list *snapshots;
    /* Restores the S3 state of a bucket. Called for each new directory that is at the top level or
     * has S3 settings, before it gets its attributes. May block. Returns false after printing what
     * it has not restored. */
    bool (*restore_bucket)(const struct undeletion *undeletion, struct store_io *snapshot,
                           struct store_io *present, const struct clone_directory *directory);
};

/* Restores the names at and below the path that are missing, and any missing directories above it.
 * Never overwrites a name. The connection must be reading the current data. Prints all failures,
 * and returns an exit status. A signal ends it early; the caller then calls interrupt_deliver(). */
int undelete_tree(struct store_client *client, const struct undeletion *undeletion);

/* Counts of the names at and below a path that one snapshot has, and the current tree lacks. */
struct missing_names {
    const struct snapshot_info *snapshot;
    uint64_t files, directories;
    uint64_t disappeared; /* missing files and directories that the next snapshot lacks too */
    bool is_incomplete;   /* true if part of the snapshot was unreadable, so more may be missing */
};

/* Counts in ret[i] the names at and below `path` that snapshot report->moments.items[i] has, and
 * the current tree lacks. Changes nothing. Returns EXIT_DONE, or another exit status after printing
 * why there is no result. */
int undelete_count_missing(struct store_client *client, const struct snapshots_report *report,
                           const char *path, struct missing_names *ret);

#endif
