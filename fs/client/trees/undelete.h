/* toystore undelete: copies a tree from a snapshot to the same path in the present. */
#ifndef TOYSTORE_FS_CLIENT_TREES_UNDELETE_H
#define TOYSTORE_FS_CLIENT_TREES_UNDELETE_H

#include "client/client.h"
#include "client/files/store_io.h"
#include "tree/clone.h"
#include "wire/reports.h"

struct undelete_choice {
    const struct snapshot_info *snapshot; /* NULL if none has the path */
    const struct snapshot_info *newest;   /* with the path; unless chosen, it has only a part */
    /* Earlier ones with further names, which may have been deleted on purpose. Both are NULL if
     * none was found, and they are equal if one was found. */
    const struct snapshot_info *oldest_fuller, *newest_fuller;
    /* NULL, or an earlier one that could not be compared, and so may have further names. */
    const struct snapshot_info *unchecked;
    /* The path is a directory, and still older snapshots, which were not compared, exist. */
    bool may_be_partial;
};

/* Finds the newest snapshot in `report`, from snapshots_fetch(), that has all of `path`. Returns an
 * exit status. */
int undelete_choose_snapshot(struct store_client *client, const struct snapshots_report *report,
                             const char *path, struct undelete_choice *ret);

struct undeletion {
    const char *path;   /* clean */
    uint64_t at_us;     /* of the snapshot, which must be held */
    const char *time;   /* of that snapshot, for messages */
    bool expects_names; /* --missing: a name that exists is no failure */
    const char *repair; /* the command line that restores what is missing from this snapshot */
    /* The "moments" of snapshots_fetch(), or NULL. A file whose data is lost is taken from the
     * newest earlier one that can read it. */
    const struct snapshot_info_list *snapshots;
    /* Runs for each new directory that is at the top level or has S3 settings, before it gets its
     * attributes. May block. Returns false after printing what it has not restored. */
    bool (*restore_bucket)(const struct undeletion *undeletion, struct store_io *past,
                           struct store_io *present, const struct clone_directory *directory);
};

/* Restores the names at and below the path that are missing, and any missing directories above it.
 * Never overwrites a name. The remote must show the present. Prints all failures, and returns an
 * exit status. A signal ends it early; the caller then calls interrupt_deliver(). */
int undelete_tree(struct store_client *client, const struct undeletion *undeletion);

/* What one snapshot has at and below a path, and the present lacks. */
struct missing_names {
    const struct snapshot_info *snapshot;
    uint64_t files, directories;
    uint64_t disappeared; /* of both, those that the next snapshot lacks too */
    bool is_incomplete;   /* a part could not be read, so there may be more */
};

/* Fills in ret[i] for each snapshot report->moments.items[i]. Changes nothing. Returns EXIT_DONE,
 * or another exit status after printing why there is no result. */
int undelete_count_missing(struct store_client *client, const struct snapshots_report *report,
                           const char *path, struct missing_names *ret);

#endif
