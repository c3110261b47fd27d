/* Compares a scan with the index; see changes.h. The maps here are sets unless noted. */
#include "backup/changes.h"

#include <stdlib.h>

static struct slice inode_key(const struct stamp *stamp)
{
    return slice_of(&stamp->inode, sizeof stamp->inode);
}

/* Returns a map from path to struct scan_entry, without the entries that have vanished. */
static struct map entries_by_path(const struct scan *scan)
{
    struct map paths = {0};
    for (size_t i = 0; i < scan->count; i++)
        if (scan->entries[i].mark != SCAN_VANISHED)
            map_put(&paths, slice_str(scan->entries[i].path), &scan->entries[i]);
    return paths;
}

/* Removes the paths in `deleted` from the index, and appends them to the deletion list `list`, the
 * entries of a directory before the directory. */
static void emit(const struct map *deleted, struct index *index, struct buf *list)
{
    char **paths = paths_sorted(deleted);
    for (size_t i = deleted->count; i-- > 0;) {
        buf_append(list, paths[i], strlen(paths[i]) + 1);
        index_remove(index, paths[i]);
    }
    paths_free(paths);
}

/* Returns the scan's entry for `path`, or else for its nearest ancestor. The top directory always
 * matches. */
static struct scan_entry *closest_entry(const struct map *paths, struct slice path)
{
    struct scan_entry *entry;
    while ((entry = map_get(paths, path)) == NULL) {
        const uint8_t *slash = memrchr(path.data, '/', path.size);
        path.size = slash ? (size_t)(slash - path.data) : 0;
    }
    return entry;
}

void changes_select_deleted(struct scan *scan, struct index *index, enum changes_scope scope,
                            struct buf *list)
{
    if (scan->errors > 0 || index->stamps.count == 0)
        return;
    struct map paths = entries_by_path(scan), deleted = {0};
    MAP_EACH(known, &index->stamps)
    {
        struct scan_entry *closest = closest_entry(&paths, map_key(known));
        bool exists = strlen(closest->path) == known->key_size;
        if (exists && (known->key_size == 0 || stamp_same_kind(known->value, &closest->stamp)))
            continue;
        bool may_stay = scope == CHANGES_IN_THE_WAY || ((struct stamp *)known->value)->is_kept;
        if (closest->mark == SCAN_LOST || (may_stay && !exists && closest->directory))
            continue;
        map_put(&deleted, map_key(known), known);
        closest->mark = SCAN_CHANGED;
    }
    emit(&deleted, index, list);
    map_free(&deleted);
    map_free(&paths);
}

static bool differs(const struct scan *scan, const struct scan_entry *entry,
                    const struct stamp *known)
{
    if (known == NULL)
        return true;
    if (scan->detail != VFS_LIST_NAMES || entry->directory)
        return !stamp_equal(known, &entry->stamp);
    return known->inode != entry->stamp.inode;
}

void changes_mark(struct scan *scan, const struct index *index)
{
    struct map changed_files = {0};
    for (size_t i = 0; i < scan->count; i++) {
        struct scan_entry *entry = &scan->entries[i];
        if (entry->mark == SCAN_VANISHED || entry->mark == SCAN_LOST ||
            !differs(scan, entry, index_get(index, entry->path)))
            continue;
        entry->mark = SCAN_CHANGED;
        if (entry->directory == NULL && index->stamps.count > 0)
            map_put(&changed_files, inode_key(&entry->stamp), entry);
    }
    /* Backwards, so that a mark reaches every directory above it. */
    for (size_t i = scan->count; i-- > 0;) {
        struct scan_entry *entry = &scan->entries[i];
        if (entry->mark == SCAN_UNCHANGED && map_get(&changed_files, inode_key(&entry->stamp)))
            entry->mark = SCAN_CHANGED;
        if (entry->mark == SCAN_CHANGED)
            scan->entries[entry->parent].mark = SCAN_CHANGED;
    }
    map_free(&changed_files);
}

void changes_select_renamed(const struct scan *scan, struct index *index, struct buf *list)
{
    if (scan->errors > 0)
        return;
    struct map paths = entries_by_path(scan), missing = {0}, present = {0};
    MAP_EACH(known, &index->stamps)
    {
        if (map_get(&paths, map_key(known)))
            map_put(&present, inode_key(known->value), known);
        else
            map_put(&missing, map_key(known), known);
    }
    char **sorted = paths_sorted(&missing);
    struct map occupied = {0}; /* directories in which a path stays */
    for (size_t i = missing.count; i-- > 0;) {
        struct slice path = slice_str(sorted[i]);
        const struct stamp *stamp = index_get(index, sorted[i]);
        if (map_get(&present, inode_key(stamp)) && !stamp->is_kept && !map_get(&occupied, path))
            continue;
        map_put(&occupied, path_parent(sorted[i]), sorted[i]);
        map_remove(&missing, path);
    }
    emit(&missing, index, list);
    paths_free(sorted);
    map_free(&occupied);
    map_free(&present);
    map_free(&missing);
    map_free(&paths);
}
