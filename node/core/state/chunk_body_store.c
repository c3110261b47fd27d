/* chunk_body_store: turns the calls of chunk_body_store.h into actions. Only storage nodes make
 * them. */
#include "core/state/chunk_body_store.h"

#include "core/state/state.h"

static struct action *request(struct core *core, enum body_call_kind kind, struct slice key,
                              unsigned flags, struct resume resume)
{
    assert(core->config.storing);
    struct action *action = core_act(core, ACTION_BODY);
    if (retention_is_off(&core->retention))
        flags &= ~(unsigned)BODY_SPARES_SNAPSHOTS;
    action->resume = resume;
    action->key = blob_copy(key);
    action->body_call = (struct body_call){.kind = kind, .flags = flags};
    return action;
}

void body_stage(struct core *core, struct slice key, struct slice body, struct blob *in,
                unsigned flags, struct resume resume)
{
    struct action *action = request(core, BODY_STAGE, key, flags, resume);
    action->body = in != NULL ? blob_ref(in) : blob_copy(body);
    action->body_call.bytes = in != NULL ? body : blob_slice(action->body);
}

void body_unstage(struct core *core, uint64_t ticket)
{
    request(core, BODY_UNSTAGE, slice_of(NULL, 0), 0, (struct resume){0})->body_call.ticket =
        ticket;
}

void body_load(struct core *core, struct slice key, unsigned flags, struct resume resume)
{
    request(core, BODY_LOAD, key, flags, resume);
}

void body_load_range(struct core *core, struct slice key, uint64_t offset, uint64_t size,
                     struct resume resume)
{
    struct body_call *call = &request(core, BODY_LOAD, key, 0, resume)->body_call;
    call->offset = offset;
    call->size = size;
}

void body_check(struct core *core, struct slice key, unsigned flags, struct resume resume)
{
    request(core, BODY_CHECK, key, flags, resume);
}

void body_measure(struct core *core, struct slice key, unsigned flags, struct resume resume)
{
    request(core, BODY_MEASURE, key, flags, resume);
}

void body_flush(struct core *core, struct resume resume)
{
    request(core, BODY_FLUSH, slice_of(NULL, 0), 0, resume);
}

void body_list_missing(struct core *core, struct slice after, size_t limit, struct resume resume)
{
    request(core, BODY_LIST_MISSING, after, 0, resume)->limit = limit;
}

void body_scrub(struct core *core)
{
    request(core, BODY_SCRUB, slice_of(NULL, 0), 0, (struct resume){0});
}

void body_drain(struct core *core, struct slice path, struct resume resume)
{
    request(core, BODY_DRAIN, path, BODY_SPARES_SNAPSHOTS, resume);
}

void body_continue_drains(struct core *core, struct resume resume)
{
    body_drain(core, slice_of(NULL, 0), resume);
}

void batch_body(struct batch *batch, enum body_change_kind kind, struct slice key, uint64_t ticket)
{
    assert(batch->body.kind == BODY_UNCHANGED);
    batch->body = (struct body_change){.kind = kind, .key = blob_copy(key), .ticket = ticket};
}
