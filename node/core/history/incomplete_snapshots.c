/* incomplete_snapshots: marks the snapshots that lack a version of some key, so that `history` and
 * `status` name them on every node (protocol/snapshots.md#gaps).
 *
 * A replica knows of a gap from its notes of retained versions, and any node from a read that has
 * failed. A loss of unknown keys concerns every snapshot. The mark is part of the settings, and
 * goes with its snapshot. */
#include "base/name_quoting.h"
#include "core/history/cluster_snapshots_priv.h"
#include "core/losses/losses.h"
#include "core/replica/snapshot_only_data.h"
#include "rules/health_warning_text.h"

#include <stdio.h>

enum { NAMES_SHOWN = 4 };

static bool is_unmarked_gap(const struct core *core, const struct snapshot *snapshot)
{
    return snapshot->state == SNAPSHOT_SEALED && snapshot->gaps == GAPS_NONE &&
           (snapshot->at_us == core->history->gaps.found_us ||
            retained_has_gap(core, snapshot->at_us, snapshot->complete));
}

static bool mark_edit(struct core *core, uint64_t handle, struct history_settings *settings)
{
    bool changed = false;
    (void)handle;
    for (size_t i = 0; i < settings->snapshot_count; i++) {
        if (!is_unmarked_gap(core, &settings->snapshots[i]))
            continue;
        settings->snapshots[i].gaps = GAPS_FOUND;
        changed = true;
    }
    return changed;
}

static void mark_on_updated(struct core *core, uint64_t handle, enum toystore_status status)
{
    (void)handle, (void)status; /* the next tick sees what is still unmarked */
    core->history->gaps.busy = false;
}

/* ---- losses of unknown keys ---- */

/* The loss has a warning of its own, so these marks need no further acknowledgement. */
static bool doubt_edit(struct core *core, uint64_t handle, struct history_settings *settings)
{
    bool changed = false;
    (void)core, (void)handle;
    for (size_t i = 0; i < settings->snapshot_count; i++) {
        struct snapshot *snapshot = &settings->snapshots[i];
        if (snapshot->state != SNAPSHOT_SEALED || snapshot->gaps != GAPS_NONE)
            continue;
        snapshot->gaps = GAPS_ACKNOWLEDGED;
        changed = true;
    }
    return changed;
}

static void doubt_on_updated(struct core *core, uint64_t handle, enum toystore_status status)
{
    struct gaps *gaps = &core->history->gaps;
    struct batch batch = {.need = BATCH_ESSENTIAL};
    (void)handle;
    gaps->busy = false;
    if (gaps->doubt != DOUBT_MARKING || status != TOYSTORE_OK) {
        gaps->doubt = DOUBT_DUE;
        return;
    }
    gaps->doubt = DOUBT_NONE;
    batch_remove(&batch, TOYSTORE_META, slice_str(META_HISTORY_DOUBT));
    disk_commit(core, &batch, true, (struct resume){0});
}

void history_doubt_snapshots(struct core *core)
{
    struct batch batch = {.need = BATCH_ESSENTIAL};
    core->history->gaps.doubt = DOUBT_DUE;
    batch_put(&batch, TOYSTORE_META, slice_str(META_HISTORY_DOUBT), slice_str("1"));
    disk_commit(core, &batch, true, (struct resume){0});
    if (core->started)
        history_wake(core);
}

/* A loss is stored with its cause, and is pending for several steps, also after a restart. */
void gaps_watch_losses(struct core *core)
{
    const struct loss_list *pending = losses_pending(core);
    struct gaps *gaps = &core->history->gaps;
    for (size_t i = pending->count; core->config.storing && i-- > 0;) {
        const struct loss *loss = &pending->items[i];
        if (strcmp(loss->cause, loss_cause_word(LOSS_OUTDATED)) != 0 &&
            strcmp(loss->cause, loss_cause_word(LOSS_ACCEPTED)) != 0)
            continue;
        if (loss->id != gaps->loss_id || loss->count != gaps->loss_count)
            history_doubt_snapshots(core);
        gaps->loss_id = loss->id;
        gaps->loss_count = loss->count;
        return;
    }
}

/* ---- marking ---- */

void gaps_tick(struct core *core)
{
    const struct history_settings *settings = &core->history->cache.settings;
    bool due = false;
    if (core->history->gaps.doubt == DOUBT_DUE && !core->history->gaps.busy &&
        protocol_allows(core, PROTOCOL_AUDITS)) {
        core->history->gaps.doubt = DOUBT_MARKING;
        core->history->gaps.busy = true;
        settings_update(core, doubt_edit, doubt_on_updated, 0);
    }
    if (core->history->gaps.busy || settings->generation == 0 ||
        !protocol_allows(core, PROTOCOL_AUDITS) ||
        (core->history->gaps.found_us == 0 && !retained_has_gaps(core)))
        return;
    for (size_t i = 0; i < settings->snapshot_count && !due; i++)
        due = is_unmarked_gap(core, &settings->snapshots[i]);
    if (!due)
        return;
    core->history->gaps.busy = true;
    settings_update(core, mark_edit, mark_on_updated, 0);
}

void gaps_on_read(struct core *core, uint64_t at_us, struct slice key)
{
    core->hooks->gap(core, key);
    core->history->gaps.found_us = at_us;
    gaps_tick(core);
}

static const char *name_of(const struct history_settings *settings, const struct snapshot *snapshot,
                           char time[SNAPSHOT_TEXT_SIZE])
{
    for (size_t i = 0; i < settings->name_count; i++)
        if (settings->names[i].at_us == snapshot->at_us)
            return settings->names[i].text;
    history_time_text(settings->minute_us, snapshot->time_us, time);
    return time;
}

bool history_describe_gaps(const struct core *core, struct warning_line *ret)
{
    const struct history_settings *settings = &core->history->cache.settings;
    struct buf names = {0};
    size_t count = 0;
    for (size_t i = 0; i < settings->snapshot_count; i++) {
        char time[SNAPSHOT_TEXT_SIZE];
        if (settings->snapshots[i].gaps != GAPS_FOUND || count++ >= NAMES_SHOWN)
            continue;
        const char *name = quote_name(name_of(settings, &settings->snapshots[i], time));
        buf_append(&names, ", ", count > 1 ? 2 : 0);
        buf_append(&names, name, strlen(name));
    }
    struct slice text = buf_slice(&names);
    if (count > 0)
        warning_line_format(ret,
                            "%zu snapshot%s lost the version of a file (%.*s%s): the logs name the "
                            "files, and all others are readable" REMEDY
                            "clear this warning with toystore history --acknowledge",
                            count, count == 1 ? " has" : "s have", (int)text.size,
                            (const char *)text.data, count > NAMES_SHOWN ? ", ..." : "");
    buf_free(&names);
    return count > 0;
}
