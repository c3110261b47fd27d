/* undelete_choose_snapshot().
 *
 * rm -rf does not delete a large tree at once, so the newest snapshot may have only a part of it.
 * That is assumed if, since the snapshot shortly before, names have disappeared and none has
 * appeared. If the snapshot before is much older, as after the schedule has thinned them out, the
 * user must decide. A snapshot that `toystore rm -r` has taken for the tree needs no such guess. */
#include "client/trees/undelete.h"

#include "client/snapshot_settings.h"
#include "client/spill.h"
#include "client/walk.h"

#include <stdlib.h>

/* A snapshot this many minutes older than another one may show the start of the same deletion. */
enum { DELETION_MINUTES = 5 };

/* Returns an exit status. An error must not pass for "not in this snapshot", which would select an
 * older one. A snapshot that has just expired has nothing. */
static int has_path(struct remote *remote, const struct snapshot_info *snapshot, const char *path,
                    bool *ret)
{
    struct store_io io;
    struct reply reply = {0};
    store_io_open_at(&io, remote, snapshot->us);
    vfs_stat(io.vfs, (struct vfs_path){.text = path}, reply_store, &reply);
    int error = store_io_wait(&io, &reply);
    bool is_known =
        error == 0 || error == -ENOENT || error == -ENOTDIR || io.state == STORE_IO_EXPIRED;
    if (!is_known)
        report_path(path, reply.why);
    *ret = error == 0;
    reply_clear(&reply);
    store_io_close(&io);
    return is_known ? EXIT_DONE : EXIT_NO_QUORUM;
}

struct side {
    struct store_io io;
    struct walk walk;
    const struct walk_step *step; /* NULL at the end */
    uint64_t unreadable;          /* entries and listings that the steps have left out */
};

static void side_advance(struct side *side)
{
    do {
        side->step = walk_next(&side->walk);
        side->unreadable += side->step != NULL && side->step->failure != NULL;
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

/* Sets *ret to whether `older` has all names that `newer` has below `path`, and more. A name that
 * `newer` cannot read is not taken for a deleted one. Returns an exit status. */
static int has_more_names(struct remote *remote, const struct snapshot_info *older,
                          const struct snapshot_info *newer, const char *path, bool *ret)
{
    struct side whole = {0}, part = {0};
    bool has_more = false;
    side_open(&whole, remote, older, path);
    side_open(&part, remote, newer, path);
    while (whole.step != NULL && part.step != NULL) {
        int order = path_compare(whole.step->path, part.step->path);
        if (order > 0 || (order == 0 && whole.step->event != part.step->event))
            break;
        has_more |= order < 0;
        side_advance(&whole);
        if (order == 0)
            side_advance(&part);
    }
    *ret = part.step == NULL && part.unreadable == 0 && (has_more || whole.step != NULL) &&
           !store_io_failed(&whole.io);
    int status = side_close(&part, path, side_close(&whole, path, EXIT_DONE));
    return status == EXIT_DONE && spill_has_failed() ? EXIT_NO : status;
}

static bool is_undo_of(const struct history_settings *settings,
                       const struct snapshot_info *snapshot, const char *path)
{
    const struct snapshot *found = history_find_time(settings, snapshot->us);
    struct slice above = slice_str(path);
    while (found != NULL && above.size > 0 && !history_is_undo_of(settings, found->at_us, above)) {
        const uint8_t *slash = memrchr(above.data, '/', above.size);
        above.size = slash != NULL ? (size_t)(slash - above.data) : 0;
    }
    return found != NULL && above.size > 0;
}

int undelete_choose_snapshot(struct store_client *client, const struct snapshots_report *report,
                             const char *path, struct undelete_choice *ret)
{
    struct stored_settings *stored = settings_fetch(client);
    int status = stored != NULL ? EXIT_DONE : client->exit_status;
    size_t i = report->moments.count;
    *ret = (struct undelete_choice){0};
    while (status == EXIT_DONE && ret->snapshot == NULL && i > 0) {
        const struct snapshot_info *snapshot = &report->moments.items[--i];
        bool is_there = false;
        status = has_path(client->remote, snapshot, path, &is_there);
        if (is_there)
            ret->snapshot = snapshot;
    }
    while (status == EXIT_DONE && i > 0 && !is_undo_of(&stored->settings, ret->snapshot, path)) {
        const struct snapshot_info *older = &report->moments.items[--i];
        bool has_more = false;
        int compared = has_more_names(client->remote, older, ret->snapshot, path, &has_more);
        if (older->us + DELETION_MINUTES * report->minute_us < ret->snapshot->us) {
            /* It cannot change the choice, so a failure to read it is only printed. */
            ret->fuller = has_more ? older : NULL;
            break;
        }
        status = compared;
        if (!has_more)
            break;
        ret->snapshot = older;
    }
    free(stored);
    return status;
}
