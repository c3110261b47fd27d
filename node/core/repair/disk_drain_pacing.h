/* disk_drain_pacing: paces the draining of disks, so that clients go first
 * (protocol/pacing.md#the-pacer). The body store moves chunks only when it is asked to, a few at a
 * time. */
#ifndef TOYSTORE_CORE_REPAIR_DISK_DRAIN_PACING_H
#define TOYSTORE_CORE_REPAIR_DISK_DRAIN_PACING_H

#include "core/state/pace.h"

/* The pacing state of all disk drains. Zeroed, it is idle. */
struct drain_pace {
    struct pace_step step;
    struct timer retry;
    bool is_running;
};

/* Starts to move chunks off any draining disk. Call it when body_status_report() has changed. */
void drain_pace_on_report(struct core *core);

#endif
