/* Carries out deletion lists; see deletions.h. */
#include "backup/deletions.h"

#include "base/quote.h"
#include "backup/scan.h"
#include "vfs/bucket_settings.h"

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

unsigned deletions_apply(struct store_io *io, const struct map *paths, struct vfs_node *top)
{
    char **sorted = paths_sorted(paths);
    struct reply call = {0};
    unsigned failures = 0;
    for (size_t i = paths->count; i-- > 0 && !store_io_failed(io);) {
        if (remove_path(io, (struct vfs_path){.at = top, .text = sorted[i]}, &call) == 0)
            continue;
        fprintf(stderr, "toystore: %s: cannot delete it: %s\n", quote_name(sorted[i]),
                quote_text(call.why));
        failures++;
    }
    reply_clear(&call);
    paths_free(sorted);
    return failures;
}

int deletions_empty_directory(struct store_io *io, const struct map *paths,
                              struct vfs_path location, const char *path, struct reply *call)
{
    vfs_stat(io->vfs, location, reply_store, call);
    int error = store_io_wait(io, call);
    if (error < 0 || !S_ISDIR(call->attr.st_mode))
        return error == -ENOENT ? 0 : error;
    struct scan scan;
    scan_tree(&scan, io, call->node, "", VFS_LIST_NAMES, false);
    bool all_listed = scan.errors == 0;
    for (size_t i = 1; all_listed && i < scan.count; i++) {
        char *below = path_join(path, scan.entries[i].path);
        all_listed = map_get(paths, slice_str(below)) != NULL;
        free(below);
    }
    for (size_t i = scan.count; all_listed && error == 0 && i-- > 1;) {
        const struct scan_entry *entry = &scan.entries[i];
        struct vfs_node *parent = scan.entries[entry->parent].directory->node;
        error =
            remove_path(io, (struct vfs_path){.at = parent, .text = scan_entry_name(entry)}, call);
    }
    scan_free(&scan);
    return error;
}
