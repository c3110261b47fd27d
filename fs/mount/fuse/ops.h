/* The handlers of libfuse's low-level requests. Each unpacks a request, starts it, and replies
 * once. */
#ifndef TOYSTORE_FS_MOUNT_OPS_H
#define TOYSTORE_FS_MOUNT_OPS_H

#define FUSE_USE_VERSION 35
#include <fuse3/fuse_lowlevel.h>

#include "mount/fuse/fuse_wire.h"
#include "mount/fuse/ino32.h"
#include "fs/core/requests/fs.h"

#include "base/buf.h"
#include "base/list.h"

struct snapshot_fs;
struct mounted_snapshot;
struct notify;
struct dentry_cache;
/* The state that all FUSE handlers of a mount share; fuse_req_userdata() returns it. */
struct ops {
    struct fs *fs;
    struct mounted_snapshot *view; /* the snapshot that `fs` shows; NULL: the live file system */
    struct snapshot_fs *snapshots;
    /* Delivers remote changes to inotify watchers; NULL with -o notify=off. */
    struct notify *notify;
    struct dentry_cache *dentries;
    struct store_face face;
    struct toystore *node;
    const char *secret_file; /* absolute path of the cluster secret's file; NULL: none */
    struct list requests;    /* the FUSE requests in progress, oldest first */
    unsigned timeout_ms;
    enum locks_where locks;
    bool acl;           /* the kernel enforces access control lists */
    bool small_numbers; /* true with -o inode32: report 32-bit inode numbers */
    /* The 32-bit mappings of inode numbers and of directory offsets, for -o inode32. */
    struct ino32 inodes, offsets;
    bool exports; /* true with -o export: the mount may be exported over NFS */
    /* Random inode generation for node ids that are valid only in this mount. */
    uint32_t generation;
    /* ID of the thread that opens and closes mapped files to make the kernel write them back
     * (mount/mmap_writeback.h); 0 until that first happens. */
    _Atomic(pid_t) writer_back;
    /* Properties of the request being dispatched that libfuse does not pass on. */
    struct protocol_extra extra;
    struct slice raw; /* the request being dispatched, as the kernel sent it */
    bool is_ending;   /* true once the mount is ending and releases its file locks for good */
    /* True while the mount moves to a new process; the kernel may then cache no further dentry. */
    bool is_handing_over;
    struct buf parked; /* raw lock requests that wait until the mount has moved to a new process */
};

extern const struct fuse_lowlevel_ops ops_table;

void ops_init(struct ops *ops);
/* Returns the attributes for the kernel: with -o inode32, st_ino is mapped to 32 bits. */
struct stat ops_attr(struct ops *ops, const struct stat *attr);
/* Returns the inode generation for the FUSE node id `node`. An NFS handle contains it, so that a
 * handle from an earlier mount cannot lead to another file. */
uint32_t ops_generation(const struct ops *ops, uint64_t node);
/* Fails overdue requests with ETIMEDOUT, so that no process stays unkillable. */
void ops_sweep(struct ops *ops);
/* Returns true if every FUSE request that was read has had its reply written to the device, or is a
 * lock request set aside in `parked`. Only then can the mount move to a new process. */
bool ops_have_replied(const struct ops *ops);
/* Cancels the waits for file locks, and moves their FUSE requests to ops->parked without a reply,
 * so that the mount's next process can repeat them. Some requests may be moved only later, or be
 * granted instead. */
void ops_park_lock_waits(struct ops *ops);
/* Fails all pending requests with `error`, after the file layer has stopped. */
void ops_refuse(struct ops *ops, int error);

#endif
