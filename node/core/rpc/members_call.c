/* members_call: sends one request to several members, and calls back once with all of their
 * replies. */
#include <stdlib.h>

#include "core/rpc/rpc_priv.h"

enum { MEMBERS_CALLS_MAX = 1 << 20 }; /* concurrent calls; the callers have their own limits */

struct members_call {
    members_done_fn *done;
    uint64_t handle;
    size_t pending, count;
    struct rpc_answer *answers;
};

static void call_free(struct members_call *call)
{
    for (size_t i = 0; i < call->count; i++)
        blob_unref(&call->answers[i].frame);
    free(call->answers);
}

static void call_on_reply(struct core *core, uint64_t own, uint64_t index,
                          const struct rpc_answer *answer)
{
    struct members_call *call = pool_get(&core->rpc->members_calls, own);
    node_id from = call->answers[index].from;
    call->answers[index] = *answer;
    call->answers[index].from = from;
    blob_ref(answer->frame);
    if (--call->pending > 0)
        return;
    call->done(core, call->handle, call->answers, call->count);
    call_free(call);
    pool_delete(&core->rpc->members_calls, own);
}

void members_call(struct core *core, const node_id *members, size_t count, enum wire_method method,
                  struct blob *params, unsigned timeout_ms, members_done_fn *done, uint64_t handle)
{
    pool_handle own;
    struct members_call *call = pool_new(&core->rpc->members_calls, &own);
    assert(call != NULL && count > 0);
    *call = (struct members_call){done, handle, count, count, NULL};
    call->answers = base_alloc(count * sizeof *call->answers);
    for (size_t i = 0; i < count; i++) {
        call->answers[i].from = members[i];
        rpc_call(core, members[i], method, blob_ref(params), timeout_ms, call_on_reply, own, i);
    }
    blob_unref(&params);
}

void members_calls_init(struct rpc *rpc)
{
    pool_init(&rpc->members_calls, sizeof(struct members_call), MEMBERS_CALLS_MAX);
}

void members_calls_free(struct rpc *rpc)
{
    struct members_call *call;
    POOL_EACH(call, &rpc->members_calls)
    call_free(call);
    pool_free(&rpc->members_calls);
}
