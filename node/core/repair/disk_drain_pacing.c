/* disk_drain_pacing: see disk_drain_pacing.h. */
#include "core/repair/disk_drain_pacing.h"

#include "core/repair/chunk_damage_status.h"
#include "core/state/chunk_body_store.h"
#include "core/state/state.h"

enum { RETRY_MS = 250 };

static void ask_for_turn(struct core *core, struct timer *timer);

static void on_moved(struct core *core, const struct core_event *event, struct resume resume)
{
    struct drain_pace *pace = body_status_drain_pace(core);
    (void)resume;
    pace_end(core, &pace->step);
    timer_set_after_ms(core, &pace->retry, event->status == 0 ? 0 : RETRY_MS, ask_for_turn);
}

static void on_turn(struct core *core, struct pace_step *step)
{
    (void)step;
    body_continue_drains(core, resume_to(on_moved, 0, 0));
}

/* Asks the pacer for the next step of a disk drain, at a higher priority after disk errors. */
static void ask_for_turn(struct core *core, struct timer *timer)
{
    struct drain_pace *pace = container_of(timer, struct drain_pace, retry);
    const struct body_report *report = body_status_report(core);
    enum pace_priority priority = PACE_NORMAL;
    pace->is_running = false;
    for (size_t i = 0; i < report->disk_count && !core->stopping; i++) {
        const struct disk_report *disk = &report->disks[i];
        if (disk->state != DISK_DRAINING)
            continue;
        pace->is_running = true;
        if (disk->corrupt > 0 || disk->write_errors > 0)
            priority = PACE_DEGRADED;
    }
    if (pace->is_running)
        pace_request(core, &pace->step, PACE_DISK, priority, on_turn);
}

void drain_pace_on_report(struct core *core)
{
    struct drain_pace *pace = body_status_drain_pace(core);
    if (!pace->is_running)
        ask_for_turn(core, &pace->retry);
}
