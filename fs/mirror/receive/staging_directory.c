/* The staging directory; see staging_directory.h. */
#include "mirror/receive/staging_directory.h"

#include "mirror/bucket_io.h"
#include "mirror/concurrent_calls.h"
#include "vfs/vfs_snapshot_exclusion.h"
#include "vfs/vfs_rename_and_update.h"

#include <inttypes.h>
#include <stdlib.h>

struct short_name staging_slot(uint32_t entry)
{
    struct short_name name;
    snprintf(name.text, sizeof name.text, "%" PRIu32, entry);
    return name;
}

struct short_name staging_part(uint32_t entry)
{
    struct short_name name;
    snprintf(name.text, sizeof name.text, "%" PRIu32 ".part", entry);
    return name;
}

char *staging_path(const struct run *run)
{
    return path_join(run->directory, staging_name(run->name.mirror).text);
}

/* Creates the mirrored directory if it is missing. It gets the source's attributes later. */
static void create_top(const struct run *run, const struct vfs_attributes *private)
{
    struct scanned_tree scanned;
    struct window window = {.scanned = &scanned};
    struct vfs_path path = {.text = run->directory, .flags = VFS_MAKE_PARENTS};
    trees_open_live(&scanned, run, VFS_QUOTAS_COUNT);
    if (!trees_find_directory(&scanned, run->directory)) {
        vfs_make(scanned.io.vfs, path, private, NULL, VFS_EXCLUSIVE, reply_store,
                 window_add(&window, &scanned.tree, TREE_TOP));
        window_drain(&window);
    }
    scanned_tree_close(&scanned);
}

void staging_create(const struct run *run)
{
    struct scanned_tree scanned;
    struct window window = {.scanned = &scanned};
    char *path = staging_path(run);
    struct vfs_attributes private = {.set =
                                         VFS_SET_MODE | VFS_SET_UID | VFS_SET_GID | VFS_SET_XATTRS,
                                     .attr.st_mode = S_IFDIR | 0700};
    trees_open_live(&scanned, run, VFS_QUOTAS_COUNT);
    if (!trees_find_directory(&scanned, path)) {
        create_top(run, &private);
        vfs_make(scanned.io.vfs, (struct vfs_path){.text = path}, &private, NULL, VFS_EXCLUSIVE,
                 reply_store, window_add(&window, &scanned.tree, TREE_TOP));
        window_drain(&window);
    }
    vfs_set_staging(scanned.io.vfs, (struct vfs_path){.text = path}, reply_store,
                    window_add(&window, &scanned.tree, TREE_TOP));
    window_drain(&window);
    scanned_tree_close(&scanned);
    free(path);
}

/* Moves out the entries of the scanned staging directory that are or contain buckets, whose
 * versions may be locked. Returns true if there were any. */
static bool rescue_buckets(struct scanned_tree *scanned)
{
    struct window window = {.scanned = scanned};
    const struct tree *tree = &scanned->tree;
    struct entry_map moved =
        entry_map_new(spill_space()); /* entries of the top -> a bucket below */
    struct reply top = {0};
    vfs_stat(scanned->io.vfs, (struct vfs_path){.text = scanned->directory}, reply_store, &top);
    scanned_tree_wait(scanned, &top, tree, TREE_TOP);
    bool has_moved = false;
    for (size_t i = 0; i < entry_list_count(&tree->buckets); i++) {
        uint32_t bucket = entry_list_at(&tree->buckets, i), entry = bucket;
        while (tree_get(tree, entry).parent != TREE_TOP)
            entry = tree_get(tree, entry).parent;
        if (entry == TREE_TOP || entry_map_has(&moved, entry))
            continue;
        char *name = bucket_name_aside(&scanned->io, tree_name_of(tree, entry).text);
        struct vfs_path from = scanned_tree_path(scanned, entry);
        vfs_rename(scanned->io.vfs, from, (struct vfs_path){.at = top.node, .text = name},
                   reply_store, window_add(&window, tree, entry));
        window_drain(&window);
        free(name);
        entry_map_set(&moved, entry, bucket);
        has_moved = true;
    }
    entry_map_free(&moved);
    reply_clear(&top);
    return has_moved;
}

/* Scans the staging directory; false if it is missing. The caller closes *ret in either case. */
static bool scan_staging(const struct run *run, const char *path, struct scanned_tree *ret)
{
    trees_open_live(ret, run, VFS_QUOTAS_COUNT);
    if (!trees_find_directory(ret, path))
        return false;
    scanned_tree_scan(ret, NULL);
    return true;
}

void staging_remove(const struct run *run)
{
    struct scanned_tree scanned;
    struct window window = {.scanned = &scanned};
    const struct tree *tree = &scanned.tree;
    char *path = staging_path(run);
    bool exists = scan_staging(run, path, &scanned);
    if (exists && rescue_buckets(&scanned)) {
        scanned_tree_close(&scanned);
        exists = scan_staging(run, path, &scanned);
    }
    if (exists) {
        for (uint32_t i = tree->count; i-- > 0;) {
            bool alone = tree_is_directory(tree, i) || tree_get(tree, i).primary != i;
            struct vfs_path name =
                i == TREE_TOP ? (struct vfs_path){.text = path} : scanned_tree_path(&scanned, i);
            if (alone)
                window_drain(&window);
            vfs_remove(scanned.io.vfs, name, VFS_REMOVE, NULL, reply_store,
                       window_add(&window, tree, i));
            if (alone)
                window_drain(&window);
        }
    }
    scanned_tree_close(&scanned);
    free(path);
}

struct entry_map staging_locate(const struct plan *plan, const struct tree *tree, uint32_t staging)
{
    struct entry_map found = entry_map_new(spill_space());
    for (uint32_t i = 1; i < plan->tree.count; i++) {
        if (!plan_creates(plan, i))
            continue;
        uint32_t parent = tree_get(&plan->tree, i).parent;
        entry_map_set(&found, i,
                      plan_creates(plan, parent) ? tree_child(tree, entry_map_get(&found, parent),
                                                              tree_name_of(&plan->tree, i).text)
                                                 : tree_child(tree, staging, staging_slot(i).text));
    }
    return found;
}
