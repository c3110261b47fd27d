/* drain_pace: runs the body store's disk drains behind the clients (PROTOCOL 6, "Pacing"). The
 * store moves bodies only when it is asked to, a few at a time. */
#ifndef TOYSTORE_CORE_DRAIN_PACE_H
#define TOYSTORE_CORE_DRAIN_PACE_H

#include "core/state/pace.h"

/* A zeroed one is idle. */
struct drain_pace {
    struct pace_step step;
    struct timer retry;
    bool is_running;
};

/* Call it when body_status_report() has changed. */
void drain_pace_on_report(struct core *core);

#endif
