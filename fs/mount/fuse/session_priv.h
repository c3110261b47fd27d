/* session_priv: the FUSE session, as session.c and session_handover.c share it. */
#ifndef TOYSTORE_FS_MOUNT_FUSE_SESSION_PRIV_H
#define TOYSTORE_FS_MOUNT_FUSE_SESSION_PRIV_H

#include "mount/fuse/boundary.h"
#include "mount/fuse/dentry_hooks.h"
#include "mount/fuse/device.h"
#include "mount/fuse/session_handover.h"
#include "mount/mount_table.h"

/* The progress of a handover. */
struct session_drain {
    uint64_t asker;        /* the `unique` of the ioctl that requested it */
    unsigned publishing;   /* calls of fs_handover_publish() that have not ended */
    bool needs_publishing; /* a request was served since the last publication */
    bool needs_baselines;  /* likewise, since the watched directories were listed */
    unsigned busy_steps;   /* steps in a row that have found a thread in the kernel */
    char failure[500];     /* "": none */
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
    struct fuse_buf buffer; /* for the requests that are refused at the end */
    bool init_answered, read_ahead_set, ending, unmounted;
    bool has_device; /* the FUSE device is open: mounted by this process, or from a handover */
    unsigned device; /* the mount's minor device number */
    struct mounts_names mounts;
    struct toystore *node; /* NULL: it has been freed */
    struct buf init_request, init_reply;
    uint8_t stage; /* of a handover; see session_handover.c */
    struct session_drain drain;
    uint64_t top;              /* the node of --root with -o export; else 0 */
    struct boundary *boundary; /* NULL: the mount is not confined */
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
