/* Admits a sender; see admit.h. */
#include "cli/mirror/admit.h"

#include "cli/mirror/notes.h"
#include "cli/mirror/staging.h"

#include <stdlib.h>

/* Returns the cut that this directory, as a source, shares with the sender, or else its last
 * confirmed one. Its name.cut is 0 if the directory is not the source of the sender's mirror. */
static struct cut cut_of_former_source(const struct cuts *cuts, const struct hello *hello)
{
    struct cut best = {0};
    for (size_t i = 0; i < cuts->count; i++) {
        const struct mirror_name *name = &cuts->items[i].name;
        if (name->state == CUT_RECEIVING || !hello_may_continue(hello, name->mirror))
            continue;
        if (hello_offers(hello, name->mirror, name->cut))
            return cuts->items[i];
        if (name->state == CUT_SENT)
            best = cuts->items[i];
    }
    return best;
}

/* Checks that a source may become the receiver. A job that a former source still runs, even with
 * --demote, must not overwrite the site that has taken over from it. */
static void require_demotion(const struct replica *replica, const struct hello *hello)
{
    const struct run *run = &replica->run;
    bool is_in_use = replica->cut.name.epoch >= hello_epoch(hello, replica->cut.name.mirror);
    if (is_in_use && !run->cli->change.force)
        run_stop(EXIT_NO, run->directory,
                 "the mirror has failed over to this directory, which accepts nothing from its "
                 "former source; stop that job, and see FAILOVER in toystore-mirror(7)");
    if (!run->cli->mirror.demote)
        run_stop(EXIT_NO, run->directory,
                 "the directory was the source of this mirror until the failover; to make it the "
                 "receiver, run toystore receive with --demote");
}

static bool has_staging(struct tree_view *view, uint32_t mirror)
{
    struct reply reply = {0};
    vfs_stat(view->io.vfs, view_child(view, TREE_TOP, staging_name(mirror).text), reply_store,
             &reply);
    bool exists = view_try(view, &reply) == 0;
    reply_clear(&reply);
    return exists;
}

/* Returns the mirror whose first run has begun in the directory, if the sender may continue it. */
static uint32_t begun_mirror(const struct replica *replica, struct tree_view *view,
                             const struct hello *hello)
{
    uint32_t mirror;
    if (replica_interrupted_cut(replica, &mirror) != 0 && hello_may_continue(hello, mirror))
        return mirror;
    for (size_t i = 0; i <= hello->offer_count; i++) {
        mirror = i == 0 ? hello->mirror : hello->offers[i - 1].mirror;
        if (hello_may_continue(hello, mirror) && has_staging(view, mirror))
            return mirror;
    }
    return 0;
}

/* Checks that the directory is empty. Removes the empty staging directory of a sender that has
 * ended before its first snapshot. */
static void require_empty(struct tree_view *view)
{
    struct reply page = {0}, removal = {0};
    vfs_list(view->io.vfs, view_path(view, TREE_TOP), 0, VFS_LIST_NAMES, reply_store, &page);
    view_wait(view, &page, &view->tree, TREE_TOP);
    bool empty = page.count == 0 && page.next == 0;
    if (page.count == 1 && page.next == 0 &&
        strncmp(page.entries[0].name, STAGING_PREFIX, strlen(STAGING_PREFIX)) == 0) {
        vfs_remove(view->io.vfs, view_child(view, TREE_TOP, page.entries[0].name), VFS_RMDIR, NULL,
                   reply_store, &removal);
        empty = view_try(view, &removal) == 0;
    }
    if (!empty)
        run_stop(EXIT_NO, view->path,
                 "the directory is not empty, and is not the mirror of this source; receive into "
                 "a new or empty directory");
    reply_clear(&page);
    reply_clear(&removal);
}

/* Admits a sender to a directory that has no cut yet. */
static void admit_first_run(struct replica *replica, const struct hello *hello)
{
    struct run *run = &replica->run;
    struct tree_view view;
    view_open_live(&view, run, VFS_QUOTAS_COUNT);
    bool exists = view_find(&view, run->directory);
    uint32_t begun = exists ? begun_mirror(replica, &view, hello) : 0;
    if (exists && begun == 0)
        require_empty(&view);
    view_close(&view);
    run->name.mirror = begun != 0 ? begun : hello->mirror;
    /* Probably the wrong receiver. Sending to it would release the cut that the right one has. */
    for (size_t i = 0; i < hello->offer_count; i++)
        if (hello->offers[i].mirror == run->name.mirror && hello->offers[i].confirmed)
            run_stop(
                EXIT_NO, run->directory,
                "the sender's state file belongs to another receiver, or this one has lost its "
                "snapshot; for a new mirror, give toystore mirror another --state");
    if (begun == 0)
        note_remove(run, NOTE_JOURNAL);
    staging_create(run); /* so that a sender that loses its state file finds this mirror again */
}

void admit_sender(struct replica *replica, const struct hello *hello)
{
    struct run *run = &replica->run;
    struct cuts cuts;
    if (strcmp(hello->cluster, run->cluster) == 0 &&
        (path_is_within(run->directory, hello->directory) ||
         path_is_within(hello->directory, run->directory)))
        run_stop(EXIT_NO, run->directory,
                 "this directory and the source are in the same cluster, and one contains the "
                 "other; check the receiver's --node");
    cuts_fetch(run, &cuts);
    replica->cut = cuts_find(&cuts, 0, CUT_RECEIVED);
    if (replica->cut.name.cut != 0 && !hello_may_continue(hello, replica->cut.name.mirror))
        run_stop(EXIT_NO, run->directory,
                 "the directory is the mirror of another source, or of another state file; check "
                 "the directory's name, or receive into a new one");
    if (replica->cut.name.cut == 0) {
        replica->cut = cut_of_former_source(&cuts, hello);
        if (replica->cut.name.cut != 0)
            require_demotion(replica, hello);
    }
    run->name.mirror = replica->cut.name.mirror;
    if (replica->cut.name.cut == 0)
        admit_first_run(replica, hello);
    run->name.epoch =
        (uint32_t)max_u64(replica->cut.name.epoch, hello_epoch(hello, run->name.mirror));
}
