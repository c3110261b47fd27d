/* fault_tolerance_survey_serve: answers a fault tolerance survey. It records the view of the
 * request, notes the state and Merkle root of each partition, and then counts the missing bodies.
 * In this order, every head that a root stands for is counted.
 *
 * A copy counts once it is on disk, so the answer then waits for a flush of what it describes. If
 * the disk is too slow for that, data that was received from other replicas counts as lacking. */
#include "core/repair/fault_tolerance_survey_serve.h"

#include "core/move/fault_tolerance_survey.h"
#include "core/repair/chunk_damage_status.h"
#include "core/repair/entropy.h"
#include "core/repair/chunk_refetch.h"
#include "core/replica/hint.h"
#include "core/replica/repair_data_flush.h"
#include "core/replica/tree.h"
#include "core/state/chunk_body_store.h"
#include "core/view/view.h"

#include <stdlib.h>

enum {
    SERVES_MAX = 256,
    /* The time for a flush. Each is well below the asker's timeout. */
    QUICK_FLUSH_MS = REPLICA_TIMEOUT_MS / 2,
    REMOVAL_FLUSH_MS = 2000
};

struct survey_serves {
    struct pool open;
    uint64_t flushed_us; /* all of this node's changes before this time are durable */
};

struct survey_serve {
    struct rpc_origin origin;
    struct survey_request request;
    struct buf partitions, hinted;
    struct survey_hints_reply reply; /* the reply's counts, while the flush is awaited */
    uint64_t measured_us;
    uint64_t
        mark; /* position (replica/repair_data_flush.h) of all data received by `measured_us` */
    /* Position up to which received data must be durable for this node to count. */
    uint64_t needed_mark;
    struct timer timer;
};

struct survey_serves *survey_serves_new(void)
{
    struct survey_serves *serves = base_alloc(sizeof *serves);
    pool_init(&serves->open, sizeof(struct survey_serve), SERVES_MAX);
    return serves;
}

void survey_serves_free(struct survey_serves *serves)
{
    struct survey_serve *serve;
    POOL_EACH(serve, &serves->open)
    {
        buf_free(&serve->partitions);
        buf_free(&serve->hinted);
    }
    pool_free(&serves->open);
    free(serves);
}

static void describe_partitions(struct core *core, struct buf *out)
{
    const struct layout *oldest = view_oldest(core);
    for (uint32_t number = 0; number < layout_partition_count(oldest); number++) {
        if (!view_owner(core, number, core->id))
            continue;
        const struct partition *partition = view_partition(core, number);
        struct hash128 root = tree_root(core, number);
        uint8_t state =
            partition->held.layout >= oldest->number ? REPLICA_CAUGHT_UP : REPLICA_BEHIND;
        if (oldest->witnessed && entropy_behind(core, number))
            state = REPLICA_BEHIND; /* it may have missed chunks whose hints are lost */
        if (partition->mute)
            state = REPLICA_RECOVERING;
        buf_append(out, &state, 1);
        buf_append(out, root.bytes, SURVEY_ENTRY_SIZE - 1);
    }
}

/* A chunk that seemed lost may be on an absent disk of the leaver, so it counts as blocked until
 * its loss is acknowledged. If the filler's last pass is outdated, the bodies that it has skipped
 * may have given way to others. A chunk
 * that no file needs does not lower the tolerance, but a removal waits for a writer that may still
 * publish it. A node with a failing device or a stalled drain claims no complete copy, and is not
 * waited for. */
static void count_missing(const struct core *core, bool removes, struct survey_hints_reply *reply)
{
    struct body_counts counts = body_status_counts(core);
    struct filler_status filler = filler_status(core);
    uint64_t listed = body_status_report(core)->missing;
    uint64_t unneeded = removes ? 0 : counts.unneeded;
    uint64_t missing = filler.is_outdated ? listed - unneeded : 0;
    uint64_t wanted = counts.missing + (removes ? min_u64(filler.unpublished, listed) : 0);
    reply->blocked = counts.blocked + counts.lost + counts.on_absent_disks;
    reply->untried =
        max_u64(missing, wanted) - reply->blocked + counts.unverified - counts.undrained;
    reply->blocked += counts.undrained + body_status_on_failing_devices(core);
}

static uint32_t list_hinted(const struct core *core, struct buf *ids)
{
    const struct layout *oldest = view_oldest(core);
    uint32_t count = 0;
    for (size_t i = 0; i < oldest->member_count; i++)
        if (hints_count(core, oldest->members[i].id) != 0) {
            wire_put_NODE(ids, oldest->members[i].id);
            count++;
        }
    return count;
}

static void serve_reply(struct core *core, uint64_t handle, enum toystore_status status)
{
    struct survey_serve *serve = pool_get(&core->survey_serves->open, handle);
    struct survey_hints_reply reply = serve->reply;
    struct buf removals = {0}, out = {0};
    reply.status = status;
    reply.partitions = buf_slice(&serve->partitions);
    if (view_oldest(core)->number != serve->request.oldest ||
        view_newest(core)->number != serve->request.newest)
        reply.status = TOYSTORE_STALE;
    count_missing(core, serve->request.leaver != 0, &reply);
    reply.blocked = max_u64(reply.blocked, serve->reply.blocked);
    reply.untried = max_u64(reply.untried, serve->reply.untried);
    if (!received_is_durable(core, serve->needed_mark))
        reply.untried = max_u64(reply.untried, 1);
    reply.removals.count = survey_note_removal(core, serve->request.leaver, &removals);
    reply.removals.items = buf_slice(&removals);
    reply.hinted.items = buf_slice(&serve->hinted);
    survey_hints_reply_encode(&out, &reply);
    rpc_reply(core, &serve->origin, &out);
    buf_free(&removals);
    timer_cancel(core, &serve->timer);
    buf_free(&serve->hinted);
    buf_free(&serve->partitions);
    pool_delete(&core->survey_serves->open, handle);
}

/* ---- the flush; the timer may have ended the answer before any of its steps ---- */

static enum toystore_status status_of_measuring(const struct core_event *event)
{
    return event->bodies != NULL || event->status == 0 ? TOYSTORE_OK : TOYSTORE_IO;
}

static void flush_on_measured(struct core *core, const struct core_event *event,
                              struct resume resume)
{
    if (pool_get(&core->survey_serves->open, resume.handle) != NULL)
        serve_reply(core, resume.handle, status_of_measuring(event));
}

/* resume.index: the bodies were flushed. If not, the body store now reports those in doubt. */
static void flush_on_committed(struct core *core, const struct core_event *event,
                               struct resume resume)
{
    struct survey_serves *serves = core->survey_serves;
    const struct survey_serve *serve = pool_get(&serves->open, resume.handle);
    if (serve == NULL)
        return;
    if (event->status == 0)
        received_on_flushed(core, serve->mark);
    if (event->status == 0 && resume.index)
        serves->flushed_us = max_u64(serves->flushed_us, serve->measured_us);
    if (!resume.index && body_status_can_measure(core))
        disk_room(core, resume_to(flush_on_measured, resume.handle, 0));
    else
        serve_reply(core, resume.handle, TOYSTORE_OK);
}

static void flush_on_bodies(struct core *core, const struct core_event *event, struct resume resume)
{
    disk_commit(core, &(struct batch){0}, true,
                resume_to(flush_on_committed, resume.handle, event->status == 0));
}

static void flush_on_timer(struct core *core, struct timer *timer)
{
    serve_reply(core, timer->handle, TOYSTORE_OK);
}

/* Beside a witness, or after a removal, anything here may be the only second copy, even of a write
 * whose fsync this node has missed. Otherwise a quorum has fsynced each record, and only fetched
 * bodies replace durable copies. */
static void serve_flush(struct core *core, uint64_t handle)
{
    struct survey_serve *serve = pool_get(&core->survey_serves->open, handle);
    bool removes = serve->request.leaver != 0;
    bool needs_all = removes || view_oldest(core)->witnessed;
    count_missing(core, removes, &serve->reply);
    serve->measured_us = core->now_us;
    serve->mark = received_latest(core);
    serve->needed_mark = needs_all ? serve->mark : filler_status(core).filled_mark;
    if (received_is_durable(core, serve->mark) &&
        !(needs_all && core->changed_us >= core->survey_serves->flushed_us)) {
        serve_reply(core, handle, TOYSTORE_OK);
        return;
    }
    serve->timer.handle = handle;
    timer_set_after_ms(core, &serve->timer, removes ? REMOVAL_FLUSH_MS : QUICK_FLUSH_MS,
                       flush_on_timer);
    body_flush(core, resume_to(flush_on_bodies, handle, 0));
}

static void serve_on_measured(struct core *core, const struct core_event *event,
                              struct resume resume)
{
    if (status_of_measuring(event) == TOYSTORE_OK)
        serve_flush(core, resume.handle);
    else
        serve_reply(core, resume.handle, TOYSTORE_IO);
}

/* ---- the request ---- */

/* An older node that is told to remove a member asks only for missing bodies, and refuses or waits
 * if there are any. What a survey finds is therefore reported to it as a missing body. */
static void older_on_surveyed(struct core *core, uint64_t handle,
                              const struct survey_result *result)
{
    struct survey_serve *serve = pool_get(&core->survey_serves->open, handle);
    bool is_known = result->other_view.node == 0 && result->silent.node == 0;
    bool may_lose = !tolerance_keeps_all(&result->at_best) || result->stuck.node != 0;
    RPC_REPLY(core, &serve->origin, missing_reply,
              {.status = is_known ? TOYSTORE_OK : TOYSTORE_BUSY,
               .blocked = may_lose ? max_u64(result->stuck.chunks, 1) : 0,
               .untried = result->fetching.chunks});
    pool_delete(&core->survey_serves->open, handle);
}

void survey_handle(struct core *core, const struct rpc_request *request)
{
    struct survey_request survey = {0};
    pool_handle handle;
    if (core->protocol.speaks < PROTOCOL_SURVEYS ||
        !missing_request_decode(request->params, &(struct missing_request){0})) {
        body_status_handle_missing(core, request);
        return;
    }
    bool is_older = !survey_request_decode(request->params, &survey);
    if (!is_older &&
        view_admit_layouts(core, survey.oldest, survey.newest, request) == ADMIT_PARKED)
        return;
    struct survey_serve *serve = pool_new(&core->survey_serves->open, &handle);
    if (serve != NULL && is_older &&
        !survey_start(core, SURVEY_QUICK, 0, older_on_surveyed, handle)) {
        pool_delete(&core->survey_serves->open, handle);
        serve = NULL;
    }
    if (serve == NULL) {
        rpc_fail(core, &request->origin, TOYSTORE_BUSY, "too many surveys are under way");
        return;
    }
    *serve = (struct survey_serve){.origin = request->origin, .request = survey};
    if (is_older)
        return;
    describe_partitions(core, &serve->partitions);
    serve->reply.hinted.count = list_hinted(core, &serve->hinted);
    if (body_status_can_measure(core))
        disk_room(core, resume_to(serve_on_measured, handle, 0));
    else
        serve_flush(core, handle);
}
