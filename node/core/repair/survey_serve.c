/* survey_serve: records the view of the question, notes the state and Merkle root of each
 * partition, and then counts the missing bodies. In this order, every head that a root stands for
 * is counted. */
#include "core/repair/survey_serve.h"

#include "core/move/survey.h"
#include "core/repair/body_status.h"
#include "core/repair/entropy.h"
#include "core/repair/filler.h"
#include "core/replica/hint.h"
#include "core/replica/tree.h"
#include "core/view/view.h"

#include <stdlib.h>

enum { SERVES_MAX = 256 };

struct survey_serves {
    struct pool open;
};

struct survey_serve {
    struct rpc_origin origin;
    struct survey_request request;
    struct buf partitions;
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

/* A chunk that seemed lost may be on an absent disk of the leaver, so it counts as blocked. While
 * the filler runs, the bodies that its last pass has skipped may have given way to others. A chunk
 * that no file needs does not lower the tolerance, but a removal waits for a writer that may still
 * publish it. A node with a failing device or a stalled drain claims no complete copy, and is not
 * waited for. */
static void count_missing(const struct core *core, bool removes, struct survey_hints_reply *reply)
{
    struct body_counts counts = body_status_counts(core);
    struct filler_status filler = filler_status(core);
    uint64_t listed = body_status_report(core)->missing;
    uint64_t unneeded = removes ? 0 : counts.unneeded;
    uint64_t missing = filler.running ? listed - unneeded : 0;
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
    struct survey_hints_reply reply = {.status = status,
                                       .partitions = buf_slice(&serve->partitions)};
    struct buf removals = {0}, hinted = {0}, out = {0};
    if (view_oldest(core)->number != serve->request.oldest ||
        view_newest(core)->number != serve->request.newest)
        reply.status = TOYSTORE_STALE;
    count_missing(core, serve->request.leaver != 0, &reply);
    reply.removals.count = survey_note_removal(core, serve->request.leaver, &removals);
    reply.removals.items = buf_slice(&removals);
    reply.hinted.count = list_hinted(core, &hinted);
    reply.hinted.items = buf_slice(&hinted);
    survey_hints_reply_encode(&out, &reply);
    rpc_reply(core, &serve->origin, &out);
    buf_free(&removals);
    buf_free(&hinted);
    buf_free(&serve->partitions);
    pool_delete(&core->survey_serves->open, handle);
}

static void serve_on_measured(struct core *core, const struct core_event *event,
                              struct resume resume)
{
    bool is_counted = event->bodies != NULL || event->status == 0;
    serve_reply(core, resume.handle, is_counted ? TOYSTORE_OK : TOYSTORE_IO);
}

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
    if (body_status_can_measure(core))
        disk_room(core, resume_to(serve_on_measured, handle, 0));
    else
        serve_reply(core, handle, TOYSTORE_OK);
}
