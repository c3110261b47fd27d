/* snapshot_loss_log: see snapshot_loss_log.h. Keys are collected, because one walk of the tree
 * translates many. */
#include "core/report/snapshot_loss_log.h"

#include "base/name_quoting.h"
#include "core/report/key_to_path.h"
#include "core/state/state.h"

#include <stdlib.h>

enum { KEYS_MAX = 4096, COLLECT_MS = 100 };

struct gap_log {
    struct map seen;
    char *keys[KEYS_MAX];
    size_t count;
    size_t translating; /* number of leading keys whose paths are being searched */
    struct timer collect;
};

struct gap_log *gap_log_new(void)
{
    return base_alloc(sizeof(struct gap_log));
}

void gap_log_free(struct gap_log *log)
{
    while (log->count > 0)
        free(log->keys[--log->count]);
    map_free(&log->seen);
    free(log);
}

static void log_gap(struct core *core, struct slice name)
{
    core_log(core, LOG_ERROR, "a snapshot has lost its version of \"%s\"", quote_escaped(name));
}

static void on_collected(struct core *core, struct timer *timer);

static void on_paths(struct core *core)
{
    struct gap_log *log = core->reports->gaps;
    for (size_t i = 0; i < log->translating; i++) {
        log_gap(core, slice_str(log->keys[i]));
        free(log->keys[i]);
    }
    log->count -= log->translating;
    memmove(log->keys, log->keys + log->translating, log->count * sizeof *log->keys);
    log->translating = 0;
    if (log->count > 0)
        timer_set_after_ms(core, &log->collect, COLLECT_MS, on_collected);
}

static void on_collected(struct core *core, struct timer *timer)
{
    struct gap_log *log = container_of(timer, struct gap_log, collect);
    log->translating = log->count;
    paths_find(core, PATHS_OF_GAPS, log->keys, log->translating, on_paths);
}

void gap_log_add(struct core *core, struct slice key)
{
    struct gap_log *log = core->reports->gaps;
    if (map_get(&log->seen, key) != NULL)
        return;
    if (log->count == KEYS_MAX || core->stopping) {
        log_gap(core, key);
        return;
    }
    if (log->seen.count == KEYS_MAX) {
        map_free(&log->seen);
        log->seen = (struct map){0};
    }
    map_put(&log->seen, key, log); /* any value but NULL */
    log->keys[log->count++] = base_string(key);
    if (log->count == 1)
        timer_set_after_ms(core, &log->collect, COLLECT_MS, on_collected);
}
