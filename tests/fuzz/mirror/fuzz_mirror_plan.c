/* A mirror's plans: whatever decodes is a tree of plain names that refers only to the base. The
 * examples have the right digest, but some of them have names and references that lead elsewhere.
 */
#include "fuzz.h"

#include "fuzz_space.h"
#include "mirror/format/needed_files.h"
#include "mirror/format/tree_diff_plan.h"

static const struct tree_entry directory = {.attr.mode = S_IFDIR | 0755};
static const struct tree_entry file = {.attr = {.mode = S_IFREG | 0644, .size = 100000}};
static const struct tree_entry symbolic_link = {.attr.mode = S_IFLNK | 0777};

/* a/, b, c -> ., a/a/, and a/b as a hard link to b. */
static const struct tree *base_tree(void)
{
    static struct tree base;
    if (base.count > 0)
        return &base;
    tree_init(&base, fuzz_space());
    tree_add(&base, TREE_TOP, slice_str("a"), &directory);
    tree_add(&base, TREE_TOP, slice_str("b"), &file);
    tree_add(&base, TREE_TOP, slice_str("c"), &symbolic_link);
    tree_add(&base, 1, slice_str("a"), &directory);
    tree_set_primary(&base, tree_add(&base, 1, slice_str("b"), &file), 2);
    return &base;
}

static void check_entry(const struct plan *plan, uint32_t number)
{
    const struct tree *base = base_tree(), *tree = &plan->tree;
    struct tree_entry entry = tree_get(tree, number);
    struct tree_name name = tree_name_of(tree, number);
    struct plan_item item = plan_items_get(&plan->items, number);
    struct arena arena = {0};
    assert(*name.text && !strchr(name.text, '/') && strlen(name.text) == entry.name_size &&
           strcmp(name.text, ".") != 0 && strcmp(name.text, "..") != 0);
    assert(entry.parent < number && tree_is_directory(tree, entry.parent));
    assert(tree_child(tree, entry.parent, name.text) == number);
    assert(entry.primary == number || (entry.primary < number && !S_ISDIR(entry.attr.mode)));
    assert(item.basis == TREE_NONE || S_ISREG(tree_get(base, item.basis).attr.mode));
    assert(item.origin == TREE_NONE ||
           (entry_map_get(&plan->successors, item.origin) == number &&
            tree_same_kind(entry.attr, tree_get(base, item.origin).attr)));
    assert(item.described || !plan_creates(plan, number));
    if (item.described)
        plan_attributes(plan, number, &arena);
    arena_free(&arena);
}

void fuzz_one(struct slice bytes)
{
    struct plan plan;
    struct needs needs;
    if (plan_decode(base_tree(), fuzz_space_copy(bytes), &plan))
        for (uint32_t i = 1; i < plan.tree.count; i++)
            check_entry(&plan, i);
    if (needs_decode(&plan.items.texts, base_tree(), &needs))
        for (size_t i = 0; i < entry_list_count(&needs.entries); i++)
            assert(needs_offset_at(&needs, i) <=
                   tree_get(base_tree(), entry_list_at(&needs.entries, i)).attr.size);
    needs_free(&needs);
    plan_free(&plan);
}

enum { EXAMPLE_ENTRIES_MAX = 12 };

static void add_example_entry(struct prng *prng, struct tree *tree, uint32_t parent,
                              const char *name, struct plan_items *items)
{
    struct tree_entry model =
        tree_get(base_tree(), 1 + (uint32_t)prng_below(prng, base_tree()->count - 1));
    uint32_t number = tree_add(tree, parent, slice_str(name), &model);
    bool created = prng_below(prng, 2) == 0;
    struct plan_item item = {.origin = created ? TREE_NONE : model.primary, .basis = TREE_NONE};
    if (created && prng_below(prng, 4) == 0)
        item.basis = (uint32_t)prng_below(prng, 8);
    item.described = created || prng_below(prng, 2) == 0;
    if (S_ISLNK(model.attr.mode))
        item.target = plan_items_add_text(items, slice_str("../../outside"));
    plan_items_set(items, number, item);
    plan_items_set_xattrs(items, number, &(struct vfs_xattr){"user.a", slice_str("b")},
                          prng_below(prng, 2));
    if (prng_below(prng, 8) == 0) {
        uint32_t primary = tree_get(tree, (uint32_t)prng_below(prng, number)).primary;
        tree_set_primary(tree, number, primary);
        tree_set_attributes(tree, number, tree_get(tree, primary).attr);
    }
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const names[] = {"", ".", "..", "../x", "/etc", "a", "a", "a/b", "b", "c"};
    struct plan_items items = plan_items_new(fuzz_space());
    struct scratch_buf bytes = {.scratch = fuzz_space()};
    struct tree tree;
    tree_init(&tree, fuzz_space());
    plan_items_set(&items, TREE_TOP, (struct plan_item){.described = true});
    for (uint32_t parent = 0; parent < tree.count; parent++) {
        for (size_t i = 0; i < ARRAY_COUNT(names) && tree.count < EXAMPLE_ENTRIES_MAX; i++) {
            bool plain = strlen(names[i]) == 1 && *names[i] != '.' && i != 6;
            if (tree_is_directory(&tree, parent) && prng_below(prng, plain ? 2 : 30) == 0)
                add_example_entry(prng, &tree, parent, names[i], &items);
        }
    }
    plan_encode(base_tree(), &tree, &items, &bytes);
    fuzz_space_take(&bytes, out);
    plan_items_free(&items);
    tree_free(&tree);
}
