/* snapshot_holds: keeps snapshots from expiring while they are read
 * (protocol/snapshot-expiry.md#holds).
 *
 * A local hold belongs to a client's connection, or to this process. The settings have one hold per
 * node and snapshot, which this node renews while any local one remains. If the node dies, the
 * keeper counts that hold down. A named snapshot needs none: only --release ends it, and holds
 * yield to that. The exception is a mirror's cut, whose name the receiver removes at its next run.
 */
#include "core/history/cluster_snapshots_priv.h"

static const struct snapshot_hold *
stored_hold(const struct core *core, const struct history_settings *settings, uint64_t at_us)
{
    for (size_t i = 0; i < settings->hold_count; i++)
        if (settings->holds[i].at_us == at_us &&
            session_compare(&settings->holds[i].holder, &core->session) == 0)
            return &settings->holds[i];
    return NULL;
}

static struct local_hold *find_local(const struct core *core, uint64_t at_us)
{
    struct local_hold *hold;
    POOL_EACH(hold, &core->history->holds.local)
    {
        if (hold->at_us == at_us)
            return hold;
    }
    return NULL;
}

static bool needs_renewal(const struct core *core, const struct history_settings *settings,
                          const struct local_hold *hold)
{
    const struct snapshot_hold *stored = stored_hold(core, settings, hold->at_us);
    if (stored != NULL)
        return stored->minutes_left <= history_hold_minutes(settings) * 2 / 3;
    return hold->refusal == HISTORY_DONE && history_find_at(settings, hold->at_us) != NULL &&
           (hold->outlasts_names || !history_is_named(settings, hold->at_us));
}

/* Returns a hold of this node in the settings that no reader uses any more, or NULL. */
static const struct snapshot_hold *find_unused(const struct core *core,
                                               const struct history_settings *settings)
{
    for (size_t i = 0; i < settings->hold_count; i++)
        if (session_compare(&settings->holds[i].holder, &core->session) == 0 &&
            find_local(core, settings->holds[i].at_us) == NULL)
            return &settings->holds[i];
    return NULL;
}

/* Makes this node's holds in the settings agree with the local ones: removes unused holds, and adds
 * or renews the others. Returns true if it changed `settings`. */
static bool sync_edit(struct core *core, uint64_t handle, struct history_settings *settings)
{
    const struct snapshot_hold *unused;
    struct local_hold *hold;
    bool changed = false;
    (void)handle;
    if (settings->generation == 0) /* protocol version 4 has no holds */
        return false;
    for (; (unused = find_unused(core, settings)) != NULL; changed = true)
        history_unhold(settings, &core->session, unused->at_us);
    POOL_EACH(hold, &core->history->holds.local)
    {
        if (!needs_renewal(core, settings, hold))
            continue;
        hold->refusal = history_hold(settings, &core->session, hold->at_us);
        changed = changed || hold->refusal == HISTORY_DONE;
    }
    return changed;
}

static void holds_on_synced(struct core *core, uint64_t handle, enum toystore_status status)
{
    (void)handle, (void)status; /* the next tick tries again */
    core->history->holds.syncing = false;
}

void holds_tick(struct core *core)
{
    struct holds *holds = &core->history->holds;
    const struct settings_cache *cache = &core->history->cache;
    struct local_hold *hold;
    POOL_EACH(hold, &holds->local)
    {
        if (hold->conn != 0 && !rpc_conn_is_open(core, hold->conn))
            pool_delete(&holds->local, hold->handle);
    }
    if (holds->syncing || cache->settings.generation == 0 || cache->loaded_by != cache->reads)
        return;
    holds->syncing = find_unused(core, &cache->settings) != NULL;
    POOL_EACH(hold, &holds->local)
    {
        holds->syncing = holds->syncing || needs_renewal(core, &cache->settings, hold);
    }
    if (holds->syncing)
        settings_update(core, sync_edit, holds_on_synced, 0);
}

void history_on_closed(struct core *core)
{
    if (core->history->holds.local.count > 0)
        history_wake(core);
}

/* ---- SNAPSHOT_HOLD ---- */

static bool add_edit(struct core *core, uint64_t handle, struct history_settings *settings)
{
    const struct history_call *call = history_call_find(core, handle);
    const struct snapshot *snapshot = history_find_time(settings, call->time_us);
    struct local_hold *hold = pool_get(&core->history->holds.local, call->hold);
    if (hold == NULL) /* the client has gone */
        return false;
    hold->at_us = snapshot != NULL ? snapshot->at_us : 0;
    hold->time_us = call->time_us;
    hold->refusal = snapshot != NULL ? HISTORY_DONE : HISTORY_NO_SUCH_SNAPSHOT;
    return sync_edit(core, 0, settings);
}

static void add_on_updated(struct core *core, uint64_t handle, enum toystore_status status)
{
    struct history_call *call = history_call_find(core, handle);
    const struct local_hold *hold = pool_get(&core->history->holds.local, call->hold);
    enum history_refusal refusal = hold != NULL ? hold->refusal : HISTORY_NO_SUCH_SNAPSHOT;
    if (hold != NULL && (status != TOYSTORE_OK || refusal != HISTORY_DONE))
        pool_delete(&core->history->holds.local, call->hold);
    if (status != TOYSTORE_OK)
        history_call_fail(core, call, status, SETTINGS_UNREAD);
    else if (refusal == HISTORY_DONE)
        history_call_value(core, call, slice_str(""));
    else
        history_call_fail(
            core, call, refusal == HISTORY_NO_SUCH_SNAPSHOT ? TOYSTORE_EXPIRED : TOYSTORE_CONFLICT,
            history_refusal_text(refusal));
}

void holds_add(struct core *core, struct history_call *call, uint64_t conn, bool outlasts_names)
{
    struct local_hold *hold = pool_new(&core->history->holds.local, &call->hold);
    if (hold == NULL) {
        ask_refuse(core, call->done, call->done_handle, TOYSTORE_BUSY, "too many holds");
        history_call_free(core, call);
        return;
    }
    *hold =
        (struct local_hold){.handle = call->hold, .conn = conn, .outlasts_names = outlasts_names};
    settings_update(core, add_edit, add_on_updated, call->handle);
}

/* ---- SNAPSHOT_UNHOLD ---- */

static void remove_on_updated(struct core *core, uint64_t handle, enum toystore_status status)
{
    (void)status; /* the hold is not renewed any more, and a later tick removes it */
    history_call_value(core, history_call_find(core, handle), slice_str(""));
}

void holds_remove(struct core *core, struct history_call *call, uint64_t conn)
{
    const struct history_settings *settings = settings_current(core);
    const struct snapshot *snapshot = settings ? history_find_time(settings, call->time_us) : NULL;
    struct local_hold *hold;
    POOL_EACH(hold, &core->history->holds.local)
    {
        if (hold->conn == conn &&
            (hold->time_us == call->time_us || (snapshot && hold->at_us == snapshot->at_us))) {
            pool_delete(&core->history->holds.local, hold->handle);
            break;
        }
    }
    settings_update(core, sync_edit, remove_on_updated, call->handle);
}
