/* losses: see losses.h. An outbox delivers the pending losses. Their ids make a repetition after an
 * unknown outcome harmless.
 *
 * Nothing is sent while there is no loss, and no report is requested. */
#include "core/losses/losses.h"

#include "core/ask/ask_priv.h"
#include "core/losses/acknowledged_losses.h"
#include "core/losses/torn_file_list.h"
#include "core/members/members.h"
#include "core/outbox/shared_record_outbox.h"
#include "core/view/view.h"
#include "wire/reports.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    GATHER_MS = 20, /* before a delivery, so that the losses of one event are listed together */
    RETRY_MS = 500, /* and up to as long again, because replicas report the same loss at once */
    FRESH_MS = 1000,
    READS_MAX = 256
};

struct record_read {
    ask_done_fn *done;
    uint64_t handle;
    uint64_t serial;
};

struct losses {
    bool is_held; /* true while delivery is paused; see losses_hold() */
    struct loss_list pending;
    struct loss_list sent; /* copy of `pending` as of the running put */
    uint64_t made;         /* number of losses that this process has created, for their ids */
    uint64_t of_mount;
    struct outbox outbox;

    struct loss_list recorded;
    /* Reads of the record begun so far, and the number of the one that set `recorded` (0: not read
     * yet). */
    uint64_t reads_begun, recorded_serial;
    uint64_t refreshed_us;
    struct timer refresh;
    struct pool reads;

    struct acknowledged *acknowledged;
    struct torn_list torn;
};

void losses_free(struct losses *losses)
{
    loss_list_clear(&losses->pending);
    loss_list_clear(&losses->sent);
    loss_list_clear(&losses->recorded);
    pool_free(&losses->reads);
    acknowledged_free(losses->acknowledged);
    buf_free(&losses->torn.sorted);
    free(losses);
}

struct torn_list *losses_torn(const struct core *core)
{
    return &core->losses->torn;
}

const struct loss_list *losses_pending(const struct core *core)
{
    return &core->losses->pending;
}

const struct loss_list *losses_recorded(const struct core *core)
{
    return core->losses->recorded_serial != 0 ? &core->losses->recorded : NULL;
}

struct acknowledged *losses_acknowledged(const struct core *core)
{
    return core->losses->acknowledged;
}

uint64_t losses_of_mount(const struct core *core)
{
    return core->losses->of_mount;
}

/* ---- reading the record ---- */

bool losses_have_quorum(const struct core *core)
{
    struct electorate replicas;
    uint32_t alive = 0;
    if (!core->ready || core->stopping || view_partition_count(core) == 0)
        return false;
    view_electorate_key(core, slice_str(KEY_LOSSES), 0, 0, &replicas);
    for (unsigned i = 0; i < replicas.member_count; i++)
        alive |= (uint32_t)members_alive(core, replicas.members[i]) << i;
    return electorate_has(&replicas, alive, QUORUM_READ);
}

/* Decodes the record from the result of a get. Returns false if the get has failed. */
static bool list_of_result(const struct toystore_result *result, struct loss_list *list)
{
    if (result->status == TOYSTORE_NOT_FOUND)
        loss_list_clear(list);
    else if (result->status == TOYSTORE_OK) /* all its puts are exclusive, so it has no siblings */
        loss_list_decode(slice_public(result->versions[0].value), list);
    else if (result->status == TOYSTORE_IO) /* its only copy is corrupt */
        loss_list_decode(slice_of(NULL, 0), list);
    else
        return false;
    return true;
}

static void read_on_result(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct losses *losses = core->losses;
    const struct record_read read = *(struct record_read *)pool_get(&losses->reads, handle);
    pool_delete(&losses->reads, handle);
    if (read.serial > losses->recorded_serial && list_of_result(result, &losses->recorded))
        losses->recorded_serial = read.serial;
    if (read.done != NULL)
        read.done(core, read.handle, result);
}

void losses_read(struct core *core, const struct toystore_request *request, ask_done_fn *done,
                 uint64_t handle)
{
    struct losses *losses = core->losses;
    struct toystore_request get = *request;
    pool_handle own;
    struct record_read *read = pool_new(&losses->reads, &own);
    if (read == NULL) {
        if (done != NULL)
            ask_refuse(core, done, handle, TOYSTORE_BUSY, "too many requests");
        return;
    }
    *read = (struct record_read){done, handle, ++losses->reads_begun};
    losses->refreshed_us = core->now_us;
    get.strict = 1;
    if (losses_have_quorum(core))
        coord_get(core, &get, read_on_result, own);
    else
        ask_refuse(core, read_on_result, own, TOYSTORE_UNAVAILABLE,
                   "too few replicas answer; see toystore status");
}

static void read_record(struct core *core, ask_done_fn *done, uint64_t handle)
{
    struct toystore_request get = {.type = TOYSTORE_GET,
                                   .key = slice_to_public(slice_str(KEY_LOSSES)),
                                   .deadline_ms = OUTBOX_DEADLINE_MS};
    losses_read(core, &get, done, handle);
}

static void refresh_on_timer(struct core *core, struct timer *timer)
{
    (void)timer;
    read_record(core, NULL, 0);
}

static void refresh_soon(struct core *core)
{
    struct losses *losses = core->losses;
    if (losses->reads.count == 0 &&
        (losses->reads_begun == 0 || core->now_us - losses->refreshed_us >= FRESH_MS * 1000ULL))
        timer_set(core, &losses->refresh, core->now_us, refresh_on_timer);
}

void losses_report(struct core *core, struct status_report *status)
{
    const struct losses *losses = core->losses;
    status->losses = known_u64(losses->recorded.count + losses->pending.count);
    status->losses_known = known_bool(losses->recorded_serial != 0);
    refresh_soon(core);
}

static bool list_includes(const struct loss_list *list, enum loss_cause cause)
{
    for (size_t i = 0; i < list->count; i++)
        if (strcmp(list->items[i].cause, loss_cause_word(cause)) == 0)
            return true;
    return false;
}

bool losses_may_include(struct core *core, enum loss_cause cause)
{
    const struct losses *losses = core->losses;
    refresh_soon(core);
    return losses->recorded_serial == 0 || list_includes(&losses->pending, cause) ||
           list_includes(&losses->recorded, cause);
}

/* ---- delivery ---- */

void losses_save(struct core *core)
{
    outbox_save(core, &core->losses->outbox);
}

static bool has_pending(const struct core *core)
{
    return core->losses->pending.count > 0 && !core->losses->is_held;
}

void losses_hold(struct core *core, bool is_held)
{
    core->losses->is_held = is_held;
    outbox_changed(core, &core->losses->outbox);
}

static void encode_pending(struct core *core, struct buf *out)
{
    if (core->losses->pending.count > 0)
        loss_list_encode(&core->losses->pending, out);
}

void losses_put(struct core *core, struct batch *batch)
{
    struct buf value = {0};
    loss_list_encode(&core->losses->pending, &value);
    batch_put_blob(batch, TOYSTORE_META, slice_str(META_LOSSES), buf_take(&value));
}

/* The record is put even if it has the losses already, because it may not be durable yet. */
static void merge_pending(struct core *core, const struct toystore_result *result, struct buf *out)
{
    struct losses *losses = core->losses;
    struct loss_list *record = base_alloc(sizeof *record);
    list_of_result(result, record);
    loss_list_merge(record, &losses->pending);
    loss_list_encode(record, out);
    loss_list_clear(record);
    free(record);
    loss_list_clear(&losses->sent);
    loss_list_merge(&losses->sent, &losses->pending);
}

static void losses_on_delivered(struct core *core)
{
    loss_list_subtract(&core->losses->pending, &core->losses->sent);
}

static const struct outbox_kind losses_kind = {
    .id = OUTBOX_LOSSES,
    .key = KEY_LOSSES,
    .meta_key = META_LOSSES,
    .gather_ms = GATHER_MS,
    .again_ms = RETRY_MS,
    .retry_ms = RETRY_MS,
    .rereads = true, /* so that this node warns of the losses without a gap */
    .encode = encode_pending,
    .has_pending = has_pending,
    .read = read_record,
    .merge = merge_pending,
    .delivered = losses_on_delivered};

struct losses *losses_new(struct core *core)
{
    struct losses *losses = base_alloc(sizeof *losses);
    pool_init(&losses->reads, sizeof(struct record_read), READS_MAX);
    losses->acknowledged = acknowledged_new();
    outbox_init(core, &losses->outbox, &losses_kind);
    return losses;
}

/* ---- new losses ---- */

void losses_keep(struct core *core, enum loss_cause cause, struct slice path, const char *reason)
{
    struct losses *losses = core->losses;
    struct loss like = {
        .id = hash64_seeded(slice_of(core->session.bytes, SESSION_SIZE), ++losses->made),
        .time_us = core_cluster_us(core)};
    snprintf(like.cause, sizeof like.cause, "%s", loss_cause_word(cause));
    snprintf(like.member, sizeof like.member, "%s", core->self.name);
    snprintf(like.reason, sizeof like.reason, "%s", reason);
    loss_list_add(&losses->pending, &like, path);
    losses->of_mount += loss_is_of_mount(cause);
    outbox_changed(core, &core->losses->outbox);
}

void losses_add(struct core *core, enum loss_cause cause, struct slice path, const char *format,
                ...)
{
    char reason[LOSS_REASON_SIZE];
    va_list args;
    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    core_log(core, LOG_ERROR, LOSS_LOG_FORMAT, (int)path.size,
             path.size > 0 ? (const char *)path.data : "", path.size > 0 ? ": " : "", reason);
    losses_keep(core, cause, path, reason);
}

void losses_adopt(struct core *core, const struct loss_list *list)
{
    if (loss_list_merge(&core->losses->pending, list))
        outbox_changed(core, &core->losses->outbox);
}

void losses_restore(struct core *core, struct slice value)
{
    loss_list_decode(value, &core->losses->pending);
    outbox_changed(core, &core->losses->outbox);
}
