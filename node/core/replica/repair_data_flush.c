/* repair_data_flush: see repair_data_flush.h. A failed commit is repeated. A failed body_flush() is
 * not: the body store then reports the bodies in doubt as missing or unverified. */
#include "core/replica/repair_data_flush.h"

#include "core/replica/replica_priv.h"
#include "core/state/chunk_body_store.h"

enum { FLUSH_AFTER_MS = 1000 };

static void flush_schedule(struct core *core);

static void flush_on_committed(struct core *core, const struct core_event *event,
                               struct resume resume)
{
    core->replica->received.is_flushing = false;
    if (event->status == 0)
        received_on_flushed(core, resume.handle);
    flush_schedule(core);
}

static void flush_on_bodies(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event;
    disk_commit(core, &(struct batch){0}, true, resume_to(flush_on_committed, resume.handle, 0));
}

static void flush_on_timer(struct core *core, struct timer *timer)
{
    struct received *received = container_of(timer, struct received, timer);
    if (received->durable == received->latest || core->stopping)
        return;
    received->is_flushing = true;
    body_flush(core, resume_to(flush_on_bodies, received->latest, 0));
}

static void flush_schedule(struct core *core)
{
    struct received *received = &core->replica->received;
    if (received->durable < received->latest && !received->is_flushing &&
        received->timer.node.slot == 0)
        timer_set_after_ms(core, &received->timer, FLUSH_AFTER_MS, flush_on_timer);
}

uint64_t received_note(struct core *core)
{
    core->replica->received.latest++;
    flush_schedule(core);
    return received_latest(core);
}

uint64_t received_latest(const struct core *core)
{
    return core->replica->received.latest;
}

bool received_is_durable(const struct core *core, uint64_t mark)
{
    return mark <= core->replica->received.durable;
}

void received_on_flushed(struct core *core, uint64_t mark)
{
    core->replica->received.durable = max_u64(core->replica->received.durable, mark);
}
