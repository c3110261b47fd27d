/* last_check: the result of the last check of the whole store, in KEY_LAST_CHECK. Each storage node
 * has a copy for its reports, and is told when that is out of date. A check that was not complete
 * adds its reason to the record, and leaves the last complete result there. */
#include "core/check/check_priv.h"

#include "core/ask/ask.h"
#include "core/members/members.h"
#include "core/view/view.h"
#include "wire/reports.h"

#include <stdio.h>
#include <stdlib.h>

enum { REREAD_MS = 10 * 60 * 1000 };

void check_get(struct core *core, const char *key, ask_done_fn *done, uint64_t handle)
{
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = slice_to_public(slice_str(key)), .strict = 1};
    ask(core, &get, NULL, done, handle);
}

void check_put(struct core *core, const char *key, struct slice value, ask_done_fn *done,
               uint64_t handle)
{
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .key = slice_to_public(slice_str(key)),
                                   .kind = TOYSTORE_INTERNAL,
                                   .value = slice_to_public(value),
                                   .exclusive = true,
                                   .durable = true,
                                   .strict = 1,
                                   .deadline_ms = CHECK_TIMEOUT_MS};
    ask(core, &put, NULL, done, handle);
}

const struct last_check *last_check(const struct core *core)
{
    return &core->checker->last;
}

/* A malformed record counts as none, so that a check is due and replaces it. */
static bool decode(const struct toystore_result *result, struct last_check *ret)
{
    struct check_record record;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND)
        return false;
    *ret = (struct last_check){.known = true};
    if (result->version_count == 0 ||
        !check_record_decode(slice_public(result->versions[0].value), &record))
        return true;
    if (!check_summary_decode(record.summary, &ret->summary))
        ret->summary = (struct check_summary){0};
    ret->summary.problem = slice_of(NULL, 0);
    ret->removed = record.removed;
    ret->failed_s = record.failed_s;
    if (record.problem.size > 0)
        memcpy(ret->problem, record.problem.data,
               min_size(record.problem.size, sizeof ret->problem - 1));
    return true;
}

/* ---- reading ---- */

struct last_check_read {
    uint64_t number;
    struct rpc_origin origin;
    bool has_origin;
};

void last_check_pool_init(struct pool *reads)
{
    enum { READS_MAX = 64 };
    pool_init(reads, sizeof(struct last_check_read), READS_MAX);
}

static void read_on_result(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct checker *checker = core->checker;
    const struct last_check_read *read = pool_get(&checker->reading, handle);
    if (read->number > checker->last_read && decode(result, &checker->last)) {
        checker->last_read = read->number;
        checker->schedule.read_due_us = core->now_us + REREAD_MS * 1000ULL;
    }
    if (read->has_origin)
        RPC_REPLY(core, &read->origin, check_reply, {.status = TOYSTORE_OK});
    pool_delete(&checker->reading, handle);
}

void last_check_read(struct core *core, const struct rpc_origin *origin)
{
    struct checker *checker = core->checker;
    pool_handle handle;
    struct last_check_read *read = pool_new(&checker->reading, &handle);
    checker->schedule.read_due_us = core->now_us + CHECK_TIMEOUT_MS * 1000ULL;
    if (read == NULL) {
        if (origin != NULL)
            rpc_fail(core, origin, TOYSTORE_BUSY, "too many requests are in progress");
        return;
    }
    *read = (struct last_check_read){.number = ++checker->reads, .has_origin = origin != NULL};
    if (origin != NULL)
        read->origin = *origin;
    check_get(core, KEY_LAST_CHECK, read_on_result, handle);
}

/* ---- storing ---- */

static void store_on_told(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                          size_t count)
{
    struct check *check = check_find(core, handle);
    (void)answers, (void)count; /* a node that has not answered reads the record later */
    if (check != NULL)
        check_continue(core, check);
}

static void store_on_retry(struct core *core, struct timer *timer)
{
    last_check_store(core, check_find(core, timer->handle));
}

static void store_on_put(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct check *check = check_find(core, handle);
    if (result->status != TOYSTORE_OK && check != NULL && check->problem[0] == '\0' &&
        check_retry_later(core, check, store_on_retry))
        return;
    size_t count;
    node_id *nodes = view_everybody(core, &count);
    if (result->status != TOYSTORE_OK)
        core_log(core, LOG_WARNING, "the result of the check was not stored: %s",
                 toystore_status_meaning(result->status));
    members_call(core, nodes, count, METHOD_CHECK,
                 RPC_PARAMS(check_request, {.action = CHECK_REFRESH}), REPLICA_TIMEOUT_MS * 3,
                 store_on_told, handle);
    free(nodes);
}

static void store(struct core *core, const struct check *check, const struct last_check *last)
{
    struct buf summary = {0}, value = {0};
    if (last->summary.time_s != 0)
        check_summary_encode(&summary, &last->summary);
    check_record_encode(&value, &(struct check_record){.summary = buf_slice(&summary),
                                                       .removed = last->removed,
                                                       .failed_s = last->failed_s,
                                                       .problem = slice_str(last->problem)});
    check_put(core, KEY_LAST_CHECK, buf_slice(&value), store_on_put, check->operation.handle);
    buf_free(&summary);
    buf_free(&value);
}

static void store_on_get(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct check *check = check_find(core, handle);
    struct last_check last;
    if (check == NULL)
        return;
    if (!decode(result, &last)) {
        check_continue(core, check);
        return;
    }
    last.failed_s = check->result.summary.time_s;
    snprintf(last.problem, sizeof last.problem, "%s", check->problem);
    store(core, check, &last);
}

void last_check_store(struct core *core, struct check *check)
{
    if (check->problem[0] != '\0')
        check_get(core, KEY_LAST_CHECK, store_on_get, check->operation.handle);
    else
        store(core, check,
              &(struct last_check){.summary = check->result.summary, .removed = check->removed});
}

/* ---- reporting ---- */

static const char *result_word(const struct last_check *last)
{
    const struct check_summary *summary = &last->summary;
    if (!last->known)
        return "unknown";
    if (summary->lost + summary->unavailable + summary->degraded + summary->wrong_links +
            summary->unreachable >
        0)
        return "damage";
    if (last->failed_s != 0)
        return "incomplete";
    return summary->time_s != 0 ? "clean" : "never";
}

void last_check_report(const struct core *core, struct status_report *status)
{
    const struct last_check *last = last_check(core);
    const struct check_summary *summary = &last->summary;
    uint64_t now_s = core_cluster_us(core) / 1000000;
    if (!core->config.storing)
        return;
    status->check_result = known_text(result_word(last));
    status->check_incomplete = known_bool(last->failed_s != 0);
    if (last->failed_s != 0)
        status->check_problem = known_text(last->problem);
    if (summary->time_s == 0)
        return;
    status->check_age_seconds = known_u64(now_s - min_u64(summary->time_s, now_s));
    status->check_lost = known_u64(summary->lost);
    status->check_unavailable = known_u64(summary->unavailable);
    status->check_degraded = known_u64(summary->degraded);
    status->check_wrong_links = known_u64(summary->wrong_links);
    status->check_unreachable = known_u64(summary->unreachable);
    status->check_unreferenced_chunks = known_u64(summary->unreferenced_chunks);
    status->check_unreferenced_bytes = known_u64(summary->unreferenced_bytes);
}
