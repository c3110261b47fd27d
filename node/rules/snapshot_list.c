/* The list of snapshots; see snapshot_list.h. */
#include "rules/snapshot_list.h"

struct snapshot *history_list_find(struct history_settings *settings, uint64_t at_us)
{
    const struct snapshot *found = history_find_at(settings, at_us);
    return found != NULL ? &settings->snapshots[found - settings->snapshots] : NULL;
}

static bool label_is_taken(const struct history_settings *settings, uint64_t time_us)
{
    for (size_t i = 0; i < settings->snapshot_count; i++)
        if (settings->snapshots[i].time_us == time_us)
            return true;
    return false;
}

uint64_t history_list_free_label(const struct history_settings *settings, uint64_t time_us)
{
    while (time_us == 0 || label_is_taken(settings, time_us))
        time_us++;
    return time_us;
}

struct snapshot *history_list_insert(struct history_settings *settings, struct snapshot snapshot)
{
    assert(settings->snapshot_count < SNAPSHOTS_MAX);
    snapshot.time_us = history_list_free_label(settings, snapshot.time_us);
    size_t at = settings->snapshot_count++;
    for (; at > 0 && settings->snapshots[at - 1].at_us > snapshot.at_us; at--)
        settings->snapshots[at] = settings->snapshots[at - 1];
    settings->snapshots[at] = snapshot;
    return &settings->snapshots[at];
}

void history_list_prune(struct history_settings *settings)
{
    size_t kept = 0;
    for (size_t i = 0; i < settings->snapshot_count; i++) {
        const struct snapshot *snapshot = &settings->snapshots[i];
        if (snapshot->previous_us != 0 || history_is_named(settings, snapshot->at_us) ||
            history_is_held(settings, snapshot->at_us))
            settings->snapshots[kept++] = *snapshot;
    }
    settings->snapshot_count = kept;
}

void history_list_remove_holds(struct history_settings *settings, const struct session *holder,
                               uint64_t at_us)
{
    size_t kept = 0;
    for (size_t i = 0; i < settings->hold_count; i++) {
        const struct snapshot_hold *hold = &settings->holds[i];
        if (hold->at_us != at_us || (holder != NULL && session_compare(&hold->holder, holder) != 0))
            settings->holds[kept++] = *hold;
    }
    settings->hold_count = kept;
}

void history_remove(struct history_settings *settings, uint64_t at_us)
{
    struct snapshot *snapshot = history_list_find(settings, at_us);
    size_t kept = 0;
    if (snapshot != NULL)
        snapshot->previous_us = 0;
    for (size_t i = 0; i < settings->name_count; i++)
        if (settings->names[i].at_us != at_us)
            settings->names[kept++] = settings->names[i];
    settings->name_count = kept;
    history_list_remove_holds(settings, NULL, at_us);
    history_list_prune(settings);
}

size_t history_list_pinned(const struct history_settings *settings)
{
    size_t count = 0;
    for (size_t i = 0; i < settings->snapshot_count; i++)
        count += history_is_named(settings, settings->snapshots[i].at_us) ||
                 history_is_held(settings, settings->snapshots[i].at_us);
    return count;
}

bool history_list_make_room(struct history_settings *settings)
{
    uint64_t victim_us = 0, shortest_us = UINT64_MAX;
    if (settings->snapshot_count < SNAPSHOTS_MAX)
        return true;
    for (size_t i = 0; i < settings->snapshot_count; i++) {
        const struct snapshot *one = &settings->snapshots[i];
        uint64_t lifetime_us = schedule_lifetime_us(&settings->schedule, settings->minute_us,
                                                    one->previous_us, one->time_us);
        if (lifetime_us < shortest_us && !history_is_named(settings, one->at_us) &&
            !history_is_held(settings, one->at_us)) {
            shortest_us = lifetime_us;
            victim_us = one->at_us;
        }
    }
    history_remove(settings, victim_us);
    return victim_us != 0;
}
