/* writeback_batches: publishes the cached changes of all delegated trees, one batch at a time
 * (protocol/delegations.md#order-of-publication).
 *
 * A batch has the newest version of each changed name. It goes out in *waves*, so that a crash or a
 * snapshot in its middle shows a sound tree:
 *
 *   1. New directories, from the top down, so that no name is in a directory that does not exist.
 *   2. Other names.
 *   3. Versions that replace a published file by another.
 *   4. Deletions, so that a file outlives the copies that were made of it.
 *
 * If a full disk refuses a put, the batch ends after that wave and its rest joins the next one. The
 * refused files can then be deleted here before they are ever stored. */
#include "base/name_quoting.h"
#include "core/delegate/directory_delegation_priv.h"
#include "core/members/members.h"
#include "core/view/view.h"
#include "rules/health_warning_text.h"

#include <stdio.h>

enum {
    WAVE_FILES = 1 << 20, /* after every level of directories */
    WAVE_REPLACEMENTS,
    WAVE_DELETIONS,
    FULL_PAUSE_MS = 500, /* between two batches on a full disk, unless a caller waits */
    STALL_MS = 10000     /* a backlog of this age is a health warning */
};

static void batch_on_due(struct core *core, struct timer *timer);

static void schedule(struct core *core)
{
    struct backlog *backlog = &core->delegations->backlog;
    if (!backlog->running && !list_empty(&backlog->dirty))
        timer_set(core, &backlog->timer, max_u64(backlog->due_us, core->now_us), batch_on_due);
}

uint64_t backlog_barrier(const struct backlog *backlog)
{
    return backlog->begun + !list_empty(&backlog->dirty);
}

bool backlog_passed(struct core *core, uint64_t barrier)
{
    struct backlog *backlog = &core->delegations->backlog;
    if (barrier <= backlog->published)
        return true;
    if (!backlog->full && backlog->due_us > core->now_us) {
        backlog->due_us = core->now_us;
        schedule(core);
    }
    return false;
}

/* ---- the next batch ---- */

/* Returns the number of directories, from `dir` up, that no batch has taken yet. */
static unsigned new_levels(const struct held_dir *dir)
{
    unsigned levels = 0;
    for (; dir->name != NULL && !table_is_exposed(dir->name, dir->file); dir = dir->parent)
        levels++;
    return levels;
}

static bool replaces_stored_file(const struct held_name *name)
{
    return name->stored_file.sequence != 0 && name->now.shown.kind != TOYSTORE_TOMBSTONE &&
           !same_op(name->stored_file, name->now.shown.attributes.file);
}

bool backlog_admits(const struct core *core, const struct held_dir *dir,
                    const struct toystore_version *version)
{
    const struct backlog *backlog = &core->delegations->backlog;
    bool deletes = version->kind == TOYSTORE_TOMBSTONE;
    if (backlog_barrier(backlog) <= backlog->published)
        return true;
    if (backlog->full) /* deleting, and sealing a directory for rmdir, shrink the backlog */
        return deletes || (version->attributes.flags & TOYSTORE_FLAG_CLOSING);
    if (backlog->names >= BACKLOG_NAMES_MAX || backlog->bytes >= BACKLOG_BYTES_MAX)
        return false;
    uint64_t levels = version->kind == TOYSTORE_DIRECTORY ? new_levels(dir) + 1 : 0;
    uint64_t waves = backlog->waves_left + max_u64(backlog->levels, levels) + 1 +
                     backlog->replaces + (backlog->deletes || deletes);
    uint64_t wave_us = backlog->wave_us;
    if (backlog->running)
        wave_us = max_u64(wave_us, core->now_us - backlog->wave_begun_us);
    /* Every tree that waits for the next batch would be late with it. */
    uint64_t until_us = dir->tree->safe_until_us;
    const struct tree *tree;
    POOL_EACH(tree, &core->delegations->trees)
    if (tree->barrier > backlog->begun)
        until_us = min_u64(until_us, tree->safe_until_us);
    return core->now_us + waves * wave_us < until_us;
}

void backlog_add(struct core *core, struct held_name *name, bool only_touched)
{
    struct backlog *backlog = &core->delegations->backlog;
    bool is_first = list_empty(&backlog->dirty), was_dirty = list_linked(&name->dirty);
    name->only_touched = only_touched && (!was_dirty || name->only_touched);
    if (!was_dirty) {
        list_push_back(&backlog->dirty, &name->dirty);
        backlog->names++;
    }
    if (name->unpublished_since_us == 0)
        name->unpublished_since_us = core->now_us;
    backlog->bytes += name->now.shown.value.size;
    if (name->now.shown.kind == TOYSTORE_DIRECTORY)
        backlog->levels = (unsigned)max_u64(backlog->levels, new_levels(name->subdir));
    backlog->replaces = backlog->replaces || replaces_stored_file(name);
    backlog->deletes = backlog->deletes || name->now.shown.kind == TOYSTORE_TOMBSTONE;
    name->dir->tree->barrier = backlog->begun + 1;
    name->dir->tree->changed_us = core->now_us;
    if (is_first) {
        backlog->due_us = core->now_us + BATCH_DELAY_MS * 1000ULL;
        schedule(core);
    }
}

/* ---- the running batch ---- */

/* Frees a publication. Unless it is `done`, its name goes back to the backlog. */
static void publication_free(struct core *core, struct publication *publication, bool done)
{
    struct held_name *name = publication->name;
    name->publication = NULL;
    if (!done)
        backlog_add(core, name, publication->only_touched);
    else if (!list_linked(&name->dirty))
        name->unpublished_since_us = 0;
    list_remove(&publication->link);
    timer_cancel(core, &publication->pause);
    held_version_clear(&publication->version);
    pool_delete(&core->delegations->backlog.publications, publication->op.handle);
}

static void batch_end(struct core *core)
{
    struct backlog *backlog = &core->delegations->backlog;
    backlog->running = false;
    backlog->waves_left = 0;
    schedule(core);
    calls_wake(core);
}

void backlog_on_restored(struct core *core)
{
    struct backlog *backlog = &core->delegations->backlog;
    if (backlog->full)
        core_log(core, LOG_INFO, "the backlog of delegated directories has been published");
    backlog->published = backlog->begun;
    backlog->stuck_since_us = 0;
    backlog->full = false;
    batch_end(core);
}

static void batch_give_up(struct core *core)
{
    struct backlog *backlog = &core->delegations->backlog;
    LIST_EACH(link, &backlog->unsent)
    publication_free(core, container_of(link, struct publication, link), false);
    if (!backlog->full)
        core_log(core, LOG_ERROR,
                 "cannot publish %zu changes in delegated directories because a disk is full; they "
                 "are kept in memory and retried; free space before you unmount",
                 backlog->names);
    backlog->full = true;
    backlog->due_us = core->now_us + FULL_PAUSE_MS * 1000ULL;
    calls_fail_for_space(core);
    batch_end(core);
}

/* Completes the batch. A visitor may have entered a tree whose lease has expired by now, and have
 * removed a directory that looked empty. */
static void batch_check_directories(struct core *core)
{
    LIST_EACH(link, &core->delegations->backlog.written)
    if (core->now_us < container_of(link, struct held_dir, written)->tree->safe_until_us)
        list_remove(link);
    restore_run(core);
}

static void wave_begin(struct core *core)
{
    struct backlog *backlog = &core->delegations->backlog;
    unsigned wave = UINT32_MAX;
    if (backlog->refused) {
        batch_give_up(core);
        return;
    }
    if (list_empty(&backlog->unsent)) {
        batch_check_directories(core);
        return;
    }
    LIST_EACH(link, &backlog->unsent)
    wave = (unsigned)min_u64(wave, container_of(link, struct publication, link)->wave);
    backlog->wave_begun_us = core->now_us;
    backlog->retry_window = 0;
    LIST_ITEMS (struct publication, publication, &backlog->unsent, link) {
        if (publication->wave != wave)
            continue;
        list_remove(&publication->link);
        backlog->in_flight++;
        publication_start(core, publication);
    }
}

void backlog_on_published(struct core *core, struct publication *publication, bool refused)
{
    struct backlog *backlog = &core->delegations->backlog;
    struct held_dir *dir = publication->name->dir;
    bool writes = publication->version.shown.kind != TOYSTORE_TOMBSTONE && !refused &&
                  !publication->only_touched;
    if (writes && !list_linked(&dir->written))
        list_push_back(&backlog->written, &dir->written);
    backlog->refused = backlog->refused || refused;
    publication_end_retry(core, publication);
    publication_free(core, publication, !refused);
    if (!refused)
        backlog->progress_us = core->now_us;
    if (--backlog->in_flight > 0)
        return;
    backlog->wave_us = max_u64(backlog->wave_us / 2, core->now_us - backlog->wave_begun_us);
    backlog->waves_left -= backlog->waves_left > 0;
    wave_begin(core);
}

/* Returns the wave of the name's current version, while no name of the batch is exposed yet. */
static unsigned wave_of(const struct held_name *name)
{
    if (name->now.shown.kind == TOYSTORE_DIRECTORY && new_levels(name->subdir) > 0)
        return new_levels(name->subdir);
    if (name->now.shown.kind == TOYSTORE_TOMBSTONE)
        return WAVE_DELETIONS;
    return replaces_stored_file(name) ? WAVE_REPLACEMENTS : WAVE_FILES;
}

/* Takes a name from the backlog into the batch, unless the replicas need not know of it. */
static void batch_take(struct delegations *all, struct held_name *name)
{
    struct backlog *backlog = &all->backlog;
    list_remove(&name->dirty);
    if (name->now.shown.kind == TOYSTORE_TOMBSTONE && name->stored_file.sequence == 0) {
        name->unpublished_since_us = 0;
        if (name->subdir == NULL && name->stored_op.sequence == 0 && name->conflict_key == NULL)
            table_remove_name(all, name);
        return;
    }
    pool_handle handle;
    struct publication *publication = pool_new(&backlog->publications, &handle);
    assert(publication != NULL);
    publication->op.handle = handle;
    publication->name = name;
    publication->version = name->now;
    blob_ref(name->now.bytes);
    publication->only_touched = name->only_touched;
    publication->wave = wave_of(name);
    list_push_back(&backlog->unsent, &publication->link);
}

static void batch_on_due(struct core *core, struct timer *timer)
{
    struct backlog *backlog = &core->delegations->backlog;
    (void)timer;
    backlog->running = true;
    backlog->refused = false;
    backlog->begun++;
    backlog->waves_left = backlog->levels + 1 + backlog->replaces + backlog->deletes;
    backlog->wave_begun_us = core->now_us;
    if (backlog->stuck_since_us == 0)
        backlog->stuck_since_us = core->now_us;
    LIST_EACH(link, &backlog->dirty)
    batch_take(core->delegations, container_of(link, struct held_name, dirty));
    LIST_ITEMS (struct publication, publication, &backlog->unsent, link)
        publication->name->publication = publication;
    backlog->names = backlog->bytes = backlog->levels = 0;
    backlog->replaces = backlog->deletes = false;
    calls_wake(core); /* the backlog can take changes again */
    wave_begin(core);
}

/* ---- a backlog that is stuck ---- */

/* Returns true if the replicas lack more of the name than the times of a directory. */
static bool is_unpublished(const struct held_name *name)
{
    if (name->publication != NULL && !name->publication->only_touched)
        return true;
    bool was_never_stored = name->now.shown.kind == TOYSTORE_TOMBSTONE &&
                            name->stored_file.sequence == 0 && name->publication == NULL;
    return list_linked(&name->dirty) && !name->only_touched && !was_never_stored;
}

void delegate_each_unpublished(const struct core *core, delegate_path_fn *each, void *arg)
{
    static const char *const reasons[2][2] = {
        {"it was still in a delegated backlog at the unmount, because too few replicas answered",
         "its deletion was still in a delegated backlog at the unmount, because too few replicas "
         "answered"},
        {"it was still in a delegated backlog at the unmount, because a disk was full",
         "its deletion was still in a delegated backlog at the unmount, because a disk was full"}};
    const struct delegations *all = core->delegations;
    MAP_VALUES (const struct held_name, name, &all->names) {
        if (!is_unpublished(name))
            continue;
        struct blob *path = table_whole_path(name->dir, table_stored_key(name));
        each(arg, blob_slice(path),
             reasons[all->backlog.full][name->now.shown.kind == TOYSTORE_TOMBSTONE]);
        blob_unref(&path);
    }
}

static const char *advise_on_silence(const struct core *core)
{
    const struct layout *newest = view_newest(core);
    for (size_t i = 0; newest != NULL && i < newest->member_count; i++)
        if (!members_alive(core, newest->members[i].id) && !gone_is(core, newest->members[i].id))
            return "start the nodes that are down";
    return "no storage node is known to be down, so check the network and the nodes' logs";
}

bool delegate_describe_stall(const struct core *core, struct warning_line *ret)
{
    const struct backlog *backlog = &core->delegations->backlog;
    bool is_old = backlog->stuck_since_us != 0 &&
                  core->now_us - backlog->stuck_since_us >= STALL_MS * 1000ULL;
    if (!backlog->full && !is_old)
        return false;
    warning_line_format(ret,
                        "the mount %s has closed files only in its memory, because %s" REMEDY
                        "%s, and do not unmount it until this warning ends",
                        quote_name(core->self.name),
                        backlog->full ? "a disk is full" : "too few replicas answer",
                        backlog->full ? "free space through another mount or with toystore rm"
                                      : advise_on_silence(core));
    return true;
}
