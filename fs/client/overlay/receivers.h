/* Finds the directories that receive mirrors, for commands that read them (overlay.h).
 *
 * The names of snapshots say which cuts are confirmed, and the receivers' notes (notes.h) say where
 * their directories are and which of them are being changed. Nothing here stops the process. */
#ifndef TOYSTORE_FS_CLIENT_OVERLAY_RECEIVERS_H
#define TOYSTORE_FS_CLIENT_OVERLAY_RECEIVERS_H

#include "client/files/store_io.h"
#include "vfs/mirror_name.h"

/* The snapshot of a receiver's last confirmed cut. */
struct received_cut {
    uint32_t receiver; /* the hash of the receiver's path, as in struct mirror_name */
    uint64_t time_us;  /* 0: it is newer than the snapshot that is being read */
};

struct received_cuts {
    struct received_cut items[SNAPSHOT_NAMES_MAX];
    size_t count;
};

/* A receiver that has begun to move files into place or back, and has not confirmed the result. */
struct application {
    uint32_t receiver;
    uint32_t mirror; /* 0: its journal cannot be read */
    bool is_first;   /* no cut was confirmed before it */
};

/* What one snapshot, or the present, says about receivers. */
struct receivers {
    struct store_io *io;
    struct map paths;         /* hash -> the path of a receiver's directory, when it was last run */
    struct map staging_paths; /* hash -> the path of its staging directory, which may be missing */
    bool has_unreadable_path; /* the two maps lack a receiver whose note is corrupt or unreadable */
    struct application *applications;
    size_t application_count;
    enum { NOTES_NONE, NOTES_READ, NOTES_UNREADABLE } notes;
    /* The first failure of any function here that was not for corruption; `error` is 0 if none. */
    struct reply outage;
};

/* Reads the notes through `io`. The caller frees *ret. */
void receivers_read(struct store_io *io, struct receivers *ret);
void receivers_free(struct receivers *receivers);
/* Lists the last confirmed cuts of all receivers. `at_us` is the snapshot that is being read, or 0
 * if newer cuts are welcome. */
void receivers_list_cuts(struct receivers *receivers, uint64_t at_us, struct received_cuts *ret);

/* Waits for a call on `io`, records an outage, and returns the call's error. */
int receivers_wait(struct receivers *receivers, struct store_io *io, struct reply *reply);
/* Returns true if `path` is a directory in `io`. The caller clears *ret in either case. */
bool receivers_stat(struct receivers *receivers, struct store_io *io, struct vfs_path path,
                    struct reply *ret);
/* Returns true if `directory` has the staging directory of `mirror`. */
bool receivers_has_staging(struct receivers *receivers, struct vfs_node *directory,
                           uint32_t mirror);

/* Returns the path of a receiver's directory in the snapshot `io` of its cut, or NULL. The caller
 * frees it. Searches the snapshot if the receiver is of a version that records no path. */
char *receivers_find_in_cut(struct receivers *receivers, struct store_io *io, uint32_t receiver);
/* Returns the path at or below `top` that has this hash, or NULL. The caller frees it. */
char *receivers_search(struct receivers *receivers, uint32_t hash, const char *top);
/* Returns the path that the directory `file`, which was at `path` in the cut, has in receivers->io.
 * Returns NULL unless that is above, at or below `top`. The caller frees the result. */
char *receivers_find_again(struct receivers *receivers, const char *path,
                           const struct toystore_op *file, const char *top);

#endif
