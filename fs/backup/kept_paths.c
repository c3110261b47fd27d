/* See kept_paths.h. The maps of missing paths lead to their stamps in the index. */
#include "backup/kept_paths.h"

#include "client/snapshots.h"

#include <stdlib.h>

static struct slice inode_key(const struct stamp *stamp)
{
    return slice_of(&stamp->inode, sizeof stamp->inode);
}

static bool is_older(const struct stamp *now, const struct stamp *known)
{
    return !S_ISDIR(now->mode) && (now->ctime_ns < known->ctime_ns ||
                                   (now->inode == known->inode && now->mtime_ns < known->mtime_ns));
}

/* A loss sets a file back in the snapshots too. */
static bool snapshot_has(struct store_io *past, const char *directory, struct slice path,
                         const struct stamp *stamp)
{
    struct reply reply = {0};
    char *below = base_string(path), *whole = path_join(directory, below);
    vfs_stat(past->vfs, (struct vfs_path){.text = whole}, reply_store, &reply);
    bool has = store_io_wait(past, &reply) == 0 && reply.attr.st_ino == stamp->inode;
    struct stamp found = stamp_of(&reply.attr, 0);
    has = has && !is_older(&found, stamp);
    reply_clear(&reply);
    free(whole);
    free(below);
    return has;
}

static void drop_paths_of_snapshot(struct copier *copier, uint64_t time_us, struct map *doubtful)
{
    struct store_io past;
    struct map rest = {0};
    store_io_open_at(&past, copier->io->remote, time_us);
    MAP_EACH(entry, doubtful)
    {
        if (store_io_failed(&past) ||
            !snapshot_has(&past, copier->directory, map_key(entry), entry->value))
            map_put(&rest, map_key(entry), entry->value);
    }
    store_io_close(&past);
    map_free(doubtful);
    *doubtful = rest;
}

/* Every path of the index existed at its latest ctime, so the snapshots around that time are the
 * most likely to have them. A wrong clock only makes the chain keep more. */
static void drop_paths_of_snapshots(struct copier *copier, const struct index *index,
                                    struct map *doubtful)
{
    struct remote *remote = copier->io->remote;
    uint64_t at_us = remote_at_us(remote);
    int64_t latest_us = 0;
    size_t next = 0;
    MAP_EACH(entry, &index->stamps)
    {
        int64_t us = ((const struct stamp *)entry->value)->ctime_ns / 1000;
        latest_us = us > latest_us ? us : latest_us;
    }
    remote_be_at(remote, 0);
    json_t *report = snapshots_fetch(copier->client);
    const json_t *snapshots = json_object_get(report, "moments"); /* the oldest first */
    while (next < json_array_size(snapshots) &&
           json_integer_value(json_object_get(json_array_get(snapshots, next), "us")) < latest_us)
        next++;
    for (size_t i = next - (next > 0); i < min_size(next + 2, json_array_size(snapshots)); i++) {
        const json_t *time = json_object_get(json_array_get(snapshots, i), "us");
        drop_paths_of_snapshot(copier, (uint64_t)json_integer_value(time), doubtful);
    }
    json_decref(report);
    remote_be_at(remote, at_us);
}

/* If a file was renamed after it was set back, or before its data was lost, the chain has its good
 * copy only under the former name. */
static void add_former_names(struct copier *copier, const struct scan *scan,
                             const struct map *missing, struct map *kept)
{
    struct map former = {0}, lost = {0};
    MAP_EACH(entry, missing)
    {
        map_put(&former, inode_key(entry->value), entry->value);
    }
    for (size_t i = 1; i < scan->count && !store_io_failed(copier->io); i++) {
        struct scan_entry *entry = &scan->entries[i];
        const struct stamp *known = map_get(&former, inode_key(&entry->stamp));
        if (S_ISREG(entry->stamp.mode) && known != NULL &&
            (known->is_set_back ||
             lost_files_have(copier->lost, copier->io, scan->entries[entry->parent].directory->node,
                             scan_entry_name(entry))))
            map_put(&lost, inode_key(&entry->stamp), entry);
    }
    MAP_EACH(entry, missing)
    {
        if (map_get(&lost, inode_key(entry->value)) != NULL)
            map_put(kept, map_key(entry), entry->value);
    }
    map_free(&former);
    map_free(&lost);
}

static void keep_with_directories(const struct map *missing, struct slice path)
{
    for (struct stamp *stamp; (stamp = map_get(missing, path)) != NULL && !stamp->is_kept;) {
        const uint8_t *slash = memrchr(path.data, '/', path.size);
        stamp->is_kept = true;
        path.size = slash != NULL ? (size_t)(slash - path.data) : 0;
    }
}

void kept_paths_mark(struct copier *copier, const struct scan *scan, struct index *index,
                     bool has_new_loss)
{
    struct map present = {0}, missing = {0}, kept = {0};
    for (size_t i = 0; i < scan->count; i++)
        if (scan->entries[i].mark != SCAN_VANISHED)
            map_put(&present, slice_str(scan->entries[i].path), &scan->entries[i]);
    MAP_EACH(entry, &index->stamps)
    {
        if (map_get(&present, map_key(entry)) != NULL)
            continue;
        map_put(&missing, map_key(entry), entry->value);
        if (has_new_loss && !((const struct stamp *)entry->value)->is_kept)
            map_put(&kept, map_key(entry), entry->value);
    }
    map_free(&present);
    if (kept.count > 0)
        drop_paths_of_snapshots(copier, index, &kept);
    if (missing.count > 0)
        add_former_names(copier, scan, &missing, &kept);
    MAP_EACH(entry, &kept)
    {
        keep_with_directories(&missing, map_key(entry));
    }
    MAP_EACH(entry, &missing)
    {
        char *path = base_string(map_key(entry));
        if (((const struct stamp *)entry->value)->is_kept)
            copy_note_lost(copier, path,
                           "is missing and may be lost, so it is not recorded as deleted");
        free(path);
    }
    map_free(&missing);
    map_free(&kept);
}

/* ---- files that were set back ---- */

static bool has_same_content(const struct stamp *a, const struct stamp *b)
{
    return a->inode == b->inode && a->size == b->size && a->mtime_ns == b->mtime_ns;
}

/* A directory that is renamed brings its files to other paths with their old times. */
static void find_older_files(const struct scan *scan, const struct index *index, struct map *ret)
{
    struct map inodes = {0};
    MAP_EACH(entry, &index->stamps)
    {
        map_put(&inodes, inode_key(entry->value), entry->value);
    }
    for (size_t i = 1; i < scan->count; i++) {
        const struct scan_entry *entry = &scan->entries[i];
        struct stamp *known = map_get(&index->stamps, slice_str(entry->path));
        if (entry->mark != SCAN_UNCHANGED || known == NULL || S_ISDIR(known->mode) ||
            !is_older(&entry->stamp, known))
            continue;
        const struct stamp *moved = map_get(&inodes, inode_key(&entry->stamp));
        if (moved == NULL || moved->inode == known->inode ||
            !has_same_content(moved, &entry->stamp))
            map_put(ret, slice_str(entry->path), known);
    }
    map_free(&inodes);
}

void kept_paths_mark_set_back(struct copier *copier, struct scan *scan, struct index *index,
                              bool has_new_loss)
{
    struct map older = {0};
    if (has_new_loss)
        find_older_files(scan, index, &older);
    if (older.count > 0)
        drop_paths_of_snapshots(copier, index, &older);
    for (size_t i = 1; i < scan->count; i++) {
        struct scan_entry *entry = &scan->entries[i];
        const struct stamp *known = index_get(index, entry->path);
        struct stamp stamp = entry->stamp;
        stamp.is_set_back = entry->mark == SCAN_UNCHANGED && known != NULL &&
                            (map_get(&older, slice_str(entry->path)) != NULL ||
                             (known->is_set_back && has_same_content(known, &stamp) &&
                              known->content_version == stamp.content_version));
        if (!stamp.is_set_back)
            continue;
        index_put(index, entry->path, stamp);
        entry->mark = SCAN_LOST;
        copy_note_lost(copier, entry->path,
                       "was set back by a loss, so the chain keeps its later version; restore "
                       "that, or touch the file to back it up as it is");
    }
    map_free(&older);
}
