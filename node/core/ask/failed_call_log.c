/* failed_call_log: see failed_call_log.h. */
#include "core/ask/failed_call_log.h"

#include "core/ask/ask_priv.h"

#include <stdio.h>

/* A call that fails sooner was refused, and has not waited for a deadline. */
enum { WAITED_MS_MIN = 500 };

struct open_call {
    uint64_t call, began_us;
    enum toystore_request_type type;
    struct blob *key;
};

static const char *name_of(enum toystore_request_type type)
{
    static const char *const names[] = {[TOYSTORE_GET] = "get",
                                        [TOYSTORE_PUT] = "put",
                                        [TOYSTORE_LIST] = "list",
                                        [TOYSTORE_STORE] = "store",
                                        [TOYSTORE_FETCH] = "fetch",
                                        [TOYSTORE_SYNC] = "sync",
                                        [TOYSTORE_ROOM] = "free space query",
                                        [TOYSTORE_STAT] = "stat",
                                        [TOYSTORE_PART] = "fetch",
                                        [TOYSTORE_WATCH] = "watch",
                                        [TOYSTORE_ENDED] = "session query",
                                        [TOYSTORE_GET_AT] = "snapshot get",
                                        [TOYSTORE_LIST_AT] = "snapshot list",
                                        [TOYSTORE_FOLLOW] = "subscription",
                                        [TOYSTORE_SUM] = "usage count",
                                        [TOYSTORE_USE] = "quota update",
                                        [TOYSTORE_SNAPSHOT] = "snapshot request",
                                        [TOYSTORE_LINK] = "clone",
                                        [TOYSTORE_FOOTPRINT] = "size query",
                                        [TOYSTORE_NAME_LOG] = "change query",
                                        [TOYSTORE_LIST_SORTED] = "sorted list"};
    return type < ARRAY_COUNT(names) && names[type] != NULL ? names[type] : "request";
}

void failed_calls_init(struct asks *asks)
{
    pool_init(&asks->open_calls, sizeof(struct open_call), CALLS_MAX);
}

void failed_calls_free(struct asks *asks)
{
    struct open_call *open;
    POOL_EACH(open, &asks->open_calls)
    {
        blob_unref(&open->key);
    }
    pool_free(&asks->open_calls);
}

void failed_calls_flush(struct core *core)
{
    char summary[LOG_LIMIT_LINE_SIZE];
    timer_cancel(core, &core->asks->failures_timer);
    if (log_limit_summary(&core->asks->failures, UINT64_MAX, summary))
        core_log(core, LOG_WARNING, "%s", summary);
}

static void summary_on_timer(struct core *core, struct timer *timer)
{
    (void)timer;
    failed_calls_flush(core);
}

/* Logs a failed call with its causes. A failure that was published in this step is the call's own,
 * but its key may differ: it may be a parent directory, or one of a Sync's many keys. */
static void log_failure(struct core *core, const struct open_call *open,
                        enum toystore_status status)
{
    struct asks *asks = core->asks;
    struct failure failure = *causes_last_failure(core);
    char key[CAUSES_KEY_SIZE], line[LOG_LIMIT_LINE_SIZE];
    uint64_t waited_us = core->now_us - open->began_us;
    causes_quote_key(blob_slice(open->key), key);
    bool is_own = failure.at_us == core->now_us && failure.text[0] != '\0';
    bool is_nested = is_own && strcmp(key, failure.key) != 0;
    if (!is_own)
        causes_describe_node(core, open->began_us, failure.text);
    int size =
        snprintf(line, sizeof line, "%s of %s failed after %.1f s (%s): %s", name_of(open->type),
                 key, (double)waited_us / 1e6, toystore_status_word(status), failure.text);
    size_t used = min_size((size_t)size, sizeof line - 1);
    snprintf(line + used, sizeof line - used, "%s%s; see toystore status",
             is_nested ? ", for " : "", is_nested ? failure.key : "");
    if (log_limit_admit(&asks->failures, core->now_us, waited_us, line))
        core_log(core, LOG_WARNING, "%s", line);
    else
        timer_set(core, &asks->failures_timer, asks->failures.period_end_us, summary_on_timer);
}

uint64_t failed_calls_begin(struct core *core, const struct toystore_request *request,
                            uint64_t call)
{
    pool_handle handle;
    struct open_call *open = pool_new(&core->asks->open_calls, &handle);
    bool has_keys = request->type == TOYSTORE_SYNC && request->key_count > 0;
    assert(open != NULL);
    *open = (struct open_call){
        .call = call,
        .began_us = core->now_us,
        .type = request->type,
        .key = blob_copy(slice_public(has_keys ? request->keys[0] : request->key))};
    return handle;
}

uint64_t failed_calls_end(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct open_call *open = pool_get(&core->asks->open_calls, handle);
    uint64_t call = open->call;
    if (causes_apply_to(result->status) && core->now_us - open->began_us >= WAITED_MS_MIN * 1000ULL)
        log_failure(core, open, result->status);
    blob_unref(&open->key);
    pool_delete(&core->asks->open_calls, handle);
    return call;
}
