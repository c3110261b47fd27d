/* deferred_change_flush: before a snapshot is taken, every member publishes the changes that it has
 * acknowledged but put off, such as directory times
 * (protocol/snapshot-sealing.md#deferred-changes).
 *
 * Normal path: one Publish request goes to each live member, whose file layer answers it.
 * A member whose puts are slow answers BUSY in time, and is then asked once more with a longer
 * limit. A member that is silent, or too old for the request, is left out: the snapshot does not
 * depend on a paused or dead mount. */
#include "core/history/cluster_snapshots_priv.h"
#include "core/members/members.h"

#include <stdlib.h>

enum {
    FIRST_WAIT_MS = 500,
    SECOND_WAIT_MS = 2 * PUT_DEADLINE_MS, /* for a file, and then for its directory */
    REPLY_MS = 1000                       /* for the request and its reply to travel */
};

/* ---- at a member ---- */

static void answer(struct core *core, struct history_call *call, enum toystore_status status)
{
    RPC_REPLY(core, &call->origin, publish_deferred_reply, {.status = status});
    history_call_free(core, call);
}

static void call_on_published(struct core *core, const struct core_event *event,
                              struct resume resume)
{
    struct history_call *call = pool_get(&core->history->calls, resume.handle);
    (void)event;
    if (call != NULL)
        answer(core, call, TOYSTORE_OK);
}

static void call_on_deadline(struct core *core, struct timer *timer)
{
    answer(core, container_of(timer, struct history_call, timer), TOYSTORE_BUSY);
}

void history_handle_publish(struct core *core, const struct rpc_request *request)
{
    struct publish_deferred_request in;
    if (!publish_deferred_request_decode(request->params, &in)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Publish");
        return;
    }
    struct history_call *call = history_call_accept(core, request);
    if (call == NULL)
        return;
    timer_set_after_ms(core, &call->timer, min_u64(in.wait_ms, SECOND_WAIT_MS), call_on_deadline);
    core_act(core, ACTION_PUBLISH)->resume = resume_to(call_on_published, call->handle, 0);
}

/* ---- at the node that takes the snapshot ---- */

static void ask_members(struct core *core, const node_id *ids, size_t count, unsigned wait_ms);

static void members_on_replies(struct core *core, uint64_t wait_ms,
                               const struct rpc_answer *answers, size_t count)
{
    node_id *busy = base_alloc(count * sizeof *busy);
    size_t busy_count = 0;
    for (size_t i = 0; i < count; i++) {
        struct publish_deferred_reply reply;
        if (answers[i].status == TOYSTORE_OK &&
            publish_deferred_reply_decode(answers[i].result, &reply) &&
            reply.status == TOYSTORE_BUSY)
            busy[busy_count++] = answers[i].from;
    }
    for (size_t i = 0; wait_ms == SECOND_WAIT_MS && i < busy_count; i++)
        core_log(core, LOG_WARNING,
                 "a snapshot may lack the latest empty files and directory times of %s, which "
                 "could not publish them in time",
                 seal_member_name(core, busy[i]));
    if (wait_ms == FIRST_WAIT_MS && busy_count > 0)
        ask_members(core, busy, busy_count, SECOND_WAIT_MS);
    else
        core->history->takes.on_published(core);
    free(busy);
}

static void ask_members(struct core *core, const node_id *ids, size_t count, unsigned wait_ms)
{
    members_call(core, ids, count, METHOD_PUBLISH,
                 RPC_PARAMS(publish_deferred_request, {.wait_ms = wait_ms}), wait_ms + REPLY_MS,
                 members_on_replies, wait_ms);
}

void deferred_publish_all(struct core *core, void (*done)(struct core *core))
{
    node_id *ids = base_alloc((members_count(core) + 1) * sizeof *ids);
    size_t count = 0;
    ids[count++] = core->id;
    for (size_t i = 0; i < members_count(core); i++) {
        node_id id = members_at(core, i)->id;
        if (id != core->id && members_alive(core, id))
            ids[count++] = id;
    }
    core->history->takes.on_published = done;
    ask_members(core, ids, count, FIRST_WAIT_MS);
    free(ids);
}
