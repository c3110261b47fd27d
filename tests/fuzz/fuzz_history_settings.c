/* Any bytes as history settings or as a schedule: what is decoded can be edited and encoded again.
 */
#include "fuzz.h"

#include "rules/snapshot_settings_edit.h"

#include <stdlib.h>

#define NOON_US (20000ull * 24 * 60 * HISTORY_MINUTE_US)

static struct history_settings settings, again;

static void try_schedule(struct slice bytes)
{
    struct schedule schedule, read;
    char printed[SCHEDULE_TEXT_SIZE], *text = base_string(bytes);
    if (schedule_parse(text, &schedule) == NULL) {
        schedule_format(&schedule, printed);
        assert(schedule_parse(printed, &read) == NULL);
        assert(schedule_capacity(&read) == schedule_capacity(&schedule));
    }
    free(text);
}

static void advance(uint64_t wall_us)
{
    history_begin_edit(&settings, true, wall_us, 0);
    history_advance(&settings, &(struct history_clocks){wall_us, wall_us, 0, wall_us});
}

void fuzz_one(struct slice bytes)
{
    struct buf out = {0};
    try_schedule(bytes);
    if (!history_settings_decode(bytes, &settings))
        return;
    history_settings_encode(&settings, &out);
    assert(history_settings_decode(buf_slice(&out), &again));
    buf_free(&out);
    advance(NOON_US + HISTORY_MINUTE_US);
    history_expire_oldest(&settings, true);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    if (prng_chance(prng, 1, 4)) {
        buf_append(out, "1m:10m,1h:2d", strlen("1m:10m,1h:2d"));
        return;
    }
    history_settings_init(&settings);
    history_turn_on(&settings, NOON_US - 60 * HISTORY_MINUTE_US);
    for (uint64_t minutes = prng_below(prng, 8); minutes > 0; minutes--)
        advance(NOON_US - minutes * HISTORY_MINUTE_US);
    struct snapshot_owner owner = {.name = prng_chance(prng, 1, 2) ? "name" : ""};
    history_add(&settings, &owner, history_next_minute(&settings, NOON_US));
    history_settings_encode(&settings, out);
}
