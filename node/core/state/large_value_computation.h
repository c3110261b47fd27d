/* large_value_computation: computation on large values, which the driver may run on another thread.
 */
#ifndef TOYSTORE_CORE_STATE_LARGE_VALUE_COMPUTATION_H
#define TOYSTORE_CORE_STATE_LARGE_VALUE_COMPUTATION_H

#include "core/state/event.h"

struct work {
    /* Does the computation. Uses only memory that the work owns, and takes or drops no reference to
     * a blob that it shares. Its result depends on nothing else, so the core stays
     * deterministic. */
    void (*run)(struct work *work);
    /* Called in a later step, after `run`. Not called if the core ends first. */
    void (*done)(struct core *core, struct work *work);
    /* Frees the work. Called last, whether or not `done` was called. */
    void (*free)(struct work *work);
    struct list link;
};

void work_start(struct core *core, struct work *work);
void work_on_done(struct core *core, struct work *work); /* handles EVENT_WORKED */
void work_free_all(struct core *core);

#endif
