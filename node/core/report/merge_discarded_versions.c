/* merge_discarded_versions: see merge_discarded_versions.h. The keys wait in memory until this node
 * serves again. A restart loses their paths, but not the loss. */
#include "core/report/merge_discarded_versions.h"

#include "base/name_quoting.h"
#include "core/losses/losses.h"
#include "core/report/key_to_path.h"
#include "core/view/view.h"
#include "rules/key.h"
#include "wire/hard_link_list.h"

#include <stdlib.h>

enum { KEYS_MAX = 256, QUIET_MS = 1000 };

#define REASON                                                                                     \
    "changed both before and after the rollback of a node, and one version is not kept here; run " \
    "toystore repair, and see lost+found and .toystore/conflicts"

struct displaced {
    char *keys[KEYS_MAX];
    size_t count;
    size_t searching; /* number of leading keys whose paths are being searched */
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

bool displaced_is_searching(const struct core *core)
{
    return core->displaced->count > 0;
}

/* Records a data loss at `path`. If that is an internal key, it appears only in the log. */
static void record_loss(struct core *core, struct slice path)
{
    if (key_has_prefix(path, KEY_DIRS) || key_has_prefix(path, KEY_FILES) ||
        file_name_is_bucket(path)) {
        core_log(core, LOG_WARNING, "the merge has lost a version of %s, whose path is not known",
                 quote_name_bytes(path));
        path = slice_of(NULL, 0);
    }
    losses_add(core, LOSS_OUTDATED, path, REASON);
}

static void search_on_timer(struct core *core, struct timer *timer);

static void search_on_paths(struct core *core)
{
    struct displaced *displaced = core->displaced;
    for (size_t i = 0; i < displaced->searching; i++) {
        record_loss(core, slice_str(displaced->keys[i]));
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
        record_loss(core, key);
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
