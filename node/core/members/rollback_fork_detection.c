/* rollback_fork_detection: see rollback_fork_detection.h. Only `syncs` is compared, because a power
 * cut takes `writes` back too. */
#include "core/members/rollback_fork_detection.h"

#include "core/members/members.h"
#include "core/members/rollback_detection.h"

#include <stdlib.h>

enum { ANCESTRY_STARTS_MAX = 16, WRITTEN_MAX = 16 };

/* The process starts of a node that have led to its run `start`. */
struct ancestry {
    uint64_t start;
    uint64_t forgotten; /* highest sync counter of the runs that are not in `earlier` */
    struct node_progress earlier[ANCESTRY_STARTS_MAX];
    uint32_t count;
    /* The node's progress counters when its fork was last reported. */
    struct node_progress reported;
};

/* A run of this node in which it has stored user data. */
struct written {
    struct node_progress progress; /* progress counters at the run's first write of user data */
    uint64_t since_us;             /* time of the run's earliest put */
};

struct forks {
    struct map ancestries;               /* node_id -> struct ancestry */
    struct written written[WRITTEN_MAX]; /* runs that stored user data, oldest first */
    size_t written_count;
    uint64_t served_since_us;
    bool has_unsaved_ancestries;
    bool has_forked; /* true if this process has detected a fork of its own node */
};

struct forks *forks_new(void)
{
    return base_alloc(sizeof(struct forks));
}

void forks_free(struct forks *forks)
{
    map_free_with_values(&forks->ancestries);
    free(forks);
}

/* ---- ancestries ---- */

static struct ancestry *ancestry_add(struct forks *forks, node_id id)
{
    struct ancestry *ancestry = map_get(&forks->ancestries, slice_of(&id, sizeof id));
    if (ancestry == NULL) {
        ancestry = base_alloc(sizeof *ancestry);
        map_put(&forks->ancestries, slice_of(&id, sizeof id), ancestry);
    }
    return ancestry;
}

/* Returns the process starts that led to the last known state of node `id`, or NULL. */
static struct ancestry *ancestry_find(const struct core *core, node_id id)
{
    struct ancestry *ancestry = map_get(&core->forks->ancestries, slice_of(&id, sizeof id));
    uint64_t start = progress_of(core, id).start;
    return ancestry != NULL && start != 0 && ancestry->start == start ? ancestry : NULL;
}

static bool ancestry_decode(const struct ancestry_item *item, struct ancestry *ret)
{
    struct cursor cursor = cursor_of(item->earlier.items);
    *ret = (struct ancestry){.start = item->latest.start, .forgotten = item->forgotten};
    if (item->earlier.count > ANCESTRY_STARTS_MAX)
        return false;
    for (; ret->count < item->earlier.count; ret->count++)
        if (!wire_get_PROGRESS(&cursor, &ret->earlier[ret->count]))
            return false;
    return true;
}

/* Appends the encoding of `item`, with the list of process starts from `ancestry`. */
static void ancestry_encode(struct buf *out, struct ancestry_item item,
                            const struct ancestry *ancestry)
{
    struct buf earlier = {0};
    for (uint32_t i = 0; i < ancestry->count; i++)
        wire_put_PROGRESS(&earlier, ancestry->earlier[i]);
    item.forgotten = ancestry->forgotten;
    item.earlier = (struct wire_list){ancestry->count, buf_slice(&earlier)};
    ancestry_item_encode(out, &item);
    buf_free(&earlier);
}

/* Returns true if a node has passed through `state`, as far as its list of process starts shows. */
static bool leads_through(const struct ancestry *ancestry, struct node_progress state)
{
    if (state.start == ancestry->start)
        return true;
    for (uint32_t i = 0; i < ancestry->count; i++)
        if (ancestry->earlier[i].start == state.start)
            return state.syncs <= ancestry->earlier[i].syncs;
    return state.syncs <= ancestry->forgotten;
}

static struct ancestry own_ancestry(const struct core *core)
{
    struct ancestry own = {.start = progress_own(core).start};
    own.count =
        (uint32_t)progress_last_starts(core, own.earlier, ANCESTRY_STARTS_MAX, &own.forgotten);
    /* It has not served since the rollback, so its recovery covers every earlier state. */
    if (progress_is_behind(core) && !core->forks->has_forked)
        own.forgotten = max_u64(own.forgotten, progress_own(core).syncs);
    return own;
}

/* Appends the list of process starts of node `only`, or of each node if 0. Returns their number. */
static uint32_t encode_ancestries(const struct core *core, node_id only, struct buf *out)
{
    uint32_t count = 0;
    for (size_t i = 0; i < members_count(core); i++) {
        node_id id = members_at(core, i)->id;
        const struct ancestry *ancestry = ancestry_find(core, id);
        if (ancestry == NULL || (only != 0 && id != only))
            continue;
        ancestry_encode(out, (struct ancestry_item){.node = id, .latest = progress_of(core, id)},
                        ancestry);
        count++;
    }
    return count;
}

struct wire_list forks_describe(const struct core *core, node_id receiver, struct buf *items)
{
    const struct member *member = members_find(core, receiver);
    bool compares = core->config.storing && (member == NULL || member->storing);
    uint32_t count = 0;
    if (compares || receiver != 0)
        count = encode_ancestries(core, compares ? 0 : receiver, items);
    if (progress_own(core).start != 0) {
        struct ancestry own = own_ancestry(core);
        ancestry_encode(items,
                        (struct ancestry_item){.node = core->id,
                                               .latest = progress_own(core),
                                               .has_forked = core->forks->has_forked},
                        &own);
        count++;
    }
    return (struct wire_list){count, buf_slice(items)};
}

/* ---- in the store ---- */

void forks_put(const struct core *core, struct batch *batch)
{
    struct buf value = {0};
    if (!core->forks->has_unsaved_ancestries)
        return;
    core->forks->has_unsaved_ancestries = false;
    for (size_t i = 0; i < members_count(core); i++) {
        node_id id = members_at(core, i)->id;
        const struct ancestry *ancestry =
            map_get(&core->forks->ancestries, slice_of(&id, sizeof id));
        if (ancestry == NULL)
            continue;
        ancestry_encode(&value, (struct ancestry_item){.node = id, .latest.start = ancestry->start},
                        ancestry);
        wire_put_PROGRESS(&value, ancestry->reported);
    }
    batch_put_blob(batch, TOYSTORE_META, slice_str(META_ANCESTRIES), buf_take(&value));
}

static void save_written(struct core *core)
{
    const struct forks *forks = core->forks;
    struct batch batch = {.need = BATCH_ESSENTIAL};
    struct buf value = {0};
    wire_put_U64(&value, forks->served_since_us);
    for (size_t i = 0; i < forks->written_count; i++) {
        wire_put_PROGRESS(&value, forks->written[i].progress);
        wire_put_U64(&value, forks->written[i].since_us);
    }
    batch_put_blob(&batch, TOYSTORE_META, slice_str(META_WRITTEN), buf_take(&value));
    disk_commit(core, &batch, false, (struct resume){0});
}

static void restore_written(struct forks *forks, struct cursor *cursor)
{
    struct written written;
    if (!wire_get_U64(cursor, &forks->served_since_us))
        return;
    while (forks->written_count < WRITTEN_MAX && cursor->at < cursor->end &&
           wire_get_PROGRESS(cursor, &written.progress) && wire_get_U64(cursor, &written.since_us))
        forks->written[forks->written_count++] = written;
}

void forks_restore(struct core *core, struct slice key, struct slice value)
{
    struct cursor cursor = cursor_of(value);
    struct ancestry_item item;
    struct ancestry ancestry;
    if (slice_equal(key, slice_str(META_WRITTEN))) {
        restore_written(core->forks, &cursor);
        return;
    }
    while (cursor.at < cursor.end && ancestry_item_read(&cursor, &item) &&
           ancestry_decode(&item, &ancestry) && wire_get_PROGRESS(&cursor, &ancestry.reported))
        *ancestry_add(core->forks, item.node) = ancestry;
}

/* ---- this node's own writes ---- */

/* META_WRITTEN is committed before the user data, so any fsync of that data covers it. */
void forks_on_write(struct core *core, uint64_t time_us)
{
    struct forks *forks = core->forks;
    struct written *last = &forks->written[forks->written_count > 0 ? forks->written_count - 1 : 0];
    bool is_noted = last->progress.start == progress_own(core).start;
    if (is_noted && last->since_us <= time_us)
        return;
    if (!is_noted && forks->written_count == WRITTEN_MAX)
        memmove(forks->written, forks->written + 1, --forks->written_count * sizeof *last);
    if (!is_noted) {
        last = &forks->written[forks->written_count++];
        last->progress = progress_own(core);
    }
    last->since_us = time_us;
    save_written(core);
}

uint64_t forks_served_since_us(const struct core *core)
{
    return core->forks->served_since_us;
}

/* Returns true if this node's run `written` is missing from the history `known` that a member
 * remembers. The current process counts as missing, since the machine's memory may have been
 * restored with its disk, unless it has already detected the rollback and recovered. */
static bool is_unseen(const struct core *core, const struct ancestry *known,
                      const struct written *written)
{
    if (!progress_is_one_process(written->progress.start, progress_own(core).start))
        return !leads_through(known, written->progress);
    return !progress_is_behind(core) || known->start == written->progress.start;
}

/* Returns true if this node has stored user data in a run that a member's list `known` lacks. */
static bool has_written_unseen(const struct core *core, const struct ancestry *known,
                               uint64_t *ret_since_us)
{
    const struct forks *forks = core->forks;
    size_t unseen = 0;
    *ret_since_us = UINT64_MAX;
    for (size_t i = 0; i < forks->written_count; i++) {
        const struct written *written = &forks->written[i];
        if (!is_unseen(core, known, written))
            continue;
        unseen++;
        *ret_since_us = min_u64(*ret_since_us, max_u64(written->since_us, 1));
    }
    if (unseen == WRITTEN_MAX) /* earlier ones may have been dropped from the list */
        *ret_since_us = 1;
    return unseen > 0;
}

/* ---- Hello ---- */

static bool find_item(const struct fork_greeting *greeting, node_id id, struct ancestry_item *ret,
                      struct ancestry *ret_ancestry)
{
    struct cursor cursor = cursor_of(greeting->ancestries.items);
    for (uint32_t i = 0; i < greeting->ancestries.count && ancestry_item_read(&cursor, ret); i++)
        if (ret->node == id)
            return ancestry_decode(ret, ret_ancestry);
    return false;
}

static bool has_self_forked(struct core *core, const struct fork_greeting *greeting)
{
    struct ancestry_item item;
    struct ancestry known;
    uint64_t since_us;
    if (core->forks->has_forked || greeting->remembered.start == 0 ||
        progress_has_reached(core, greeting->remembered))
        return false;
    /* Without an ancestry, the clock decides: each start raises `syncs` to it. */
    if (!find_item(greeting, core->id, &item, &known))
        known = (struct ancestry){.start = greeting->remembered.start,
                                  .forgotten = greeting->remembered.syncs};
    if (!has_written_unseen(core, &known, &since_us))
        return false;
    core->forks->has_forked = true;
    core->forks->served_since_us = since_us;
    save_written(core);
    return true;
}

/* Returns true if the sender reports that it has served after a rollback, and this member remembers
 * another run of it. Members that know its current run learn of the fork from its Raise request. */
static bool has_sender_forked(const struct core *core, const struct ancestry_item *item)
{
    uint64_t remembered = progress_of(core, item->node).start;
    return item->has_forked && remembered != 0 && remembered != item->latest.start;
}

static bool has_third_forked(const struct core *core, const struct ancestry_item *item,
                             const struct ancestry *theirs)
{
    const struct ancestry *own = ancestry_find(core, item->node);
    return own != NULL && !leads_through(own, item->latest) &&
           !leads_through(theirs, progress_of(core, item->node));
}

/* Runs the hook `forked` once for a node's fork, although each Hello repeats the evidence. */
static void report_once(struct core *core, const struct ancestry_item *item)
{
    struct ancestry *ancestry = ancestry_add(core->forks, item->node);
    if (item->latest.start == ancestry->reported.start ||
        item->latest.syncs <= ancestry->reported.syncs)
        return;
    core->hooks->forked(core, item->node);
    ancestry->reported = item->latest;
    core->forks->has_unsaved_ancestries = true;
}

void forks_hear(struct core *core, const struct fork_greeting *greeting)
{
    struct cursor cursor = cursor_of(greeting->ancestries.items);
    struct ancestry_item item;
    struct ancestry theirs;
    if (!core->config.storing)
        return;
    if (has_self_forked(core, greeting))
        core->hooks->forked(core, core->id);
    for (uint32_t i = 0; i < greeting->ancestries.count; i++) {
        if (!ancestry_item_read(&cursor, &item) || !ancestry_decode(&item, &theirs))
            return;
        if (item.node == core->id || members_find(core, item.node) == NULL)
            continue;
        if (item.node == greeting->from ? has_sender_forked(core, &item)
                                        : has_third_forked(core, &item, &theirs))
            report_once(core, &item);
    }
}

void forks_remember(struct core *core, const struct fork_greeting *greeting)
{
    struct ancestry_item item;
    struct ancestry theirs;
    if (!find_item(greeting, greeting->from, &item, &theirs) ||
        theirs.start != progress_of(core, greeting->from).start)
        return;
    struct ancestry *kept = ancestry_add(core->forks, greeting->from);
    if (kept->start == theirs.start && kept->forgotten >= theirs.forgotten &&
        kept->count >= theirs.count)
        return;
    theirs.reported = kept->reported;
    *kept = theirs;
    core->forks->has_unsaved_ancestries = true;
}
