/* request_queue: receives the requests of a delegating mount and the Recalls of its leases, and
 * queues those that must wait.
 *
 * A waiting call is routed again after each event of a tree or the backlog. It fails at its
 * deadline, and when the batch that it waits for meets a full disk. The deadline of an unmount
 * counts from the last progress of the backlog, so a slow link loses nothing. */
#include "core/delegate/directory_delegation_priv.h"
#include "core/lease/key_cache.h"
#include "core/rpc/rpc.h"
#include "wire/reports.h"

#include <stdlib.h>

enum { LATE_PROGRESS_MS_MAX = 600000 }; /* then late replies alone no longer hold an unmount */

static bool is_unmount(const struct held_call *call)
{
    return slice_equal(slice_public(call->request.key), slice_str(KEY_DELEGATION_END));
}

static unsigned deadline_ms_of(const struct toystore_request *request)
{
    return request->deadline_ms ? request->deadline_ms : PUT_DEADLINE_MS;
}

static void call_free(struct core *core, struct held_call *call)
{
    core->delegations->unmounts -= is_unmount(call);
    timer_cancel(core, &call->deadline);
    list_remove(&call->link);
    arena_free(&call->arena);
    pool_delete(&core->delegations->calls, call->handle);
}

/* Answers a call with a failure. A put that the table has, or that was sent, may yet be stored. */
static void call_refuse(struct core *core, const struct held_call *call,
                        enum toystore_status status, const char *message)
{
    struct toystore_result result = {.status = status, .message = message, .op = call->result.op};
    if (call->state != CALL_NEW)
        result.status = TOYSTORE_INDETERMINATE;
    if (call->done != NULL)
        call->done(core, call->done_handle, &result);
    else
        rpc_fail(core, &call->recall.origin, status, message);
}

/* A wave is sent at once. On a slow link most of its puts time out, and their repetitions queue
 * behind them. Until that queue has drained, only late replies show that the puts arrive. */
uint64_t delegate_unmount_progress_us(const struct core *core)
{
    const struct backlog *backlog = &core->delegations->backlog;
    if (core->delegations->unmounts == 0)
        return 0;
    if (backlog->full || !backlog->running)
        return backlog->progress_us;
    uint64_t since_us = max_u64(backlog->progress_us, backlog->wave_begun_us);
    return max_u64(backlog->progress_us,
                   min_u64(rpc_late_reply_us(core), since_us + LATE_PROGRESS_MS_MAX * 1000ULL));
}

static void call_on_deadline(struct core *core, struct timer *timer)
{
    struct held_call *call = container_of(timer, struct held_call, deadline);
    uint64_t progress_us = is_unmount(call) ? delegate_unmount_progress_us(core) : 0;
    uint64_t extended_us = progress_us + 1000ULL * deadline_ms_of(&call->request);
    if (progress_us != 0 && extended_us > core->now_us) {
        call->deadline_us = extended_us;
        timer_set(core, timer, extended_us, call_on_deadline);
        return;
    }
    call_refuse(core, call,
                call->request.type == TOYSTORE_PUT ? TOYSTORE_NOT_APPLIED : TOYSTORE_UNAVAILABLE,
                "the backlog of a delegated directory could not be published in time");
    call_free(core, call);
}

static void call_try(struct core *core, struct held_call *call)
{
    enum route route = route_call(core, call);
    assert(route != ROUTE_KEEP);
    call->needs_space = route == ROUTE_WAIT_BACKLOG;
    if (route == ROUTE_DONE)
        call_free(core, call);
}

/* Routes a new call. If it must wait, a copy of it joins the waiting calls. */
static void call_begin(struct core *core, struct held_call *first, unsigned deadline_ms)
{
    struct delegations *all = core->delegations;
    first->deadline_us = core->now_us + 1000ULL * deadline_ms;
    enum route route = route_call(core, first);
    if (route == ROUTE_DONE)
        return;
    pool_handle handle;
    struct held_call *call = pool_new(&all->calls, &handle);
    if (call == NULL) {
        call_refuse(core, first, TOYSTORE_BUSY, "too many requests");
        return;
    }
    *call = *first;
    call->handle = handle;
    call->needs_space = route == ROUTE_WAIT_BACKLOG;
    request_copy(&call->arena, &first->request, &call->request);
    call->recall.params = arena_copy(&call->arena, first->recall.params);
    call->recall.frame = NULL;
    all->unmounts += is_unmount(call);
    list_push_back(&all->waiting, &call->link);
    timer_set(core, &call->deadline, call->deadline_us, call_on_deadline);
    if (route == ROUTE_KEEP)
        call_try(core, call);
}

void call_finish(struct core *core, pool_handle handle, const struct toystore_result *result)
{
    struct held_call *call = pool_get(&core->delegations->calls, handle);
    if (call == NULL)
        return;
    assert(call->state == CALL_SENT);
    call->state = CALL_NEW;
    if (result == NULL)
        return;
    call->done(core, call->done_handle, result);
    call_free(core, call);
}

void calls_fail_for_space(struct core *core)
{
    LIST_ITEMS (struct held_call, call, &core->delegations->waiting, link) {
        if (!call->needs_space)
            continue;
        call_refuse(core, call, TOYSTORE_NO_SPACE,
                    "a disk is too full for the backlog of a delegated directory");
        call_free(core, call);
    }
}

/* Routes the waiting calls, first while the ended trees still know their published versions, and
 * then without those trees. */
static void wake_on_timer(struct core *core, struct timer *timer)
{
    (void)timer;
    do {
        LIST_EACH(link, &core->delegations->waiting)
        call_try(core, container_of(link, struct held_call, link));
    } while (trees_reap(core));
    registration_update(core);
}

void calls_wake(struct core *core)
{
    timer_set(core, &core->delegations->wake, core->now_us, wake_on_timer);
}

/* ---- entry points ---- */

void delegate_ask(struct core *core, const struct toystore_request *request, ask_done_fn *done,
                  uint64_t handle)
{
    struct held_call call = {.request = *request, .done = done, .done_handle = handle};
    /* The mount copies flags from the versions that it has read. Only this module sets them. */
    call.request.attributes.flags &= ~(REQUEST_OF_HOLDER | DIRECTORY_DELEGATED);
    if (ask_check(core, request, done, handle))
        call_begin(core, &call, deadline_ms_of(request));
}

void delegate_handle_recall(struct core *core, const struct rpc_request *request)
{
    struct delegations *all = core->delegations;
    struct held_call call = {.recall = *request};
    struct recall_request recall;
    if (all->trees.count == 0 || !recall_request_decode(request->params, &recall)) {
        key_cache_handle_recall(core, request);
        return;
    }
    struct tree *tree = map_get(&all->tops, recall.key);
    if (tree != NULL) {
        tree_on_recall(tree);
        call.barrier = tree->barrier;
    } else if (slice_equal(recall.key, slice_str(KEY_DELEGATORS))) {
        call.barrier = backlog_barrier(&all->backlog);
        call.is_flush = true;
    }
    call_begin(core, &call, LEASE_TERM_MS);
}

bool delegate_has_backlog(const struct core *core)
{
    const struct backlog *backlog = &core->delegations->backlog;
    return backlog->names + backlog->publications.count > 0;
}

void delegate_report(const struct core *core, struct status_report *status)
{
    const struct delegations *all = core->delegations;
    status->delegations = known_u64(all->trees.count);
    status->delegation_backlog = known_u64(all->backlog.names + all->backlog.publications.count);
}

struct delegations *delegations_new(void)
{
    struct delegations *all = base_alloc(sizeof *all);
    pool_init(&all->trees, sizeof(struct tree), TREES_MAX);
    pool_init(&all->calls, sizeof(struct held_call), CALLS_MAX + RPC_INBOUND_MAX);
    /* Each name of the table takes more than 64 bytes, so no batch can be larger. */
    pool_init(&all->backlog.publications, sizeof(struct publication), TABLE_BYTES_MAX / 64);
    list_init(&all->waiting);
    list_init(&all->backlog.dirty);
    list_init(&all->backlog.unsent);
    list_init(&all->backlog.written);
    all->conflicts = conflicts_new();
    return all;
}

void delegations_free(struct delegations *all)
{
    struct held_call *call;
    struct publication *publication;
    struct tree *tree;
    POOL_EACH(call, &all->calls)
    arena_free(&call->arena);
    POOL_EACH(publication, &all->backlog.publications)
    held_version_clear(&publication->version);
    POOL_EACH(tree, &all->trees)
    delegated_tree_free(all, tree);
    pool_free(&all->calls);
    pool_free(&all->backlog.publications);
    pool_free(&all->trees);
    map_free(&all->tops);
    map_free(&all->dirs);
    map_free(&all->names);
    restore_free(all->restore);
    flush_free(all->flush);
    conflicts_free(all->conflicts);
    unapplied_clear(all);
    free(all);
}
