/* remove_priv: the removal of a name, which unlink.c implements and rmdir.c shares. */
#ifndef TOYSTORE_FS_REQUESTS_REMOVE_PRIV_H
#define TOYSTORE_FS_REQUESTS_REMOVE_PRIV_H

#include "fs/core/chunks/hard_links.h"
#include "fs/core/requests/requests.h"
#include "fs/core/requests/conditional_rmdir.h"

struct name_removal {
    struct fs *fs;
    /* true if the file had one link when its entry was read, but its file record then listed
     * another */
    bool seemed_last;
    struct slice key; /* key of the directory entry to delete; owned */
    struct seen seen; /* the entry to delete */
    /* reference to the file's inode if it has several hard links; otherwise NULL */
    struct inode *inode;
    /* delete the name only if the file has this version; none: any version */
    struct toystore_op only_version;
    bool seals; /* true to block writes to the file record before the delete (links_seal()) */
    struct links_version record; /* unlink: the file record that links_prepare_unlink() has read */
    unsigned tries;
    const char *mark; /* rmdir: the directory must have this extended attribute; NULL: none */
    /* rmdir: predicate that the directory must pass (fs_rmdir_if()); NULL: none */
    fs_rmdir_check_fn *check;
    uint64_t shown; /* rmdir: node id of the directory that the kernel has at this name */
    /* rmdir: key prefix of the directory, whose update of times is postponed */
    struct blob *prefix;
    fs_done_fn *done;
    void *arg;
};

/* Completes an unlink or rmdir: calls its callback with `error`, and frees `removal`. */
void name_removal_end(struct name_removal *removal, int error);
/* Allocates the state of an unlink or rmdir. For a refused name, calls `done` and returns NULL. */
struct name_removal *name_removal_new(struct fs *fs, uint64_t parent_id, const char *name,
                                      fs_done_fn *done, void *arg);
/* Deletes the directory entry if it still has the version that was read. The tombstone keeps the
 * entry's metadata (seen.extra, such as forwarding pointers), and records the removal there. */
void name_removal_put_tombstone(struct name_removal *removal, toystore_done_fn *done);

#endif
