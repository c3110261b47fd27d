/* Encodes plans; see plan.h. */
#include "mirror/format/plan_format.h"

#include <stdlib.h>

struct encoder {
    const struct tree *base, *tree;
    const struct plan_item *items;
    struct buf *out;
};

static void put_description(const struct encoder *encoder, uint32_t entry)
{
    const struct tree_attributes *attr = &encoder->tree->entries[entry].attr;
    const uint64_t numbers[] = {attr->mode,
                                attr->uid,
                                attr->gid,
                                attr->size,
                                attr->rdev,
                                (uint64_t)attr->atime_ns,
                                (uint64_t)attr->mtime_ns};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++)
        wire_put_U64(encoder->out, numbers[i]);
    wire_put_BYTES(encoder->out, encoder->items[entry].xattrs);
}

static void put_head(struct buf *out, uint32_t directory, const char *name, enum plan_action action)
{
    wire_put_U64(out, directory);
    wire_put_BYTES(out, slice_str(name));
    wire_put_U64(out, action);
}

/* Appends the record of an entry, if it needs one. `had` is the object of the base that the entry
 * would refer to without a record, or TREE_NONE. */
static void put_entry(const struct encoder *encoder, uint32_t number, uint32_t had)
{
    const struct tree_entry *entry = &encoder->tree->entries[number];
    const struct plan_item *item = &encoder->items[entry->primary];
    struct buf *out = encoder->out;
    bool is_primary = entry->primary == number;
    if (had != TREE_NONE && had == item->origin && !(is_primary && item->described))
        return;
    if (!is_primary) {
        put_head(out, entry->parent, entry->name, PLAN_LINK);
        wire_put_U64(out, entry->primary);
    } else if (item->origin == TREE_NONE) {
        put_head(out, entry->parent, entry->name, PLAN_CREATE);
        put_description(encoder, number);
        wire_put_BYTES(out, item->target);
        wire_put_U64(out, item->basis == TREE_NONE ? TREE_TOP : item->basis);
    } else {
        put_head(out, entry->parent, entry->name, item->described ? PLAN_UPDATE : PLAN_REUSE);
        wire_put_U64(out, item->origin);
        if (item->described)
            put_description(encoder, number);
    }
}

static void put_directory(const struct encoder *encoder, uint32_t directory)
{
    struct inherited old = inherited_of(encoder->base, encoder->items[directory].origin);
    struct inherited new = inherited_of(encoder->tree, directory);
    const struct tree_entry *olds = encoder->base->entries, *news = encoder->tree->entries;
    while (old.at < old.end || new.at < new.end) {
        int order = old.at == old.end   ? 1
                    : new.at == new.end ? -1
                                        : strcmp(olds[old.at].name, news[new.at].name);
        if (order < 0)
            put_head(encoder->out, directory, olds[old.at++].name, PLAN_REMOVE);
        else
            put_entry(encoder, new.at++, order == 0 ? olds[old.at++].primary : TREE_NONE);
    }
}

void plan_encode(const struct tree *base, const struct tree *tree, const struct plan_item *items,
                 struct buf *out)
{
    struct encoder encoder = {base, tree, items, out};
    assert(items[TREE_TOP].origin == TREE_TOP);
    wire_put_U64(out, tree_shape_digest(tree));
    wire_put_U64(out, items[TREE_TOP].described);
    if (items[TREE_TOP].described)
        put_description(&encoder, TREE_TOP);
    for (uint32_t i = 0; i < tree->count; i++)
        if (tree_is_directory(tree, i))
            put_directory(&encoder, i);
}

struct plan_item *plan_items_unchanged(const struct tree *tree)
{
    struct plan_item *items = base_alloc((size_t)tree->count * sizeof *items);
    for (uint32_t i = 0; i < tree->count; i++)
        items[i] = (struct plan_item){.origin = i, .basis = TREE_NONE};
    return items;
}

void plan_encode_listing(const struct tree *tree, struct buf *out)
{
    struct tree empty;
    struct plan_item *items = base_alloc((size_t)tree->count * sizeof *items);
    for (uint32_t i = 1; i < tree->count; i++)
        items[i] =
            (struct plan_item){.origin = TREE_NONE,
                               .basis = TREE_NONE,
                               .described = true,
                               .target = slice_str(S_ISLNK(tree->entries[i].attr.mode) ? "." : "")};
    tree_init(&empty);
    plan_encode(&empty, tree, items, out);
    tree_free(&empty);
    free(items);
}

struct slice plan_xattrs_encode(struct arena *arena, const struct vfs_xattr *xattrs, size_t count)
{
    struct buf out = {0};
    if (count == 0)
        return slice_str("");
    for (size_t i = 0; i < count; i++) {
        wire_put_BYTES(&out, slice_str(xattrs[i].name));
        wire_put_BYTES(&out, xattrs[i].value);
    }
    struct slice encoded = arena_copy(arena, buf_slice(&out));
    buf_free(&out);
    return encoded;
}
