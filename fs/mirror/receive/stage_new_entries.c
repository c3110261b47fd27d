/* Stages a plan's directories, symbolic links and special files; see stage_new_entries.h. */
#include "mirror/receive/stage_new_entries.h"

#include "vfs/vfs_snapshot_exclusion.h"

#include <inttypes.h>
#include <stdlib.h>

/* Opens and scans the staging directory. Returns true if it is empty or has the file `mark`. */
static bool open_staging(struct stage *stage, const char *mark)
{
    const struct run *run = stage->run;
    staging_create(run);
    trees_open_live(&stage->scanned, run, VFS_QUOTAS_ENFORCE);
    if (!trees_find_directory(&stage->scanned, stage->path))
        run_stop(EXIT_NO, stage->path, "was removed during the run; run the mirror again");
    scanned_tree_scan(&stage->scanned, NULL);
    return stage->scanned.tree.count == 1 ||
           tree_child(&stage->scanned.tree, TREE_TOP, mark) != TREE_NONE;
}

/* Clears the staging directory if it belongs to another plan, and creates this plan's marker file.
 * That file is exempt from the quota, so that a full receiver still accepts deletions. */
static void claim_directory(struct stage *stage, uint32_t cut)
{
    const struct run *run = stage->run;
    struct short_name mark;
    struct scanned_tree unlimited;
    struct window window = {.scanned = &unlimited};
    snprintf(mark.text, sizeof mark.text, STAGING_MARK_PREFIX "%016" PRIx64,
             scratch_buf_hash(&stage->plan->items.texts, cut));
    while (!open_staging(stage, mark.text)) {
        scanned_tree_close(&stage->scanned);
        staging_remove(run);
    }
    if (stage->scanned.tree.count > 1)
        return;
    char *path = path_join(stage->path, mark.text);
    trees_open_live(&unlimited, run, VFS_QUOTAS_COUNT);
    vfs_put(unlimited.io.vfs, (struct vfs_path){.text = path}, VFS_EXCLUSIVE, NULL, slice_str(""),
            reply_store, window_add(&window, &unlimited.tree, TREE_TOP));
    window_drain(&window);
    scanned_tree_close(&unlimited);
    free(path);
}

/* Returns the parent of `entry` if that is new too, or else TREE_TOP for the staging directory. */
static uint32_t staged_parent_of(void *arg, uint32_t entry)
{
    const struct stage *stage = arg;
    uint32_t parent = tree_get(&stage->plan->tree, entry).parent;
    return plan_creates(stage->plan, parent) ? parent : TREE_TOP;
}

static struct tree_name staged_name_of(struct stage *stage, uint32_t entry)
{
    struct tree_name name = tree_name_of(&stage->plan->tree, entry);
    if (staged_parent_of(stage, entry) == TREE_TOP)
        snprintf(name.text, sizeof name.text, "%s", staging_slot(entry).text);
    return name;
}

static struct vfs_node *look_up_staged(void *arg, struct vfs_node *parent, uint32_t entry)
{
    struct stage *stage = arg;
    struct tree_name name = staged_name_of(stage, entry);
    struct reply reply = {0};
    vfs_stat(stage->scanned.io.vfs, (struct vfs_path){.at = parent, .text = name.text}, reply_store,
             &reply);
    scanned_tree_wait(&stage->scanned, &reply, &stage->plan->tree, entry);
    struct vfs_node *node = vfs_node_ref(reply.node); /* below any other kind, calls fail */
    reply_clear(&reply);
    return node;
}

struct vfs_path stage_place(struct stage *stage, uint32_t entry, struct tree_name *name)
{
    const struct node_source source = {stage->scanned.top, staged_parent_of, look_up_staged, stage};
    *name = staged_name_of(stage, entry);
    return (struct vfs_path){
        .at = node_cache_get(&stage->directories, source, staged_parent_of(stage, entry)),
        .text = name->text};
}

struct vfs_node *stage_home(struct stage *stage, uint32_t entry)
{
    struct reply reply = {0};
    uint32_t home = entry_map_get(&stage->homes, entry);
    if (stage->home == home)
        return stage->home_node;
    stage->home = home;
    char *path = tree_path(&stage->base->tree, plan_items_get(&stage->plan->items, home).origin,
                           stage->run->directory);
    vfs_stat(stage->scanned.io.vfs, (struct vfs_path){.text = path}, reply_store, &reply);
    bool found = scanned_tree_try(&stage->scanned, &reply) == 0 && S_ISDIR(reply.attr.st_mode);
    vfs_node_unref(stage->home_node);
    stage->home_node = vfs_node_ref(found ? reply.node : stage->scanned.top);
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
    struct tree_name name;
    struct buf room = {0};
    struct arena arena = {0};
    struct vfs_attributes attributes = plan_attributes(plan, entry, &arena);
    struct vfs_path place = stage_place(stage, entry, &name);
    const char *target = (const char *)plan_items_text(
                             &plan->items, plan_items_get(&plan->items, entry).target, &room)
                             .data;
    struct reply *reply = window_add(&stage->window, &plan->tree, entry);
    if (staged == TREE_NONE)
        vfs_make(vfs, place, &attributes, target, VFS_EXCLUSIVE, reply_store, reply);
    else
        vfs_set(vfs, place, &attributes, reply_store, reply);
    buf_free(&room);
    arena_free(&arena);
    if (!tree_is_directory(&plan->tree, entry))
        return;
    scanned_tree_wait(&stage->scanned, reply, &plan->tree, entry);
    struct vfs_node *node = vfs_node_ref(reply->node);
    node_cache_put(&stage->directories, entry, node);
    if (vfs_snapshots_are_off(stage_home(stage, entry)) && !vfs_snapshots_are_off(node)) {
        vfs_set_snapshots(vfs, (struct vfs_path){.at = node}, false, reply_store,
                          window_add(&stage->window, &plan->tree, entry));
        window_drain(&stage->window);
    }
}

void stage_existing_file(struct stage *stage, uint32_t entry)
{
    struct tree_name name;
    struct vfs_path place = stage_place(stage, entry, &name);
    char *path = tree_path(&stage->plan->tree, entry, stage->run->directory);
    vfs_link(stage->scanned.io.vfs, (struct vfs_path){.text = path}, place, VFS_EXCLUSIVE,
             reply_store, window_add(&stage->window, &stage->plan->tree, entry));
    free(path);
}

/* Deletes the chunks that were stored but not published. Each failed run would otherwise leave
 * some, and a full receiver would never have space again. */
static void stage_on_failure(struct scanned_tree *scanned, const char *path,
                             const struct reply *reply)
{
    struct stage *stage = container_of(scanned, struct stage, scanned);
    window_abandon(&stage->window);
    if (scanned->io.state != STORE_IO_DISCONNECTED) {
        vfs_close(stage->writing);
        store_io_close(&scanned->io);
    }
    trees_on_failure(scanned, path, reply);
}

void stage_open(struct stage *stage, struct scanned_tree *base, const struct plan *plan,
                uint32_t cut)
{
    const struct tree *tree = &plan->tree;
    *stage = (struct stage){.run = run_of(base),
                            .base = base,
                            .plan = plan,
                            .path = staging_path(run_of(base)),
                            .window.scanned = &stage->scanned,
                            .homes = entry_map_new(spill_space()),
                            .needs = needs_new(spill_space()),
                            .home = TREE_NONE};
    claim_directory(stage, cut);
    stage->scanned.on_failure = stage_on_failure;
    const struct tree *present = &stage->scanned.tree;
    struct entry_map staged = staging_locate(plan, present, TREE_TOP);
    for (uint32_t i = 1; i < tree->count; i++) {
        if (!plan_creates(plan, i))
            continue;
        struct tree_entry entry = tree_get(tree, i);
        entry_map_set(&stage->homes, i,
                      plan_creates(plan, entry.parent) ? entry_map_get(&stage->homes, entry.parent)
                                                       : entry.parent);
        if (!S_ISREG(entry.attr.mode)) {
            stage_object(stage, i, entry_map_get(&staged, i));
        } else if (!entry_map_has(&staged, i)) {
            uint32_t part = tree_child(present, TREE_TOP, staging_part(i).text);
            needs_add(&stage->needs, i, part == TREE_NONE ? 0 : tree_get(present, part).attr.size);
        }
    }
    entry_map_free(&staged);
}

void stage_close(struct stage *stage)
{
    window_drain(&stage->window);
    node_cache_clear(&stage->directories);
    vfs_node_unref(stage->home_node);
    scanned_tree_close(&stage->scanned);
    needs_free(&stage->needs);
    entry_map_free(&stage->homes);
    free(stage->path);
}
