/* A plan describes a tree by its differences from a *base* tree that the receiver has. Pure.
 *
 * Each object of the new tree either has an *origin*, an object of the base with the same contents,
 * or is *created*. A directory has the entries of its origin, unless a record says otherwise:
 *
 *   plan    digest of the new tree, whether the top is described, its description, records
 *   record  directory, name, action, and the action's operands; sorted by directory and name
 *
 *   REMOVE                            the name does not exist any more
 *   REUSE   origin                    the name refers to that object of the base
 *   UPDATE  origin, description       likewise, and the object has new attributes
 *   CREATE  description, target, basis
 *   LINK    entry                     the name is a hard link to an earlier entry of the new tree
 *
 * The encoding has no paths and no file ids: only single names, and the numbers of entries in the
 * two trees (tree/directory_tree_table.h). Whatever decodes is therefore a tree, and refers to
 * nothing outside of the mirrored directory. */
#ifndef TOYSTORE_FS_MIRROR_FORMAT_TREE_DIFF_PLAN_H
#define TOYSTORE_FS_MIRROR_FORMAT_TREE_DIFF_PLAN_H

#include "base/arena.h"
#include "tree/scratch_file_buffer.h"
#include "tree/directory_tree_table.h"

/* A range of bytes in plan_items.texts. */
struct plan_text {
    uint64_t at;
    uint32_t size;
};

/* How the receiver obtains one file or directory. Of hard links, only the first uses its item. */
struct plan_item {
    /* Entry of the receiver's old tree (its first hard link) to reuse; TREE_NONE: create the
     * object. */
    uint32_t origin;
    /* Regular file in the receiver's old tree from which a created file may copy ranges. */
    uint32_t basis;
    bool described;  /* true if the plan sets the object's attributes; always if it is created */
    bool has_xattrs; /* while a plan is built: true once `xattrs` have been read */
    /* Extended attributes, from plan_xattrs_encode(); only if the plan sets attributes
     * (`described`). */
    struct plan_text xattrs;
    struct plan_text target; /* target of a symbolic link that is created */
};

/* A struct plan_item for each entry of a tree. At first, none has an origin or a basis. */
struct plan_items {
    struct scratch_rows rows;
    struct scratch_buf texts;
};

struct plan_items plan_items_new(struct scratch *scratch);
void plan_items_free(struct plan_items *items);
struct plan_item plan_items_get(const struct plan_items *items, uint32_t entry);
void plan_items_set(struct plan_items *items, uint32_t entry, struct plan_item item);
/* Copies item `from_entry` of `from` to `entry`, with its extended attributes and link target. */
void plan_items_copy(struct plan_items *items, uint32_t entry, const struct plan_items *from,
                     uint32_t from_entry);
struct plan_text plan_items_add_text(struct plan_items *items, struct slice text);
/* Sets the extended attributes of an item. */
void plan_items_set_xattrs(struct plan_items *items, uint32_t entry, const struct vfs_xattr *xattrs,
                           size_t count);
/* Reads the range `text` of items->texts into the buffer `room`, and returns it. A NUL follows. */
struct slice plan_items_text(const struct plan_items *items, struct plan_text text,
                             struct buf *room);
/* Appends each name and value to `out` with wire_put_BYTES(). `xattrs` must be sorted by name. */
void plan_xattrs_encode(const struct vfs_xattr *xattrs, size_t count, struct buf *out);

/* The tree that a mirror's receiver is to have, and how to build it. A zeroed plan can be freed. */
struct plan {
    struct tree tree;
    /* How to obtain each entry; items.texts holds the whole encoded plan. */
    struct plan_items items;
    /* Entry of the receiver's old tree -> the entry of `tree` that reuses it; of hard links, only
     * the first. */
    struct entry_map successors;
};

/* Appends to `out` a mirror plan: the delta that turns `base` into `tree`. items[i] says how to
 * obtain entry i of `tree`; no two items may have the same `origin` in `base`. */
void plan_encode(const struct tree *base, const struct tree *tree, const struct plan_items *items,
                 struct scratch_buf *out);
/* Appends to `out` an empty delta against `base`, in the format of plan_encode(). */
void plan_encode_unchanged(const struct tree *base, struct scratch_buf *out);
/* Decodes plan_encode()'s delta against `base`, and takes ownership of `bytes`. Returns false if it
 * is malformed or for another base. The caller frees *ret whatever the result. */
bool plan_decode(const struct tree *base, struct scratch_buf bytes, struct plan *ret);
void plan_free(struct plan *plan);

/* Encodes all names and attributes of `tree`, without link targets and extended attributes, as a
 * plan that starts from the empty tree. */
void plan_encode_listing(const struct tree *tree, struct scratch_buf *out);
bool plan_decode_listing(struct scratch_buf bytes, struct plan *ret);

static inline bool plan_creates(const struct plan *plan, uint32_t entry)
{
    return plan_items_get(&plan->items, entry).origin == TREE_NONE &&
           tree_get(&plan->tree, entry).primary == entry;
}

/* Returns the attributes that the plan sets on `entry`, whose item must be `described`, for
 * vfs_set(). They are allocated in `arena`. */
struct vfs_attributes plan_attributes(const struct plan *plan, uint32_t entry, struct arena *arena);

#endif
