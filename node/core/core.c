/* core: the one door: events in, each to the module that it is for, actions out.
 *
 * enters from: io/driver.c or the simulator; leaves to: every module of this room. */
#include "core/core.h"
#include "core/admin_log/admin_log.h"
#include "core/ask/ask.h"
#include "core/ask/failed_calls.h"
#include "core/check/check.h"
#include "core/client_traffic.h"
#include "core/collect/collect.h"
#include "core/coord/causes.h"
#include "core/coord/lead.h"
#include "core/delegate/delegate.h"
#include "core/history/audit.h"
#include "core/history/history.h"
#include "core/lease/name_log.h"
#include "core/lease/subscriptions.h"
#include "core/lease/grant.h"
#include "core/lease/key_cache.h"
#include "core/lease/dir_cache.h"
#include "core/losses/losses.h"
#include "core/version/negotiate.h"
#include "core/members/members.h"
#include "core/members/forks.h"
#include "core/members/progress.h"
#include "core/members/protocol.h"
#include "core/move/initial_copy.h"
#include "core/move/move.h"
#include "core/quota/counter.h"
#include "core/repair/body_status.h"
#include "core/repair/chunk_use.h"
#include "core/repair/convert.h"
#include "core/repair/entropy.h"
#include "core/repair/filler.h"
#include "core/repair/orphans.h"
#include "core/repair/sum_serve.h"
#include "core/repair/survey_serve.h"
#include "core/replica/grave.h"
#include "core/replica/hint.h"
#include "core/replica/replica.h"
#include "core/replica/audited.h"
#include "core/replica/retained.h"
#include "core/replica/unsettled.h"
#include "core/replica/sync.h"
#include "core/replica/tree.h"
#include "core/report/report.h"
#include "core/report/displaced.h"
#include "core/report/merge_tasks.h"
#include "core/report/health.h"
#include "core/report/gap_log.h"
#include "core/report/lost_data.h"
#include "core/report/report_cluster.h"
#include "core/retire/in_use.h"
#include "core/retire/retire.h"
#include "core/state/load.h"
#include "core/state/work.h"
#include "core/state/state.h"
#include "core/swim/swim.h"
#include "core/view/holders.h"
#include "core/view/lineage.h"
#include "core/view/view.h"
#include "rules/key.h"

#include <stdio.h>
#include <stdlib.h>

/* Timers that one step may fire: what is due beyond them waits for the driver's next tick. */
enum { TIMERS_PER_STEP_MAX = 256, SLEPT_US = 50000, HEAR_US = 5000 };

static const struct core_hooks hooks;

struct core *core_new(const struct core_config *config)
{
    struct core *core = base_alloc(sizeof *core);
    core->config = *config;
    core->hooks = &hooks;
    prng_seed(&core->prng, config->random_seed);
    list_init(&core->disk_answers);
    prng_bytes(&core->prng, core->session.bytes, SESSION_SIZE);
    pacer_init(&core->pacer);
    protocol_init(core);
    core->members = members_new();
    core->progress = progress_new();
    core->rpc = rpc_new(core);
    core->views = views_new(core);
    core->lineage = lineage_new();
    core->forks = forks_new();
    core->displaced = displaced_new();
    core->merge_tasks = merge_tasks_new();
    core->levels = negotiate_new();
    core->holders = holders_new();
    core->swim = swim_new(core);
    core->grants = grants_new();
    core->memory = key_cache_new();
    core->names = dir_cache_new();
    core->follows = subscriptions_new();
    core->name_logs = name_logs_new();
    core->replica = replica_new(core);
    core->trees = trees_new();
    core->syncs = syncs_new();
    core->coord = coord_new(core);
    core->asks = asks_new();
    core->load = load_new();
    list_init(&core->works);
    core->losses = losses_new(core);
    core->admin_log = admin_log_new(core);
    core->delegations = delegations_new();
    core->hints = hints_new(core);
    core->entropy = entropy_new();
    core->sum_serves = sum_serves_new();
    core->survey_serves = survey_serves_new();
    core->counters = counters_new();
    core->checker = checker_new();
    core->lead = lead_new(core);
    leading_init(core->lead);
    core->move = move_new(core);
    core->graves = graves_new();
    core->retained = retained_new();
    core->audited = audited_new();
    core->unsettled = unsettled_new();
    core->filler = filler_new();
    core->orphans = orphans_new();
    core->chunk_uses = chunk_uses_new();
    core->convert = convert_new();
    core->body_status = body_status_new();
    core->collect = collect_new();
    core->reports = reports_new();
    core->history = history_new();
    core->retire = retire_new();
    retiring_init(core->retire);
    return core;
}

void core_free(struct core *core)
{
    if (core == NULL)
        return;
    boot_free(core);
    retiring_free(core->retire);
    retire_free(core->retire);
    history_free(core->history);
    reports_free(core->reports);
    collect_free(core->collect);
    unsettled_free(core->unsettled);
    audited_free(core->audited);
    retained_free(core->retained);
    graves_free(core->graves);
    move_free(core->move);
    leading_free(core->lead);
    lead_free(core->lead);
    checker_free(core->checker);
    counters_free(core->counters);
    sum_serves_free(core->sum_serves);
    survey_serves_free(core->survey_serves);
    filler_free(core->filler);
    orphans_free(core->orphans);
    chunk_uses_free(core->chunk_uses);
    convert_free(core->convert);
    body_status_free(core->body_status);
    entropy_free(core->entropy);
    hints_end(core->hints);
    hints_free(core->hints);
    delegations_free(core->delegations);
    admin_log_free(core->admin_log);
    losses_free(core->losses);
    asks_free(core->asks);
    coord_free(core->coord);
    syncs_free(core->syncs);
    trees_free(core->trees);
    replica_free(core->replica);
    name_logs_free(core->name_logs);
    subscriptions_free(core->follows);
    dir_cache_free(core->names);
    key_cache_free(core->memory);
    grants_free(core->grants);
    swim_free(core->swim);
    holders_free(core->holders);
    negotiate_free(core->levels);
    lineage_free(core->lineage);
    forks_free(core->forks);
    displaced_free(core->displaced);
    merge_tasks_free(core->merge_tasks);
    views_free(core->views);
    rpc_free(core->rpc);
    progress_free(core->progress);
    members_free(core->members);
    load_free(core->load);
    work_free_all(core);
    disk_free(core);
    heap_free(&core->timers);
    free(core->nonces);
    free(core->past);
    free(core);
}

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
    if (core->started)
        swim_leave(core, keeps_anything(core));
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
    case EVENT_ROOM:
        if (event->type == EVENT_ROOM && event->bodies != NULL) {
            filler_on_report(core, event->bodies);
            body_status_on_report(core, event->bodies);
            history_on_disk_report(core, event->bodies);
        }
        if (event->resume.fn != NULL)
            event->resume.fn(core, event, event->resume);
        else if (event->type == EVENT_ROOM && core->started)
            health_on_disk_measured(core, event);
        if (event->type == EVENT_COMMITTED && event->status == -EUCLEAN && !core->stopped)
            core_stop(core, -EUCLEAN,
                      "the store is damaged and takes no more writes: started again, it saves what "
                      "can be saved, and takes the rest from the other replicas");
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

/* ---- members' requests ---- */

/* Methods that read or write what a storing member keeps. */
static bool needs_store(enum wire_method method)
{
    switch (method) {
    case METHOD_GET:
    case METHOD_PART:
    case METHOD_LEASE:
    case METHOD_WATCH:
    case METHOD_FOLLOW:
    case METHOD_NAME_LOG:
    case METHOD_PREPARE:
    case METHOD_PUT:
    case METHOD_PUT_TELL:
    case METHOD_DELTA:
    case METHOD_SETTLED:
    case METHOD_HINT_PUT:
    case METHOD_TRANSFER:
    case METHOD_LEAD:
    case METHOD_TREE:
    case METHOD_COMPARE:
    case METHOD_ROOTS:
    case METHOD_AUDIT:
    case METHOD_AUDIT_ROOTS:
    case METHOD_FETCH:
    case METHOD_COPY:
    case METHOD_RAISE:
    case METHOD_COLLECT:
    case METHOD_REPAIR:
    case METHOD_SYNC:
    case METHOD_ROOM:
    case METHOD_FORWARD:
    case METHOD_LIST:
    case METHOD_LEASE_LIST:
    case METHOD_SUM:
    case METHOD_STORED:
    case METHOD_SCAN:
    case METHOD_WRITERS:
    case METHOD_USE:
    case METHOD_ROUND:
    case METHOD_DRAIN:
    case METHOD_MISSING:
    case METHOD_ENDED:
    case METHOD_LOOK:
    case METHOD_SIZES:
    case METHOD_SEAL:
    case METHOD_BARRIER:
    case METHOD_DURABLE:
    case METHOD_BODY:
    case METHOD_KEEPS:
    case METHOD_LINK:
    case METHOD_HEAD:
        return true;
    default:
        return false;
    }
}

/* Who serves what; a method that is not here is none of a member's. */
typedef void handler(struct core *core, const struct rpc_request *request);
static handler *const handlers[METHOD_COUNT] = {
    [METHOD_EXCHANGE] = swim_handle_exchange,
    [METHOD_EMPTY] = move_handle_empty,
    [METHOD_GET] = replica_handle,
    [METHOD_PART] = replica_handle,
    [METHOD_LEASE] = replica_handle,
    [METHOD_WATCH] = replica_handle,
    [METHOD_RECALL] = delegate_handle_recall,
    [METHOD_RETURN_LEASES] = grant_handle_return,
    [METHOD_FOLLOW] = subscriptions_handle_follow,
    [METHOD_CHANGED] = subscriptions_handle_changed,
    [METHOD_NAME_LOG] = name_log_handle,
    [METHOD_PREPARE] = replica_handle,
    [METHOD_PUT] = replica_handle,
    [METHOD_PUT_TELL] = replica_handle,
    [METHOD_DELTA] = replica_handle_delta,
    [METHOD_TOLD] = ask_handle_told,
    [METHOD_SETTLED] = replica_handle,
    [METHOD_HINT_PUT] = replica_handle,
    [METHOD_TRANSFER] = replica_handle,
    [METHOD_SYNC] = replica_handle,
    [METHOD_BODY] = replica_handle,
    [METHOD_KEEPS] = replica_handle,
    [METHOD_LINK] = replica_handle,
    [METHOD_HEAD] = replica_handle,
    [METHOD_LEAD] = lead_handle,
    [METHOD_TREE] = tree_handle,
    [METHOD_COMPARE] = tree_handle,
    [METHOD_ROOTS] = entropy_handle_roots,
    [METHOD_AUDIT] = audit_handle,
    [METHOD_AUDIT_ROOTS] = audit_handle_roots,
    [METHOD_FETCH] = tree_handle,
    [METHOD_COPY] = initial_copy_handle,
    [METHOD_RAISE] = move_handle_raise,
    [METHOD_COLLECT] = collect_handle,
    [METHOD_REPAIR] = coord_repair_handle,
    [METHOD_ROOM] = room_handle,
    [METHOD_FORWARD] = coord_put_handle,
    [METHOD_LIST] = list_handle,
    [METHOD_LEASE_LIST] = list_handle,
    [METHOD_SUM] = sum_handle,
    [METHOD_STORED] = stored_handle,
    [METHOD_SCAN] = scan_handle,
    [METHOD_WRITERS] = writers_handle,
    [METHOD_CHECK] = check_handle,
    [METHOD_USE] = counter_handle,
    [METHOD_LAYOUT] = view_handle_layout,
    [METHOD_HOLDING] = move_handle_holding,
    [METHOD_RETIRED] = retire_handle,
    [METHOD_ENDED] = retire_handle_ended,
    [METHOD_IN_USE] = in_use_handle,
    [METHOD_PROTOCOL] = negotiate_handle,
    [METHOD_WANT] = negotiate_handle_want,
    [METHOD_SEAL] = history_handle_seal,
    [METHOD_BARRIER] = history_handle_barrier,
    [METHOD_DURABLE] = replica_handle,
    [METHOD_CHANGE] = move_handle_change,
    [METHOD_LOG] = admin_log_handle,
    [METHOD_CALL] = client_handle,
    [METHOD_COORDINATE_GET] = client_handle,
    [METHOD_COORDINATE_PUT] = client_handle,
    [METHOD_COORDINATE_DELETE] = client_handle,
    [METHOD_COORDINATE_LIST] = client_handle,
    [METHOD_LOOK] = report_look_handle,
    [METHOD_SIZES] = report_sizes_handle,
    [METHOD_REPORT] = report_handle,
    [METHOD_ROUND] = entropy_round_handle,
    [METHOD_DRAIN] = report_drain_handle,
    [METHOD_MISSING] = survey_handle,
};

/* Methods that read or write data, as opposed to the periodic ones of an idle cluster. */
static bool is_load(enum wire_method method)
{
    static const bool methods[METHOD_COUNT] = {
        [METHOD_GET] = true,      [METHOD_PART] = true,       [METHOD_LEASE] = true,
        [METHOD_WATCH] = true,    [METHOD_HEAD] = true,       [METHOD_BODY] = true,
        [METHOD_FETCH] = true,    [METHOD_LIST] = true,       [METHOD_LEASE_LIST] = true,
        [METHOD_SUM] = true,      [METHOD_SCAN] = true,       [METHOD_PREPARE] = true,
        [METHOD_PUT] = true,      [METHOD_PUT_TELL] = true,   [METHOD_DELTA] = true,
        [METHOD_HINT_PUT] = true, [METHOD_TRANSFER] = true,   [METHOD_LINK] = true,
        [METHOD_SYNC] = true,     [METHOD_COPY] = true};
    return method < METHOD_COUNT && methods[method];
}

static void dispatch(struct core *core, const struct rpc_request *received)
{
    struct rpc_request timed = *received, *request = &timed;
    if (!timed.origin.is_load && !timed.origin.is_client) { /* not again if it was parked */
        timed.origin.is_load = is_load(timed.method);
        timed.origin.size = (uint32_t)timed.params.size;
        timed.origin.began_us = core->now_us;
    }
    timed.origin.is_client = is_client_traffic(request);
    if (timed.origin.is_client)
        pace_on_client_request(core);
    handler *serve = request->method < METHOD_COUNT ? handlers[request->method] : NULL;
    if (needs_store(request->method) && !core->config.storing)
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "this member stores nothing");
    else if (serve == NULL)
        rpc_fail(core, &request->origin, TOYSTORE_NO_METHOD, "no such method");
    else
        serve(core, request);
}

void core_members(const struct core *core,
                  void (*each)(void *arg, const struct toystore_member *member), void *arg)
{
    for (size_t i = 0; i < members_count(core); i++) {
        struct toystore_member member = member_public(members_at(core, i));
        each(arg, &member);
    }
}

/* ---- what a room tells those above it ---- */

static void on_member(struct core *core, enum toystore_event_type type, const struct member *member)
{
    struct action *action = core_act(core, ACTION_MEMBER);
    action->member_event = type;
    action->member = base_alloc(sizeof *action->member);
    struct member_copy *copy = action->member;
    snprintf(copy->name, sizeof copy->name, "%s", member->name);
    snprintf(copy->host, sizeof copy->host, "%s", member->rpc.host);
    snprintf(copy->zone, sizeof copy->zone, "%s", member->zone);
    copy->member = member_public(member);
    copy->member.name = copy->name;
    copy->member.host = copy->host;
    copy->member.zone = copy->zone;

    rpc_on_member(core, member->id);
    if (!core->started)
        return;
    move_on_member(core, member);
    lead_on_member(core);
    if (member->state == TOYSTORE_ALIVE) {
        hints_on_member(core, member->id);
        entropy_on_member(core, member->id);
        filler_on_member(core, member);
    }
}

static void on_session_over(struct core *core, const struct session *session, const char *name,
                            enum session_end end)
{
    retire_due(core, session, name, end);
}

static void on_gone(struct core *core, node_id id)
{
    grants_on_member_removed(core);
    view_on_gone(core, id);
}

static void on_view_changed(struct core *core)
{
    audited_on_view_changed(core);
    grants_view_changed(core);
    swim_view_changed(core);
    lead_view_changed(core);
    move_view_changed(core);
    hints_view_changed(core);
    convert_on_view_changed(core);
    entropy_view_changed(core);
    history_on_view_changed(core);
    admin_log_on_view_changed(core);
}

static void on_damaged(struct core *core, struct slice key)
{
    move_on_damage(core, key);
    health_check_soon(core);
}

static void on_lost(struct core *core, struct slice key)
{
    lost_data_add(core, key);
    health_check_soon(core);
}

static void on_body_wanted(struct core *core, struct slice key)
{
    if (key.size > 0)
        filler_hurry(core, key);
    else
        filler_wake(core);
}

static const struct core_hooks hooks = {
    .request = dispatch,
    .member = on_member,
    .session_over = on_session_over,
    .gone = on_gone,
    .gone_noted = swim_on_gone,
    .fewer = view_on_fewer,
    .greeted = swim_clock_greeted,
    .describe_lineage = lineage_describe,
    .hear_lineage = lineage_hear,
    .keeps_out = lineage_keeps_out,
    .hear_removed = lineage_hear_removed,
    .unmerged = move_record_unmerged_loss,
    .self_changed = swim_update_self,
    .partitions = trees_size,
    .view_changed = on_view_changed,
    .collected = collect_heard,
    .damaged = on_damaged,
    .lost = on_lost,
    .gap = gap_log_add,
    .body_wanted = on_body_wanted,
    .outdated = move_set_back,
    .forked = move_on_fork,
    .displaced = merge_tasks_on_displaced,
    .relocated = merge_tasks_on_relocated,
    .writes = progress_on_write,
    .advanced = swim_announce_progress,
    .snapshot = history_ask,
    .read_losses = losses_read,
    .end_delegation = delegate_end,
    .has_backlog = delegate_has_backlog,
    .uncompared = entropy_round_uncompared,
};

/* ---- small answers ---- */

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
