/* One type for the entries of each tree, for code that walks several trees at once. Pure.
 *
 *   plan_id    the tree that a plan describes; on the sender, the cut that it is sending
 *   base_id    the receiver's last confirmed cut, to which the plan refers
 *   found_id   the receiver's directory, as a comparison finds it
 *   old_id     the sender's own snapshot of the receiver's last cut
 *
 * The trees have mostly equal numbers, so an id of the wrong tree would pass most tests. With these
 * types it does not compile. `at` is the number (tree/directory_tree_table.h), for functions that
 * handle one tree.
 */
#ifndef TOYSTORE_FS_MIRROR_FORMAT_ENTRY_IDS_H
#define TOYSTORE_FS_MIRROR_FORMAT_ENTRY_IDS_H

#include "mirror/format/tree_diff_plan.h"

/* Defines struct KIND_id, struct KIND_tree and the functions on them. An id may be KIND_none() only
 * in KIND_exists(), KIND_same(), KIND_child() and KIND_names(). */
#define TREE_KIND(kind)                                                                            \
    struct kind##_id {                                                                             \
        uint32_t at;                                                                               \
    };                                                                                             \
    struct kind##_tree {                                                                           \
        const struct tree *tree;                                                                   \
    };                                                                                             \
    static inline struct kind##_id kind##_none(void)                                               \
    {                                                                                              \
        return (struct kind##_id){TREE_NONE};                                                      \
    }                                                                                              \
    static inline struct kind##_id kind##_top(void)                                                \
    {                                                                                              \
        return (struct kind##_id){TREE_TOP};                                                       \
    }                                                                                              \
    static inline bool kind##_exists(struct kind##_id id)                                          \
    {                                                                                              \
        return id.at != TREE_NONE;                                                                 \
    }                                                                                              \
    static inline bool kind##_same(struct kind##_id a, struct kind##_id b)                         \
    {                                                                                              \
        return a.at == b.at;                                                                       \
    }                                                                                              \
    static inline uint32_t kind##_count(struct kind##_tree of)                                     \
    {                                                                                              \
        return of.tree->count;                                                                     \
    }                                                                                              \
    /* Returns the index of an entry in a table that has one row for each. */                      \
    static inline uint32_t kind##_row(struct kind##_tree of, struct kind##_id id)                  \
    {                                                                                              \
        assert(id.at < of.tree->count);                                                            \
        return id.at;                                                                              \
    }                                                                                              \
    static inline struct tree_entry kind##_entry(struct kind##_tree of, struct kind##_id id)       \
    {                                                                                              \
        return tree_get(of.tree, id.at);                                                           \
    }                                                                                              \
    static inline struct tree_name kind##_name(struct kind##_tree of, struct kind##_id id)         \
    {                                                                                              \
        return tree_name_of(of.tree, id.at);                                                       \
    }                                                                                              \
    static inline struct kind##_id kind##_parent(struct kind##_tree of, struct kind##_id id)       \
    {                                                                                              \
        return (struct kind##_id){kind##_entry(of, id).parent};                                    \
    }                                                                                              \
    static inline struct kind##_id kind##_primary(struct kind##_tree of, struct kind##_id id)      \
    {                                                                                              \
        return (struct kind##_id){kind##_entry(of, id).primary};                                   \
    }                                                                                              \
    static inline bool kind##_is_primary(struct kind##_tree of, struct kind##_id id)               \
    {                                                                                              \
        return kind##_entry(of, id).primary == id.at;                                              \
    }                                                                                              \
    static inline bool kind##_is_directory(struct kind##_tree of, struct kind##_id id)             \
    {                                                                                              \
        return S_ISDIR(kind##_entry(of, id).attr.mode);                                            \
    }                                                                                              \
    static inline struct kind##_id kind##_child(struct kind##_tree of, struct kind##_id directory, \
                                                const char *name)                                  \
    {                                                                                              \
        return (struct kind##_id){tree_child(of.tree, directory.at, name)};                        \
    }                                                                                              \
    /* Returns true if `name` in `directory` refers to the object `primary`. */                    \
    static inline bool kind##_names(struct kind##_tree of, struct kind##_id directory,             \
                                    const char *name, struct kind##_id primary)                    \
    {                                                                                              \
        struct kind##_id id = kind##_child(of, directory, name);                                   \
        return kind##_exists(id) && kind##_same(kind##_primary(of, id), primary);                  \
    }

TREE_KIND(plan)
TREE_KIND(base)
TREE_KIND(found)
TREE_KIND(old)

static inline struct plan_tree plan_tree_of(const struct plan *plan)
{
    return (struct plan_tree){&plan->tree};
}

static inline struct plan_item plan_item_of(const struct plan *plan, struct plan_id object)
{
    assert(plan_is_primary(plan_tree_of(plan), object));
    return plan_items_get(&plan->items, object.at);
}

/* Returns the file or directory in the receiver's snapshot that `object` reuses, or base_none(). */
static inline struct base_id plan_origin(const struct plan *plan, struct plan_id object)
{
    return (struct base_id){plan_item_of(plan, object).origin};
}

/* Returns the planned entry that reuses `origin` of the receiver's snapshot, or plan_none().
 * Accepts base_none(). */
static inline struct plan_id plan_successor(const struct plan *plan, struct base_id origin)
{
    struct plan_id object = {entry_map_get(&plan->successors, origin.at)};
    assert(!plan_exists(object) || base_same(plan_origin(plan, object), origin));
    return object;
}

#endif
