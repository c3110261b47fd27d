/* member_versions: see member_versions.h. A member answers the report "version" with a JSON string.
 * A member that is down, or does not answer in time, has no version. */
#include "core/report/member_versions.h"

#include "base/map.h"
#include "core/members/members.h"
#include "core/report/report.h"
#include "core/state/state.h"

enum { QUERIES_MAX = 64, PATIENCE_MS = 1000 };

/* Every release that lacks the report "version" has this number. */
#define EARLIER_VERSION "0.1.0"

struct member_versions {
    struct rpc_origin origin;
    unsigned open_calls;
    struct map by_id; /* node_id -> the member's program version (char *) */
};

void member_versions_init(struct pool *queries)
{
    pool_init(queries, sizeof(struct member_versions), QUERIES_MAX);
}

void member_versions_clear(void *object)
{
    struct member_versions *versions = object;
    if (versions == NULL)
        return;
    map_free_with_values(&versions->by_id);
}

/* Returns an empty slice if the answer has no version. Versions contain nothing that JSON escapes.
 */
static struct slice version_of(const struct rpc_answer *answer)
{
    struct report_reply reply;
    if (answer->status == TOYSTORE_INVALID &&
        slice_equal(answer->message, slice_str("no such report")))
        return slice_str(EARLIER_VERSION);
    if (answer->status != TOYSTORE_OK || !report_reply_decode(answer->result, &reply) ||
        reply.status != TOYSTORE_OK || reply.json.size < 2 || reply.json.data[0] != '"')
        return slice_of(NULL, 0);
    const uint8_t *start = reply.json.data + 1;
    const uint8_t *end = memchr(start, '"', min_size(reply.json.size - 1, NAME_SIZE_MAX + 1));
    return slice_of(start, end != NULL ? (size_t)(end - start) : 0);
}

static void query_on_answer(struct core *core, uint64_t handle, uint64_t id,
                            const struct rpc_answer *answer)
{
    struct member_versions *versions = pool_get(&core->reports->version_queries, handle);
    struct slice version = version_of(answer);
    if (version.size > 0)
        map_put(&versions->by_id, slice_of(&id, sizeof id), base_string(version));
    if (--versions->open_calls > 0)
        return;
    struct arena arena = {0};
    struct member_info_list members = {0};
    report_members(core, &arena, &members);
    for (size_t i = 0; i < members.count; i++) {
        const char *text = map_get(&versions->by_id, slice_of(&members_at(core, i)->id, sizeof id));
        members.items[i].version =
            text != NULL ? known_text(text) : (struct optional_text){.is_null = true};
    }
    REPORT_REPLY(member_info_list, core, &versions->origin, &members);
    arena_free(&arena);
    member_versions_clear(versions);
    pool_delete(&core->reports->version_queries, handle);
}

void member_versions_handle(struct core *core, const struct rpc_origin *origin)
{
    pool_handle handle;
    struct member_versions *versions = pool_new(&core->reports->version_queries, &handle);
    if (versions == NULL) {
        rpc_fail(core, origin, TOYSTORE_BUSY, "too many reports are in progress; try again");
        return;
    }
    *versions = (struct member_versions){.origin = *origin};
    struct blob *params = RPC_PARAMS(report_request, {.what = slice_str("version")});
    for (size_t i = 0; i < members_count(core); i++) {
        node_id id = members_at(core, i)->id;
        if (!rpc_reachable(core, id)) /* this node itself always is */
            continue;
        versions->open_calls++;
        rpc_call(core, id, METHOD_REPORT, blob_ref(params), PATIENCE_MS, query_on_answer, handle,
                 id);
    }
    blob_unref(&params);
}
