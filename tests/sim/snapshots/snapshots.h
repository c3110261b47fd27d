/* snapshots: the workload that checks snapshots (protocol/snapshots.md#definition).
 *
 * Writers change a few keys, readers read them in snapshots, and an administrator changes the
 * settings. An oracle built from the writers' acknowledgements says what each snapshot may contain.
 * The workload uses only requests and reports, and never looks into a core. */
#ifndef TOYSTORE_SIM_SNAPSHOTS_H
#define TOYSTORE_SIM_SNAPSHOTS_H

#include "sim/sim.h"

enum {
    SNAPSHOT_KEYS = 5,
    SNAPSHOT_WRITES_MAX = 2000,
    KNOWN_SNAPSHOTS_MAX = 400, /* that the oracle follows in one seed */
    SNAPSHOT_VALUE_MAX = 40000,
    SNAPSHOT_NAME_SIZE = 16,
    SNAPSHOT_WRITERS = 3,
    SNAPSHOT_READERS = 3,
    SNAPSHOT_ADMIN = SNAPSHOT_WRITERS + SNAPSHOT_READERS, /* its index */
    SNAPSHOT_ACTORS
};
#define SNAPSHOT_DIRECTORY "snap"
#define NEVER              UINT64_MAX

/* One put or delete. Its number is its index plus one; number 0 stands for an absent key. Times
 * named `tick` count the events of this workload, and so give their exact order. */
struct snapshot_write {
    unsigned key;
    size_t size;
    bool deletes;
    bool transient;     /* of a file that only complete snapshots show */
    bool refused;       /* certainly not applied */
    bool before_audits; /* begun under a protocol version before 6 */
    bool has_chunk, chunk_deleted;
    uint64_t chunk_sequence, clone_sequence; /* of the chunk's name, and of its clone's */
    uint64_t began_tick, began_us;
    uint64_t acked_tick;     /* NEVER: in doubt, or acknowledged without a quorum */
    uint64_t acked_clock_us; /* no clock of the cluster had shown a later time by then */
};

struct known_snapshot {
    uint64_t id,
        time_us;     /* after a clock was set back, a new one may have the time of an expired one */
    bool incomplete; /* it omits transient files */
    uint64_t requested_tick;       /* it has all writes acknowledged before; 0: automatic */
    uint64_t fixed_tick;           /* it has no write begun later */
    uint64_t read[SNAPSHOT_KEYS];  /* the write that a read returned; NEVER: no read yet */
    char name[SNAPSHOT_NAME_SIZE]; /* that nobody has tried to release; or empty */
    const struct sim_node *holder; /* NULL: not held */
    uint64_t holder_life;
};

struct actor;
typedef void actor_reply_fn(struct sim *sim, struct actor *actor,
                            const struct toystore_result *result);
typedef void actor_step_fn(struct sim *sim, struct actor *actor);

/* Runs one sequence of requests at a time, all through the same process. */
struct actor {
    struct sim_node *node;
    uint64_t life, calls;
    actor_reply_fn *on_reply; /* NULL: no request is open */
    actor_step_fn *next;      /* NULL: no step is scheduled; without either the actor is idle */

    uint64_t write;
    struct known_snapshot *snapshot;
    unsigned key;
    uint64_t cookie, listed[SNAPSHOT_KEYS];
};

struct snapshots {
    struct prng prng;
    uint64_t tick;
    bool stopped;
    struct actor actors[SNAPSHOT_ACTORS];
    struct snapshot_write writes[SNAPSHOT_WRITES_MAX];
    size_t write_count;
    struct known_snapshot known[KNOWN_SNAPSHOTS_MAX];
    size_t known_count;
    uint64_t present[SNAPSHOT_KEYS]; /* the write that each key has at the end; NEVER: unknown */
    bool verifying;                  /* the cluster is healthy: every read must succeed */
    struct admin *admin;
    size_t known_before; /* known_count when a power cut was last considered */
    bool power_was_cut;
};

/* ---- actors.c ---- */
uint64_t snapshots_between(struct sim *sim, uint64_t low, uint64_t high);
bool snapshots_chance(struct sim *sim, unsigned percent);
/* Returns an idle one of `count` actors from index `first` on, bound to a random node. Returns NULL
 * if all are busy or that node does not answer. */
struct actor *actor_begin(struct sim *sim, unsigned first, unsigned count);
/* Like actor_begin(), for an actor that is idle and a cluster in which some node answers. */
struct actor *actor_await(struct sim *sim, unsigned index);
/* Calls `on_reply` exactly once; with INDETERMINATE if the process ends first. Unless `on_reply`
 * calls actor_continue(), the actor is idle afterwards. */
void actor_call(struct sim *sim, struct actor *actor, const struct toystore_request *request,
                actor_reply_fn *on_reply);
/* Runs `next` after the delay. If the actor's process no longer answers by then, the actor becomes
 * idle instead. */
void actor_continue(struct sim *sim, struct actor *actor, uint64_t delay_us, actor_step_fn *next);

/* ---- write.c ---- */
void snapshots_write(struct sim *sim); /* begins a write if a writer is idle */
struct toystore_bytes snapshots_key(unsigned key);
struct toystore_bytes snapshots_chunk_key(const struct sim *sim, uint64_t write);
/* The bytes of a write's value and of its chunk. Valid until the next call. */
struct toystore_bytes snapshots_value(const struct sim *sim, uint64_t write);

/* ---- read.c ---- */
void snapshots_read(struct sim *sim); /* begins a read if a reader is idle */
/* The snapshots that a node lists, oldest first. Returns how many. */
size_t snapshots_list(struct sim *sim, const struct sim_node *node,
                      struct known_snapshot *ret[KNOWN_SNAPSHOTS_MAX]);
/* Returns true if the actor's node lists another snapshot with the time of the actor's snapshot. */
bool snapshots_is_superseded(struct sim *sim, const struct actor *actor);
/* Checks that the first `known_count` snapshots are listed if they are named or held. Reads the
 * newest of them that is listed, and about `wanted` others. Returns the newest listed snapshot, or
 * NULL. The cluster must be healthy. */
struct known_snapshot *snapshots_read_listed(struct sim *sim, size_t known_count, size_t wanted);
uint64_t snapshots_report_number(const struct sim_node *node, const char *report, const char *name);

/* ---- admin.c ---- */
struct admin *admin_new(void);
void admin_act(struct sim *sim); /* begins a command if the administrator is idle */
/* Has the actor's node read the settings, as a request for the list of snapshots does. */
void admin_refresh(struct sim *sim, struct actor *actor);
void admin_take_last(struct sim *sim); /* takes a snapshot of the healthy cluster */

/* ---- oracle.c ---- */
/* Finds the snapshot, or adds it as fixed from now on. Returns NULL if there are too many. */
struct known_snapshot *oracle_snapshot(struct sim *sim, uint64_t id, uint64_t time_us);
/* The snapshot was requested and answered at these ticks. Checks the earlier reads again. */
void oracle_narrow(struct sim *sim, struct known_snapshot *snapshot, uint64_t requested_tick,
                   uint64_t answered_tick);
/* Returns true if the key was written before an upgrade made protocol version 6 active. */
bool oracle_predates_audits(const struct sim *sim, unsigned key);
uint64_t oracle_latest_clock_us(const struct sim *sim);
/* Fails the seed unless the snapshot may contain `write` for the key. */
void oracle_check(struct sim *sim, struct known_snapshot *snapshot, unsigned key, uint64_t write);

#endif
