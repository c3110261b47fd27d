/* locks_priv: the lock state of one file and its requests, shared by the files of this module. */
#ifndef TOYSTORE_FS_LOCKS_LOCKS_PRIV_H
#define TOYSTORE_FS_LOCKS_LOCKS_PRIV_H

#include "fs/core/locks/locks.h"
#include "fs/core/locks/table.h"

enum {
    LOCK_DELEGATION_MS = 5000, /* a delegation is valid this long after contact with the replicas */
    LOCK_IDLE_MS = 10000,      /* an unused delegation is returned after this time */
    LOCK_TRY_MS = 2000,        /* a non-blocking request waits this long for a recall */
    LOCK_SILENT_MS = 100,      /* the same, if the previous recall timed out */
    LOCK_YIELD_MS = 20,        /* head start for other mounts' waiters after an unlock */
    LOCK_RETRY_MS = 1000,      /* delay before a failed write of the record is retried */
    LOCK_POLL_MS = 20,         /* polling interval for a record without a lease */
    LOCK_RELEASE_MS = 3000,    /* deadline of a get or put of the record that only releases */
    LOCK_CONFLICTS_MAX = 1000, /* consecutive conflicts before a pass fails */
    LOCK_BRIEF_TAKES = 8,      /* delegations returned early after meeting another mount */
    LOCK_DEFERRED_MAX = 64,    /* processes with deferred writeback */
    LOCK_REVALIDATED_MAX = 256 /* processes remembered as revalidated */
};

enum lock_op_type {
    LOCK_OP_LOCK,
    LOCK_OP_TEST, /* find a conflicting lock, as F_GETLK does */
    LOCK_OP_UNLOCK,
    LOCK_OP_CLOSE /* release the locks taken through a handle */
};

enum { STILL_WAITS = 1 }; /* a verdict; the others are 0 or a negative errno */

struct lock_request {
    struct list link; /* in locked->queue */
    enum lock_op_type type;
    struct lock lock;
    struct lock blocker; /* LOCK_OP_TEST: the conflicting lock, if `blocked` */
    bool waits, blocked;
    bool interrupted;   /* the next pass fails it, unless the current pass grants it */
    bool only_releases; /* a downgrade without the record; it needs no revalidation */
    uint64_t waits_for; /* owner of the conflicting local lock; 0: none */
    uint64_t since_ns;
    int verdict;
    void (*done)(void *arg, int error, const struct lock *blocker); /* NULL: no reply */
    void *arg;
};

/* What an inode remembers of its locks after its `struct file_locks` is freed. */
struct lock_hints {
    bool foreseen;       /* the last read of the lock record found the expected version */
    uint8_t brief_takes; /* contended: so many more delegations are returned at once */
};

/* What the lock record grants to this mount, weakest first. */
enum lock_ownership {
    OWNS_NOTHING,    /* the record has no entries of this mount */
    OWNS_ENTRIES,    /* it lists, or may list, the locks that this mount holds or waits for */
    OWNS_DELEGATION, /* this mount decides locally, until another mount recalls the delegation */
    OWNS_PINNED      /* likewise, but other mounts are refused: processes share the file's memory */
};

/* Why this mount's entries must be checked against the record. */
enum lock_entries_state {
    ENTRIES_CURRENT,
    ENTRIES_RECALLED, /* another mount has changed the record during the delegation */
    ENTRIES_STALE     /* they may not match the locks held; a timer retries the write */
};

/* What is known about the entries of other mounts. */
enum lock_others_state {
    OTHERS_READ,
    OTHERS_UNVERIFIED, /* read, but the state of some session is still being queried */
    OTHERS_GUESSED     /* assumed to be none; the put of this pass checks the guess */
};

enum lock_watch_state {
    WATCH_NONE,
    WATCH_FIRST, /* a watch is in flight; if it returns at once, it has only taken the lease */
    WATCH_LEASED /* the watch after such a return is in flight */
};

struct file_locks {
    struct list link; /* in fs->locks->files */
    struct fs *fs;
    struct inode *inode; /* held */
    struct toystore_op file;
    uint32_t *directory_count; /* counter that includes this file; see locked_beside() */
    bool single_mount;         /* only one mount at a time may lock the file */
    bool unmounting;           /* all locks are being released */

    /* Local locks and requests. */
    struct lock_table held;
    struct list queue;     /* requests, oldest first */
    unsigned replying;     /* replies in progress, which keep this struct alive */
    bool recall_timed_out; /* the delegation's holder did not respond in time */
    uint64_t used_ns, yields_until_ns;
    uint64_t timer, timer_ns;

    /* The lock record. */
    enum lock_ownership ownership;
    enum lock_entries_state entries_state;
    enum lock_others_state others_state;
    enum lock_watch_state watch;
    struct toystore_op record_op;   /* its version; none: no record */
    struct lock_record others;      /* its entries for other live mounts */
    struct blob *own;               /* its entries for this mount, encoded */
    struct toystore_op session;     /* the session of those entries */
    struct toystore_op put_session; /* the session of the last put, which may have been applied */
    bool put_in_doubt;              /* an earlier put may still apply, until a later one succeeds */
    struct toystore_op placeholder; /* the last one under which its entries were parked */
    bool is_parked;                 /* they are, or may be, still under that placeholder */
    uint64_t contact_ns, request_ns; /* start of the last successful request; of the last request */
    uint64_t watched_ns;

    /* The delegation. */
    unsigned delegations;                 /* number of times it was taken */
    uint32_t deferred[LOCK_DEFERRED_MAX]; /* processes; see locks_defer_writeback() */
    size_t deferred_count;
    /* Processes whose open files were revalidated since it was taken. */
    uint32_t revalidated[LOCK_REVALIDATED_MAX];
    size_t revalidated_count; /* may exceed the array, which is then a ring */

    /* The current pass (locks/pass.c), and the state that will follow it. */
    uint8_t state;
    bool rerun;              /* new work arrived during the pass */
    bool has_brief_deadline; /* its last get or put had LOCK_RELEASE_MS */
    unsigned conflicts;
    struct lock_table next;
    enum lock_ownership next_ownership;
    bool next_wants; /* the record is to list `next_wanted` as a lock that this mount waits for */
    struct lock next_wanted;
};

static inline bool lock_is_delegated(const struct file_locks *locked)
{
    return locked->ownership >= OWNS_DELEGATION;
}

/* Returns true if this mount's entries in the record do not match the mode of its locks. */
static inline bool lock_needs_rewrite(const struct file_locks *locked)
{
    enum locks_mode mode = locked->fs->locks->mode;
    return (locked->ownership == OWNS_DELEGATION && mode != LOCKS_SERVING) ||
           (locked->ownership != OWNS_NOTHING && locked->is_parked != (mode == LOCKS_PARKED));
}

static inline bool lock_time_elapsed(const struct file_locks *locked, uint64_t since_ns,
                                     unsigned ms)
{
    return fs_now_ns(locked->fs) - since_ns >= (uint64_t)ms * 1000000;
}

/* ---- locks/pass.c ---- */
/* Starts a pass, which decides and answers the file's queued lock requests, if there is work.
 * Otherwise arms the timer and the watch of the lock record, or frees `locked` if it is unused. */
void lock_pass_run(struct file_locks *locked);
/* Starts a pass like lock_pass_run(), but without reading the lock record, which has just been
 * loaded. */
void lock_pass_run_loaded(struct file_locks *locked);
void lock_pass_schedule(struct file_locks *locked, uint64_t ms);
bool lock_pass_active(const struct file_locks *locked);
/* Returns true if the delegation is to be returned right after the last unlock. The next mount then
 * finds no record, and need not recall the delegation. */
bool lock_returns_early(const struct file_locks *locked);

/* ---- locks/locks.c ---- */
/* Returns the inode's lock state, and creates it if there is none. */
struct file_locks *file_locks_of(struct inode *inode);
void file_locks_free(struct file_locks *locked);
/* Removes the requests that have a verdict from the queue, and answers them. */
void locks_reply_to_decided(struct file_locks *locked);
/* Queues the request and takes ownership of it. It is answered once, possibly before this
 * returns. */
void locks_submit(struct inode *inode, struct lock_request *request);
/* Interrupts a waiting request with -EINTR, unless it is already being granted. */
void locks_interrupt(struct file_locks *locked, struct lock_request *request);

/* ---- locks/decide.c ---- */
/* Decides whether each queued request is granted, fails or waits, and computes the resulting lock
 * table in locked->next. */
void lock_decide(struct file_locks *locked);
/* Decides the queued requests while the lock record is unavailable: unlocks, closes and downgrades
 * succeed, and all other requests get `error`. After a brief deadline, they wait for the next pass
 * instead. */
void lock_release(struct file_locks *locked, int error);

/* ---- locks/record.c ---- */
/* Reads the lock record into locked->others, and calls `done`. */
void lock_read(struct file_locks *locked, void (*done)(struct file_locks *locked, int error));
/* Writes locked->next to the record, unless the record already matches. May call `done` before
 * returning. -EAGAIN: the record must be read, because another mount changed it first, or because
 * the read was skipped and there is no put to check the guess. */
void lock_write(struct file_locks *locked, void (*done)(struct file_locks *locked, int error));
/* Watches the record, and runs a pass when it changes. */
void lock_watch(struct file_locks *locked);

#endif
