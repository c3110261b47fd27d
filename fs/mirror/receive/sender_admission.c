/* Admits a sender; see sender_admission.h. */
#include "mirror/receive/sender_admission.h"

#include "client/access/parent_permissions.h"
#include "mirror/receive/state_files.h"
#include "mirror/receive/overwrite_guard.h"
#include "mirror/receive/staging_directory.h"

#include <stdlib.h>

/* Returns the snapshot that this directory, as a source, shares with the sender, or else its last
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
static void require_demotion(const struct receiver *receiver, const struct hello *hello)
{
    const struct run *run = &receiver->run;
    bool is_in_use = receiver->cut.name.epoch >= hello_epoch(hello, receiver->cut.name.mirror);
    if (is_in_use && !run->options->force)
        run_stop(EXIT_NO, run->directory,
                 "the mirror has failed over to this directory, which accepts nothing from its "
                 "former source; stop that job, and see FAILOVER in toystore-mirror(7)");
    if (!run->options->demote)
        run_stop(EXIT_NO, run->directory,
                 "the directory was the source of this mirror until the failover; to make it the "
                 "receiver, run toystore receive with --demote");
}

static bool has_staging(struct scanned_tree *scanned, uint32_t mirror)
{
    struct reply reply = {0};
    vfs_stat(scanned->io.vfs, scanned_tree_child(scanned, TREE_TOP, staging_name(mirror).text),
             reply_store, &reply);
    bool exists = scanned_tree_try(scanned, &reply) == 0;
    reply_clear(&reply);
    return exists;
}

/* Returns the mirror whose first run has begun in the directory, or 0. `recorded` is the mirror of
 * the directory's source record. */
static uint32_t begun_mirror(const struct receiver *receiver, struct scanned_tree *scanned,
                             const struct hello *hello, uint32_t recorded)
{
    uint32_t mirror;
    if (receiver_interrupted_cut(receiver, &mirror) != 0 &&
        (hello_may_continue(hello, mirror) || mirror == recorded))
        return mirror;
    for (size_t i = 0; i <= hello->offer_count; i++) {
        mirror = i == 0 ? hello->mirror : hello->offers[i - 1].mirror;
        if (hello_may_continue(hello, mirror) && has_staging(scanned, mirror))
            return mirror;
    }
    return recorded != 0 && has_staging(scanned, recorded) ? recorded : 0;
}

/* Checks that the directory is empty. Removes the empty staging directory of a sender that has
 * ended before its first snapshot. */
static void require_empty(struct scanned_tree *scanned)
{
    struct reply page = {0}, removal = {0};
    vfs_list(scanned->io.vfs, scanned_tree_path(scanned, TREE_TOP), 0, VFS_LIST_NAMES, reply_store,
             &page);
    scanned_tree_wait(scanned, &page, &scanned->tree, TREE_TOP);
    bool empty = page.count == 0 && page.next == 0;
    if (page.count == 1 && page.next == 0 &&
        strncmp(page.entries[0].name, STAGING_PREFIX, strlen(STAGING_PREFIX)) == 0) {
        vfs_remove(scanned->io.vfs, scanned_tree_child(scanned, TREE_TOP, page.entries[0].name),
                   VFS_RMDIR, NULL, reply_store, &removal);
        empty = scanned_tree_try(scanned, &removal) == 0;
    }
    if (!empty)
        run_stop(EXIT_NO, scanned->path,
                 "the directory is not empty, and is not the mirror of this source; receive into "
                 "a new or empty directory");
    reply_clear(&page);
    reply_clear(&removal);
}

/* For a directory without a confirmed snapshot, returns the mirror whose first run has begun there,
 * or 0 if the directory is missing or empty. Exits if it has unrelated files. */
static uint32_t find_first_run(const struct receiver *receiver, const struct hello *hello,
                               uint32_t recorded)
{
    struct scanned_tree scanned;
    trees_open_live(&scanned, &receiver->run, VFS_QUOTAS_COUNT);
    bool exists = trees_find_directory(&scanned, receiver->run.directory);
    uint32_t begun = exists ? begun_mirror(receiver, &scanned, hello, recorded) : 0;
    if (exists && begun == 0)
        require_empty(&scanned);
    scanned_tree_close(&scanned);
    return begun;
}

/* Exits if the sender has a confirmed snapshot of `mirror`, which is new here. This is then
 * probably the wrong receiver, and the run would release the snapshot that the right one needs. */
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
static void change_mirror(struct receiver *receiver, uint32_t mirror)
{
    struct run *run = &receiver->run;
    uint32_t interrupted;
    if (receiver_interrupted_cut(receiver, &interrupted) != 0 && interrupted == run->name.mirror)
        receiver_recover(receiver, false);
    staging_remove(run);
    if (receiver->cut.name.cut != 0)
        cut_change_mirror(run, &receiver->cut, mirror);
    run->name.mirror = mirror;
}

/* Creates the mirrored directory's parent for root alone if it is missing, because a sender before
 * 0.3.0 ignores the permissions of its source's parents. */
static void protect_unnarrowed_top(const struct run *run)
{
    struct scanned_tree live;
    struct reply call = {0};
    trees_open_live(&live, run, VFS_QUOTAS_COUNT);
    if (parents_make_private(
            &live.io, run->directory,
            "a sender before 0.3.0 ignores the permissions of its source's parents", &call) < 0)
        scanned_tree_wait(&live, &call, &live.tree, TREE_TOP);
    reply_clear(&call);
    scanned_tree_close(&live);
}

void admit_sender(struct receiver *receiver, const struct hello *hello)
{
    struct run *run = &receiver->run;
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
    receiver->cut = cuts_find(&cuts, 0, CUT_RECEIVED);
    if (receiver->cut.name.cut == 0) {
        receiver->cut = cut_of_former_source(&cuts, hello);
        if (receiver->cut.name.cut != 0)
            require_demotion(receiver, hello);
    }
    bool has_cut = receiver->cut.name.cut != 0;
    uint32_t own =
        has_cut ? receiver->cut.name.mirror : find_first_run(receiver, hello, known.mirror);
    uint32_t mirror = own != 0 && hello_may_continue(hello, own) ? own : hello->mirror;
    run->name.mirror = own;
    run->name.epoch = (uint32_t)max_u64(receiver->cut.name.epoch, hello_epoch(hello, mirror));
    if (!has_cut || mirror != own)
        require_unconfirmed(run, hello, mirror);

    if (own == 0)
        note_remove(run, NOTE_JOURNAL);
    else
        record = overwrite_check(receiver, hello, &known);
    if (own != 0 && mirror != own)
        change_mirror(receiver, mirror);
    run->name.mirror = mirror;
    overwrite_store_record(run, record, &known);
    if (!hello->narrows_top && strchr(hello->directory, '/') != NULL)
        protect_unnarrowed_top(run);
    if (!has_cut)
        staging_create(run); /* so that a sender that loses its state file finds this mirror */
}
