/* request: one request of the kernel, from its arrival to its one answer. */
#ifndef TOYSTORE_FS_MOUNT_REQUEST_H
#define TOYSTORE_FS_MOUNT_REQUEST_H

#include "mount/ops.h"

/* What the kernel gets when the file layer has answered without an error. */
enum reply {
    REPLY_ERROR,   /* that there was none */
    REPLY_RENAMED, /* the same, of a rename */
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

struct request {
    struct list link;
    struct ops *ops;
    struct fs *fs;
    struct past_view *view; /* NULL: the present */
    fuse_req_t req;         /* NULL once answered */
    enum reply reply;
    struct fuse_file_info file;
    uint64_t begun_ns, timer;
    bool repeatable;         /* as in struct protocol_extra */
    unsigned interrupted_ms; /* time since the caller received a signal */
    bool waits;              /* for a lock: as long as it takes, or until a signal comes */
    struct fs_lock lock;     /* that is asked for */
    uint64_t node;           /* of that file */
    bool closes;             /* a FLUSH: its caller may have ended */
    size_t room;             /* readdir, extended attributes: bytes that the caller takes */
    char *entries;           /* readdir */
    size_t entries_used;
    uint64_t *nodes; /* readdirplus: looked up by the entries */
    size_t node_count;
    struct fs_answer *kept; /* while the node is being noted, or the snapshot held */
};

/* `file`: what the answer to an open begins with; else NULL. */
struct request *request_begin(fuse_req_t req, enum reply reply, const struct fuse_file_info *file);
/* Answers and frees; `arg` is the request. */
void request_done(void *arg, const struct fs_answer *answer);

/* How the kernel knows them: a file of the past is another one than that of today. */
uint64_t request_node(const struct request *request, uint64_t node);
uint32_t request_generation(const struct request *request, uint64_t node);
uint64_t request_ino(const struct request *request, uint64_t ino); /* before -o inode32 */
struct stat request_attr(const struct request *request, const struct stat *attr);

struct fs *fs_of(fuse_req_t req);
struct fs_caller caller_of(fuse_req_t req);

#endif
