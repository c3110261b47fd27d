/* Parses and evaluates the retention schedule of automatic snapshots; see snapshot_schedule.h. */
#include "rules/snapshot_schedule.h"

#include <stdio.h>

enum { HOUR = 60, DAY = 24 * HOUR, WEEK = 7 * DAY };

const struct schedule schedule_default = {{{1, 10}, {5, HOUR}, {HOUR, DAY}, {DAY, 30 * DAY}}, 4};

static const struct unit {
    char letter;
    uint32_t minutes;
} units[] = {{'w', WEEK}, {'d', DAY}, {'h', HOUR}, {'m', 1}};

const char *schedule_check(const struct schedule *schedule)
{
    for (size_t i = 0; i < schedule->count; i++) {
        const struct schedule_tier *tier = &schedule->tiers[i];
        if (tier->step_minutes == 0 || tier->age_minutes > SCHEDULE_AGE_MINUTES_MAX)
            return "durations must lie between 1 minute and 100 years";
        if (tier->age_minutes < tier->step_minutes)
            return "an age is shorter than its interval";
        if (i > 0 && (tier->step_minutes <= tier[-1].step_minutes ||
                      tier->age_minutes <= tier[-1].age_minutes))
            return "intervals and ages must both increase from left to right";
    }
    return NULL;
}

/* Parses a duration such as "5m" or "2d" into minutes. Returns the text after it, or NULL if it is
 * malformed. Too large a value is left to schedule_check(). */
static const char *parse_duration(const char *text, uint32_t *ret_minutes)
{
    const uint64_t too_large = SCHEDULE_AGE_MINUTES_MAX + 1ull;
    const char *at = text;
    uint64_t count = 0;
    for (; *at >= '0' && *at <= '9'; at++)
        count = min_u64(count * 10 + (uint64_t)(*at - '0'), too_large);
    for (size_t i = 0; at != text && i < ARRAY_COUNT(units); i++) {
        if (*at == units[i].letter) {
            *ret_minutes = (uint32_t)min_u64(count * units[i].minutes, too_large);
            return at + 1;
        }
    }
    return NULL;
}

const char *schedule_parse(const char *text, struct schedule *ret)
{
    *ret = strcmp(text, "default") == 0 ? schedule_default : (struct schedule){.count = 0};
    if (strcmp(text, "default") == 0 || strcmp(text, "none") == 0)
        return NULL;
    for (;;) {
        if (ret->count == SCHEDULE_TIERS_MAX)
            return "a schedule has at most 8 pairs";
        struct schedule_tier *tier = &ret->tiers[ret->count++];
        text = parse_duration(text, &tier->step_minutes);
        text = text != NULL && *text == ':' ? parse_duration(text + 1, &tier->age_minutes) : NULL;
        if (text == NULL || (*text != ',' && *text != '\0'))
            return "expected default, none, or INTERVAL:AGE pairs with the units m, h, d or w, "
                   "such as 1h:2d,1d:8w";
        if (*text++ == '\0')
            return schedule_check(ret);
        while (*text == ' ')
            text++;
    }
}

static size_t format_duration(char *out, size_t size, uint32_t minutes, const char *before)
{
    const struct unit *unit = units;
    while (minutes % unit->minutes != 0)
        unit++;
    return (size_t)snprintf(out, size, "%s%u%c", before, minutes / unit->minutes, unit->letter);
}

void schedule_format(const struct schedule *schedule, char ret[SCHEDULE_TEXT_SIZE])
{
    size_t used = 0;
    snprintf(ret, SCHEDULE_TEXT_SIZE, "none");
    for (size_t i = 0; i < schedule->count; i++) {
        const struct schedule_tier *tier = &schedule->tiers[i];
        used += format_duration(ret + used, SCHEDULE_TEXT_SIZE - used, tier->step_minutes,
                                i > 0 ? "," : "");
        used += format_duration(ret + used, SCHEDULE_TEXT_SIZE - used, tier->age_minutes, ":");
    }
}

uint64_t schedule_capacity(const struct schedule *schedule)
{
    uint64_t capacity = 0;
    for (size_t i = 0; i < schedule->count; i++) {
        const struct schedule_tier *tier = &schedule->tiers[i];
        /* The younger snapshots of a tier are also in the tier before, if its step divides. */
        bool nested = i > 0 && tier->step_minutes % tier[-1].step_minutes == 0;
        uint64_t span = tier->age_minutes - (nested ? tier[-1].age_minutes : 0);
        capacity += (span + tier->step_minutes - 1) / tier->step_minutes + 1;
    }
    return capacity;
}

uint64_t schedule_lifetime_us(const struct schedule *schedule, uint64_t minute_us,
                              uint64_t previous_us, uint64_t time_us)
{
    uint64_t lifetime_us = 0;
    for (size_t i = 0; i < schedule->count; i++) {
        uint64_t step_us = schedule->tiers[i].step_minutes * minute_us;
        if (time_us / step_us != previous_us / step_us)
            lifetime_us = schedule->tiers[i].age_minutes * minute_us;
    }
    return lifetime_us;
}
