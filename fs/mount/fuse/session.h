/* A FUSE session: mounts the file system, and serves the kernel's requests on the node's event
 * loop. */
#ifndef TOYSTORE_FS_MOUNT_SESSION_H
#define TOYSTORE_FS_MOUNT_SESSION_H

#include "fs/core/requests/fs.h"

struct handover_session;
struct session;

struct session_config {
    struct toystore *node;
    const char *mountpoint;
    const char *secret_file;  /* absolute path of the cluster secret's file; NULL: none */
    const char *fuse_options; /* comma-separated mount options for the kernel and fusermount3 */
    int namespace;            /* the mount point's mount namespace; see mount/mount_namespace.h */
    bool no_symlinks;         /* true with -o nosymfollow: symbolic links are not followed */
    bool read_only;           /* true with -o ro */
    unsigned timeout_ms;
    bool debug;
    enum locks_where locks; /* the scope of file locks, from -o locks */
    bool asks_always;       /* true with -o cache=none: every read goes to the replicas */
    bool show_conflicts;    /* true with -o conflicts=show: list files' conflicting versions */
    bool acl;               /* true with -o acl: enforce POSIX access control lists */
    bool small_numbers;     /* true with -o inode32: report 32-bit inode numbers */
    bool exports;           /* true with -o export: the mount may be exported over NFS */
    /* True with -o delegate: the mount may get exclusive use of directories (delegations). */
    bool delegates;
    bool deaf; /* true with -o notify=off: no inotify events for remote changes */
    /* The store's directory to mount (--root; see session_moved()); NULL: the whole store. */
    const char *root;
    void (*log)(void *arg, int level, const char *line);
    fs_lost_fn *lost;
    /* Called on the node's thread when the session begins to shut down. */
    void (*ending)(void *arg);
    /* Called on the node's thread when the FUSE connection has ended, and the changes to all open
     * files are stored. */
    void (*ended)(void *arg);
    /* Called on the node's thread when a program has asked to move the mount to a new process (a
     * handover), and waits for the result. */
    void (*asked)(void *arg);
    void *arg;
    /* The saved state of the process whose mount this session takes over; NULL for a new mount. */
    const struct handover_session *resumed;
};

/* Mounts the file system; requests are served only after session_serve(). Returns 0, or -errno with
 * a message in `error`. */
int session_new(const struct session_config *config, struct session **ret_session, char *error,
                size_t error_size);
/* Starts serving FUSE requests. Call it on the node's thread, or before the node runs. */
int session_serve(struct session *session);
/* With -o export, makes the session refuse all inodes outside the --root directory from now on.
 * Call it on the node's thread, once the kernel has looked that directory up. Returns false if the
 * directory's node id is unknown. */
bool session_confine(struct session *session);
/* Records that the --root directory is now attached at the mount point in the mount namespace
 * `namespace`, and starts change notification. */
void session_moved(struct session *session, int namespace);
/* Stores all pending changes, unmounts, and calls config.ended. Call it on the node's thread. */
void session_end(struct session *session);
/* Reports the changes that are still not stored as lost. Call it on the node's thread, or after
 * that thread has ended. */
void session_report_unpublished(struct session *session);
/* Closes the notification and invalidation queues. Call it before the node is freed. */
void session_close(struct session *session);
/* Frees the session. Call it after the node has been freed. */
void session_free(struct session *session);

#endif
