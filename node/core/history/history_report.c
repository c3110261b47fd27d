/* history_report: what `status` and the report "moments" say about snapshots, from local memory. */
#include "base/quote.h"
#include "core/history/history_priv.h"
#include "core/replica/retained.h"
#include "rules/warning_line.h"

#include <stdio.h>

enum { NAMES_SHOWN = 4, NOTABLE_SHARE = 100 /* of the disk */ };

void history_report(const struct core *core, struct json *json)
{
    const struct settings_cache *cache = &core->history->cache;
    json_bool(json, "history", cache->settings.minute_us != 0);
    json_bool(json, "history_known", cache->loaded_by != 0);
    json_u64(json, "deleted_chunks_kept", retained_chunk_count(core));
    json_u64(json, "deleted_bytes_kept", retained_bytes(core));
    json_u64(json, "snapshots_expired_early", cache->settings.expired_early.count);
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

/* Writes to `json` the estimated cluster-wide space of all snapshots, and of each named one. Writes
 * nothing unless this is a storage node in a layout, since the estimate starts from its share. */
static void put_space(const struct core *core, const struct history_settings *settings,
                      struct json *json)
{
    if (!core->config.storing || !core->history->in_layout)
        return;
    json_u64(json, "bytes", space_cluster_bytes(core, space_kept_bytes(core, settings)));
    json_open(json, "named", '[');
    for (size_t i = 0; i < settings->name_count; i++) {
        const struct snapshot_name *name = &settings->names[i];
        json_open(json, NULL, '{');
        json_text(json, "name", name->text);
        json_u64(json, "bytes", space_cluster_bytes(core, shown_bytes(core, name->at_us)));
        json_u64(json, "exclusive_bytes",
                 space_cluster_bytes(core, exclusive_bytes(core, settings, name)));
        json_close(json, '}');
    }
    json_close(json, ']');
}

static void put_snapshot(const struct history_settings *settings, const struct snapshot *snapshot,
                         struct json *json)
{
    char text[SNAPSHOT_TEXT_SIZE];
    history_time_text(settings->minute_us, snapshot->time_us, text);
    json_open(json, NULL, '{');
    json_text(json, "time", text);
    json_u64(json, "us", snapshot->time_us);
    json_u64(json, "id", snapshot->at_us); /* a time can be used again after a clock was set back */
    json_bool(json, "complete", snapshot->complete);
    json_bool(json, "gaps", snapshot->gaps != GAPS_NONE);
    struct slice names[SNAPSHOT_NAMES_MAX];
    size_t count = 0;
    for (size_t i = 0; i < settings->name_count; i++)
        if (settings->names[i].at_us == snapshot->at_us)
            names[count++] = slice_str(settings->names[i].text);
    json_names(json, "names", names, count);
    json_close(json, '}');
}

/* A command that waits for a minute to be listed names this cause when it gives up. */
static void put_stoppage(const struct core *core, struct json *json)
{
    struct stoppage stoppage = overdue_stoppage(core);
    struct stoppage_text text;
    if (!core->config.storing || stoppage.step == STEP_NONE)
        return;
    stoppage_describe(core, stoppage, &text);
    json_text(json, "delay", text.problem);
    json_text(json, "delay_remedy", text.remedy);
}

void history_moments(struct core *core, struct json *json)
{
    const struct history_settings *known = settings_current(core);
    const struct history_settings *settings = &core->history->cache.settings;
    json_open(json, NULL, '{');
    json_bool(json, "history", settings->minute_us != 0);
    json_bool(json, "known", known != NULL);
    json_u64(json, "minute_us", settings->minute_us);
    json_u64(json, "now_us", core_cluster_us(core));
    json_u64(json, "clock_us",
             max_u64(snapshot_clock_now_us(core), core->snapshot_clock.marks.clock_us));
    json_u64(json, "forget_serial", settings->forget_serial);
    put_space(core, settings, json);
    put_stoppage(core, json);
    json_open(json, "moments", '[');
    for (size_t i = 0; i < settings->snapshot_count; i++)
        if (settings->snapshots[i].state == SNAPSHOT_SEALED)
            put_snapshot(settings, &settings->snapshots[i], json);
    json_close(json, ']');
    json_close(json, '}');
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
