/* Encodes plans; see tree_diff_plan.h. */
#include "mirror/format/tree_diff_plan_format.h"

struct encoder {
    const struct tree *base, *tree;
    const struct plan_items *items;
    struct scratch_buf *out;
    struct buf record; /* the record that is being encoded */
    struct buf room;   /* buffer for an item's extended attributes or link target */
};

static void put_text(struct encoder *encoder, struct plan_text text)
{
    wire_put_BYTES(&encoder->record, plan_items_text(encoder->items, text, &encoder->room));
}

static void put_description(struct encoder *encoder, struct tree_attributes attr,
                            const struct plan_item *item)
{
    const uint64_t numbers[] = {attr.mode,
                                attr.uid,
                                attr.gid,
                                attr.size,
                                attr.rdev,
                                (uint64_t)attr.atime_ns,
                                (uint64_t)attr.mtime_ns};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++)
        wire_put_U64(&encoder->record, numbers[i]);
    put_text(encoder, item->xattrs);
}

static void put_head(struct buf *out, uint32_t directory, struct tree_name name,
                     enum plan_action action)
{
    wire_put_U64(out, directory);
    wire_put_BYTES(out, slice_str(name.text));
    wire_put_U64(out, action);
}

/* Appends the record of an entry, if it needs one. `had` is the object of the base that the entry
 * would refer to without a record, or TREE_NONE. */
static void put_entry(struct encoder *encoder, uint32_t number, uint32_t had)
{
    struct tree_entry entry = tree_get(encoder->tree, number);
    struct plan_item item = plan_items_get(encoder->items, entry.primary);
    struct buf *out = &encoder->record;
    bool is_primary = entry.primary == number;
    if (had != TREE_NONE && had == item.origin && !(is_primary && item.described))
        return;
    struct tree_name name = tree_name_of(encoder->tree, number);
    if (!is_primary) {
        put_head(out, entry.parent, name, PLAN_LINK);
        wire_put_U64(out, entry.primary);
    } else if (item.origin == TREE_NONE) {
        put_head(out, entry.parent, name, PLAN_CREATE);
        put_description(encoder, entry.attr, &item);
        put_text(encoder, item.target);
        wire_put_U64(out, item.basis == TREE_NONE ? TREE_TOP : item.basis);
    } else {
        put_head(out, entry.parent, name, item.described ? PLAN_UPDATE : PLAN_REUSE);
        wire_put_U64(out, item.origin);
        if (item.described)
            put_description(encoder, entry.attr, &item);
    }
}

static void put_directory(struct encoder *encoder, uint32_t directory)
{
    const struct tree *base = encoder->base;
    struct tree_range old = tree_children(base, plan_items_get(encoder->items, directory).origin);
    struct tree_range new = tree_children(encoder->tree, directory);
    while (old.at < old.end || new.at < new.end) {
        int order = tree_compare_next(base, old, encoder->tree, new);
        if (order < 0)
            put_head(&encoder->record, directory, tree_name_of(base, old.at++), PLAN_REMOVE);
        else
            put_entry(encoder, new.at++, order == 0 ? tree_get(base, old.at++).primary : TREE_NONE);
        scratch_buf_drain(encoder->out, &encoder->record);
    }
}

void plan_encode(const struct tree *base, const struct tree *tree, const struct plan_items *items,
                 struct scratch_buf *out)
{
    struct encoder encoder = {.base = base, .tree = tree, .items = items, .out = out};
    struct plan_item top = plan_items_get(items, TREE_TOP);
    assert(top.origin == TREE_TOP);
    wire_put_U64(&encoder.record, tree_shape_digest(tree));
    wire_put_U64(&encoder.record, top.described);
    if (top.described)
        put_description(&encoder, tree_get(tree, TREE_TOP).attr, &top);
    scratch_buf_drain(out, &encoder.record);
    for (uint32_t i = 0; i < tree->count; i++)
        if (tree_is_directory(tree, i))
            put_directory(&encoder, i);
    buf_free(&encoder.record);
    buf_free(&encoder.room);
}

void plan_encode_unchanged(const struct tree *base, struct scratch_buf *out)
{
    struct buf head = {0};
    wire_put_U64(&head, tree_shape_digest(base));
    wire_put_U64(&head, false);
    scratch_buf_drain(out, &head);
    buf_free(&head);
}

void plan_encode_listing(const struct tree *tree, struct scratch_buf *out)
{
    struct tree empty;
    struct plan_items items = plan_items_new(tree->scratch);
    const struct plan_item link = {.origin = TREE_NONE,
                                   .basis = TREE_NONE,
                                   .target = plan_items_add_text(&items, slice_str("."))};
    plan_items_set(&items, TREE_TOP, (struct plan_item){.origin = TREE_TOP});
    for (uint32_t i = 1; i < tree->count; i++)
        if (S_ISLNK(tree_get(tree, i).attr.mode))
            plan_items_set(&items, i, link);
    tree_init(&empty, tree->scratch);
    plan_encode(&empty, tree, &items, out);
    tree_free(&empty);
    plan_items_free(&items);
}
