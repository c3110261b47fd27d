/* fs_priv: the lowest modules of the file layer: struct fs, requests to the store, and directory
 * entries as they were read. Above them are content/content.h (a file's data), inodes/inode.h (the
 * kernel's nodes), and the requests of requests/fs.h. */
#ifndef TOYSTORE_FS_STORE_FS_PRIV_H
#define TOYSTORE_FS_STORE_FS_PRIV_H

#include "fs/core/store/budget.h"
#include "fs/core/store/fs_types.h"
#include "fs/core/store/keys.h"
#include "fs/core/store/siblings.h"

#include "base/list.h"
#include "base/log_limit.h"
#include "base/map.h"
#include "base/pool.h"
#include "base/state_table.h"
#include "base/waitq.h"
#include "wire/messages.h"

enum {
    INODES_MAX = 1 << 24,
    HANDLES_MAX = 1 << 20,
    FRESH_MS = 50,                   /* a lookup's result serves the next open */
    LISTED_MS = 200,                 /* a listing serves its reader's lookups */
    CREATE_DELAY_MS = 100,           /* a plain create waits so long for its first write */
    ATTRIBUTES_DELAY_MS = 20,        /* a change of attributes waits so long for a flush */
    EMPTY_DELAY_MS = 500,            /* a redirection waits so long for a write */
    PUBLISH_DELAY_MS = 5000,         /* writes wait so long for a flush */
    REPLACE_DELAY_MS = 30000,        /* the same, where they replace what was not empty */
    FOLLOW_DELAY_MS = 10000,         /* a reader that is idle so long has finished */
    TOUCH_DELAY_MS = 500,            /* a directory's times are put once in this time */
    LOCKED_PAUSE_MS = 20,            /* until it is known whether a lock is still held */
    DOOMED_MS = 1000,                /* see content_doomed_ms */
    CONFLICTS_MAX = 1000,            /* replays of one publication */
    SEND_WINDOW_MIN = 4 << 20,       /* bytes of uploads, beyond which no further one starts */
    READ_AHEAD_MIN = 2 << 20,        /* how far before a sequential reader a fetch may begin */
    DIRTY_MAX = 64 << 20,            /* unsent bytes in memory; then writers wait */
    REDIRECTION_DIRTY_MAX = 8 << 20, /* of one redirection; less would not fill a relay's path */
    VALUES_MAX = 16 << 20,           /* bytes of values that inodes keep between requests */
    MOVES_MAX = 16,                  /* forwarding pointers of one name */
    NAMES_AT_ONCE = 32, /* a listing of so many is remembered (core/lease/dir_cache.h) */
    MARKS = 1024        /* see directory_mark */
};

/* A file's size at most: what an extent can say. */
#define FILE_SIZE_MAX (1ull << 62)

/* The file system's bits in toystore_attributes.flags. Bits 9 to 27: rules/content_version.h. */
enum {
    FLAG_CLOSING = TOYSTORE_FLAG_CLOSING,
    /* The creator of this entry reports success only after it has found the directory intact
     * (vfs/vfs_install.c). It holds while ctime equals atime; any later change ends it. */
    FLAG_INSTALLED = 1 << 8,
    /* A directory, which has no content version, has been renamed (entries/stale_name.h). */
    FLAG_RENAMED = 1 << 9
};

/* A directory entry as it was read at one time. A reference includes its file record. */
struct seen {
    uint64_t at_ns; /* when it was asked for; 0: never */
    bool listed;    /* by a directory: without value and extra, and never fresh */
    bool brief;     /* without value */
    enum toystore_kind kind;
    uint64_t key;                 /* a hash of the name; 0: unknown */
    struct toystore_op op;        /* a version of that very name */
    struct toystore_op record_op; /* of the file record; none: not a reference */
    struct toystore_op file;      /* FILEID */
    struct toystore_attributes attributes;
    unsigned links;     /* names that lead to it, where there are several; else 0 */
    uint64_t stored;    /* bytes of it that the store holds */
    struct blob *value; /* content, target, or the encoded file record; may be dropped: NULL */
    struct blob *extra; /* the name's moves, or extended attributes of what is no regular file */
    struct blob *equal; /* ops of siblings that say the same (store/siblings.h) */
    bool conflict;      /* there are siblings that say something else */
    bool sloppy;        /* no quorum has answered, so the entry may have changed or be gone */
    bool sibling;       /* asked for by a sibling's name: to be read, removed, moved, not changed */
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
void seen_hold(const struct seen *seen); /* takes references to its blobs, for a copy */
void seen_take(struct seen *to, const struct seen *from); /* `to` is replaced */
/* Fills in a reference from a version of its file record, which has the file's attributes. */
void seen_take_record(struct seen *seen, const struct toystore_version *version);

struct inode;
struct content;

/* The events that a content reports to its inode. */
enum content_event {
    CONTENT_MADE,      /* its first version was published */
    CONTENT_PUBLISHED, /* a later version was published */
    CONTENT_LOADED,    /* a stored version became its base */
    CONTENT_LOST,      /* changes could not be published, and are gone */
    CONTENT_MOVED,     /* it was found at another name, or has another FILEID */
    CONTENT_RETIRED,   /* the session that locked it has ended */
    CONTENT_GONE,      /* no name leads to it any more */
    CONTENT_CLOSED     /* it is about to be freed */
};

/* The usage that was counted below a directory. */
struct counted {
    uint64_t node, at_ns, bytes, files;
};

struct fs {
    struct fs_config config;
    struct store_face face;
    /* Callbacks from lower modules into higher ones. */
    void (*told)(struct inode *inode, struct content *content, enum content_event event);
    void (*parent_check)(struct fs *fs, struct slice key, waitq_fn *done, void *arg);
    bool (*shows)(struct fs *fs, const struct toystore_op *file, uint64_t before_ns);
    void (*deleted)(struct fs *fs, const struct toystore_op *file); /* its record was */
    void (*lost)(struct fs *fs, enum loss_cause cause, struct slice key, const char *reason);
    void (*read)(struct content *content, uint64_t offset, size_t size, fs_done_fn *done,
                 void *arg);
    struct inode *root;
    struct list sibling;         /* in face.leftovers; see leftovers_join() */
    struct log_limit late_calls; /* see fs_log_late() */

    /* Each module has its own state. */
    struct {
        uint32_t marks[MARKS];  /* see directory_mark */
        uint32_t beside[MARKS]; /* see locked_beside */
        struct last_put {
            uint64_t key_hash;
            struct toystore_op op;
        } last_puts[MARKS]; /* see last_put_take */
        struct list ahead;  /* prefetches in flight (store/prefetch.c) */
        struct waitq idle;  /* woken when background work may have ended (fs_drain) */
        size_t under_way;   /* requests at the store */
        size_t pauses;      /* operations in fs_pause() */
        uint64_t heard_ns;  /* when it has answered one, or got the first of these */
        uint64_t listed_ns; /* when a listing has last advanced among deleted names */
        uint64_t now_ns;    /* as fs_now_ns said last */
        uint64_t majority_asked_ns, majority_ns; /* when one was looked for, and was there */
    } store;
    struct chunks *chunks;     /* chunks/segments.h */
    uint64_t moves_again_ns;   /* until then directories cannot be renamed (entries/dir_prefix.c) */
    struct list decided;       /* entries/rename_committed.h */
    struct contents *contents; /* content/content.h */
    struct inodes *inodes;     /* inodes/inode.h */
    struct list dirs;          /* that are open (listing/readdir.c) */
    struct locks *locks;       /* locks/locks.h */
    uint64_t room_ns, room_free; /* when the cluster was asked for its room, and what is left of it
                                    (requests/holes.c) */
    struct export_gc *handles_left;      /* requests/export_gc.c; NULL: it does not export */
    struct quotas *quotas;               /* quotas/quotas.h; NULL: it heeds none */
    struct classes *classes;             /* classes/classes.h */
    struct file_prefetch *file_prefetch; /* listing/file_prefetch.c; may be NULL */
    struct counted counted;              /* the last one (requests/dir_usage.c) */
};

/* ---- store/submit.c: requests that are answered exactly once, also when they could not be sent
 * ---- */
/* Sends `request` to the store. `done` may be NULL if the result does not matter. */
void fs_submit(struct fs *fs, struct toystore_request *request, toystore_done_fn *done, void *arg);
/* Reads the value of `key`. `strict` is as in struct toystore_request. */
void fs_get(struct fs *fs, struct slice key, int strict, toystore_done_fn *done, void *arg);
/* Deletes `key` with an exclusive put, provided that it still has `version`. */
void fs_delete(struct fs *fs, struct slice key, const struct toystore_op *version,
               toystore_done_fn *done, void *arg);
bool store_is_silent(struct fs *fs);                /* no replies, or no live majority */
int error_of(const struct toystore_result *result); /* OK: 0, else a negative errno */
/* Returns this mount's current session, as an op id with sequence 0. */
struct toystore_op fs_session(struct fs *fs);
int64_t fs_wall_ns(struct fs *fs);
uint64_t fs_now_ns(struct fs *fs); /* monotonic, and never the same twice */
/* Returns the monotonic time. Unlike fs_now_ns(), it may return the same value twice. */
uint64_t fs_clock_ns(const struct fs *fs);
/* Cancels `*timer` unless it is 0, and sets it to 0. */
void fs_cancel_timer(struct fs *fs, uint64_t *timer);
/* Continues an operation after `ms`. Use it for a timer that nobody cancels: until it has fired,
 * the file system is not idle, and is therefore not freed. */
void fs_pause(struct fs *fs, unsigned ms, void (*resume)(void *arg), void *arg);
/* Returns attributes with this mode, the owner of the mount's root, and the current time. */
struct toystore_attributes fs_root_attributes(struct fs *fs, mode_t mode);
void fs_log(struct fs *fs, int level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Logs, at a limited rate, that a call has failed at a deadline outside the store. The store logs
 * its own requests. */
void fs_log_late(struct fs *fs, const char *operation, struct slice key, uint64_t waited_ms,
                 const char *cause);
/* Logs how many such lines were suppressed, when due, or at once if the file system `ends`. */
void fs_log_late_summary(struct fs *fs, bool ends);
/* Logs a transition of an operation on `key`, if tracing is on (base/state_table.h). */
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
/* Returns the op of this mount's last successful put of `key`, once. It is zero if a put of another
 * key has displaced it, so call this soon after the put. */
struct toystore_op last_put_take(struct fs *fs, struct slice key);
/* Returns the counter of locked files in the directory of `key`; directories may share one. While
 * it is not 0, requests by name are strict, so that a database's journal is as consistent as the
 * database. */
uint32_t *locked_beside(struct fs *fs, struct slice key);
void slice_free(struct slice owned); /* what name_join made */
/* Replaces the owned `*key` with a copy of `with`, which may point into it. */
void slice_replace(struct slice *key, struct slice with);
/* Returns true if every member of the cluster supports the feature `what`. */
bool fs_allows(const struct fs *fs, enum protocol_allows what);
void answer_error(int error, fs_done_fn *done, void *arg);
void answer_ok(fs_done_fn *done, void *arg);

#endif
