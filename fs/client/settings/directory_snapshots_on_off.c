/* See directory_snapshots_on_off.h. A directory that is created or renamed during a scan can be
 * missed, so the tree is scanned until a scan finds nothing to change. The command keeps no state:
 * after a failure, another run changes the rest. */
#include "client/settings/directory_snapshots_on_off.h"

#include "client/walks/blocking_tree_walk.h"
#include "vfs/vfs_snapshot_exclusion.h"

#include <stdio.h>
#include <stdlib.h>

enum { SCANS_MAX = 8 };

struct tree_change {
    struct store_io io;
    const char *directory;
    struct map exceptions; /* set of the key prefixes of directories with a setting of their own */
    bool on;
    unsigned failures; /* number of failures, each already printed */
};

static void note_failure(struct tree_change *change, const char *below, const struct reply *failure)
{
    if (failure->error == -ENOENT || failure->error == -ESTALE || store_io_failed(&change->io))
        return;
    char *path = path_join(change->directory, below);
    report_path(path, failure->why);
    free(path);
    change->failures++;
}

static void change_directory(struct tree_change *change, const struct walk_step *step)
{
    struct reply reply = {0};
    vfs_set_snapshots(change->io.vfs, walk_path_of(step), change->on, reply_store, &reply);
    if (store_io_wait(&change->io, &reply) == 0)
        store_io_note_progress(&change->io);
    else
        note_failure(change, step->path, &reply);
    reply_clear(&reply);
}

static bool is_directory(void *arg, const char *path, const struct vfs_entry *entry)
{
    (void)arg;
    (void)path;
    return S_ISDIR(entry->attr.st_mode);
}

/* Returns true if every directory had the setting already. */
static bool change_scan(struct tree_change *change, struct vfs_node *top)
{
    struct walk walk;
    const struct walk_step *step;
    bool settled = true;
    walk_begin(&walk, &change->io, (struct vfs_path){.at = top},
               (struct walk_options){.detail = VFS_LIST_NAMES, .wants = is_directory});
    while ((step = walk_next(&walk)) != NULL) {
        const struct vfs_node *node = step->entry->node;
        if (step->failure != NULL)
            note_failure(change, step->path, step->failure);
        if (step->event != WALK_ENTER)
            continue;
        if (step->depth > 0 && map_get(&change->exceptions, vfs_node_prefix(node)) != NULL) {
            walker_skip(walk.walker);
        } else if (vfs_snapshots_are_off(node) == change->on) {
            settled = false;
            change_directory(change, step);
        }
    }
    walk_end(&walk);
    return settled;
}

static int change_tree(struct tree_change *change, struct vfs_node *top)
{
    bool settled = false;
    for (unsigned scans = 0; !settled && change->failures == 0 && scans < SCANS_MAX; scans++)
        settled = change_scan(change, top);
    if (store_io_failed(&change->io))
        return store_io_explain(&change->io, "class");
    if (!settled && change->failures == 0)
        report_path(change->directory, "directories kept being created or renamed");
    return settled && change->failures == 0 ? EXIT_DONE : EXIT_NO;
}

/* Returns an exit status. */
static int find(struct tree_change *change, const char *path, struct reply *ret)
{
    vfs_stat(change->io.vfs, (struct vfs_path){.text = path, .flags = VFS_FOLLOW}, reply_store,
             ret);
    int error = store_io_wait(&change->io, ret);
    if (error < 0)
        report_path(change->directory, ret->why ? ret->why : strerror(-error));
    return client_exit_of_errno(error);
}

int class_snapshots_apply(struct store_client *client, const char *directory,
                          const struct class_list *list, uint8_t setting)
{
    struct tree_change change = {.directory = directory, .on = setting != CLASS_OFF};
    struct reply top = {0}, parent = {0};
    for (size_t i = 0; i < list->count; i++)
        if (list->items[i].settings[CLASS_SNAPSHOTS] != CLASS_INHERITED)
            map_put(&change.exceptions, list->items[i].prefix, &change);
    remote_be_strict(client->remote);
    store_io_open(&change.io, client->remote);
    int status = find(&change, directory, &top);
    if (status == EXIT_DONE && setting == CLASS_INHERITED) {
        char *above = path_join(directory, "..");
        status = find(&change, above, &parent);
        change.on = status != EXIT_DONE || !vfs_snapshots_are_off(parent.node);
        free(above);
    }
    if (status == EXIT_DONE)
        status = change_tree(&change, top.node);
    reply_clear(&parent);
    reply_clear(&top);
    store_io_close(&change.io);
    map_free(&change.exceptions);
    if (status != EXIT_DONE)
        fputs("toystore: not every directory has the new setting; the same command continues\n",
              stderr);
    return status;
}
