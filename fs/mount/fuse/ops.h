/* ops: the table of FUSE's low-level requests, each unpacked, started and answered once. */
#ifndef TOYSTORE_FS_MOUNT_OPS_H
#define TOYSTORE_FS_MOUNT_OPS_H

#define FUSE_USE_VERSION 35
#include <fuse3/fuse_lowlevel.h>

#include "mount/fuse/fuse_wire.h"
#include "mount/fuse/ino32.h"
#include "fs/core/requests/fs.h"

#include "base/list.h"

/* What the handlers find behind fuse_req_userdata. */
struct snapshot_fs;
struct past_view;
struct notify;
struct dentry_cache;
struct ops {
    struct fs *fs;
    struct past_view *view; /* the snapshot that `fs` shows; NULL: the present */
    struct snapshot_fs *pasts;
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
/* Fails all pending requests with `error`, after the file layer has stopped. */
void ops_refuse(struct ops *ops, int error);

#endif
