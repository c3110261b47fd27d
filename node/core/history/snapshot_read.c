/* snapshot_read: serves TOYSTORE_GET_AT and TOYSTORE_LIST_AT with the data of the snapshot or with
 * an error, never with other data (protocol/snapshots.md#reading).
 *
 * A replica frees a version only under settings that no longer list its snapshot, and each reply of
 * a replica names the newest settings that it has heard of. A result is therefore right if the
 * snapshot is listed in settings at least that new. Otherwise the settings are read again before
 * the answer. */
#include "core/ask/ask_priv.h"
#include "core/history/cluster_snapshots_priv.h"

#include <stdlib.h>

enum { EARLY_POLL_MS = 200, EARLY_WAIT_S = 70 };

static void read_on_settings(struct core *core, uint64_t handle, enum toystore_status status);

static uint64_t forgets_of(const struct history_settings *settings)
{
    return settings->forget_serial + settings->forgotten_count;
}

static void read_on_result(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct history_call *call = history_call_find(core, handle);
    const struct history_settings *settings = settings_current(core);
    const struct snapshot *snapshot = history_find_time(settings, call->time_us);
    /* The replies to a listing carry no marks, and neither does a failure. */
    bool marked = call->request.type == TOYSTORE_GET_AT &&
                  (result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND);
    if (result->status == TOYSTORE_UNAVAILABLE ||
        (marked && settings_are_newest(core) && snapshot != NULL &&
         snapshot->at_us == call->at_us && forgets_of(settings) == call->forgets)) {
        history_call_answer(core, call, result);
        return;
    }
    call->result = result_copy(result);
    settings_refresh(core, read_on_settings, handle);
}

static void read_begin(struct core *core, struct history_call *call,
                       const struct history_settings *settings, const struct snapshot *snapshot)
{
    call->at_us = call->request.op.sequence = snapshot->at_us;
    call->forgets = forgets_of(settings);
    ask_snapshot(core, &call->request, snapshot->complete, read_on_result, call->handle);
}

/* Whether `time_us` is a full minute that has passed but whose automatic snapshot is not sealed
 * yet, so that a read should wait for it. */
static bool is_early(const struct core *core, const struct history_settings *settings,
                     uint64_t time_us)
{
    uint64_t at_us = time_us + settings->offset_us;
    return settings->minute_us != 0 && time_us % settings->minute_us == 0 &&
           time_us <= core_cluster_us(core) && at_us > settings->closed_us &&
           at_us >= settings->from_us;
}

static void read_on_timer(struct core *core, struct timer *timer)
{
    settings_refresh(core, read_on_settings, timer->handle);
}

static void read_on_settings(struct core *core, uint64_t handle, enum toystore_status status)
{
    struct history_call *call = history_call_find(core, handle);
    if (status != TOYSTORE_OK) {
        history_call_fail(core, call, TOYSTORE_UNAVAILABLE, SETTINGS_UNREAD);
        return;
    }
    const struct history_settings *settings = settings_current(core);
    const struct snapshot *snapshot = history_find_time(settings, call->time_us);
    if (snapshot == NULL && is_early(core, settings, call->time_us) &&
        core->now_us < call->wait_until_us) {
        call->timer.handle = handle;
        timer_set_after_ms(core, &call->timer, EARLY_POLL_MS, read_on_timer);
    } else if (snapshot == NULL || (call->at_us != 0 && snapshot->at_us != call->at_us)) {
        history_call_fail(core, call, TOYSTORE_EXPIRED, toystore_status_meaning(TOYSTORE_EXPIRED));
    } else if (call->result != NULL && forgets_of(settings) == call->forgets) {
        if (result_is_gap(&call->result->result))
            gaps_on_read(core, call->at_us, slice_public(call->request.key));
        history_call_answer(core, call, &call->result->result);
    } else {
        if (call->result != NULL)
            arena_free(&call->result->arena);
        free(call->result);
        call->result = NULL;
        read_begin(core, call, settings, snapshot);
    }
}

void snapshot_read(struct core *core, struct history_call *call,
                   const struct toystore_request *request)
{
    const struct history_settings *settings = settings_current(core);
    request_copy(&call->arena, request, &call->request);
    call->request.strict = 1;
    call->request.r = 0;
    call->time_us = request->op.sequence;
    call->wait_until_us = core->now_us + EARLY_WAIT_S * SECOND_US;
    const struct snapshot *snapshot = settings ? history_find_time(settings, call->time_us) : NULL;
    if (snapshot != NULL)
        read_begin(core, call, settings, snapshot);
    else
        settings_refresh(core, read_on_settings, call->handle);
}
