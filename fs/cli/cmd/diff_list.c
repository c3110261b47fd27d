/* Matches the names of two trees; see diff_list.h.
 *
 * Each name gets at most one partner in the other tree, by the first of these rules that applies:
 *
 *   1  the same file in the same place    unchanged or changed
 *   2  the same file in another place     renamed
 *   3  the same kind in the same place    replaced, which counts as changed if the two differ
 *
 * A *place* is a name in a paired directory, so the entries of a renamed directory keep theirs. A
 * name without a partner was added or removed. */
#include "cli/cmd/diff_list.h"

#include "client/scan/file_comparison.h"
#include "client/scan/file_prefetch.h"
#include "fs/core/store/keys.h"
#include "rules/snapshot_retention.h"
#include "tree/tree_entry_matching.h"

#include <stdlib.h>

struct matcher {
    struct diff_side *old_side, *new_side;
    const struct tree *old, *new;
    /* New tree's entry -> the same file in the old tree; see pair_with_earlier(). */
    struct entry_map earlier;
    struct entry_map old_of_new, new_of_old; /* each name's matching name in the other tree */
    struct diff_list *list;
};

/* ---- the list ---- */

void diff_list_init(struct diff_list *list)
{
    *list = (struct diff_list){.removed.scratch = spill_space()};
    sorter_init(&list->lines, spill_space());
}

static char *path_of(const struct diff_side *side, uint32_t entry)
{
    return tree_path(&side->files.tree, entry, side->files.path);
}

/* A line's key is its path, a NUL and its kind. Its value is the struct, and `from` with a NUL. */
static void add_line(struct diff_list *list, struct diff_line line, const struct diff_side *side,
                     uint32_t entry)
{
    struct buf key = {0};
    char *path = path_of(side, entry);
    uint8_t kind = (uint8_t)line.kind;
    line.mode = tree_get(&side->files.tree, entry).attr.mode;
    buf_append(&key, path, strlen(path) + 1);
    buf_append(&key, &kind, sizeof kind);
    SORTER_ADD(&list->lines, buf_slice(&key), BYTES_OF(line),
               slice_of(line.from, line.from != NULL ? strlen(line.from) + 1 : 0));
    if (line.kind == DIFF_REMOVED)
        scratch_buf_add_text(&list->removed, slice_str(path));
    buf_free(&key);
    free(path);
}

bool diff_list_next(struct diff_list *list, struct diff_line *ret)
{
    struct sorter_record record;
    if (list->lines.state == SORTER_ADDING)
        sorter_seal(&list->lines);
    if (!sorter_next(&list->lines, &record))
        return false;
    struct slice from = sorter_value_take(record.value, ret, sizeof *ret);
    ret->path = (const char *)record.key.data;
    ret->from = from.size > 0 ? (const char *)from.data : NULL;
    if (ret->kind == DIFF_REMOVED && list->may_be_lost)
        ret->kind = DIFF_MISSING;
    return true;
}

void diff_list_free(struct diff_list *list)
{
    sorter_clear(&list->lines);
    scratch_buf_free(&list->removed);
}

/* ---- partners ---- */

/* Returns the old entry in the place of a new one, or TREE_NONE. */
static uint32_t old_in_place(const struct matcher *matcher, uint32_t new_id)
{
    if (new_id == TREE_TOP)
        return TREE_TOP;
    uint32_t directory = entry_map_get(&matcher->earlier, tree_get(matcher->new, new_id).parent);
    return tree_child(matcher->old, directory, tree_name_of(matcher->new, new_id).text);
}

static uint32_t old_primary_of(const struct matcher *matcher, uint32_t new_id)
{
    return entry_map_get(&matcher->earlier, tree_get(matcher->new, new_id).primary);
}

static void match(struct matcher *matcher, uint32_t old_id, uint32_t new_id)
{
    assert(!entry_map_has(&matcher->new_of_old, old_id) &&
           !entry_map_has(&matcher->old_of_new, new_id));
    entry_map_set(&matcher->new_of_old, old_id, new_id);
    entry_map_set(&matcher->old_of_new, new_id, old_id);
}

static void match_kept(struct matcher *matcher)
{
    for (uint32_t new_id = 1; new_id < matcher->new->count; new_id++) {
        uint32_t old_id = old_in_place(matcher, new_id);
        if (old_id != TREE_NONE &&
            tree_get(matcher->old, old_id).primary == old_primary_of(matcher, new_id))
            match(matcher, old_id, new_id);
    }
}

static void match_renamed(struct matcher *matcher)
{
    /* For each old primary, a list of its names that have no partner. */
    struct entry_map first = entry_map_new(spill_space()), next = entry_map_new(spill_space());
    for (uint32_t old_id = matcher->old->count - 1; old_id > TREE_TOP; old_id--) {
        if (entry_map_has(&matcher->new_of_old, old_id))
            continue;
        uint32_t primary = tree_get(matcher->old, old_id).primary;
        entry_map_set(&next, old_id, entry_map_get(&first, primary));
        entry_map_set(&first, primary, old_id);
    }
    for (uint32_t new_id = 1; new_id < matcher->new->count; new_id++) {
        if (entry_map_has(&matcher->old_of_new, new_id))
            continue;
        uint32_t primary = old_primary_of(matcher, new_id), old_id = entry_map_get(&first, primary);
        if (old_id == TREE_NONE)
            continue;
        match(matcher, old_id, new_id);
        entry_map_set(&first, primary, entry_map_get(&next, old_id));
    }
    entry_map_free(&first);
    entry_map_free(&next);
}

static void match_replaced(struct matcher *matcher)
{
    for (uint32_t new_id = 0; new_id < matcher->new->count; new_id++) {
        if (entry_map_has(&matcher->old_of_new, new_id))
            continue;
        uint32_t old_id = old_in_place(matcher, new_id);
        if (old_id != TREE_NONE && !entry_map_has(&matcher->new_of_old, old_id) &&
            tree_same_kind(tree_get(matcher->old, old_id).attr,
                           tree_get(matcher->new, new_id).attr))
            match(matcher, old_id, new_id);
    }
}

/* ---- lines ---- */

bool diff_side_may_omit(const struct diff_side *side, uint32_t directory)
{
    return side->exists && !side->is_complete && directory != TREE_NONE &&
           tree_get(&side->files.tree, directory).may_have_transient_files;
}

/* Lists the names of `side` that have no partner, except for files that `other` may have omitted.
 * A transient file may be in any directory of `other` that can have one. Any other file may have
 * been replaced by a transient one. */
static void list_unmatched(struct diff_list *list, enum diff_kind kind,
                           const struct diff_side *side, const struct entry_map *partners,
                           const struct diff_side *other)
{
    bool omits_any = false;
    for (uint32_t i = 0; i < other->files.tree.count && !omits_any; i++)
        omits_any = diff_side_may_omit(other, i);
    for (uint32_t i = 0; side->exists && i < side->files.tree.count; i++) {
        if (entry_map_has(partners, i))
            continue;
        struct tree_entry entry = tree_get(&side->files.tree, i);
        bool is_unknown = S_ISREG(entry.attr.mode) &&
                          ((omits_any && file_is_transient(entry.identity.file.sequence)) ||
                           diff_side_may_omit(other, entry_map_get(partners, entry.parent)));
        if (!is_unknown)
            add_line(list, (struct diff_line){.kind = kind}, side, i);
    }
}

static void list_partners(struct matcher *matcher, uint32_t old_id, uint32_t new_id,
                          struct findings found)
{
    struct tree_attributes before = tree_get(matcher->old, old_id).attr;
    struct tree_attributes after = tree_get(matcher->new, new_id).attr;
    char *from =
        old_id != old_in_place(matcher, new_id) ? path_of(matcher->old_side, old_id) : NULL;
    /* A directory's mtime follows its entries, and is stored with a delay. */
    struct diff_line line = {
        .kind = from != NULL ? DIFF_RENAMED : DIFF_CHANGED,
        .from = from,
        .differs = {[DIFF_CONTENTS] = found.contents_differ || before.rdev != after.rdev,
                    [DIFF_MODE] = before.mode != after.mode,
                    [DIFF_OWNER] = before.uid != after.uid,
                    [DIFF_GROUP] = before.gid != after.gid,
                    [DIFF_MTIME] = !S_ISDIR(after.mode) && before.mtime_ns != after.mtime_ns,
                    [DIFF_XATTRS] = found.xattrs_differ}};
    if (from != NULL || memchr(line.differs, true, sizeof line.differs) != NULL)
        add_line(matcher->list, line, matcher->new_side, new_id);
    free(from);
}

static bool is_same_version(const struct vfs_identity *a, const struct vfs_identity *b)
{
    return op_equal(&a->file, &b->file) && op_equal(&a->version, &b->version) &&
           !op_none(&a->version);
}

/* Lists the pairs of files that must be read, each once, however many names it has. Returns the
 * position in these lists for each new name. */
static struct entry_map select_unread(const struct matcher *matcher, struct entry_list *olds,
                                      struct entry_list *news)
{
    struct entry_map of_name = entry_map_new(spill_space()),
                     of_primary = entry_map_new(spill_space());
    for (uint32_t new_id = 0; new_id < matcher->new->count; new_id++) {
        uint32_t old_id = entry_map_get(&matcher->old_of_new, new_id);
        if (old_id == TREE_NONE)
            continue;
        struct tree_entry old = tree_get(matcher->old, old_id),
                          new = tree_get(matcher->new, new_id);
        if (is_same_version(&old.identity, &new.identity))
            continue;
        uint32_t position = entry_map_get(&of_primary, new.primary);
        if (position == TREE_NONE || entry_list_at(olds, position) != old.primary) {
            position = (uint32_t)entry_list_count(news);
            entry_map_set(&of_primary, new.primary, position);
            entry_list_add(olds, old.primary);
            entry_list_add(news, new_id);
        }
        entry_map_set(&of_name, new_id, position);
    }
    entry_map_free(&of_primary);
    return of_name;
}

/* Lists the names that have a partner. */
static void list_matched(struct matcher *matcher)
{
    static const struct findings equal;
    struct scratch_rows findings = SCRATCH_ROWS_OF(spill_space(), equal);
    struct entry_list olds = entry_list_new(spill_space()), news = entry_list_new(spill_space());
    struct entry_map positions = select_unread(matcher, &olds, &news);
    struct inspector old_files = {.scanned = &matcher->old_side->files, .entries = &olds};
    struct inspector new_files = {.scanned = &matcher->new_side->files, .entries = &news};
    while (inspector_has_more(&new_files)) {
        struct opened old = inspector_next(&old_files);
        struct findings found = findings_of(inspector_next(&new_files), old);
        scratch_rows_add(&findings, &found);
    }
    inspector_end(&old_files);
    inspector_end(&new_files);
    for (uint32_t new_id = 0; new_id < matcher->new->count; new_id++) {
        uint32_t old_id = entry_map_get(&matcher->old_of_new, new_id);
        struct findings found;
        scratch_rows_get(&findings, entry_map_get(&positions, new_id), &found);
        if (old_id != TREE_NONE)
            list_partners(matcher, old_id, new_id, found);
    }
    scratch_rows_free(&findings);
    entry_map_free(&positions);
    entry_list_free(&olds);
    entry_list_free(&news);
}

void diff_list_add(struct diff_side *old, struct diff_side *new, struct diff_list *list)
{
    struct matcher matcher = {.old_side = old,
                              .new_side = new,
                              .old = &old->files.tree,
                              .new = &new->files.tree,
                              .earlier =
                                  pair_with_earlier(&new->files.tree, &old->files.tree, NULL),
                              .old_of_new = entry_map_new(spill_space()),
                              .new_of_old = entry_map_new(spill_space()),
                              .list = list};
    if (old->exists && new->exists) {
        match_kept(&matcher);
        match_renamed(&matcher);
        match_replaced(&matcher);
        list_matched(&matcher);
    }
    list_unmatched(list, DIFF_REMOVED, old, &matcher.new_of_old, new);
    list_unmatched(list, DIFF_ADDED, new, &matcher.old_of_new, old);
    entry_map_free(&matcher.earlier);
    entry_map_free(&matcher.old_of_new);
    entry_map_free(&matcher.new_of_old);
}
