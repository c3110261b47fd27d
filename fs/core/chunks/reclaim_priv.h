/* reclaim_priv: the state that the files of reclamation share. reclaim.c has the rules. */
#ifndef TOYSTORE_FS_CHUNKS_RECLAIM_PRIV_H
#define TOYSTORE_FS_CHUNKS_RECLAIM_PRIV_H

#include "fs/core/chunks/extent_map.h"
#include "fs/core/chunks/reclaim.h"
#include "fs/core/chunks/reclaim_throttle.h"
#include "fs/core/chunks/segments.h"
#include "fs/core/open/census.h"

#include "base/heap.h"

enum {
    RECLAIM_DELAY_MS = 5000, /* without a census */
    RECLAIM_JOIN_MS = 1000,  /* what versions of a file leave in this time goes together */
    RECLAIM_STEP_MS = 1000,
    RECLAIM_GATHER_MS = 500, /* remains that fall due within this time share their SYNCs */
    RECLAIM_OPEN_MAX = 16,   /* reads and deletes in flight */
    RECLAIM_SYNCS_MAX = 16,  /* SYNCs and puts of garbage lists in flight */
    RECLAIM_BATCH_MAX = 64,  /* file records in one SYNC */
    RECLAIM_KEYS_MAX = 2000, /* of one SYNC, and those of a page: a frame holds no more */
    RECLAIM_TRIES = 12,      /* for one version's garbage, which takes about ten minutes */
    RECLAIM_PAUSE_MAX_MS = 60000,
    RECLAIM_BEHIND_OVERDUE = 1024,   /* overdue remains at which calls are delayed */
    RECLAIM_BEHIND_PIECES = 1 << 18, /* or pieces of all remains */
    RECLAIM_OVERDUE_MAX = 16384
};

/* The queues of a file system's garbage (struct remains). Exists only while there is garbage. */
struct backlog {
    struct heap waiting;  /* remains, by the time at which they are examined next */
    struct list to_ask;   /* due remains that wait for the census */
    struct list to_store; /* due remains that need a garbage list */
    struct list to_sync;  /* due remains that need a SYNC */
    struct list ready;    /* due remains that need a read or a delete */
    struct list unnamed;  /* remains for which reclaim_unnamed_wait() waits */
    struct map files;     /* file record key -> struct list of its remains, oldest first */
    size_t overdue;       /* remains */
    unsigned syncs;       /* in flight */
    uint64_t gathered_ns; /* remains that were due by then are examined; later ones wait */
    struct reclaim_throttle throttle;
    struct census_wait census;
};

/* A chunk or page to be deleted. */
struct piece {
    struct list link;
    struct remains *remains;
    struct toystore_op op;
    bool page;
};

/* The garbage of one replaced version of a file record, or of several consecutive ones. */
struct remains {
    struct list link; /* in fs->chunks->garbage */
    struct fs *fs;
    struct backlog *backlog;
    struct heap_node waiting;
    struct list queued;       /* in a queue of the backlog; never while it is in the heap */
    struct list of_file;      /* in `files`, unless it is unnamed */
    struct list unnamed_link; /* in `unnamed` */
    struct toystore_op file;
    uint64_t begun_ns; /* when the first version was replaced */
    uint64_t since_ns; /* when the last version was replaced */
    uint64_t made_ns;  /* its grace period begins; differs from `since_ns` if it was adopted */
    uint64_t due_ns;
    enum { READERS_UNKNOWN, READERS_NONE, READERS_SOME } readers; /* by the census */
    struct replaced_versions versions;
    uint64_t bytes;     /* as in struct replaced_record */
    struct blob *key;   /* likewise; may be NULL */
    uint64_t unused_us; /* the stamp of the version that was last read; 0: unknown */
    waitq_fn *done;     /* of reclaim_collect(), or NULL */
    void *done_arg;
    struct extent_map needed; /* of the replacing version, which may not be durable yet */
    struct list garbage;
    struct toystore_op durable_record; /* the replacing version, to be made durable; none: the
                                          version that a quorum shows */
    struct toystore_op record;         /* the newest replacing version that this mount has put */
    bool own;                          /* `record` is known to name none of the garbage */
    struct segments asked;             /* the part of `needed` that the current SYNC covers */
    struct toystore_op asked_record;   /* `record` when the current read began */
    unsigned open;                     /* requests in flight */
    unsigned tries;
    bool is_overdue; /* it has been due, and no open file needs it */
    bool asked_all;  /* `asked` is all that is left to sync */
    bool unnamed;    /* no stored version has ever named the garbage */
    bool anchored;   /* this mount has durably put a version that uses none of the garbage */
    bool synced;     /* a SYNC of the replacing version has succeeded */
    bool durable;    /* that version outlasted its SYNC, so the garbage may be deleted */
};

/* ---- reclaim_backlog.c ---- */

struct backlog *reclaim_backlog(const struct fs *fs);
struct remains *remains_new(struct fs *fs, const struct toystore_op *file);
/* Returns the list of the file's pending garbage, linked by `of_file`, or NULL if it has none. */
struct list *remains_of_file(const struct fs *fs, const struct toystore_op *file);
void remains_join_file(struct remains *remains);
void remains_set_overdue(struct remains *remains, bool is_overdue);
/* Returns true if the deletion of this garbage has finished or was given up. */
bool remains_are_over(const struct remains *remains);
/* Queues the garbage for reclaim_run() at its due time. Call it after every change of `remains`. */
void remains_schedule(struct remains *remains);
/* Backs off exponentially after a failed request. At shutdown, gives up on all garbage instead. */
void remains_fail(struct remains *remains);
void remains_free_piece(struct piece *piece);
void remains_add_piece(struct remains *remains, struct leftover_piece name);
void remains_note_garbage(const struct remains *remains);
void remains_forget_garbage(struct remains *remains);
/* Frees `remains`, and leaves its undeleted chunks and pages to requests/leftover_sweep.c. */
void remains_free(struct remains *remains);
/* Saves or restores a file's pending chunk deletions for a handover. None may be in flight. */
void remains_state(struct state_io *io, struct remains *remains);

/* ---- reclaim_readers.c ---- */

/* Returns true if garbage waits for the census. */
bool reclaim_heeds_readers(const struct fs *fs);
/* Asks the census about backlog->to_ask, unless that is under way. Its result calls reclaim_run().
 */
void reclaim_ask_for_readers(struct fs *fs, struct backlog *backlog);
/* Starts the put of a garbage list from backlog->to_store. Its result calls reclaim_run(). */
void reclaim_store_next_list(struct fs *fs, struct backlog *backlog);

/* ---- reclaim_requests.c: each starts one request, whose result calls reclaim_run() ---- */

void reclaim_sync_next_batch(struct fs *fs, struct backlog *backlog);
void reclaim_look_again(struct remains *remains);
void reclaim_delete_one(struct remains *remains);

#endif
