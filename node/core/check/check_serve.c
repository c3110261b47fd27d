/* check_serve: serves Check, with which a command starts a check, follows it, and reads its
 * findings page by page. */
#include "core/check/check_priv.h"

enum { FINDINGS_BYTES_MAX = 512 << 10 };

static void reply_progress(struct core *core, const struct rpc_request *request, uint64_t id,
                           uint32_t first)
{
    const struct check *check = check_find(core, id);
    const struct check_result *result = check_result(core, id);
    struct buf summary = {0}, findings = {0};
    uint32_t count = 0;
    if (result != NULL) {
        check_summary_encode(&summary, &result->summary);
        while ((size_t)first + count < result->finding_count && findings.size < FINDINGS_BYTES_MAX)
            check_finding_encode(&findings, &result->findings[first + count++]);
    }
    uint64_t permille = check->keys_read * 1000 / max_u64(check->keys_total, 1);
    RPC_REPLY(core, &request->origin, check_reply,
              {.status = TOYSTORE_OK,
               .id = id,
               .pass = check->pass,
               .permille = (uint32_t)min_u64(permille, 1000),
               .done = result != NULL,
               .summary = buf_slice(&summary),
               .findings = {count, buf_slice(&findings)}});
    buf_free(&summary);
    buf_free(&findings);
    if (result != NULL && count == 0)
        check_end(core, id);
}

void check_handle(struct core *core, const struct rpc_request *request)
{
    struct check_request ask;
    if (!check_request_decode(request->params, &ask) || ask.action > CHECK_REFRESH ||
        ask.path.size > TOYSTORE_KEY_SIZE_MAX || ask.prefix.size > TOYSTORE_KEY_SIZE_MAX) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Check");
        return;
    }
    if (ask.action == CHECK_REFRESH) {
        last_check_read(core, &request->origin);
        return;
    }
    uint64_t id = ask.action == CHECK_START ? check_begin(core, ask.path, ask.prefix) : ask.id;
    struct check *check = check_find(core, id);
    if (check != NULL && ask.action == CHECK_START)
        check->conn = request->origin.conn;
    if (check != NULL && !check->is_automatic && check->conn == request->origin.conn)
        reply_progress(core, request, id, ask.first);
    else if (ask.action == CHECK_START)
        rpc_fail(core, &request->origin, TOYSTORE_BUSY,
                 "too many checks are running at this node; try again later");
    else
        rpc_fail(core, &request->origin, TOYSTORE_NOT_FOUND,
                 "the node has abandoned the check, because the command was paused; repeat it");
}
