/* retire_priv: what retire*.c share. */
#ifndef TOYSTORE_CORE_RETIRE_PRIV_H
#define TOYSTORE_CORE_RETIRE_PRIV_H

#include "core/rpc/rpc.h"
#include "core/state/state.h"
#include "rules/check_resume_limit.h"
#include "rules/key.h"
#include "wire/session_start_day.h"

enum {
    RETIRE_STEP_MS = 100,         /* how often what is due is looked at, besides events */
    RETIRE_PAGE = 4096,           /* sessions in one Retired */
    RETIRE_SERVED_MAX = 256,      /* requests of others whose sessions are being written */
    RETIRE_DUE_MAX = MEMBERS_MAX, /* sessions that wait to be retired; others are forgotten */
    RETIRE_TAKEOVER_PROBES = 5,   /* the next in rank takes over after */
    RETIRE_RETRY_PROBES = 5,      /* a put that failed is made again after */
    RETIRE_ASKED_PROBES = 60,     /* a process that is waited for has been dead for so long */
    RETIRE_ASKED_MAX = 64,        /* such of which no member is known; others are forgotten */
    SWEEP_PROBES = 300,           /* what a session left is swept, so long after all noted it */
    SWEEP_RETRY_PROBES = 60,      /* what could not be judged is looked at again after, ... */
    SWEEP_RETRY_DOUBLINGS = 6,    /* ... then after twice as long, so many times */
    SWEEP_AGAIN_PROBES = 3600,    /* for so long a session is swept again in a new layout */
    SWEEP_DEFERRED_PROBES = 30 * 86400, /* a session that has ended cleanly is swept after */
    SWEEP_SCAN = 16,              /* keys read after one seek */
    SWEEP_REPAIR_SCAN = 256,      /* the same in a repair, which needs every key */
    SWEEP_RECENT_MS = 6000,       /* a writer frees the version that it replaced within this time */
    SWEEP_BATCH_SCANS = 64,       /* seeks whose chunks and pages are judged together */
    SWEEP_FILE_PIECES = 65536,    /* a batch within one file goes on until it has so many */
    SWEEP_FILES_MAX = 8,          /* files that are judged at a time */
    SWEEP_KEPT_FILES_MAX = 1024,  /* files that a retry revisits; with more, it visits all */
    REPAIR_WAIT_MS = 15000        /* for a fence, or for a member that has just returned */
};

enum { SESSION_KEY_SIZE = sizeof KEY_SESSIONS + 2 * SESSION_SIZE };
/* The `extra` of a session's record, if it was retired as SESSION_ENDED or SESSION_CLEAN. */
#define SESSION_ENDED_MARK "ended"
#define SESSION_CLEAN_MARK "clean"

/* What the sweep of this node has to do for a retired session. Stored as the digits from "1". */
enum retire_mark {
    MARK_NOTED,    /* it is not due, or its record has yet to be read */
    MARK_SWEPT,    /* nothing: no orphan of it is left here */
    MARK_DEFERRED, /* it starts no pass for a month, but joins the next one */
    MARK_SWEEPING, /* it needs a pass from the stored position on, or else from the first key */
    MARK_KEPT,     /* the same, if a position is stored; and a revisit of the kept files */
    MARKS_COUNT
};

static inline uint64_t retire_probes_us(const struct core *core, unsigned probes)
{
    return max_u64(core->config.probe_interval_ms, 10) * 1000 * probes;
}

/* Somebody waits for the end of a process that no living member is known to have. */
struct retire_asked {
    struct session session;
    uint64_t since_us, last_us;
};

/* What another member has acknowledged, and said of itself. */
struct teller {
    node_id id;
    struct session process; /* that was told */
    bool compared;          /* its digest was asked for; else nothing is known of it */
    bool telling;
    bool is_client;         /* it is sent only the ranges; `told` then counts their changes */
    size_t sent;            /* what `told` becomes with the reply */
    size_t told;            /* of the list: it has noted the first so many, durable ... */
    uint32_t newest;        /* ... and knew no newer layout then */
    struct hash128 learned; /* its digest when it had told all that it had */
    struct hash128 heard;   /* the last that it said while it gave */
};

/* A session that is to be retired. */
struct retiring {
    struct list link;
    struct session session;
    char name[NAME_SIZE_MAX + 1]; /* of its member, for the log */
    uint64_t at_us;               /* this node's turn */
    enum session_end end;
    uint64_t handle;
    bool asked; /* the put is under way */
};

/* A chunk or page of a retired session; orphan_sweep_pass.c. */
struct sweep_piece {
    struct op_id file, op;
    bool page;
    bool is_named; /* its file record refers to it; set by retire_judge.c */
};

/* A session of this pass. */
struct sweeping {
    bool due;   /* see sweep_is_due() */
    bool again; /* it was swept before */
    bool left;  /* something of it could not be judged */
};

/* What is known of a file. */
struct sweep_verdict {
    bool known;                /* if not, the file may refer to more than it has shown */
    bool absent;               /* there is no record, not even of its deletion */
    struct op_id op;           /* of its version or tombstone */
    uint64_t time_us;          /* likewise */
};

/* Why a pass has kept a piece to which its file record does not refer. */
enum sweep_reason {
    KEPT_IN_USE,       /* its writer is running, or its file is open */
    KEPT_RECENT,       /* its file has just changed */
    KEPT_FOR_RETURN,   /* a silent mount may return and need it */
    KEPT_UNTIL_FENCED, /* not every storage node has fenced its writer yet */
    KEPT_UNKNOWN,      /* a member did not answer, or the file record could not be judged */
    KEPT_REASONS
};

enum sweep_repair_state { REPAIR_NONE, REPAIR_WANTED, REPAIR_RUNNING, REPAIR_BLOCKED, REPAIR_DONE };

struct file_list {
    struct op_id *files;
    size_t count;
    bool is_incomplete; /* it stands for all files */
};

/* What a repair's pass over all files has found before `position`. */
struct repair_progress {
    struct blob *position; /* NULL: the next such pass starts at the first key */
    uint64_t kept[KEPT_REASONS];
    struct file_list kept_files;
};

/* sweep/orphan_sweep_for_repair.c */
struct sweep_repair {
    /* Stored, as is `undecided`; orphan_sweep_saved_state.c. */
    struct repair_progress progress;
    struct open_round round;
    bool is_unfinished; /* with REPAIR_NONE: an earlier process was sweeping */

    enum sweep_repair_state state;
    uint64_t not_before_us;
    uint64_t could_run_us; /* when a pass was last possible */
    unsigned passes;
    uint32_t uncompared;         /* partitions, at the last step */
    size_t examined;             /* of the list: the sessions whose records have been read */
    struct map ended;            /* the set of those with SESSION_ENDED_MARK */
    uint64_t kept[KEPT_REASONS]; /* by its last pass */
    struct op_id undecided;      /* a file of which it kept a piece for lack of an answer */
};

/* The sessions and the keys of a pass. */
enum sweep_kind {
    SWEEP_ALL_FILES,        /* all due sessions without MARK_SWEPT */
    SWEEP_RESUMED,          /* the rest of such a pass, from its stored position */
    SWEEP_KEPT_FILES,       /* the sessions with MARK_KEPT, in the kept files */
    SWEEP_REPAIR,           /* every session */
    SWEEP_REPAIR_KEPT_FILES /* every session, in the kept files */
};

struct sweep {
    /* Stored; orphan_sweep_saved_state.c. */
    uint32_t layout;             /* in which the marks hold */
    uint64_t deferred_wall_us;   /* since when a session has had MARK_DEFERRED; 0: none has */
    struct blob *position;       /* an unfinished pass has judged the keys before it; or NULL */
    struct file_list kept_files; /* of which the running or last pass has kept a piece */

    /* When a pass begins; retire_sweep.c. */
    uint64_t in_layout_us; /* when `layout` was last seen to be the newest */
    size_t upto;           /* of the list: the due sessions, which all have noted for long enough */
    size_t aging;          /* the same, when `aged_us` will have come */
    uint64_t aged_us;      /* 0: no more than `upto` */
    size_t unclean;        /* 1 + the index of a session that has not ended cleanly, or 0 */
    bool reads_session;    /* the record of a session is being read */
    uint64_t retry_us;     /* no pass is repeated before */
    unsigned retries;      /* passes in a row that left something */

    /* The running pass; orphan_sweep_pass.c. */
    enum { PASS_NONE, PASS_SCANNING, PASS_JUDGING } state;
    bool repairs, revisits;   /* by its enum sweep_kind */
    bool has_continued;       /* a repair's pass, whose sessions have changed since its start */
    bool failed;              /* it says nothing of any session */
    struct pace_step step;    /* of its scans */
    struct map sessions;      /* session -> struct sweeping */
    struct sweeping *sweeping; /* by the index in the list */
    struct session *sorted;   /* the same sessions, in the order of their keys */
    size_t returning;         /* those that are not due */
    struct file_list visited; /* the files of a revisit */
    size_t range;             /* see range_key() */
    struct blob *after;       /* the next scan starts at this key; NULL: none is left */
    unsigned scans;           /* of this batch */
    struct sweep_piece *pieces;
    size_t count, capacity;
    size_t next;                   /* the first piece whose file has not been started */
    uint64_t saved_us, blocked_us; /* when it stored its position; since when it lacks a node */
    uint64_t kept[KEPT_REASONS];

    /* The files that are being judged, by slot; orphan_sweep_file.c and retire_judge.c. */
    struct file_sweep *files[SWEEP_FILES_MAX];
    struct sweep_file *judges[SWEEP_FILES_MAX];
    size_t file_count;

    struct sweep_repair repair;
    uint64_t keys_read, files_read, pages_read, deleted; /* since the start */
};

/* sweep/retired_session_pruning.c */
struct forgetting {
    enum { FORGET_IDLE, FORGET_ASKING, FORGET_DELETING, FORGET_DELETED } state;
    uint64_t due_us;
    struct session *batch;
    size_t count, capacity, deleted; /* of the batch; the records of the first `deleted` are gone */
};

/* clean_session_end.c */
struct clean_end {
    struct map unpublished; /* the sequence numbers of this session's pieces, as a set */
    bool is_in_doubt;
    bool has_changed_files;
    bool (*has_cleanups)(void *arg);
    void *arg;
};

struct retire {
    struct map noted;     /* session -> this */
    struct session *list; /* the same in the order in which they were noted here */
    uint8_t *marks;       /* the same: enum retire_mark */
    uint64_t *swept_us;   /* when it got MARK_SWEPT, or was restored */
    bool *again;          /* it was due in an earlier process, or swept before a repair */
    size_t count, capacity;
    struct session *ranges; /* those of the list that no other range covers */
    size_t range_count, range_changes;
    struct hash128 digest;
    struct forgetting forgetting;
    struct sweep sweep;
    uint64_t started_us;
    struct map commands;         /* session -> struct command; non_member_client_sessions.c */
    struct map earlier_sessions; /* of this process, as a set; session.c */
    struct map clean_sessions;   /* those of `past` that have ended cleanly, as a set; session.c */
    struct clean_end end;
    bool (*is_open)(void *arg, const struct toystore_op *file); /* open_file_query.h */
    void *is_open_arg;
    /* retire_tell.c */
    struct map tellers; /* node_id -> struct teller */
    struct pool served;
    struct timer due_timer;
    void (*step)(struct core *core, struct timer *timer); /* what it is for (retire_step.c) */
    size_t in_force;                                      /* of the list: the first so many are */
    size_t judged;          /* list and layout when that was looked at last, */
    uint32_t judged_newest; /* unless somebody acknowledged more since: */
    bool told_more;
    struct retire_asked asked[RETIRE_ASKED_MAX]; /* session_retirement_request.c */
    /* retire_propose.c */
    struct list due; /* of struct retiring */
    size_t due_count;
    uint64_t handles;
};

/* retire.c: adds the note to a durable batch; retire_note once that is committed. */
void retire_add(struct batch *batch, const struct session *session, enum retire_mark mark);
void retire_note(struct core *core, const struct session *session);
/* Removes the entries of the list for which `is_forgotten` is set, which ranges must cover, from
 * memory and disk. No pass may be running, and no session's record being read. */
void retire_remove(struct core *core, const bool *is_forgotten);
void retire_record(struct core *core, const struct session *session);
void retire_tell_init(struct retire *retire);
void retire_tell_free(struct retire *retire);
void retire_tell(struct core *core);
void retire_propose_free(struct retire *retire);
void retire_propose(struct core *core);
void retire_key(char name[SESSION_KEY_SIZE], const struct session *session);
void retire_wake(struct core *core); /* looks at what is due, soon */
/* So many of the list every member of the live layouts has noted. */
size_t retire_complete(const struct core *core);
/* retired_session_pruning.c */
void retire_forget(struct core *core);
/* retire_sweep.c */
void retire_sweep(struct core *core);
void retire_sweep_free(struct retire *retire);
/* retire_judge.c: reads the file record of `pieces` at every storing member, sorts them, and sets
 * `is_named`. Calls `done` (never from inside) with what is known. A slot serves one call at a time. */
typedef void sweep_judged_fn(struct core *core, size_t slot, const struct sweep_verdict *verdict);
void retire_judge(struct core *core, size_t slot, struct sweep_piece *pieces, size_t count,
                  sweep_judged_fn *done);
/* Like retire_judge(), but asks one replica, so that the verdict proves nothing. */
void retire_read(struct core *core, size_t slot, struct sweep_piece *pieces, size_t count,
                 sweep_judged_fn *done);
void retire_judge_free(struct sweep *sweep);

#endif
