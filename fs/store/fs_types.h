/* fs_types: how a file system is set up, who asks it, and what is answered. */
#ifndef TOYSTORE_FS_STORE_FS_TYPES_H
#define TOYSTORE_FS_STORE_FS_TYPES_H

#include <sys/stat.h>
#include <sys/uio.h>

#include "store/store_face.h"

#include "base/base.h"

struct fs;

enum { FS_ROOT = 1, FS_TIMEOUT_MS = 30000, FS_KNOWN_MAX = 1 << 17 };

/* Where a lock holds: in all mounts; in this one alone, and is the kernel's; or it is refused. */
enum locks_where { LOCKS_CLUSTER, LOCKS_LOCAL, LOCKS_NONE };

struct fs_config {
    struct store_face face;
    uint32_t root_uid, root_gid, root_mode; /* of a root directory that nobody has changed */
    unsigned timeout_ms;                    /* of one request; 0: FS_TIMEOUT_MS */
    bool asks_always;                       /* the node remembers nothing that it was shown */
    bool show_conflicts;                    /* siblings are listed beside their names */
    /* The control directory's reports, as toystore_report; NULL: there is none. */
    char *(*report)(void *arg, const char *what);
    /* Tells the kernel that a node's attributes have changed; NULL: nobody to tell. */
    void (*invalidate)(void *arg, uint64_t node);
    /* Has the kernel forget its pages of a range (size 0: to the end), and the attributes; `done`
     * (may be NULL) when it has, never from inside. NULL: the kernel keeps none. */
    void (*drop_pages)(void *arg, uint64_t node, uint64_t offset, uint64_t size,
                       void (*done)(void *done_arg), void *done_arg);
    /* Has the kernel write back what the process (0: unknown) has changed through mappings of
     * `node` and other files; `done` when all of that was written here, never from inside. NULL:
     * there are no mappings. */
    void (*write_back)(void *arg, uint32_t process, uint64_t node, void (*done)(void *done_arg),
                       void *done_arg);
    bool past;   /* it shows a moment, and nothing can change */
    bool quotas; /* are heeded */
    bool locks;  /* that hold in all mounts; else they are refused */
    bool guest;  /* other file systems share its session, and do not know which files it has open */
    bool exports;      /* nodes last, and are found by the handles that the kernel makes of them */
    bool ends_session; /* which the nodes clear up after: see fs_drain */
    /* The process that a thread is of; 0: unknown, since it has ended. NULL: each is its own. */
    uint32_t (*process_of)(uint32_t thread);
    /* Both or neither; NULL: processes do not inherit open files. The parent is 0 if unknown. */
    uint32_t (*process_parent)(uint32_t process);
    bool (*process_has_ended)(uint32_t process);
    /* Has the kernel forget a name, some time; NULL: it remembers none. */
    void (*forget)(void *arg, uint64_t parent, const char *name);
    /* May something be mounted on a file or directory of this name, or below it? NULL: no. */
    bool (*mounted)(void *arg, struct slice name);
    size_t known_max; /* names that it may remember before it is told to; 0: FS_KNOWN_MAX */
    void (*log)(void *arg, int level, const char *line); /* NULL: silent */
    void *arg;                                           /* of the hooks above */
};

struct fs_caller {
    uint32_t uid, gid;
    uint32_t pid;      /* 0: unknown */
    uint32_t umask;    /* for what is made, where its directory has no default ACL (store/acl.h) */
    bool kills_set_id; /* this write, truncation or chown takes a file's set-id bits: S_ISUID, and
                          S_ISGID where the group may execute it */
    bool writes_back;  /* the kernel, with pages that were changed through a mapping */
};

/* What the reader of a handle must be told with its answer to open. */
enum { FS_OPEN_DIRECT = 1, FS_OPEN_KEEP_CACHE = 2, FS_OPEN_NO_FLUSH = 4 };

enum fs_lock_type { FS_UNLOCK, FS_LOCK_SHARED, FS_LOCK_EXCLUSIVE };

struct fs_lock {
    enum fs_lock_type type;
    bool flock;           /* of flock(2), else of fcntl(2) */
    uint64_t owner;       /* a process, or an open file */
    uint64_t handle;      /* that it is asked for by */
    uint64_t first, last; /* bytes; last UINT64_MAX: to the end */
    uint32_t pid;         /* 0: unknown */
};

struct fs_answer {
    int error;           /* 0 or a negative errno; then nothing else is set */
    uint64_t node;       /* entries: the node, one lookup counted; rename: a directory's */
    uint64_t exchanged;  /* rename: the node of a directory that has changed places with it */
    struct stat attr;    /* entries, getattr, setattr */
    bool unsure;         /* entries: the attributes may not hold */
    uint64_t handle;     /* open, create, opendir */
    unsigned open;       /* FS_OPEN_ bits */
    const char *text;    /* readlink */
    size_t size;         /* write; read: all of iov; readdir */
    uint64_t offset;     /* seek */
    struct slice bytes;  /* getxattr: the value; listxattr: names, each closed by a NUL; borrowed */
    struct fs_lock lock; /* fs_lock_test: the one in the way, or UNLOCK */
    struct iovec *iov;   /* read: borrowed until the answer returns */
    size_t iov_count;
    uint64_t room_size, room_free; /* statfs: bytes */
    uint64_t files, files_free;    /* statfs: of a quota; 0: there is none */
};

typedef void fs_done_fn(void *arg, const struct fs_answer *answer);

#endif
