/* undelete_choose_snapshot(): selects the snapshot from which undelete restores a path.
 *
 * rm -rf does not delete a large tree atomically, so the newest snapshot may have only a part of
 * the tree. The function therefore compares a snapshot with the one shortly before it, and selects
 * the older snapshot if the newer one lacks names and has no new ones. If names are missing in any
 * other case, or if a comparison fails, the selection stays, and the function returns the older
 * snapshots for a warning. A snapshot that `toystore rm -r` has taken for the tree is complete, and
 * needs no comparison. undelete_count_missing() compares all snapshots, at a greater cost. */
#include "client/trees/undelete.h"

#include "client/settings/snapshot_settings.h"
#include "client/spill_file.h"
#include "client/trees/undelete_source.h"
#include "client/walks/blocking_tree_walk.h"

#include <stdlib.h>

/* A snapshot this many minutes older than another one may show the start of the same deletion. */
enum { DELETION_MINUTES = 5 };

static bool proves_absence(int error)
{
    return error == -ENOENT || error == -ENOTDIR;
}

/* Sets *ret to the S_IFMT of the path in the snapshot, or to 0 if it is absent. Returns an exit
 * status. An error must not pass for "not in this snapshot", which would select an older one. A
 * snapshot that has just expired has nothing. */
static int has_path(struct remote *remote, const struct snapshot_info *snapshot, const char *path,
                    mode_t *ret)
{
    struct store_io io;
    struct reply reply = {0};
    store_io_open_at(&io, remote, snapshot->us);
    vfs_stat(io.vfs, (struct vfs_path){.text = path}, reply_store, &reply);
    int error = store_io_wait(&io, &reply);
    bool is_known = error == 0 || proves_absence(error) || io.state == STORE_IO_EXPIRED;
    if (!is_known)
        report_path(path, reply.why);
    *ret = error == 0 ? reply.attr.st_mode & S_IFMT : 0;
    reply_clear(&reply);
    store_io_close(&io);
    return is_known ? EXIT_DONE : EXIT_NO_QUORUM;
}

struct side {
    struct store_io io;
    struct walk walk;
    const struct walk_step *step; /* the walk's current step; NULL at the end */
    uint64_t unreadable;          /* number of entries and listings that the walk could not read */
};

static void side_advance(struct side *side)
{
    do {
        side->step = walk_next(&side->walk);
        const struct reply *failure = side->step != NULL ? side->step->failure : NULL;
        side->unreadable += failure != NULL && !proves_absence(failure->error);
    } while (side->step != NULL && side->step->event != WALK_FILE &&
             side->step->event != WALK_ENTER);
}

static void side_open(struct side *side, struct remote *remote,
                      const struct snapshot_info *snapshot, const char *path)
{
    store_io_open_at(&side->io, remote, snapshot->us);
    walk_begin(&side->walk, &side->io, (struct vfs_path){.text = path},
               (struct walk_options){.detail = VFS_LIST_NAMES, .sort_space = spill_space()});
    side_advance(side);
}

static int side_close(struct side *side, const char *path, int status)
{
    walk_end(&side->walk);
    if (status == EXIT_DONE && store_io_failed(&side->io) && side->io.state != STORE_IO_EXPIRED)
        status = store_io_explain(&side->io, path);
    store_io_close(&side->io);
    return status;
}

struct name_changes {
    bool has_lost, has_added;
    bool is_incomplete; /* true if some names were unreadable, so more may be missing */
};

/* Compares the names below `path`. A name that `newer` cannot read is not taken for a lost one.
 * Returns an exit status. */
static int compare_names(struct remote *remote, const struct snapshot_info *older,
                         const struct snapshot_info *newer, const char *path,
                         struct name_changes *ret)
{
    struct side before = {0}, after = {0};
    *ret = (struct name_changes){0};
    side_open(&before, remote, older, path);
    side_open(&after, remote, newer, path);
    while (before.step != NULL && after.step != NULL && !(ret->has_lost && ret->has_added)) {
        int order = path_compare(before.step->path, after.step->path);
        bool is_replaced = order == 0 && before.step->event != after.step->event;
        ret->has_lost |= order < 0 || is_replaced;
        ret->has_added |= order > 0 || is_replaced;
        if (order <= 0)
            side_advance(&before);
        if (order >= 0)
            side_advance(&after);
    }
    ret->has_added |= after.step != NULL;
    ret->has_lost = (ret->has_lost || before.step != NULL) && after.unreadable == 0 &&
                    !store_io_failed(&before.io);
    bool has_expired = before.io.state == STORE_IO_EXPIRED; /* and so has nothing to restore */
    int status = side_close(&after, path, side_close(&before, path, EXIT_DONE));
    if (status == EXIT_DONE && spill_has_failed())
        status = EXIT_NO;
    ret->is_incomplete =
        status != EXIT_DONE || (before.unreadable + after.unreadable > 0 && !has_expired);
    return status;
}

static bool is_undo_of(const struct history_settings *settings,
                       const struct snapshot_info *snapshot, const char *path)
{
    return undelete_removed_prefix(settings, snapshot->us, path) > 0;
}

/* The last `toystore rm -r` of the path. */
struct last_removal {
    const struct snapshot_info *undo;
    uint64_t trash_time_us; /* time of the snapshot that has the path in the trash; 0: none */
};

static int find_last_removal(struct store_client *client, const struct history_settings *settings,
                             const struct snapshots_report *report, const char *path,
                             struct last_removal *ret)
{
    struct undelete_source source;
    struct store_io io;
    FOR_ITEMS (snapshot, report->moments)
        if (is_undo_of(settings, snapshot, path))
            ret->undo = snapshot;
    if (ret->undo == NULL)
        return EXIT_DONE;
    int status = undelete_source_open(client, ret->undo->us, path, &io, &source);
    if (status == EXIT_DONE) {
        ret->trash_time_us = source.top != NULL ? source.time_us : 0;
        store_io_close(&io);
    }
    return status;
}

static bool is_shortly_before(const struct snapshots_report *report,
                              const struct snapshot_info *older, const struct snapshot_info *newer)
{
    return older->us + DELETION_MINUTES * report->minute_us >= newer->us;
}

/* Records the comparison of `older` with the chosen snapshot. Call this for newer ones first. */
static void note_changes(struct undelete_choice *choice, const struct snapshot_info *older,
                         struct name_changes changes)
{
    if (changes.has_lost) {
        choice->oldest_fuller = older;
        if (choice->newest_fuller == NULL)
            choice->newest_fuller = older;
    } else if (changes.is_incomplete) {
        choice->unchecked = older;
    }
}

/* Looks for an earlier snapshot with names that the chosen one lacks. Each comparison walks the
 * tree, so only one snapshot is tried: the oldest with the path, back to the first that is not
 * shortly before. The result cannot change the choice, so a failure only sets `unchecked`. */
static void find_fuller(struct remote *remote, const struct snapshots_report *report,
                        const char *path, struct undelete_choice *choice)
{
    const struct snapshot_info *older = choice->snapshot;
    while (older > report->moments.items && is_shortly_before(report, older, choice->snapshot)) {
        mode_t kind = 0;
        if (has_path(remote, older - 1, path, &kind) != EXIT_DONE)
            choice->unchecked = older - 1;
        if (kind == 0)
            break;
        older--;
    }
    struct name_changes changes = {0};
    if (older != choice->snapshot && older != choice->newest_fuller)
        compare_names(remote, older, choice->snapshot, path, &changes);
    note_changes(choice, older, changes);
}

int undelete_choose_snapshot(struct store_client *client, const struct snapshots_report *report,
                             const char *path, struct undelete_choice *ret)
{
    struct stored_settings *stored = settings_fetch(client);
    int status = stored != NULL ? EXIT_DONE : client->exit_status;
    size_t i = report->moments.count;
    mode_t kind = 0;
    struct last_removal removal = {0};
    *ret = (struct undelete_choice){0};
    if (status == EXIT_DONE)
        status = find_last_removal(client, &stored->settings, report, path, &removal);
    while (status == EXIT_DONE && ret->newest == NULL && i > 0) {
        const struct snapshot_info *snapshot = &report->moments.items[--i];
        if (snapshot->us < removal.trash_time_us) { /* the undo has a later state of the path */
            ret->newest = ret->snapshot = removal.undo;
            break;
        }
        status = has_path(client->remote, snapshot, path, &kind);
        if (kind != 0)
            ret->newest = ret->snapshot = snapshot;
    }
    while (status == EXIT_DONE && i > 0 && !is_undo_of(&stored->settings, ret->snapshot, path)) {
        const struct snapshot_info *older = &report->moments.items[--i];
        struct name_changes changes = {0};
        if (is_shortly_before(report, older, ret->snapshot))
            status = compare_names(client->remote, older, ret->snapshot, path, &changes);
        if (changes.has_lost && !changes.has_added) {
            ret->snapshot = older;
            continue;
        }
        note_changes(ret, older, changes);
        if (status == EXIT_DONE)
            find_fuller(client->remote, report, path, ret);
        ret->may_be_partial = S_ISDIR(kind) && older > report->moments.items;
        break;
    }
    free(stored);
    return status;
}
