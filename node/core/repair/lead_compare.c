/* lead_compare: what a new leader does before it leads
 * (protocol/exclusive-put.md#becoming-the-leader): compares hash trees with those that promised.
 * What differs is open: it goes by rounds.
 * Enters from lead_seek.c (a majority promised); leaves to sync. */
#include <stdlib.h>

#include "core/coord/coord.h"
#include "core/coord/lead_priv.h"
#include "core/replica/sync.h"
#include "core/replica/tree.h"
#include "core/view/holders.h"
#include "rules/key.h"

static void settled_beforehand(struct core *core, uint64_t sync, uint64_t index,
                               enum toystore_status status)
{
    (void)index;
    (void)status;
    sync_next(core, sync);
}

static void differs(struct core *core, uint64_t sync, uint64_t handle, struct slice key,
                    struct slice theirs, bool theirs_settled)
{
    struct led *led = led_from(core, handle);
    (void)theirs;
    (void)theirs_settled;
    if (key_is_immutable(key)) { /* no ballot decides these: anti-entropy copies what is missing */
        sync_next(core, sync);
        return;
    }
    if (led && led->open.count >= LEAD_OPEN_MAX) {
        led->too_many = true; /* settles first, leads at the next attempt */
        coord_settle(core, key, settled_beforehand, sync, 0);
        return;
    }
    if (led)
        open_add(core, led_number(core, led), key);
    sync_next(core, sync);
}

static void leads(struct core *core, struct led *led)
{
    uint32_t partition = led_number(core, led);
    if (led->too_many) {
        led_drop(core, partition);
        lead_wake(core);
        return;
    }
    led->state = LED_LEADS;
    led->since_us = core->now_us;
    core_log(core, LOG_DEBUG, "now leading partition %u; %zu keys are still undecided", partition,
             led->open.count);
}

static void compare_next(struct core *core);

static void compared(struct core *core, uint64_t handle, node_id from, enum toystore_status status)
{
    struct led *led = led_from(core, handle);
    if (!led)
        return;
    for (unsigned i = 0; i < led->peer_count; i++) {
        if (led->peers[i].id != from || led->syncs[i] == 0)
            continue;
        led->syncs[i] = 0;
        led->syncs_open--;
        core->lead->syncs_open--;
    }
    if (status != TOYSTORE_OK) {
        led_drop(core, led_number(core, led));
        led_pause(core, led);
    } else if (led->syncs_open == 0) {
        leads(core, led);
    }
    compare_next(core);
}

static void compare_begin(struct core *core, struct led *led)
{
    uint32_t partition = led_number(core, led);
    struct hash128 root = tree_root(core, partition);
    for (unsigned i = 0; i < led->peer_count; i++) {
        if (memcmp(&root, &led->peers[i].root, sizeof root) == 0)
            continue;
        bool is_long = holder_is_filling(core, led->peers[i].id, partition);
        led->syncs[i] = sync_start(core, partition, led->peers[i].id, TREE_COMPARE,
                                   is_long ? PACE_DEGRADED : PACE_FOREGROUND, differs, compared,
                                   led_handle(core, partition));
        led->syncs_open++;
        core->lead->syncs_open++;
    }
    if (led->syncs_open == 0)
        leads(core, led);
}

static void compare_next(struct core *core)
{
    struct lead *lead = core->lead;
    while (lead->syncs_open < LEAD_SYNCS_MAX && !list_empty(&lead->compares)) {
        struct list *first = list_pop_front(&lead->compares);
        compare_begin(core, container_of(first, struct led, waiting));
    }
}

void lead_compare(struct core *core, uint32_t partition)
{
    struct led *led = &core->lead->led[partition];
    led->state = LED_COMPARES;
    list_push_back(&core->lead->compares, &led->waiting);
    compare_next(core);
}
