/* reclaim_priv: the queues of *garbage*: chunks and pages of replaced file versions that wait for
 * deletion. reclaim.c has the rules. The *census* (open/cluster_open_files.h) reads which files are
 * open. */
#ifndef TOYSTORE_FS_CHUNKS_RECLAIM_PRIV_H
#define TOYSTORE_FS_CHUNKS_RECLAIM_PRIV_H

#include "fs/core/chunks/extent_map.h"
#include "fs/core/chunks/reclaim.h"
#include "fs/core/chunks/reclaim_throttle.h"
#include "fs/core/chunks/segments.h"
#include "fs/core/open/cluster_open_files.h"

#include "base/heap.h"

enum {
    /* grace period before unused chunks are deleted, if open files are not tracked */
    RECLAIM_DELAY_MS = 5000,
    /* garbage from versions of one file within this time is deleted together */
    RECLAIM_JOIN_MS = 1000,
    RECLAIM_STEP_MS = 1000,
    RECLAIM_GATHER_MS = 500, /* garbage that falls due within this time shares its SYNC requests */
    RECLAIM_OPEN_MAX = 16,   /* limit on reads and deletes in flight */
    RECLAIM_SYNCS_MAX = 16,  /* limit on SYNCs and puts of garbage lists in flight */
    RECLAIM_BATCH_MAX = 64,  /* limit on file records in one SYNC */
    /* limit on the keys of one SYNC, plus those of one page, so that it fits a frame */
    RECLAIM_KEYS_MAX = 2000,
    RECLAIM_TRIES = 12, /* attempts to delete one version's garbage; about ten minutes in all */
    RECLAIM_PAUSE_MAX_MS = 60000,
    /* calls that make garbage are throttled once this many `struct remains` are overdue */
    RECLAIM_BEHIND_OVERDUE = 1024,
    /* calls that make garbage are throttled once this many chunks and pages await deletion */
    RECLAIM_BEHIND_PIECES = 1 << 18,
    RECLAIM_OVERDUE_MAX = 16384
};

/* The queues of a file system's garbage (struct remains). Exists only while there is garbage. */
struct backlog {
    /* garbage (struct remains), ordered by the time at which it is examined next */
    struct heap waiting;
    struct list to_ask; /* due garbage that waits for a check of the cluster's open files */
    /* due garbage to record in the store, so that the garbage collector deletes it later */
    struct list to_store;
    struct list to_sync; /* due garbage whose replacing file version needs a SYNC */
    struct list ready;   /* due garbage whose next step is a read of the file record or a delete */
    /* garbage that no file record has referred to, and that reclaim_unnamed_wait() waits for */
    struct list unnamed;
    /* file record key -> list of that file's garbage (struct remains), oldest first */
    struct map files;
    size_t overdue; /* number of `struct remains` that are due for deletion and not deleted yet */
    unsigned syncs; /* SYNCs and puts of garbage lists in flight */
    /* garbage that fell due up to this time is in the current SYNC batch; later garbage waits */
    uint64_t gathered_ns;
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
    /* link in the backlog's queue for this garbage's next step; not linked while it waits in the
     * heap `waiting` */
    struct list queued;
    /* link in the file's list in backlog->files; not linked if `unnamed` is set */
    struct list of_file;
    /* link in backlog->unnamed, the garbage that no file record has ever used */
    struct list unnamed_link;
    struct toystore_op file;
    uint64_t begun_ns; /* when the oldest file version in this garbage was replaced */
    uint64_t since_ns; /* when the newest file version in this garbage was replaced */
    /* start of the grace period before this garbage is deleted; equals `since_ns`, except after
     * reclaim_adopt() */
    uint64_t made_ns;
    uint64_t due_ns;
    /* whether an open file of any member still needs this garbage */
    enum { READERS_UNKNOWN, READERS_NONE, READERS_SOME } readers;
    struct replaced_versions versions;
    uint64_t bytes; /* bytes of file data in this garbage */
    /* key of a current or former name of the file, stored in garbage lists; may be NULL */
    struct blob *key;
    /* timestamp of the file record as last read; the deletes are ordered after it; 0: unknown */
    uint64_t unused_us;
    waitq_fn *done; /* completion callback of reclaim_collect(); NULL: none */
    void *done_arg;
    /* extent map of the replacing file version, which may not be durable yet */
    struct extent_map needed;
    struct list garbage;
    /* version of the file record that must be durable before this garbage is deleted; none:
     * whichever version a quorum returns */
    struct toystore_op durable_record;
    /* newest version of the file record that this mount has put since this garbage became unused */
    struct toystore_op record;
    /* true if the file record version that this mount last put (`record`) is known to use none of
     * this garbage */
    bool own;
    /* chunks and pages of the replacing version that the current SYNC covers */
    struct segments asked;
    /* the version that this mount had last put (`record`) when the current read of the file record
     * began */
    struct toystore_op asked_record;
    unsigned open; /* number of store requests in flight for this garbage */
    unsigned tries;
    bool is_overdue; /* true once the garbage is due for deletion and no open file needs it */
    /* true if the current SYNC covers all remaining data of the replacing version */
    bool asked_all;
    bool unnamed; /* true if no stored file version has ever referred to this garbage */
    /* true if this mount has durably put a file version that uses none of the garbage */
    bool anchored;
    bool synced; /* true if a SYNC of the replacing file version has succeeded */
    /* true if the replacing version was still current after its SYNC, so the garbage may be
     * deleted */
    bool durable;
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
/* Delays the deletion of this garbage after a failed request, with exponential backoff. At
 * shutdown, gives up on all garbage instead. */
void remains_fail(struct remains *remains);
void remains_free_piece(struct piece *piece);
void remains_add_piece(struct remains *remains, struct leftover_piece name);
void remains_note_garbage(const struct remains *remains);
void remains_forget_garbage(struct remains *remains);
/* Frees `remains`. Its undeleted chunks and pages become pending cleanups, which
 * requests/file_cleanup_retry.c retries. */
void remains_free(struct remains *remains);
/* Saves or restores a file's pending chunk deletions for a handover to a new process. None may be
 * in flight. */
void remains_state(struct state_io *io, struct remains *remains);

/* ---- reclaim_open_file_check.c ---- */

/* Returns true if garbage is deleted only after a check that no member still needs it for an open
 * file. */
bool reclaim_heeds_readers(const struct fs *fs);
/* Starts a check of whether open files need the garbage in backlog->to_ask, unless one is in
 * progress. Its completion calls reclaim_run(). */
void reclaim_ask_for_readers(struct fs *fs, struct backlog *backlog);
/* Starts storing garbage from backlog->to_store in a garbage list, for the collector to delete
 * later. The put's completion calls reclaim_run(). */
void reclaim_store_next_list(struct fs *fs, struct backlog *backlog);

/* ---- reclaim_requests.c: each starts one request, whose result calls reclaim_run() ---- */

void reclaim_sync_next_batch(struct fs *fs, struct backlog *backlog);
void reclaim_look_again(struct remains *remains);
void reclaim_delete_one(struct remains *remains);

#endif
