/* Carries out deletion lists; see incremental_deletion_lists.h. */
#include "backup/restore/incremental_deletion_lists.h"

#include "base/name_quoting.h"
#include "client/walks/blocking_tree_walk.h"
#include "vfs/bucket_settings.h"

#include <stdio.h>
#include <stdlib.h>

static int remove_path(struct store_io *io, struct vfs_path path, struct reply *call)
{
    reply_clear(call);
    vfs_remove_bucket(io->vfs, path, VFS_REMOVE, reply_store, call);
    int error = store_io_wait(io, call);
    if (error == 0)
        store_io_note_progress(io);
    return error == -ENOENT || error == -ENOTDIR || error == -ENOTEMPTY ? 0 : error;
}

unsigned deletions_apply(struct store_io *io, struct path_map *paths, struct vfs_node *top)
{
    struct path_sorter sorted;
    struct reply call = {0};
    unsigned failures = 0;
    path_map_sort(paths, PATHS_PARENTS_LAST, &sorted);
    while (!store_io_failed(io) && path_sorter_next(&sorted)) {
        if (remove_path(io, (struct vfs_path){.at = top, .text = sorted.path}, &call) == 0)
            continue;
        fprintf(stderr, "toystore: %s: cannot delete it: %s\n", quote_name(sorted.path),
                quote_text(call.why));
        failures++;
    }
    reply_clear(&call);
    path_sorter_clear(&sorted);
    return failures;
}

/* A directory that a file replaces. */
struct obstacle {
    struct store_io *io;
    struct path_map *paths;
    struct vfs_node *node;
    const char *path;
};

/* Walks the directory up to its first entry that is not in the deletion list, and with `removes`
 * removes the entries so far. Returns 0, -ENOTEMPTY at such an entry, or an error with its cause in
 * `call`. */
static int walk_listed(const struct obstacle *obstacle, bool removes, struct reply *call)
{
    struct walk walk;
    const struct walk_step *step;
    int error = 0;
    walk_begin(&walk, obstacle->io, (struct vfs_path){.at = obstacle->node},
               (struct walk_options){.detail = VFS_LIST_NAMES});
    while (error == 0 && (step = walk_next(&walk)) != NULL) {
        char *path = path_join(obstacle->path, step->path);
        if (step->failure != NULL && step->failure->error != -ENOENT) {
            error = step->failure->error;
            reply_clear(call);
            reply_store(call, &(struct vfs_result){.error = error, .why = step->failure->why});
        } else if (!path_map_has(obstacle->paths, path)) {
            error = -ENOTEMPTY;
        } else if (removes && step->depth > 0 && step->event != WALK_ENTER) {
            struct vfs_path entry = {.at = step->parent, .text = step->entry->name};
            error = remove_path(obstacle->io, entry, call);
        }
        free(path);
    }
    walk_end(&walk);
    return error;
}

int deletions_empty_directory(struct store_io *io, struct path_map *paths, struct vfs_path location,
                              const char *path, struct reply *call)
{
    vfs_stat(io->vfs, location, reply_store, call);
    int error = store_io_wait(io, call);
    if (error < 0 || !S_ISDIR(call->attr.st_mode))
        return error == -ENOENT ? 0 : error;
    struct obstacle obstacle = {io, paths, vfs_node_ref(call->node), path};
    error = walk_listed(&obstacle, false, call);
    if (error == 0)
        error = walk_listed(&obstacle, true, call);
    vfs_node_unref(obstacle.node);
    return error == -ENOTEMPTY ? 0 : error;
}
