/* cluster_snapshots_priv: types and functions shared by the files of the snapshot module. */
#ifndef TOYSTORE_CORE_HISTORY_CLUSTER_SNAPSHOTS_PRIV_H
#define TOYSTORE_CORE_HISTORY_CLUSTER_SNAPSHOTS_PRIV_H

#include "core/ask/ask.h"
#include "core/coord/coord_priv.h"
#include "core/history/snapshot_audit.h"
#include "core/history/cluster_snapshots.h"
#include "core/history/snapshot_delay_cause.h"
#include "core/history/snapshot_durability_check.h"
#include "core/members/protocol_version.h"
#include "rules/snapshot_settings_edit.h"

#define SECOND_US 1000000ull

#define META_HISTORY_AGED   "history"
#define META_HISTORY_FOUNDS "history_founds"
#define META_HISTORY_PURGED "history_purged"

/* ---- settings_cache.c: this node's copy of the settings ---- */

typedef void history_done_fn(struct core *core, uint64_t handle, enum toystore_status status);

/* The time of an upcoming snapshot, for which this node keeps versions although its settings do not
 * list it yet. */
struct confirmed_time {
    uint64_t at_us;
    /* Monotonic time at which this node drops the upcoming snapshot's time, unless puts up to that
     * time are refused (fenced) first. */
    uint64_t expires_us;
    /* Number of the last settings read begun before this node refused further puts up to `at_us`;
     * 0: it does not yet. */
    uint64_t fenced_at;
};

struct settings_cache {
    struct history_settings settings;
    struct toystore_op version; /* version of the cached settings; zero: the cluster has none */
    uint64_t reads;             /* number of reads of the settings that have begun */
    uint64_t loaded_by; /* number of the read that returned `settings`, from 1; 0: none yet */
    /* Monotonic start times of the last read, and of the read that returned `settings`. */
    uint64_t asked_us, loaded_asked_us;
    uint64_t joined_at; /* number of settings reads begun when this node last entered a layout */
    /* Monotonic time until which this node may trust the setting "history is off"; 0: it does not
     * rely on that setting. */
    uint64_t off_until_us;
    uint64_t asked_clock_us; /* logical clock value that the last read sent to the replicas */
    /* Logical time after which this node keeps the versions of every full second, because each may
     * be a snapshot that `settings` lack; see struct retention. */
    uint64_t horizon_us;
    /* True if the last settings read advanced the logical clock first, to move `horizon_us`
     * ahead. */
    bool asked_for_horizon;
    bool reading;
    enum toystore_status status; /* outcome of the last read of the settings */
    /* True if this node created the cluster, and has yet to write the first settings. */
    bool founds;
    struct list waiting, next;
    struct confirmed_time confirmed[RETENTION_CONFIRMED_MAX];
    size_t confirmed_count;
    /* Clock for snapshot expiry, which follows a forward jump only slowly, and its last stored
     * value. */
    uint64_t aged_us, aged_stored_us;
};

void settings_cache_init(struct settings_cache *cache);
void settings_cache_free(struct settings_cache *cache);
/* Rereads the history settings into the cache, by a quorum read that begins after this call. Then
 * calls `done`, which may be NULL. */
void settings_refresh(struct core *core, history_done_fn *done, uint64_t handle);
/* Returns the settings as last read, with their snapshots; NULL if they have never been read. */
const struct history_settings *settings_current(struct core *core);
/* Returns true if no member has reported newer snapshot settings than the cached ones. */
bool settings_are_newest(const struct core *core);
/* Returns true if the horizon, the time after which the versions of every second are kept, should
 * stay ahead of the clock, because this node has recent writes that may be replaced soon. Older
 * versions are kept for a minute's snapshot anyway. */
bool settings_need_horizon(const struct core *core);
/* Rebuilds core->retention, which decides which old versions are kept, from the cached settings. */
void settings_plan(struct core *core);
/* Recomputes which old versions are kept when a time that this relies on has passed. At the first
 * write after a pause, also renews the horizon, the time after which the versions of every second
 * are kept. */
void settings_on_step(struct core *core);
/* Stores `settings`, on the condition that the stored version is still the cached one. */
void settings_put(struct core *core, const struct history_settings *settings, ask_done_fn *done,
                  uint64_t handle);

/* ---- settings_update.c ---- */

/* Edits the snapshot settings in place, or returns false to leave them unchanged. It is called
 * again after a conflict. */
typedef bool settings_edit_fn(struct core *core, uint64_t handle,
                              struct history_settings *settings);

struct settings_updates {
    struct list queue;
    struct timer pause;
    struct history_settings draft;
};

/* Reads, edits and writes the settings, one update at a time, then reads them again and notifies
 * the storage nodes. `done` gets OK also if the edit changed nothing. */
void settings_update(struct core *core, settings_edit_fn *edit, history_done_fn *done,
                     uint64_t handle);
void settings_updates_free(struct settings_updates *updates);

/* ---- snapshot_sealing_rpc.c: the steps that go to all storage nodes ---- */

struct seal_outcome {
    size_t asked, done; /* numbers of nodes that were asked, and that answered OK */
    /* Number of nodes that refused an upcoming snapshot's time (SEAL_CONFIRM) as too late. */
    size_t too_late;
    struct obstacle absent; /* a node that gave no usable answer, and why; member 0: none */
    /* Reason why puts up to the snapshot time are still possible (`fenced` is false). */
    struct obstacle unfenced;
    node_id clock_ahead; /* a node whose wall clock is over 5 s ahead of the cluster's, or 0 */
    uint64_t highest_us; /* highest logical timestamp in the replies */
    uint32_t layout;     /* newest layout number in the replies */
    /* True if no further put can enter the snapshot: every write quorum includes a node that
     * answered OK, and no sloppy put is undelivered. */
    bool fenced;
};

/* Returns the storage nodes of the live layouts, at least one. The caller frees the array. */
node_id *seal_members(struct core *core, bool reachable, size_t *ret_count);
void seal_send(struct core *core, enum seal_step step, uint64_t at_us, members_done_fn *done,
               uint64_t handle);
/* Sends one `step` of taking the snapshot at `at_us` to all storage nodes, like seal_send(). Before
 * a step that closes the snapshot to puts (a fence), has the replicas agree on its contents, unless
 * audit_covers() it already. */
void seal_round(struct core *core, enum seal_step step, uint64_t at_us, members_done_fn *done,
                uint64_t handle);
struct seal_outcome seal_evaluate(struct core *core, const struct rpc_answer *answers,
                                  size_t count);
const char *seal_member_name(const struct core *core, node_id id);
/* Returns true if, in every partition, the replicas outside `nodes` are too few to choose a put. */
bool seal_blocks_every_quorum(const struct core *core, const node_id *nodes, size_t count);

/* ---- durability_barrier.c, durability_barrier_serve.c: making a sealed snapshot durable ---- */

/* Receives the result of barrier_begin(). `failure` is NULL if the snapshot is durable. */
typedef void barrier_done_fn(struct core *core, uint64_t at_us, const struct obstacle *failure);

void barriers_init(struct pool *barriers);
void barriers_free(struct pool *barriers);
/* Makes the contents of the snapshot `at_us`, which can no longer change, as durable as an fsync
 * would. Calls `done` once, within SYNC_TIMEOUT_MS and a few seconds, and never before it
 * returns. */
void barrier_begin(struct core *core, uint64_t at_us, barrier_done_fn *done);
/* Returns the nodes that may have acknowledged a recent write: those of the live layouts, and
 * former ones that are still running. The caller frees the array. */
node_id *barrier_members(const struct core *core, size_t *ret_count);
/* Answers a Barrier request (which makes a snapshot durable) with `status`, and frees `call`. */
void barrier_answer(struct core *core, struct history_call *call, enum toystore_status status,
                    struct obstacle obstacle);

/* ---- requests of clients ---- */

struct history_call {
    pool_handle handle;
    ask_done_fn *done;
    uint64_t done_handle;
    struct rpc_origin origin; /* sender of the RPC request, if the call serves one */
    struct arena arena;
    struct toystore_request request; /* for a snapshot read, a copy of the get or list request */
    struct timer timer;
    uint64_t time_us, at_us; /* the snapshot's time as the user names it, and its logical time */
    uint64_t forgets; /* for a read, a counter of `history --forget` runs when the read began */
    /* Until when a read waits for its snapshot to become final, or a Seal request for the Paxos
     * rounds of sloppy puts. */
    uint64_t wait_until_us;
    /* A read's result, held back until the settings have been rechecked. */
    struct call_result *result;
    pool_handle hold;
    /* For a Barrier request, the position in the journal of recent writes up to which they must be
     * durable. */
    struct journal_mark mark;
    /* Link in a list of Barrier requests that await verification (struct verify). */
    struct list link;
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

/* ---- snapshot_creation.c, deferred_change_flush.c ---- */

struct takes {
    struct list queue;
    /* Called once the members have written their deferred changes (deferred_publish_all()). */
    void (*on_published)(struct core *core);
};

void take_snapshot(struct core *core, struct history_call *call, struct slice name, uint64_t conn);
void takes_free(struct takes *takes);
/* Asks all live members to write their deferred changes, such as directory times, to the replicas.
 * Calls `done` once, never before it returns, also if a member does not answer. One call may run at
 * a time. */
void deferred_publish_all(struct core *core, void (*done)(struct core *core));

/* ---- snapshot_holds.c ---- */

struct local_hold {
    pool_handle handle;
    /* Holder's connection (0: this process), and the snapshot's logical time (0: not known yet). */
    uint64_t conn, at_us;
    /* Time of the snapshot that the client asked to keep from expiring; 0: the hold was created
     * together with the snapshot. */
    uint64_t time_us;
    /* True to store this hold against expiry even if the snapshot is named, and so is kept
     * anyway. */
    bool outlasts_names;
    enum history_refusal refusal;
};

struct holds {
    struct pool local;
    bool syncing;
};

void holds_add(struct core *core, struct history_call *call, uint64_t conn, bool outlasts_names);
void holds_remove(struct core *core, struct history_call *call, uint64_t conn);
/* Renews this node's holds, which keep snapshots from expiring, in the settings, and removes those
 * that have ended. */
void holds_tick(struct core *core);

/* ---- the duties of a storage node ---- */

struct keeper {
    bool busy;
    /* Earliest monotonic time for the next attempt to finalize (seal) a snapshot. */
    uint64_t next_us;
    /* Time of the requested snapshot that is being finalized (sealed); 0: it is an automatic
     * one. */
    uint64_t second_us;
    uint32_t layout; /* newest layout number when all nodes were asked to read the settings */
    struct history_clocks clocks;
    /* Why the last attempt to take the automatic snapshot that is due has failed. */
    struct stoppage stoppage;
};
void keeper_tick(struct core *core);
bool keeper_is_first(const struct core *core);

struct overdue {
    /* Last snapshot time and snapshot interval from which `due_us` was computed; step 0: no
     * automatic snapshots. */
    uint64_t last_time_us, step_us;
    /* Monotonic times at which the next snapshot is overdue, and of the last check; 0 before the
     * first check. */
    uint64_t due_us, checked_us;
    bool is_overdue;
};
void overdue_tick(struct core *core);
/* Returns the reason that this node last observed for an automatic snapshot not being listed. */
struct stoppage overdue_stoppage(const struct core *core);

struct space {
    bool busy;
    uint64_t next_us; /* monotonic time of the next check of the free space */
    /* Disk space of each pool, as the body store last reported it. */
    struct pool_space reported[SPACE_POOLS];
    bool metadata_takes_bodies;
    bool has_absent_disk;
    struct shortage {
        /* Monotonic time since which the pool has been short of space; 0: it is not. */
        uint64_t since_us;
        size_t spared; /* number of automatic snapshots that a brief shortage does not expire */
    } shortages[SPACE_POOLS];
    struct last_survey {
        uint64_t ended_us, took_us;
        bool is_partial;
        enum {
            SURVEY_UNDECIDED,
            SURVEY_USED,   /* the survey led to snapshots being expired for space */
            SURVEY_IN_VAIN /* expiring snapshots would free too little in the full pools */
        } outcome;
        /* Bytes counted as kept for snapshots when a measurement found expiry useless
         * (SURVEY_IN_VAIN). */
        uint64_t counted_bytes;
    } last_survey;
    uint64_t expiring; /* snapshots that the running settings update expires for lack of space */
    /* Number of snapshots that the running settings update expires to meet the limit on their
     * space. */
    uint64_t limiting;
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
    /* Numbers (history_settings.forget_serial) of the `history --forget` being applied to this
     * node's disk, and of the last completed one. */
    uint64_t serial, done_serial;
    uint64_t next_us; /* earliest monotonic time for a retry */
    char remains[300];
};
void purge_tick(struct core *core);

struct gaps {
    bool busy;
    uint64_t found_us; /* time of the last snapshot in which a read found a version missing */
    /* Progress of marking all snapshots as incomplete; see history_doubt_snapshots(). */
    enum { DOUBT_NONE, DOUBT_DUE, DOUBT_MARKING } doubt;
    /* Id and count of the last pending data loss for which all snapshots were marked as
     * incomplete. */
    uint64_t loss_id, loss_count;
};
#define META_HISTORY_DOUBT "history-doubt" /* stored while snapshots are yet to be marked */
void gaps_tick(struct core *core);
/* Marks all snapshots as incomplete (history_doubt_snapshots()) if there is a new pending data loss
 * of unknown keys. */
void gaps_watch_losses(struct core *core);
void gaps_on_read(struct core *core, uint64_t at_us, struct slice key);

struct history {
    struct timer tick;
    uint64_t sweep_us; /* monotonic time at which the next sweep of old versions is due */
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
