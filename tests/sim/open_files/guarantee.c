/* guarantee: decides when an open file must stay readable
 * (protocol/open-files.md#what-a-mount-may-assume). Only three things excuse a loss:
 *
 *   - The mount was paused or cut off after the open, and its announcement came too late.
 *   - Its session was retired, and the file was changed before the new session announced it.
 *   - The open had no quorum, so it may have found a file that was deleted long ago.
 *
 * A late announcement alone is no excuse, and neither is an outage of other nodes. */
#include "sim/open_files/open_files.h"

#include "core/lease/key_lease_grant.h"
#include "core/retire/retire.h"
#include "fs/core/store/keys.h"
#include "rules/open_files.h"

#include <stdlib.h>

#define GRACE_US (5 * SECOND)
/* Like any put, a deletion may wait until a silent mount's lease has expired. */
#define DELETION_MAX_US (LEASE_TERM_MS * MS + 2 * SECOND)

/* The puts of one file record. */
struct record_puts {
    unsigned running;
    uint64_t ended_us;
};

static bool is_cut_off(const struct sim *sim, unsigned node)
{
    for (unsigned i = 0; i < sim->node_count; i++)
        if (sim->nodes[i].storing && (net_is_blocked(sim, node, i) || net_is_blocked(sim, i, node)))
            return true;
    return false;
}

/* A node that was cut off needs some time to connect again. */
static bool is_isolated(const struct sim *sim, unsigned node)
{
    return sim->now_us <= open_files_of(sim)->isolated_until_us[node];
}

void guarantee_observe(struct sim *sim)
{
    struct open_files *state = open_files_of(sim);
    for (unsigned i = 0; i < sim->node_count; i++) {
        const struct sim_node *node = &sim->nodes[i];
        uint64_t *until_us = &state->isolated_until_us[i];
        if (is_cut_off(sim, i))
            *until_us = sim->now_us + RECONNECTED_AFTER_US;
        else if (node->paused)
            *until_us = max_u64(*until_us, sim->now_us);
        bool is_away = node->state != NODE_NEW && !node_answers(node);
        if (node->storing &&
            (is_away || is_cut_off(sim, i) || sim->now_us < node->disk_reserve_until))
            state->impaired_us = sim->now_us;
    }
    for (unsigned i = 0; i < OPEN_HOLDERS; i++) {
        struct holder *holder = &state->holders[i];
        if (holder->mount != NULL && !holder->guarantee.is_announced &&
            is_isolated(sim, holder->mount->node))
            holder->guarantee.was_isolated = true;
    }
}

void guarantee_begin(struct holder *holder)
{
    struct sim *sim = holder->sim;
    holder->guarantee =
        (struct guarantee){.asked_us = sim->now_us,
                           .session = core_session(sim->nodes[holder->mount->node].core),
                           .was_isolated = is_isolated(sim, holder->mount->node)};
}

/* ---- announcements ---- */

static bool is_unchanged(const struct holder *holder)
{
    const struct record_puts *puts =
        map_get(&open_files_of(holder->sim)->records, open_files_key(&holder->file));
    return puts == NULL || (puts->running == 0 && puts->ended_us < holder->guarantee.asked_us);
}

static void holder_on_announced(struct holder *holder, const struct session *session)
{
    struct guarantee *guarantee = &holder->guarantee;
    bool is_in_time = holder->sim->now_us <= guarantee->asked_us + GRACE_US &&
                      session_compare(session, &guarantee->session) == 0;
    if (is_in_time || is_unchanged(holder)) {
        guarantee->session = *session;
        guarantee->is_announced = true;
        guarantee->was_isolated = false;
    }
}

static void open_list_on_stored(struct mover_mount *mount, const struct mover_outcome *call)
{
    struct slice key = slice_from(call->request->key);
    size_t prefix = strlen(KEY_OPEN_LISTS);
    struct op_id id = op_of_text(slice_of(key.data + prefix, key.size - prefix));
    struct open_list list;
    struct open_item item;
    if (!open_list_decode(slice_from(call->request->value), &list))
        sim_fail(mount->sim, "an open list is malformed");
    struct cursor cursor = cursor_of(list.files.items);
    for (uint32_t i = 0; i < list.files.count && open_item_read(&cursor, &item); i++)
        for (unsigned j = 0; j < OPEN_HOLDERS; j++) {
            struct holder *holder = &open_files_of(mount->sim)->holders[j];
            /* An entry that is older than 2 s after the open may be that of another holder. */
            if (holder->mount == mount && op_id_equal(&holder->file, &item.file) &&
                call->asked_us >= holder->guarantee.opened_us + 2 * SECOND)
                holder_on_announced(holder, &id.session);
        }
}

static void record_on_put(struct sim *sim, const struct mover_outcome *call)
{
    struct map *records = &open_files_of(sim)->records;
    struct op_id file = key_file(slice_from(call->request->key));
    struct record_puts *puts = map_get(records, open_files_key(&file));
    if (puts == NULL) {
        puts = base_alloc(sizeof *puts);
        map_put(records, open_files_key(&file), puts);
    }
    puts->running = call->result == NULL ? puts->running + 1 : puts->running - 1;
    puts->ended_us = sim->now_us;
}

static void opens_on_sloppy_result(const struct mover_mount *mount)
{
    for (unsigned i = 0; i < OPEN_HOLDERS; i++) {
        struct holder *holder = &open_files_of(mount->sim)->holders[i];
        if (holder->mount == mount && holder->guarantee.opened_us == 0)
            holder->guarantee.is_sloppy = true;
    }
}

void guarantee_on_call(struct mover_mount *mount, const struct mover_outcome *call)
{
    struct slice key = slice_from(call->request->key);
    if (call->result != NULL && call->result->sloppy)
        opens_on_sloppy_result(mount);
    if (call->request->type != TOYSTORE_PUT)
        return;
    if (key_has_prefix(key, KEY_FILES))
        record_on_put(mount->sim, call);
    else if (key_has_prefix(key, KEY_OPEN_LISTS) && call->request->change == TOYSTORE_SET &&
             call->result != NULL && call->result->status == TOYSTORE_OK)
        open_list_on_stored(mount, call);
}

/* ---- verdicts ---- */

static bool is_retired(const struct sim *sim, const struct session *session)
{
    for (unsigned i = 0; i < sim->node_count; i++)
        if (sim->nodes[i].state == NODE_UP && retire_noted(sim->nodes[i].core, session))
            return true;
    return false;
}

void guarantee_check_failure(struct holder *holder, int error)
{
    struct sim *sim = holder->sim;
    const struct guarantee *guarantee = &holder->guarantee;
    bool is_void =
        guarantee->was_isolated || guarantee->is_sloppy || is_retired(sim, &guarantee->session);
    bool is_unavailable = error != -ESTALE && holder->mount->failed_us >= holder->call_us;
    if (!is_void && !is_unavailable)
        sim_fail(sim, "%s fails on node %u, %llu ms after its open, though %s: %s",
                 open_files_name(holder->name), holder->mount->node,
                 (unsigned long long)((sim->now_us - guarantee->asked_us) / MS),
                 guarantee->is_announced ? "it was announced in time"
                                         : "the mount was neither paused nor cut off",
                 strerror(-error));
    if (error == -ESTALE && holder->kind != HOLDER_DOWNLOADS &&
        holder->mount->warned_us < guarantee->opened_us)
        sim_fail(sim, "node %u does not log why %s is stale", holder->mount->node,
                 open_files_name(holder->name));
}

void guarantee_check_deletion(const struct changer *changer)
{
    struct sim *sim = changer->sim;
    const struct open_files *state = open_files_of(sim);
    uint64_t healthy_us = max_u64(state->impaired_us + RECONNECTED_AFTER_US,
                                  state->isolated_until_us[changer->mount->node]);
    uint64_t took_us = sim->now_us - changer->deletion_us;
    if (changer->deletion_us > healthy_us && took_us > DELETION_MAX_US)
        sim_fail(sim, "the deletion of %s takes %llu ms, though all storage nodes are healthy",
                 open_files_name(changer->name), (unsigned long long)(took_us / MS));
}

void guarantee_free(struct open_files *state)
{
    MAP_VALUES (struct record_puts, puts, &state->records)
        free(puts);
    map_free(&state->records);
}
