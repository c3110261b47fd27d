/* event: what goes into a core and what comes out of it: events, actions, and its configuration. */
#ifndef TOYSTORE_CORE_EVENT_H
#define TOYSTORE_CORE_EVENT_H

#include <toystore/toystore.h>

#include "base/buf.h"
#include "base/fifo.h"
#include "base/list.h"
#include "base/prng.h"
#include "core/state/chunk_body_types.h"
#include "rules/layout.h"
#include "wire/types.h"

struct core;
struct core_event;
struct scratch_job;
struct work;

#define CONN_INBOUND (1ull << 63)

enum { HOST_SIZE_MAX = 64, NAME_SIZE_MAX = 64 };

/* A numeric IPv4 or IPv6 address and a port. */
struct address {
    char host[HOST_SIZE_MAX];
    uint16_t port;
};

static inline bool address_equal(const struct address *a, const struct address *b)
{
    return a->port == b->port && strcmp(a->host, b->host) == 0;
}

/* Where a storage or resolver result goes back to; the driver hands it back unseen. */
struct resume {
    void (*fn)(struct core *core, const struct core_event *event, struct resume resume);
    uint64_t handle;
    uint64_t index;
};

/* ---- events ---- */

enum event_type {
    EVENT_TICK,      /* time has passed */
    EVENT_OPENED,    /* conn: outbound is connected, or a new inbound */
    EVENT_CLOSED,    /* conn: closed by the peer, failed to connect, or broke; never after
                        ACTION_CLOSE. status -EACCES: the peer has another secret; -EPROTO: it
                        closed instead of showing one; else 0 */
    EVENT_FRAME,     /* conn, bytes */
    EVENT_DATAGRAM,  /* from, bytes */
    EVENT_RESOLVED,  /* resume, status (0 or negative errno), from, more: another address follows */
    EVENT_LOADED,    /* resume, status (0, -ENOENT, -EUCLEAN, -EIO), bytes */
    EVENT_COMMITTED, /* resume, status (0, -ENOSPC, -EIO, -ESHUTDOWN: this node stops) */
    EVENT_SCANNED,   /* resume, status, pairs, more, bytes: see disk_scan_bounded() */
    EVENT_ROOM, /* resume (or none: unasked), status, room_size, room_free, damaged, names_missing,
                   aside, bodies */
    EVENT_PURGED,      /* resume, status, aside: see disk_purge() */
    EVENT_BODY,        /* resume, status, bytes or ticket: see chunk_body_store.h */
    EVENT_FILE_RESULT, /* resume, result: answers ACTION_FILE_REQUEST; resume: ACTION_PUBLISH */
    EVENT_WORKED,      /* work: answers ACTION_WORK */
    EVENT_SCRATCH,     /* resume, more: the job makes progress; else it has ended */
    EVENT_INDEX_RESET, /* TOYSTORE_LISTING was dropped, or only its main range was refilled */
    EVENT_CALL,        /* call, request: from the embedding API */
    EVENT_CHANGE,      /* call, change: answered like EVENT_CALL, once the wish is durable */
    EVENT_LEAVE        /* end well: nothing new is taken, calls under way are answered, the others
                          are told, the directory is marked clean, then ACTION_STOP with status 0 */
};

/* What is to change in the layout: messages.def, change_request. */
struct core_change {
    struct slice what, member;
    bool force, accept_loss;
};

struct scan_pair {
    struct slice key, value;
};

struct core_event {
    enum event_type type;
    uint64_t now_us; /* monotonic, never goes back */
    int64_t wall_us; /* the wall clock; may jump */
    uint64_t conn;
    struct address from;
    bool client_only; /* OPENED: who calls has a client's certificate, and is never a member */
    const char *right;  /* OPENED: he may do this alone (rules/credential_access_scope.h); NULL: all
                           that clients may */
    struct blob *bytes; /* borrowed: the core takes a reference of its own if it keeps it */
    struct resume resume;
    int status;
    bool written; /* COMMITTED that failed: it stands in the store, but may not be durable */
    const struct scan_pair *pairs; /* borrowed */
    size_t pair_count;
    bool more;                     /* the scan ended at its limit */
    uint64_t room_size, room_free; /* bytes of the store's disk, and those still to be had */
    bool damaged;       /* ROOM: a part of the store cannot be read, and is repaired at a start */
    bool names_missing; /* ROOM: the listing was damaged, and is being made anew */
    const char *aside;  /* ROOM, PURGED: where repairs have kept old files, or NULL; borrowed */
    const struct body_report *bodies; /* ROOM; borrowed, may be NULL */
    uint64_t ticket;                  /* BODY: of a staged body */
    struct body_usage usage;          /* BODY: see body_measure() */
    struct work *work;
    uint64_t call;
    const struct toystore_request *request; /* borrowed */
    const struct toystore_result *result;   /* borrowed */
    const struct core_change *change;       /* borrowed */
};

/* ---- actions ---- */

enum action_type {
    ACTION_CONNECT,  /* conn, address (TCP) */
    ACTION_CLOSE,    /* conn */
    ACTION_SEND,     /* conn, head then body (either may be NULL): one frame */
    ACTION_DATAGRAM, /* address, body */
    ACTION_RESOLVE,  /* resume, text "HOST[:PORT]": an EVENT_RESOLVED for each address */
    ACTION_LOAD,     /* resume, space, key */
    ACTION_COMMIT,   /* resume, batch, durable */
    ACTION_SCAN,     /* resume, space, key <= k < end (empty: to the end), limit pairs at most */
    ACTION_ROOM,     /* resume: how much room the store's disk has */
    ACTION_PURGE,    /* resume, batch: only its keys count; see disk_purge() */
    ACTION_BODY,     /* resume, key, body_call: see chunk_body_store.h */
    ACTION_WORK,     /* work: to be run, on any thread; see large_value_computation.h */
    ACTION_SCRATCH,  /* conn: a temporary file; scratch_job, resume: see scratch_file_job.h */
    ACTION_REPLY,    /* call, result: answers EVENT_CALL or EVENT_CHANGE exactly once */
    ACTION_MEMBER,   /* member_event, member: for toystore_on_event */
    ACTION_UNNAMED,  /* file, key: a client has taken this name from a file in chunks */
    ACTION_FILE_REQUEST, /* resume, request: a simple put or delete that needs the file layer
                            (fs/vfs/rpc_put_delete.h) */
    ACTION_PUBLISH,      /* resume: publish the deferred changes
                            (fs/core/requests/flush_deferred_changes.h) */
    ACTION_REPORT_USAGE, /* resume: report the changes below quotas now (the same header) */
    ACTION_CHANGED, /* changed, in key: what somebody else did in a directory that is followed */
    ACTION_READY,   /* the node serves */
    ACTION_LOG,     /* level (0 error .. 3 debug), text */
    ACTION_STOP     /* status (0 after EVENT_LEAVE, else negative errno), text: the node must end
                       now, and says why; given once */
};

/* Decides whether a full disk may refuse a batch. */
enum batch_need {
    BATCH_ADDS,     /* new data: refused once only the reserve is left */
    BATCH_DECIDES,  /* new data that a witness accepts in place of a data replica: may use most of
                       the reserve, because a refusal would leave the put in doubt */
    BATCH_UNBLOCKS, /* takes space, but deletions depend on it: may use the reserve, and half of
                       the reserve file */
    BATCH_REWRITES, /* replaces one record by one with the same payload or less, as a deletion does
                       that keeps the old value for a snapshot: never refused for its size */
    BATCH_OPTIONAL, /* background work that can wait: never uses the reserve, however small it is */
    BATCH_ESSENTIAL /* cluster settings, without which no space can be freed: never refused */
};

/* Writes that are made together or not at all. Filled with batch_put and batch_remove. */
struct batch {
    struct batch_write *writes;
    size_t count, capacity;
    enum batch_need need;
    bool creates_file; /* as BATCH_ADDS, it is then refused even if it is tiny */
    struct body_change body;
};

struct batch_write {
    enum toystore_space space;
    bool remove;
    struct blob *key, *value; /* owned; value NULL when removing */
    /* The end of a large value, which is not copied for it, and what it lies in, a reference. Only
     * for a driver that said takes_parts. */
    struct slice rest;
    struct blob *rest_in;
};

void batch_put(struct batch *batch, enum toystore_space space, struct slice key,
               struct slice value);
void batch_put_blob(struct batch *batch, enum toystore_space space, struct slice key,
                    struct blob *value); /* takes the reference */
/* A value of two parts; takes the reference of the first. */
void batch_put_parts(struct batch *batch, enum toystore_space space, struct slice key,
                     struct blob *value, struct slice rest, struct blob *rest_in);
void batch_join_parts(struct batch_write *write); /* for a store that takes one piece */
void batch_remove(struct batch *batch, enum toystore_space space, struct slice key);
void batch_free(struct batch *batch); /* empty after */

struct action {
    enum action_type type;
    uint64_t conn;
    struct address address;
    struct blob *head, *body;
    struct resume resume;
    enum toystore_space space;
    struct blob *key, *end;
    size_t limit;
    struct batch batch;
    struct body_call body_call;
    struct work *work; /* borrowed until it is answered */
    struct scratch_job *scratch_job; /* likewise; NULL: delete the file */
    bool durable;
    bool keys_only; /* SCAN: the values are not needed */
    bool may_stop;  /* SCAN: see disk_scan_bounded() */
    uint64_t call;
    struct call_result *result;
    const struct toystore_request *request; /* borrowed until it is answered */
    enum toystore_event_type member_event;
    struct member_copy *member;
    struct toystore_changed *changed;
    struct op_id file;
    int level, status;
    char *text;
};

/* A result with all that it points to, in one arena. */
struct call_result {
    struct toystore_result result;
    char message[160];
    struct arena arena;
};

struct member_copy {
    struct toystore_member member;
    char name[NAME_SIZE_MAX + 1], host[HOST_SIZE_MAX], zone[ZONE_SIZE_MAX + 1];
};

/* The actions that the driver has not taken yet. On a busy node, the queue may never be empty. */
struct actions {
    struct fifo queue; /* struct action */
};

bool actions_take(struct actions *actions, struct action *ret_action);
void action_free(struct action *action); /* drops what it owns; safe on what was moved out (NULL) */
void actions_free(struct actions *actions);

/* ---- what a core is told at its start ---- */

struct core_config {
    bool storing;
    /* A storage node without the bodies of file chunks (protocol/witnesses.md#roles). */
    bool witness;
    struct address rpc, gossip; /* where others find this node */
    char name[NAME_SIZE_MAX + 1], cluster_name[NAME_SIZE_MAX + 1], zone[ZONE_SIZE_MAX + 1];
    char release[NAME_SIZE_MAX + 1]; /* the version of the program, for reports */
    uint32_t weight;
    uint32_t replicas, write_quorum, read_quorum, partitions;
    bool write_quorum_given,
        read_quorum_given; /* then requests default to them, not to the cluster */
    bool replicas_given, partitions_given;
    bool strict_quorum;
    bool asks_always; /* answers nothing from memory */
    uint32_t handoff_interval_ms, probe_interval_ms;
    uint32_t collect_min; /* tombstones of a partition that are collected unasked; 0: as usual */
    char seeds[TOYSTORE_SEEDS_MAX][300]; /* "HOST[:PORT]", without this node itself */
    unsigned seed_count;
    uint32_t expect;  /* create a cluster once so many empty nodes answer; 0: only without seeds */
    char boot_id[40]; /* the kernel's, or whatever changes when unsynced writes may be gone */
    bool keeps_past;  /* a cluster that it founds does */
    bool on_disk;     /* the store has a disk of its own, that may run full */
    bool store_repaired;           /* the store was corrupt when it was opened */
    bool repair_was_lossless;      /* and its repair is known to have kept all fsynced data */
    const struct scan_pair *start; /* see core_start_keeps; borrowed, to the end of the start */
    size_t start_count;
    uint64_t random_seed; /* from the kernel's entropy; the simulator's from its seed */
    int log_level;
    bool takes_parts;         /* the driver: values of batches may come in two parts */
    uint32_t body_min;        /* a chunk's value of this size or more is a body; 0: BODY_SIZE_MIN */
    uint32_t relay_min;       /* for tests: a Transfer of this size is relayed; 0: RELAY_SIZE_MIN */
    uint32_t check_buffer_size; /* of each sorter of a check or a usage count; 0: the default */
    bool all_deltas;          /* sends a delta wherever one is possible, even if it saves nothing */
    bool all_trees_deep;      /* for tests: comparisons split even the smallest buckets */
    bool omits_all_deleted;   /* for tests: a listing page omits even a single tombstone */
    uint32_t slow_recount_ms; /* for tests: a recount or index build reads two rows at this interval */
    unsigned protocol; /* the highest protocol version to speak; 0: all that this build does */
};

/* A fresh op id of this process. */
struct op_id core_op_new(struct core *core);

#endif
