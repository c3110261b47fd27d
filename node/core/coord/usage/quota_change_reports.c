/* quota_change_reports: reports the changes of the path-based RPC methods to the counters of the
 * quotas (protocol/quotas.md#reports). Changes collect for each directory above them. A second
 * later, the node reads the list of quotas and reports those of the directories that are in it, so
 * no request waits. A report that fails is repeated. */
#include "core/coord/coord_priv.h"
#include "core/coord/usage/directory_usage_and_quotas.h"
#include "core/members/protocol_version.h"

#include <stdlib.h>

enum {
    GATHER_MS = 1000,
    DIRECTORIES_MAX = 1 << 16, /* beyond them, only those with a known quota are noted */
    REPORTS_MAX = 4096
};

struct relay_call {
    struct blob *prefix;
    struct quota_report report;
};

struct relay_flush {
    quota_flushed_fn *done;
    uint64_t handle;
};

struct quota_relay {
    enum { RELAY_IDLE, RELAY_GATHERING, RELAY_READING } state;
    struct timer timer;
    struct map changes; /* directory prefix -> unreported usage change (struct quota_report) */
    struct map limited; /* set of the directory prefixes that had a quota at the last read */
    struct pool calls;
    struct buf flushes; /* callers that wait for a flush, as an array of struct relay_flush */
};

/* Ends the flushes once the list has been read and no report is in flight. */
static void end_flushes(struct core *core)
{
    struct quota_relay *relay = core->coord->quota_relay;
    if (relay->state == RELAY_READING || relay->calls.count > 0)
        return;
    struct buf flushes = relay->flushes;
    struct relay_flush flush;
    relay->flushes = (struct buf){0};
    for (size_t at = 0; at < flushes.size; at += sizeof flush) {
        memcpy(&flush, flushes.blob->data + at, sizeof flush);
        flush.done(core, flush.handle);
    }
    buf_free(&flushes);
}

static void clear_changes(struct map *changes)
{
    map_free_with_values(changes);
}

static void report_on_reply(struct core *core, uint64_t handle,
                            const struct toystore_result *result)
{
    struct pool *calls = &core->coord->quota_relay->calls;
    struct relay_call call = *(struct relay_call *)pool_get(calls, handle);
    pool_delete(calls, handle);
    if (result->status != TOYSTORE_OK) {
        quota_report_failed(&call.report);
        quota_relay_add(core, blob_slice(call.prefix), &call.report);
    }
    blob_unref(&call.prefix);
    end_flushes(core);
}

static void report(struct core *core, const struct quota_item *item,
                   const struct quota_report *change)
{
    pool_handle handle;
    struct relay_call *call = pool_new(&core->coord->quota_relay->calls, &handle);
    if (call == NULL)
        return;
    *call = (struct relay_call){blob_copy(item->prefix), *change};
    coord_use_of(core, item, quota_report_encode(change, core->now_us), report_on_reply, handle);
}

static void list_on_get(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct quota_relay *relay = core->coord->quota_relay;
    struct quota_list list = {0};
    struct quota_item item;
    (void)handle;
    relay->state = RELAY_IDLE;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        if (relay->changes.count > 0 && result->status != TOYSTORE_IO)
            quota_relay_refresh(core);
        end_flushes(core);
        return;
    }
    if (result->status == TOYSTORE_OK &&
        !quota_list_decode(slice_public(result->versions[0].value), &list))
        list = (struct quota_list){0};
    map_free(&relay->limited);
    struct cursor cursor = cursor_of(list.quotas.items);
    for (uint32_t i = 0; i < list.quotas.count && quota_item_read(&cursor, &item); i++) {
        const struct quota_report *change = map_get(&relay->changes, item.prefix);
        map_put(&relay->limited, item.prefix, relay);
        if (change != NULL)
            report(core, &item, change);
    }
    clear_changes(&relay->changes);
    end_flushes(core);
}

static void relay_on_timer(struct core *core, struct timer *timer)
{
    struct toystore_request get = {.type = TOYSTORE_GET,
                                   .key = slice_to_public(slice_str(KEY_QUOTAS))};
    (void)timer;
    core->coord->quota_relay->state = RELAY_READING;
    coord_get(core, &get, list_on_get, 0);
}

void quota_relay_refresh(struct core *core)
{
    struct quota_relay *relay = core->coord->quota_relay;
    if (relay->state != RELAY_IDLE || core->stopping)
        return;
    relay->state = RELAY_GATHERING;
    timer_set_after_ms(core, &relay->timer, GATHER_MS, relay_on_timer);
}

void quota_relay_flush(struct core *core, quota_flushed_fn *done, uint64_t handle)
{
    struct quota_relay *relay = core->coord->quota_relay;
    buf_append(&relay->flushes, &(struct relay_flush){done, handle}, sizeof(struct relay_flush));
    if (relay->state == RELAY_READING)
        return;
    timer_cancel(core, &relay->timer);
    relay_on_timer(core, &relay->timer);
}

bool quota_relay_knows(const struct core *core, struct slice prefix)
{
    return map_get(&core->coord->quota_relay->limited, prefix) != NULL;
}

void quota_relay_add(struct core *core, struct slice prefix, const struct quota_report *change)
{
    struct quota_relay *relay = core->coord->quota_relay;
    struct quota_report *gathered = map_get(&relay->changes, prefix);
    if (!protocol_allows(core, PROTOCOL_QUOTAS))
        return;
    if (gathered == NULL) {
        if (relay->changes.count >= DIRECTORIES_MAX && !quota_relay_knows(core, prefix))
            return;
        gathered = base_alloc(sizeof *gathered);
        map_put(&relay->changes, prefix, gathered);
    }
    quota_report_merge(gathered, change);
    quota_relay_refresh(core);
}

void coord_quota_relay_init(struct coord *coord)
{
    coord->quota_relay = base_alloc(sizeof *coord->quota_relay);
    pool_init(&coord->quota_relay->calls, sizeof(struct relay_call), REPORTS_MAX);
}

void coord_quota_relay_free_all(struct coord *coord)
{
    struct quota_relay *relay = coord->quota_relay;
    struct relay_call *call;
    POOL_EACH(call, &relay->calls)
    blob_unref(&call->prefix);
    pool_free(&relay->calls);
    clear_changes(&relay->changes);
    map_free(&relay->limited);
    buf_free(&relay->flushes);
    free(relay);
}
