/* The background task by which a storage node empties the trash; see trash_background_purge.h. One
 * timer drives it, and it has at most one request or job in progress. */
#include "tree/trash_background_purge.h"

#include "fs/core/store/internal_record_io.h"
#include "fs/core/store/pending_file_cleanups.h"
#include "tree/trash_job.h"
#include "vfs/vfs_trash.h"

#include <stdlib.h>

#define MS 1000000ull

enum {
    TICK_MS = 10000,
    SEARCH_MS = 60000,
    TREE_TAKEOVER_MS = 20000,
    COPY_TAKEOVER_MS = 120000 /* longer, because a wrong takeover would fail a running copy */
};

/* When this node first saw the current owner and renewal count of a trash list entry. */
struct sighting {
    uint64_t id, owner, beat, since_ns;
};

struct trash_keeper {
    struct store_face face;
    /* Exists only during a search or a job, so that its caches are freed afterwards. */
    struct vfs *vfs;
    bool is_dismissed;
    uint64_t search_due_ns;
    struct trash_list list;
    struct sighting sightings[TRASH_ENTRIES_MAX];
    size_t sighting_count;
    uint64_t found[TRASH_ENTRIES_MAX]; /* ids of the trees that the search of the trash has found */
    size_t found_count;
    uint64_t unlisted; /* id of a found tree that the trash list lacks, or 0 */
};

static void keeper_on_timer(void *arg);

static void keeper_wait(struct trash_keeper *keeper, unsigned ms)
{
    keeper->face.after(keeper->face.arg, ms, keeper_on_timer, keeper);
}

static uint64_t now_ns(const struct trash_keeper *keeper)
{
    return keeper->face.now_ns(keeper->face.arg);
}

static bool is_ending(const struct trash_keeper *keeper)
{
    return keeper->is_dismissed ||
           (keeper->face.leftovers != NULL && keeper->face.leftovers->is_hurried);
}

static void open_vfs(struct trash_keeper *keeper)
{
    keeper->vfs = vfs_new(&(struct vfs_config){.face = keeper->face, .durable = true, .strict = 1});
}

static void keeper_on_vfs_freed(void *arg)
{
    struct trash_keeper *keeper = arg;
    keeper->vfs = NULL;
    keeper_wait(keeper, 0);
}

/* ---- a job ---- */

static bool job_on_progress(void *arg, uint64_t removed)
{
    (void)removed;
    return !is_ending(arg);
}

static void job_on_rested(void *arg)
{
    struct trash_keeper *keeper = arg;
    vfs_free(keeper->vfs, keeper_on_vfs_freed, keeper);
}

/* Schedules the next step after a tree's deletion; a failure is already in the trash list. If that
 * list was full, makes the search for unlisted trees due at once. */
static void job_on_done(void *arg, int error, const char *why)
{
    struct trash_keeper *keeper = arg;
    (void)why;
    if (error == 0 && keeper->found_count >= TRASH_TREES_MAX)
        keeper->search_due_ns = 0;
    keeper->face.after(keeper->face.arg, error == 0 || error == -ESTALE ? 0 : TICK_MS,
                       job_on_rested, keeper);
}

static uint64_t seen_since_ns(const struct trash_keeper *keeper, const struct trash_entry *entry)
{
    for (size_t i = 0; i < keeper->sighting_count; i++) {
        const struct sighting *seen = &keeper->sightings[i];
        if (seen->id == entry->id && seen->owner == entry->owner && seen->beat == entry->beat)
            return seen->since_ns;
    }
    return now_ns(keeper);
}

/* Tracks renewals in the trash list, and returns its first unowned or expired entry, or NULL. */
static const struct trash_entry *choose_entry(struct trash_keeper *keeper)
{
    const struct trash_entry *chosen = NULL;
    struct sighting sightings[TRASH_ENTRIES_MAX];
    for (size_t i = 0; i < keeper->list.count; i++) {
        const struct trash_entry *entry = &keeper->list.entries[i];
        uint64_t since_ns = seen_since_ns(keeper, entry);
        uint64_t takeover_ms = entry->kind == TRASH_COPY ? COPY_TAKEOVER_MS : TREE_TAKEOVER_MS;
        sightings[i] = (struct sighting){entry->id, entry->owner, entry->beat, since_ns};
        if (chosen == NULL && (entry->owner == 0 || now_ns(keeper) - since_ns >= takeover_ms * MS))
            chosen = entry;
    }
    keeper->sighting_count = keeper->list.count;
    memcpy(keeper->sightings, sightings, keeper->list.count * sizeof *sightings);
    return chosen;
}

static void start_job(struct trash_keeper *keeper, const struct trash_entry *entry,
                      enum claim_action claim)
{
    if (keeper->vfs == NULL)
        open_vfs(keeper);
    trash_job_start(&(struct trash_job_options){.vfs = keeper->vfs,
                                                .entry = *entry,
                                                .claim = claim,
                                                .effort = TRASH_REAPS_PACED,
                                                .on_progress = job_on_progress,
                                                .done = job_on_done,
                                                .arg = keeper});
}

/* Starts a job for an available entry of the trash list, or waits. A read error restarts the
 * takeover timeouts, because no owner can renew its claim during an outage. */
static void keeper_on_list(void *arg, int error, const char *why, struct slice value)
{
    struct trash_keeper *keeper = arg;
    (void)why;
    trash_list_decode(error == 0 ? value : slice_str(""), &keeper->list);
    const struct trash_entry *entry = choose_entry(keeper);
    if (entry != NULL && !is_ending(keeper))
        start_job(keeper, entry, CLAIM_TAKE);
    else
        keeper_wait(keeper, TICK_MS);
}

/* ---- the search for trees that are not listed ---- */

static int search_edit(void *arg, struct slice value, struct buf *out)
{
    struct trash_keeper *keeper = arg;
    struct trash_list *list = &keeper->list;
    uint64_t now_s = (uint64_t)(keeper->face.wall_ns(keeper->face.arg) / 1000000000);
    bool is_changed = !trash_list_decode(value, list);
    keeper->unlisted = 0;
    for (size_t i = 0; i < keeper->found_count; i++) {
        if (trash_list_find(list, keeper->found[i]) != NULL)
            continue;
        keeper->unlisted = keeper->found[i];
        is_changed |= trash_list_add(
            list, &(struct trash_entry){.id = keeper->unlisted, .progress_s = now_s});
    }
    trash_list_encode(list, out);
    return is_changed ? 0 : INTERNAL_RECORD_KEEP;
}

/* Ends the search of the trash. If the trash list cannot be updated, deletes one unlisted tree
 * anyway. A listed one may be the workspace of a running copy. */
static void search_on_stored(void *arg, int error, const char *why, struct slice value)
{
    struct trash_keeper *keeper = arg;
    (void)why;
    (void)value;
    if (error < 0 && keeper->unlisted != 0 && !is_ending(keeper))
        start_job(keeper, &(struct trash_entry){.id = keeper->unlisted}, CLAIM_ADD);
    else
        vfs_free(keeper->vfs, keeper_on_vfs_freed, keeper);
}

static void search_on_listed(void *arg, const struct vfs_result *result)
{
    struct trash_keeper *keeper = arg;
    keeper->found_count = 0;
    keeper->unlisted = 0;
    for (size_t i = 0; result->error == 0 && i < result->count; i++) {
        uint64_t id = trash_name_parse(result->entries[i].name);
        if (id != 0 && keeper->found_count < TRASH_ENTRIES_MAX)
            keeper->found[keeper->found_count++] = id;
    }
    if (keeper->found_count > 0)
        internal_record_update(&keeper->face, KEY_TRASH_LIST, INTERNAL_RECORD_UNSYNCED, search_edit,
                               search_on_stored, keeper);
    else
        vfs_free(keeper->vfs, keeper_on_vfs_freed, keeper);
}

static void search_on_found(void *arg, const struct vfs_result *result)
{
    struct trash_keeper *keeper = arg;
    if (result->error < 0)
        search_on_listed(keeper, result);
    else
        vfs_list(keeper->vfs, (struct vfs_path){.at = result->node}, 0, VFS_LIST_NAMES,
                 search_on_listed, keeper);
}

static void keeper_on_timer(void *arg)
{
    struct trash_keeper *keeper = arg;
    const struct store_face *face = &keeper->face;
    if (keeper->is_dismissed) {
        free(keeper);
    } else if (is_ending(keeper) || (face->majority != NULL && !face->majority(face->arg))) {
        keeper->sighting_count = 0;
        keeper_wait(keeper, TICK_MS);
    } else if (now_ns(keeper) >= keeper->search_due_ns) {
        keeper->search_due_ns = now_ns(keeper) + SEARCH_MS * MS;
        open_vfs(keeper);
        vfs_find_trash(keeper->vfs, search_on_found, keeper);
    } else {
        internal_record_read(face, KEY_TRASH_LIST, keeper_on_list, keeper);
    }
}

struct trash_keeper *trash_keeper_start(const struct store_face *face)
{
    struct trash_keeper *keeper = base_alloc(sizeof *keeper);
    keeper->face = *face;
    keeper_wait(keeper, TICK_MS);
    return keeper;
}

void trash_keeper_dismiss(struct trash_keeper *keeper)
{
    keeper->is_dismissed = true;
}

void trash_keeper_free(struct trash_keeper *keeper)
{
    /* Requests that were cut off still point into an interrupted search or job. Its memory is given
     * up, and this reference tells leak checkers so. */
    static struct trash_keeper *volatile interrupted;
    if (keeper != NULL && keeper->vfs != NULL)
        interrupted = keeper;
    else
        free(keeper);
    (void)interrupted;
}
