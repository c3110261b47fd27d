/* Sorts clean paths, each with a value, in a fixed amount of memory (base/external_sorter.h). */
#ifndef TOYSTORE_FS_BACKUP_PATH_SORTER_H
#define TOYSTORE_FS_BACKUP_PATH_SORTER_H

#include "base/external_sorter.h"

enum path_order {
    PATHS_PARENTS_FIRST, /* a directory before its entries, by path_compare() */
    PATHS_PARENTS_LAST   /* a directory after its entries: descending by strcmp() */
};

struct path_sorter {
    /* The current path and its value, set by path_sorter_next() and valid until its next call. */
    const char *path;
    struct slice value;
    uint64_t list_size; /* total bytes of all added paths, with a NUL after each */

    /* The remaining fields are private. `sorter` holds the added paths and their values. */
    struct sorter sorter;
    enum path_order order;
    struct buf key, record;
};

void path_sorter_init(struct path_sorter *paths, struct scratch *scratch, enum path_order order);
/* Frees the sorter's contents, and leaves it empty and usable. */
void path_sorter_clear(struct path_sorter *paths);

/* Adds a path; the last value for a path counts. Must not be called after path_sorter_next(). */
void path_sorter_put(struct path_sorter *paths, struct slice path, struct slice value);
void path_sorter_remove(struct path_sorter *paths, struct slice path);
static inline void path_sorter_add(struct path_sorter *paths, const char *path)
{
    path_sorter_put(paths, slice_str(path), slice_str(""));
}

/* Moves to the next path. Returns false at the end, and after an error of the scratch space. */
bool path_sorter_next(struct path_sorter *paths);

#endif
