/* Compares two snapshots; see diff.h. */
#include "mirror/send/diff.h"

#include "client/scan/file_comparison.h"
#include "client/scan/file_prefetch.h"
#include "fs/core/store/keys.h"
#include "mirror/plan_metadata.h"
#include "mirror/format/entry_ids.h"
#include "tree/tree_entry_matching.h"

struct differ {
    struct scanned_tree *old_files, *new_files;
    struct old_tree old;
    struct plan_tree new;
    struct base_tree theirs;
    const struct entry_map *kept; /* lost entry -> the receiver's copy; see send_kept_apply() */
    struct diff *diff;
    struct entry_map copies;  /* old entry -> the receiver's object that is a copy of it */
    struct entry_map earlier; /* new entry -> its earlier version in the old tree */
    struct entry_map heirs;   /* file of `theirs` -> the new entry that reuses it */
};

static struct old_id earlier_of(const struct differ *differ, struct plan_id entry)
{
    return (struct old_id){entry_map_get(&differ->earlier, plan_row(differ->new, entry))};
}

/* Returns the receiver's copy of an entry of the old snapshot, or none. Accepts old_none(). */
static struct base_id copy_of(const struct differ *differ, struct old_id entry)
{
    if (old_exists(entry) && differ->theirs.tree == differ->old.tree)
        return (struct base_id){old_primary(differ->old, entry).at};
    return (struct base_id){entry_map_get(&differ->copies, entry.at)};
}

/* Fills differ->copies by path, size and mtime, if the receiver differs from the old snapshot. */
static void find_copies(struct differ *differ)
{
    entry_map_set(&differ->copies, TREE_TOP, TREE_TOP);
    for (struct old_id id = {1}; id.at < old_count(differ->old); id.at++) {
        struct base_id found =
            base_child(differ->theirs, copy_of(differ, old_parent(differ->old, id)),
                       old_name(differ->old, id).text);
        if (!base_exists(found))
            continue;
        struct tree_attributes own = old_entry(differ->old, id).attr,
                               copy = base_entry(differ->theirs, found).attr;
        if (tree_same_kind(own, copy) &&
            (S_ISDIR(copy.mode) ||
             (copy.size == own.size && copy.rdev == own.rdev && copy.mtime_ns == own.mtime_ns)))
            entry_map_set(&differ->copies, id.at, base_primary(differ->theirs, found).at);
    }
}

static void create(struct differ *differ, struct plan_id new)
{
    assert(!plan_same(new, plan_top()) && plan_is_primary(differ->new, new));
    struct plan_item item = {.origin = TREE_NONE, .basis = TREE_NONE, .described = true};
    struct old_id old = earlier_of(differ, new);
    bool is_large = plan_entry(differ->new, new).attr.size > VFS_SMALL_MAX;
    if (is_large && !old_exists(old))
        old.at = pair_replaced(differ->new.tree, new.at, differ->old.tree, &differ->earlier);
    if (is_large && base_exists(copy_of(differ, old)) &&
        old_entry(differ->old, old).attr.size > VFS_SMALL_MAX) {
        item.basis = copy_of(differ, old).at;
        entry_map_set(&differ->diff->bases, new.at, old.at);
    }
    plan_items_set(&differ->diff->items, new.at, item);
}

static void reuse(struct differ *differ, struct plan_id new, struct base_id origin, bool described)
{
    assert(plan_is_primary(differ->new, new));
    entry_map_set(&differ->heirs, base_row(differ->theirs, origin), new.at);
    plan_items_set(
        &differ->diff->items, new.at,
        (struct plan_item){.origin = origin.at, .basis = TREE_NONE, .described = described});
}

/* Plans to reuse the receiver's copies of the entries that the source has lost. Runs first, so that
 * no other entry takes them. Only a directory that replaces a lost one gets new attributes. */
static void decide_kept(struct differ *differ)
{
    for (struct plan_id id = plan_top(); id.at < plan_count(differ->new); id.at++) {
        struct base_id kept = {entry_map_get(differ->kept, id.at)};
        if (base_exists(kept) && plan_is_primary(differ->new, id))
            reuse(differ, id, kept, plan_entry(differ->new, id).is_stored);
    }
}

/* Decides from the scanned metadata which files the receiver reuses or creates. Appends the pairs
 * whose versions differ, and which must be read, to `olds` and `news`. */
static void decide_by_versions(struct differ *differ, struct entry_list *olds,
                               struct entry_list *news)
{
    for (struct plan_id id = plan_top(); id.at < plan_count(differ->new); id.at++) {
        struct tree_entry new = plan_entry(differ->new, id);
        if (new.primary != id.at || entry_map_has(differ->kept, id.at))
            continue;
        struct old_id earlier = earlier_of(differ, id);
        struct base_id origin = copy_of(differ, earlier);
        if (!base_exists(origin) || entry_map_has(&differ->heirs, origin.at) ||
            new.attr.size != base_entry(differ->theirs, origin).attr.size) {
            create(differ, id);
            continue;
        }
        struct tree_entry old = old_entry(differ->old, earlier),
                          copy = base_entry(differ->theirs, origin);
        bool is_top = plan_same(id, plan_top());
        assert(copy.primary == origin.at);
        reuse(differ, id, origin, is_top || !tree_attributes_equal(new.attr, copy.attr));
        if (!is_top && !op_equal(&new.identity.version, &old.identity.version)) {
            entry_list_add(olds, earlier.at);
            entry_list_add(news, id.at);
        }
    }
}

static void decide_by_reading(struct differ *differ, const struct entry_list *olds,
                              const struct entry_list *news)
{
    struct plan_items *items = &differ->diff->items;
    struct inspector old_files = {.scanned = differ->old_files, .entries = olds};
    struct inspector new_files = {.scanned = differ->new_files, .entries = news};
    while (inspector_has_more(&new_files)) {
        struct opened old = inspector_next(&old_files), new = inspector_next(&new_files);
        struct findings found = findings_of(new, old);
        assert(earlier_of(differ, (struct plan_id){new.entry}).at == old.entry);
        if (found.contents_differ)
            create(differ, (struct plan_id){new.entry});
        struct plan_item item = plan_items_get(items, new.entry);
        item.described = item.described || found.xattrs_differ;
        plan_items_set(items, new.entry, item);
        /* describe_items() reads the target of a symbolic link together with these. */
        if (item.described && !(found.contents_differ && S_ISLNK(new.reply->attr.st_mode)))
            plan_items_set_xattrs(items, new.entry, new.reply->xattrs, new.reply->count);
    }
    inspector_end(&old_files);
    inspector_end(&new_files);
}

void diff_compute(struct scanned_tree *old, struct scanned_tree *new, const struct tree *theirs,
                  const struct entry_map *kept, struct diff *ret)
{
    struct scratch *space = spill_space();
    struct entry_list olds = entry_list_new(space), news = entry_list_new(space);
    *ret = (struct diff){plan_items_new(space), entry_map_new(space)};
    struct differ differ = {.old_files = old,
                            .new_files = new,
                            .old = {&old->tree},
                            .new = {&new->tree},
                            .theirs = {theirs},
                            .kept = kept,
                            .diff = ret,
                            .copies = entry_map_new(space),
                            .earlier = pair_with_earlier(&new->tree, &old->tree, kept),
                            .heirs = entry_map_new(space)};
    if (theirs != &old->tree)
        find_copies(&differ);
    decide_kept(&differ);
    decide_by_versions(&differ, &olds, &news);
    decide_by_reading(&differ, &olds, &news);
    describe_items(&ret->items, new);
    entry_list_free(&olds);
    entry_list_free(&news);
    entry_map_free(&differ.copies);
    entry_map_free(&differ.earlier);
    entry_map_free(&differ.heirs);
}

void diff_free(struct diff *diff)
{
    plan_items_free(&diff->items);
    entry_map_free(&diff->bases);
}
