/* Applies a plan; see apply.h. Every call names a directory of the audited tree by its node, and
 * one name in it, so no symbolic link is ever followed. */
#include "cli/mirror/receive/apply.h"

#include "cli/mirror/receive/staging.h"
#include "cli/mirror/window.h"
#include "rules/retention.h"
#include "fs/core/store/keys.h"
#include "vfs/vfs_snapshots.h"
#include "vfs/vfs_sync.h"

#include <stdlib.h>

struct applier {
    const struct audit *audit;
    const struct plan *plan;
    struct scanned_tree *scanned;
    struct vfs *vfs;
    struct window window;
    bool *linked; /* for each primary of the plan: it has several names */
    /* For each entry of the scanned tree: */
    uint32_t *slots; /* the slot that it has or moves to, or TREE_NONE */
    bool *touched;   /* a directory whose entries have changed */
};

static struct vfs_path name_of(const struct applier *applier, uint32_t found)
{
    const struct tree_entry *entry = &applier->scanned->tree.entries[found];
    return scanned_tree_child(applier->scanned, entry->parent, entry->name);
}

static struct vfs_path in_staging(const struct applier *applier, const struct short_name *slot)
{
    return scanned_tree_child(applier->scanned, applier->audit->staging, slot->text);
}

/* Waits for the calls so far if the next or the last one must run alone. Changes to the names of
 * one file would conflict with each other, and changes of directories depend on their order. */
static void settle_if(struct applier *applier, bool alone)
{
    if (alone)
        window_drain(&applier->window);
}

static bool moves_alone(const struct applier *applier, uint32_t wanted)
{
    const struct tree *tree = &applier->plan->tree;
    return tree_is_directory(tree, wanted) || applier->linked[tree->entries[wanted].primary];
}

/* ---- gather ---- */

/* Chooses an entry for each slot: the one that is there, or one that has a name that it must lose.
 * Fills the other slots with new hard links, while all entries still have their audited names. */
static void assign_slots(struct applier *applier)
{
    const struct audit *audit = applier->audit;
    const struct tree *found = &applier->scanned->tree, *wanted = &applier->plan->tree;
    uint32_t *spares = tree_new_table(wanted), *next_spares = tree_new_table(found);
    bool *filled = base_copy(audit->present, wanted->count * sizeof(bool));
    for (uint32_t i = 1; i < wanted->count; i++) {
        uint32_t there =
            filled[i] ? TREE_NONE : tree_child(found, audit->staging, staging_slot(i).text);
        if (there != TREE_NONE && audit->objects[there] == wanted->entries[i].primary) {
            applier->slots[there] = i;
            filled[i] = true;
        }
    }
    for (uint32_t i = 1; i < found->count; i++) {
        uint32_t object = audit->objects[i];
        if (object != TREE_NONE && audit->places[i] == TREE_NONE &&
            applier->slots[i] == TREE_NONE) {
            next_spares[i] = spares[object];
            spares[object] = i;
        }
    }
    for (uint32_t i = 1; i < wanted->count; i++) {
        uint32_t object = wanted->entries[i].primary, spare = spares[object];
        if (filled[i])
            continue;
        if (spare != TREE_NONE) {
            applier->slots[spare] = i;
            spares[object] = next_spares[spare];
            continue;
        }
        struct short_name slot = staging_slot(i);
        vfs_link(applier->vfs, name_of(applier, audit->instances[object]),
                 in_staging(applier, &slot), VFS_EXCLUSIVE, reply_store,
                 window_add(&applier->window, wanted, i));
        window_drain(&applier->window);
    }
    free(spares);
    free(next_spares);
    free(filled);
}

static void gather(struct applier *applier)
{
    const struct tree *found = &applier->scanned->tree;
    assign_slots(applier);
    for (uint32_t i = found->count; i-- > 1;) {
        const struct tree_entry *entry = &found->entries[i];
        if (applier->slots[i] == TREE_NONE)
            continue;
        struct short_name slot = staging_slot(applier->slots[i]);
        if (entry->parent == applier->audit->staging && strcmp(entry->name, slot.text) == 0)
            continue;
        applier->touched[entry->parent] = true;
        settle_if(applier, moves_alone(applier, applier->slots[i]));
        vfs_rename(applier->vfs, name_of(applier, i), in_staging(applier, &slot), reply_store,
                   window_add(&applier->window, found, i));
        settle_if(applier, moves_alone(applier, applier->slots[i]));
    }
    window_drain(&applier->window);
}

/* ---- remove ---- */

/* Returns true if another file will be renamed over this one, so that readers never miss the name.
 */
static bool is_replaced(const struct applier *applier, uint32_t number)
{
    const struct audit *audit = applier->audit;
    const struct tree *found = &applier->scanned->tree, *wanted = &applier->plan->tree;
    const struct tree_entry *entry = &found->entries[number];
    uint32_t comes = tree_child(wanted, audit->objects[entry->parent], entry->name);
    if (comes == TREE_NONE || tree_is_directory(found, number) || tree_is_directory(wanted, comes))
        return false;
    const struct tree_entry *other =
        &found->entries[audit->instances[wanted->entries[comes].primary]];
    return !op_equal(&other->identity.file, &entry->identity.file);
}

static void remove_surplus(struct applier *applier, bool directories)
{
    const struct audit *audit = applier->audit;
    const struct tree *found = &applier->scanned->tree;
    for (uint32_t i = found->count; i-- > 1;) {
        if (tree_is_directory(found, i) != directories || i == audit->staging ||
            audit->places[i] != TREE_NONE || applier->slots[i] != TREE_NONE ||
            is_replaced(applier, i))
            continue;
        bool alone = directories || found->entries[i].primary != i;
        applier->touched[found->entries[i].parent] = true;
        settle_if(applier, alone);
        vfs_remove(applier->vfs, name_of(applier, i), VFS_REMOVE, NULL, reply_store,
                   window_add(&applier->window, found, i));
        settle_if(applier, alone);
    }
    window_drain(&applier->window);
}

/* ---- attach ---- */

/* Lets a directory take a transient file. `backup --at` then knows that it may omit files. */
static void admit_transient(struct applier *applier, uint32_t wanted, uint32_t directory)
{
    const struct tree *tree = &applier->plan->tree;
    const struct tree_entry *found = applier->scanned->tree.entries;
    uint32_t instance = applier->audit->instances[tree->entries[wanted].primary];
    if (!file_is_transient(found[instance].identity.file.sequence) ||
        vfs_may_have_transient_files(found[directory].node))
        return;
    vfs_set_snapshots(applier->vfs, scanned_tree_path(applier->scanned, directory), true,
                      reply_store, window_add(&applier->window, tree, wanted));
    window_drain(&applier->window);
}

static void attach(struct applier *applier, bool directories)
{
    const struct tree *wanted = &applier->plan->tree;
    for (uint32_t i = 1; i < wanted->count; i++) {
        if (applier->audit->present[i] || tree_is_directory(wanted, i) != directories)
            continue;
        uint32_t directory = applier->audit->instances[wanted->entries[i].parent];
        struct short_name slot = staging_slot(i);
        applier->touched[directory] = true;
        admit_transient(applier, i, directory);
        settle_if(applier, moves_alone(applier, i));
        vfs_rename(applier->vfs, in_staging(applier, &slot),
                   scanned_tree_child(applier->scanned, directory, wanted->entries[i].name),
                   reply_store, window_add(&applier->window, wanted, i));
        settle_if(applier, moves_alone(applier, i));
    }
    window_drain(&applier->window);
}

/* ---- attributes ---- */

/* Returns the path of an object of the plan. `attached` says whether the slots have been emptied.
 */
static struct vfs_path object_path(const struct applier *applier, uint32_t object, bool attached,
                                   struct short_name *slot)
{
    const struct tree_entry *entry = &applier->plan->tree.entries[object];
    const uint32_t *instances = applier->audit->instances;
    if (S_ISDIR(entry->attr.mode))
        return scanned_tree_path(applier->scanned, instances[object]);
    if (attached || applier->audit->present[object])
        return scanned_tree_child(applier->scanned, instances[entry->parent], entry->name);
    *slot = staging_slot(object);
    return in_staging(applier, slot);
}

static bool is_updated(const struct applier *applier, uint32_t object)
{
    return applier->plan->items[object].described && !plan_creates(applier->plan, object);
}

static void set_attributes(struct applier *applier, uint32_t object, bool attached)
{
    struct short_name slot;
    struct arena arena = {0};
    struct vfs_attributes attributes = {
        .set = VFS_SET_ATIME | VFS_SET_MTIME,
        .attr = tree_attributes_to_stat(&applier->plan->tree.entries[object].attr)};
    if (!attached)
        attributes = plan_attributes(applier->plan, object, &arena);
    vfs_set(applier->vfs, object_path(applier, object, attached, &slot), &attributes, reply_store,
            window_add(&applier->window, &applier->plan->tree, object));
    arena_free(&arena);
}

/* Sets the new attributes of the objects that stay, before anything gets a new name. Children come
 * before their directories, so a directory never opens while something in it is still too open. */
static void update_attributes(struct applier *applier)
{
    const struct tree *wanted = &applier->plan->tree;
    for (uint32_t i = 0; i < wanted->count; i++)
        if (wanted->entries[i].primary == i && is_updated(applier, i) &&
            !tree_is_directory(wanted, i))
            set_attributes(applier, i, false);
    window_drain(&applier->window);
    uint32_t level = TREE_NONE; /* the last entry that is the parent of one in progress */
    for (uint32_t i = wanted->count; i-- > 0;) {
        if (i == level) {
            window_drain(&applier->window);
            level = TREE_NONE;
        }
        if (!tree_is_directory(wanted, i) || !is_updated(applier, i))
            continue;
        set_attributes(applier, i, false);
        level = level == TREE_NONE ? wanted->entries[i].parent : level;
    }
    window_drain(&applier->window);
}

static void finish(struct applier *applier)
{
    const struct audit *audit = applier->audit;
    const struct tree *found = &applier->scanned->tree, *wanted = &applier->plan->tree;
    vfs_remove(applier->vfs, name_of(applier, audit->staging), VFS_RMDIR, NULL, reply_store,
               window_add(&applier->window, found, audit->staging));
    window_drain(&applier->window);
    applier->touched[TREE_TOP] = true;
    bool has_base = audit->goal->base->tree.entries[TREE_TOP].node != NULL;
    for (uint32_t i = has_base || is_updated(applier, TREE_TOP) ? 0 : 1; i < wanted->count; i++) {
        const struct tree_entry *entry = &wanted->entries[i];
        if (entry->primary != i || (is_updated(applier, i) && !tree_is_directory(wanted, i)))
            continue;
        const struct tree_attributes *old = &found->entries[audit->instances[i]].attr;
        if (is_updated(applier, i) || applier->touched[audit->instances[i]] ||
            old->mtime_ns != entry->attr.mtime_ns || old->atime_ns != entry->attr.atime_ns)
            set_attributes(applier, i, true);
    }
    window_drain(&applier->window);
}

void apply_plan(const struct audit *audit)
{
    const struct tree *found = &audit->found->tree, *wanted = &audit->goal->plan.tree;
    struct applier applier = {.audit = audit,
                              .plan = &audit->goal->plan,
                              .scanned = audit->found,
                              .vfs = audit->found->io.vfs,
                              .window.scanned = audit->found,
                              .linked = base_alloc(wanted->count * sizeof(bool)),
                              .slots = tree_new_table(found),
                              .touched = base_alloc(found->count * sizeof(bool))};
    for (uint32_t i = 0; i < wanted->count; i++) {
        uint32_t object = wanted->entries[i].primary;
        applier.linked[object] = object != i;
        if (audit->instances[object] == TREE_NONE || audit->staging == TREE_NONE)
            run_stop(EXIT_NO, tree_path(wanted, i, audit->found->path),
                     "was changed on the receiver during the run; stop the writer, and try again");
    }
    gather(&applier);
    remove_surplus(&applier, false);
    remove_surplus(&applier, true);
    update_attributes(&applier);
    attach(&applier, true);
    attach(&applier, false);
    finish(&applier);
    free(applier.linked);
    free(applier.slots);
    free(applier.touched);
}
