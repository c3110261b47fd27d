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

#include "mirror/send/diff.h"
#include "fs/core/store/keys.h"
#include "rules/retention.h"

#include <stdlib.h>

struct matcher {
    struct diff_side *old_side, *new_side;
    const struct tree *old, *new;
    uint32_t *earlier;                 /* see diff_pair() */
    uint32_t *old_of_new, *new_of_old; /* the partners, or TREE_NONE */
    struct diff_list *list;
};

/* ---- partners ---- */

/* Returns the old entry in the place of a new one, or TREE_NONE. */
static uint32_t old_in_place(const struct matcher *matcher, uint32_t new_id)
{
    const struct tree_entry *entry = &matcher->new->entries[new_id];
    return new_id == TREE_TOP
               ? TREE_TOP
               : tree_child(matcher->old, matcher->earlier[entry->parent], entry->name);
}

static uint32_t old_primary_of(const struct matcher *matcher, uint32_t new_id)
{
    return matcher->earlier[matcher->new->entries[new_id].primary];
}

static void match(struct matcher *matcher, uint32_t old_id, uint32_t new_id)
{
    assert(matcher->new_of_old[old_id] == TREE_NONE && matcher->old_of_new[new_id] == TREE_NONE);
    matcher->new_of_old[old_id] = new_id;
    matcher->old_of_new[new_id] = old_id;
}

static void match_kept(struct matcher *matcher)
{
    for (uint32_t new_id = 1; new_id < matcher->new->count; new_id++) {
        uint32_t old_id = old_in_place(matcher, new_id);
        if (old_id != TREE_NONE &&
            matcher->old->entries[old_id].primary == old_primary_of(matcher, new_id))
            match(matcher, old_id, new_id);
    }
}

static void match_renamed(struct matcher *matcher)
{
    /* For each old primary, a list of its names that have no partner. */
    uint32_t *first = tree_new_table(matcher->old);
    uint32_t *next = tree_new_table(matcher->old);
    for (uint32_t old_id = matcher->old->count - 1; old_id > TREE_TOP; old_id--) {
        if (matcher->new_of_old[old_id] != TREE_NONE)
            continue;
        uint32_t primary = matcher->old->entries[old_id].primary;
        next[old_id] = first[primary];
        first[primary] = old_id;
    }
    for (uint32_t new_id = 1; new_id < matcher->new->count; new_id++) {
        uint32_t primary = old_primary_of(matcher, new_id);
        if (matcher->old_of_new[new_id] != TREE_NONE || primary == TREE_NONE ||
            first[primary] == TREE_NONE)
            continue;
        match(matcher, first[primary], new_id);
        first[primary] = next[first[primary]];
    }
    free(first);
    free(next);
}

static void match_replaced(struct matcher *matcher)
{
    for (uint32_t new_id = 0; new_id < matcher->new->count; new_id++) {
        uint32_t old_id = old_in_place(matcher, new_id);
        if (matcher->old_of_new[new_id] == TREE_NONE && old_id != TREE_NONE &&
            matcher->new_of_old[old_id] == TREE_NONE &&
            tree_same_kind(&matcher->old->entries[old_id], &matcher->new->entries[new_id]))
            match(matcher, old_id, new_id);
    }
}

/* ---- lines ---- */

static char *path_of(const struct diff_side *side, uint32_t entry)
{
    return tree_path(&side->files.tree, entry, side->files.path);
}

static void add_line(struct diff_list *list, struct diff_line line, const struct diff_side *side,
                     uint32_t entry)
{
    if (list->count == list->capacity) {
        list->capacity = max_size(64, 2 * list->capacity);
        list->lines = base_realloc(list->lines, list->capacity * sizeof *list->lines);
    }
    line.path = path_of(side, entry);
    line.mode = side->files.tree.entries[entry].attr.mode;
    list->lines[list->count++] = line;
}

bool diff_side_may_omit(const struct diff_side *side, uint32_t directory)
{
    const struct tree *tree = &side->files.tree;
    return side->exists && !side->is_complete && directory != TREE_NONE &&
           tree_is_directory(tree, directory) &&
           vfs_may_have_transient_files(tree->entries[directory].node);
}

/* Lists the names of `side` that have no partner, except for files that `other` may have omitted.
 * A transient file may be in any directory of `other` that can have one. Any other file may have
 * been replaced by a transient one. */
static void list_unmatched(struct diff_list *list, enum diff_kind kind,
                           const struct diff_side *side, const uint32_t *partners,
                           const struct diff_side *other)
{
    bool omits_any = false;
    for (uint32_t i = 0; i < other->files.tree.count && !omits_any; i++)
        omits_any = diff_side_may_omit(other, i);
    for (uint32_t i = 0; side->exists && i < side->files.tree.count; i++) {
        const struct tree_entry *entry = &side->files.tree.entries[i];
        bool is_unknown = S_ISREG(entry->attr.mode) &&
                          ((omits_any && file_is_transient(entry->identity.file.sequence)) ||
                           diff_side_may_omit(other, partners[entry->parent]));
        if (partners[i] == TREE_NONE && !is_unknown)
            add_line(list, (struct diff_line){.kind = kind}, side, i);
    }
}

static void list_partners(struct matcher *matcher, uint32_t new_id, struct diff_finding found)
{
    uint32_t old_id = matcher->old_of_new[new_id];
    const struct tree_attributes *before = &matcher->old->entries[old_id].attr;
    const struct tree_attributes *after = &matcher->new->entries[new_id].attr;
    /* A directory's mtime follows its entries, and is stored with a delay. */
    struct diff_line line = {
        .kind = DIFF_CHANGED,
        .differs = {[DIFF_CONTENTS] = found.contents_differ || before->rdev != after->rdev,
                    [DIFF_MODE] = before->mode != after->mode,
                    [DIFF_OWNER] = before->uid != after->uid,
                    [DIFF_GROUP] = before->gid != after->gid,
                    [DIFF_MTIME] = !S_ISDIR(after->mode) && before->mtime_ns != after->mtime_ns,
                    [DIFF_XATTRS] = found.xattrs_differ}};
    if (old_id != old_in_place(matcher, new_id)) {
        line.kind = DIFF_RENAMED;
        line.from = path_of(matcher->old_side, old_id);
    }
    if (line.kind == DIFF_RENAMED || memchr(line.differs, true, sizeof line.differs) != NULL)
        add_line(matcher->list, line, matcher->new_side, new_id);
}

static bool is_same_version(const struct vfs_identity *a, const struct vfs_identity *b)
{
    return op_equal(&a->file, &b->file) && op_equal(&a->version, &b->version) &&
           !op_none(&a->version);
}

/* Lists the names that have a partner. Reads a pair of files once, however many names it has. */
static void list_matched(struct matcher *matcher)
{
    const struct tree_entry *old_entries = matcher->old->entries;
    const struct tree_entry *new_entries = matcher->new->entries;
    struct entry_list olds = {0};
    struct entry_list news = {0};
    struct arena arena = {0};
    uint32_t *row_of_name = tree_new_table(matcher->new); /* in `olds` and `news` */
    uint32_t *row_of_primary = tree_new_table(matcher->new);
    for (uint32_t new_id = 0; new_id < matcher->new->count; new_id++) {
        uint32_t old_id = matcher->old_of_new[new_id];
        if (old_id == TREE_NONE ||
            is_same_version(&old_entries[old_id].identity, &new_entries[new_id].identity))
            continue;
        uint32_t *row = &row_of_primary[new_entries[new_id].primary];
        if (*row == TREE_NONE || olds.items[*row] != old_entries[old_id].primary) {
            *row = (uint32_t)news.count;
            entry_list_add(&olds, old_entries[old_id].primary);
            entry_list_add(&news, new_id);
        }
        row_of_name[new_id] = *row;
    }
    struct diff_finding *findings =
        diff_read_pairs(&matcher->old_side->files, &olds, &matcher->new_side->files, &news, &arena);
    for (uint32_t new_id = 0; new_id < matcher->new->count; new_id++) {
        uint32_t row = row_of_name[new_id];
        if (matcher->old_of_new[new_id] != TREE_NONE)
            list_partners(matcher, new_id,
                          row == TREE_NONE ? (struct diff_finding){0} : findings[row]);
    }
    free(findings);
    free(row_of_name);
    free(row_of_primary);
    free(olds.items);
    free(news.items);
    arena_free(&arena);
}

static int compare_lines(const void *left, const void *right)
{
    const struct diff_line *a = left;
    const struct diff_line *b = right;
    int order = strcmp(a->path, b->path);
    return order != 0 ? order : (int)a->kind - (int)b->kind;
}

void diff_list_add(struct diff_side *old, struct diff_side *new, struct diff_list *list)
{
    struct matcher matcher = {.old_side = old,
                              .new_side = new,
                              .old = &old->files.tree,
                              .new = &new->files.tree,
                              .earlier = diff_pair(&old->files.tree, &new->files.tree),
                              .old_of_new = tree_new_table(&new->files.tree),
                              .new_of_old = tree_new_table(&old->files.tree),
                              .list = list};
    if (old->exists && new->exists) {
        match_kept(&matcher);
        match_renamed(&matcher);
        match_replaced(&matcher);
        list_matched(&matcher);
    }
    list_unmatched(list, DIFF_REMOVED, old, matcher.new_of_old, new);
    list_unmatched(list, DIFF_ADDED, new, matcher.old_of_new, old);
    if (list->count > 0)
        qsort(list->lines, list->count, sizeof *list->lines, compare_lines);
    free(matcher.earlier);
    free(matcher.old_of_new);
    free(matcher.new_of_old);
}

void diff_list_free(struct diff_list *list)
{
    for (size_t i = 0; i < list->count; i++) {
        free(list->lines[i].path);
        free(list->lines[i].from);
    }
    free(list->lines);
}
