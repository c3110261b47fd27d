/* coord_priv: what the coordinator's files share. */
#ifndef TOYSTORE_CORE_COORD_PRIV_H
#define TOYSTORE_CORE_COORD_PRIV_H

#include "base/slab.h"
#include "core/coord/failure_causes.h"
#include "core/coord/coord.h"
#include "core/members/quorum_setting.h"
#include "core/rpc/rpc.h"
#include "core/state/operation.h"
#include "core/state/state.h"
#include "rules/judge.h"
#include "rules/key.h"
#include "rules/tally.h"

enum {
    COORD_OPS_MAX = 2 * CALLS_MAX, /* of each kind; the callers' own limits are lower */
    COORD_LED_MAX = 65536,         /* keys led after an own round */
    COORD_TRIED_MAX = 65536,       /* ops of callers that may be tried again */
    COORD_PAUSE_MS = 50,           /* between two passes over owners that do not answer */
    COORD_PAUSE_MS_MAX = 200,      /* where doubling stops */
    SLOW_PAUSE_MS_MAX = 15000,     /* the same of rounds that wait for slow disks */
    COORD_LOST_FORWARD_MS = 300,   /* to a coordinator that cannot reach a majority either */
    COORD_SLOPPY_AFTER_MS = 3000,  /* of trying for a majority, where a put may do without */
    SLOW_REPLICA_MS_MAX = 8000,    /* see replica_timeout_ms() */
    COORD_PATIENCE_MS = 1000       /* before a get or a put does without a quorum */
};

struct coord {
    struct pool puts, gets, lists, list_serves, list_lookups, stores, fetches, syncs, members, room_serves,
        sloppies, sums, sum_looks, uses, footprints, log_readings, chunk_copies;
    struct map keys;  /* key -> struct coord_key: what runs and waits here, per key */
    struct slab lasting; /* the entries of `led`, `tried` and `last`, which outlive their puts */
    struct map led;   /* key -> struct key_led */
    struct map tried; /* op -> struct op: what a caller's op was first asked with */
    struct list tried_order;
    struct map read_loads; /* node id -> struct read_load (get/replica_read_load.c) */
    unsigned hedge_debt;   /* see may_hedge() in get/coord_fetch.c */
    struct map last; /* session and key, hashed -> struct last_put (coord_last.c) */
    struct list last_order;
    struct map last_forgotten; /* sessions of which some were forgotten */
    struct map own; /* key -> struct own_key: what its askers put sloppily (coord_own.c) */
    struct list own_order;
    size_t own_bytes;
    struct timer own_timer;
    struct quota_relay *quota_relay; /* usage/quota_change_reports.c */
    struct quota_gathers *quota_gathers; /* usage/quota_gather.c */
    struct sent_value *sent_values; /* put/delta_base_cache.c */
    struct relays *relays;          /* relay/chunk_relay_priv.h */
    struct {
        struct pool all;
        struct map expected; /* struct expected_transfer -> the first that waits for it */
    } relay_serves;          /* relay/chunk_relay_serve.c */
    struct {
        struct buf parked; /* struct rpc_request; not empty while a measurement runs */
        uint64_t valid_until_us;
    } witness_space; /* put/witness_space.c */
    struct list refused; /* requests that could not begin, to be answered from outside */
    struct timer refused_timer;
    struct failure last_failure; /* failure_causes.c */
    uint64_t uncoded_log_us; /* until then, the log does not repeat that shards cannot be stored */
};

/* ---- results (coord_result.c) ---- */

/* The visible versions of a record as a result; borrows from the record and the arena. */
void result_versions(struct arena *arena, const struct record *record,
                     struct toystore_result *result);
#define SNAPSHOT_GAP "the snapshot has lost this version" /* the message of result_is_gap() */
/* Fills `result` with the version that was visible at `at_us`. If `more` is set in it, the value
 * and extra are stored in a separate copy. As in a get, NOT_FOUND has the op of a tombstone that
 * the key had then and still has. */
void result_at(struct arena *arena, const struct old_version_rules *rules, const struct record *record,
               uint64_t at_us, struct toystore_result *result);
bool result_is_gap(const struct toystore_result *result);
/* Adds the record's tombstone, if it has one, to a result with NOT_FOUND. */
void result_tombstone(struct arena *arena, const struct record *record,
                      struct toystore_result *result);
/* Deep copy of a request into the arena. */
void request_copy(struct arena *arena, const struct toystore_request *from,
                  struct toystore_request *to);
/* Answers from outside with nothing but a status. */
void ask_refuse(struct core *core, ask_done_fn *done, uint64_t handle, enum toystore_status status,
                const char *message);
/* The same for a settling. */
void settle_refuse(struct core *core, settle_done_fn *done, uint64_t handle, uint64_t index,
                   enum toystore_status status);

/* Each file's pool, and what is under way when the core ends. */
#define COORD_PARTS(P)                                                                             \
    P(last)                                                                                        \
    P(own)                                                                                         \
    P(sent_values)                                                                                 \
    P(name_log)                                                                                    \
    P(chunk_copy)                                                                                  \
    P(quota_gather)                                                                                \
    P(quota_relay)                                                                                 \
    P(relay)                                                                                       \
    P(relay_serve)                                                                                 \
    P(retry)                                                                                       \
    P(get) P(list) P(store) P(fetch) P(footprint) P(sync) P(members) P(put) P(sloppy) P(sum) P(use)
#define PART(name)                                                                                 \
    void coord_##name##_init(struct coord *coord);                                                 \
    void coord_##name##_free_all(struct coord *coord);
COORD_PARTS(PART)
#undef PART
void coord_refusals_free(struct coord *coord);
void coord_list_serve_init(struct coord *coord);
void coord_list_serve_free(struct coord *coord);
void coord_forget_led(struct coord *coord);

/* ---- coord_retry.c ---- */

/* What an op that may be tried again was asked with. */
struct retry {
    struct op op;
    bool stored;    /* sloppy copies of it may be somewhere */
    bool refused;   /* by the register's chain, after that */
    bool unsure;    /* whether there are */
    bool asks_only; /* its first time and era are not known here, and never will be */
    uint64_t
        before; /* sequence of the put of its session to this key before it; 0: there is none */
};

/* `id` as the caller names the op. */
void retry_remember(struct coord *coord, const struct op_id *id, const struct retry *retry);
const struct retry *retry_find(const struct coord *coord, const struct op_id *id); /* or NULL */

/* ---- coord_last.c ---- */

enum { LAST_PUTS_MAX = 65536 };
#define LAST_UNKNOWN UINT64_MAX /* it was forgotten: a put that nobody can have read */

/* `line`: session, then key. The sequence of the last put that is, or may be, in the key's record;
 * 0: this node was asked for none. */
uint64_t last_put(const struct core *core, struct slice line);
void last_put_note(struct core *core, struct slice line, uint64_t sequence);

/* ---- coord_sloppy.c ---- */

/* Puts as a sloppy put (protocol/sloppy-quorum.md#sloppy-puts) with the same op; done from outside.
 * OK, CONFLICT and other refusals, NOT_APPLIED (nothing was sent) or INDETERMINATE. */
void coord_sloppy(struct core *core, const struct toystore_request *request,
                  const struct retry *retry, unsigned deadline_ms, ask_done_fn *done,
                  uint64_t handle);

/* At an owner: reads all owners and stores the merge where it is missing; nobody waits. */
void coord_get_repair(struct core *core, struct slice key);

/* Returns true if the request must fail without a majority. */
static inline bool request_strict(const struct core *core, const struct toystore_request *request)
{
    bool is_default_strict = core->config.strict_quorum || quorum_setting_is_strict(core);
    return request->strict > 0 || (request->strict == 0 && is_default_strict);
}

/* Milliseconds until a deadline, at least 1, at most `max_ms`. */
static inline unsigned until_ms(const struct core *core, uint64_t deadline_us, unsigned max_ms)
{
    uint64_t left = deadline_us > core->now_us ? (deadline_us - core->now_us) / 1000 : 0;
    return (unsigned)min_u64(max_u64(left, 1), max_ms);
}

/* Returns the timeout of a request to one replica, for an operation that began at `begun_us`. If
 * replies have arrived late since then, it grows with each attempt. A fixed timeout would never let
 * the operation hear a slow replica that its quorum needs. */
static inline unsigned replica_timeout_ms(const struct core *core, uint64_t begun_us)
{
    uint64_t waited_ms = (core->now_us - begun_us) / 1000;
    if (waited_ms <= REPLICA_TIMEOUT_MS || rpc_late_reply_us(core) <= begun_us)
        return REPLICA_TIMEOUT_MS;
    return (unsigned)min_u64(waited_ms, SLOW_REPLICA_MS_MAX);
}

#endif
