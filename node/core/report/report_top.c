/* report_top: asks all members that seem alive at once. A member without a report is listed with
 * the reason. */
#include "core/report/report_top.h"

#include "base/json.h"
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

/* A report is embedded as a string, so that a malformed one cannot affect the others. */
static void add_load(struct json *json, const struct rpc_answer *answer)
{
    struct report_reply reply;
    if (answer == NULL)
        json_text(json, "unknown", "it is down");
    else if (answer->status == TOYSTORE_INVALID || answer->status == TOYSTORE_NO_METHOD)
        json_text(json, "unknown", "it runs an older release");
    else if (answer->status != TOYSTORE_OK || !report_reply_decode(answer->result, &reply) ||
             reply.status != TOYSTORE_OK)
        json_text(json, "unknown", "it does not answer");
    else if (json->out->size + ESCAPED_SIZE_FACTOR * reply.json.size > LOADS_SIZE_MAX)
        json_text(json, "unknown", "the cluster has too many clients for one report");
    else
        json_bytes(json, "load", reply.json);
}

static void top_on_answers(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                           size_t count)
{
    struct buf out = {0};
    struct json json = {.out = &out};
    json_open(&json, NULL, '[');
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
        json_open(&json, NULL, '{');
        json_text(&json, "name", member->name);
        json_hex64(&json, "id", member->id);
        json_text(&json, "host", member->rpc.host);
        json_bool(&json, "storing", member->storing);
        add_load(&json, answer);
        json_close(&json, '}');
    }
    json_close(&json, ']');
    buf_append(&out, "\n", 1);
    RPC_REPLY(core, pool_get(&core->reports->tops, handle), report_reply,
              {.status = TOYSTORE_OK, .json = buf_slice(&out)});
    pool_delete(&core->reports->tops, handle);
    buf_free(&out);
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
