/* Creates the parent directories that an archive has not described yet; see implied_directories.h.
 */
#include "backup/restore/implied_directories.h"

#include "base/name_quoting.h"
#include "client/spill_file.h"

#include <stdio.h>
#include <stdlib.h>

/* The values of extraction->implied. */
enum implied_state {
    NOT_IMPLIED,
    IMPLIED_MARKED,
    IMPLIED_UNMARKED /* created without IMPLIED_MARK: a node is too old for extended attributes */
};

static struct vfs_path path_of(const struct extraction *extraction, const char *path)
{
    if (*path == '\0')
        return (struct vfs_path){.text = extraction->top_path};
    return (struct vfs_path){extraction->top, path, VFS_FOLLOW};
}

static enum implied_state state_of(struct extraction *extraction, const char *path)
{
    enum implied_state state = NOT_IMPLIED;
    path_map_read(&extraction->implied, slice_str(path), &state, sizeof state);
    return state;
}

static int inspect(struct extraction *extraction, const char *path, struct reply *call,
                   enum implied_state *ret)
{
    reply_clear(call);
    vfs_inspect(extraction->io->vfs, path_of(extraction, path), reply_store, call);
    int error = store_io_wait(extraction->io, call);
    *ret = NOT_IMPLIED;
    for (size_t i = 0; error == 0 && S_ISDIR(call->attr.st_mode) && i < call->count; i++)
        if (strcmp(call->xattrs[i].name, IMPLIED_MARK) == 0)
            *ret = IMPLIED_MARKED;
    return error;
}

static int find_or_make(struct extraction *extraction, const char *path, struct reply *call)
{
    struct vfs_xattr mark = {IMPLIED_MARK, slice_str("1")};
    struct vfs_attributes private = {.set = VFS_SET_XATTRS_BELOW,
                                     .attr.st_mode = S_IFDIR | 0700,
                                     .xattrs = &mark,
                                     .xattr_count = 1,
                                     .xattr_prefix = IMPLIED_MARK};
    enum implied_state state;
    int error = inspect(extraction, path, call, &state);
    if (error == -ENOENT) {
        struct vfs_path where = path_of(extraction, path);
        where.flags = *path ? VFS_FOLLOW_PARENTS : VFS_MAKE_PARENTS;
        reply_clear(call);
        vfs_make(extraction->io->vfs, where, &private, NULL, VFS_EXCLUSIVE, reply_store, call);
        error = store_io_wait(extraction->io, call);
        state = call->xattr_error < 0 ? IMPLIED_UNMARKED : IMPLIED_MARKED;
    }
    if (error == -EEXIST) /* another restore has just created it */
        error = inspect(extraction, path, call, &state);
    if (error == 0 && (state != NOT_IMPLIED || !path_map_has(&extraction->implied, path)))
        path_map_put(&extraction->implied, slice_str(path), BYTES_OF(state));
    return error;
}

int implied_open_top(struct extraction *extraction, struct reply *call)
{
    return find_or_make(extraction, "", call);
}

bool implied_is_top(struct extraction *extraction)
{
    return state_of(extraction, "") != NOT_IMPLIED;
}

int implied_make(struct extraction *extraction, const char *path, bool known_missing,
                 struct reply *call)
{
    int error = 0;
    for (size_t size = 1; error == 0 && size <= strlen(path); size++) {
        struct slice above = slice_of(path, size);
        if ((path[size] != '/' && path[size] != '\0') ||
            (!known_missing && (path_map_get(&extraction->directories, above, NULL) ||
                                path_map_get(&extraction->implied, above, NULL))))
            continue;
        char *text = base_string(above);
        error = find_or_make(extraction, text, call);
        free(text);
    }
    return error;
}

/* Gives default permissions to a directory that was created as a missing parent. Reads IMPLIED_MARK
 * again first, because an archive member may have reached the directory by another path. */
static int publish(struct extraction *extraction, const char *path, enum implied_state state,
                   struct reply *call)
{
    struct store_io *io = extraction->io;
    struct vfs_attributes unmarked = {.set = VFS_SET_XATTRS_BELOW, .xattr_prefix = IMPLIED_MARK};
    int error = state == IMPLIED_MARKED ? inspect(extraction, path, call, &state) : 0;
    if (error < 0 || state == NOT_IMPLIED)
        return error;
    reply_clear(call);
    vfs_set_default_access(io->vfs, path_of(extraction, path), reply_store, call);
    if ((error = store_io_wait(io, call)) < 0)
        return error;
    reply_clear(call);
    vfs_set(io->vfs, path_of(extraction, path), &unmarked, reply_store, call);
    return store_io_wait(io, call);
}

void implied_finish(struct extraction *extraction, bool all_headers_read)
{
    struct path_sorter implied;
    struct reply call = {0};
    path_map_sort(&extraction->implied, PATHS_PARENTS_FIRST, &implied);
    while (!store_io_failed(extraction->io) && path_sorter_next(&implied)) {
        const char *path = implied.path;
        enum implied_state state;
        sorter_value_take(implied.value, &state, sizeof state);
        if (state == NOT_IMPLIED || path_map_has(&extraction->directories, path) ||
            path_map_has(&extraction->failed, path) || spill_has_failed())
            continue;
        if (!all_headers_read) {
            report_path(path, "stays private until an intact archive is restored, because this "
                              "one does not have its permissions");
            continue;
        }
        int error = publish(extraction, path, state, &call);
        if (error < 0 && error != -ENOENT && error != -ENOTDIR) {
            fprintf(stderr, "toystore: %s: cannot set its permissions: %s\n", quote_name(path),
                    quote_text(call.why));
            extraction->failures++;
        }
    }
    reply_clear(&call);
    path_sorter_clear(&implied);
    path_map_free(&extraction->implied);
}
