/* fs_priv: the lowest modules of the file layer: struct fs, requests to the store, and directory
 * entries as they were read. Above them are content/open_file_content.h (a file's data),
 * inodes/inode.h (the kernel's nodes), and the requests of requests/fs.h. */
#ifndef TOYSTORE_FS_STORE_FS_PRIV_H
#define TOYSTORE_FS_STORE_FS_PRIV_H

#include "fs/core/store/memory_budget.h"
#include "fs/core/store/fs_types.h"
#include "fs/core/store/keys.h"
#include "fs/core/store/siblings.h"

#include "base/list.h"
#include "base/log_rate_limit.h"
#include "base/map.h"
#include "base/pool.h"
#include "base/async_state_machine.h"
#include "base/waitq.h"
#include "wire/messages.h"

enum {
    INODES_MAX = 1 << 24,
    HANDLES_MAX = 1 << 20,
    FRESH_MS = 50,            /* how long a lookup's result may serve the next open */
    LISTED_MS = 200,          /* how long a listing may serve its reader's lookups */
    CREATE_DELAY_MS = 100,    /* a new, empty file is published after this time without a write */
    ATTRIBUTES_DELAY_MS = 20, /* changed attributes are published after this time without a flush */
    /* a file that a shell's `>` has emptied is published after this time without a write */
    EMPTY_DELAY_MS = 500,
    PUBLISH_DELAY_MS = 5000, /* writes are published after this time without a flush */
    /* replaces PUBLISH_DELAY_MS for writes that replace non-empty contents */
    REPLACE_DELAY_MS = 30000,
    /* a reader that is idle this long counts as finished, so its file may switch versions */
    FOLLOW_DELAY_MS = 10000,
    TOUCH_DELAY_MS = 500, /* a directory's times are put at most once in this interval */
    /* polling interval until it is known whether a file's lock is still held */
    LOCKED_PAUSE_MS = 20,
    DOOMED_MS = 1000, /* how long a publication waits for the pending delete of the file record */
    CONFLICTS_MAX = 1000,      /* limit on the retries of one operation after conflicting puts */
    SEND_WINDOW_MIN = 4 << 20, /* lower bound of the window of upload bytes in flight */
    READ_AHEAD_MIN = 2 << 20, /* lower bound of a sequential reader's read-ahead window, in bytes */
    DIRTY_MAX = 64 << 20,     /* limit on unsent bytes in memory, beyond which writers wait */
    /* limit on the unsent bytes of one shell redirection; less would not fill a relay's path */
    REDIRECTION_DIRTY_MAX = 8 << 20,
    VALUES_MAX = 16 << 20, /* limit on the bytes of values that inodes cache between requests */
    MOVES_MAX = 16,        /* limit on the forwarding pointers that renames leave at one name */
    /* a listing with this limit is cached by the node (core/lease/dir_cache.h) */
    NAMES_AT_ONCE = 32,
    MARKS = 1024 /* slots in the hashed tables of struct fs, such as that of directory_mark() */
};

/* The maximum file size, limited by the encoding of extents. */
#define FILE_SIZE_MAX (1ull << 62)

/* The file system's bits in toystore_attributes.flags. Bits 9 to 27: rules/content_version.h. */
enum {
    FLAG_CLOSING = TOYSTORE_FLAG_CLOSING,
    /* The creator of this entry reports success only after it has found the directory intact
     * (vfs/vfs_file_install.c). It holds while ctime equals atime; any later change ends it. */
    FLAG_INSTALLED = 1 << 8,
    /* A directory, which has no content version, has been renamed (entries/stale_dir_name.h). */
    FLAG_RENAMED = 1 << 9
};

/* A directory entry as it was read at one time. A reference includes its file record. */
struct seen {
    uint64_t at_ns; /* when the entry was requested from the store; 0: never */
    /* true if this came from a listing: it lacks `value` and `extra`, and never counts as recently
     * validated */
    bool listed;
    bool brief; /* true if only the attributes were read, without the value */
    enum toystore_kind kind;
    uint64_t key;          /* hash of the directory entry's key; 0: unknown */
    struct toystore_op op; /* version of the directory entry itself */
    /* version of the file record; none if the entry refers to no file record */
    struct toystore_op record_op;
    struct toystore_op file; /* the file's unique id (FILEID) */
    struct toystore_attributes attributes;
    unsigned links;  /* number of hard links if there are several; otherwise 0 */
    uint64_t stored; /* bytes of the file's data that the store holds */
    /* inline data, symlink target, or encoded file record; NULL if dropped from the cache */
    struct blob *value;
    /* the name's forwarding pointers from renames, or the extended attributes of an entry that is
     * not a regular file */
    struct blob *extra;
    /* op ids of concurrent versions (siblings) that are identical (store/siblings.h) */
    struct blob *equal;
    bool conflict; /* true if the entry has concurrent versions (siblings) that differ */
    bool sloppy;   /* true if no quorum has answered, so the entry may have changed or be gone */
    /* true if this is a conflicting version, read by its sibling name; it may be read, removed or
     * renamed, but not changed */
    bool sibling;
};

static inline bool kind_is_file(enum toystore_kind kind)
{
    return kind == TOYSTORE_FILE || kind == TOYSTORE_REFERENCE;
}

/* Returns true if the only copy of the file's record is corrupt, so that its extents are
 * unknown. */
static inline bool seen_lost(const struct seen *seen)
{
    return seen->kind == TOYSTORE_REFERENCE && seen->brief && op_none(&seen->record_op);
}

void seen_free(struct seen *seen);
/* Takes a reference to each blob of `seen`, for a copy of the struct. */
void seen_hold(const struct seen *seen);
/* Replaces `to` with a copy of `from`, which shares its blobs. */
void seen_take(struct seen *to, const struct seen *from);
/* Completes the directory entry `seen` from a version of its file record, which has the file's
 * attributes. */
void seen_take_record(struct seen *seen, const struct toystore_version *version);

struct inode;
struct content;

/* The events that an open file (struct content) reports to its inode. */
enum content_event {
    CONTENT_MADE,      /* the file's first version was published */
    CONTENT_PUBLISHED, /* a later version of the file was published */
    CONTENT_LOADED,    /* a version from the store became the open file's base */
    CONTENT_LOST,      /* changes could not be published, and are gone */
    CONTENT_MOVED,     /* the file was found at another name, or has another FILEID */
    CONTENT_RETIRED,   /* the session that locked the file has ended */
    CONTENT_GONE,      /* no name leads to the file any more */
    CONTENT_CLOSED     /* the struct content is about to be freed */
};

/* The usage that was counted below a directory. */
struct counted {
    uint64_t node, at_ns, bytes, files;
};

struct fs {
    struct fs_config config;
    struct store_face face;
    /* Passes an event of an open file to its inode. This and the next members are callbacks from
     * lower modules into higher ones. */
    void (*told)(struct inode *inode, struct content *content, enum content_event event);
    void (*parent_check)(struct fs *fs, struct slice key, waitq_fn *done, void *arg);
    bool (*shows)(struct fs *fs, const struct toystore_op *file, uint64_t before_ns);
    /* called after the file record of `file` was deleted */
    void (*deleted)(struct fs *fs, const struct toystore_op *file);
    void (*lost)(struct fs *fs, enum loss_cause cause, struct slice key, const char *reason);
    void (*read)(struct content *content, uint64_t offset, size_t size, fs_done_fn *done,
                 void *arg);
    struct inode *root;
    struct list sibling; /* link in the process's list of file systems; see leftovers_join() */
    struct log_limit late_calls; /* rate limit of fs_log_late()'s messages about timed-out calls */

    /* Each module has its own state. */
    struct {
        uint32_t marks[MARKS]; /* change counters of directories, by hash (directory_mark()) */
        /* counts of the locked files in directories, by hash (locked_beside()) */
        uint32_t beside[MARKS];
        struct last_put {
            uint64_t key_hash;
            struct toystore_op op;
        } last_puts[MARKS]; /* op ids of this mount's last successful puts, by key hash */
        struct list ahead;  /* prefetches in flight (store/metadata_prefetch.c) */
        struct waitq idle;  /* woken when background work may have ended (fs_drain) */
        size_t under_way;   /* number of store requests in flight */
        size_t pauses;      /* number of operations that wait in fs_pause() */
        /* when the store last replied, or got a request while none was in flight */
        uint64_t heard_ns;
        /* when a directory listing last got a page with only deleted names, and went on */
        uint64_t listed_ns;
        uint64_t now_ns; /* the last value that fs_now_ns() returned */
        /* when a live majority of nodes was last checked for, and last found */
        uint64_t majority_asked_ns, majority_ns;
    } store;
    struct chunks *chunks; /* state of chunk transfers and garbage deletion (chunks/segments.h) */
    /* until this time, no operation waits again for the cluster to support directory renames
     * (entries/dir_key_prefix.c) */
    uint64_t moves_again_ns;
    /* names of committed renames that still hold intent records (struct committed_name) */
    struct list decided;
    struct contents *contents; /* all open regular files (content/open_file_content.h) */
    struct inodes *inodes;     /* the inode table (inodes/inode.h) */
    struct list dirs;          /* the open directories (struct dir) */
    struct locks *locks;       /* state of this mount's file locks (locks/locks.h) */
    /* when fallocate last queried the cluster's free space, and the bytes left of it
     * (requests/holes.c) */
    uint64_t room_ns, room_free;
    /* the scan for stale NFS handle records (requests/nfs_handle_gc.c); NULL without -o export */
    struct export_gc *handles_left;
    /* cached quotas and their usage (quotas/quotas.h); NULL: quotas are ignored */
    struct quotas *quotas;
    struct classes *classes; /* cached list of storage classes (classes/storage_classes.h) */
    /* state for prefetching listed files (listing/file_prefetch.c); may be NULL */
    struct file_prefetch *file_prefetch;
    /* cached result of the last directory usage query (requests/dir_usage.c) */
    struct counted counted;
};

/* ---- store/submit.c: requests, each answered exactly once, even if it cannot be sent ---- */
/* Sends `request` to the store. `done` may be NULL if the result does not matter. */
void fs_submit(struct fs *fs, struct toystore_request *request, toystore_done_fn *done, void *arg);
/* Reads the value of `key`. `strict` is as in struct toystore_request. */
void fs_get(struct fs *fs, struct slice key, int strict, toystore_done_fn *done, void *arg);
/* Deletes `key` with an exclusive put, provided that it still has `version`. */
void fs_delete(struct fs *fs, struct slice key, const struct toystore_op *version,
               toystore_done_fn *done, void *arg);
/* Returns true if the store has stopped replying, or no majority of nodes is alive. */
bool store_is_silent(struct fs *fs);
/* Translates the status of a store result to 0 or a negative errno. */
int error_of(const struct toystore_result *result);
/* Returns this mount's current session, as an op id with sequence 0. */
struct toystore_op fs_session(struct fs *fs);
int64_t fs_wall_ns(struct fs *fs);
/* Returns the monotonic time. Never returns the same value twice. */
uint64_t fs_now_ns(struct fs *fs);
/* Returns the monotonic time. Unlike fs_now_ns(), it may return the same value twice. */
uint64_t fs_clock_ns(const struct fs *fs);
/* Cancels `*timer` unless it is 0, and sets it to 0. */
void fs_cancel_timer(struct fs *fs, uint64_t *timer);
/* Continues an operation after `ms`. Use it for a timer that is never cancelled: until it has
 * fired, the file system is not idle, and is therefore not freed. */
void fs_pause(struct fs *fs, unsigned ms, void (*resume)(void *arg), void *arg);
/* Returns attributes with this mode, the owner of the mount's root, and the current time. */
struct toystore_attributes fs_root_attributes(struct fs *fs, mode_t mode);
void fs_log(struct fs *fs, int level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Logs, at a limited rate, that a call has failed at a deadline outside the store. The store logs
 * its own requests. */
void fs_log_late(struct fs *fs, const char *operation, struct slice key, uint64_t waited_ms,
                 const char *cause);
/* Logs how many messages fs_log_late() has suppressed, when due, or at once if the file system
 * `ends`. */
void fs_log_late_summary(struct fs *fs, bool ends);
/* Logs a transition of an operation on `key`, if tracing is on (base/async_state_machine.h). */
void fs_trace(struct fs *fs, struct slice key, const char *operation, const char *from,
              const char *to);
/* STATE_MACHINE() for a struct with the member `fs`. Its traces show the member `key`. */
#define FS_STATE_MACHINE(type, STATES, invariant, key)                                             \
    static void type##_trace(const struct type *op, const char *name, const char *from,            \
                             const char *to)                                                       \
    {                                                                                              \
        fs_trace(op->fs, op->key, name, from, to);                                                 \
    }                                                                                              \
    STATE_MACHINE(type, STATES, invariant, type##_trace)
/* Returns the directory's change counter. It changes whenever this mount begins or ends a put in
 * the directory, which invalidates earlier listings. */
uint32_t *directory_mark(struct fs *fs, struct slice directory);
/* Returns and forgets the op id of this mount's last successful put of `key`. The result is zero if
 * a put of another key has reused the cache slot, so call this soon after the put. */
struct toystore_op last_put_take(struct fs *fs, struct slice key);
/* Returns the counter of locked files in the directory of `key`; directories may share one. While
 * it is not 0, requests by name are strict, so that a database's journal is as consistent as the
 * database. */
uint32_t *locked_beside(struct fs *fs, struct slice key);
void slice_free(struct slice owned); /* frees an owned key, such as one from name_join() */
/* Replaces the owned `*key` with a copy of `with`, which may point into it. */
void slice_replace(struct slice *key, struct slice with);
/* Returns true if every member of the cluster supports the feature `what`. */
bool fs_allows(const struct fs *fs, enum protocol_allows what);
void answer_error(int error, fs_done_fn *done, void *arg);
void answer_ok(fs_done_fn *done, void *arg);

#endif
