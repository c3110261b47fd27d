/* shared_record_outbox: see shared_record_outbox.h. The handle of each callback is the outbox's id.
 */
#include "core/outbox/shared_record_outbox.h"

#include "core/ask/ask_priv.h"
#include "rules/directory_delegation.h"

void outbox_init(struct core *core, struct outbox *outbox, const struct outbox_kind *kind)
{
    outbox->kind = kind;
    outbox->deliver.handle = outbox->save.handle = kind->id;
    core->outboxes[kind->id] = outbox;
}

/* ---- the entries in the store ---- */

static void save_on_committed(struct core *core, const struct core_event *event,
                              struct resume resume)
{
    if (event->status < 0)
        core->outboxes[resume.handle]->is_saved = false; /* the next delivery tries again */
}

void outbox_save(struct core *core, struct outbox *outbox)
{
    struct slice key = slice_str(outbox->kind->meta_key);
    struct batch batch = {0};
    struct buf value = {0};
    if (outbox->is_saved || !core->config.storing || !core->started || core->clean_marked)
        return;
    outbox->is_saved = true;
    outbox->kind->encode(core, &value);
    if (value.size == 0)
        batch_remove(&batch, TOYSTORE_META, key);
    else
        batch_put_blob(&batch, TOYSTORE_META, key, buf_take(&value));
    disk_commit(core, &batch, true, resume_to(save_on_committed, outbox->kind->id, 0));
}

static void save_on_timer(struct core *core, struct timer *timer)
{
    outbox_save(core, core->outboxes[timer->handle]);
}

/* ---- delivery ---- */

static void delivery_on_timer(struct core *core, struct timer *timer);

static void deliver_after(struct core *core, struct outbox *outbox, uint64_t ms)
{
    outbox->state = OUTBOX_WAITING;
    timer_set_after_ms(core, &outbox->deliver, ms, delivery_on_timer);
}

static void delivery_end(struct core *core, struct outbox *outbox, enum toystore_status status)
{
    const struct outbox_kind *kind = outbox->kind;
    unsigned pause_ms =
        status == TOYSTORE_OK || status == TOYSTORE_CONFLICT ? kind->again_ms : kind->retry_ms;
    if (status == TOYSTORE_OK) {
        kind->delivered(core);
        outbox->is_saved = false;
        outbox_save(core, outbox);
    }
    outbox->state = OUTBOX_IDLE;
    if (kind->has_pending(core))
        deliver_after(core, outbox, pause_ms + prng_below(&core->prng, pause_ms));
}

static void delivery_on_reread(struct core *core, uint64_t id, const struct toystore_result *result)
{
    delivery_end(core, core->outboxes[id], result->status);
}

static void delivery_on_put(struct core *core, uint64_t id, const struct toystore_result *result)
{
    struct outbox *outbox = core->outboxes[id];
    if (result->status == TOYSTORE_OK && outbox->kind->rereads)
        outbox->kind->read(core, delivery_on_reread, id);
    else
        delivery_end(core, outbox, result->status);
}

static void delivery_on_read(struct core *core, uint64_t id, const struct toystore_result *result)
{
    struct outbox *outbox = core->outboxes[id];
    struct buf value = {0};
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        delivery_end(core, outbox, result->status);
        return;
    }
    outbox->kind->merge(core, result, &value);
    if (value.size == 0) {
        delivery_end(core, outbox, TOYSTORE_OK);
        return;
    }
    struct toystore_version version = {.kind = TOYSTORE_INTERNAL,
                                       .value = slice_to_public(buf_slice(&value))};
    struct toystore_request put =
        put_of_version(slice_str(outbox->kind->key), &version,
                       result->status == TOYSTORE_OK ? &result->versions->op : NULL);
    put.durable = true;
    put.deadline_ms = OUTBOX_DEADLINE_MS;
    ask_put(core, &put, NULL, delivery_on_put, id);
    buf_free(&value);
}

static void delivery_on_timer(struct core *core, struct timer *timer)
{
    struct outbox *outbox = core->outboxes[timer->handle];
    outbox_save(core, outbox);
    outbox->state = OUTBOX_DELIVERING;
    outbox->kind->read(core, delivery_on_read, timer->handle);
}

void outbox_changed(struct core *core, struct outbox *outbox)
{
    outbox->is_saved = false;
    timer_set(core, &outbox->save, core->now_us, save_on_timer);
    if (outbox->state == OUTBOX_IDLE && outbox->kind->has_pending(core))
        deliver_after(core, outbox, outbox->kind->gather_ms);
}
