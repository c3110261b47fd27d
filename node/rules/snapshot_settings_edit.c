/* The automatic snapshots and their schedule; see snapshot_settings_edit.h. */
#include "rules/snapshot_list.h"

#include <stdio.h>

enum {
    /* Stamps may lead the logical clock by this much: clocks differ, and a restart skips ahead. */
    LEAD_S = 6,
    /* A minute that is sealed later than this is not listed, unless it is the latest one: sloppy
     * puts of that time may have been out of reach. */
    LATE_S = 30,
    /* The logical clock runs no further past the last closed minute than this while it has an
     * offset to give up. */
    OPEN_MINUTES = 3,
    ABANDONED_S = 120,      /* after this long, an unsealed confirmed snapshot has lost its node */
    V4_READY_SIXTIETHS = 35 /* protocol version 4 lists a minute once its longest put has ended */
};

const char *history_refusal_text(enum history_refusal refusal)
{
    static const char *const texts[] = {
        [HISTORY_DONE] = "",
        [HISTORY_IS_OFF] = "history is off; turn it on with `toystore config history on`",
        [HISTORY_NAME_TAKEN] = "there is a snapshot of that name; release it, or use another name",
        [HISTORY_TOO_MANY_NAMES] =
            "there are 40 snapshots with a name already; see `toystore snapshot --release`",
        [HISTORY_TOO_MANY_VERSIONS] =
            "this would exceed the limit of 124 snapshots; release one, or shorten the schedule",
        [HISTORY_TOO_MANY_HOLDS] = "256 readers hold snapshots already; try again later",
        [HISTORY_CLOSED] = "the clocks of the nodes are changing; try again",
        [HISTORY_NO_SUCH_SNAPSHOT] = "no such snapshot is kept; `toystore history` lists them"};
    return texts[refusal];
}

/* ---- the passing of time ---- */

/* Records in settings->labelled that the wall-clock time `time_us` has been used as a snapshot's
 * label. If that makes too many ranges, merges the two closest. */
static void note_label(struct history_settings *settings, uint64_t time_us)
{
    struct snapshot_span *ranges = settings->labelled;
    size_t at = settings->labelled_count++, closest = 0;
    for (; at > 0 && ranges[at - 1].first_us > time_us; at--)
        ranges[at] = ranges[at - 1];
    ranges[at] = (struct snapshot_span){time_us, time_us};
    for (size_t i = 1; i + 1 < settings->labelled_count; i++)
        if (ranges[i + 1].first_us - ranges[i].last_us <
            ranges[closest + 1].first_us - ranges[closest].last_us)
            closest = i;
    if (settings->labelled_count <= SNAPSHOT_RANGES_MAX)
        return;
    ranges[closest].last_us = ranges[closest + 1].last_us;
    memmove(&ranges[closest + 1], &ranges[closest + 2],
            (--settings->labelled_count - closest - 1) * sizeof *ranges);
}

/* Returns the wall-clock label for the snapshot of the minute `time_us`, and records it as used.
 * After a clock was set back, the same minute comes twice. The second label then gets some
 * microseconds added, so that a reader of the first snapshot is never given the second. */
static uint64_t label_minute(struct history_settings *settings, uint64_t at_us, uint64_t time_us)
{
    for (size_t i = 0; i < settings->labelled_count; i++)
        if (time_us >= settings->labelled[i].first_us && time_us <= settings->labelled[i].last_us)
            return time_us + 1 + at_us / settings->minute_us % (settings->minute_us / 60);
    note_label(settings, time_us);
    return time_us;
}

void history_derive(struct history_settings *settings, uint64_t aged_us, uint64_t closed_us)
{
    uint64_t minute_us = settings->minute_us;
    settings->snapshot_count = 0;
    if (minute_us == 0)
        return;
    settings->closed_us = settings->last_time_us = closed_us / minute_us * minute_us;
    for (size_t i = 0; i < settings->name_count; i++) {
        uint64_t at_us = settings->names[i].at_us;
        if (at_us != 0 && history_list_find(settings, at_us) == NULL)
            history_list_insert(
                settings,
                (struct snapshot){.at_us = at_us,
                                  .time_us = at_us,
                                  .state = at_us <= closed_us ? SNAPSHOT_SEALED : SNAPSHOT_AWAITED,
                                  .complete = true});
    }
    for (size_t i = 0; i < settings->schedule.count; i++) {
        uint64_t step_us = settings->schedule.tiers[i].step_minutes * minute_us;
        uint64_t age_us = settings->schedule.tiers[i].age_minutes * minute_us;
        for (uint64_t at_us = closed_us / step_us * step_us;
             at_us > minute_us && at_us >= settings->from_us && at_us + age_us >= aged_us;
             at_us -= step_us) {
            struct snapshot *snapshot = history_list_find(settings, at_us);
            if (snapshot == NULL)
                snapshot = history_list_insert(settings,
                                               (struct snapshot){.at_us = at_us, .time_us = at_us});
            snapshot->previous_us = at_us - minute_us;
        }
    }
}

void history_derive_listed(struct history_settings *settings, uint64_t now_us)
{
    history_derive(settings, now_us, minus(now_us, settings->minute_us * V4_READY_SIXTIETHS / 60));
}

void history_begin_edit(struct history_settings *settings, bool sealed, uint64_t now_us,
                        uint64_t heard_generation)
{
    if (settings->generation == 0)
        history_derive_listed(settings, now_us);
    if (sealed && settings->generation == 0) /* protocol 4 has not erased them from the disks */
        settings->forget_serial = settings->forgotten_count;
    if (sealed)
        settings->generation = max_u64(settings->generation, heard_generation) + 1;
}

uint64_t history_logical_us(uint64_t minute_us, uint64_t closed_us, uint64_t offset_us,
                            uint64_t wall_us)
{
    if (minute_us == 0 || offset_us == 0)
        return wall_us + offset_us;
    uint64_t latest_us = closed_us + max_u64(OPEN_MINUTES * minute_us, LATE_S * SECOND_US);
    uint64_t excess_us = minus(wall_us + offset_us, latest_us);
    return wall_us + minus(offset_us, (excess_us + minute_us - 1) / minute_us * minute_us);
}

static uint64_t logical_us(const struct history_settings *settings, uint64_t wall_us)
{
    return history_logical_us(settings->minute_us, settings->closed_us, settings->offset_us,
                              wall_us);
}

bool history_is_behind(const struct history_settings *settings, uint64_t wall_us,
                       uint64_t highest_us)
{
    return max_u64(highest_us, settings->closed_us) >
           logical_us(settings, wall_us) + LEAD_S * SECOND_US;
}

/* Raises the logical clock's offset so that the clock is past all version stamps, by whole minutes
 * so that it keeps the phase of the wall clock. The skipped minutes get no snapshots. */
static void catch_up(struct history_settings *settings, const struct history_clocks *clocks)
{
    uint64_t minute_us = settings->minute_us;
    uint64_t lead_us = max_u64(clocks->highest_us, settings->closed_us) - clocks->wall_us;
    settings->offset_us = (lead_us + minute_us - 1) / minute_us * minute_us;
    settings->closed_us = max_u64(settings->closed_us,
                                  (clocks->wall_us + settings->offset_us) / minute_us * minute_us);
}

static void add_automatic(struct history_settings *settings, uint64_t at_us)
{
    uint64_t time_us = minus(at_us, settings->offset_us);
    bool follows = settings->last_time_us != 0 && settings->last_time_us < time_us;
    uint64_t previous_us = follows ? settings->last_time_us : minus(time_us, settings->minute_us);
    settings->last_time_us = time_us;
    if (schedule_lifetime_us(&settings->schedule, settings->minute_us, previous_us, time_us) == 0)
        return;
    struct snapshot *snapshot = history_list_find(settings, at_us);
    if (snapshot == NULL && history_list_make_room(settings))
        snapshot = history_list_insert(
            settings,
            (struct snapshot){.at_us = at_us, .time_us = label_minute(settings, at_us, time_us)});
    if (snapshot != NULL && snapshot->state == SNAPSHOT_SEALED)
        snapshot->previous_us = previous_us;
}

static bool is_awaited_second(const struct history_settings *settings,
                              const struct snapshot *snapshot)
{
    return snapshot->state == SNAPSHOT_AWAITED && settings->minute_us != 0 &&
           snapshot->at_us % settings->minute_us != 0;
}

uint64_t history_awaited_second(const struct history_settings *settings, uint64_t until_us)
{
    uint64_t at_us = 0;
    for (size_t i = 0; i < settings->snapshot_count && settings->snapshots[i].at_us <= until_us;
         i++)
        if (is_awaited_second(settings, &settings->snapshots[i]))
            at_us = settings->snapshots[i].at_us;
    return at_us;
}

bool history_list_seconds(struct history_settings *settings, uint64_t sealed_us, uint64_t wall_us)
{
    bool has_listed = false;
    for (size_t i = 0; i < settings->snapshot_count; i++) {
        struct snapshot *snapshot = &settings->snapshots[i];
        if (!is_awaited_second(settings, snapshot) || snapshot->at_us > sealed_us)
            continue;
        if (snapshot->time_us > wall_us) /* the stamps were ahead of the clock */
            snapshot->time_us = history_list_free_label(settings, wall_us);
        snapshot->state = SNAPSHOT_SEALED;
        has_listed = true;
    }
    return has_listed;
}

static void list_sealed(struct history_settings *settings, uint64_t sealed_us, uint64_t wall_us)
{
    uint64_t minute_us = settings->minute_us;
    history_list_seconds(settings, sealed_us, wall_us);
    for (size_t i = 0; i < settings->snapshot_count; i++) {
        struct snapshot *snapshot = &settings->snapshots[i];
        if (snapshot->state != SNAPSHOT_AWAITED || snapshot->at_us > sealed_us)
            continue;
        /* The offset may have changed since the minute was asked for. */
        uint64_t time_us = snapshot->at_us > settings->closed_us
                               ? minus(snapshot->at_us, settings->offset_us)
                               : min_u64(snapshot->time_us, wall_us);
        snapshot->time_us = 0;
        snapshot->time_us =
            history_list_free_label(settings, label_minute(settings, snapshot->at_us, time_us));
        snapshot->state = SNAPSHOT_SEALED;
    }
    uint64_t at_us = minus(sealed_us, LATE_S * SECOND_US / minute_us * minute_us);
    for (; at_us <= sealed_us; at_us += minute_us)
        if (at_us > settings->closed_us && at_us >= settings->from_us)
            add_automatic(settings, at_us);
}

static bool is_due(const struct history_settings *settings, const struct snapshot *snapshot,
                   const struct history_clocks *clocks)
{
    uint64_t lifetime_us = schedule_lifetime_us(&settings->schedule, settings->minute_us,
                                                snapshot->previous_us, snapshot->time_us);
    /* A label in the future says nothing about the age: one of the two clocks was wrong. */
    if (snapshot->time_us > clocks->wall_us)
        return snapshot->at_us + lifetime_us < clocks->wall_us + settings->offset_us;
    return lifetime_us == 0 || snapshot->time_us + lifetime_us < clocks->aged_us;
}

static void expire(struct history_settings *settings, const struct history_clocks *clocks)
{
    size_t kept = 0;
    for (size_t i = 0; i < settings->hold_count; i++)
        if (settings->holds[i].minutes_left-- > 1)
            settings->holds[kept++] = settings->holds[i];
    settings->hold_count = kept;
    for (size_t i = settings->snapshot_count; i-- > 0;) {
        struct snapshot *snapshot = &settings->snapshots[i];
        if (snapshot->previous_us != 0 && is_due(settings, snapshot, clocks))
            snapshot->previous_us = 0;
    }
    history_list_prune(settings);
    for (size_t i = settings->snapshot_count; i-- > 0;) {
        const struct snapshot *snapshot = &settings->snapshots[i];
        if (snapshot->state == SNAPSHOT_CONFIRMED &&
            snapshot->at_us + ABANDONED_S * SECOND_US < settings->closed_us)
            history_remove(settings, snapshot->at_us);
    }
}

bool history_advance(struct history_settings *settings, const struct history_clocks *clocks)
{
    uint64_t minute_us = settings->minute_us;
    if (minute_us == 0)
        return false;
    if (history_is_behind(settings, clocks->wall_us, clocks->highest_us)) {
        catch_up(settings, clocks);
        return true;
    }
    uint64_t now_us = logical_us(settings, clocks->wall_us);
    bool sealed = clocks->sealed_us != 0 && clocks->sealed_us <= now_us;
    /* The latest minute stays open, since a later attempt may still seal it. */
    uint64_t closing_us = sealed
                              ? clocks->sealed_us / minute_us * minute_us
                              : minus(now_us, max_u64(minute_us, LATE_S * SECOND_US) + minute_us) /
                                    minute_us * minute_us;
    /* A clock that gives up its offset repeats one minute until another is closed. If none of the
     * open minutes can be sealed, as after a late sloppy put, it must still get past them. */
    if (!sealed && now_us < clocks->wall_us + settings->offset_us)
        closing_us = max_u64(closing_us, settings->closed_us + minute_us);
    if (closing_us <= settings->closed_us)
        return false;
    settings->offset_us = now_us - clocks->wall_us;
    expire(settings, clocks);
    if (sealed)
        list_sealed(settings, closing_us, clocks->wall_us);
    settings->closed_us = closing_us;
    return true;
}

/* ---- settings ---- */

enum history_refusal history_set_schedule(struct history_settings *settings,
                                          const struct schedule *schedule)
{
    if (schedule_capacity(schedule) + history_list_pinned(settings) > SNAPSHOTS_MAX)
        return HISTORY_TOO_MANY_VERSIONS;
    settings->schedule = *schedule;
    return HISTORY_DONE;
}

void history_turn_on(struct history_settings *settings, uint64_t logical_now_us)
{
    settings->minute_us = HISTORY_MINUTE_US;
    settings->closed_us =
        max_u64(settings->closed_us, logical_now_us / HISTORY_MINUTE_US * HISTORY_MINUTE_US);
    settings->from_us =
        logical_now_us + (settings->generation != 0 ? HISTORY_OFF_TERM_US : HISTORY_OFF_TERM_V4_US);
}

void history_turn_off(struct history_settings *settings)
{
    settings->minute_us = settings->from_us = settings->last_time_us = 0;
    settings->snapshot_count = settings->name_count = settings->hold_count = 0;
    settings->forgotten_count = 0;
    settings->expired_early.count = 0;
}

bool history_expire_oldest(struct history_settings *settings, bool held_too)
{
    for (int held = 0; held <= held_too; held++) {
        for (size_t i = 0; i < settings->snapshot_count; i++) {
            uint64_t at_us = settings->snapshots[i].at_us;
            if (history_is_named(settings, at_us) || history_is_held(settings, at_us) != held ||
                settings->snapshots[i].state != SNAPSHOT_SEALED)
                continue;
            /* This is all that the format of protocol version 4 records of the expiry. */
            settings->from_us = max_u64(settings->from_us, at_us + 1);
            history_remove(settings, at_us);
            return true;
        }
    }
    return false;
}
