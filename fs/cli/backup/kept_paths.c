/* See kept_paths.h. The maps of missing paths lead to their stamps in the index. */
#include "cli/backup/kept_paths.h"

#include "cli/client/snapshot_time.h"

#include <stdlib.h>

static struct slice inode_key(const struct stamp *stamp)
{
    return slice_of(&stamp->inode, sizeof stamp->inode);
}

static bool snapshot_has(struct store_io *past, const char *directory, struct slice path,
                         const struct stamp *stamp)
{
    struct reply reply = {0};
    char *below = base_string(path), *whole = path_join(directory, below);
    vfs_stat(past->vfs, (struct vfs_path){.text = whole}, reply_store, &reply);
    bool has = store_io_wait(past, &reply) == 0 && reply.attr.st_ino == stamp->inode;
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
static void drop_deleted_paths(struct copier *copier, const struct index *index,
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
    json_t *report = snapshots_fetch(copier->cli);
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

/* A file that was renamed before its data was lost is in the chain only under its former name. */
static void add_former_names(struct copier *copier, const struct scan *scan,
                             const struct map *missing, struct map *kept)
{
    struct map former = {0}, lost = {0};
    MAP_EACH(entry, missing)
    {
        map_put(&former, inode_key(entry->value), entry);
    }
    for (size_t i = 1; i < scan->count && !store_io_failed(copier->io); i++) {
        struct scan_entry *entry = &scan->entries[i];
        if (S_ISREG(entry->stamp.mode) && map_get(&former, inode_key(&entry->stamp)) != NULL &&
            lost_files_have(copier->lost, copier->io, scan->entries[entry->parent].directory->node,
                            scan_entry_name(entry)))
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
        drop_deleted_paths(copier, index, &kept);
    if (missing.count > 0 && !lost_files_are_none(copier->lost))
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
