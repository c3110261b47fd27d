/* Stages a plan's directories, symbolic links and special files; see stage.h. */
#include "mirror/receive/stage.h"

#include "base/hash.h"
#include "vfs/vfs_snapshots.h"

#include <inttypes.h>
#include <stdlib.h>

/* Opens and scans the staging directory. Returns true if it is marked for this plan, or empty. */
static bool open_staging(struct stage *stage, const char *mark)
{
    const struct run *run = stage->base->run;
    staging_create(run);
    scanned_tree_open_live(&stage->scanned, run, VFS_QUOTAS_ENFORCE);
    if (!scanned_tree_find(&stage->scanned, stage->path))
        run_stop(EXIT_NO, stage->path, "was removed during the run; run the mirror again");
    scanned_tree_scan(&stage->scanned, NULL);
    return stage->scanned.tree.count == 1 ||
           tree_child(&stage->scanned.tree, TREE_TOP, mark) != TREE_NONE;
}

/* Makes the staging directory one that has nothing of another plan. The mark is not subject to the
 * quota, so that a full receiver still accepts deletions. */
static void claim_directory(struct stage *stage, uint32_t cut)
{
    const struct run *run = stage->base->run;
    struct short_name mark;
    struct scanned_tree unlimited;
    struct window window = {.scanned = &unlimited};
    snprintf(mark.text, sizeof mark.text, STAGING_MARK_PREFIX "%016" PRIx64,
             hash64_seeded(blob_slice(stage->plan->encoded), cut));
    while (!open_staging(stage, mark.text)) {
        scanned_tree_close(&stage->scanned);
        staging_remove(run);
    }
    if (stage->scanned.tree.count > 1)
        return;
    char *path = path_join(stage->path, mark.text);
    scanned_tree_open_live(&unlimited, run, VFS_QUOTAS_COUNT);
    vfs_put(unlimited.io.vfs, (struct vfs_path){.text = path}, VFS_EXCLUSIVE, NULL, slice_str(""),
            reply_store, window_add(&window, &unlimited.tree, TREE_TOP));
    window_drain(&window);
    scanned_tree_close(&unlimited);
    free(path);
}

struct vfs_path stage_place(const struct stage *stage, uint32_t entry, struct short_name *slot)
{
    const struct tree_entry *wanted = &stage->plan->tree.entries[entry];
    if (plan_creates(stage->plan, wanted->parent))
        return (struct vfs_path){.at = stage->directories[wanted->parent], .text = wanted->name};
    *slot = staging_slot(entry);
    return scanned_tree_child(&stage->scanned, TREE_TOP, slot->text);
}

struct vfs_node *stage_home(struct stage *stage, uint32_t entry)
{
    struct reply reply = {0};
    if (stage->home == stage->homes[entry])
        return stage->home_node;
    stage->home = stage->homes[entry];
    char *path = tree_path(&stage->base->tree, stage->plan->items[stage->home].origin,
                           stage->scanned.run->directory);
    vfs_stat(stage->scanned.io.vfs, (struct vfs_path){.text = path}, reply_store, &reply);
    bool found = scanned_tree_try(&stage->scanned, &reply) == 0 && S_ISDIR(reply.attr.st_mode);
    vfs_node_unref(stage->home_node);
    stage->home_node =
        vfs_node_ref(found ? reply.node : stage->scanned.tree.entries[TREE_TOP].node);
    reply_clear(&reply);
    free(path);
    return stage->home_node;
}

/* Creates an object that is no regular file. If an interrupted run has created it as `staged`, only
 * sets its attributes, which that run may not have reached. */
static void stage_object(struct stage *stage, uint32_t entry, uint32_t staged)
{
    const struct plan *plan = stage->plan;
    struct vfs *vfs = stage->scanned.io.vfs;
    struct short_name slot;
    struct arena arena = {0};
    struct vfs_attributes attributes = plan_attributes(plan, entry, &arena);
    struct vfs_path place = stage_place(stage, entry, &slot);
    struct slice text = plan->items[entry].target;
    char *target = base_string(text);
    struct reply *reply = window_add(&stage->window, &plan->tree, entry);
    if (staged == TREE_NONE)
        vfs_make(vfs, place, &attributes, target, VFS_EXCLUSIVE, reply_store, reply);
    else
        vfs_set(vfs, place, &attributes, reply_store, reply);
    free(target);
    arena_free(&arena);
    if (!tree_is_directory(&plan->tree, entry))
        return;
    scanned_tree_wait(&stage->scanned, reply, &plan->tree, entry);
    struct vfs_node *node = stage->directories[entry] = vfs_node_ref(reply->node);
    if (vfs_snapshots_are_off(stage_home(stage, entry)) && !vfs_snapshots_are_off(node)) {
        vfs_set_snapshots(vfs, (struct vfs_path){.at = node}, false, reply_store,
                          window_add(&stage->window, &plan->tree, entry));
        window_drain(&stage->window);
    }
}

void stage_existing_file(struct stage *stage, uint32_t entry)
{
    struct short_name slot;
    char *path = tree_path(&stage->plan->tree, entry, stage->scanned.run->directory);
    vfs_link(stage->scanned.io.vfs, (struct vfs_path){.text = path},
             stage_place(stage, entry, &slot), VFS_EXCLUSIVE, reply_store,
             window_add(&stage->window, &stage->plan->tree, entry));
    free(path);
}

/* Deletes the chunks that were stored but not published. Each failed run would otherwise leave
 * some, and a full receiver would never have space again. */
static void stage_on_failure(struct scanned_tree *scanned)
{
    struct stage *stage = container_of(scanned, struct stage, scanned);
    window_abandon(&stage->window);
    if (scanned->io.state == STORE_IO_DISCONNECTED)
        return;
    vfs_close(stage->writing);
    store_io_close(&scanned->io);
}

void stage_open(struct stage *stage, struct scanned_tree *base, const struct plan *plan,
                uint32_t cut)
{
    const struct tree *tree = &plan->tree;
    *stage = (struct stage){.base = base,
                            .plan = plan,
                            .path = staging_path(base->run),
                            .window.scanned = &stage->scanned,
                            .directories = base_alloc(tree->count * sizeof(void *)),
                            .homes = tree_new_table(tree),
                            .home = TREE_NONE};
    claim_directory(stage, cut);
    stage->scanned.on_failure = stage_on_failure;
    const struct tree *present = &stage->scanned.tree;
    uint32_t *staged = staging_locate(plan, present, TREE_TOP);
    for (uint32_t i = 1; i < tree->count; i++) {
        uint32_t parent = tree->entries[i].parent;
        stage->homes[i] = plan_creates(plan, parent) ? stage->homes[parent] : parent;
        if (!plan_creates(plan, i))
            continue;
        if (!S_ISREG(tree->entries[i].attr.mode)) {
            stage_object(stage, i, staged[i]);
        } else if (staged[i] == TREE_NONE) {
            uint32_t part = tree_child(present, TREE_TOP, staging_part(i).text);
            needs_add(&stage->needs, i, part == TREE_NONE ? 0 : present->entries[part].attr.size);
        }
    }
    free(staged);
}

void stage_close(struct stage *stage)
{
    window_drain(&stage->window);
    for (uint32_t i = stage->plan->tree.count; i-- > 0;)
        vfs_node_unref(stage->directories[i]);
    vfs_node_unref(stage->home_node);
    scanned_tree_close(&stage->scanned);
    needs_free(&stage->needs);
    free(stage->directories);
    free(stage->homes);
    free(stage->path);
}
