/* acknowledged_losses: see acknowledged_losses.h. An exchange reads the record of losses, then the
 * list, and puts the list conditionally if it has to change.
 *
 * Only an acknowledgement empties the record. So a loss that this node had reported, and no longer
 * had pending before it read an empty record, has been acknowledged. */
#include "core/losses/acknowledged_losses.h"

#include "core/ask/ask.h"
#include "core/losses/losses.h"
#include "core/outbox/shared_record_outbox.h"
#include "rules/directory_delegation.h"

#include <stdlib.h>

struct acknowledged {
    struct buf list;
    uint64_t ended_us; /* when the last read and update of the list ended; 0: never */

    /* The running exchange. */
    acknowledged_done_fn *done; /* callback of the running exchange; NULL: none is running */
    struct buf reported, ended, next;
    bool has_changed;
};

struct acknowledged *acknowledged_new(void)
{
    return base_alloc(sizeof(struct acknowledged));
}

static void exchange_clear(struct acknowledged *acknowledged)
{
    buf_free(&acknowledged->reported);
    buf_free(&acknowledged->ended);
    buf_free(&acknowledged->next);
    *acknowledged =
        (struct acknowledged){.list = acknowledged->list, .ended_us = acknowledged->ended_us};
}

void acknowledged_free(struct acknowledged *acknowledged)
{
    exchange_clear(acknowledged);
    buf_free(&acknowledged->list);
    free(acknowledged);
}

struct slice acknowledged_list(const struct core *core)
{
    return buf_slice(&losses_acknowledged(core)->list);
}

uint64_t acknowledged_age_ms(const struct core *core)
{
    uint64_t ended_us = losses_acknowledged(core)->ended_us;
    return ended_us != 0 ? (core->now_us - ended_us) / 1000 : UINT64_MAX;
}

bool acknowledged_is_busy(const struct core *core)
{
    return losses_acknowledged(core)->done != NULL;
}

static void exchange_end(struct core *core)
{
    struct acknowledged *acknowledged = losses_acknowledged(core);
    acknowledged_done_fn *done = acknowledged->done;
    bool has_changed = acknowledged->has_changed;
    acknowledged->ended_us = core->now_us;
    exchange_clear(acknowledged);
    done(core, has_changed);
}

static void take_list(struct acknowledged *acknowledged, struct slice list)
{
    if (slice_equal(list, buf_slice(&acknowledged->list)))
        return;
    acknowledged->has_changed = true;
    acknowledged->list.size = 0;
    buf_append(&acknowledged->list, list.data, list.size);
}

static void exchange_on_put(struct core *core, uint64_t handle,
                            const struct toystore_result *result)
{
    struct acknowledged *acknowledged = losses_acknowledged(core);
    (void)handle;
    if (result->status == TOYSTORE_OK)
        take_list(acknowledged, buf_slice(&acknowledged->next));
    exchange_end(core);
}

static void edit_list(struct acknowledged *acknowledged)
{
    struct slice list = buf_slice(&acknowledged->list);
    struct slice reported = buf_slice(&acknowledged->reported);
    struct buf *next = &acknowledged->next;
    for (size_t i = 0; i < lost_parts_count(list); i++)
        if (!lost_parts_have(buf_slice(&acknowledged->ended), lost_parts_at(list, i)))
            lost_parts_append(next, lost_parts_at(list, i));
    for (size_t i = 0; i < lost_parts_count(reported); i++)
        if (lost_parts_count(buf_slice(next)) < LOST_PARTS_MAX &&
            !lost_parts_have(list, lost_parts_at(reported, i)))
            lost_parts_append(next, lost_parts_at(reported, i));
    lost_parts_sort(next);
}

/* Edits and stores the list of acknowledged losses. An unreadable list counts as empty. */
static void exchange_on_list(struct core *core, uint64_t handle,
                             const struct toystore_result *result)
{
    struct acknowledged *acknowledged = losses_acknowledged(core);
    bool exists = result->status == TOYSTORE_OK && result->version_count > 0;
    (void)handle;
    if (!exists && result->status != TOYSTORE_NOT_FOUND && result->status != TOYSTORE_IO) {
        exchange_end(core);
        return;
    }
    take_list(acknowledged, exists ? slice_public(result->versions[0].value) : slice_of(NULL, 0));
    edit_list(acknowledged);
    if (slice_equal(buf_slice(&acknowledged->next), buf_slice(&acknowledged->list))) {
        exchange_end(core);
        return;
    }
    struct toystore_version version = {.kind = TOYSTORE_INTERNAL,
                                       .value = slice_to_public(buf_slice(&acknowledged->next))};
    struct toystore_request put =
        put_of_version(slice_str(KEY_LOST_PARTS), &version, exists ? &result->versions->op : NULL);
    if (result->status == TOYSTORE_IO)
        put.condition = TOYSTORE_ALWAYS;
    put.durable = true;
    put.deadline_ms = OUTBOX_DEADLINE_MS;
    ask(core, &put, NULL, exchange_on_put, 0);
}

static struct toystore_request get_of(const char *key)
{
    return (struct toystore_request){.type = TOYSTORE_GET,
                                     .key = slice_to_public(slice_str(key)),
                                     .strict = 1,
                                     .deadline_ms = OUTBOX_DEADLINE_MS};
}

static void exchange_on_losses(struct core *core, uint64_t handle,
                               const struct toystore_result *result)
{
    const struct toystore_request get = get_of(KEY_LOST_PARTS);
    bool is_read = result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND;
    (void)handle;
    if (!is_read || losses_recorded(core)->count > 0)
        losses_acknowledged(core)->reported.size = 0;
    if (result->status == TOYSTORE_UNAVAILABLE) /* a report must not wait for a second deadline */
        exchange_end(core);
    else
        ask(core, &get, NULL, exchange_on_list, 0);
}

void acknowledged_exchange(struct core *core, struct slice reported, struct slice ended,
                           acknowledged_done_fn *done)
{
    struct acknowledged *acknowledged = losses_acknowledged(core);
    const struct toystore_request get = get_of(KEY_LOSSES);
    assert(acknowledged->done == NULL);
    acknowledged->done = done;
    if (losses_pending(core)->count == 0)
        buf_append(&acknowledged->reported, reported.data, reported.size);
    buf_append(&acknowledged->ended, ended.data, ended.size);
    losses_read(core, &get, exchange_on_losses, 0);
}
