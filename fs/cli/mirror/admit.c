/* Admits a sender; see admit.h. */
#include "cli/mirror/admit.h"

#include "cli/mirror/notes.h"
#include "cli/mirror/overwrite.h"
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

/* Returns the mirror whose first run has begun in the directory, or 0. `recorded` is the mirror of
 * the directory's source record. */
static uint32_t begun_mirror(const struct replica *replica, struct tree_view *view,
                             const struct hello *hello, uint32_t recorded)
{
    uint32_t mirror;
    if (replica_interrupted_cut(replica, &mirror) != 0 &&
        (hello_may_continue(hello, mirror) || mirror == recorded))
        return mirror;
    for (size_t i = 0; i <= hello->offer_count; i++) {
        mirror = i == 0 ? hello->mirror : hello->offers[i - 1].mirror;
        if (hello_may_continue(hello, mirror) && has_staging(view, mirror))
            return mirror;
    }
    return recorded != 0 && has_staging(view, recorded) ? recorded : 0;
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

/* Returns the mirror that has begun in a directory without a cut, or 0 if that is new or empty. */
static uint32_t find_first_run(const struct replica *replica, const struct hello *hello,
                               uint32_t recorded)
{
    struct tree_view view;
    view_open_live(&view, &replica->run, VFS_QUOTAS_COUNT);
    bool exists = view_find(&view, replica->run.directory);
    uint32_t begun = exists ? begun_mirror(replica, &view, hello, recorded) : 0;
    if (exists && begun == 0)
        require_empty(&view);
    view_close(&view);
    return begun;
}

/* Checks that `mirror` may begin here. If the sender has a confirmed cut of it, this is probably
 * the wrong receiver, and sending to it would release the cut that the right one has. */
static void require_unconfirmed(const struct run *run, const struct hello *hello, uint32_t mirror)
{
    for (size_t i = 0; i < hello->offer_count; i++)
        if (hello->offers[i].mirror == mirror && hello->offers[i].confirmed)
            run_stop(EXIT_NO, run->directory,
                     "%s; for a new mirror, give toystore mirror another --state",
                     run->name.mirror != 0 && run->name.mirror != mirror
                         ? "the directory is the mirror of another source, and the sender's state "
                           "file belongs to another receiver"
                         : "the sender's state file belongs to another receiver, or this one has "
                           "lost its snapshot");
}

/* Hands the directory over to another mirror. The journal and the staging directory belong to the
 * old one, so an interrupted run is undone first. */
static void change_mirror(struct replica *replica, uint32_t mirror)
{
    struct run *run = &replica->run;
    uint32_t interrupted;
    if (replica_interrupted_cut(replica, &interrupted) != 0 && interrupted == run->name.mirror)
        replica_recover(replica, false);
    staging_remove(run);
    if (replica->cut.name.cut != 0)
        cut_change_mirror(run, &replica->cut, mirror);
    run->name.mirror = mirror;
}

void admit_sender(struct replica *replica, const struct hello *hello)
{
    struct run *run = &replica->run;
    struct cuts cuts;
    struct source_record known, record = {.source = hello->source};
    if (strcmp(hello->source.cluster, run->cluster) == 0 &&
        (path_is_within(run->directory, hello->directory) ||
         path_is_within(hello->directory, run->directory)))
        run_stop(EXIT_NO, run->directory,
                 "this directory and the source are in the same cluster, and one contains the "
                 "other; check the receiver's --node");
    cuts_fetch(run, &cuts);
    overwrite_read_record(run, &known);
    replica->cut = cuts_find(&cuts, 0, CUT_RECEIVED);
    if (replica->cut.name.cut == 0) {
        replica->cut = cut_of_former_source(&cuts, hello);
        if (replica->cut.name.cut != 0)
            require_demotion(replica, hello);
    }
    bool has_cut = replica->cut.name.cut != 0;
    uint32_t own =
        has_cut ? replica->cut.name.mirror : find_first_run(replica, hello, known.mirror);
    uint32_t mirror = own != 0 && hello_may_continue(hello, own) ? own : hello->mirror;
    run->name.mirror = own;
    run->name.epoch = (uint32_t)max_u64(replica->cut.name.epoch, hello_epoch(hello, mirror));
    if (!has_cut || mirror != own)
        require_unconfirmed(run, hello, mirror);

    if (own == 0)
        note_remove(run, NOTE_JOURNAL);
    else
        record = overwrite_check(replica, hello, &known);
    if (own != 0 && mirror != own)
        change_mirror(replica, mirror);
    run->name.mirror = mirror;
    overwrite_store_record(run, record, &known);
    if (!has_cut)
        staging_create(run); /* so that a sender that loses its state file finds this mirror */
}
