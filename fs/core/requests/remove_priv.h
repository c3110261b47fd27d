/* remove_priv: the removal of a name, which unlink.c implements and rmdir.c shares. */
#ifndef TOYSTORE_FS_REQUESTS_REMOVE_PRIV_H
#define TOYSTORE_FS_REQUESTS_REMOVE_PRIV_H

#include "fs/core/chunks/links.h"
#include "fs/core/requests/requests.h"
#include "fs/core/requests/rmdir_if.h"

struct name_removal {
    struct fs *fs;
    bool seemed_last;    /* the file had no other name when it was read, but its record lists one */
    struct slice key;    /* owned */
    struct seen seen;    /* the entry to delete */
    struct inode *inode; /* held: a file with several names */
    struct toystore_op only_version; /* none: any */
    bool seals;                      /* a file record is sealed first; see links_seal() */
    struct links_version record;     /* unlink: see links_prepare_unlink() */
    unsigned tries;
    const char *mark; /* rmdir: the directory must have this extended attribute; NULL: none */
    fs_rmdir_check_fn *check; /* rmdir: see fs_rmdir_if(); may be NULL */
    uint64_t shown;           /* rmdir: the kernel takes it for the directory */
    struct blob *prefix;      /* rmdir: of the directory whose times wait */
    fs_done_fn *done;
    void *arg;
};

/* Completes an unlink or rmdir: calls its callback with `error`, and frees `removal`. */
void name_removal_end(struct name_removal *removal, int error);
/* Allocates the state of an unlink or rmdir. For a refused name, calls `done` and returns NULL. */
struct name_removal *name_removal_new(struct fs *fs, uint64_t parent_id, const char *name,
                                      fs_done_fn *done, void *arg);
/* Deletes the directory entry if it still has the version that was read. The tombstone keeps the
 * entry's `extra` metadata, and records the removal there. */
void name_removal_put_tombstone(struct name_removal *removal, toystore_done_fn *done);

#endif
