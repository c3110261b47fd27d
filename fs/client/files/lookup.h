/* Blocking lookups of one path through vfs/vfs.h, in the present or in the remote's snapshot,
 * and the one translation of that layer's errors into messages and exit statuses. */
#ifndef TOYSTORE_FS_CLIENT_FILES_LOOKUP_H
#define TOYSTORE_FS_CLIENT_FILES_LOOKUP_H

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
    /* The key under which the directory entry is stored. Like `prefix`, it is malloc()ed, and
     * differs from the path if a directory above was renamed. */
    char *key;
    char *prefix; /* for a directory: the key prefix of its entries */
};

/* Resolves or stats `path`, a normalized key, as `kind` says, and waits for the result. Prints
 * nothing. The caller frees *ret whatever the result. */
bool lookup_run(struct store_client *client, enum lookup_kind kind, const char *path,
                struct lookup *ret);
/* Returns true if the lookup failed because a quorum confirmed that the path does not exist. Any
 * other failure leaves that unknown. */
bool lookup_is_absent(const struct lookup *lookup);
/* Prints why the lookup of `path` has failed, and sets and returns client->exit_status. */
int lookup_fail(struct store_client *client, const char *path, const struct lookup *lookup);
void lookup_free(struct lookup *lookup);

/* Creates a vfs on the client's connection, for commands that make their own vfs calls. */
struct vfs *lookup_vfs_open(struct store_client *client);
/* Frees a vfs from lookup_vfs_open(), and waits for its background work. Do not call it after a
 * lost connection, because calls are then still in progress. */
void lookup_vfs_close(struct store_client *client, struct vfs *vfs);
/* Translates the result of a vfs call into the lookup's `error`, `exit_status` and message
 * `why`. */
void lookup_take_error(struct lookup *lookup, const struct vfs_result *result);

#endif
