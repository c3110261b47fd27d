/* session_priv: the FUSE session, as session.c and session_handover.c share it. */
#ifndef TOYSTORE_FS_MOUNT_FUSE_SESSION_PRIV_H
#define TOYSTORE_FS_MOUNT_FUSE_SESSION_PRIV_H

#include "mount/fuse/boundary.h"
#include "mount/fuse/dentry_hooks.h"
#include "mount/fuse/device.h"
#include "mount/fuse/session_handover.h"
#include "mount/mount_table.h"

/* The stages of a drain for a handover; session_handover.c describes them. */
enum drain_stage { DRAIN_NONE, DRAIN_PREPARING, DRAIN_FINISHING, DRAIN_PARKING };

struct session_drain {
    enum drain_stage stage;
    uint64_t asker;                         /* the request that waits for the handover; 0: none */
    unsigned publishing;                    /* calls of fs_handover_publish() that have not ended */
    bool needs_publishing, needs_baselines; /* a request has been served since */
    unsigned busy_steps; /* steps in a row that have found a thread in the kernel */
    char failure[500];   /* "": none */
};

struct session {
    struct session_config config;
    struct ops ops;
    struct protocol protocol;
    struct invalidate_queue *pages;
    struct invalidate_queue *names;    /* that the kernel is to forget */
    struct invalidate_queue *mappings; /* that it is to write back */
    struct fuse_session *fuse;
    struct dentry_hooks dentry_hooks;
    struct device io;
    struct fuse_buf buffer; /* for the requests that are refused at the end */
    bool init_answered, read_ahead_set, ending, unmounted;
    bool has_device; /* the FUSE device is open: mounted by this process, or from a handover */
    unsigned device; /* the minor number of what is mounted */
    struct mounts_names mounts;
    struct toystore *node; /* NULL: it has been freed */
    struct buf init_request, init_reply;
    struct session_drain drain;
    uint64_t top;              /* the node of --root with -o export; else 0 */
    struct boundary *boundary; /* NULL: the mount is not confined */
};

/* ---- session.c ---- */
/* Starts a request that was read earlier, possibly by another process. */
void session_replay(struct session *session, struct slice request);

/* ---- session_handover.c ---- */
/* Returns true if the request asks for a handover, or is parked for the next worker. */
bool session_intercept(struct session *session, struct slice request);
/* Starts the parked requests again, unless a drain is in progress. */
void session_unpark(struct session *session);

#endif
