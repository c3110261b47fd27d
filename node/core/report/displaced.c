/* displaced: see displaced.h. The keys wait in memory until this node serves again. A restart loses
 * their paths, but not the loss. */
#include "core/report/displaced.h"

#include "core/losses/losses.h"
#include "core/report/paths.h"
#include "core/view/view.h"

#include <stdlib.h>

enum { KEYS_MAX = 256, QUIET_MS = 1000 };

#define REASON                                                                                     \
    "written twice, before and after the rollback of a node, and only one version is kept; run "   \
    "toystore repair"

struct displaced {
    char *keys[KEYS_MAX];
    size_t count;
    size_t searching; /* the first keys, whose paths are being searched */
    struct timer search;
};

struct displaced *displaced_new(void)
{
    return base_alloc(sizeof(struct displaced));
}

void displaced_free(struct displaced *displaced)
{
    for (size_t i = 0; i < displaced->count; i++)
        free(displaced->keys[i]);
    free(displaced);
}

static void search_on_timer(struct core *core, struct timer *timer);

static void search_on_paths(struct core *core)
{
    struct displaced *displaced = core->displaced;
    for (size_t i = 0; i < displaced->searching; i++) {
        losses_add(core, LOSS_OUTDATED, slice_str(displaced->keys[i]), REASON);
        free(displaced->keys[i]);
    }
    displaced->count -= displaced->searching;
    memmove(displaced->keys, displaced->keys + displaced->searching,
            displaced->count * sizeof *displaced->keys);
    displaced->searching = 0;
    losses_hold(core, displaced->count > 0);
    if (displaced->count > 0)
        timer_set_after_ms(core, &displaced->search, QUIET_MS, search_on_timer);
}

static void search_on_timer(struct core *core, struct timer *timer)
{
    struct displaced *displaced = core->displaced;
    for (uint32_t i = 0; i < view_partition_count(core); i++)
        if (view_mute(core, i)) {
            timer_set_after_ms(core, timer, QUIET_MS, search_on_timer);
            return;
        }
    displaced->searching = displaced->count;
    paths_find(core, PATHS_OF_DISPLACED, displaced->keys, displaced->count, search_on_paths);
}

void displaced_add(struct core *core, struct slice key)
{
    struct displaced *displaced = core->displaced;
    if (displaced->count == KEYS_MAX) {
        losses_add(core, LOSS_OUTDATED, key, REASON);
        return;
    }
    if (displaced->count == 0) {
        losses_hold(core, true);
        losses_add(core, LOSS_OUTDATED, slice_of(NULL, 0), REASON);
        losses_save(core);
        timer_set_after_ms(core, &displaced->search, QUIET_MS, search_on_timer);
    }
    displaced->keys[displaced->count++] = base_string(key);
}
