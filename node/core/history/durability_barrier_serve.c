/* durability_barrier_serve: a storage node's part in making a snapshot durable
 * (protocol/snapshot-durability.md#the-barrier).
 *
 * A flush fsyncs the bodies and then the store. It succeeds only if the node is *intact* before and
 * after that: it still has every write that it has acknowledged. Verifying is in
 * snapshot_durability_check.c.
 */
#include "core/history/cluster_snapshots_priv.h"
#include "core/replica/tree.h"
#include "core/state/chunk_body_store.h"
#include "core/view/view.h"

void barrier_answer(struct core *core, struct history_call *call, enum toystore_status status,
                    struct obstacle obstacle)
{
    RPC_REPLY(core, &call->origin, barrier_obstacle_reply,
              {.status = status,
               .start = call->mark.start,
               .mark_ms = call->mark.ms,
               .cause = obstacle.cause,
               .member = obstacle.member});
    history_call_free(core, call);
}

/* After a power cut, a write may survive on only one node, even once all have recovered. A new
 * replica stands for a former one, so it must have that one's data. */
static bool is_intact(struct core *core, const struct core_event *room)
{
    uint32_t layout = view_newest(core)->number;
    if ((core->forgot && !journal_was_released(core)) || tree_any_marked(core) ||
        trees_unknown_count(core) > 0 || view_oldest(core)->number != layout ||
        room->bodies == NULL || room->bodies->missing > 0 || room->bodies->unverified > 0)
        return false;
    for (uint32_t partition = 0; partition < view_partition_count(core); partition++)
        if (view_mute(core, partition) || (view_partition(core, partition)->held.layout != layout &&
                                           view_owner(core, partition, core->id)))
            return false;
    return true;
}

/* In the steps of a flush, resume.index is the status so far. */
static enum toystore_status status_after(struct resume resume, bool good,
                                         enum toystore_status otherwise)
{
    return good ? (enum toystore_status)resume.index : otherwise;
}

static void flush_on_last_report(struct core *core, const struct core_event *event,
                                 struct resume resume)
{
    barrier_answer(core, history_call_find(core, resume.handle),
                   status_after(resume, is_intact(core, event), TOYSTORE_UNKNOWN),
                   (struct obstacle){0});
}

static void flush_on_store(struct core *core, const struct core_event *event, struct resume resume)
{
    disk_room(core, resume_to(flush_on_last_report, resume.handle,
                              status_after(resume, event->status == 0, TOYSTORE_IO)));
}

static void flush_on_bodies(struct core *core, const struct core_event *event, struct resume resume)
{
    struct batch batch = {0};
    snapshot_clock_save(core, &batch);
    disk_commit(core, &batch, true,
                resume_to(flush_on_store, resume.handle,
                          status_after(resume, event->status == 0, TOYSTORE_IO)));
}

static void flush_on_first_report(struct core *core, const struct core_event *event,
                                  struct resume resume)
{
    body_flush(core, resume_to(flush_on_bodies, resume.handle,
                               status_after(resume, is_intact(core, event), TOYSTORE_UNKNOWN)));
}

void history_handle_barrier(struct core *core, const struct rpc_request *request)
{
    struct barrier_request in;
    if (!barrier_request_decode(request->params, &in) || in.step > BARRIER_RELEASE) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Barrier");
        return;
    }
    if (view_newest(core) == NULL) {
        rpc_fail(core, &request->origin, TOYSTORE_UNAVAILABLE, "not ready for snapshots");
        return;
    }
    struct history_call *call = history_call_accept(core, request);
    if (call == NULL)
        return;
    if (in.step == BARRIER_RELEASE) {
        journal_release(core, (struct journal_mark){in.start, in.mark_ms});
        verify_release(core, in.at_us);
        barrier_answer(core, call, TOYSTORE_OK, (struct obstacle){0});
        return;
    }
    /* This node may have missed the fence, and must not complete a put behind its mark. */
    snapshot_clock_observe(core, (struct snapshot_marks){.fence_us = in.at_us});
    call->at_us = in.at_us;
    call->mark = journal_mark(core);
    if (in.step == BARRIER_FLUSH)
        disk_room(core, resume_to(flush_on_first_report, call->handle, TOYSTORE_OK));
    else
        verify_journal(core, call);
}
