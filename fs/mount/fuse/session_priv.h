/* session_priv: the FUSE session, as session.c and session_handover.c share it. */
#ifndef TOYSTORE_FS_MOUNT_FUSE_SESSION_PRIV_H
#define TOYSTORE_FS_MOUNT_FUSE_SESSION_PRIV_H

#include "mount/fuse/export_confinement.h"
#include "mount/fuse/dentry_cache_callbacks.h"
#include "mount/fuse/device.h"
#include "mount/fuse/session_handover.h"
#include "mount/mount_table.h"

/* The progress of draining a FUSE session, before the mount moves to a new process (a handover). */
struct session_drain {
    /* FUSE request ID (`unique`) of the ioctl that asked to move the mount to a new process. */
    uint64_t asker;
    /* Number of fs_handover_publish() calls in progress, which store the pending file changes. */
    unsigned publishing;
    bool needs_publishing; /* true if a request was served since pending changes were last stored */
    /* True if a request was served since the directories with inotify watches were last listed. The
     * mount's next process finds the changes that it has missed from these listings. */
    bool needs_baselines;
    /* Consecutive session_drain_step() calls during which an invalidation or inotify thread may
     * have been in a system call on this mount. */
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
/* Dispatches a copy of a raw FUSE request that was read earlier, possibly by the mount's previous
 * process. */
void session_replay(struct session *session, struct slice request);

/* ---- session_handover.c ---- */
/* Consumes a raw FUSE request and returns true if it is the ioctl that asks to move the mount to a
 * new process, or a lock request that must wait for that process. Otherwise the caller serves the
 * request. */
bool session_intercept(struct session *session, struct slice request);
/* Dispatches the lock requests that were set aside for the mount's move to a new process, unless
 * the session is still being drained for one. */
void session_unpark(struct session *session);

#endif
