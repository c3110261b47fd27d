/* report_cluster: the report "cluster", the evidence from which fs/verdict judges the cluster's
 * health (protocol/health.md#the-verdict). It has this node's reports "members" and "ring", a
 * survey of the fault tolerance, and the report "status" of every member that seems alive. Those
 * are asked for at once, and one that does not arrive in time is left out.
 *
 * With a witness, a chunk that lacks its second copy shows as a hint on one node, and then as a
 * missing body on another. Answers of the same instant can miss both, so the survey is repeated
 * once all reports have arrived.
 *
 * A client knows less than a storage node, and may be unable to reach other clients. So it passes
 * the question to a storage node, and collects the reports itself only if that fails. */
#include "core/report/report_cluster.h"

#include "core/members/members.h"
#include "core/move/fault_tolerance_survey.h"
#include "core/report/report.h"
#include "core/view/view.h"
#include "wire/frame.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    COLLECTIONS_MAX = 64,
    SURVEYS_MAX = 3, /* a change of the layout voids a survey, and comes in two steps */
    PATIENCE_MIN_MS = 100,
    PATIENCE_MAX_MS = 5000,
    CLIENT_PATIENCE_MS = 2000,
    FORWARD_EXTRA_MS = REPLICA_TIMEOUT_MS + 500, /* for the storage node's survey */
    EVIDENCE_SIZE_MAX = FRAME_SIZE_MAX - (64 << 10),
    ESCAPED_SIZE_FACTOR = 2 /* JSON text grows by at most this much as a JSON string */
};

struct collection {
    struct rpc_origin origin; /* sender of the request; unused if `done` is set */
    ask_done_fn *done;
    uint64_t done_handle;
    unsigned patience_ms, open_calls, surveys;
    /* Whether the fault tolerance survey is repeated. */
    enum { REPEAT_UNDECIDED, REPEAT_DUE, REPEAT_BEGUN } repeat;
    struct arena arena; /* memory for `report` */
    struct cluster_report report;
    size_t encoded_size;
    uint64_t asked_us; /* monotonic time at which the members were asked */
};

void report_cluster_init(struct pool *collections)
{
    pool_init(collections, sizeof(struct collection), COLLECTIONS_MAX);
}

void report_cluster_clear(void *object)
{
    struct collection *collection = object;
    if (collection != NULL)
        arena_free(&collection->arena);
}

static void collection_reply(struct core *core, uint64_t handle, struct slice evidence)
{
    struct collection *collection = pool_get(&core->reports->collections, handle);
    struct toystore_version version = {.kind = TOYSTORE_INTERNAL,
                                       .value = slice_to_public(evidence)};
    struct toystore_result result = {.message = "", .versions = &version, .version_count = 1};
    if (collection->done != NULL)
        collection->done(core, collection->done_handle, &result);
    else
        RPC_REPLY(core, &collection->origin, report_reply,
                  {.status = TOYSTORE_OK, .json = evidence});
    report_cluster_clear(collection);
    pool_delete(&core->reports->collections, handle);
}

static survey_done_fn collection_on_survey;

static void collection_end_call(struct core *core, uint64_t handle)
{
    struct collection *collection = pool_get(&core->reports->collections, handle);
    struct buf out = {0};
    if (--collection->open_calls > 0)
        return;
    if (collection->repeat == REPEAT_DUE) {
        collection->repeat = REPEAT_BEGUN;
        *collection->report.tolerance = (struct survey_info){0};
        collection->open_calls += survey_start(core, SURVEY_QUICK, 0, collection_on_survey, handle);
        if (collection->open_calls > 0)
            return;
    }
    REPORT_ENCODE(cluster_report, &out, &collection->report);
    buf_append(&out, "\n", 1);
    collection_reply(core, handle, buf_slice(&out));
    buf_free(&out);
}

static bool decode_report(const struct rpc_answer *answer, struct report_reply *ret)
{
    return answer->status == TOYSTORE_OK && report_reply_decode(answer->result, ret) &&
           ret->status == TOYSTORE_OK;
}

static void collection_on_status(struct core *core, uint64_t handle, uint64_t member,
                                 const struct rpc_answer *answer)
{
    struct collection *collection = pool_get(&core->reports->collections, handle);
    struct report_reply reply;
    struct arena *arena = &collection->arena;
    if (decode_report(answer, &reply) &&
        collection->encoded_size + ESCAPED_SIZE_FACTOR * reply.json.size <= EVIDENCE_SIZE_MAX) {
        struct member_status_info *entry = REPORT_APPEND(arena, &collection->report.reports);
        *entry =
            (struct member_status_info){report_id(arena, member), arena_copy(arena, reply.json)};
        struct reply_time_info *time = REPORT_APPEND(arena, &collection->report.timing->replies);
        *time = (struct reply_time_info){entry->id, core->now_us - collection->asked_us};
        collection->encoded_size +=
            REPORT_SIZE(member_status_info, entry) + REPORT_SIZE(reply_time_info, time);
    }
    collection_end_call(core, handle);
}

static void collection_on_survey(struct core *core, uint64_t handle,
                                 const struct survey_result *result)
{
    struct collection *collection = pool_get(&core->reports->collections, handle);
    if (result->other_view.node == core->id && ++collection->surveys < SURVEYS_MAX &&
        survey_start(core, SURVEY_QUICK, 0, collection_on_survey, handle))
        return;
    if (result->other_view.node != core->id)
        report_tolerance_fields(core, collection->report.tolerance, result);
    if (collection->repeat == REPEAT_UNDECIDED && view_newest(core)->witnessed &&
        result->now.replicated > 0 && result->silent.node == 0)
        collection->repeat = REPEAT_DUE;
    collection_end_call(core, handle);
}

/* Gives each member of the newest layout the number of the last known layout that lacked it. */
static void put_joined_after(const struct core *core, struct arena *arena,
                             struct admission_info_list *ret)
{
    const struct layout *newest = view_newest(core);
    ret->is_known = true;
    for (size_t i = 0; newest != NULL && i < newest->member_count; i++) {
        const struct layout *before = newest;
        while (before != NULL && layout_find(before, newest->members[i].id) != NULL)
            before = view_layout(core, before->number - 1);
        if (before != NULL)
            *REPORT_APPEND(arena, ret) =
                (struct admission_info){report_id(arena, newest->members[i].id), before->number};
    }
}

static void collect(struct core *core, uint64_t handle)
{
    struct collection *collection = pool_get(&core->reports->collections, handle);
    struct cluster_report *report = &collection->report;
    struct arena *arena = &collection->arena;
    report->id = report_id(arena, core->id);
    report->now_s = core_cluster_us(core) / 1000000;
    put_joined_after(core, arena, &report->joined_after);
    report_members(core, arena, &report->members);
    report_ring(core, arena, &report->ring);
    report->tolerance = arena_alloc(arena, sizeof *report->tolerance);
    report->timing = arena_alloc(arena, sizeof *report->timing);
    report->timing->asked_us = core->wall_us;
    report->timing->cluster_ahead_us = core->clock_off_us;
    collection->asked_us = core->now_us;
    collection->encoded_size = REPORT_SIZE(cluster_report, report);

    struct blob *params = RPC_PARAMS(report_request, {.what = slice_str("status")});
    for (size_t i = 0; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        uint64_t limit_ms = member->storing ? PATIENCE_MAX_MS : CLIENT_PATIENCE_MS;
        if (member->id != core->id && !members_alive(core, member->id))
            continue;
        collection->open_calls++;
        rpc_call(core, member->id, METHOD_REPORT, blob_ref(params),
                 (unsigned)min_u64(collection->patience_ms, limit_ms), collection_on_status, handle,
                 member->id);
    }
    blob_unref(&params);
    collection->open_calls += survey_start(core, SURVEY_QUICK, 0, collection_on_survey, handle);
}

static void collection_on_forwarded(struct core *core, uint64_t handle, uint64_t index,
                                    const struct rpc_answer *answer)
{
    struct report_reply reply;
    (void)index;
    if (decode_report(answer, &reply))
        collection_reply(core, handle, reply.json);
    else
        collect(core, handle);
}

/* Returns a storage node that can be asked now, or 0. Different clients prefer different nodes. */
static node_id choose_storage_node(const struct core *core)
{
    const struct layout *newest = core->ready ? view_newest(core) : NULL;
    for (size_t i = 0; newest != NULL && i < newest->member_count; i++) {
        node_id id = newest->members[(core->id + i) % newest->member_count].id;
        if (rpc_reachable(core, id))
            return id;
    }
    return 0;
}

static bool collection_start(struct core *core, const struct collection *wanted)
{
    pool_handle handle;
    char patience[16];
    struct collection *collection = pool_new(&core->reports->collections, &handle);
    if (collection == NULL)
        return false;
    *collection = *wanted;
    node_id storage_node = core->config.storing ? 0 : choose_storage_node(core);
    if (storage_node == 0) {
        collect(core, handle);
        return true;
    }
    snprintf(patience, sizeof patience, "%u", wanted->patience_ms);
    rpc_call(
        core, storage_node, METHOD_REPORT,
        RPC_PARAMS(report_request, {.what = slice_str("cluster"), .argument = slice_str(patience)}),
        wanted->patience_ms + FORWARD_EXTRA_MS, collection_on_forwarded, handle, 0);
    return true;
}

bool report_cluster_ask(struct core *core, ask_done_fn *done, uint64_t handle)
{
    return collection_start(
        core,
        &(struct collection){.done = done, .done_handle = handle, .patience_ms = PATIENCE_MAX_MS});
}

void report_cluster_handle(struct core *core, const struct rpc_origin *origin,
                           struct slice argument)
{
    char *text = base_string(argument), *end;
    uint64_t patience_ms = argument.size == 0 ? PATIENCE_MAX_MS : strtoull(text, &end, 10);
    bool is_valid = argument.size == 0 || end == text + argument.size;
    free(text);
    patience_ms = max_u64(min_u64(patience_ms, PATIENCE_MAX_MS), PATIENCE_MIN_MS);
    struct collection wanted = {.origin = *origin, .patience_ms = (unsigned)patience_ms};
    if (!is_valid)
        rpc_fail(core, origin, TOYSTORE_INVALID, "the argument must be a number of milliseconds");
    else if (!collection_start(core, &wanted))
        rpc_fail(core, origin, TOYSTORE_BUSY, "too many reports are in progress; try again");
}
