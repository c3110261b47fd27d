/* The holds for trash snapshots; see trash_snapshot_holds.h. */
#include "rules/trash_snapshot_holds.h"

#include "rules/snapshot_list.h"

/* Stored: never change. */
#define TAG_UNSETTLED "tr:u"
#define TAG_SETTLED   "tr:s"
#define TAG_SNAPSHOT  "tr:t"
enum { TAG_SIZE = 4 };

static struct session holder_of(const char *tag, uint64_t id)
{
    struct session holder;
    memcpy(holder.bytes, tag, TAG_SIZE);
    for (size_t i = SESSION_SIZE; i-- > TAG_SIZE; id >>= 8)
        holder.bytes[i] = (uint8_t)id;
    return holder;
}

/* Returns the id in the holder if that has the tag, or else 0. */
static uint64_t id_of(const struct snapshot_hold *hold, const char *tag)
{
    uint64_t id = 0;
    for (size_t i = TAG_SIZE; i < SESSION_SIZE; i++)
        id = id << 8 | hold->holder.bytes[i];
    return memcmp(hold->holder.bytes, tag, TAG_SIZE) == 0 ? id : 0;
}

static const struct snapshot *find_held(const struct history_settings *settings, const char *tag,
                                        uint64_t id)
{
    for (size_t i = 0; id != 0 && i < settings->hold_count; i++)
        if (id_of(&settings->holds[i], tag) == id)
            return history_find_at(settings, settings->holds[i].at_us);
    return NULL;
}

static void unhold(struct history_settings *settings, const char *tag, uint64_t id)
{
    struct session holder = holder_of(tag, id);
    const struct snapshot *snapshot = find_held(settings, tag, id);
    if (snapshot != NULL)
        history_unhold(settings, &holder, snapshot->at_us);
}

struct trash_snapshot_status history_trash_status(const struct history_settings *settings,
                                                  uint64_t id)
{
    const struct snapshot *unsettled = find_held(settings, TAG_UNSETTLED, id);
    const struct snapshot *undo = unsettled ? unsettled : find_held(settings, TAG_SETTLED, id);
    const struct snapshot *trash = find_held(settings, TAG_SNAPSHOT, id);
    if (undo == NULL)
        return (struct trash_snapshot_status){.state = TRASH_SNAPSHOT_NONE};
    struct trash_snapshot_status status = {.undo_time_us = undo->time_us,
                                           .trash_time_us = trash != NULL ? trash->time_us : 0};
    if (unsettled == NULL)
        status.state = trash != NULL ? TRASH_SNAPSHOT_KEPT : TRASH_SNAPSHOT_MISSED;
    else if (trash == NULL)
        status.state = TRASH_SNAPSHOT_DUE;
    else
        status.state =
            trash->state == SNAPSHOT_SEALED ? TRASH_SNAPSHOT_UNCOMPARED : TRASH_SNAPSHOT_UNSEALED;
    return status;
}

uint64_t history_trash_marked_id(const struct snapshot_hold *hold)
{
    return id_of(hold, TAG_UNSETTLED) | id_of(hold, TAG_SETTLED);
}

bool history_trash_may_release(const struct history_settings *settings)
{
    for (size_t i = 0; i < settings->hold_count; i++)
        if (find_held(settings, TAG_SNAPSHOT, id_of(&settings->holds[i], TAG_UNSETTLED)) != NULL)
            return true;
    return false;
}

enum history_refusal history_trash_mark(struct history_settings *settings, uint64_t id,
                                        uint64_t at_us)
{
    struct session holder = holder_of(TAG_UNSETTLED, id);
    return history_hold_for_a_day(settings, &holder, at_us);
}

enum history_refusal history_trash_hold(struct history_settings *settings, uint64_t id,
                                        uint64_t at_us)
{
    struct session holder = holder_of(TAG_SNAPSHOT, id);
    return history_trash_status(settings, id).state == TRASH_SNAPSHOT_DUE
               ? history_hold_for_a_day(settings, &holder, at_us)
               : HISTORY_CLOSED;
}

bool history_trash_settle(struct history_settings *settings, uint64_t id,
                          enum trash_snapshot_state state)
{
    assert(state >= TRASH_SNAPSHOT_KEPT);
    if (find_held(settings, TAG_UNSETTLED, id) == NULL)
        return false;
    for (size_t i = 0; i < settings->hold_count; i++)
        if (id_of(&settings->holds[i], TAG_UNSETTLED) == id)
            settings->holds[i].holder = holder_of(TAG_SETTLED, id);
    if (state != TRASH_SNAPSHOT_KEPT)
        unhold(settings, TAG_SNAPSHOT, id);
    if (state == TRASH_SNAPSHOT_NONE)
        unhold(settings, TAG_SETTLED, id);
    return true;
}

void history_trash_release(struct history_settings *settings, uint64_t at_us)
{
    for (size_t i = 0; i < settings->hold_count;) {
        uint64_t id = history_trash_marked_id(&settings->holds[i]);
        if (id == 0 || settings->holds[i].at_us != at_us) {
            i++;
            continue;
        }
        struct session marker = settings->holds[i].holder;
        history_unhold(settings, &marker, at_us);
        unhold(settings, TAG_SNAPSHOT, id);
        i = 0; /* the holds have moved */
    }
}
