/* history_edit: see history_edit.h. */
#include "rules/history_edit.h"

#include "base/hash.h"
#include "base/quote.h"

#include <stdio.h>

#define SECOND_US 1000000ull

enum {
    /* Stamps may lead the logical clock by this much: clocks differ, and a restart skips ahead. */
    LEAD_S = 6,
    /* A minute that is sealed later than this is not listed, unless it is the latest one: sloppy
     * puts of that time may have been out of reach. */
    LATE_S = 30,
    /* The logical clock runs no further past the last closed minute than this while it has an
     * offset to give up. */
    OPEN_MINUTES = 3,
    HOLD_MINUTES = 10,
    UNDO_MINUTES = 24 * 60 + 1,
    UNDO_LEAVES_FREE = 16,  /* snapshots, for backups, mirrors and names */
    HOLD_S = 30,            /* at least, where minutes are short */
    ABANDONED_S = 120,      /* a confirmed snapshot that is still not sealed has lost its node */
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

static uint64_t minus(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

/* ---- the list ---- */

static struct snapshot *find(struct history_settings *settings, uint64_t at_us)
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

static uint64_t free_label(const struct history_settings *settings, uint64_t time_us)
{
    while (time_us == 0 || label_is_taken(settings, time_us))
        time_us++;
    return time_us;
}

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

static struct snapshot *insert(struct history_settings *settings, struct snapshot snapshot)
{
    assert(settings->snapshot_count < SNAPSHOTS_MAX);
    snapshot.time_us = free_label(settings, snapshot.time_us);
    size_t at = settings->snapshot_count++;
    for (; at > 0 && settings->snapshots[at - 1].at_us > snapshot.at_us; at--)
        settings->snapshots[at] = settings->snapshots[at - 1];
    settings->snapshots[at] = snapshot;
    return &settings->snapshots[at];
}

/* Removes the snapshots that are neither automatic, named nor held. */
static void prune(struct history_settings *settings)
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

static void remove_holds(struct history_settings *settings, const struct session *holder,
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
    struct snapshot *snapshot = find(settings, at_us);
    size_t kept = 0;
    if (snapshot != NULL)
        snapshot->previous_us = 0;
    for (size_t i = 0; i < settings->name_count; i++)
        if (settings->names[i].at_us != at_us)
            settings->names[kept++] = settings->names[i];
    settings->name_count = kept;
    remove_holds(settings, NULL, at_us);
    prune(settings);
}

/* Returns the number of snapshots that are named or held, which the schedule alone might not
 * keep. */
static size_t pinned_count(const struct history_settings *settings)
{
    size_t count = 0;
    for (size_t i = 0; i < settings->snapshot_count; i++)
        count += history_is_named(settings, settings->snapshots[i].at_us) ||
                 history_is_held(settings, settings->snapshots[i].at_us);
    return count;
}

static bool can_pin_one_more(const struct history_settings *settings)
{
    return schedule_capacity(&settings->schedule) + pinned_count(settings) < SNAPSHOTS_MAX;
}

/* Makes room for one more snapshot: if the list is full, removes the unnamed, unheld snapshot with
 * the shortest lifetime. Returns false if there is none. Wrong clocks can leave more automatic
 * snapshots than the schedule's capacity. */
static bool make_room(struct history_settings *settings)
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

/* ---- the passing of time ---- */

void history_derive(struct history_settings *settings, uint64_t aged_us, uint64_t closed_us)
{
    uint64_t minute_us = settings->minute_us;
    settings->snapshot_count = 0;
    if (minute_us == 0)
        return;
    settings->closed_us = settings->last_time_us = closed_us / minute_us * minute_us;
    for (size_t i = 0; i < settings->name_count; i++) {
        uint64_t at_us = settings->names[i].at_us;
        if (at_us != 0 && find(settings, at_us) == NULL)
            insert(settings, (struct snapshot){.at_us = at_us,
                                               .time_us = at_us,
                                               .state = at_us <= closed_us ? SNAPSHOT_SEALED
                                                                           : SNAPSHOT_AWAITED,
                                               .complete = true});
    }
    for (size_t i = 0; i < settings->schedule.count; i++) {
        uint64_t step_us = settings->schedule.tiers[i].step_minutes * minute_us;
        uint64_t age_us = settings->schedule.tiers[i].age_minutes * minute_us;
        for (uint64_t at_us = closed_us / step_us * step_us;
             at_us > minute_us && at_us >= settings->from_us && at_us + age_us >= aged_us;
             at_us -= step_us) {
            struct snapshot *snapshot = find(settings, at_us);
            if (snapshot == NULL)
                snapshot = insert(settings, (struct snapshot){.at_us = at_us, .time_us = at_us});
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
    struct snapshot *snapshot = find(settings, at_us);
    if (snapshot == NULL && make_room(settings))
        snapshot =
            insert(settings, (struct snapshot){.at_us = at_us,
                                               .time_us = label_minute(settings, at_us, time_us)});
    if (snapshot != NULL && snapshot->state == SNAPSHOT_SEALED)
        snapshot->previous_us = previous_us;
}

static void list_sealed(struct history_settings *settings, uint64_t sealed_us, uint64_t wall_us)
{
    uint64_t minute_us = settings->minute_us;
    for (size_t i = 0; i < settings->snapshot_count; i++) {
        struct snapshot *snapshot = &settings->snapshots[i];
        if (snapshot->state != SNAPSHOT_AWAITED || snapshot->at_us > sealed_us)
            continue;
        /* The offset may have changed since the minute was asked for. */
        uint64_t time_us = snapshot->at_us > settings->closed_us
                               ? minus(snapshot->at_us, settings->offset_us)
                               : min_u64(snapshot->time_us, wall_us);
        snapshot->time_us = 0;
        snapshot->time_us = free_label(settings, label_minute(settings, snapshot->at_us, time_us));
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
    prune(settings);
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

/* ---- named snapshots and holds ---- */

uint32_t history_hold_minutes(const struct history_settings *settings)
{
    return (uint32_t)max_u64(HOLD_MINUTES, HOLD_S * SECOND_US / max_u64(settings->minute_us, 1));
}

bool history_name_is_valid(struct slice name)
{
    for (size_t i = 0; i < name.size; i++)
        if (name.data[i] == '/')
            return false;
    return name.size > 0 && name.size <= SNAPSHOT_NAME_SIZE_MAX && name.data[0] != '.' &&
           (name.data[0] < '0' || name.data[0] > '9') && quote_is_safe(name);
}

struct snapshot history_next_minute(const struct history_settings *settings, uint64_t after_us)
{
    uint64_t last_us = max_u64(max_u64(after_us, settings->closed_us), minus(settings->from_us, 1));
    uint64_t at_us = (last_us / settings->minute_us + 1) * settings->minute_us;
    return (struct snapshot){
        .at_us = at_us, .time_us = minus(at_us, settings->offset_us), .state = SNAPSHOT_AWAITED};
}

enum history_refusal history_check_add(const struct history_settings *settings,
                                       const struct snapshot_owner *owner)
{
    bool named = owner->name[0] != '\0';
    if (settings->minute_us == 0)
        return HISTORY_IS_OFF;
    if (named && history_find_name(settings, owner->name) != NULL)
        return HISTORY_NAME_TAKEN;
    if (named && settings->name_count == SNAPSHOT_NAMES_MAX)
        return HISTORY_TOO_MANY_NAMES;
    if (!named && settings->hold_count == SNAPSHOT_HOLDS_MAX)
        return HISTORY_TOO_MANY_HOLDS;
    return can_pin_one_more(settings) ? HISTORY_DONE : HISTORY_TOO_MANY_VERSIONS;
}

static void add_hold(struct history_settings *settings, const struct session *holder,
                     uint64_t at_us)
{
    remove_holds(settings, holder, at_us);
    settings->holds[settings->hold_count++] =
        (struct snapshot_hold){*holder, at_us, history_hold_minutes(settings)};
}

static void add_name(struct history_settings *settings, const char *text, uint64_t at_us)
{
    struct snapshot_name *name = &settings->names[settings->name_count++];
    snprintf(name->text, sizeof name->text, "%s", text);
    name->at_us = at_us;
}

enum history_refusal history_add(struct history_settings *settings,
                                 const struct snapshot_owner *owner, struct snapshot snapshot)
{
    enum history_refusal refusal = history_check_add(settings, owner);
    const struct snapshot *same = history_find_at(settings, snapshot.at_us);
    if (refusal != HISTORY_DONE)
        return refusal;
    if (snapshot.at_us <= settings->closed_us ||
        (same != NULL && (same->state != SNAPSHOT_AWAITED || snapshot.state != SNAPSHOT_AWAITED)))
        return HISTORY_CLOSED;
    if (same == NULL && !make_room(settings))
        return HISTORY_TOO_MANY_VERSIONS;
    snapshot.complete = true; /* it is after closed_us, so no node has freed anything of it */
    if (same == NULL)
        insert(settings, snapshot);
    if (owner->name[0] == '\0') {
        add_hold(settings, &owner->holder, snapshot.at_us);
        return HISTORY_DONE;
    }
    add_name(settings, owner->name, snapshot.at_us);
    return HISTORY_DONE;
}

enum history_refusal history_seal(struct history_settings *settings, uint64_t at_us)
{
    struct snapshot *snapshot = find(settings, at_us);
    if (snapshot == NULL)
        return HISTORY_NO_SUCH_SNAPSHOT;
    snapshot->state = SNAPSHOT_SEALED;
    return HISTORY_DONE;
}

enum history_refusal history_add_name(struct history_settings *settings, const char *name,
                                      uint64_t time_us)
{
    const struct snapshot *snapshot = history_find_time(settings, time_us);
    if (snapshot == NULL)
        return HISTORY_NO_SUCH_SNAPSHOT;
    enum history_refusal refusal =
        history_check_add(settings, &(struct snapshot_owner){.name = name});
    if (refusal == HISTORY_DONE)
        add_name(settings, name, snapshot->at_us);
    return refusal;
}

enum history_refusal history_unname(struct history_settings *settings, const char *name)
{
    const struct snapshot_name *found = history_find_name(settings, name);
    if (found == NULL)
        return HISTORY_NO_SUCH_SNAPSHOT;
    settings->names[found - settings->names] = settings->names[settings->name_count - 1];
    settings->name_count--;
    prune(settings);
    return HISTORY_DONE;
}

enum history_refusal history_release(struct history_settings *settings, const char *name)
{
    const struct snapshot_name *found = history_find_name(settings, name);
    if (found == NULL)
        return HISTORY_NO_SUCH_SNAPSHOT;
    uint64_t at_us = found->at_us;
    history_unname(settings, name);
    if (!history_is_named(settings, at_us))
        remove_holds(settings, NULL, at_us);
    prune(settings);
    return HISTORY_DONE;
}

enum history_refusal history_release_held(struct history_settings *settings, const char *time_text)
{
    for (size_t i = 0; i < settings->snapshot_count; i++) {
        const struct snapshot *snapshot = &settings->snapshots[i];
        char text[SNAPSHOT_TEXT_SIZE];
        history_time_text(settings->minute_us, snapshot->time_us, text);
        if (strcmp(text, time_text) == 0 && history_is_held(settings, snapshot->at_us) &&
            !history_is_named(settings, snapshot->at_us)) {
            history_unhold(settings, NULL, snapshot->at_us);
            return HISTORY_DONE;
        }
    }
    return HISTORY_NO_SUCH_SNAPSHOT;
}

enum history_refusal history_hold(struct history_settings *settings, const struct session *holder,
                                  uint64_t at_us)
{
    if (history_find_at(settings, at_us) == NULL)
        return HISTORY_NO_SUCH_SNAPSHOT;
    if (!history_is_named(settings, at_us) && !history_is_held(settings, at_us) &&
        !can_pin_one_more(settings))
        return HISTORY_TOO_MANY_VERSIONS;
    remove_holds(settings, holder, at_us);
    if (settings->hold_count == SNAPSHOT_HOLDS_MAX)
        return HISTORY_TOO_MANY_HOLDS;
    add_hold(settings, holder, at_us);
    return HISTORY_DONE;
}

void history_unhold(struct history_settings *settings, const struct session *holder, uint64_t at_us)
{
    remove_holds(settings, holder, at_us);
    prune(settings);
}

static struct session undo_holder(struct slice path)
{
    struct session holder;
    struct hash128 hash = hash128(path);
    memcpy(holder.bytes, hash.bytes, sizeof holder.bytes);
    return holder;
}

bool history_has_room_for_undo(const struct history_settings *settings)
{
    return schedule_capacity(&settings->schedule) + pinned_count(settings) + UNDO_LEAVES_FREE <
           SNAPSHOTS_MAX;
}

enum history_refusal history_hold_for_undo(struct history_settings *settings, uint64_t at_us,
                                           struct slice path)
{
    struct session holder = undo_holder(path);
    enum history_refusal refusal = history_hold(settings, &holder, at_us);
    if (refusal == HISTORY_DONE)
        settings->holds[settings->hold_count - 1].minutes_left = UNDO_MINUTES;
    return refusal;
}

bool history_is_undo_of(const struct history_settings *settings, uint64_t at_us, struct slice path)
{
    struct session holder = undo_holder(path);
    for (size_t i = 0; i < settings->hold_count; i++)
        if (settings->holds[i].at_us == at_us &&
            session_compare(&settings->holds[i].holder, &holder) == 0)
            return true;
    return false;
}

/* ---- settings ---- */

enum history_refusal history_set_schedule(struct history_settings *settings,
                                          const struct schedule *schedule)
{
    if (schedule_capacity(schedule) + pinned_count(settings) > SNAPSHOTS_MAX)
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
