/* locks_priv: the lock state of one file and its requests, shared by the files of this module. */
#ifndef TOYSTORE_FS_LOCKS_LOCKS_PRIV_H
#define TOYSTORE_FS_LOCKS_LOCKS_PRIV_H

#include "locks/locks.h"
#include "locks/table.h"

enum {
    LOCK_DELEGATION_MS = 5000, /* a delegation is valid this long after contact with the replicas */
    LOCK_IDLE_MS = 10000,      /* an unused delegation is returned after this time */
    LOCK_TRY_MS = 2000,        /* a non-blocking request waits this long for a recall */
    LOCK_SILENT_MS = 100,      /* the same, if the previous recall timed out */
    LOCK_YIELD_MS = 20,        /* head start for other mounts' waiters after an unlock */
    LOCK_RETRY_MS = 1000,      /* delay before a failed write of the record is retried */
    LOCK_POLL_MS = 20,         /* polling interval for a record without a lease */
    LOCK_REQUEST_MS = 3000,    /* deadline of a get or put of the record */
    LOCK_CONFLICTS_MAX = 1000, /* consecutive conflicts before a pass fails */
    LOCK_BRIEF_TAKES = 8,      /* delegations returned early after meeting another mount */
    LOCK_DEFERRED_MAX = 64,    /* processes with deferred writeback */
    LOCK_RENEWED_MAX = 256     /* processes remembered as revalidated */
};

enum asked {
    LOCK_OP_LOCK,
    LOCK_OP_TEST, /* find a conflicting lock, as F_GETLK does */
    LOCK_OP_UNLOCK,
    LOCK_OP_CLOSE /* release the locks taken through a handle */
};

enum { STILL_WAITS = 1 }; /* a verdict; the others are 0 or a negative errno */

struct lock_request {
    struct list link; /* in locked->row */
    enum asked asked;
    struct lock lock;
    struct lock blocker; /* LOCK_OP_TEST: the conflicting lock, if `blocked` */
    bool waits, blocked;
    bool interrupted;   /* the next pass fails it, unless the current pass grants it */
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

struct file_locks {
    struct list link; /* in fs->locks->files */
    struct fs *fs;
    struct inode *inode; /* held */
    struct toystore_op file;
    uint32_t *beside;             /* counter that includes this file; see locked_beside() */
    struct lock_table here, next; /* local locks, before and after the current pass */
    struct list row;              /* queue of requests, oldest first */
    struct lock_record others;    /* the record's entries for other live mounts */
    struct toystore_op record_op; /* the record's version; none: no record */
    struct blob *own;             /* the record's entries for this mount, encoded */
    struct toystore_op session;   /* the session of those entries */
    struct toystore_op trying;    /* the session of the last put, which may have been applied */
    bool kept;                    /* the delegation is pinned: other mounts are refused */
    bool whole;                   /* this mount holds the delegation */
    unsigned taken;               /* number of times the delegation was taken */
    uint32_t owing[LOCK_DEFERRED_MAX]; /* processes with deferred writeback; see
                                          locks_defer_writeback() */
    size_t owing_count;
    /* Processes whose open files were revalidated since the delegation was taken. */
    uint32_t renewed[LOCK_RENEWED_MAX];
    size_t renewed_count; /* may exceed the array, which is then a ring */
    bool asked_for;       /* another mount has changed the record: a recall */
    bool stands;          /* the record has entries of this mount */
    bool doubtful;        /* an earlier put may still apply, until a later one succeeds */
    bool stale;           /* this mount's entries may not match the locks it holds */
    bool brief;           /* always return the delegation at once */
    bool alone;           /* only one mount at a time may lock the file */
    bool silent;          /* the delegation's holder did not respond in time */
    bool unsure;          /* the state of some session in the record is unknown */
    bool read;            /* `others` has just been read from the record */
    bool guessed;         /* this pass skipped the read; its put checks the guess */
    bool leased;          /* the last watch only served to get a lease on the record */
    bool turning, again, watching, ends;
    bool next_whole, next_kept, next_wants;
    struct lock next_wanted;
    unsigned turns, renewing;
    uint64_t heard_ns, asked_ns; /* start of the last successful request; of the last request */
    uint64_t watched_ns, used_ns, yields_until_ns;
    uint64_t timer, timer_ns;
};

/* ---- locks/locks.c ---- */
void lock_pass_run(struct file_locks *locked);
void lock_pass_schedule(struct file_locks *locked, uint64_t ms);
static inline bool lock_time_elapsed(const struct file_locks *locked, uint64_t since_ns,
                                     unsigned ms)
{
    return fs_now_ns(locked->fs) - since_ns >= (uint64_t)ms * 1000000;
}

/* Queues the request and takes ownership of it. It is answered once, possibly before this
 * returns. */
void locks_submit(struct inode *inode, struct lock_request *asking);
/* Interrupts a waiting request with -EINTR, unless it is already being granted. */
void locks_interrupt(struct file_locks *locked, struct lock_request *asking);

/* ---- locks/decide.c ---- */
/* Sets the verdict of every queued request, and computes locked->next. */
void lock_decide(struct file_locks *locked);
/* Like lock_decide(), when the record is unavailable: releases succeed, and all other requests get
 * `error`. */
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
