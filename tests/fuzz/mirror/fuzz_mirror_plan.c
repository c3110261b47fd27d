/* A mirror's plans: whatever decodes is a tree of plain names that refers only to the base. The
 * examples have the right digest, but some of them have names and references that lead elsewhere.
 */
#include "fuzz.h"

#include "mirror/format/needs.h"
#include "mirror/format/plan.h"

#include <stdlib.h>

static const struct tree_attributes directory = {.mode = S_IFDIR | 0755};
static const struct tree_attributes file = {.mode = S_IFREG | 0644, .size = 100000};
static const struct tree_attributes symbolic_link = {.mode = S_IFLNK | 0777};

/* a/, b, c -> ., a/a/, and a/b as a hard link to b. */
static const struct tree *base_tree(void)
{
    static struct tree base;
    if (base.count > 0)
        return &base;
    tree_init(&base);
    tree_add(&base, TREE_TOP, slice_str("a"), directory);
    tree_add(&base, TREE_TOP, slice_str("b"), file);
    tree_add(&base, TREE_TOP, slice_str("c"), symbolic_link);
    tree_add(&base, 1, slice_str("a"), directory);
    uint32_t link = tree_add(&base, 1, slice_str("b"), file);
    base.entries[link].primary = 2;
    return &base;
}

static void check_entry(const struct plan *plan, uint32_t number)
{
    const struct tree *base = base_tree(), *tree = &plan->tree;
    const struct tree_entry *entry = &tree->entries[number];
    const struct plan_item *item = &plan->items[number];
    struct arena arena = {0};
    assert(*entry->name && !strchr(entry->name, '/') && strlen(entry->name) <= 255 &&
           strcmp(entry->name, ".") != 0 && strcmp(entry->name, "..") != 0);
    assert(entry->parent < number && tree_is_directory(tree, entry->parent));
    assert(tree_child(tree, entry->parent, entry->name) == number);
    assert(entry->primary == number || (entry->primary < number && !S_ISDIR(entry->attr.mode)));
    assert(item->basis == TREE_NONE ||
           (item->basis < base->count && S_ISREG(base->entries[item->basis].attr.mode)));
    assert(item->origin == TREE_NONE ||
           (item->origin < base->count && plan->successors[item->origin] == number &&
            tree_same_kind(entry, &base->entries[item->origin])));
    assert(item->described || !plan_creates(plan, number));
    if (item->described)
        plan_attributes(plan, number, &arena);
    arena_free(&arena);
}

void fuzz_one(struct slice bytes)
{
    struct plan plan;
    struct needs needs;
    if (bytes.size == 0)
        return;
    if (plan_decode(base_tree(), bytes, &plan))
        for (uint32_t i = 1; i < plan.tree.count; i++)
            check_entry(&plan, i);
    plan_free(&plan);
    if (needs_decode(bytes, base_tree(), &needs))
        for (size_t i = 0; i < needs.entries.count; i++)
            assert(needs.offsets[i] <= base_tree()->entries[needs.entries.items[i]].attr.size);
    needs_free(&needs);
}

enum { EXAMPLE_ENTRIES_MAX = 12 };

static void add_example_entry(struct prng *prng, struct tree *tree, uint32_t parent,
                              const char *name, struct plan_item *items)
{
    const struct tree *base = base_tree();
    uint32_t model = 1 + (uint32_t)prng_below(prng, base->count - 1);
    uint32_t number = tree_add(tree, parent, slice_str(name), base->entries[model].attr);
    bool created = prng_below(prng, 2) == 0;
    items[number] = (struct plan_item){
        .origin = created ? TREE_NONE : base->entries[model].primary,
        .basis = created && prng_below(prng, 4) == 0 ? (uint32_t)prng_below(prng, 8) : TREE_NONE,
        .described = created || prng_below(prng, 2) == 0,
        .xattrs = slice_str(prng_below(prng, 2) == 0 ? "\xa6user.a\xa1"
                                                       "b"
                                                     : ""),
        .target = slice_str(S_ISLNK(base->entries[model].attr.mode) ? "../../outside" : "")};
    if (prng_below(prng, 8) == 0) {
        uint32_t primary = tree->entries[prng_below(prng, number)].primary;
        tree->entries[number].primary = primary;
        tree->entries[number].attr = tree->entries[primary].attr;
    }
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const names[] = {"", ".", "..", "../x", "/etc", "a", "a", "a/b", "b", "c"};
    struct plan_item items[EXAMPLE_ENTRIES_MAX] = {{.described = true}};
    struct tree tree;
    tree_init(&tree);
    for (uint32_t parent = 0; parent < tree.count; parent++) {
        for (size_t i = 0; i < ARRAY_COUNT(names) && tree.count < EXAMPLE_ENTRIES_MAX; i++) {
            bool plain = strlen(names[i]) == 1 && *names[i] != '.' && i != 6;
            if (tree_is_directory(&tree, parent) && prng_below(prng, plain ? 2 : 30) == 0)
                add_example_entry(prng, &tree, parent, names[i], items);
        }
    }
    plan_encode(base_tree(), &tree, items, out);
    tree_free(&tree);
}
