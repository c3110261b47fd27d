/* key_version_per_snapshot: decides which version of a key each snapshot shows. The answer changes
 * only at the stamps in the key's record, so the cost depends on the kept versions, and not on the
 * snapshots. */
#include "core/check/check_priv.h"

static_assert(SNAPSHOTS_MAX < 127, "each snapshot needs a bit below that of the live tree");

static view_set first_snapshots(size_t count)
{
    return ((view_set)1 << count) - 1;
}

void views_init(struct snapshot_views *views, const struct history_settings *settings)
{
    struct history_settings *own = &views->settings;
    *own = *settings;
    history_retention(own, &views->plan);
    own->snapshot_count = 0;
    views->complete = VIEW_LIVE;
    for (size_t i = 0; i < settings->snapshot_count; i++) {
        if (settings->snapshots[i].state != SNAPSHOT_SEALED)
            continue;
        views->complete |= (view_set)settings->snapshots[i].complete << own->snapshot_count;
        own->snapshots[own->snapshot_count++] = settings->snapshots[i];
    }
    views->all = VIEW_LIVE | first_snapshots(own->snapshot_count);
}

static size_t count_before(const struct snapshot_views *views, uint64_t at_us)
{
    size_t low = 0, high = views->settings.snapshot_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (views->settings.snapshots[middle].at_us < at_us)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

view_set views_since(const struct snapshot_views *views, uint64_t at_us)
{
    return views->all & ~first_snapshots(count_before(views, at_us));
}

view_set views_still_listed(const struct snapshot_views *views,
                            const struct history_settings *current)
{
    view_set listed = VIEW_LIVE;
    for (size_t i = 0; i < views->settings.snapshot_count; i++)
        if (history_find_at(current, views->settings.snapshots[i].at_us) != NULL)
            listed |= (view_set)1 << i;
    return listed;
}

static uint64_t earlier_after(uint64_t at_us, uint64_t a_us, uint64_t b_us)
{
    return b_us > at_us ? min_u64(a_us, b_us) : a_us;
}

/* Returns the first time after `at_us` at which snapshots may show another version. */
static uint64_t next_change_us(const struct retention *plan, const struct record *record,
                               uint64_t at_us)
{
    if (record->sloppy_count > 0)
        return at_us + 1;
    uint64_t next_us = earlier_after(at_us, UINT64_MAX, record->reg.since_us);
    for (size_t i = 0; i < record->reg.past_count; i++)
        next_us = earlier_after(at_us, next_us, record->reg.past[i].since_us);
    for (size_t i = 0; i < plan->forgotten_count; i++)
        next_us = earlier_after(at_us, next_us, plan->forgotten[i].visible_from_us);
    return next_us;
}

static void show(const struct snapshot_views *views, struct shown_list *list, struct shown shown)
{
    if (shown.version != NULL && file_is_transient(shown.version->attributes.file.sequence))
        shown.views &= views->complete;
    if (shown.views == 0)
        return;
    for (size_t i = 0; i < list->count; i++) {
        struct shown *other = &list->items[i];
        if (other->how == shown.how &&
            (shown.version == NULL || op_id_equal(&other->version->op, &shown.version->op))) {
            other->views |= shown.views;
            return;
        }
    }
    assert(list->count < ARRAY_COUNT(list->items));
    list->items[list->count++] = shown;
}

void views_show(const struct snapshot_views *views, struct arena *arena, struct slice key,
                const struct record *record, struct shown_list *ret)
{
    struct old_version_rules rules = {
        .plan = &views->plan, .monotonic = true, .file = key_file(key)};
    struct visible visible;
    record_visible(record, &visible);
    ret->count = 0;
    for (size_t i = 0; i < visible.count; i++)
        show(views, ret, (struct shown){visible.versions[i], OLD_VERSION_FOUND, VIEW_LIVE});
    for (size_t first = 0, end; first < views->settings.snapshot_count; first = end) {
        uint64_t at_us = views->settings.snapshots[first].at_us;
        end = count_before(views, next_change_us(&views->plan, record, at_us));
        struct shown shown = {.views = first_snapshots(end) & ~first_snapshots(first)};
        shown.how = old_version_at(arena, &rules, record, at_us, &shown.version);
        if (shown.how == OLD_VERSION_LOST)
            shown.version = NULL;
        if (shown.how != OLD_VERSION_ABSENT)
            show(views, ret, shown);
    }
}

uint32_t views_name(const struct snapshot_views *views, view_set set, struct buf *out)
{
    const struct history_settings *settings = &views->settings;
    uint32_t count = 0;
    for (size_t i = 0; i < settings->snapshot_count; i++) {
        if ((set >> i & 1) == 0)
            continue;
        char time[SNAPSHOT_TEXT_SIZE];
        const char *name = time;
        history_time_text(settings->minute_us, settings->snapshots[i].time_us, time);
        for (size_t j = 0; j < settings->name_count; j++)
            if (settings->names[j].at_us == settings->snapshots[i].at_us)
                name = settings->names[j].text;
        wire_put_BYTES(out, slice_str(name));
        count++;
    }
    return count;
}
