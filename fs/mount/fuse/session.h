/* session: mounts the file system and serves its FUSE requests on the node's event loop. */
#ifndef TOYSTORE_FS_MOUNT_SESSION_H
#define TOYSTORE_FS_MOUNT_SESSION_H

#include "requests/fs.h"

struct session;

struct session_config {
    struct toystore *node;
    const char *mountpoint;
    const char *secret_file;  /* an absolute path; NULL: none */
    const char *fuse_options; /* comma-separated, for the kernel and fusermount3 */
    int namespace;            /* the mount point's namespace; see mount/namespace.h */
    bool no_symlinks;         /* -o nosymfollow */
    bool read_only;           /* -o ro */
    unsigned timeout_ms;
    bool debug;
    enum locks_where locks; /* -o locks */
    bool asks_always;       /* -o cache=none */
    bool show_conflicts;    /* -o conflicts=show */
    bool acl;               /* -o acl */
    bool small_numbers;     /* -o inode32 */
    bool exports;           /* -o export */
    bool deaf;              /* -o notify=off */
    bool is_part;           /* --root: mounts a subdirectory; see session_moved() */
    void (*log)(void *arg, int level, const char *line);
    /* Called on the node's thread when the FUSE connection has ended and the changes of all open
     * files have been published. */
    void (*ended)(void *arg);
    void *arg;
};

/* Creates a session and mounts the file system. Requests are served only after session_serve().
 * Returns 0, or -errno with a message in `error`. */
int session_new(const struct session_config *config, struct session **ret_session, char *error,
                size_t error_size);
int session_serve(struct session *session); /* on the node's thread, or before it runs */
/* Records that the --root directory is now attached at the mount point in `namespace`, and starts
 * delivering remote changes to inotify watchers there. */
void session_moved(struct session *session, int namespace);
/* Ends the session: publishes all pending changes, unmounts, and calls config.ended. Call it on the
 * node's thread. */
void session_end(struct session *session);
void session_close(struct session *session); /* the node is about to be freed */
void session_free(struct session *session);  /* the node has been freed */

#endif
