/* Follows a path of this machine to find out whether it leads into a toystore mount, and asks that
 * mount for its cluster. No function waits without limit for a mount; see syscall_timeout.h. */
#ifndef TOYSTORE_CLI_LOCAL_PATH_H
#define TOYSTORE_CLI_LOCAL_PATH_H

#include "cli/syscall_timeout.h"
#include "base/mountinfo.h"

struct local_path {
    struct mount_table mounts;
    /* The absolute path, without symbolic links, "." or ".."; "" is the root. Its last components
     * need not exist. After an error, it is the part that could not be read. */
    char *resolved;
    const struct mount_entry *mount; /* the toystore mount that contains the path, or NULL */
    bool entered; /* true if resolving the path passed through a toystore mount */
    /* True if the last component is a symlink outside all toystore mounts. */
    bool last_is_local_link;
};

/* Resolves the local path `text` into *ret, and finds the toystore mount that it lies in, if any.
 * Walks like the kernel, except that missing components are kept as they are. A last component that
 * is a symbolic link in a toystore mount is followed only with `follow_last`. Returns 0 or a
 * negative errno; -ETIME if the mount that contains ret->resolved does not answer. The caller frees
 * *ret either way. */
int local_path_resolve(const char *text, bool follow_last, struct local_path *ret);
/* Sets *ret to the working directory, as the kernel last knew its name, without a call into any
 * mount. Returns 0 or a negative errno. After -ENOENT, the directory has lost its name, but
 * ret->mount is valid. The caller frees *ret either way. */
int local_path_locate_working_directory(struct local_path *ret);
void local_path_free(struct local_path *path);

/* The cluster and node of a toystore mount. All strings are malloc()ed. */
struct mount_identity {
    char *cluster; /* the cluster's id, as in the status report */
    char *node;    /* HOST:RPCPORT of the mount's own node */
    /* Path of the mount's cluster secret; "" if it uses none; NULL if the mount is too old to
     * report it. */
    char *secret_file;
    uint64_t ino; /* inode number of the directory at the mount point */
};

enum { LOCAL_PATH_WAIT_FOR_CLUSTER = 0 };

/* Asks the mount path->mount for its cluster, node address and secret file. Returns 0 or a negative
 * errno; -EOPNOTSUPP for an older mount of a subdirectory, which cannot answer; -ETIME if the mount
 * does not answer within `timeout_ms`. A mount of a subdirectory may need its cluster for the
 * answer; with LOCAL_PATH_WAIT_FOR_CLUSTER, the call waits like local_call_in_mount(). */
int local_path_identify(const struct local_path *path, unsigned timeout_ms,
                        struct mount_identity *ret);
void mount_identity_free(struct mount_identity *identity);

#endif
