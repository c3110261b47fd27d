/* Encodes, decodes and queries the cluster's snapshot settings; see snapshot_settings.h. */
#include "rules/snapshot_settings.h"

#include "base/utc_format.h"
#include "wire/messages.h"

#include <stdio.h>

#define SECOND_US 1000000ull
/* Bounds that keep the arithmetic on times from overflowing. */
#define MINUTE_US_MIN 10000ull
#define MINUTE_US_MAX (60 * HISTORY_MINUTE_US)
#define TIME_US_MAX   (1ull << 62)

/* Above the stored state of a snapshot: a flag, and its enum snapshot_gaps. */
enum { STATE_COMPLETE = 0x100, STATE_GAPS = 0x200 };

void history_settings_init(struct history_settings *ret)
{
    memset(ret, 0, sizeof *ret);
    ret->schedule = schedule_default;
}

/* ---- decoding ---- */

static void copy_text(char ret[SNAPSHOT_NAME_SIZE_MAX + 1], struct slice text)
{
    size_t size = min_size(text.size, SNAPSHOT_NAME_SIZE_MAX);
    if (size > 0)
        memcpy(ret, text.data, size);
    ret[size] = '\0';
}

static bool decode_names(struct wire_list list, struct history_settings *ret)
{
    struct cursor cursor = cursor_of(list.items);
    for (uint32_t i = 0; i < list.count; i++) {
        struct keep_item item;
        if (i == SNAPSHOT_NAMES_MAX || !keep_item_read(&cursor, &item) ||
            item.moment_us > TIME_US_MAX)
            return false;
        copy_text(ret->names[i].text, item.name);
        ret->names[i].at_us = item.moment_us;
    }
    ret->name_count = list.count;
    return true;
}

static bool decode_forgotten(struct wire_list list, struct history_settings *ret)
{
    struct cursor cursor = cursor_of(list.items);
    if (list.count > SNAPSHOT_FORGOTTEN_MAX)
        return false;
    for (uint32_t i = 0; i < list.count; i++) {
        struct forget_item old;
        struct forget_file_item item;
        if (ret->generation == 0 && forget_item_read(&cursor, &old))
            ret->forgotten[i] = (struct forgotten){old.id, old.until_us, 0};
        else if (ret->generation != 0 && forget_file_item_read(&cursor, &item))
            ret->forgotten[i] = (struct forgotten){item.id, item.until_us, item.visible_from_us};
        else
            return false;
    }
    ret->forgotten_count = list.count;
    return true;
}

static bool decode_snapshots(struct wire_list list, struct history_settings *ret)
{
    struct cursor cursor = cursor_of(list.items);
    uint64_t last_us = 0;
    for (uint32_t i = 0; i < list.count; i++) {
        struct snapshot_item item;
        if (i == SNAPSHOTS_MAX || !snapshot_item_read(&cursor, &item) ||
            item.state % STATE_COMPLETE > SNAPSHOT_AWAITED ||
            item.state / STATE_GAPS > GAPS_ACKNOWLEDGED || item.at_us <= last_us ||
            item.at_us > TIME_US_MAX || item.time_us > TIME_US_MAX)
            return false;
        ret->snapshots[i] = (struct snapshot){item.at_us,
                                              item.time_us,
                                              item.previous_us,
                                              (enum snapshot_state)(item.state % STATE_COMPLETE),
                                              (item.state & STATE_COMPLETE) != 0,
                                              (enum snapshot_gaps)(item.state / STATE_GAPS)};
        last_us = item.at_us;
    }
    ret->snapshot_count = list.count;
    return true;
}

static bool decode_holds(struct wire_list list, struct history_settings *ret)
{
    struct cursor cursor = cursor_of(list.items);
    for (uint32_t i = 0; i < list.count; i++) {
        struct hold_item item;
        if (i == SNAPSHOT_HOLDS_MAX || !hold_item_read(&cursor, &item))
            return false;
        ret->holds[i] = (struct snapshot_hold){item.holder, item.at_us, item.minutes_left};
    }
    ret->hold_count = list.count;
    return true;
}

static bool decode_labelled(struct wire_list list, struct history_settings *ret)
{
    struct cursor cursor = cursor_of(list.items);
    for (uint32_t i = 0; i < list.count; i++) {
        struct range_item item;
        if (i == SNAPSHOT_RANGES_MAX || !range_item_read(&cursor, &item))
            return false;
        ret->labelled[i] = (struct snapshot_span){item.first_us, item.last_us};
    }
    ret->labelled_count = list.count;
    return true;
}

static bool decode_schedule(struct wire_list list, struct schedule *ret)
{
    struct cursor cursor = cursor_of(list.items);
    for (uint32_t i = 0; i < list.count; i++) {
        struct tier_item item;
        if (i == SCHEDULE_TIERS_MAX || !tier_item_read(&cursor, &item))
            return false;
        ret->tiers[i] = (struct schedule_tier){item.step_minutes, item.age_minutes};
    }
    ret->count = list.count;
    return schedule_check(ret) == NULL && schedule_capacity(ret) <= SNAPSHOTS_MAX;
}

static bool decode_version_5(const struct history_record *record, struct history_settings *ret)
{
    ret->generation = record->generation;
    ret->closed_us = record->closed_us;
    ret->offset_us = record->offset_us;
    ret->last_time_us = record->last_time_us;
    ret->limit_bytes = record->limit_bytes;
    ret->forget_serial = record->forget_serial;
    ret->expired_early.count = record->expired_count;
    ret->expired_early.time_us = record->expired_time_us;
    copy_text(ret->expired_early.by, record->expired_by);
    return ret->generation != 0 && ret->closed_us <= TIME_US_MAX && ret->offset_us <= TIME_US_MAX &&
           decode_snapshots(record->snapshots, ret) && decode_holds(record->holds, ret) &&
           decode_labelled(record->labelled, ret) && decode_schedule(record->tiers, &ret->schedule);
}

bool history_settings_decode(struct slice value, struct history_settings *ret)
{
    struct keep_settings common;
    struct history_record record;
    history_settings_init(ret);
    if (!keep_settings_decode(value, &common) || common.from_us > TIME_US_MAX ||
        common.minute_us > MINUTE_US_MAX ||
        (common.minute_us != 0 && common.minute_us < MINUTE_US_MIN))
        return false;
    ret->minute_us = common.minute_us;
    ret->from_us = common.from_us;
    if (history_record_decode(value, &record) && !decode_version_5(&record, ret))
        return false;
    return decode_names(common.names, ret) && decode_forgotten(common.forgotten, ret);
}

/* ---- encoding ---- */

static struct wire_list list_of(size_t count, const struct buf *items)
{
    return (struct wire_list){(uint32_t)count, buf_slice(items)};
}

static void encode_version_5(const struct history_settings *settings,
                             const struct keep_settings *common, struct buf *out)
{
    struct buf snapshots = {0}, holds = {0}, tiers = {0}, labelled = {0};
    for (size_t i = 0; i < settings->labelled_count; i++)
        range_item_encode(&labelled, &(struct range_item){settings->labelled[i].first_us,
                                                          settings->labelled[i].last_us});
    for (size_t i = 0; i < settings->snapshot_count; i++) {
        const struct snapshot *one = &settings->snapshots[i];
        uint32_t state = (uint32_t)one->state | (one->complete ? STATE_COMPLETE : 0u) |
                         (uint32_t)one->gaps * STATE_GAPS;
        snapshot_item_encode(
            &snapshots, &(struct snapshot_item){one->at_us, one->time_us, one->previous_us, state});
    }
    for (size_t i = 0; i < settings->hold_count; i++) {
        const struct snapshot_hold *one = &settings->holds[i];
        hold_item_encode(&holds, &(struct hold_item){one->holder, one->at_us, one->minutes_left});
    }
    for (size_t i = 0; i < settings->schedule.count; i++) {
        const struct schedule_tier *one = &settings->schedule.tiers[i];
        tier_item_encode(&tiers, &(struct tier_item){one->step_minutes, one->age_minutes});
    }
    struct history_record record = {.minute_us = common->minute_us,
                                    .from_us = common->from_us,
                                    .names = common->names,
                                    .forgotten = common->forgotten,
                                    .generation = settings->generation,
                                    .closed_us = settings->closed_us,
                                    .offset_us = settings->offset_us,
                                    .last_time_us = settings->last_time_us,
                                    .snapshots = list_of(settings->snapshot_count, &snapshots),
                                    .holds = list_of(settings->hold_count, &holds),
                                    .tiers = list_of(settings->schedule.count, &tiers),
                                    .limit_bytes = settings->limit_bytes,
                                    .forget_serial = settings->forget_serial,
                                    .expired_count = settings->expired_early.count,
                                    .expired_time_us = settings->expired_early.time_us,
                                    .expired_by = slice_str(settings->expired_early.by),
                                    .labelled = list_of(settings->labelled_count, &labelled)};
    history_record_encode(out, &record);
    buf_free(&snapshots);
    buf_free(&holds);
    buf_free(&tiers);
    buf_free(&labelled);
}

void history_settings_encode(const struct history_settings *settings, struct buf *out)
{
    struct buf names = {0}, forgotten = {0};
    for (size_t i = 0; i < settings->name_count; i++) {
        const struct snapshot_name *name = &settings->names[i];
        keep_item_encode(&names, &(struct keep_item){slice_str(name->text), name->at_us});
    }
    for (size_t i = 0; i < settings->forgotten_count; i++) {
        const struct forgotten *one = &settings->forgotten[i];
        if (settings->generation == 0)
            forget_item_encode(&forgotten, &(struct forget_item){one->id, one->until_us});
        else
            forget_file_item_encode(&forgotten, &(struct forget_file_item){one->id, one->until_us,
                                                                           one->visible_from_us});
    }
    struct keep_settings common = {.minute_us = settings->minute_us,
                                   .from_us = settings->from_us,
                                   .names = list_of(settings->name_count, &names),
                                   .forgotten = list_of(settings->forgotten_count, &forgotten)};
    if (settings->generation == 0)
        keep_settings_encode(out, &common);
    else
        encode_version_5(settings, &common, out);
    buf_free(&names);
    buf_free(&forgotten);
}

/* ---- queries ---- */

const struct snapshot *history_find_at(const struct history_settings *settings, uint64_t at_us)
{
    for (size_t i = 0; i < settings->snapshot_count; i++)
        if (settings->snapshots[i].at_us == at_us)
            return &settings->snapshots[i];
    return NULL;
}

const struct snapshot *history_find_time(const struct history_settings *settings, uint64_t time_us)
{
    for (size_t i = 0; i < settings->snapshot_count; i++) {
        const struct snapshot *snapshot = &settings->snapshots[i];
        if (snapshot->time_us == time_us && snapshot->state == SNAPSHOT_SEALED)
            return snapshot;
    }
    return NULL;
}

const struct snapshot_name *history_find_name(const struct history_settings *settings,
                                              const char *name)
{
    for (size_t i = 0; i < settings->name_count; i++)
        if (strcmp(settings->names[i].text, name) == 0)
            return &settings->names[i];
    return NULL;
}

bool history_is_named(const struct history_settings *settings, uint64_t at_us)
{
    for (size_t i = 0; i < settings->name_count; i++)
        if (settings->names[i].at_us == at_us)
            return true;
    return false;
}

bool history_is_held(const struct history_settings *settings, uint64_t at_us)
{
    for (size_t i = 0; i < settings->hold_count; i++)
        if (settings->holds[i].at_us == at_us)
            return true;
    return false;
}

void history_retention(const struct history_settings *settings, struct retention *ret)
{
    *ret = (struct retention){.known = true,
                              .minute_us = settings->minute_us,
                              .closed_us = settings->closed_us,
                              .time_count = settings->snapshot_count,
                              .forgotten = settings->forgotten,
                              .forgotten_count = settings->forgotten_count};
    for (size_t i = 0; i < settings->snapshot_count; i++) {
        ret->times[i] = settings->snapshots[i].at_us;
        ret->incomplete[i] = !settings->snapshots[i].complete;
    }
}

void history_time_text(uint64_t minute_us, uint64_t time_us, char ret[SNAPSHOT_TEXT_SIZE])
{
    utc_text(time_us, minute_us % HISTORY_MINUTE_US != 0 || time_us % HISTORY_MINUTE_US != 0, ret);
    size_t used = strlen(ret);
    if (time_us % SECOND_US != 0)
        snprintf(ret + used, SNAPSHOT_TEXT_SIZE - used, ".%06u", (unsigned)(time_us % SECOND_US));
}
