/* history_priv: what the files of this folder share. */
#ifndef TOYSTORE_CORE_HISTORY_PRIV_H
#define TOYSTORE_CORE_HISTORY_PRIV_H

#include "core/ask/ask.h"
#include "core/coord/coord_priv.h"
#include "core/history/audit.h"
#include "core/history/history.h"
#include "core/history/obstacle.h"
#include "core/history/verify.h"
#include "core/members/protocol.h"
#include "rules/history_edit.h"

#define SECOND_US 1000000ull

#define META_HISTORY_AGED   "history"
#define META_HISTORY_FOUNDS "history_founds"
#define META_HISTORY_PURGED "history_purged"

/* ---- settings_cache.c: this node's copy of the settings ---- */

typedef void history_done_fn(struct core *core, uint64_t handle, enum toystore_status status);

/* A time that this node keeps versions for, although its settings do not list it yet. */
struct confirmed_time {
    uint64_t at_us;
    uint64_t expires_us; /* monotonic; only while it is not fenced */
    uint64_t fenced_at;  /* the number of the last read that began before the fence; 0: not yet */
};

struct settings_cache {
    struct history_settings settings;
    struct toystore_op version;         /* zero: the cluster has no record */
    uint64_t reads;                     /* counts the reads that have begun, from 1 */
    uint64_t loaded_by;                 /* the read that brought `settings`; 0: none yet */
    uint64_t asked_us, loaded_asked_us; /* monotonic: when the last read and that one began */
    uint64_t joined_at;                 /* `reads` when this node last entered a layout */
    uint64_t off_until_us;              /* monotonic; 0: the plan does not rely on "off" */
    uint64_t asked_clock_us;            /* the logical clock that the last read has carried */
    uint64_t horizon_us;                /* of `settings`; see struct retention */
    bool asked_for_horizon;             /* the last read has advanced the clock first */
    bool reading;
    enum toystore_status status; /* of the last read */
    bool founds;                 /* this node has yet to write the first settings */
    struct list waiting, next;
    struct confirmed_time confirmed[RETENTION_CONFIRMED_MAX];
    size_t confirmed_count;
    uint64_t aged_us, aged_stored_us; /* see struct history_clocks */
};

void settings_cache_init(struct settings_cache *cache);
void settings_cache_free(struct settings_cache *cache);
/* Rereads the history settings into the cache, by a quorum read that begins after this call. Then
 * calls `done`, which may be NULL. */
void settings_refresh(struct core *core, history_done_fn *done, uint64_t handle);
/* Returns the settings as last read, with their snapshots; NULL if they have never been read. */
const struct history_settings *settings_current(struct core *core);
/* Returns true if no member has told this node of newer settings. */
bool settings_are_newest(const struct core *core);
/* Returns true if the plan's horizon should stay ahead of the clock, because this node has recent
 * writes that may be replaced soon. Older versions are kept for a minute's snapshot anyway. */
bool settings_need_horizon(const struct core *core);
/* Rebuilds core->retention from the cache. */
void settings_plan(struct core *core);
/* Keeps the plan right as time passes, and renews the horizon at the first write after a pause. */
void settings_on_step(struct core *core);
/* Stores `settings`, on the condition that the stored version is still the cached one. */
void settings_put(struct core *core, const struct history_settings *settings, ask_done_fn *done,
                  uint64_t handle);

/* ---- settings_update.c ---- */

/* Changes the settings, or returns false to leave them. Runs again after a conflict. */
typedef bool settings_edit_fn(struct core *core, uint64_t handle,
                              struct history_settings *settings);

struct settings_updates {
    struct list queue;
    struct timer pause;
    struct history_settings draft;
};

/* Reads, edits and writes the settings, one update at a time, then reads them again and tells the
 * storage nodes. `done` gets OK also if the edit changed nothing. */
void settings_update(struct core *core, settings_edit_fn *edit, history_done_fn *done,
                     uint64_t handle);
void settings_updates_free(struct settings_updates *updates);

/* ---- seal.c: the steps that go to all storage nodes ---- */

struct seal_outcome {
    size_t asked, done;       /* nodes; `done` have answered OK */
    size_t too_late;          /* nodes that have refused a SEAL_CONFIRM */
    struct obstacle absent;   /* a node that has given no usable answer; member 0: none */
    struct obstacle unfenced; /* why `fenced` is false */
    node_id clock_ahead;      /* one whose wall clock is over 5 s ahead of the cluster's, or 0 */
    uint64_t highest_us;      /* the highest stamp in the replies */
    uint32_t layout;          /* the newest in the replies */
    bool fenced; /* every write quorum has a node among `done`, with no sloppy put left */
};

/* Returns the storage nodes of the live layouts, at least one. The caller frees the array. */
node_id *seal_members(struct core *core, bool reachable, size_t *ret_count);
void seal_send(struct core *core, enum seal_step step, uint64_t at_us, members_done_fn *done,
               uint64_t handle);
/* Like seal_send(), but a fence is preceded by its audit: see audit_covers(). */
void seal_round(struct core *core, enum seal_step step, uint64_t at_us, members_done_fn *done,
                uint64_t handle);
struct seal_outcome seal_evaluate(struct core *core, const struct rpc_answer *answers,
                                  size_t count);
const char *seal_member_name(const struct core *core, node_id id);
/* Returns true if, in every partition, the replicas outside `nodes` are too few to choose a put. */
bool seal_blocks_every_quorum(const struct core *core, const node_id *nodes, size_t count);

/* ---- barrier.c, barrier_serve.c: making a sealed snapshot durable ---- */

/* `failure` is NULL if the snapshot is durable. */
typedef void barrier_done_fn(struct core *core, uint64_t at_us, const struct obstacle *failure);

void barriers_init(struct pool *barriers);
void barriers_free(struct pool *barriers);
/* Makes the contents of the sealed snapshot `at_us` as durable as an fsync would. Calls `done`
 * once, within SYNC_TIMEOUT_MS and a few seconds, and never before it returns. */
void barrier_begin(struct core *core, uint64_t at_us, barrier_done_fn *done);
/* Returns the nodes that may have acknowledged a recent write: those of the live layouts, and
 * former ones that are still running. The caller frees the array. */
node_id *barrier_members(const struct core *core, size_t *ret_count);
/* Answers a Barrier request, and frees `call`. */
void barrier_answer(struct core *core, struct history_call *call, enum toystore_status status,
                    struct obstacle obstacle);

/* ---- requests of clients ---- */

struct history_call {
    pool_handle handle;
    ask_done_fn *done;
    uint64_t done_handle;
    struct rpc_origin origin; /* of a Seal or Report request */
    struct arena arena;
    struct toystore_request request; /* of a read; a copy */
    struct timer timer;
    uint64_t time_us, at_us;    /* the snapshot */
    uint64_t forgets;           /* of a read: changes with each --forget */
    uint64_t wait_until_us;     /* of a read: how long it waits for a minute to be sealed */
    struct call_result *result; /* of a read: waits for the check of the settings */
    pool_handle hold;
    struct journal_mark mark; /* of a Barrier request */
    struct list link;         /* in struct verify */
};

/* Allocates the state of a client's request. If too many are in progress, returns NULL, and `done`,
 * unless it is NULL, gets BUSY. */
struct history_call *history_call_new(struct core *core, ask_done_fn *done, uint64_t handle);
/* Returns a new call that answers to the origin of `request`. If too many calls are in progress, it
 * fails the request with BUSY, and returns NULL. */
struct history_call *history_call_accept(struct core *core, const struct rpc_request *request);
struct history_call *history_call_find(struct core *core, uint64_t handle);
void history_call_free(struct core *core, struct history_call *call);
/* Answers the call with `result` and frees it. The next two functions do the same with an error or
 * with a value. */
void history_call_answer(struct core *core, struct history_call *call,
                         const struct toystore_result *result);
void history_call_fail(struct core *core, struct history_call *call, enum toystore_status status,
                       const char *message);
void history_call_value(struct core *core, struct history_call *call, struct slice value);
#define SETTINGS_UNREAD "too few replicas of the snapshot settings answered"

void snapshot_read(struct core *core, struct history_call *call,
                   const struct toystore_request *request);

/* ---- take.c, deferred.c ---- */

struct takes {
    struct list queue;
    void (*on_published)(struct core *core); /* see deferred_publish_all() */
};

void take_snapshot(struct core *core, struct history_call *call, struct slice name, uint64_t conn);
void takes_free(struct takes *takes);
/* Has all live members publish their deferred changes. Calls `done` once, never before it returns,
 * also if a member does not answer. One call may run at a time. */
void deferred_publish_all(struct core *core, void (*done)(struct core *core));

/* ---- holds.c ---- */

struct local_hold {
    pool_handle handle;
    uint64_t conn, at_us; /* at_us 0: its snapshot is not known yet */
    uint64_t time_us;     /* by which it was asked for; 0: it came with its snapshot */
    bool outlasts_names;  /* it is stored although the snapshot is named */
    enum history_refusal refusal;
};

struct holds {
    struct pool local;
    bool syncing;
};

void holds_add(struct core *core, struct history_call *call, uint64_t conn, bool outlasts_names);
void holds_remove(struct core *core, struct history_call *call, uint64_t conn);
/* Renews this node's holds in the settings, and removes those that have ended. */
void holds_tick(struct core *core);

/* ---- the duties of a storage node ---- */

struct keeper {
    bool busy;
    uint64_t next_us;   /* monotonic: no attempt begins earlier */
    uint64_t second_us; /* the awaited second that is being sealed; 0: a minute is */
    uint32_t layout;    /* the newest when all nodes were asked to read the settings */
    struct history_clocks clocks;
    struct stoppage stoppage; /* of the last attempt, while a minute waits to be sealed */
};
void keeper_tick(struct core *core);
bool keeper_is_first(const struct core *core);

struct overdue {
    uint64_t last_time_us, step_us; /* of the settings that `due_us` follows from; step 0: none */
    uint64_t due_us, checked_us;    /* monotonic; 0 before the first check */
    bool is_overdue;
};
void overdue_tick(struct core *core);
/* Returns what this node has last observed to stop a minute from being listed. */
struct stoppage overdue_stoppage(const struct core *core);

struct space {
    bool busy;
    uint64_t next_us;                        /* monotonic, like the other times */
    struct pool_space reported[SPACE_POOLS]; /* by the body store */
    bool metadata_takes_bodies;
    bool has_absent_disk;
    struct shortage {
        uint64_t since_us; /* 0: the pool has free space */
        size_t spared;     /* automatic snapshots that a brief shortage leaves */
    } shortages[SPACE_POOLS];
    struct last_survey {
        uint64_t ended_us, took_us;
        bool is_partial;
        enum {
            SURVEY_UNDECIDED,
            SURVEY_USED,   /* snapshots were expired for space */
            SURVEY_IN_VAIN /* they take too little of the short pools */
        } outcome;
        uint64_t counted_bytes; /* SURVEY_IN_VAIN: what the counters had promised */
    } last_survey;
    uint64_t expiring; /* by the update under way, for lack of space */
    uint64_t limiting; /* snapshots that the running update expires for the limit */
};
void space_tick(struct core *core);
bool space_is_short(const struct core *core);
/* Estimates the bytes that all nodes together keep for snapshots, without replication, if this node
 * keeps `own_bytes`. */
uint64_t space_cluster_bytes(const struct core *core, uint64_t own_bytes);
/* Returns the bytes that this node keeps for the snapshots in `settings`. */
uint64_t space_kept_bytes(const struct core *core, const struct history_settings *settings);

struct purge {
    enum { PURGE_IDLE, PURGE_SWEEPING, PURGE_COMPACTING } state;
    uint64_t serial, done_serial; /* of history_settings.forget_serial */
    uint64_t next_us;             /* monotonic */
    char remains[300];
};
void purge_tick(struct core *core);

struct gaps {
    bool busy;
    uint64_t found_us; /* the last snapshot in which a read has found a gap */
    /* Whether all snapshots are to be marked: see history_doubt_snapshots(). */
    enum { DOUBT_NONE, DOUBT_DUE, DOUBT_MARKING } doubt;
    uint64_t loss_id, loss_count; /* of the last pending loss that has caused that */
};
#define META_HISTORY_DOUBT "history-doubt" /* present unless DOUBT_NONE */
void gaps_tick(struct core *core);
/* Calls history_doubt_snapshots() for each new pending loss that names no keys. */
void gaps_watch_losses(struct core *core);
void gaps_on_read(struct core *core, uint64_t at_us, struct slice key);

struct history {
    struct timer tick;
    uint64_t sweep_us; /* monotonic: when the next sweep is due */
    bool in_layout;
    struct pool calls;
    struct settings_cache cache;
    struct settings_updates updates;
    struct audit *audit;
    struct gaps gaps;
    struct takes takes;
    struct pool barriers;
    struct verify verify;
    struct holds holds;
    struct keeper keeper;
    struct overdue overdue;
    struct space space;
    struct purge purge;
};

/* Schedules the module's periodic work to run at once, as when new settings have been read or a
 * time is due. */
void history_wake(struct core *core);

#endif
