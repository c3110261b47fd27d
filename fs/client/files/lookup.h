/* Blocking lookups of one path through vfs/vfs.h, in the present or in the remote's snapshot,
 * and the one translation of that layer's errors into messages and exit statuses. */
#ifndef TOYSTORE_FS_CLIENT_LOOKUP_H
#define TOYSTORE_FS_CLIENT_LOOKUP_H

#include "client/client.h"
#include "vfs/vfs.h"

/* Each kind follows symbolic links before the last component. */
enum lookup_kind {
    LOOKUP_KEY,    /* sets `key`; the last component is not read and need not exist */
    LOOKUP_TARGET, /* sets `key`, and also follows a symbolic link in the last component */
    LOOKUP_ENTRY,  /* sets `attr`, like lstat(2) */
    /* Follows a final symbolic link too; sets `attr` and `prefix`, or fails with -ENOTDIR. */
    LOOKUP_DIRECTORY
};

struct lookup {
    int error; /* 0 or a negative errno; -EPIPE: the connection was lost */
    int exit_status;
    char why[400];
    struct stat attr;
    /* Stored keys, malloc()ed. They differ from the path below a directory that was renamed. */
    char *key;    /* the key under which the directory entry is stored */
    char *prefix; /* for a directory: the key prefix of its entries */
};

/* Resolves or stats `path`, a normalized key, as `kind` says, and waits for the result. Prints
 * nothing. The caller frees *ret whatever the result. */
bool lookup_run(struct store_client *client, enum lookup_kind kind, const char *path,
                struct lookup *ret);
/* Returns true if the lookup failed because a quorum confirmed that the path does not exist. Any
 * other failure leaves that unknown. */
bool lookup_is_absent(const struct lookup *lookup);
/* Prints the failure, and sets and returns client->exit_status. */
int lookup_fail(struct store_client *client, const char *path, const struct lookup *lookup);
void lookup_free(struct lookup *lookup);

/* lookup_vfs_open() creates a vfs on the remote, for commands that make their own calls;
 * lookup_vfs_close() frees it and waits for its background work. After a lost connection calls are
 * still in progress, so the vfs must not be closed. */
struct vfs *lookup_vfs_open(struct store_client *client);
void lookup_vfs_close(struct store_client *client, struct vfs *vfs);
/* Translates the result of a vfs call into the lookup's `error`, `exit_status` and message
 * `why`. */
void lookup_take_error(struct lookup *lookup, const struct vfs_result *result);

#endif
