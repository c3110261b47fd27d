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
 * two trees (tree.h). Whatever decodes is therefore a tree, and refers to nothing outside of the
 * mirrored directory. */
#ifndef TOYSTORE_FS_MIRROR_FORMAT_PLAN_H
#define TOYSTORE_FS_MIRROR_FORMAT_PLAN_H

#include "base/buf.h"
#include "mirror/format/tree.h"

/* What a plan says about an object. Only the items of primaries are used. */
struct plan_item {
    uint32_t origin;     /* a primary of the base; TREE_NONE: the object is created */
    uint32_t basis;      /* a regular file of the base whose ranges a created file may keep */
    bool described;      /* its attributes are to be set; always true if it is created */
    struct slice xattrs; /* if described; see plan_xattrs_encode() */
    struct slice target; /* of a created symbolic link */
};

struct plan {
    struct tree tree;
    struct plan_item *items; /* one for each entry of `tree` */
    uint32_t *successors;    /* for each primary of the base: its primary in `tree`, or TREE_NONE */
    struct blob *encoded;    /* the items borrow from it */
};

/* Appends the plan that leads from `base` to `tree`. No two items may have the same origin. */
void plan_encode(const struct tree *base, const struct tree *tree, const struct plan_item *items,
                 struct buf *out);
/* Decodes a plan for `base`. Returns false if it is malformed or is for another base. The caller
 * frees *ret whatever the result. */
bool plan_decode(const struct tree *base, struct slice bytes, struct plan *ret);
void plan_free(struct plan *plan);

/* Returns items that give each object of `tree` itself as its origin. The caller frees them. */
struct plan_item *plan_items_unchanged(const struct tree *tree);

/* Both describe a tree without contents, targets and extended attributes, as a plan for the empty
 * tree. The caller frees *ret whatever the result. */
void plan_encode_listing(const struct tree *tree, struct buf *out);
bool plan_decode_listing(struct slice bytes, struct plan *ret);

static inline bool plan_creates(const struct plan *plan, uint32_t entry)
{
    return plan->tree.entries[entry].primary == entry && plan->items[entry].origin == TREE_NONE;
}

/* Encodes extended attributes, which are sorted by name, into memory of the arena. */
struct slice plan_xattrs_encode(struct arena *arena, const struct vfs_xattr *xattrs, size_t count);
/* Returns all attributes of a described object, for vfs_set() and the like. They borrow from the
 * plan and the arena. */
struct vfs_attributes plan_attributes(const struct plan *plan, uint32_t entry, struct arena *arena);

#endif
