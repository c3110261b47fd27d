/* Compares two snapshots; see diff.h. */
#include "cli/mirror/send/diff.h"

#include "cli/mirror/describe.h"
#include "cli/mirror/ranges.h"
#include "cli/mirror/window.h"
#include "fs/core/store/keys.h"

#include <stdlib.h>

struct differ {
    struct scanned_tree *old, *new;
    const struct tree *theirs;
    struct diff *diff;
    uint32_t *copies;  /* old entry -> the entry of `theirs` that is a copy of it */
    uint32_t *earlier; /* new primary -> the old primary that it continues */
    uint32_t *later;   /* the inverse */
};

/* ---- pairing ---- */

static void find_copies(struct differ *differ)
{
    const struct tree *old = &differ->old->tree, *theirs = differ->theirs;
    differ->copies[TREE_TOP] = TREE_TOP;
    for (uint32_t i = 1; i < old->count; i++) {
        const struct tree_entry *entry = &old->entries[i];
        uint32_t found =
            theirs == old ? i : tree_child(theirs, differ->copies[entry->parent], entry->name);
        if (found == TREE_NONE || !tree_same_kind(entry, &theirs->entries[found]))
            continue;
        const struct tree_attributes *copy = &theirs->entries[found].attr;
        if (S_ISDIR(copy->mode) ||
            (copy->size == entry->attr.size && copy->rdev == entry->attr.rdev &&
             copy->mtime_ns == entry->attr.mtime_ns))
            differ->copies[i] = theirs->entries[found].primary;
    }
}

static void pair(struct differ *differ, uint32_t new, uint32_t old)
{
    if (old == TREE_NONE || differ->later[old] != TREE_NONE)
        return;
    differ->earlier[new] = old;
    differ->later[old] = new;
}

/* Returns the old entry of the same kind that had the name of a new one, or TREE_NONE. */
static uint32_t replaced_by(const struct differ *differ, uint32_t new)
{
    const struct tree *old = &differ->old->tree;
    const struct tree_entry *entry = &differ->new->tree.entries[new];
    uint32_t found = tree_child(old, differ->earlier[entry->parent], entry->name);
    return found != TREE_NONE && tree_same_kind(entry, &old->entries[found]) ? found : TREE_NONE;
}

static void pair_all(struct differ *differ)
{
    const struct tree *new = &differ->new->tree;
    struct map index = {0};
    pair(differ, TREE_TOP, TREE_TOP);
    for (uint32_t i = 1; i < new->count; i++)
        if (new->entries[i].primary == i)
            pair(differ, i,
                 tree_find_file(&differ->old->tree, &index, differ->earlier[new->entries[i].parent],
                                &new->entries[i]));
    map_free(&index);
    /* A directory that was removed and made again continues, so that its files find a basis. */
    for (uint32_t i = 1; i < new->count; i++)
        if (tree_is_directory(new, i) && differ->earlier[i] == TREE_NONE)
            pair(differ, i, replaced_by(differ, i));
}

/* ---- deciding ---- */

static void create(struct differ *differ, uint32_t new)
{
    struct plan_item *item = &differ->diff->items[new];
    uint32_t old =
        differ->earlier[new] != TREE_NONE ? differ->earlier[new] : replaced_by(differ, new);
    *item = (struct plan_item){.origin = TREE_NONE, .basis = TREE_NONE, .described = true};
    if (old == TREE_NONE || differ->copies[old] == TREE_NONE ||
        differ->old->tree.entries[old].attr.size <= VFS_SMALL_MAX ||
        differ->new->tree.entries[new].attr.size <= VFS_SMALL_MAX)
        return;
    item->basis = differ->copies[old];
    differ->diff->bases[new] = old;
}

/* Decides what the listings can decide, and lists the pairs that must be read. */
static void decide_by_versions(struct differ *differ, struct entry_list *olds,
                               struct entry_list *news)
{
    const struct tree *tree = &differ->new->tree;
    uint32_t *users = tree_new_table(differ->theirs);
    for (uint32_t i = 0; i < tree->count; i++) {
        const struct tree_entry *new = &tree->entries[i];
        uint32_t earlier = differ->earlier[i];
        uint32_t origin = earlier == TREE_NONE ? TREE_NONE : differ->copies[earlier];
        if (new->primary != i)
            continue;
        if (origin == TREE_NONE || users[origin] != TREE_NONE ||
            new->attr.size != differ->theirs->entries[origin].attr.size) {
            create(differ, i);
            continue;
        }
        users[origin] = i;
        differ->diff->items[i] = (struct plan_item){
            .origin = origin,
            .basis = TREE_NONE,
            .described = i == TREE_TOP ||
                         !tree_attributes_equal(&new->attr, &differ->theirs->entries[origin].attr)};
        if (i != TREE_TOP && !op_equal(&new->identity.version,
                                       &differ->old->tree.entries[earlier].identity.version)) {
            entry_list_add(olds, earlier);
            entry_list_add(news, i);
        }
    }
    free(users);
}

static void decide_by_reading(struct differ *differ, const struct entry_list *olds,
                              const struct entry_list *news)
{
    struct inspector old_files = {.scanned = differ->old, .entries = olds};
    struct inspector new_files = {.scanned = differ->new, .entries = news};
    struct arena *arena = &differ->diff->arena;
    for (size_t i = 0; i < news->count; i++) {
        struct opened old = {differ->old, olds->items[i], inspector_next(&old_files)};
        struct opened new = {differ->new, news->items[i], inspector_next(&new_files)};
        struct plan_item *item = &differ->diff->items[new.entry];
        if (new.reply->file && !ranges_are_equal(new, old))
            create(differ, new.entry);
        item->xattrs = plan_xattrs_encode(arena, new.reply->xattrs, new.reply->count);
        item->described = item->described || old.reply->error < 0 ||
                          !slice_equal(item->xattrs, plan_xattrs_encode(arena, old.reply->xattrs,
                                                                        old.reply->count));
    }
    inspector_end(&old_files);
    inspector_end(&new_files);
}

void diff_compute(struct scanned_tree *old, struct scanned_tree *new, const struct tree *theirs,
                  struct diff *ret)
{
    struct entry_list olds = {0}, news = {0};
    *ret = (struct diff){.items = plan_items_unchanged(&new->tree),
                         .bases = tree_new_table(&new->tree)};
    struct differ differ = {.old = old,
                            .new = new,
                            .theirs = theirs,
                            .diff = ret,
                            .copies = tree_new_table(&old->tree),
                            .earlier = tree_new_table(&new->tree),
                            .later = tree_new_table(&old->tree)};
    find_copies(&differ);
    pair_all(&differ);
    decide_by_versions(&differ, &olds, &news);
    decide_by_reading(&differ, &olds, &news);
    describe_items(ret->items, new, &ret->arena);
    free(olds.items);
    free(news.items);
    free(differ.copies);
    free(differ.earlier);
    free(differ.later);
}

void diff_free(struct diff *diff)
{
    free(diff->items);
    free(diff->bases);
    arena_free(&diff->arena);
}
