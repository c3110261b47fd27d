/* request: one FUSE request, from its arrival to its single reply. */
#ifndef TOYSTORE_FS_MOUNT_FUSE_REQUEST_H
#define TOYSTORE_FS_MOUNT_FUSE_REQUEST_H

#include "mount/fuse/dentry_cache.h"
#include "mount/fuse/ops.h"

/* The type of reply that the kernel gets on success. */
enum reply {
    REPLY_ERROR,   /* only the status 0 */
    REPLY_RENAMED, /* the same, for a rename */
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
    struct mounted_snapshot *view; /* NULL: not in a snapshot */
    fuse_req_t req;                /* NULL once answered */
    enum reply reply;
    struct protocol_call call; /* for the log */
    struct fuse_file_info file;
    uint64_t begun_ns, timer;
    bool repeatable;         /* as in struct protocol_extra */
    unsigned interrupted_ms; /* time since the caller received a signal */
    bool waits;              /* waits for a lock, without a timeout, until a signal comes */
    bool has_own_deadline;   /* its work grows with the store, and fails only without progress */
    bool parks;              /* that wait is being cancelled for a handover */
    struct blob *raw;        /* of such a wait: the request, to start it again */
    struct fs_lock lock;     /* the requested lock */
    uint64_t node;           /* the file of that lock, or of a GETATTR */
    uint64_t changed;        /* the file whose data or size it changes; 0: none */
    uint64_t parent;         /* the directory of a LOOKUP */
    uint32_t thread;         /* the caller; 0: unknown */
    bool closes;             /* a FLUSH: its caller may have ended */
    size_t room;             /* readdir, extended attributes: size of the caller's buffer */
    char *entries;           /* readdir */
    size_t entries_used;
    uint64_t *nodes; /* readdirplus: the nodes whose lookups were counted */
    size_t node_count;
    struct request_rename *rename;
    struct fs_answer *kept; /* waits for fs_export_node(), or for the snapshot's hold */
};

/* Creates the state of a FUSE request, adds it to the pending requests and registers its interrupt
 * handler. For an open, `file` is the initial content of the reply; otherwise NULL. */
struct request *request_begin(fuse_req_t req, enum reply reply, const struct fuse_file_info *file);
/* Sends the reply and frees the request, which is `arg`. */
void request_done(void *arg, const struct fs_answer *answer);

/* These translate ids for the kernel, so that a file in a snapshot differs from the live file. */
uint64_t request_node(const struct request *request, uint64_t node);
uint32_t request_generation(const struct request *request, uint64_t node);

/* Returns the inode number to report, which differs in a snapshot. Does not apply -o inode32. */
uint64_t request_ino(const struct request *request, uint64_t ino);

struct stat request_attr(const struct request *request, const struct stat *attr);

struct fs *fs_of(fuse_req_t req);
struct fs_caller caller_of(fuse_req_t req);

#endif
