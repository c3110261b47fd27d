/* The names and holds that keep snapshots beyond the schedule; see snapshot_settings_edit.h. */
#include "rules/snapshot_list.h"

#include "base/hash.h"
#include "base/name_quoting.h"
#include "rules/trash_snapshot_holds.h"

#include <stdio.h>

enum {
    /* Extra wait that a request accepts in order to share an awaited snapshot. */
    SHARED_LATER_S = 2,
    HOLD_MINUTES = 10,
    UNDO_MINUTES = 24 * 60 + 1,
    UNDO_LEAVES_FREE = 16, /* snapshot slots that undos leave free for backups, mirrors and names */
    HOLD_S = 30            /* shortest duration of a hold, if the cluster's minutes are shortened */
};

static bool can_pin_one_more(const struct history_settings *settings)
{
    return schedule_capacity(&settings->schedule) + history_list_pinned(settings) < SNAPSHOTS_MAX;
}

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

struct snapshot history_next_second(const struct history_settings *settings,
                                    const struct snapshot_owner *owner, uint64_t now_us,
                                    uint64_t lead_us)
{
    /* Until from_us, a node may believe that history is off. */
    uint64_t last_us =
        max_u64(max_u64(now_us, settings->closed_us) + RETENTION_HORIZON_US + lead_us,
                minus(settings->from_us, 1));
    uint64_t at_us = (last_us / RETENTION_SECOND_US + 1) * RETENTION_SECOND_US;
    for (uint64_t shared_us = history_awaited_second(settings, UINT64_MAX);
         shared_us > max_u64(now_us, settings->closed_us);
         shared_us = history_awaited_second(settings, shared_us - 1))
        if (shared_us <= at_us + SHARED_LATER_S * SECOND_US &&
            history_is_named(settings, shared_us) == (owner->name[0] != '\0'))
            return *history_find_at(settings, shared_us);
    if (at_us % settings->minute_us == 0) /* a minute is sealed only after a grace period */
        at_us += RETENTION_SECOND_US;
    while (history_find_at(settings, at_us) != NULL)
        at_us += RETENTION_SECOND_US;
    return (struct snapshot){
        .at_us = at_us, .time_us = minus(at_us, settings->offset_us), .state = SNAPSHOT_CONFIRMED};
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
    history_list_remove_holds(settings, holder, at_us);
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
    if (same == NULL && !history_list_make_room(settings))
        return HISTORY_TOO_MANY_VERSIONS;
    snapshot.complete = true; /* it is after closed_us, so no node has freed anything of it */
    if (same == NULL)
        history_list_insert(settings, snapshot);
    if (owner->name[0] == '\0') {
        add_hold(settings, &owner->holder, snapshot.at_us);
        return HISTORY_DONE;
    }
    add_name(settings, owner->name, snapshot.at_us);
    return HISTORY_DONE;
}

static enum history_refusal set_state(struct history_settings *settings, uint64_t at_us,
                                      enum snapshot_state state)
{
    struct snapshot *snapshot = history_list_find(settings, at_us);
    if (snapshot == NULL)
        return HISTORY_NO_SUCH_SNAPSHOT;
    snapshot->state = state;
    return HISTORY_DONE;
}

enum history_refusal history_seal(struct history_settings *settings, uint64_t at_us)
{
    return set_state(settings, at_us, SNAPSHOT_SEALED);
}

static bool owns(const struct history_settings *settings, const struct snapshot_owner *owner,
                 uint64_t at_us)
{
    const struct snapshot_name *name = history_find_name(settings, owner->name);
    if (owner->name[0] != '\0')
        return name != NULL && name->at_us == at_us;
    for (size_t i = 0; i < settings->hold_count; i++)
        if (settings->holds[i].at_us == at_us &&
            session_compare(&settings->holds[i].holder, &owner->holder) == 0)
            return true;
    return false;
}

enum history_refusal history_await(struct history_settings *settings,
                                   const struct snapshot_owner *owner, uint64_t at_us)
{
    return owns(settings, owner, at_us) ? set_state(settings, at_us, SNAPSHOT_AWAITED)
                                        : HISTORY_NO_SUCH_SNAPSHOT;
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
    history_list_prune(settings);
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
        history_list_remove_holds(settings, NULL, at_us);
    history_list_prune(settings);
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
            uint64_t at_us = snapshot->at_us;
            history_trash_release(settings, at_us);
            history_unhold(settings, NULL, at_us);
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
    history_list_remove_holds(settings, holder, at_us);
    if (settings->hold_count == SNAPSHOT_HOLDS_MAX)
        return HISTORY_TOO_MANY_HOLDS;
    add_hold(settings, holder, at_us);
    return HISTORY_DONE;
}

void history_unhold(struct history_settings *settings, const struct session *holder, uint64_t at_us)
{
    history_list_remove_holds(settings, holder, at_us);
    history_list_prune(settings);
}

enum history_refusal history_hold_for_a_day(struct history_settings *settings,
                                            const struct session *holder, uint64_t at_us)
{
    enum history_refusal refusal = history_hold(settings, holder, at_us);
    if (refusal == HISTORY_DONE)
        settings->holds[settings->hold_count - 1].minutes_left = UNDO_MINUTES;
    return refusal;
}

static struct session undo_holder(struct slice path)
{
    struct session holder;
    struct hash128 hash = hash128(path);
    memcpy(holder.bytes, hash.bytes, sizeof holder.bytes);
    return holder;
}

/* Returns true if the snapshot has a name, or a hold that outlasts those of running commands. */
static bool is_pinned_for_long(const struct history_settings *settings, uint64_t at_us)
{
    for (size_t i = 0; i < settings->hold_count; i++)
        if (settings->holds[i].at_us == at_us &&
            settings->holds[i].minutes_left > history_hold_minutes(settings))
            return true;
    return history_is_named(settings, at_us);
}

/* The holds of running commands do not count: each concurrent removal has one. */
bool history_has_room_for_undo(const struct history_settings *settings)
{
    size_t pinned = 0;
    for (size_t i = 0; i < settings->snapshot_count; i++)
        pinned += is_pinned_for_long(settings, settings->snapshots[i].at_us);
    return schedule_capacity(&settings->schedule) + pinned + UNDO_LEAVES_FREE < SNAPSHOTS_MAX;
}

enum history_refusal history_hold_for_undo(struct history_settings *settings, uint64_t at_us,
                                           struct slice path)
{
    struct session holder = undo_holder(path);
    if (!is_pinned_for_long(settings, at_us) && !history_has_room_for_undo(settings))
        return HISTORY_TOO_MANY_VERSIONS;
    return history_hold_for_a_day(settings, &holder, at_us);
}

void history_release_undo(struct history_settings *settings, uint64_t at_us, struct slice path)
{
    struct session holder = undo_holder(path);
    history_unhold(settings, &holder, at_us);
}

bool history_is_undo_of(const struct history_settings *settings, uint64_t at_us, struct slice path)
{
    return owns(settings, &(struct snapshot_owner){"", undo_holder(path)}, at_us);
}
