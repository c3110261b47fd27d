/* The scanned trees of a run; see open_scanned_trees.h. */
#include "mirror/open_scanned_trees.h"

#include "mirror/mirror_snapshots.h"
#include "rules/lost_chunk.h"

static const char *advise_on_unreadable(const struct reply *reply)
{
    if (reply->error == -EBUSY)
        return "";
    if (strstr(reply->why, DOWN_CHUNK_MESSAGE) != NULL)
        return "; start that node, and run the mirror again";
    return "; the mirror cannot advance until you reconnect any absent disk, restore or delete "
           "this, or acknowledge its loss (toystore losses)";
}

void trees_on_failure(struct scanned_tree *scanned, const char *path, const struct reply *reply)
{
    if (reply->error < 0 && scanned->damage == DAMAGE_RELEASES) {
        cuts_release(run_of(scanned), CUT_SENDING);
        run_stop(EXIT_NO, path, "%s%s", reply->why, advise_on_unreadable(reply));
    }
    if (reply->error == -ENOSPC || reply->error == -EDQUOT)
        run_stop(EXIT_NO, path,
                 "%s; the receiver needs space for the old and the new files together", reply->why);
}

static void report_siblings(const char *path)
{
    report_path(path, "has siblings, and only the visible version is mirrored; see \"Resolve "
                      "conflicts\" in the operations guide");
}

void trees_open_snapshot(struct scanned_tree *scanned, const struct run *run, uint64_t time_us,
                         enum scanned_tree_damage damage)
{
    scanned_tree_open_snapshot(scanned, run->client, run->directory, time_us, damage);
    scanned->owner = run;
    scanned->on_failure = trees_on_failure;
    if (damage == DAMAGE_RELEASES) /* the cut that is being sent */
        scanned->on_siblings = report_siblings;
}

void trees_open_live(struct scanned_tree *scanned, const struct run *run, enum vfs_quotas quotas)
{
    scanned_tree_open_live(scanned, run->client, run->directory, quotas);
    scanned->owner = run;
    scanned->on_failure = trees_on_failure;
}

void trees_overlay(struct scanned_tree *scanned, const struct received_cuts *cuts)
{
    if (cuts == NULL)
        overlay_open(&scanned->io, scanned->path, 0);
    else
        overlay_open_with(&scanned->io, scanned->path, cuts);
    const struct reply *outage = overlay_outage(&scanned->io);
    if (outage != NULL)
        run_stop(EXIT_NO_QUORUM, scanned->path, "cannot look for receivers' directories: %s",
                 outage->why);
}

bool trees_find_directory(struct scanned_tree *scanned, const char *path)
{
    struct reply reply = {0};
    scanned->path = path;
    if (scanned->io.overlay != NULL)
        overlay_stat_top(&scanned->io, &reply);
    else
        vfs_stat(scanned->io.vfs, (struct vfs_path){.text = path}, reply_store, &reply);
    bool exists = scanned_tree_try(scanned, &reply) != -ENOENT;
    if (exists)
        scanned_tree_take_top(scanned, &reply);
    if (!tree_is_directory(&scanned->tree, TREE_TOP))
        run_stop(EXIT_NO, path, "only a directory can be mirrored, and this is none");
    reply_clear(&reply);
    return exists;
}
