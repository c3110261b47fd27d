/* large_value_computation: see large_value_computation.h. */
#include "core/state/large_value_computation.h"

#include "core/state/state.h"

void work_start(struct core *core, struct work *work)
{
    list_push_back(&core->works, &work->link);
    core_act(core, ACTION_WORK)->work = work;
}

void work_on_done(struct core *core, struct work *work)
{
    list_remove(&work->link);
    work->done(core, work);
    work->free(work);
}

void work_free_all(struct core *core)
{
    for (struct list *link; (link = list_pop_front(&core->works)) != NULL;) {
        struct work *work = container_of(link, struct work, link);
        work->free(work);
    }
}
