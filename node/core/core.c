/* core: the one door: events in, each to the module that it is for, actions out.
 *
 * enters from: io/driver.c or the simulator; leaves to: every module of this room. */
#include "core/core.h"
#include "core/admin_log/admin_log.h"
#include "core/ask/ask.h"
#include "core/ask/failed_call_log.h"
#include "core/coord/failure_causes.h"
#include "core/delegate/directory_delegation.h"
#include "core/history/cluster_snapshots.h"
#include "core/members/members.h"
#include "core/move/move.h"
#include "core/replica/listing_index.h"
#include "core/repair/chunk_damage_status.h"
#include "core/repair/chunk_refetch.h"
#include "core/replica/hint.h"
#include "core/replica/tree.h"
#include "core/report/health.h"
#include "core/report/lost_data.h"
#include "core/report/report_cluster.h"
#include "core/retire/retire.h"
#include "core/state/large_value_computation.h"
#include "core/swim/swim.h"
#include "core/view/view.h"
#include "rules/key.h"

#include <stdio.h>

/* Timers that one step may fire: what is due beyond them waits for the driver's next tick. */
enum { TIMERS_PER_STEP_MAX = 256, SLEPT_US = 50000, HEAR_US = 5000 };

void core_ask_always(struct core *core, bool always)
{
    core->config.asks_always = always;
}

void core_set_secrets(struct core *core, const struct secret_ids *secrets)
{
    core->reports->secrets = *secrets;
}

/* ---- calls of the embedding API ---- */

static void reply(struct core *core, uint64_t call, const struct toystore_result *result)
{
    struct action *action = core_act(core, ACTION_REPLY);
    action->call = call;
    action->result = result_copy(result);
}

static void reply_failed(struct core *core, uint64_t call, enum toystore_status status,
                         const char *message)
{
    reply(core, call, &(struct toystore_result){.status = status, .message = message});
}

static void leave_when_idle(struct core *core);

static void call_done(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    uint64_t call = failed_calls_end(core, handle, result);
    assert(core->calls_open > 0);
    core->calls_open--;
    reply(core, call, result);
    leave_when_idle(core);
}

static bool asks_for_cluster_report(const struct toystore_request *request)
{
    return request->type == TOYSTORE_GET &&
           slice_equal(slice_public(request->key), slice_str(KEY_CLUSTER_REPORT));
}

static void on_call(struct core *core, const struct core_event *event)
{
    if (core->stopping)
        reply_failed(core, event->call, TOYSTORE_STOPPING, "the node is shutting down");
    else if (!core->ready)
        reply_failed(core, event->call, TOYSTORE_UNAVAILABLE,
                     "this node has not joined its cluster yet");
    else if (core->calls_open >= CALLS_MAX)
        reply_failed(core, event->call, TOYSTORE_BUSY, "too many requests under way");
    else if (asks_for_cluster_report(event->request)) {
        if (!report_cluster_ask(core, reply, event->call))
            reply_failed(core, event->call, TOYSTORE_BUSY, "too many reports are in progress");
    } else {
        uint64_t handle = failed_calls_begin(core, event->request, event->call);
        core->calls_open++;
        if (event->request->attributes.flags & REQUEST_OF_HOLDER)
            delegate_ask(core, event->request, call_done, handle);
        else
            ask_any(core, event->request, &(struct session){{0}}, call_done, handle);
    }
}

/* ---- leaving ---- */

/* Of partitions and owners of any time; what comes between this and the end was promised nobody. */
static bool keeps_anything(const struct core *core)
{
    if (hints_count(core, 0) != 0)
        return true;
    for (uint32_t p = 0; p < view_partition_count(core); p++)
        if (tree_key_count(core, p) != 0)
            return true;
    return false;
}

static void leave_now(struct core *core, struct timer *timer)
{
    (void)timer;
    timer_cancel(core, &core->leave_timer);
    failed_calls_flush(core);
    if (core->started) {
        session_leave(core);
        swim_leave(core, keeps_anything(core));
    }
    boot_mark_clean(core);
}

static void leave_when_idle(struct core *core)
{
    if (core->stopping && core->calls_open == 0 && !core->clean_marked)
        leave_now(core, NULL);
}

static void begin_stopping(struct core *core)
{
    core->stopping = true;
    timer_set_after_ms(core, &core->leave_timer, PUT_DEADLINE_MS, leave_now);
    leave_when_idle(core);
}

static void on_leave(struct core *core)
{
    if (!core->stopping && !move_fence(core, begin_stopping))
        begin_stopping(core);
}

/* ---- events ---- */

static void on_event(struct core *core, const struct core_event *event)
{
    switch (event->type) {
    case EVENT_TICK:
        break;
    case EVENT_OPENED:
        rpc_on_opened(core, event);
        break;
    case EVENT_CLOSED:
        rpc_on_closed(core, event->conn, event->status);
        history_on_closed(core);
        admin_log_on_closed(core);
        break;
    case EVENT_FRAME:
        rpc_on_frame(core, event->conn, event->bytes);
        break;
    case EVENT_DATAGRAM:
        if (core->started)
            swim_on_datagram(core, &event->from, blob_slice(event->bytes));
        break;
    case EVENT_RESOLVED:
    case EVENT_LOADED:
    case EVENT_COMMITTED:
    case EVENT_SCANNED:
    case EVENT_PURGED:
    case EVENT_BODY:
    case EVENT_FILE_RESULT:
    case EVENT_SCRATCH:
    case EVENT_ROOM:
        if (event->type == EVENT_ROOM && event->bodies != NULL) {
            filler_on_report(core, event->bodies);
            body_status_on_report(core, event->bodies);
            history_on_disk_report(core, event->bodies);
        }
        core->has_failed_commit |= event->type == EVENT_COMMITTED && event->status < 0;
        if (event->resume.fn != NULL)
            event->resume.fn(core, event, event->resume);
        else if (event->type == EVENT_ROOM && core->started)
            health_on_disk_measured(core, event);
        if (event->type == EVENT_COMMITTED && event->status == -EUCLEAN && !core->stopped)
            core_stop(core, -EUCLEAN,
                      "the store is damaged and takes no more writes: started again, it saves what "
                      "can be saved, and takes the rest from the other replicas");
        break;
    case EVENT_INDEX_RESET:
        listing_build_restart(core);
        break;
    case EVENT_WORKED:
        work_on_done(core, event->work);
        break;
    case EVENT_CALL:
        on_call(core, event);
        break;
    case EVENT_CHANGE:
        move_change(core, event->call, event->change);
        break;
    case EVENT_LEAVE:
        on_leave(core);
        break;
    }
}

static void enter(struct core *core, uint64_t now_us, int64_t wall_us, struct actions *out)
{
    int64_t expected_us = core->wall_us + (int64_t)(max_u64(core->now_us, now_us) - core->now_us);
    core->now_us = max_u64(core->now_us, now_us);
    core->wall_us = wall_us;
    core->out = out;
    if (!core->started)
        return;
    swim_clock_stepped(core, wall_us - expected_us);
    history_on_step(core);
}

/* A process that was stopped, or starved, first hears what arrived meanwhile: else every answer
 * that waits in a socket would count as missing, and every peer as silent. Once: where it is
 * starved all the time, its timers would never fire. */
static void hear_before_judging(struct core *core)
{
    const struct heap_node *first = heap_first(&core->timers);
    bool slept = first != NULL && first->at + SLEPT_US < core->now_us &&
                 core->stepped_us + SLEPT_US < core->now_us;
    if (slept && !core->hears)
        core->timers_from_us = core->now_us + HEAR_US;
    core->hears = core->now_us < core->timers_from_us;
    core->stepped_us = core->now_us;
}

/* What the event set going inside this node. */
static void settle_down(struct core *core)
{
    hear_before_judging(core);
    for (unsigned fired = 0;;) {
        if (rpc_run_local(core) || disk_run_one(core))
            continue;
        if (core->now_us < core->timers_from_us || fired++ >= TIMERS_PER_STEP_MAX ||
            !timers_run_one(core))
            break;
    }
    core->out = NULL;
}

void core_start(struct core *core, uint64_t now_us, int64_t wall_us, struct actions *out)
{
    enter(core, now_us, wall_us, out);
    boot_begin(core);
    settle_down(core);
}

void core_step(struct core *core, const struct core_event *event, struct actions *out)
{
    enter(core, event->now_us, event->wall_us, out);
    if (!core->stopped)
        on_event(core, event);
    settle_down(core);
}

uint64_t core_deadline(const struct core *core)
{
    struct heap_node *first = heap_first(&core->timers);
    return first ? max_u64(first->at, core->timers_from_us) : UINT64_MAX;
}

/* ---- small answers ---- */

void core_members(const struct core *core,
                  void (*each)(void *arg, const struct toystore_member *member), void *arg)
{
    for (size_t i = 0; i < members_count(core); i++) {
        struct toystore_member member = member_public(members_at(core, i));
        each(arg, &member);
    }
}

bool core_report(struct core *core, struct slice what, struct slice argument, struct buf *out)
{
    return report_make(core, what, argument, out);
}

bool core_ready(const struct core *core)
{
    return core->ready;
}

bool core_majority(const struct core *core)
{
    const struct layout *newest = view_newest(core);
    size_t alive = 0, count = 0;
    for (size_t i = 0; newest && i < newest->member_count; i++) {
        if (layout_is_standby(newest, &newest->members[i]))
            continue;
        count++;
        alive += members_alive(core, newest->members[i].id);
    }
    return newest == NULL || 2 * alive > count;
}

bool core_is_degraded(const struct core *core)
{
    const struct layout *oldest = view_oldest(core);
    for (size_t i = 0; oldest && oldest->witnessed && i < oldest->member_count; i++)
        if (!oldest->members[i].witness && !rpc_reachable(core, oldest->members[i].id))
            return true;
    return false;
}

void core_describe_waits(const struct core *core, uint64_t waited_ms, char *ret, size_t size)
{
    char text[CAUSES_TEXT_SIZE];
    causes_describe_node(core, core->now_us - min_u64(core->now_us, 1000 * waited_ms), text);
    snprintf(ret, size, "%s", text);
}

unsigned core_protocol(const struct core *core)
{
    return core->protocol.agreed;
}

bool core_is_replicated(const struct core *core)
{
    return view_oldest(core) != NULL && layout_owner_count(view_oldest(core)) > 1 &&
           layout_owner_count(view_newest(core)) > 1;
}

node_id core_id(const struct core *core)
{
    return core->id;
}

struct session core_session(const struct core *core)
{
    return core->session;
}
