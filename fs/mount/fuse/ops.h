/* ops: the table of FUSE's low-level requests, each unpacked, started and answered once. */
#ifndef TOYSTORE_FS_MOUNT_OPS_H
#define TOYSTORE_FS_MOUNT_OPS_H

#define FUSE_USE_VERSION 35
#include <fuse3/fuse_lowlevel.h>

#include "mount/fuse/fuse_wire.h"
#include "mount/fuse/ino32.h"
#include "fs/core/requests/fs.h"

#include "base/buf.h"
#include "base/list.h"

/* What the handlers find behind fuse_req_userdata. */
struct snapshot_fs;
struct mounted_snapshot;
struct notify;
struct dentry_cache;
struct ops {
    struct fs *fs;
    struct mounted_snapshot *view; /* the snapshot that `fs` shows; NULL: the present */
    struct snapshot_fs *snapshots;
    struct notify *notify; /* NULL: with notify=off */
    struct dentry_cache *dentries;
    struct store_face face;
    struct toystore *node;
    const char *secret_file; /* an absolute path; NULL: none */
    struct list requests;    /* under way, oldest first */
    unsigned timeout_ms;
    enum locks_where locks;
    bool acl;                     /* the kernel enforces access control lists */
    bool small_numbers;           /* -o inode32 */
    struct ino32 inodes, offsets; /* with it: those of files, and of places in directories */
    bool exports;                 /* -o export */
    uint32_t generation;          /* of nodes that end with this mount */
    /* The thread that opens and closes files to have the kernel write them back (mount/mappings.h).
     */
    _Atomic(pid_t) writer_back;  /* 0: it never has */
    struct protocol_extra extra; /* of the request that libfuse is calling a handler for */
    struct slice raw;            /* that request, as the kernel has sent it */
    bool is_ending;              /* the locks are being released for good */
    bool is_handing_over;        /* the kernel may cache no further directory entry */
    struct buf parked;           /* raw lock requests that wait for the end of a handover */
};

extern const struct fuse_lowlevel_ops ops_table;

void ops_init(struct ops *ops);
/* Returns the attributes for the kernel: with -o inode32, st_ino is mapped to 32 bits. */
struct stat ops_attr(struct ops *ops, const struct stat *attr);
/* Returns the node's generation. An NFS handle contains it, so that a handle from an earlier mount
 * cannot lead to another file. */
uint32_t ops_generation(const struct ops *ops, uint64_t node);
/* Fails overdue requests with ETIMEDOUT, so that no process stays unkillable. */
void ops_sweep(struct ops *ops);
/* Returns true if the replies to all requests that were read have been written to the device, or
 * the requests are in `parked`. A handover relies on that. */
bool ops_have_replied(const struct ops *ops);
/* Takes the requests that wait for a lock out of the file layer, and moves them to `parked` without
 * a reply. Some may follow later, or be granted instead. */
void ops_park_lock_waits(struct ops *ops);
/* Fails all pending requests with `error`, after the file layer has stopped. */
void ops_refuse(struct ops *ops, int error);

#endif
