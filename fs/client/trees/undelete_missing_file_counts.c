/* undelete_count_missing(): finds the snapshots that have names which the present lacks.
 *
 * It walks the present once, and then each snapshot, the newest first. One table in the scratch
 * space says for each path which of them had it last. A name has *disappeared* after a snapshot if
 * that one has it, and neither the next snapshot nor the present does. A directory
 * that an interrupted undelete has left unfinished counts as absent, so the list offers the command
 * that completes it. */
#include "client/trees/undelete.h"

#include "base/external_sorter.h"
#include "client/progress.h"
#include "client/spill_file.h"
#include "client/trees/undelete_source.h"
#include "client/walks/blocking_tree_walk.h"

#include <stdlib.h>

enum { PRESENT = -1 }; /* in place of a snapshot's index */

struct tally {
    const char *path;
    /* "/" and a path -> int64_t index of the last walked snapshot that has the path. */
    struct scratch_map holders;
    struct buf key;
    /* The oldest snapshot so far that was read completely. A name that a later walk has seen counts
     * as one of the next snapshot, because the snapshots in between may have it. */
    int64_t next;
    struct progress progress;
};

static void count_name(struct tally *tally, const struct walk_step *step, int64_t index,
                       struct missing_names *missing)
{
    struct slice value;
    int64_t holder = INT64_MAX;
    tally->key.size = 0;
    buf_append(&tally->key, "/", 1);
    buf_append(&tally->key, step->path, strlen(step->path));
    if (index != PRESENT && scratch_map_get(&tally->holders, buf_slice(&tally->key), &value))
        memcpy(&holder, value.data, sizeof holder);
    tally->progress.files += step->event != WALK_ENTER;
    progress_update(&tally->progress);
    if (holder == PRESENT)
        return;
    scratch_map_put(&tally->holders, buf_slice(&tally->key), BYTES_OF(index));
    missing->directories += S_ISDIR(step->entry->attr.st_mode);
    missing->files += !S_ISDIR(step->entry->attr.st_mode);
    missing->disappeared += holder > tally->next;
}

/* Counts the names that `io` shows, and closes it. Returns an exit status. */
static int count_tree(struct tally *tally, struct store_io *io, struct vfs_path top, int64_t index,
                      struct missing_names *missing)
{
    const struct walk_step *step;
    struct walk walk;
    int status = EXIT_DONE;
    walk_begin(&walk, io, top, (struct walk_options){.detail = VFS_LIST_NAMES});
    while ((step = walk_next(&walk)) != NULL) {
        const struct reply *failure = step->failure;
        if (failure != NULL && (failure->error == -ENOENT || failure->error == -ENOTDIR))
            continue;
        if (clone_leaves_out(step))
            walker_skip(walk.walker);
        else if (step->event != WALK_LEAVE && (step->depth > 0 || failure == NULL) &&
                 !clone_is_unfinished(&step->entry->attr))
            count_name(tally, step, index, missing);
        if (failure == NULL || failure->status == TOYSTORE_EXPIRED)
            continue;
        char *whole = path_join(tally->path, step->path);
        progress_end(&tally->progress);
        client_say("%s%s%s: %s", quote_name(*whole != '\0' ? whole : "/"),
                   index != PRESENT ? " as of " : "",
                   index != PRESENT ? missing->snapshot->time : "", quote_text(failure->why));
        free(whole);
        missing->is_incomplete = true;
    }
    walk_end(&walk);
    if (io->state == STORE_IO_EXPIRED) {
        *missing = (struct missing_names){.snapshot = missing->snapshot};
    } else if (store_io_failed(io)) {
        progress_end(&tally->progress);
        status = store_io_explain(io, "undelete");
    } else if (index != PRESENT && !missing->is_incomplete) {
        tally->next = index;
    }
    store_io_close(io);
    return status == EXIT_DONE && spill_has_failed() ? EXIT_NO : status;
}

int undelete_count_missing(struct store_client *client, const struct snapshots_report *report,
                           const char *path, struct missing_names *ret)
{
    struct tally tally = {.path = path,
                          .holders = {.scratch = spill_space()},
                          .next = (int64_t)report->moments.count,
                          .progress = {.verb = "compared"}};
    struct missing_names present = {0};
    struct store_io io;
    store_io_open(&io, client->remote);
    int status = count_tree(&tally, &io, (struct vfs_path){.text = path}, PRESENT, &present);
    if (status == EXIT_DONE && present.is_incomplete) {
        client_say("cannot tell which names are missing, because the current files cannot be read; "
                   "see toystore status");
        status = EXIT_NO_QUORUM;
    }
    for (size_t i = report->moments.count; status == EXIT_DONE && i-- > 0;) {
        ret[i] = (struct missing_names){.snapshot = &report->moments.items[i]};
        struct undelete_source source;
        status = undelete_source_open(client, ret[i].snapshot->us, path, &io, &source);
        if (status == EXIT_DONE)
            status =
                count_tree(&tally, &io, undelete_source_path(&source, path), (int64_t)i, &ret[i]);
    }
    progress_end(&tally.progress);
    scratch_map_free(&tally.holders);
    buf_free(&tally.key);
    return status;
}
