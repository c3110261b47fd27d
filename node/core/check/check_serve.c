/* check_serve: serves Check, with which a command starts a check, follows it, and reads its
 * findings page by page. */
#include "core/check/check_priv.h"

enum { FINDINGS_BYTES_MAX = 512 << 10 };

static void reply_progress(struct core *core, const struct rpc_request *request,
                           struct check *check, uint32_t first)
{
    uint64_t id = check->operation.handle;
    const struct check_result *result = check_result(core, id);
    struct buf summary = {0}, findings = {0};
    uint32_t count = 0;
    check->conn = request->origin.conn;
    if (result != NULL) {
        check_summary_encode(&summary, &result->summary);
        while ((size_t)first + count < result->finding_count && findings.size < FINDINGS_BYTES_MAX)
            check_finding_encode(&findings, &result->findings[first + count++]);
    }
    uint64_t permille = check->keys_read * 1000 / max_u64(check->keys_total, 1);
    uint64_t now_us = core_cluster_us(core);
    uint64_t age_us = now_us - min_u64(check->checkpoint.head.times.began_us, now_us);
    RPC_REPLY(core, &request->origin, check_continued_reply,
              {.status = TOYSTORE_OK,
               .id = check->token,
               .pass = check->pass,
               .permille = (uint32_t)min_u64(permille, 1000),
               .done = result != NULL,
               .summary = buf_slice(&summary),
               .findings = {count, buf_slice(&findings)},
               .progress = check->progress,
               .continued_s = check->checkpoint.has_continued ? age_us / 1000000 + 1 : 0});
    buf_free(&summary);
    buf_free(&findings);
    if (result != NULL && count == 0)
        check_end_reported(core, id);
}

/* The token is random, so that it names no other check after a restart of this node. */
static struct check *start(struct core *core, const struct check_request *ask, struct slice params)
{
    struct continue_check_request longer;
    uint64_t id = continue_check_request_decode(params, &longer)
                      ? check_begin_lasting(core, ask->path, ask->prefix,
                                            (struct check_options){.continues = longer.continues,
                                                                   .earlier_token = ask->id})
                      : check_begin(core, ask->path, ask->prefix);
    struct check *check = check_find(core, id);
    if (check != NULL)
        check->token = prng_next(&core->prng) | 1;
    return check;
}

static struct check *find_by_token(struct core *core, uint64_t token)
{
    struct check *check;
    POOL_EACH(check, &core->checker->checks)
    if (token != 0 && check->token == token && !check->is_ended)
        return check;
    return NULL;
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
    if (ask.action == CHECK_START && ask.id != 0 && !core->ready) {
        rpc_fail(core, &request->origin, TOYSTORE_BUSY,
                 "the node has restarted, and has not joined its cluster yet; repeat the command");
        return;
    }
    struct check *check = ask.action == CHECK_START ? start(core, &ask, request->params)
                                                    : find_by_token(core, ask.id);
    if (check != NULL)
        reply_progress(core, request, check, ask.first);
    else if (ask.action == CHECK_START)
        rpc_fail(core, &request->origin, TOYSTORE_BUSY,
                 "too many checks are running at this node; try again later");
    else
        rpc_fail(core, &request->origin, TOYSTORE_NOT_FOUND,
                 "the node has abandoned the check, because the command was paused or the node "
                 "has restarted; repeat it");
}
