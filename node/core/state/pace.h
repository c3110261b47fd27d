/* pace: schedules all background work of a node behind its clients (protocol/pacing.md#the-pacer).
 *
 * A job does its work in short steps, and asks here before each. Without clients, a step starts at
 * once. With clients, few steps run at a time, and each is followed by a pause, so that background
 * work takes a share of the time that the clients leave. That share has a lower limit. No step
 * starts during a short burst of requests. */
#ifndef TOYSTORE_CORE_PACE_H
#define TOYSTORE_CORE_PACE_H

#include "base/list.h"
#include "core/state/timer.h"

/* What a step competes for. A step may wait for another node's PACE_LOOP or PACE_DISK only if it is
 * of PACE_NETWORK, so two nodes never wait for each other. */
enum pace_lane {
    PACE_LOOP,    /* reads or writes records */
    PACE_DISK,    /* reads a body */
    PACE_NETWORK, /* a request that moves much data, from its start to its reply */
    PACE_LANES
};

/* A step that has waited so long skips the pause, because another node may wait for it. */
enum { PACE_WAIT_MAX_MS = 3000 };

/* These values are sent in requests. */
enum pace_priority {
    PACE_FOREGROUND, /* a client waits for the work, so it is not paced */
    PACE_NORMAL,
    PACE_DEGRADED /* the work restores a lost copy, and gets a larger share */
};

struct pace_step;
typedef void pace_run_fn(struct core *core, struct pace_step *step);

/* Embed one in the job. A zeroed step is idle. */
struct pace_step {
    struct list link;
    enum { STEP_IDLE, STEP_WAITING, STEP_RUNNING } state;
    enum pace_lane lane;
    enum pace_priority priority;
    uint64_t since_us; /* when it began to wait, or to run */
    pace_run_fn *run;
};

struct pacer {
    struct pace_queue {
        struct list waiting, running;
        unsigned running_count;
        uint64_t ready_us; /* the end of the pause */
        struct timer timer;
    } queues[PACE_LANES];
    uint64_t clients_until_us;   /* the node counts as having clients until then */
    uint64_t served_us;          /* when the last request of a client ended */
    uint64_t period_us, busy_us; /* the start of this period, and the clients' time in it */
    unsigned busy_percent;       /* of the last period */
    uint64_t hold_from_us, hold_until_us; /* the last time in which no step could start */
};

void pacer_init(struct pacer *pacer);

/* Ends the step if it is not idle, and calls `run` when its next turn has come. Only with
 * PACE_FOREGROUND is that before this function returns. */
void pace_request(struct core *core, struct pace_step *step, enum pace_lane lane,
                  enum pace_priority priority, pace_run_fn *run);
/* Ends a running step, or cancels a waiting one. Call it before the step is freed. */
void pace_end(struct core *core, struct pace_step *step);
/* Returns true if a step that could do more should ask for another turn first. */
bool pace_should_yield(const struct core *core, const struct pace_step *step);
/* Returns the priority in a request. One of a later version counts as PACE_NORMAL. */
enum pace_priority pace_priority_decode(uint32_t value);

/* A client's request has arrived, or one that arrived at `began_us` has been answered. */
void pace_on_client_request(struct core *core);
void pace_on_client_reply(struct core *core, uint64_t began_us);

#endif
