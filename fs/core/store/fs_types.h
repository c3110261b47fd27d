/* fs_types: the configuration of a file system, the identity of a caller, and request results. */
#ifndef TOYSTORE_FS_STORE_FS_TYPES_H
#define TOYSTORE_FS_STORE_FS_TYPES_H

#include <sys/stat.h>
#include <sys/uio.h>

#include "fs/core/store/store_interface.h"

#include "base/base.h"
#include "base/hash.h"
#include "rules/loss_list.h"

struct fs;

enum { FS_ROOT = 1, FS_TIMEOUT_MS = 30000, FS_KNOWN_MAX = 1 << 17 };
enum { FS_ATTR_MS = 20 }; /* how long the kernel may cache the attributes from a lookup */

/* The node's lease on a key. It ends early if either hash is reported, or FS_ALL_LEASES. */
struct fs_lease {
    struct toystore_op version;
    uint64_t until_ns;
    uint64_t hashes[2];
};
#define FS_ALL_LEASES UINT64_MAX

/* The scope of locks: all mounts; this mount only, handled by the kernel; or locks are refused. */
enum locks_where { LOCKS_CLUSTER, LOCKS_LOCAL, LOCKS_NONE };

/* Reports that acknowledged data of `path` is lost, and that no program may know of it. */
typedef void fs_lost_fn(void *arg, enum loss_cause cause, struct slice path, const char *reason);

/* Thresholds at which a large file changes its stored form. Simulations lower them, so that small
 * files go through the same steps. 0 selects the default. */
struct fs_thresholds {
    /* limit on small writes whose data is stored inside the file record; beyond it, they are
     * uploaded as a chunk, which may start a compaction */
    uint32_t patches;
    uint32_t record_extents; /* a file with more extents stores them in extent pages */
    uint32_t top_extents; /* with more extents in the file record, they are merged into the pages */
    /* limit on overwritten bytes that extent pages still refer to; beyond it, the recent extents
     * are merged into the pages */
    uint32_t hidden_bytes;
    uint32_t page_rows; /* limit on the entries in one B-tree page; at least 2 */
    uint32_t page_cache_bytes;
    /* with more extents, each compaction searches only part of the file for mostly unused chunks */
    uint32_t searched_extents;
    uint32_t many_extents;   /* with more extents, compaction also merges ranges of whole blocks */
    uint32_t logged_changes; /* with more unpublished changes, a publication starts */
};

static inline size_t fs_threshold(uint32_t configured, size_t by_default)
{
    return configured != 0 ? configured : by_default;
}

enum fs_quotas {
    FS_QUOTAS_IGNORE,
    FS_QUOTAS_REPORT, /* changes count against quotas, but are never refused, and never wait */
    FS_QUOTAS_ENFORCE
};

/* Returns a nonzero hash of a program's name. */
static inline uint64_t fs_program_hash(struct slice name)
{
    return hash64(name) | 1;
}

struct fs_config {
    struct store_face face;
    uint32_t root_uid, root_gid, root_mode; /* defaults for the root directory */
    unsigned timeout_ms;                    /* timeout of one store request; 0: FS_TIMEOUT_MS */
    bool asks_always;    /* true if the node's cache is off, so every read goes to the replicas */
    bool show_conflicts; /* true to list conflicting versions (siblings) beside their names */
    /* true if callers enforce only modes, and so get modes reduced by the ACL (store/acl.h) */
    bool hides_acls;
    /* Returns a report for the control directory, like toystore_report(). NULL: no reports. */
    char *(*report)(void *arg, const char *what);
    /* Invalidates the kernel's cached attributes of a node. NULL: there is no such cache. */
    void (*invalidate)(void *arg, uint64_t node);
    /* Invalidates the kernel's pages in a range (size 0: to the end), and the attributes. Then
     * calls `done`, which may be NULL, but never before returning. NULL: there is no page cache. */
    void (*drop_pages)(void *arg, uint64_t node, uint64_t offset, uint64_t size,
                       void (*done)(void *done_arg), void *done_arg);
    /* Puts one byte into the kernel's page cache, which extends the kernel's size of the file to
     * include it. Runs in order with drop_pages, and calls `done` like it. May be NULL. */
    void (*store_byte)(void *arg, uint64_t node, uint64_t offset, uint8_t byte,
                       void (*done)(void *done_arg), void *done_arg);
    /* Returns true if the node has a lease on `key`. NULL: a version that was just read counts as
     * current, and open files with local changes do not follow other mounts. */
    bool (*find_lease)(void *arg, struct slice key, struct fs_lease *ret);
    /* Makes the kernel write back the pages that the process (0: unknown) has changed through
     * mappings of `node` and other files. Calls `done` when all those writes have arrived, but
     * never before returning. NULL: there are no mappings. */
    void (*write_back)(void *arg, uint32_t process, uint64_t node, void (*done)(void *done_arg),
                       void *done_arg);
    bool is_snapshot; /* true if the file system is a read-only view of a snapshot */
    enum fs_quotas quotas;
    bool locks; /* support cluster-wide locks; otherwise locks are refused */
    /* true if this file system shares its session with others in the process, which do not know its
     * open files */
    bool guest;
    /* true if a reader must keep the version that it opened, and cannot switch to a newer one */
    bool fixes_versions;
    bool exports; /* NFS export: node ids persist, and resolve the kernel's file handles */
    /* true if the node may hold delegations of new directories
     * (protocol/delegations.md#guarantees) */
    bool delegates;
    bool ends_session; /* end the session at unmount, so the nodes clean up; see fs_drain() */
    /* Returns a thread's process, or 0 if the thread has ended. NULL: each thread is a process. */
    uint32_t (*process_of)(uint32_t thread);
    /* Returns a process's parent, or 0 if unknown. Set it together with `process_has_ended`; NULL:
     * processes do not inherit open files. */
    uint32_t (*process_parent)(uint32_t process);
    bool (*process_has_ended)(uint32_t process);
    /* Returns true if the thread closes its files because it ends. NULL: it never does. */
    bool (*is_exiting)(uint32_t thread);
    /* Returns true if the thread is known to have the supplementary group `gid`. May be NULL. */
    bool (*is_in_group)(uint32_t thread, uint32_t gid);
    /* Returns fs_program_hash() of the thread's program, or 0 if it is unknown. May be NULL. */
    uint64_t (*program_of)(uint32_t thread);
    /* Returns 1 if the thread's descriptor `fd` refers to the file with these attributes, 0 if it
     * does not, and a negative errno if that is unknown. NULL: it is always unknown. */
    int (*has_descriptor)(void *arg, uint32_t thread, int fd, const struct stat *attr);
    /* reports lost data; NULL if every caller gets the errors of its own changes */
    fs_lost_fn *lost;
    /* Asks the kernel to drop a dentry, asynchronously. NULL: there is no dentry cache. */
    void (*forget)(void *arg, uint64_t parent, const char *name);
    /* Returns true if there may be a mount point at or below an entry with this name. NULL:
     * never. */
    bool (*mounted)(void *arg, struct slice name);
    /* number of files that the kernel may cache before we evict some; 0: FS_KNOWN_MAX */
    size_t known_max;
    struct fs_thresholds thresholds;
    bool trace; /* log every state transition, at level 3 */
    void (*log)(void *arg, int level, const char *line); /* writes a log line; NULL: no logging */
    void *arg; /* first argument of the callbacks in this struct */
};

/* The source of the owner and mode of a new entry; see inodes/parent_update_and_inherit.c. */
enum fs_creator {
    FS_CREATOR_USER,  /* a user has specified the new entry's owner and mode, or set the umask */
    FS_CREATOR_ROOT,  /* owner and mode default to the caller's, unless that would widen access */
    FS_CREATOR_PARENT /* owner and mode follow those of the parent directory */
};

struct fs_caller {
    enum fs_creator creator;
    uint32_t uid, gid;
    uint32_t pid;   /* id of the calling thread; 0: unknown */
    uint32_t umask; /* applies to a new entry unless there is a default ACL (store/acl.h) */
    /* This write, truncation or chown clears S_ISUID, and also S_ISGID if the file is
     * group-executable or the caller is outside its group. */
    bool kills_set_id;
    bool writes_back; /* true if the kernel is writing back pages changed through a mapping */
};

/* Flags for the kernel in the reply to an open. */
enum { FS_OPEN_DIRECT = 1, FS_OPEN_KEEP_CACHE = 2, FS_OPEN_NO_FLUSH = 4 };

enum fs_lock_type { FS_UNLOCK, FS_LOCK_SHARED, FS_LOCK_EXCLUSIVE };

struct fs_lock {
    enum fs_lock_type type;
    bool flock;      /* true for a flock(2) lock, false for an fcntl(2) lock */
    uint64_t owner;  /* id of the lock's owner: a process, or an open file */
    uint64_t handle; /* id of the file handle through which the lock is requested */
    /* first and last byte of the range; `last` UINT64_MAX: to the end of the file */
    uint64_t first, last;
    uint32_t pid; /* pid of the lock's requester or holder; 0: unknown */
};

struct fs_answer {
    int error; /* 0 or a negative errno; after an error, no other member is set */
    /* node id of a returned entry, which counts as one lookup; for a rename, of the moved
     * directory */
    uint64_t node;
    uint64_t exchanged;  /* for RENAME_EXCHANGE: node id of the other directory */
    struct stat attr;    /* the attributes in the reply to a lookup, create, getattr or setattr */
    bool unsure;         /* true if the attributes of a returned entry may be out of date */
    uint64_t handle;     /* id of the new handle from open, create or opendir */
    unsigned open;       /* FS_OPEN_ flags for the kernel, in the reply to an open */
    const char *text;    /* the symlink's target, in the reply to readlink */
    size_t size;         /* size of the result of a write, a read (all of `iov`) or a readdir */
    uint64_t offset;     /* the file offset that fs_seek() has found */
    struct slice bytes;  /* getxattr: the value; listxattr: NUL-terminated names; borrowed */
    struct fs_lock lock; /* fs_lock_test(): the conflicting lock, or FS_UNLOCK */
    struct iovec *iov;   /* the data of a read; borrowed until the callback returns */
    size_t iov_count;
    uint64_t room_size, room_free; /* statfs: capacity and free space in bytes */
    /* statfs: a quota's limit on files, and the number left; 0: no such quota */
    uint64_t files, files_free;
};

typedef void fs_done_fn(void *arg, const struct fs_answer *answer);

#endif
