/* report_top: see report_top.h. All members that seem alive are asked at once. A member without a
 * report is listed with the reason. */
#include "core/report/report_top.h"

#include "core/members/members.h"
#include "core/report/report.h"
#include "core/state/state.h"
#include "wire/frame.h"

#include <stdlib.h>

enum {
    TOPS_MAX = 64,
    PATIENCE_MS = 1000,
    LOADS_SIZE_MAX = FRAME_SIZE_MAX - (512 << 10), /* the rest is for the members' own fields */
    ESCAPED_SIZE_FACTOR = 2 /* JSON text grows by at most this much as a JSON string */
};

void report_top_init(struct pool *tops)
{
    pool_init(tops, sizeof(struct rpc_origin), TOPS_MAX);
}

/* `used` is the encoded size of the members before this one. */
static void add_load(struct member_load_info *info, size_t used, const struct rpc_answer *answer)
{
    struct report_reply reply;
    if (answer == NULL)
        info->unknown = known_text("it is down");
    else if (answer->status == TOYSTORE_INVALID || answer->status == TOYSTORE_NO_METHOD)
        info->unknown = known_text("it runs an older release");
    else if (answer->status != TOYSTORE_OK || !report_reply_decode(answer->result, &reply) ||
             reply.status != TOYSTORE_OK)
        info->unknown = known_text("it does not answer");
    else if (used + ESCAPED_SIZE_FACTOR * reply.json.size > LOADS_SIZE_MAX)
        info->unknown = known_text("the cluster has too many clients for one report");
    else
        info->load = known_bytes(reply.json);
}

static void top_on_answers(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                           size_t count)
{
    struct arena arena = {0};
    struct member_load_info_list members = {0};
    size_t used = 0;
    for (size_t i = 0; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        const struct rpc_answer *answer = NULL;
        for (size_t k = 0; k < count; k++)
            if (answers[k].from == member->id)
                answer = &answers[k];
        if (member->state == TOYSTORE_LEFT && !member->storing) /* it was unmounted */
            continue;
        if (answer == NULL && gone_is(core, member->id))
            continue;
        struct member_load_info *info = REPORT_APPEND(&arena, &members);
        info->name = member->name;
        info->id = report_id(&arena, member->id);
        info->host = member->rpc.host;
        info->storing = member->storing;
        add_load(info, used, answer);
        used += REPORT_SIZE(member_load_info, info);
    }
    REPORT_REPLY(member_load_info_list, core, pool_get(&core->reports->tops, handle), &members);
    pool_delete(&core->reports->tops, handle);
    arena_free(&arena);
}

void report_top_handle(struct core *core, const struct rpc_origin *origin)
{
    pool_handle handle;
    struct rpc_origin *kept = pool_new(&core->reports->tops, &handle);
    if (kept == NULL) {
        rpc_fail(core, origin, TOYSTORE_BUSY, "too many reports are in progress; try again");
        return;
    }
    *kept = *origin;
    node_id *ids = base_alloc(members_count(core) * sizeof *ids);
    size_t count = 0;
    for (size_t i = 0; i < members_count(core); i++) {
        node_id id = members_at(core, i)->id;
        if (id == core->id || members_alive(core, id))
            ids[count++] = id;
    }
    members_call(core, ids, count, METHOD_REPORT,
                 RPC_PARAMS(report_request, {.what = slice_str("load")}), PATIENCE_MS,
                 top_on_answers, handle);
    free(ids);
}
