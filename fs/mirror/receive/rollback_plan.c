/* Plans the return to the last cut; see rollback_plan.h. */
#include "mirror/receive/rollback_plan.h"

#include "base/external_sorter.h"
#include "mirror/plan_metadata.h"
#include "mirror/receive/lost_file_check.h"

#include <stdlib.h>

struct repairer {
    const struct comparison *comparison;
    struct scanned_tree *base;
    const struct tree *live;
    /* Plan items, indexed by the entries of `base` and of `live`. */
    struct plan_items of_base, of_live;
    struct entry_map lost;        /* each lost file of `base` (its first hard link) -> itself */
    struct entry_map substitutes; /* a lost file of `base` -> the live file that replaces it */
    /* The live files that take the place of files that the base does not list, because they are
     * corrupt. The key is the parent in the base and the name, so they are sorted as in a tree. */
    struct sorter additions;
};

static struct slice place_key(uint32_t parent, const char *name, struct buf *room)
{
    uint8_t number[sizeof(uint64_t)];
    room->size = 0;
    buf_append(room, sorter_key_of_u64(number, parent).data, sizeof number);
    buf_append(room, name, strlen(name));
    return buf_slice(room);
}

/* Lets a promotion keep the live file at the path of a lost one, unless that is another object.
 * Returns its primary, or TREE_NONE. */
static uint32_t take_substitute(struct repairer *repairer, const char *below)
{
    const struct run *run = run_of(repairer->base);
    uint32_t found = tree_lookup(repairer->live, below);
    if (!run->options->promote || found == TREE_NONE ||
        !S_ISREG(tree_get(repairer->live, found).attr.mode) ||
        plan_exists(comparison_object(repairer->comparison, (struct found_id){found})))
        return TREE_NONE;
    found = tree_get(repairer->live, found).primary;
    if (plan_items_get(&repairer->of_live, found).described)
        return TREE_NONE;
    plan_items_set(&repairer->of_live, found,
                   (struct plan_item){.origin = TREE_NONE, .basis = TREE_NONE, .described = true});
    char *path = path_join(run->directory, below);
    report_path(path, "the last cut's version is lost on the receiver, so the file that has "
                      "replaced it is kept");
    free(path);
    return found;
}

static void give_up_file(struct repairer *repairer, uint32_t entry)
{
    char *path = tree_path(&repairer->base->tree, entry, "");
    entry_map_set(&repairer->lost, entry, entry);
    plan_items_set(&repairer->of_base, entry,
                   (struct plan_item){.origin = TREE_NONE, .basis = TREE_NONE});
    entry_map_set(&repairer->substitutes, entry, take_substitute(repairer, path));
    if (!entry_map_has(&repairer->substitutes, entry))
        lost_report(repairer->base, entry);
    free(path);
}

static void find_additions(struct repairer *repairer)
{
    struct buf room = {0}, key = {0};
    uint64_t at = 0;
    for (const char *path;
         (path = scratch_buf_next_text(&repairer->base->corrupt_paths, &at, &room)) != NULL;) {
        uint32_t file = take_substitute(repairer, path);
        if (file == TREE_NONE)
            continue;
        char *parent = base_string(path_parent(path));
        const char *name = path + strlen(parent) + (*parent != '\0');
        SORTER_ADD(&repairer->additions,
                   place_key(tree_lookup(&repairer->base->tree, parent), name, &key),
                   BYTES_OF(file));
        free(parent);
    }
    sorter_seal(&repairer->additions);
    buf_free(&room);
    buf_free(&key);
}

/* Works out which objects of the cut the directory lacks, or has with other attributes. */
static void decide(struct repairer *repairer)
{
    const struct tree *tree = &repairer->base->tree;
    struct entry_list restored = entry_list_new(spill_space()),
                      lost = entry_list_new(spill_space());
    for (uint32_t i = 0; i < tree->count; i++) {
        struct tree_entry entry = tree_get(tree, i);
        if (entry.primary != i)
            continue;
        /* The comparison was for a plan that changes nothing, so every object has a successor. */
        struct plan_id object =
            plan_successor(&repairer->comparison->goal->plan, (struct base_id){i});
        bool is_gone = !found_exists(comparison_instance(repairer->comparison, object));
        bool is_altered = comparison_of_plan(repairer->comparison, object).altered;
        bool is_copied = is_gone && S_ISREG(entry.attr.mode);
        plan_items_set(&repairer->of_base, i,
                       (struct plan_item){.origin = is_gone ? TREE_NONE : i,
                                          .basis = is_copied ? i : TREE_NONE,
                                          .described = is_gone || is_altered});
        if (is_copied)
            entry_list_add(&restored, i);
    }
    lost_select(repairer->base, &restored, &lost);
    for (size_t i = 0; i < entry_list_count(&lost); i++)
        give_up_file(repairer, entry_list_at(&lost, i));
    entry_list_free(&restored);
    entry_list_free(&lost);
}

/* ---- the repaired tree ---- */

struct repaired {
    struct tree tree;
    struct plan_items items;
    struct entry_map numbers; /* an entry of the last received snapshot -> its index in `tree` */
};

/* Adds a name for the live file `file`. `parent` is a directory of the base. */
static uint32_t add_live(const struct repairer *repairer, struct repaired *to, uint32_t parent,
                         struct slice name, uint32_t file)
{
    const struct tree_entry like = {.attr = tree_get(repairer->live, file).attr};
    uint32_t number = tree_add(&to->tree, entry_map_get(&to->numbers, parent), name, &like);
    plan_items_copy(&to->items, number, &repairer->of_live, file);
    return number;
}

/* Adds the additions that precede the name `name` of the base's directory `parent`. */
static void add_additions(struct repairer *repairer, struct repaired *to, uint32_t parent,
                          const char *name)
{
    struct buf key = {0};
    struct sorter_record addition;
    while (sorter_peek(&repairer->additions, &addition) &&
           slice_compare(addition.key, place_key(parent, name, &key)) < 0) {
        uint32_t file;
        sorter_value_take(addition.value, &file, sizeof file);
        add_live(
            repairer, to, (uint32_t)sorter_key_to_u64(addition.key.data),
            slice_of(addition.key.data + sizeof(uint64_t), addition.key.size - sizeof(uint64_t)),
            file);
        sorter_pop(&repairer->additions);
    }
    buf_free(&key);
}

static void add_entry_of_base(struct repairer *repairer, struct repaired *to, uint32_t in_base)
{
    struct tree_entry entry = tree_get(&repairer->base->tree, in_base);
    struct tree_name name = tree_name_of(&repairer->base->tree, in_base);
    uint32_t number, substitute = entry_map_get(&repairer->substitutes, entry.primary);
    add_additions(repairer, to, entry.parent, name.text);
    if (substitute != TREE_NONE) {
        number = add_live(repairer, to, entry.parent, slice_str(name.text), substitute);
    } else if (!entry_map_has(&repairer->lost, entry.primary)) {
        number = tree_add(&to->tree, entry_map_get(&to->numbers, entry.parent),
                          slice_str(name.text), &entry);
        plan_items_copy(&to->items, number, &repairer->of_base, in_base);
    } else {
        return;
    }
    entry_map_set(&to->numbers, in_base, number);
    tree_set_primary(&to->tree, number, entry_map_get(&to->numbers, entry.primary));
}

static void encode(struct repairer *repairer, struct scratch_buf *out)
{
    const struct tree *base = &repairer->base->tree;
    struct repaired repaired = {.items = plan_items_new(spill_space()),
                                .numbers = entry_map_new(spill_space())};
    tree_init(&repaired.tree, spill_space());
    tree_set_attributes(&repaired.tree, TREE_TOP, tree_get(base, TREE_TOP).attr);
    plan_items_copy(&repaired.items, TREE_TOP, &repairer->of_base, TREE_TOP);
    entry_map_set(&repaired.numbers, TREE_TOP, TREE_TOP);
    for (uint32_t i = 1; i < base->count; i++)
        add_entry_of_base(repairer, &repaired, i);
    add_additions(repairer, &repaired, TREE_NONE, "");
    plan_encode(base, &repaired.tree, &repaired.items, out);
    tree_free(&repaired.tree);
    plan_items_free(&repaired.items);
    entry_map_free(&repaired.numbers);
}

void repairs_encode(const struct comparison *comparison, struct scratch_buf *out)
{
    struct repairer repairer = {.comparison = comparison,
                                .base = comparison->goal->base,
                                .live = &comparison->found->tree,
                                .of_base = plan_items_new(spill_space()),
                                .of_live = plan_items_new(spill_space()),
                                .lost = entry_map_new(spill_space()),
                                .substitutes = entry_map_new(spill_space())};
    sorter_init(&repairer.additions, spill_space());
    decide(&repairer);
    find_additions(&repairer);
    describe_items(&repairer.of_base, repairer.base);
    describe_items(&repairer.of_live, comparison->found);
    encode(&repairer, out);
    plan_items_free(&repairer.of_base);
    plan_items_free(&repairer.of_live);
    entry_map_free(&repairer.lost);
    entry_map_free(&repairer.substitutes);
    sorter_clear(&repairer.additions);
}
