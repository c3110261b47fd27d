/* state: what all rooms of the core share: the node as it stands, and what a room tells those above
 * it. Each room keeps its own part behind a pointer. */
#ifndef TOYSTORE_CORE_STATE_H
#define TOYSTORE_CORE_STATE_H

#include "base/heap.h"
#include "base/map.h"
#include "base/pool.h"
#include "core/state/disk.h"
#include "core/state/limits.h"
#include "core/state/member.h"
#include "core/state/pace.h"
#include "core/state/snapshot_clock.h"
#include "core/state/timer.h"

struct rpc_greeting;
struct rpc_request;

/* Why a session is retired. A silent process may only be asleep, and gets time to return. One that
 * has ended cleanly (core/retire/clean_session_end.h) causes no sweep. */
enum session_end { SESSION_SILENT, SESSION_ENDED, SESSION_CLEAN };

/* What a room tells those above it, which it does not know: module_setup.c says who hears it. */
struct core_hooks {
    /* A member's request, new or parked: to the handler of its method. */
    void (*request)(struct core *core, const struct rpc_request *request);
    /* Gossip says something new of a member. */
    void (*member)(struct core *core, enum toystore_event_type type, const struct member *member);
    /* A member has answered this storage node's Hello with its clocks: see swim_clock_greeted(). */
    void (*greeted)(struct core *core, node_id id, uint64_t wall_us, uint64_t cluster_us);
    /* The history in a Hello: see core/view/abandoned_history_peers.h. */
    void (*describe_lineage)(const struct core *core, node_id receiver, struct buf *out);
    bool (*hear_lineage)(struct core *core, const struct rpc_greeting *greeting);
    bool (*keeps_out)(const struct core *core, node_id id);
    void (*hear_removed)(struct core *core, const struct rpc_greeting *greeting);
    /* A peer that stays out knows of later writes: see move_record_unmerged_loss(). */
    void (*unmerged)(struct core *core, const char *peer, struct batch *batch);
    /* Returns true if a retired range of days contains the session. */
    bool (*covers_session)(const struct core *core, const struct session *session);
    /* After `member`: it was dead or unknown, or has restarted, and so may lack any write. */
    void (*returned)(struct core *core, node_id id);
    /* A process has ended: nobody goes on under its session. `name`: of its member. */
    void (*session_over)(struct core *core, const struct session *session, const char *name,
                         enum session_end end);
    /* A member will never come back: nobody waits for it; that is being noted; some were. */
    void (*gone)(struct core *core, node_id id);
    void (*gone_noted)(struct core *core, node_id id);
    void (*fewer)(struct core *core);
    /* core->self has changed: it is told. */
    void (*self_changed)(struct core *core);
    /* Q is known. */
    void (*partitions)(struct core *core, uint32_t count);
    /* Some hash trees have become known. */
    void (*trees_rebuilt)(struct core *core);
    /* See view_changed. */
    void (*view_changed)(struct core *core);
    /* Tombstones of the partition that are older than this era were collected. */
    void (*collected)(struct core *core, uint32_t partition, struct era era);
    /* The stored copy of the key was found damaged. */
    void (*damaged)(struct core *core, struct slice key);
    /* The copy was corrupt, and no replica has the key: its data is lost. */
    void (*lost)(struct core *core, struct slice key);
    /* A snapshot lacks its version of the key. */
    void (*gap)(struct core *core, struct slice key);
    /* A commit has listed a body as missing. If `key` is not empty, an fsync waits for that one. */
    void (*body_wanted)(struct core *core, struct slice key);
    /* The data directory was set back: see move_set_back(). */
    void (*outdated)(struct core *core, uint32_t layout, struct resume resume);
    /* This storage node, or another, has served from such a directory: see move_on_fork(). */
    void (*forked)(struct core *core, node_id node);
    /* A merge of two histories cannot keep both versions of the key, or the key is a location
     * record that differs between them: see core/merge/merge_tasks.h. */
    void (*displaced)(struct core *core, struct slice key, const struct version *winner,
                      const struct version *loser);
    void (*relocated)(struct core *core, struct slice key);
    /* Such a merge is about to discard a version of the key: see displaced_add(). */
    void (*discarded)(struct core *core, struct slice key);
    /* Data is about to be committed or fsynced: see progress_on_write(). */
    struct resume (*writes)(struct core *core, bool durable, struct resume resume);
    /* This node's counter of writes has advanced (core/members/rollback_detection.h). */
    void (*advanced)(struct core *core);
    /* A request that concerns snapshots: see history_ask(). */
    void (*snapshot)(struct core *core, const struct toystore_request *request, uint64_t conn,
                     void (*done)(struct core *core, uint64_t handle,
                                  const struct toystore_result *result),
                     uint64_t handle);
    /* A get of the record of losses: see losses_read(). */
    void (*read_losses)(struct core *core, const struct toystore_request *request,
                        void (*done)(struct core *core, uint64_t handle,
                                     const struct toystore_result *result),
                        uint64_t handle);
    /* Ends this node's own delegation of the directory at `key`. Returns true if it has one. */
    bool (*end_delegation)(struct core *core, struct slice key);
    /* See delegate_has_backlog(). */
    bool (*has_backlog)(const struct core *core);
    /* Counts the partitions that a requested repair has yet to compare with replicas that answer.
     */
    uint32_t (*uncompared)(struct core *core);
};

/* Protocol versions; what is let in and agreed on never goes back
 * (core/members/protocol_version.h). */
struct protocol {
    uint32_t speaks;        /* the highest */
    uint32_t lets_in;       /* who speaks less is refused */
    uint32_t lets_in_noted; /* the same on the disk */
    uint32_t agreed;        /* the one that holds for the whole cluster; on the disk */
    uint32_t agreed_coming; /* on its way there */
    bool noting;
    struct timer again;
};

/* See core/members/quorum_setting.h. */
struct quorum_setting {
    uint64_t revision, stored_revision;
    struct timer again;
};

enum outbox_id { OUTBOX_LOSSES, OUTBOX_ADMIN_LOG, OUTBOX_COUNT };

struct core {
    const struct core_hooks *hooks;
    struct core_config config;
    uint64_t now_us;
    int64_t wall_us;
    int64_t clock_off_us; /* so far the cluster's clock stands ahead of this node's */
    uint64_t hybrid_us;   /* highest op time given or told */
    /* From this time on, it knows the cluster's time; 0 until it has heard a storage node's clock. */
    uint64_t clock_learned_us;
    struct snapshot_clock snapshot_clock;
    struct retention retention; /* from the history settings (core/history/cluster_snapshots.h) */
    struct prng prng;
    struct actions *out; /* valid inside core_start and core_step */
    struct heap timers;
    uint64_t stepped_us;     /* the last step */
    uint64_t timers_from_us; /* none fires before */
    bool hears;              /* that is still to come */

    node_id id;
    struct session session;
    uint64_t sequence;    /* of the last op of this session */
    bool session_stored;  /* chunks, and the disk knows (session.c) */
    struct session *past; /* earlier ones that have stored chunks, and wait to be retired */
    size_t past_count;
    struct member self;            /* what gossip says of this node */
    struct condition condition;    /* what its datagrams say */
    uint32_t partitions, replicas; /* of the newest layout, for Hello; 0: in no cluster yet */
    bool started, ready, stopping; /* stopping: EVENT_LEAVE came, nothing new is taken */
    bool stopped;                  /* ACTION_STOP was given */
    bool greets;                   /* the start is durable, so Hello is served; before `started` */
    uint64_t *nonces;              /* of this directory's starts, newest first */
    size_t nonce_count;
    /* This start may have lost accepts and promises (protocol/recovery.md#lost-state). */
    bool forgot;
    bool has_user_writes;   /* this process has committed a name, a directory or a file record */
    bool has_failed_commit; /* memory may no longer match the store, so no summary is stored */
    bool clean_marked;      /* the directory is marked clean: no commit any more */
    size_t calls_open;      /* EVENT_CALLs not yet answered */
    struct timer leave_timer;
    struct list disk_answers; /* see disk.c */
    struct list works;        /* see large_value_computation.c */
    uint64_t changed_us;      /* see timer_set_poll() */
    struct boot *boot;        /* while the disk is read at the start, then NULL */

    struct pacer pacer;
    struct protocol protocol;
    struct quorum_setting quorum_setting;
    struct members *members;
    struct progress_state *progress;
    struct rpc *rpc;
    struct swim *swim;
    struct views *views;
    struct lineage *lineage;
    struct forks *forks;
    struct displaced *displaced;
    struct merge_tasks *merge_tasks;
    struct negotiation *negotiation;
    struct holders *holders;
    struct grants *grants;
    struct key_cache *memory;
    struct dir_cache *names;
    struct subscriptions *follows;
    struct name_logs *name_logs;
    struct replica *replica;
    struct trees *trees;
    struct syncs *syncs;
    struct coord *coord;
    struct asks *asks;
    struct load *load;
    struct outbox *outboxes[OUTBOX_COUNT]; /* owned by the next two */
    struct losses *losses;
    struct admin_log *admin_log;
    struct hints *hints;
    struct entropy *entropy;
    struct lead *lead;
    struct move *move;
    struct graves *graves;
    struct retained *retained;
    struct audited *audited;
    struct unsettled *unsettled;
    struct filler *filler;
    struct orphans *orphans;
    struct chunk_use *chunk_uses;
    struct convert *convert;
    struct body_status *body_status;
    struct survey_serves *survey_serves;
    struct collect *collect;
    struct reports *reports;
    struct retire *retire;
    struct history *history;
    struct sum_serves *sum_serves;
    struct counters *counters;
    struct checker *checker;
    struct delegations *delegations;
};

/* Appends a zeroed action. Fill it in before the next call, which may move it. */
struct action *core_act(struct core *core, enum action_type type);

#define CORE_GONE_MESSAGE                                                                          \
    "this member was removed from its cluster for good. Keep its data directory, which may have "  \
    "the only copy of some writes; to join as a new member, start with another, empty one"

enum { LOG_ERROR, LOG_WARNING, LOG_INFO, LOG_DEBUG };
__attribute__((format(printf, 3, 4))) void core_log(struct core *core, int level,
                                                    const char *format, ...);
__attribute__((format(printf, 3, 4))) void core_stop(struct core *core, int status,
                                                     const char *format, ...);

/* boot.c: reads the disk, settles who this node is, then starts everything. */
void boot_begin(struct core *core);
void boot_free(struct core *core);
/* EVENT_LEAVE's last act: the directory is clean, then ACTION_STOP. */
void boot_mark_clean(struct core *core);

/* result.c: copies for those outside. member_public borrows its strings from the member. */
struct call_result *result_copy(const struct toystore_result *result);
struct toystore_member member_public(const struct member *member);

/* What core_step runs until nothing is left; false: nothing was due. */
bool timers_run_one(struct core *core);
bool disk_run_one(struct core *core);
void disk_free(struct core *core);
/* This node is in a cluster, knows its layout and can coordinate: ACTION_READY once. */
void core_set_ready(struct core *core);

/* A time for a new op: the wall clock, but above all that was told (at most 5 s ahead). */
enum { HYBRID_AHEAD_US_MAX = 5000000 };
uint64_t core_hybrid_us(struct core *core);
/* The time of the cluster: the median of its storing members' clocks. */
uint64_t core_cluster_us(const struct core *core);
void core_hybrid_told(struct core *core, uint64_t time_us);

#endif
