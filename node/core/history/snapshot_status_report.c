/* snapshot_status_report: writes the snapshot fields of `status` and the report "moments", from
 * local memory. */
#include "base/name_quoting.h"
#include "core/history/cluster_snapshots_priv.h"
#include "core/replica/snapshot_only_data.h"
#include "rules/health_warning_text.h"
#include "wire/reports.h"

#include <stdio.h>

enum { NAMES_SHOWN = 4, NOTABLE_SHARE = 100 /* of the disk */ };

void history_report(const struct core *core, struct status_report *status)
{
    const struct settings_cache *cache = &core->history->cache;
    status->history = known_bool(cache->settings.minute_us != 0);
    status->history_known = known_bool(cache->loaded_by != 0);
    status->deleted_chunks_kept = known_u64(retained_chunk_count(core));
    status->deleted_bytes_kept = known_u64(retained_bytes(core));
    status->snapshots_expired_early = known_u64(cache->settings.expired_early.count);
}

/* Returns the bytes that this node would free if the snapshot name were released now. */
static uint64_t exclusive_bytes(const struct core *core, const struct history_settings *settings,
                                const struct snapshot_name *name)
{
    struct retention plan;
    history_retention(settings, &plan);
    uint64_t all = retained_bytes_for(core, &plan);
    plan.time_count = 0;
    for (size_t i = 0; i < settings->snapshot_count; i++)
        if (settings->snapshots[i].at_us != name->at_us || settings->snapshots[i].previous_us != 0)
            retention_insert(&plan, settings->snapshots[i].at_us, settings->snapshots[i].complete);
    for (size_t i = 0; i < settings->name_count; i++)
        if (&settings->names[i] != name && settings->names[i].at_us == name->at_us)
            return 0;
    return all - retained_bytes_for(core, &plan);
}

/* Returns the bytes that this node keeps for the snapshot at `at_us`, including those shared with
 * other snapshots. */
static uint64_t shown_bytes(const struct core *core, uint64_t at_us)
{
    struct retention plan = {.known = true};
    retention_add(&plan, at_us);
    return retained_bytes_for(core, &plan);
}

/* Reports the estimated cluster-wide space of all snapshots, and of each named one. Reports
 * nothing unless this is a storage node in a layout, since the estimate starts from its share. */
static void put_space(const struct core *core, const struct history_settings *settings,
                      struct arena *arena, struct snapshots_report *report)
{
    if (!core->config.storing || !core->history->in_layout)
        return;
    report->bytes = known_u64(space_cluster_bytes(core, space_kept_bytes(core, settings)));
    report->named.is_known = true;
    for (size_t i = 0; i < settings->name_count; i++) {
        const struct snapshot_name *name = &settings->names[i];
        struct snapshot_space_info *space = REPORT_APPEND(arena, &report->named);
        space->name = slice_str(name->text);
        space->bytes = space_cluster_bytes(core, shown_bytes(core, name->at_us));
        space->exclusive_bytes = space_cluster_bytes(core, exclusive_bytes(core, settings, name));
    }
}

static void put_snapshot(const struct history_settings *settings, const struct snapshot *snapshot,
                         struct arena *arena, struct snapshot_info *ret)
{
    char *text = arena_alloc(arena, SNAPSHOT_TEXT_SIZE);
    history_time_text(settings->minute_us, snapshot->time_us, text);
    ret->time = text;
    ret->us = snapshot->time_us;
    ret->id = known_u64(snapshot->at_us);
    ret->complete = known_bool(snapshot->complete);
    ret->gaps = known_bool(snapshot->gaps != GAPS_NONE);
    for (size_t i = 0; i < settings->name_count; i++)
        if (settings->names[i].at_us == snapshot->at_us)
            *REPORT_APPEND(arena, &ret->names) = slice_str(settings->names[i].text);
}

/* A command that waits for a minute to be listed names this cause when it gives up. */
static void put_stoppage(const struct core *core, struct arena *arena,
                         struct snapshots_report *report)
{
    struct stoppage stoppage = overdue_stoppage(core);
    struct stoppage_text text;
    if (!core->config.storing || stoppage.step == STEP_NONE)
        return;
    stoppage_describe(core, stoppage, &text);
    report->delay = known_text(report_copy(arena, text.problem));
    report->delay_remedy = known_text(report_copy(arena, text.remedy));
}

void history_moments(struct core *core, struct buf *out)
{
    const struct history_settings *known = settings_current(core);
    const struct history_settings *settings = &core->history->cache.settings;
    struct arena arena = {0};
    struct snapshots_report report = {0};
    report.history = settings->minute_us != 0;
    report.known = known_bool(known != NULL);
    report.minute_us = settings->minute_us;
    report.now_us = core_cluster_us(core);
    report.clock_us =
        known_u64(max_u64(snapshot_clock_now_us(core), core->snapshot_clock.marks.clock_us));
    report.forget_serial = known_u64(settings->forget_serial);
    put_space(core, settings, &arena, &report);
    put_stoppage(core, &arena, &report);
    for (size_t i = 0; i < settings->snapshot_count; i++)
        if (settings->snapshots[i].state == SNAPSHOT_SEALED)
            put_snapshot(settings, &settings->snapshots[i], &arena,
                         REPORT_APPEND(&arena, &report.moments));
    REPORT_ENCODE(snapshots_report, out, &report);
    arena_free(&arena);
}

bool history_describe_named_space(const struct core *core, char *ret, size_t size)
{
    const struct history_settings *settings = &core->history->cache.settings;
    uint64_t bytes[SNAPSHOT_NAMES_MAX] = {0};
    size_t used = 0, shown = 0;
    for (size_t i = 0; i < settings->name_count; i++)
        bytes[i] = shown_bytes(core, settings->names[i].at_us);
    for (; shown < min_size(NAMES_SHOWN, settings->name_count) && used < size; shown++) {
        size_t largest = 0;
        for (size_t i = 1; i < settings->name_count; i++)
            largest = bytes[i] > bytes[largest] ? i : largest;
        if (bytes[largest] <= core->condition.disk_size / NOTABLE_SHARE)
            break;
        used += (size_t)snprintf(
            ret + used, size - used, "%s%s (%llu MiB)", shown > 0 ? ", " : "",
            quote_name(settings->names[largest].text),
            (unsigned long long)(space_cluster_bytes(core, bytes[largest]) + (1u << 19)) >> 20);
        bytes[largest] = 0;
    }
    return shown > 0;
}

bool history_describe_expiry(const struct core *core, struct warning_line *ret)
{
    const struct history_settings *settings = &core->history->cache.settings;
    char time[SNAPSHOT_TEXT_SIZE];
    if (settings->expired_early.count == 0)
        return false;
    history_time_text(HISTORY_MINUTE_US,
                      settings->expired_early.time_us / HISTORY_MINUTE_US * HISTORY_MINUTE_US,
                      time);
    warning_line_format(ret,
                        "%llu snapshot%s expired early, most recently at %s UTC, because the disk "
                        "of %s was almost full" REMEDY_COLON
                        "add space or shorten the retention, then clear this warning (toystore "
                        "history --acknowledge)",
                        (unsigned long long)settings->expired_early.count,
                        settings->expired_early.count == 1 ? " was" : "s were", time,
                        quote_name(settings->expired_early.by));
    return true;
}
