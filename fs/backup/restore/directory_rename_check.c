/* Checks the places of a restore's directories; see directory_rename_check.h. extraction->placed
 * maps a path below the target, without symbolic links, to a FILEID. */
#include "backup/restore/directory_rename_check.h"

#include "fs/core/store/keys.h"

#include <stdlib.h>

char *placement_real_path(const struct extraction *extraction, const struct vfs_node *directory)
{
    char *top = vfs_node_path(extraction->top), *whole = vfs_node_path(directory);
    assert(vfs_node_is_within(directory, extraction->top));
    const char *below = whole + strlen(top);
    char *path = base_string(slice_str(below + (*below == '/')));
    free(whole);
    free(top);
    return path;
}

void placement_note(struct extraction *extraction, const struct vfs_node *directory)
{
    struct toystore_op file = vfs_node_identity(directory).file;
    char *path = placement_real_path(extraction, directory);
    if (!path_map_has(&extraction->placed, path))
        path_map_put(&extraction->placed, slice_str(path), BYTES_OF(file));
    free(path);
}

void placement_forget(struct extraction *extraction, const char *path)
{
    if (*path != '\0')
        path_map_remove(&extraction->placed, path);
}

/* The recorded directories above the one that is being checked, so that it costs one lookup. */
struct ancestors {
    struct ancestor {
        char *path;
        struct vfs_node *node; /* NULL if the directory was reported as misplaced */
    } *items;
    size_t count, capacity;
};

static void ancestors_pop(struct ancestors *above)
{
    struct ancestor *last = &above->items[--above->count];
    vfs_node_unref(last->node);
    free(last->path);
}

/* Returns the directory at `where` if it is `file`. Otherwise prints that, and returns NULL. The
 * caller releases the node. */
static struct vfs_node *find_in_place(struct extraction *extraction, struct vfs_path where,
                                      const char *path, struct toystore_op file)
{
    struct reply call = {0};
    struct vfs_node *node = NULL;
    vfs_stat(extraction->io->vfs, where, reply_store, &call);
    int error = store_io_wait(extraction->io, &call);
    if (error == 0 && S_ISDIR(call.attr.st_mode)) {
        struct toystore_op found = vfs_node_identity(call.node).file;
        /* The root has no FILEID until it gets attributes. */
        node = op_equal(&found, &file) || op_none(&file) ? vfs_node_ref(call.node) : NULL;
        store_io_note_progress(extraction->io);
    }
    if (node == NULL && !store_io_failed(extraction->io))
        report_path(*path ? path : extraction->top_path,
                    error == 0 || error == -ENOENT || error == -ENOTDIR
                        ? "was renamed or removed during the restore, so its files are missing "
                          "here; repeat the command"
                        : call.why);
    reply_clear(&call);
    return node;
}

unsigned placement_verify(struct extraction *extraction)
{
    struct ancestors above = {0};
    struct path_sorter placed;
    unsigned failures = 0;
    path_map_sort(&extraction->placed, PATHS_PARENTS_FIRST, &placed);
    while (extraction_can_continue(extraction) && path_sorter_next(&placed)) {
        struct toystore_op file;
        struct vfs_path where = {.text = extraction->top_path};
        sorter_value_take(placed.value, &file, sizeof file);
        while (above.count > 0 && !path_is_within(placed.path, above.items[above.count - 1].path))
            ancestors_pop(&above);
        assert((above.count == 0) == (*placed.path == '\0'));
        if (above.count > 0) {
            const struct ancestor *nearest = &above.items[above.count - 1];
            if (nearest->node == NULL)
                continue;
            where =
                (struct vfs_path){.at = nearest->node, .text = placed.path + strlen(nearest->path)};
        }
        struct vfs_node *node = find_in_place(extraction, where, placed.path, file);
        failures += node == NULL;
        ARRAY_RESERVE(above.items, above.count, above.capacity, 16);
        above.items[above.count++] = (struct ancestor){base_string(slice_str(placed.path)), node};
    }
    while (above.count > 0)
        ancestors_pop(&above);
    free(above.items);
    path_sorter_clear(&placed);
    path_map_free(&extraction->placed);
    return failures;
}
