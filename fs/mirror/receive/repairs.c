/* Plans the return to the last cut; see repairs.h. */
#include "mirror/receive/repairs.h"

#include "mirror/describe.h"
#include "mirror/receive/lost.h"

#include <stdlib.h>

/* A live file that takes the place of one that the base does not list, because it is corrupt. */
struct addition {
    uint32_t parent; /* in the base */
    const char *name;
    uint32_t file; /* a live primary */
};

struct repairer {
    const struct comparison *comparison;
    struct scanned_tree *base;
    struct plan_item *of_base, *of_live; /* by the entries of these two trees */
    /* For each primary of the base: */
    bool *lost;
    uint32_t *substitutes; /* the live primary that takes the place of a lost one, or TREE_NONE */
    struct addition *additions; /* sorted as in a tree */
    size_t addition_count;
};

/* Lets a promotion keep the live file at the path of a lost one, unless that is another object.
 * Returns its primary, or TREE_NONE. */
static uint32_t take_substitute(struct repairer *repairer, const char *below)
{
    const struct run *run = repairer->base->run;
    const struct tree *live = &repairer->comparison->found->tree;
    uint32_t found = tree_lookup(live, below);
    if (!run->options->promote || found == TREE_NONE || !S_ISREG(live->entries[found].attr.mode) ||
        plan_exists(comparison_object(repairer->comparison, (struct found_id){found})))
        return TREE_NONE;
    found = live->entries[found].primary;
    if (repairer->of_live[found].described)
        return TREE_NONE;
    repairer->of_live[found] =
        (struct plan_item){.origin = TREE_NONE, .basis = TREE_NONE, .described = true};
    char *path = path_join(run->directory, below);
    report_path(path, "the last cut's version is lost on the receiver, so the file that has "
                      "replaced it is kept");
    free(path);
    return found;
}

static void give_up_file(struct repairer *repairer, uint32_t entry)
{
    char *path = tree_path(&repairer->base->tree, entry, "");
    repairer->lost[entry] = true;
    repairer->of_base[entry].described = false;
    repairer->substitutes[entry] = take_substitute(repairer, path);
    if (repairer->substitutes[entry] == TREE_NONE)
        lost_report(repairer->base, entry);
    free(path);
}

static int compare_additions(const void *left, const void *right)
{
    const struct addition *a = left, *b = right;
    return a->parent == b->parent ? strcmp(a->name, b->name) : a->parent < b->parent ? -1 : 1;
}

static void find_additions(struct repairer *repairer)
{
    const struct tree *live = &repairer->comparison->found->tree;
    const struct map *corrupt = &repairer->base->corrupt;
    char **paths = paths_sorted(corrupt);
    repairer->additions = base_alloc((corrupt->count + 1) * sizeof *repairer->additions);
    for (char **path = paths; *path != NULL; path++) {
        uint32_t file = take_substitute(repairer, *path);
        if (file == TREE_NONE)
            continue;
        char *parent = base_string(path_parent(*path));
        repairer->additions[repairer->addition_count++] =
            (struct addition){tree_lookup(&repairer->base->tree, parent),
                              live->entries[tree_lookup(live, *path)].name, file};
        free(parent);
    }
    qsort(repairer->additions, repairer->addition_count, sizeof *repairer->additions,
          compare_additions);
    paths_free(paths);
}

/* Works out which objects of the cut the directory lacks, or has with other attributes. */
static void decide(struct repairer *repairer)
{
    const struct tree *tree = &repairer->base->tree;
    struct entry_list restored = {0}, lost = {0};
    for (uint32_t i = 0; i < tree->count; i++) {
        if (tree->entries[i].primary != i)
            continue;
        /* The comparison was for a plan that changes nothing, so every object has a successor. */
        struct plan_id object =
            plan_successor(&repairer->comparison->goal->plan, (struct base_id){i});
        bool is_gone = !found_exists(comparison_instance(repairer->comparison, object));
        bool is_altered = comparison_of_plan(repairer->comparison, object)->altered;
        bool is_copied = is_gone && S_ISREG(tree->entries[i].attr.mode);
        repairer->of_base[i] = (struct plan_item){.origin = is_gone ? TREE_NONE : i,
                                                  .basis = is_copied ? i : TREE_NONE,
                                                  .described = is_gone || is_altered};
        if (is_copied)
            entry_list_add(&restored, i);
    }
    lost_select(repairer->base, &restored, &lost);
    for (size_t i = 0; i < lost.count; i++)
        give_up_file(repairer, lost.items[i]);
    free(restored.items);
    free(lost.items);
}

/* Returns true if an addition precedes this entry of the base, which may be the end of the base. */
static bool precedes(const struct addition *addition, const struct tree *base, uint32_t entry)
{
    if (entry == base->count)
        return true;
    struct addition other = {.parent = base->entries[entry].parent,
                             .name = base->entries[entry].name};
    return compare_additions(addition, &other) < 0;
}

static void encode(const struct repairer *repairer, struct buf *out)
{
    const struct tree *base = &repairer->base->tree, *live = &repairer->comparison->found->tree;
    const struct addition *added = repairer->additions, *end = added + repairer->addition_count;
    struct plan_item *items = base_alloc((base->count + repairer->addition_count) * sizeof *items);
    uint32_t *numbers = tree_new_table(base); /* in `tree` */
    struct tree tree;
    tree_init(&tree);
    tree.entries[TREE_TOP].attr = base->entries[TREE_TOP].attr;
    items[TREE_TOP] = repairer->of_base[TREE_TOP];
    numbers[TREE_TOP] = TREE_TOP;
    for (uint32_t i = 1;; i++) {
        for (; added < end && precedes(added, base, i); added++)
            items[tree_add(&tree, numbers[added->parent], slice_str(added->name),
                           live->entries[added->file].attr)] = repairer->of_live[added->file];
        if (i == base->count)
            break;
        const struct tree_entry *entry = &base->entries[i];
        uint32_t substitute = repairer->substitutes[entry->primary];
        bool is_lost = repairer->lost[entry->primary];
        if (is_lost && substitute == TREE_NONE)
            continue;
        numbers[i] = tree_add(&tree, numbers[entry->parent], slice_str(entry->name),
                              is_lost ? live->entries[substitute].attr : entry->attr);
        tree.entries[numbers[i]].primary = numbers[entry->primary];
        items[numbers[i]] = is_lost ? repairer->of_live[substitute] : repairer->of_base[i];
    }
    plan_encode(base, &tree, items, out);
    tree_free(&tree);
    free(numbers);
    free(items);
}

void repairs_encode(const struct comparison *comparison, struct buf *out)
{
    struct scanned_tree *base = comparison->goal->base;
    struct arena arena = {0};
    struct repairer repairer = {.comparison = comparison,
                                .base = base,
                                .of_base = plan_items_unchanged(&base->tree),
                                .of_live = plan_items_unchanged(&comparison->found->tree),
                                .lost = base_alloc(base->tree.count * sizeof(bool)),
                                .substitutes = tree_new_table(&base->tree)};
    decide(&repairer);
    find_additions(&repairer);
    describe_items(repairer.of_base, base, &arena);
    describe_items(repairer.of_live, comparison->found, &arena);
    encode(&repairer, out);
    arena_free(&arena);
    free(repairer.of_base);
    free(repairer.of_live);
    free(repairer.lost);
    free(repairer.additions);
    free(repairer.substitutes);
}
