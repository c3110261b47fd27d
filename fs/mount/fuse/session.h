/* session: a FUSE session on a node's own loop. */
#ifndef TOYSTORE_FS_MOUNT_SESSION_H
#define TOYSTORE_FS_MOUNT_SESSION_H

#include "fs/core/requests/fs.h"

struct handover_session;
struct session;

struct session_config {
    struct toystore *node;
    const char *mountpoint;
    const char *secret_file;  /* an absolute path; NULL: none */
    const char *fuse_options; /* comma-separated, for the kernel and fusermount3 */
    int namespace;            /* that the mount point is in: mount/namespace.h */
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
    bool delegates;         /* -o delegate */
    bool deaf;              /* -o notify=off */
    const char *root;       /* --root, see session_moved(); NULL: the whole store */
    void (*log)(void *arg, int level, const char *line);
    fs_lost_fn *lost;
    /* On the node's thread: the session has begun to end. */
    void (*ending)(void *arg);
    /* On the node's thread: the device has ended, and all that was open is published. */
    void (*ended)(void *arg);
    /* On the node's thread: a program has asked for a handover, and waits for its result. */
    void (*asked)(void *arg);
    void *arg;
    /* The state of the worker whose mount this session takes over; NULL: it mounts. */
    const struct handover_session *resumed;
};

/* Mounts; requests are served once session_serve was called. -errno, with words in `error`. */
int session_new(const struct session_config *config, struct session **ret_session, char *error,
                size_t error_size);
int session_serve(struct session *session); /* on the node's thread, or before it runs */
/* On the node's thread, once the kernel has looked up --root: with -o export, refuses all nodes
 * outside that directory from now on. Returns false if the directory's node is unknown. */
bool session_confine(struct session *session);
/* That directory is there, at the mount point in this namespace. */
void session_moved(struct session *session, int namespace);
/* On the node's thread: publishes all, unmounts, and tells `ended`. */
void session_end(struct session *session);
/* On the node's thread, or after it has ended: see fs_report_unpublished(). */
void session_report_unpublished(struct session *session);
void session_close(struct session *session); /* the node is about to be freed */
void session_free(struct session *session);  /* the node has been freed */

#endif
