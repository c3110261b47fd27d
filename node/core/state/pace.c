#include "core/state/pace.h"

#include "core/state/state.h"

enum {
    CLIENTS_US = 2000000, /* after its last request, a client counts for so long */
    PERIOD_US = 250000,   /* over which the clients' time is measured */
    SLICE_US = 2000,      /* see pace_should_yield() */
    CREDIT_US = 1000,     /* a pause that was so much too long is made up for: timers are coarse */
    PAUSE_MAX_US = 1000000,
    QUIET_US = 8000, /* without a request or reply, after which a burst is over */
    HOLD_MAX_US = 40000
};

/* How many steps run at a time. One that takes longer than `stall_us` probably waits for something
 * else, such as a dead node, and makes way for the next. */
static const struct {
    unsigned alone, with_clients;
    uint64_t stall_us;
} lanes[PACE_LANES] = {[PACE_LOOP] = {16, 1, 200000},
                       [PACE_DISK] = {256, 2, 1000000},
                       [PACE_NETWORK] = {256, 2, 5000000}};

/* The share of the time for background work, in percent: `of_rest` of what the clients leave, and
 * at least `least`. */
static const struct {
    unsigned least, of_rest;
} shares[] = {[PACE_NORMAL] = {10, 50}, [PACE_DEGRADED] = {25, 60}};

void pacer_init(struct pacer *pacer)
{
    *pacer = (struct pacer){0};
    for (size_t i = 0; i < PACE_LANES; i++) {
        list_init(&pacer->queues[i].waiting);
        list_init(&pacer->queues[i].running);
    }
}

/* ---- the clients' load ---- */

static bool has_clients(const struct core *core)
{
    return core->now_us < core->pacer.clients_until_us;
}

static void end_period_if_due(struct core *core)
{
    struct pacer *pacer = &core->pacer;
    uint64_t length_us = core->now_us - pacer->period_us;
    if (length_us < PERIOD_US)
        return;
    pacer->busy_percent = (unsigned)min_u64(100, 100 * pacer->busy_us / length_us);
    pacer->period_us = core->now_us;
    pacer->busy_us = 0;
}

/* One file operation is a burst of requests, each of which could wait for a step. Steps are
 * therefore held back at the start of a burst, but for at most half of the time. They
 * make up for it afterwards. */
static void hold_for_burst(struct pacer *pacer, uint64_t now_us)
{
    bool was_quiet = now_us + CLIENTS_US >= pacer->clients_until_us + QUIET_US;
    if (was_quiet && now_us >= 2 * pacer->hold_until_us - pacer->hold_from_us)
        pacer->hold_from_us = now_us;
    else if (now_us >= pacer->hold_until_us)
        return;
    pacer->hold_until_us = min_u64(now_us + QUIET_US, pacer->hold_from_us + HOLD_MAX_US);
}

void pace_on_client_request(struct core *core)
{
    hold_for_burst(&core->pacer, core->now_us);
    core->pacer.clients_until_us = core->now_us + CLIENTS_US;
}

/* Time in which several requests were open counts once. */
void pace_on_client_reply(struct core *core, uint64_t began_us)
{
    struct pacer *pacer = &core->pacer;
    pacer->busy_us += core->now_us - max_u64(began_us, pacer->served_us);
    pacer->served_us = core->now_us;
    pace_on_client_request(core);
    end_period_if_due(core);
}

static uint64_t share_percent(struct core *core, enum pace_priority priority)
{
    end_period_if_due(core);
    return max_u64(shares[priority].least,
                   (100 - core->pacer.busy_percent) * shares[priority].of_rest / 100);
}

/* ---- steps ---- */

static struct pace_step *first_of(const struct list *steps)
{
    assert(!list_empty(steps));
    return container_of(steps->next, struct pace_step, link);
}

/* Returns when the lane's first waiting step may start or, if no step may start before another has
 * ended, when the oldest running one stalls. */
static uint64_t next_event_us(const struct core *core, enum pace_lane lane, bool *ret_is_full)
{
    const struct pace_queue *queue = &core->pacer.queues[lane];
    unsigned width = has_clients(core) ? lanes[lane].with_clients : lanes[lane].alone;
    *ret_is_full = queue->running_count >= width;
    if (*ret_is_full)
        return first_of(&queue->running)->since_us + lanes[lane].stall_us;
    if (!has_clients(core))
        return core->now_us;
    uint64_t overdue_us = first_of(&queue->waiting)->since_us + PACE_WAIT_MAX_MS * 1000ULL;
    return max_u64(min_u64(queue->ready_us, overdue_us), core->pacer.hold_until_us);
}

static void queue_on_timer(struct core *core, struct timer *timer);

static void schedule(struct core *core, enum pace_lane lane)
{
    struct pace_queue *queue = &core->pacer.queues[lane];
    bool is_full;
    if (list_empty(&queue->waiting)) {
        timer_cancel(core, &queue->timer);
        return;
    }
    uint64_t at_us = next_event_us(core, lane, &is_full);
    if (has_clients(core))
        at_us = min_u64(at_us, core->pacer.clients_until_us);
    queue->timer.handle = lane;
    timer_set(core, &queue->timer, max_u64(at_us, core->now_us), queue_on_timer);
}

static void queue_on_timer(struct core *core, struct timer *timer)
{
    enum pace_lane lane = (enum pace_lane)timer->handle;
    struct pace_queue *queue = &core->pacer.queues[lane];
    struct pace_step *step = first_of(&queue->waiting);
    bool is_full;
    if (next_event_us(core, lane, &is_full) > core->now_us) {
        schedule(core, lane);
    } else if (is_full) {
        pace_end(core, first_of(&queue->running));
    } else {
        list_remove(&step->link);
        list_push_back(&queue->running, &step->link);
        queue->running_count++;
        step->state = STEP_RUNNING;
        step->since_us = core->now_us;
        schedule(core, lane);
        step->run(core, step);
    }
}

static void extend_pause(struct core *core, const struct pace_step *step)
{
    struct pace_queue *queue = &core->pacer.queues[step->lane];
    uint64_t cost_us = (core->now_us - step->since_us) * 100 /
                       (share_percent(core, step->priority) * lanes[step->lane].with_clients);
    uint64_t credit_us = CREDIT_US + core->pacer.hold_until_us - core->pacer.hold_from_us;
    uint64_t from_us = max_u64(queue->ready_us + credit_us, step->since_us) - credit_us;
    queue->ready_us = min_u64(from_us + cost_us, core->now_us + PAUSE_MAX_US);
}

void pace_end(struct core *core, struct pace_step *step)
{
    if (step->state == STEP_IDLE)
        return;
    if (step->state == STEP_RUNNING) {
        core->pacer.queues[step->lane].running_count--;
        if (has_clients(core))
            extend_pause(core, step);
    }
    list_remove(&step->link);
    step->state = STEP_IDLE;
    schedule(core, step->lane);
}

void pace_request(struct core *core, struct pace_step *step, enum pace_lane lane,
                  enum pace_priority priority, pace_run_fn *run)
{
    pace_end(core, step);
    *step = (struct pace_step){
        .lane = lane, .priority = priority, .since_us = core->now_us, .run = run};
    if (priority == PACE_FOREGROUND) {
        run(core, step);
        return;
    }
    step->state = STEP_WAITING;
    list_push_back(&core->pacer.queues[lane].waiting, &step->link);
    schedule(core, lane);
}

bool pace_should_yield(const struct core *core, const struct pace_step *step)
{
    return step->priority != PACE_FOREGROUND && has_clients(core) &&
           (core->now_us - step->since_us >= SLICE_US || core->now_us < core->pacer.hold_until_us);
}

enum pace_priority pace_priority_decode(uint32_t value)
{
    return value <= PACE_DEGRADED ? (enum pace_priority)value : PACE_NORMAL;
}
