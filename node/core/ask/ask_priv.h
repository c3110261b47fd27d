/* ask_priv: what ask*.c, raw*.c and client.c share. */
#ifndef TOYSTORE_CORE_ASK_PRIV_H
#define TOYSTORE_CORE_ASK_PRIV_H

#include "base/log_rate_limit.h"
#include "core/ask/ask.h"
#include "core/coord/coord_priv.h"

enum ask_kind { ASK_GETS, ASK_PUTS, ASK_LISTS, ASK_SYNCS, ASK_KINDS };
enum { ASK_BOUNDS = 13 };

struct ask_times {
    uint64_t count, failed, sum_us;
    uint64_t within[ASK_BOUNDS]; /* of each bound: so many took no longer */
};

struct asks {
    struct pool puts, raws, clients, timed, pasts, past_looks, gates, visits;
    struct ask_times times[ASK_KINDS];
    struct map lines; /* session and key -> struct ask_line */
    struct pool open_calls; /* this and the next two: failed_call_log.c */
    struct log_limit failures;
    struct timer failures_timer;
    uint64_t unsure_puts; /* that succeeded, but cannot tell whether they created their key */
    bool refuses_simple; /* see client_refuse_simple() */
};

/* Is that a request? Else it is refused, and answered so. */
bool ask_check(struct core *core, const struct toystore_request *request, ask_done_fn *done,
               uint64_t handle);
void ask_put(struct core *core, const struct toystore_request *request,
             const struct session *session, ask_done_fn *done, uint64_t handle);

/* Runs a get or a listing, and ends the delegations of the directories in its result first. */
void ask_gate(struct core *core, const struct toystore_request *request, ask_done_fn *done,
              uint64_t handle);

/* A simple one: more than one get or put (raw.c). */
void raw_ask(struct core *core, const struct toystore_request *request,
             const struct session *session, ask_done_fn *done, uint64_t handle);

/* GET_AT and LIST_AT of the logical time in op.sequence. The caller checks that it is kept.
 * Transient files are omitted unless the snapshot is `complete` (rules/snapshot_retention.h). */
void ask_snapshot(struct core *core, const struct toystore_request *request, bool complete,
                  ask_done_fn *done, uint64_t handle);

/* Each file's pool, and what is under way when the core ends. */
void ask_puts_init(struct asks *asks);
void ask_puts_free(struct asks *asks);
void ask_gates_init(struct asks *asks);
void ask_gates_free(struct asks *asks);
void raw_init(struct asks *asks);
void raw_free(struct asks *asks);
void ask_snapshot_init(struct asks *asks);
void ask_snapshot_free(struct asks *asks);
void failed_calls_init(struct asks *asks);
void failed_calls_free(struct asks *asks);
void times_init(struct asks *asks);
void times_free(struct asks *asks);

#endif
