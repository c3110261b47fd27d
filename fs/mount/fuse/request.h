/* request: one FUSE request, from its arrival to its single reply. */
#ifndef TOYSTORE_FS_MOUNT_FUSE_REQUEST_H
#define TOYSTORE_FS_MOUNT_FUSE_REQUEST_H

#include "mount/fuse/dentry_cache.h"
#include "mount/fuse/ops.h"

/* The type of reply that the kernel gets on success. */
enum reply {
    REPLY_ERROR,   /* a reply with only the status, 0 */
    REPLY_RENAMED, /* a reply to a rename, with only the status, 0 */
    REPLY_ENTRY,
    REPLY_ATTR,
    REPLY_OPEN,
    REPLY_CREATE,
    REPLY_WRITE,
    REPLY_READ,
    REPLY_TEXT,
    REPLY_STATFS,
    REPLY_SEEK,
    REPLY_XATTR,
    REPLY_XATTR_NAMES,
    REPLY_LOCK,
    REPLY_DIR,
    REPLY_DIR_PLUS
};

/* The two entries of a RENAME. */
struct request_rename {
    struct dentry_name from, to;
    bool exchange;
};

struct request {
    struct list link;
    struct ops *ops;
    struct fs *fs;
    /* The snapshot that the request reads; NULL: the live file system. */
    struct mounted_snapshot *view;
    fuse_req_t req; /* libfuse's handle of the request; NULL once the reply is sent */
    enum reply reply;
    struct protocol_call call; /* the operation, node and name, for log messages */
    struct fuse_file_info file;
    uint64_t begun_ns, timer;
    /* True if the request changes nothing, so it may fail with EINTR and be sent again. */
    bool repeatable;
    unsigned interrupted_ms; /* time since the caller received a signal */
    /* True if the request waits for a file lock, without a timeout, until a signal comes. */
    bool waits;
    /* True if the request is exempt from the mount's timeout: its work grows with the store, and
     * fails only without progress. */
    bool has_own_deadline;
    /* True while the wait for a lock is being cancelled, so that the mount's next process can
     * repeat it. */
    bool parks;
    struct blob *raw;    /* a copy of the raw request that waits for a lock, to dispatch it again */
    struct fs_lock lock; /* the requested lock */
    uint64_t node;       /* node id of the file that a lock request or a GETATTR concerns */
    uint64_t changed;    /* node id of the file whose data or size the request changes; 0: none */
    uint64_t parent;     /* the directory of a LOOKUP */
    uint32_t thread;     /* ID of the calling thread; 0: unknown */
    bool closes;         /* true for a FLUSH, whose calling process may have ended */
    size_t room;         /* size of the caller's buffer, for readdir and extended attributes */
    char *entries;       /* buffer in which the reply to a readdir is built */
    size_t entries_used;
    /* Node ids in a READDIRPLUS reply. Each holds a lookup reference, which is dropped if the
     * kernel does not receive the reply. */
    uint64_t *nodes;
    size_t node_count;
    struct request_rename *rename;
    /* A copy of the file layer's answer while the reply is deferred: until other mounts can resolve
     * the inode's NFS handle (fs_export_node()), or its snapshot is protected from expiry. */
    struct fs_answer *kept;
};

/* Creates the state of a FUSE request, adds it to the pending requests and registers its interrupt
 * handler. For an open, `file` is the initial content of the reply; otherwise NULL. */
struct request *request_begin(fuse_req_t req, enum reply reply, const struct fuse_file_info *file);
/* Sends the reply and frees the request, which is `arg`. */
void request_done(void *arg, const struct fs_answer *answer);

/* Returns the FUSE node id to give the kernel for `node`. It differs in a snapshot, so that the
 * kernel does not take that file for the live one. */
uint64_t request_node(const struct request *request, uint64_t node);
/* Returns the inode generation to give the kernel for `node`, in a snapshot or the live files. */
uint32_t request_generation(const struct request *request, uint64_t node);

/* Returns the inode number to report, which differs in a snapshot. Does not apply -o inode32. */
uint64_t request_ino(const struct request *request, uint64_t ino);

struct stat request_attr(const struct request *request, const struct stat *attr);

struct fs *fs_of(fuse_req_t req);
struct fs_caller caller_of(fuse_req_t req);

#endif
