/* Compares two snapshots; see diff.h. */
#include "mirror/send/diff.h"

#include "mirror/bucket_io.h"
#include "mirror/describe.h"
#include "mirror/format/entry_ids.h"
#include "mirror/ranges.h"
#include "mirror/window.h"
#include "fs/core/store/keys.h"

#include <stdlib.h>

/* The state of an entry of the old tree. */
struct of_old {
    struct base_id copy;  /* the receiver's object that is a copy of it, or none */
    struct plan_id later; /* of a primary: the new primary that continues it, or none */
};

struct differ {
    struct scanned_tree *old_files, *new_files;
    struct old_tree old;
    struct plan_tree new;
    struct base_tree theirs;
    const uint32_t *kept; /* see send_kept_apply() */
    struct diff *diff;
    struct of_old *of_old;
    struct old_id *earlier; /* for each new entry: the inverse of `later` */
    bool *used;             /* for each entry of `theirs`: it is the origin of an item */
};

static struct of_old *of_old(const struct differ *differ, struct old_id entry)
{
    return &differ->of_old[old_row(differ->old, entry)];
}

static struct old_id *earlier_of(const struct differ *differ, struct plan_id entry)
{
    return &differ->earlier[plan_row(differ->new, entry)];
}

static struct plan_item *item_of(const struct differ *differ, struct plan_id object)
{
    assert(plan_is_primary(differ->new, object));
    return &differ->diff->items[object.at];
}

/* Accepts old_none(). */
static struct base_id copy_of(const struct differ *differ, struct old_id entry)
{
    return old_exists(entry) ? of_old(differ, entry)->copy : base_none();
}

/* A kept entry has no file in the new snapshot, unless it is a directory that replaces a lost one.
 */
static bool is_kept(const struct differ *differ, struct plan_id entry)
{
    return differ->kept != NULL && differ->kept[entry.at] != TREE_NONE;
}

/* ---- pairing ---- */

static void find_copies(struct differ *differ)
{
    *of_old(differ, old_top()) = (struct of_old){base_top(), plan_none()};
    for (struct old_id id = {1}; id.at < old_count(differ->old); id.at++) {
        const struct tree_entry *entry = old_entry(differ->old, id);
        struct base_id found = {id.at};
        if (differ->theirs.tree != differ->old.tree)
            found = base_child(differ->theirs, copy_of(differ, old_parent(differ->old, id)),
                               entry->name);
        *of_old(differ, id) = (struct of_old){base_none(), plan_none()};
        if (!base_exists(found) || !tree_same_kind(entry, base_entry(differ->theirs, found)))
            continue;
        const struct tree_attributes *copy = &base_entry(differ->theirs, found)->attr;
        if (S_ISDIR(copy->mode) ||
            (copy->size == entry->attr.size && copy->rdev == entry->attr.rdev &&
             copy->mtime_ns == entry->attr.mtime_ns))
            of_old(differ, id)->copy = base_primary(differ->theirs, found);
    }
}

static void pair(struct differ *differ, struct plan_id new, struct old_id old)
{
    assert(plan_is_primary(differ->new, new) && !old_exists(*earlier_of(differ, new)));
    if (!old_exists(old) || plan_exists(of_old(differ, old)->later))
        return;
    assert(old_is_primary(differ->old, old));
    *earlier_of(differ, new) = old;
    of_old(differ, old)->later = new;
}

/* Returns the old entry of the same kind that had the name of a new one, or old_none(). */
static struct old_id replaced_by(const struct differ *differ, struct plan_id new)
{
    const struct tree_entry *entry = plan_entry(differ->new, new);
    struct old_id directory = *earlier_of(differ, plan_parent(differ->new, new));
    struct old_id found = old_child(differ->old, directory, entry->name);
    return old_exists(found) && tree_same_kind(entry, old_entry(differ->old, found)) ? found
                                                                                     : old_none();
}

static void pair_all(struct differ *differ)
{
    struct plan_tree new = differ->new;
    struct map index = {0};
    for (struct plan_id id = plan_top(); id.at < plan_count(new); id.at++)
        *earlier_of(differ, id) = old_none();
    pair(differ, plan_top(), old_top());
    for (struct plan_id id = {1}; id.at < plan_count(new); id.at++) {
        if (!plan_is_primary(new, id) || is_kept(differ, id))
            continue;
        struct old_id directory = *earlier_of(differ, plan_parent(new, id));
        struct old_id same_file = {
            tree_find_file(differ->old.tree, &index, directory.at, plan_entry(new, id))};
        pair(differ, id, same_file);
    }
    map_free(&index);
    /* A directory that was removed and made again continues, so that its files find a basis. A
     * bucket does not continue as a plain directory, whose copy would keep its versions forever. */
    for (struct plan_id id = {1}; id.at < plan_count(new); id.at++) {
        if (!plan_is_directory(new, id) || is_kept(differ, id) ||
            old_exists(*earlier_of(differ, id)))
            continue;
        struct old_id old = replaced_by(differ, id);
        if (old_exists(old) &&
            (!tree_is_bucket(differ->old.tree, old.at) || tree_is_bucket(new.tree, id.at)))
            pair(differ, id, old);
    }
}

uint32_t *diff_pair(const struct tree *old, const struct tree *new)
{
    struct differ differ = {.old = {old},
                            .new = {new},
                            .theirs = {old},
                            .of_old = base_alloc(old->count * sizeof(struct of_old)),
                            .earlier = base_alloc(new->count * sizeof(struct old_id))};
    uint32_t *earlier = tree_new_table(new);
    find_copies(&differ);
    pair_all(&differ);
    for (uint32_t i = 0; i < new->count; i++)
        earlier[i] = differ.earlier[i].at;
    free(differ.of_old);
    free(differ.earlier);
    return earlier;
}

/* ---- reading ---- */

static bool contents_differ(struct opened new, struct opened old, struct arena *arena)
{
    if (new.reply->file)
        return !ranges_are_equal(new, old);
    /* A symbolic link keeps its target for life. */
    if (!S_ISLNK(new.reply->attr.st_mode) ||
        op_equal(&new.scanned->tree.entries[new.entry].identity.file,
                 &old.scanned->tree.entries[old.entry].identity.file))
        return false;
    struct slice target = describe_target(new.scanned, new.entry, new.reply, arena);
    return !slice_equal(target, describe_target(old.scanned, old.entry, old.reply, arena));
}

struct diff_finding *diff_read_pairs(struct scanned_tree *old_files, const struct entry_list *olds,
                                     struct scanned_tree *new_files, const struct entry_list *news,
                                     struct arena *arena)
{
    struct inspector old_inspector = {.scanned = old_files, .entries = olds};
    struct inspector new_inspector = {.scanned = new_files, .entries = news};
    struct diff_finding *findings = base_alloc((news->count + 1) * sizeof *findings);
    for (size_t i = 0; i < news->count; i++) {
        struct opened old = {old_files, olds->items[i], inspector_next(&old_inspector)};
        struct opened new = {new_files, news->items[i], inspector_next(&new_inspector)};
        struct diff_finding *found = &findings[i];
        found->contents_differ = contents_differ(new, old, arena);
        found->xattrs = plan_xattrs_encode(arena, new.reply->xattrs, new.reply->count);
        found->xattrs_differ =
            old.reply->error < 0 ||
            !slice_equal(found->xattrs,
                         plan_xattrs_encode(arena, old.reply->xattrs, old.reply->count));
    }
    inspector_end(&old_inspector);
    inspector_end(&new_inspector);
    return findings;
}

/* ---- deciding ---- */

static void create(struct differ *differ, struct plan_id new)
{
    assert(!plan_same(new, plan_top()));
    struct plan_item *item = item_of(differ, new);
    struct old_id old = *earlier_of(differ, new);
    if (!old_exists(old))
        old = replaced_by(differ, new);
    *item = (struct plan_item){.origin = TREE_NONE, .basis = TREE_NONE, .described = true};
    if (!base_exists(copy_of(differ, old)) ||
        old_entry(differ->old, old)->attr.size <= VFS_SMALL_MAX ||
        plan_entry(differ->new, new)->attr.size <= VFS_SMALL_MAX)
        return;
    item->basis = copy_of(differ, old).at;
    differ->diff->bases[new.at] = old.at;
}

/* This comes first, so that no other item takes the origin of a kept one. */
static void decide_kept(struct differ *differ)
{
    for (struct plan_id id = plan_top(); id.at < plan_count(differ->new); id.at++) {
        if (!is_kept(differ, id) || !plan_is_primary(differ->new, id))
            continue;
        differ->used[differ->kept[id.at]] = true;
        *item_of(differ, id) =
            (struct plan_item){.origin = differ->kept[id.at],
                               .basis = TREE_NONE,
                               .described = plan_entry(differ->new, id)->node != NULL};
    }
}

/* Decides what the listings can decide, and lists the pairs that must be read. */
static void decide_by_versions(struct differ *differ, struct entry_list *olds,
                               struct entry_list *news)
{
    for (struct plan_id id = plan_top(); id.at < plan_count(differ->new); id.at++) {
        const struct tree_entry *new = plan_entry(differ->new, id);
        struct old_id earlier = *earlier_of(differ, id);
        struct base_id origin = copy_of(differ, earlier);
        bool is_top = plan_same(id, plan_top());
        if (!plan_is_primary(differ->new, id) || is_kept(differ, id))
            continue;
        if (!base_exists(origin) || differ->used[base_row(differ->theirs, origin)] ||
            new->attr.size != base_entry(differ->theirs, origin)->attr.size) {
            create(differ, id);
            continue;
        }
        assert(base_is_primary(differ->theirs, origin));
        differ->used[origin.at] = true;
        *item_of(differ, id) = (struct plan_item){
            .origin = origin.at,
            .basis = TREE_NONE,
            .described = is_top || !tree_attributes_equal(
                                       &new->attr, &base_entry(differ->theirs, origin)->attr)};
        if (!is_top &&
            !op_equal(&new->identity.version, &old_entry(differ->old, earlier)->identity.version)) {
            entry_list_add(olds, earlier.at);
            entry_list_add(news, id.at);
        }
    }
}

static void decide_by_reading(struct differ *differ, const struct entry_list *olds,
                              const struct entry_list *news)
{
    struct diff_finding *findings =
        diff_read_pairs(differ->old_files, olds, differ->new_files, news, &differ->diff->arena);
    for (size_t i = 0; i < news->count; i++) {
        struct plan_id id = {news->items[i]};
        struct plan_item *item = item_of(differ, id);
        assert(earlier_of(differ, id)->at == olds->items[i]);
        if (findings[i].contents_differ)
            create(differ, id);
        item->xattrs = findings[i].xattrs;
        item->described = item->described || findings[i].xattrs_differ;
    }
    free(findings);
}

void diff_compute(struct scanned_tree *old, struct scanned_tree *new, const struct tree *theirs,
                  const uint32_t *kept, struct diff *ret)
{
    struct entry_list olds = {0}, news = {0};
    *ret = (struct diff){.items = plan_items_unchanged(&new->tree),
                         .bases = tree_new_table(&new->tree)};
    struct differ differ = {.old_files = old,
                            .new_files = new,
                            .old = {&old->tree},
                            .new = {&new->tree},
                            .theirs = {theirs},
                            .kept = kept,
                            .diff = ret,
                            .of_old = base_alloc(old->tree.count * sizeof(struct of_old)),
                            .earlier = base_alloc(new->tree.count * sizeof(struct old_id)),
                            .used = base_alloc(theirs->count * sizeof(bool))};
    find_copies(&differ);
    pair_all(&differ);
    decide_kept(&differ);
    decide_by_versions(&differ, &olds, &news);
    decide_by_reading(&differ, &olds, &news);
    describe_items(ret->items, new, &ret->arena);
    free(olds.items);
    free(news.items);
    free(differ.of_old);
    free(differ.earlier);
    free(differ.used);
}

void diff_free(struct diff *diff)
{
    free(diff->items);
    free(diff->bases);
    arena_free(&diff->arena);
}
