/* Finds the directories that receive mirrors, for commands that read them (mirror_overlay.h). A
 * *cut* is one mirrored state of the source, of which the receiver has a snapshot.
 *
 * The names of snapshots say which cuts are confirmed, and the receivers' notes (state_files.h) say
 * where their directories are and which of them are being changed. Nothing here stops the process.
 */
#ifndef TOYSTORE_FS_CLIENT_OVERLAY_MIRROR_TARGETS_H
#define TOYSTORE_FS_CLIENT_OVERLAY_MIRROR_TARGETS_H

#include "client/files/blocking_store_io.h"
#include "vfs/mirror_snapshot_name.h"

/* The last completely received snapshot of a mirror's target directory. */
struct received_cut {
    uint32_t receiver; /* hash of the target directory's path, as in struct mirror_name */
    uint64_t time_us;  /* the snapshot's time; 0 if it is newer than the snapshot being read */
};

struct received_cuts {
    struct received_cut items[SNAPSHOT_NAMES_MAX];
    size_t count;
};

/* An unfinished update of a mirror's target: the receiver has begun to move files into place or
 * back, and has not confirmed the result. */
struct application {
    uint32_t receiver;
    uint32_t mirror; /* the mirror's id; 0 if the receiver's journal cannot be read */
    bool is_first;   /* true if this is the first update, so no received snapshot exists yet */
};

/* The mirror targets that exist in one snapshot, or in the current data. */
struct receivers {
    struct store_io *io;
    struct map paths; /* path hash -> path of a mirror's target directory at its last run */
    /* Path hash -> path of the target's staging directory, which may not exist. */
    struct map staging_paths;
    /* True if a mirror target's path is unknown because its state file is corrupt or unreadable. */
    bool has_unreadable_path;
    struct application *applications;
    size_t application_count;
    enum { NOTES_NONE, NOTES_READ, NOTES_UNREADABLE } notes;
    /* The first failed read, other than of corrupt data; outage.error is 0 if there was none. */
    struct reply outage;
};

/* Reads the state files of all mirror receivers through `io`. The caller frees *ret. */
void receivers_read(struct store_io *io, struct receivers *ret);
void receivers_free(struct receivers *receivers);
/* Lists the last completely received snapshot of each mirror target. `at_us` is the time of the
 * snapshot being read, or 0 if newer ones may be used. */
void receivers_list_cuts(struct receivers *receivers, uint64_t at_us, struct received_cuts *ret);

/* Waits for a call on `io` and returns its error. Records an outage in receivers->outage. */
int receivers_wait(struct receivers *receivers, struct store_io *io, struct reply *reply);
/* Returns true if `path` is a directory in `io`. The caller clears *ret in either case. */
bool receivers_stat(struct receivers *receivers, struct store_io *io, struct vfs_path path,
                    struct reply *ret);
/* Returns true if `directory` has the staging directory of `mirror`. */
bool receivers_has_staging(struct receivers *receivers, struct vfs_node *directory,
                           uint32_t mirror);

/* Returns the path that a mirror's target has in its received snapshot, which `io` reads, or NULL.
 * The caller frees it. Searches the snapshot if the receiver's release is too old to record the
 * path. */
char *receivers_find_in_cut(struct receivers *receivers, struct store_io *io, uint32_t receiver);
/* Searches at and below `top` for a mirror's directory, known only by the `hash` of its path.
 * Returns the path, or NULL. The caller frees it. */
char *receivers_search(struct receivers *receivers, uint32_t hash, const char *top);
/* Finds a directory that may have been renamed: `file` is its FILEID, and `path` its path in a
 * mirror's snapshot. Returns its path in receivers->io, or NULL unless that path is above, at or
 * below `top`. The caller frees the result. */
char *receivers_find_again(struct receivers *receivers, const char *path,
                           const struct toystore_op *file, const char *top);

#endif
