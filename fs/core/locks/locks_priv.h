/* locks_priv: the lock state of one file and its requests, shared by the files of this module. */
#ifndef TOYSTORE_FS_LOCKS_LOCKS_PRIV_H
#define TOYSTORE_FS_LOCKS_LOCKS_PRIV_H

#include "fs/core/locks/locks.h"
#include "fs/core/locks/table.h"

enum {
    LOCK_DELEGATION_MS = 5000, /* a delegation is valid this long after contact with the replicas */
    LOCK_IDLE_MS = 10000,      /* an unused delegation is returned after this time */
    /* a non-blocking request waits this long for another mount to return its delegation */
    LOCK_TRY_MS = 2000,
    /* replaces LOCK_TRY_MS if the previous recall of a delegation timed out */
    LOCK_SILENT_MS = 100,
    LOCK_YIELD_MS = 20,     /* head start for other mounts' waiters after an unlock */
    LOCK_RETRY_MS = 1000,   /* delay before a failed write of the record is retried */
    LOCK_POLL_MS = 20,      /* polling interval for a lock record without a lease */
    LOCK_RELEASE_MS = 3000, /* deadline of a get or put of the record that only releases */
    /* consecutive conflicting puts of a lock record before the requests fail */
    LOCK_CONFLICTS_MAX = 1000,
    /* after contention with another mount, this many delegations are returned early */
    LOCK_BRIEF_TAKES = 8,
    /* limit on processes whose writeback of mapped pages is deferred, per file */
    LOCK_DEFERRED_MAX = 64,
    /* limit on processes remembered as having revalidated their open files */
    LOCK_REVALIDATED_MAX = 256
};

enum lock_op_type {
    LOCK_OP_LOCK,
    LOCK_OP_TEST, /* find a conflicting lock, as F_GETLK does */
    LOCK_OP_UNLOCK,
    LOCK_OP_CLOSE /* release the locks taken through a handle */
};

/* lock_request.verdict of an undecided request; others are 0 or a negative errno */
enum { STILL_WAITS = 1 };

struct lock_request {
    struct list link; /* in locked->queue */
    enum lock_op_type type;
    struct lock lock;
    struct lock blocker; /* LOCK_OP_TEST: the conflicting lock, if `blocked` */
    bool waits, blocked;
    /* true if the request was cancelled: it fails with -EINTR, unless it is being granted */
    bool interrupted;
    /* true for a downgrade made while the lock record is unavailable; it needs no revalidation */
    bool only_releases;
    uint64_t waits_for; /* owner of the conflicting local lock; 0: none */
    uint64_t since_ns;
    int verdict;
    /* completion callback; NULL if the request needs no reply */
    void (*done)(void *arg, int error, const struct lock *blocker);
    void *arg;
};

/* The lock history that an inode keeps after its `struct file_locks` is freed. */
struct lock_hints {
    /* true if the last read found the lock record unchanged, so the next read may be skipped */
    bool foreseen;
    /* number of further delegations to return right after the unlock, because of contention */
    uint8_t brief_takes;
};

/* The rights that the lock record grants to this mount, weakest first. */
enum lock_ownership {
    OWNS_NOTHING, /* the lock record has no entries of this mount */
    OWNS_ENTRIES, /* the lock record lists, or may list, locks that this mount holds or waits for */
    /* this mount grants locks locally, until another mount recalls the delegation */
    OWNS_DELEGATION,
    /* a delegation that cannot be recalled, because processes share the file's memory */
    OWNS_PINNED
};

/* Why this mount's entries must be checked against the record. */
enum lock_entries_state {
    ENTRIES_CURRENT,
    ENTRIES_RECALLED, /* another mount has changed the lock record during the delegation */
    ENTRIES_STALE /* the lock record may not match this mount's locks; a timer retries the write */
};

/* How reliable this mount's copy of the other mounts' lock entries is. */
enum lock_others_state {
    OTHERS_READ,
    /* the entries were read, but whether some session is alive is still being queried */
    OTHERS_UNVERIFIED,
    /* other mounts are assumed to have no entries; the conditional put checks that */
    OTHERS_GUESSED
};

enum lock_watch_state {
    WATCH_NONE,
    /* the first watch of the lock record is in flight; an immediate return only means that it has
     * taken the lease */
    WATCH_FIRST,
    WATCH_LEASED /* a second watch is in flight, after the first one has taken the lease */
};

struct file_locks {
    struct list link; /* in fs->locks->files */
    struct fs *fs;
    struct inode *inode; /* reference to the locked file's inode */
    struct toystore_op file;
    /* counter of the locked files in this file's directory; see locked_beside() */
    uint32_t *directory_count;
    bool single_mount; /* true if only one mount at a time may lock the file */
    bool unmounting;   /* true while all locks are being released for an unmount */

    /* ---- local locks and requests ---- */

    /* the locks that this mount's processes hold on the file */
    struct lock_table held;
    struct list queue;     /* pending lock requests, oldest first */
    unsigned replying;     /* replies in progress, which keep this struct alive */
    bool recall_timed_out; /* true if the mount that has the delegation did not return it in time */
    uint64_t used_ns, yields_until_ns;
    uint64_t timer, timer_ns;

    /* ---- the lock record ---- */

    /* the rights that the lock record grants to this mount */
    enum lock_ownership ownership;
    enum lock_entries_state entries_state;
    enum lock_others_state others_state;
    enum lock_watch_state watch;
    struct toystore_op record_op; /* version of the lock record; none: there is no record */
    struct lock_record others;    /* the lock record's entries of other live mounts */
    struct blob *own;             /* the lock record's entries of this mount, encoded */
    /* the session under which the lock record lists this mount's locks */
    struct toystore_op session;
    /* session of the last put of the lock record, which may have been applied */
    struct toystore_op put_session;
    /* true if an earlier put of the lock record may still apply; cleared when a later one
     * succeeds */
    bool put_in_doubt;
    /* the temporary session that last held this mount's locks while the mount passed to a new
     * process */
    struct toystore_op placeholder;
    /* true if the lock record may still list this mount's locks under the temporary session of a
     * handover to a new process */
    bool is_parked;
    /* when the last successful store request for the lock record began, and the last one of all */
    uint64_t contact_ns, request_ns;
    uint64_t watched_ns;

    /* ---- the delegation ---- */

    unsigned delegations; /* number of times that this mount has taken the file's delegation */
    /* processes whose writeback of mapped pages is deferred (locks_defer_writeback()) */
    uint32_t deferred[LOCK_DEFERRED_MAX];
    size_t deferred_count;
    /* Processes whose open files were revalidated since the delegation was taken. */
    uint32_t revalidated[LOCK_REVALIDATED_MAX];
    /* number of processes added to `revalidated`, which is used as a ring once it is full */
    size_t revalidated_count;

    /* ---- the current pass, and the state that will follow it ---- */

    /* step of the current pass, which decides the queued lock requests
     * (locks/request_state_machine.c) */
    uint8_t state;
    bool rerun; /* true if new work arrived during the current pass over the requests */
    /* true if the last get or put of the lock record had the short deadline for releases
     * (LOCK_RELEASE_MS) */
    bool has_brief_deadline;
    unsigned conflicts;
    struct lock_table next;
    enum lock_ownership next_ownership;
    /* true if the lock record is to list `next_wanted` as a lock that this mount waits for */
    bool next_wants;
    struct lock next_wanted;
};

static inline bool lock_is_delegated(const struct file_locks *locked)
{
    return locked->ownership >= OWNS_DELEGATION;
}

/* Returns true if this mount's entries in the lock record must be rewritten, because a handover to
 * a new process has changed fs->locks->mode. */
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

/* ---- locks/request_state_machine.c ---- */
/* Starts a pass, which decides and answers the file's queued lock requests, if there is work.
 * Otherwise arms the timer and the watch of the lock record, or frees `locked` if it is unused. */
void lock_pass_run(struct file_locks *locked);
/* Starts deciding the queued lock requests like lock_pass_run(), but without reading the lock
 * record, which has just been loaded. */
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
/* Removes the lock requests that were granted or have failed from the queue, and answers them. */
void locks_reply_to_decided(struct file_locks *locked);
/* Queues the request and takes ownership of it. It is answered once, possibly before this
 * returns. */
void locks_submit(struct inode *inode, struct lock_request *request);
/* Interrupts a waiting request with -EINTR, unless it is already being granted. */
void locks_interrupt(struct file_locks *locked, struct lock_request *request);

/* ---- locks/grant_decision.c ---- */
/* Decides whether each queued request is granted, fails or waits, and computes the resulting lock
 * table in locked->next. */
void lock_decide(struct file_locks *locked);
/* Decides the queued requests while the lock record is unavailable: unlocks, closes and downgrades
 * succeed, and all other requests get `error`. If the record's request had only the short deadline
 * LOCK_RELEASE_MS, those others keep waiting instead. */
void lock_release(struct file_locks *locked, int error);

/* ---- locks/lock_record_io.c ---- */
/* Reads the lock record, stores other mounts' entries in locked->others, and calls `done`. */
void lock_read(struct file_locks *locked, void (*done)(struct file_locks *locked, int error));
/* Writes the newly decided locks (locked->next) to the lock record, unless it already has them. May
 * call `done` before returning. -EAGAIN: the record must be read, because another mount changed it
 * first, or because it was assumed to be unchanged and no conditional put is needed that would
 * verify that. */
void lock_write(struct file_locks *locked, void (*done)(struct file_locks *locked, int error));
/* Watches the lock record, and reconsiders the file's queued lock requests when it changes. */
void lock_watch(struct file_locks *locked);

#endif
