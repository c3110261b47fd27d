/* locks_priv: what lock_*.c and locks/locks.c share: one locked file, and what is asked of it. */
#ifndef TOYSTORE_FS_LOCKS_LOCKS_PRIV_H
#define TOYSTORE_FS_LOCKS_LOCKS_PRIV_H

#include "locks/locks.h"
#include "locks/table.h"

enum {
    LOCK_WHOLE_MS = 5000,  /* a mount grants by itself so long after it has heard of the owners */
    LOCK_IDLE_MS = 10000,  /* a file that nobody locks is given back */
    LOCK_TRY_MS = 2000,    /* who does not want to wait waits so long for a mount that is silent */
    LOCK_SILENT_MS = 100,  /* and so long, when it has been silent before */
    LOCK_YIELD_MS = 20,    /* who has just released lets the others begin */
    LOCK_AGAIN_MS = 1000,  /* what could not be written down is tried again */
    LOCK_PACE_MS = 20,     /* between two looks at a record of which there are no leases */
    LOCK_ASK_MS = 3000,    /* the record's owners have so long to answer */
    LOCK_TURNS_MAX = 1000, /* against others, one after the other */
    LOCK_BRIEF_TAKES = 8,  /* of a file, since another mount was seen there */
    LOCK_OWING_MAX = 64,   /* processes */
    LOCK_RENEWED_MAX = 256 /* processes */
};

enum asked {
    ASKED_LOCK,
    ASKED_TEST, /* who is in the way? */
    ASKED_UNLOCK,
    ASKED_CLOSE /* what was locked by a handle goes */
};

enum { STILL_WAITS = 1 }; /* a verdict; else 0 or an error */

struct asking {
    struct list link; /* in locked->row */
    enum asked asked;
    struct lock lock;
    struct lock blocker; /* TEST: the one in the way, if it is blocked */
    bool waits, blocked;
    bool interrupted;   /* it ends with the next turn, unless this one grants it */
    uint64_t waits_for; /* the owner whose lock in this mount is in the way; 0: nobody's is */
    uint64_t since_ns;
    int verdict;
    void (*done)(void *arg, int error, const struct lock *blocker); /* NULL: nobody waits */
    void *arg;
};

struct locked {
    struct list link; /* in fs->locks->files */
    struct fs *fs;
    struct inode *inode; /* held */
    struct toystore_op file;
    uint32_t *beside;               /* counts it: see locked_beside */
    struct lock_table here, next;   /* next: as the turn under way makes it */
    struct list row;                /* of askings, oldest first */
    struct lock_record others;      /* what the record says of other mounts that live */
    struct toystore_op record_op;   /* its version; none: there is none */
    struct blob *own;               /* what it says of this one */
    struct toystore_op session;     /* under which this mount stands there, */
    struct toystore_op trying;      /* or may stand */
    bool kept;                      /* as whole, and other mounts are refused */
    bool whole;                     /* this mount has the file for itself */
    unsigned taken;                 /* counts how often it was taken whole */
    uint32_t owing[LOCK_OWING_MAX]; /* see locks_owe */
    size_t owing_count;
    /* Processes whose open files were renewed since the file was taken whole; see granted(). */
    uint32_t renewed[LOCK_RENEWED_MAX];
    size_t renewed_count; /* may exceed the array, which is then a ring */
    bool asked_for;       /* another mount wants the file */
    bool stands;          /* the record has entries of this mount, */
    bool doubtful;        /* a put of the record may yet come into force, until a later one has */
    bool stale;           /* which do not say what is held */
    bool brief;           /* it is given back at once */
    bool alone;           /* two mounts must not lock it at the same time */
    bool silent;          /* the mount that has it whole did not answer in time */
    bool unsure;          /* whether all that stand in the record live */
    bool read;            /* `others` is what the record says, as of just now */
    bool guessed;         /* this turn has not read the record: only its put shows what that said */
    bool leased;          /* the last look was to get a lease on the record */
    bool turning, again, watching, ends;
    bool next_whole, next_kept, next_wants;
    struct lock next_wanted;
    unsigned turns, renewing;
    uint64_t heard_ns, asked_ns; /* the record was as it is known here; is being read */
    uint64_t watched_ns, used_ns, yields_until_ns;
    uint64_t timer, timer_ns;
};

/* ---- locks/locks.c ---- */
void locked_turn(struct locked *locked);
void locked_turn_after(struct locked *locked, uint64_t ms);
static inline bool locked_passed(const struct locked *locked, uint64_t since_ns, unsigned ms)
{
    return fs_now_ns(locked->fs) - since_ns >= (uint64_t)ms * 1000000;
}

/* Takes over `asking`, which is answered once, maybe from inside. */
void locks_ask(struct inode *inode, struct asking *asking);
/* Who waits for this lock is told -EINTR. */
void locks_forget(struct locked *locked, struct asking *asking);

/* ---- locks/decide.c ---- */
/* Gives every asking in the row its verdict, and makes locked->next. */
void lock_decide(struct locked *locked);
/* The same where the owners cannot be asked: what is released is so, all others get the error. */
void lock_release(struct locked *locked, int error);

/* ---- locks/record.c ---- */
/* Reads the record; `done` when `others` is what it says, or with an error. */
void lock_read(struct locked *locked, void (*done)(struct locked *locked, int error));
/* Writes down `next`, if the record does not say so already; `done` may come from inside. -EAGAIN:
 * the record must be read, since somebody else was faster, or a guess has nothing to put. */
void lock_write(struct locked *locked, void (*done)(struct locked *locked, int error));
/* Hears when the record changes. */
void lock_watch(struct locked *locked);

#endif
