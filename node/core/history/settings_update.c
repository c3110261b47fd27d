/* settings_update: changes the history settings by read, edit and conditional put. The updates of
 * one node run in order; a conflict with another node is retried after a random pause. */
#include "core/history/cluster_snapshots_priv.h"

#include <stdlib.h>

enum { CONFLICTS_MAX = 24, PAUSE_STEP_US = 10000 };

struct settings_update {
    struct list link;
    settings_edit_fn *edit;
    history_done_fn *done;
    uint64_t handle;
    unsigned conflicts;
};

void settings_updates_free(struct settings_updates *updates)
{
    struct list *link;
    while ((link = list_pop_front(&updates->queue)) != NULL)
        free(container_of(link, struct settings_update, link));
}

static struct settings_update *running(struct core *core)
{
    return container_of(core->history->updates.queue.next, struct settings_update, link);
}

static void update_on_settings(struct core *core, uint64_t handle, enum toystore_status status);

static void update_finish(struct core *core, enum toystore_status status)
{
    struct settings_update *update = running(core);
    if (update->done != NULL)
        update->done(core, update->handle, status);
    list_remove(&update->link);
    free(update);
    if (!list_empty(&core->history->updates.queue))
        settings_refresh(core, update_on_settings, 0);
}

static void update_on_pause(struct core *core, struct timer *timer)
{
    (void)timer;
    settings_refresh(core, update_on_settings, 0);
}

static void update_on_reread(struct core *core, uint64_t handle, enum toystore_status status)
{
    (void)handle, (void)status; /* the change was made in any case */
    if (protocol_allows(core, PROTOCOL_SEALS))
        seal_round(core, SEAL_REFRESH, 0, NULL, 0);
    update_finish(core, TOYSTORE_OK);
}

static void update_on_put(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct settings_update *update = running(core);
    (void)handle;
    if (result->status == TOYSTORE_OK)
        settings_refresh(core, update_on_reread, 0);
    else if (result->status == TOYSTORE_CONFLICT && ++update->conflicts < CONFLICTS_MAX)
        timer_set(core, &core->history->updates.pause,
                  core->now_us +
                      prng_below(&core->prng, (uint64_t)update->conflicts * PAUSE_STEP_US),
                  update_on_pause);
    else
        update_finish(core, result->status == TOYSTORE_CONFLICT ? TOYSTORE_BUSY : result->status);
}

static void update_on_settings(struct core *core, uint64_t handle, enum toystore_status status)
{
    struct settings_update *update = running(core);
    struct history_settings *draft = &core->history->updates.draft;
    const struct settings_cache *cache = &core->history->cache;
    (void)handle;
    if (status != TOYSTORE_OK) {
        update_finish(core, status);
        return;
    }
    *draft = cache->settings;
    history_begin_edit(draft, protocol_allows(core, PROTOCOL_SEALS),
                       max_u64(core_cluster_us(core), cache->aged_us),
                       core->snapshot_clock.marks.generation);
    if (update->edit(core, update->handle, draft))
        settings_put(core, draft, update_on_put, 0);
    else
        update_finish(core, TOYSTORE_OK);
}

void settings_update(struct core *core, settings_edit_fn *edit, history_done_fn *done,
                     uint64_t handle)
{
    struct list *queue = &core->history->updates.queue;
    struct settings_update *update = base_alloc(sizeof *update);
    bool idle = list_empty(queue);
    *update = (struct settings_update){.edit = edit, .done = done, .handle = handle};
    list_push_back(queue, &update->link);
    if (idle)
        settings_refresh(core, update_on_settings, 0);
}
