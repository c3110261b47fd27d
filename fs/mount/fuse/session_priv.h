/* session_priv: the FUSE session, as session.c and session_handover.c share it. */
#ifndef TOYSTORE_FS_MOUNT_FUSE_SESSION_PRIV_H
#define TOYSTORE_FS_MOUNT_FUSE_SESSION_PRIV_H

#include "mount/fuse/export_confinement.h"
#include "mount/fuse/dentry_hooks.h"
#include "mount/fuse/device.h"
#include "mount/fuse/session_handover.h"
#include "mount/mount_table.h"

/* The progress of draining a FUSE session, before the mount moves to a new process (a handover). */
struct session_drain {
    uint64_t asker;        /* FUSE request ID (`unique`) of the ioctl that asked for the handover */
    unsigned publishing;   /* number of fs_handover_publish() calls in progress */
    bool needs_publishing; /* true if a request was served since pending changes were last stored */
    /* True if a request was served since the watched directories were last listed. */
    bool needs_baselines;
    /* Consecutive drain steps that found one of our threads busy in the kernel. */
    unsigned busy_steps;
    char failure[500]; /* message that says why the drain has failed; "" if it has not */
};

/* Invalidation queues: for cached pages, for dentries, for the writeback of shared mappings, and
 * for the search for snapshots in use. */
enum { QUEUE_PAGES, QUEUE_DENTRIES, QUEUE_MAPPINGS, QUEUE_SCANS, QUEUE_COUNT };

struct session {
    struct session_config config;
    struct ops ops;
    struct protocol protocol;
    struct invalidate_queue *queues[QUEUE_COUNT];
    struct fuse_session *fuse;
    struct dentry_hooks dentry_hooks;
    struct device io;
    struct fuse_buf buffer; /* receive buffer for the requests that are refused at shutdown */
    bool init_answered, read_ahead_set, ending, unmounted;
    /* True if the FUSE device is open, after mounting or from the mount's previous process. */
    bool has_device;
    unsigned device; /* the mount's minor device number */
    struct mounts_names mounts;
    struct toystore *node; /* the node that serves the mount; NULL once it has been freed */
    struct buf init_request, init_reply;
    uint8_t stage; /* the stage of a move to a new process: enum stage in session_handover.c */
    struct session_drain drain;
    uint64_t top; /* node id of the --root directory with -o export; else 0 */
    /* Refuses inodes outside the exported directory; NULL: the mount is not confined. */
    struct boundary *boundary;
};

/* ---- session.c ---- */
/* Dispatches a copy of a raw request that was read earlier, possibly by the old worker. */
void session_replay(struct session *session, struct slice request);

/* ---- session_handover.c ---- */
/* Consumes a raw request and returns true if it is the handover ioctl, or a lock request that must
 * wait for the next worker. Otherwise the caller serves the request. */
bool session_intercept(struct session *session, struct slice request);
/* Dispatches the lock requests that a handover has set aside, unless a drain is in progress. */
void session_unpark(struct session *session);

#endif
