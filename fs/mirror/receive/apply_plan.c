/* Applies a plan; see apply_plan.h. Every call names a directory of the compared tree by its node,
 * and one name in it, so no symbolic link is ever followed. */
#include "mirror/receive/apply_plan.h"

#include "buckets/bucket.h"
#include "mirror/receive/staging_directory.h"
#include "mirror/concurrent_calls.h"
#include "rules/snapshot_retention.h"
#include "fs/core/store/keys.h"
#include "vfs/vfs_snapshot_exclusion.h"
#include "vfs/vfs_rename_and_update.h"

#include <stdlib.h>

/* What happens to an entry of the directory. */
struct move {
    struct plan_id slot;        /* the staging slot that the entry is in or moves to, or none */
    struct found_id next_spare; /* next entry in the list that starts at supply.spare */
    bool touched;               /* true for a directory whose entries have changed */
};

/* How an entry of the plan gets its object. */
struct supply {
    struct found_id
        /* For an object's first hard link: head of the list of its existing names that are neither
         * in place nor assigned a staging slot. */
        spare;
    bool filled; /* true if the name is in place, or its staging slot has or will get the object */
};

struct applier {
    const struct comparison *comparison;
    const struct plan *plan;
    struct found_tree found;
    struct plan_tree wanted;
    struct vfs *vfs;
    struct window window;
    struct scratch_rows moves, supplies;
};

static struct move move_of(const struct applier *applier, struct found_id entry)
{
    struct move move;
    scratch_rows_get(&applier->moves, found_row(applier->found, entry), &move);
    return move;
}

static void set_move(struct applier *applier, struct found_id entry, struct move move)
{
    scratch_rows_set(&applier->moves, found_row(applier->found, entry), &move);
}

static void touch(struct applier *applier, struct found_id directory)
{
    struct move move = move_of(applier, directory);
    move.touched = true;
    set_move(applier, directory, move);
}

static struct supply supply_of(const struct applier *applier, struct plan_id entry)
{
    struct supply supply;
    scratch_rows_get(&applier->supplies, plan_row(applier->wanted, entry), &supply);
    return supply;
}

static void set_supply(struct applier *applier, struct plan_id entry, struct supply supply)
{
    scratch_rows_set(&applier->supplies, plan_row(applier->wanted, entry), &supply);
}

static void fill(struct applier *applier, struct plan_id entry)
{
    struct supply supply = supply_of(applier, entry);
    assert(!supply.filled);
    supply.filled = true;
    set_supply(applier, entry, supply);
}

static void set_spare(struct applier *applier, struct plan_id object, struct found_id spare)
{
    struct supply supply = supply_of(applier, object);
    supply.spare = spare;
    set_supply(applier, object, supply);
}

/* Returns the path of `name` in a scanned directory, or with NULL that of the directory itself. */
static struct vfs_path path_in(const struct applier *applier, struct found_id directory,
                               const char *name)
{
    return scanned_tree_child(applier->comparison->found, directory.at, name);
}

/* Returns the path of an entry: for a file as it was scanned, for a directory as it is now. */
static struct vfs_path name_of(const struct applier *applier, struct found_id entry)
{
    assert(!found_same(entry, found_top()));
    return scanned_tree_path(applier->comparison->found, entry.at);
}

static struct vfs_path in_staging(const struct applier *applier, const struct short_name *slot)
{
    return path_in(applier, applier->comparison->staging, slot->text);
}

/* Records the completed rename of a directory, so that later paths lead through its new name. */
static void note_move(struct applier *applier, struct found_id entry, struct found_id parent,
                      const char *name)
{
    if (found_is_directory(applier->found, entry))
        scanned_tree_note_move(applier->comparison->found, entry.at, parent.at, name);
}

/* Returns the reply for one more concurrent call, whose error message names `entry`. */
static struct reply *call_for_found(struct applier *applier, struct found_id entry)
{
    return window_add(&applier->window, applier->found.tree, entry.at);
}

static struct reply *call_for_wanted(struct applier *applier, struct plan_id entry)
{
    return window_add(&applier->window, applier->wanted.tree, entry.at);
}

/* Like call_for_found(), for a link, rename or unlink. Only calls for different files overlap. */
static struct reply *name_call_for_found(struct applier *applier, struct found_id entry)
{
    return window_add_name_change(&applier->window, applier->found.tree, entry.at);
}

static struct reply *name_call_for_wanted(struct applier *applier, struct plan_id entry)
{
    return window_add_name_change(&applier->window, applier->wanted.tree, entry.at);
}

/* Waits for all calls in progress if `alone`. Changes of directories must not be reordered. */
static void settle_if(struct applier *applier, bool alone)
{
    if (alone)
        window_drain(&applier->window);
}

/* ---- gather ---- */

/* Returns true if the scanned entry neither has a planned name nor will be renamed to one. */
static bool is_spare(const struct applier *applier, struct found_id entry)
{
    return !plan_exists(comparison_of_found(applier->comparison, entry).place) &&
           !plan_exists(move_of(applier, entry).slot);
}

static void assign_slot(struct applier *applier, struct found_id entry, struct plan_id slot)
{
    struct move move = move_of(applier, entry);
    assert(!plan_exists(move.slot));
    assert(plan_same(comparison_object(applier->comparison, entry),
                     plan_primary(applier->wanted, slot)));
    move.slot = slot;
    set_move(applier, entry, move);
    fill(applier, slot);
}

/* Chooses a file for each planned name that is missing: one already staged for it, or one that must
 * lose its present name. Stages hard links for the rest, before any entry is renamed. */
static void assign_slots(struct applier *applier)
{
    const struct comparison *comparison = applier->comparison;
    struct plan_tree wanted = applier->wanted;
    for (struct plan_id id = {1}; id.at < plan_count(wanted); id.at++) {
        if (supply_of(applier, id).filled)
            continue;
        struct found_id there =
            found_child(applier->found, comparison->staging, staging_slot(id.at).text);
        if (found_exists(there) &&
            plan_same(comparison_object(comparison, there), plan_primary(wanted, id)))
            assign_slot(applier, there, id);
    }
    for (struct found_id id = {1}; id.at < found_count(applier->found); id.at++) {
        struct plan_id object = comparison_object(comparison, id);
        if (!plan_exists(object) || !is_spare(applier, id))
            continue;
        struct move move = move_of(applier, id);
        move.next_spare = supply_of(applier, object).spare;
        set_move(applier, id, move);
        set_spare(applier, object, id);
    }
    for (struct plan_id id = {1}; id.at < plan_count(wanted); id.at++) {
        if (supply_of(applier, id).filled)
            continue;
        struct plan_id object = plan_primary(wanted, id);
        struct found_id spare = supply_of(applier, object).spare;
        if (found_exists(spare)) {
            assign_slot(applier, spare, id);
            set_spare(applier, object, move_of(applier, spare).next_spare);
            continue;
        }
        /* The instance of a directory is in its place, in its slot, or spare. */
        assert(!plan_is_directory(wanted, id));
        struct short_name slot = staging_slot(id.at);
        struct vfs_path from = name_of(applier, comparison_instance(comparison, id));
        struct vfs_path to = in_staging(applier, &slot);
        vfs_link(applier->vfs, from, to, VFS_EXCLUSIVE, reply_store,
                 name_call_for_wanted(applier, id));
        fill(applier, id);
    }
    window_drain(&applier->window);
}

static void gather(struct applier *applier)
{
    assign_slots(applier);
    for (struct found_id id = {found_count(applier->found)}; id.at-- > 1;) {
        struct plan_id target = move_of(applier, id).slot;
        if (!plan_exists(target))
            continue;
        struct found_id parent = found_parent(applier->found, id);
        struct short_name slot = staging_slot(target.at);
        if (found_same(parent, applier->comparison->staging) &&
            strcmp(found_name(applier->found, id).text, slot.text) == 0)
            continue;
        bool alone = found_is_directory(applier->found, id);
        touch(applier, parent);
        settle_if(applier, alone);
        struct vfs_path from = name_of(applier, id), to = in_staging(applier, &slot);
        vfs_rename(applier->vfs, from, to, reply_store, name_call_for_found(applier, id));
        settle_if(applier, alone);
        note_move(applier, id, applier->comparison->staging, slot.text);
    }
    window_drain(&applier->window);
}

/* ---- remove ---- */

/* Returns true if another file will be renamed over this one, so that readers never miss the name.
 */
static bool is_replaced(const struct applier *applier, struct found_id id)
{
    struct plan_id directory =
        comparison_object(applier->comparison, found_parent(applier->found, id));
    struct plan_id comes =
        plan_child(applier->wanted, directory, found_name(applier->found, id).text);
    if (!plan_exists(comes) || found_is_directory(applier->found, id) ||
        plan_is_directory(applier->wanted, comes))
        return false;
    struct vfs_identity own = found_entry(applier->found, id).identity;
    struct vfs_identity other =
        found_entry(applier->found, comparison_instance(applier->comparison, comes)).identity;
    return !op_equal(&other.file, &own.file);
}

static void remove_surplus(struct applier *applier, bool directories)
{
    struct found_tree found = applier->found;
    for (struct found_id id = {found_count(found)}; id.at-- > 1;) {
        if (!is_spare(applier, id) || found_is_directory(found, id) != directories ||
            found_same(id, applier->comparison->staging) || is_replaced(applier, id) ||
            comparison_keeps(applier->comparison, id))
            continue;
        touch(applier, found_parent(found, id));
        settle_if(applier, directories);
        struct vfs_path path = name_of(applier, id);
        vfs_remove_bucket(applier->vfs, path, VFS_REMOVE, reply_store,
                          name_call_for_found(applier, id));
        settle_if(applier, directories);
    }
    window_drain(&applier->window);
}

/* Moves a removed bucket that has locked versions to the mirror's root, under a new name. It goes
 * through the staging directory, which needs no rename lock. */
static void move_aside(struct applier *applier, struct found_id id)
{
    const struct comparison *comparison = applier->comparison;
    const char *top = comparison->found->path;
    char *name = bucket_name_aside(&comparison->found->io, found_name(applier->found, id).text);
    char *from = tree_path(applier->found.tree, id.at, top), *to = path_join(top, name);
    struct vfs_path before = name_of(applier, id), after = path_in(applier, found_top(), name);
    struct vfs_path staged = path_in(applier, comparison->staging, name);
    touch(applier, found_parent(applier->found, id));
    vfs_rename(applier->vfs, before, staged, reply_store, call_for_found(applier, id));
    window_drain(&applier->window);
    vfs_rename(applier->vfs, staged, after, reply_store, call_for_found(applier, id));
    window_drain(&applier->window);
    note_move(applier, id, found_top(), name);
    bucket_announce_aside(from, to);
    free(name);
    free(from);
    free(to);
}

/* Renames each removed bucket with locked versions whose parent is deleted or name is reused. */
static void make_way(struct applier *applier)
{
    const struct comparison *comparison = applier->comparison;
    for (struct found_id id = {found_count(applier->found)}; id.at-- > 1;) {
        if (!comparison_keeps(comparison, id))
            continue;
        struct plan_id parent = comparison_object(comparison, found_parent(applier->found, id));
        struct tree_name name = found_name(applier->found, id);
        if (!plan_exists(parent) || plan_exists(plan_child(applier->wanted, parent, name.text)))
            move_aside(applier, id);
    }
}

/* ---- attach ---- */

/* If automatic snapshots omit the file `id`, flags its new `directory` as having such files, so
 * that `backup --at` can report the omission. */
static void admit_transient(struct applier *applier, struct plan_id id, struct found_id directory)
{
    struct tree_entry instance =
        found_entry(applier->found, comparison_instance(applier->comparison, id));
    struct vfs_path path = path_in(applier, directory, NULL);
    if (!file_is_transient(instance.identity.file.sequence) ||
        vfs_may_have_transient_files(path.at))
        return;
    vfs_set_snapshots(applier->vfs, path, true, reply_store, call_for_wanted(applier, id));
    window_drain(&applier->window);
}

/* Returns true if a rename to `name` overwrites a hard link of a file that the plan keeps, whose
 * other names may be changing. */
static bool replaces_link(const struct applier *applier, struct found_id directory,
                          const char *name)
{
    struct found_id old = found_child(applier->found, directory, name);
    return found_exists(old) && is_spare(applier, old) &&
           plan_exists(comparison_object(applier->comparison, old));
}

static void attach(struct applier *applier, bool directories)
{
    struct plan_tree wanted = applier->wanted;
    for (struct plan_id id = {1}; id.at < plan_count(wanted); id.at++) {
        assert(supply_of(applier, id).filled);
        if (comparison_of_plan(applier->comparison, id).present ||
            plan_is_directory(wanted, id) != directories)
            continue;
        struct found_id directory =
            comparison_instance(applier->comparison, plan_parent(wanted, id));
        struct short_name slot = staging_slot(id.at);
        touch(applier, directory);
        admit_transient(applier, id, directory);
        struct tree_name name = plan_name(wanted, id);
        bool alone = directories || replaces_link(applier, directory, name.text);
        settle_if(applier, alone);
        struct vfs_path from = in_staging(applier, &slot),
                        to = path_in(applier, directory, name.text);
        vfs_rename(applier->vfs, from, to, reply_store, name_call_for_wanted(applier, id));
        settle_if(applier, alone);
        note_move(applier, comparison_instance(applier->comparison, id), directory, name.text);
    }
    window_drain(&applier->window);
}

/* ---- attributes ---- */

/* Returns the current path of a planned file or directory. `attached`: the staged entries have been
 * renamed into place. The result may borrow from `name` and `slot`. */
static struct vfs_path object_path(const struct applier *applier, struct plan_id object,
                                   bool attached, struct tree_name *name, struct short_name *slot)
{
    const struct comparison *comparison = applier->comparison;
    struct plan_tree wanted = applier->wanted;
    if (plan_is_directory(wanted, object))
        return scanned_tree_path(comparison->found, comparison_instance(comparison, object).at);
    *name = plan_name(wanted, object);
    if (attached || comparison_of_plan(comparison, object).present)
        return path_in(applier, comparison_instance(comparison, plan_parent(wanted, object)),
                       name->text);
    *slot = staging_slot(object.at);
    return in_staging(applier, slot);
}

static bool is_updated(const struct applier *applier, struct plan_id object)
{
    return plan_item_of(applier->plan, object).described &&
           base_exists(plan_origin(applier->plan, object));
}

static void set_attributes(struct applier *applier, struct plan_id object, bool attached)
{
    struct tree_name name;
    struct short_name slot;
    struct arena arena = {0};
    struct vfs_attributes attributes = {
        .set = VFS_SET_ATIME | VFS_SET_MTIME,
        .attr = tree_attributes_to_stat(plan_entry(applier->wanted, object).attr)};
    if (!attached)
        attributes = plan_attributes(applier->plan, object.at, &arena);
    struct vfs_path path = object_path(applier, object, attached, &name, &slot);
    vfs_set(applier->vfs, path, &attributes, reply_store, call_for_wanted(applier, object));
    arena_free(&arena);
}

/* Sets the new attributes of existing entries, before anything gets a new name. Children come
 * first, so a directory never becomes accessible before the permissions inside it are tightened. */
static void update_attributes(struct applier *applier)
{
    struct plan_tree wanted = applier->wanted;
    for (struct plan_id id = plan_top(); id.at < plan_count(wanted); id.at++)
        if (plan_is_primary(wanted, id) && is_updated(applier, id) &&
            !plan_is_directory(wanted, id))
            set_attributes(applier, id, false);
    window_drain(&applier->window);
    struct plan_id level = plan_none(); /* the last entry that is the parent of one in progress */
    for (struct plan_id id = {plan_count(wanted)}; id.at-- > 0;) {
        if (plan_same(id, level)) {
            window_drain(&applier->window);
            level = plan_none();
        }
        if (!plan_is_directory(wanted, id) || !is_updated(applier, id))
            continue;
        set_attributes(applier, id, false);
        level = plan_exists(level) ? level : plan_parent(wanted, id);
    }
    window_drain(&applier->window);
}

static void finish(struct applier *applier)
{
    const struct comparison *comparison = applier->comparison;
    struct plan_tree wanted = applier->wanted;
    struct vfs_path staging = name_of(applier, comparison->staging);
    vfs_remove(applier->vfs, staging, VFS_RMDIR, NULL, reply_store,
               call_for_found(applier, comparison->staging));
    window_drain(&applier->window);
    touch(applier, found_top());
    bool has_base = comparison->goal->base->top != NULL;
    for (struct plan_id id = {has_base || is_updated(applier, plan_top()) ? 0 : 1};
         id.at < plan_count(wanted); id.at++) {
        if (!plan_is_primary(wanted, id) ||
            (is_updated(applier, id) && !plan_is_directory(wanted, id)))
            continue;
        struct found_id instance = comparison_instance(comparison, id);
        struct tree_attributes old = found_entry(applier->found, instance).attr;
        struct tree_attributes new = plan_entry(wanted, id).attr;
        if (is_updated(applier, id) || move_of(applier, instance).touched ||
            old.mtime_ns != new.mtime_ns || old.atime_ns != new.atime_ns)
            set_attributes(applier, id, true);
    }
    window_drain(&applier->window);
}

void apply_plan(const struct comparison *comparison)
{
    static const struct move no_move = {.slot = {TREE_NONE}, .next_spare = {TREE_NONE}};
    static const struct supply no_supply = {.spare = {TREE_NONE}};
    struct found_tree found = {&comparison->found->tree};
    struct plan_tree wanted = plan_tree_of(&comparison->goal->plan);
    struct applier applier = {.comparison = comparison,
                              .plan = &comparison->goal->plan,
                              .found = found,
                              .wanted = wanted,
                              .vfs = comparison->found->io.vfs,
                              .window.scanned = comparison->found,
                              .moves = SCRATCH_ROWS_OF(spill_space(), no_move),
                              .supplies = SCRATCH_ROWS_OF(spill_space(), no_supply)};
    assert(comparison->mode == COMPARISON_UNDER_WAY);
    bool has_staging =
        found_exists(comparison->staging) && found_is_directory(found, comparison->staging);
    for (struct plan_id id = plan_top(); id.at < plan_count(wanted); id.at++) {
        if (comparison_of_plan(comparison, id).present)
            fill(&applier, id);
        if (!found_exists(comparison_instance(comparison, id)) || !has_staging)
            run_stop(EXIT_NO, tree_path(wanted.tree, id.at, comparison->found->path),
                     "was changed on the receiver during the run; stop the writer, and try again");
    }
    gather(&applier);
    remove_surplus(&applier, false);
    make_way(&applier);
    remove_surplus(&applier, true);
    update_attributes(&applier);
    attach(&applier, true);
    attach(&applier, false);
    finish(&applier);
    scratch_rows_free(&applier.moves);
    scratch_rows_free(&applier.supplies);
}
