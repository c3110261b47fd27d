/* The items of a plan; see tree_diff_plan.h. */
#include "mirror/format/tree_diff_plan_format.h"

struct plan_items plan_items_new(struct scratch *scratch)
{
    static const struct plan_item blank = {.origin = TREE_NONE, .basis = TREE_NONE};
    return (struct plan_items){SCRATCH_ROWS_OF(scratch, blank), {.scratch = scratch}};
}

void plan_items_free(struct plan_items *items)
{
    scratch_rows_free(&items->rows);
    scratch_buf_free(&items->texts);
}

struct plan_item plan_items_get(const struct plan_items *items, uint32_t entry)
{
    struct plan_item item;
    assert(entry != TREE_NONE);
    scratch_rows_get(&items->rows, entry, &item);
    return item;
}

void plan_items_set(struct plan_items *items, uint32_t entry, struct plan_item item)
{
    scratch_rows_set(&items->rows, entry, &item);
}

struct plan_text plan_items_add_text(struct plan_items *items, struct slice text)
{
    struct plan_text added = {scratch_buf_size(&items->texts), (uint32_t)text.size};
    scratch_buf_append(&items->texts, text);
    return added;
}

struct slice plan_items_text(const struct plan_items *items, struct plan_text text,
                             struct buf *room)
{
    return scratch_buf_read(&items->texts, text.at, text.size, room);
}

void plan_items_copy(struct plan_items *items, uint32_t entry, const struct plan_items *from,
                     uint32_t from_entry)
{
    struct plan_item item = plan_items_get(from, from_entry);
    struct buf room = {0};
    item.xattrs = plan_items_add_text(items, plan_items_text(from, item.xattrs, &room));
    item.target = plan_items_add_text(items, plan_items_text(from, item.target, &room));
    plan_items_set(items, entry, item);
    buf_free(&room);
}

void plan_xattrs_encode(const struct vfs_xattr *xattrs, size_t count, struct buf *out)
{
    for (size_t i = 0; i < count; i++) {
        wire_put_BYTES(out, slice_str(xattrs[i].name));
        wire_put_BYTES(out, xattrs[i].value);
    }
}

void plan_items_set_xattrs(struct plan_items *items, uint32_t entry, const struct vfs_xattr *xattrs,
                           size_t count)
{
    struct plan_item item = plan_items_get(items, entry);
    struct buf encoded = {0};
    plan_xattrs_encode(xattrs, count, &encoded);
    item.has_xattrs = true;
    item.xattrs = plan_items_add_text(items, buf_slice(&encoded));
    plan_items_set(items, entry, item);
    buf_free(&encoded);
}

void plan_free(struct plan *plan)
{
    tree_free(&plan->tree);
    plan_items_free(&plan->items);
    entry_map_free(&plan->successors);
}

struct vfs_attributes plan_attributes(const struct plan *plan, uint32_t entry, struct arena *arena)
{
    struct vfs_attributes all = {.set = VFS_SET_MODE | VFS_SET_UID | VFS_SET_GID | VFS_SET_ATIME |
                                        VFS_SET_MTIME | VFS_SET_XATTRS,
                                 .attr =
                                     tree_attributes_to_stat(tree_get(&plan->tree, entry).attr)};
    struct plan_item item = plan_items_get(&plan->items, entry);
    struct buf room = {0};
    assert(item.described);
    if (item.xattrs.size == 0)
        return all;
    struct cursor cursor =
        cursor_of(arena_copy(arena, plan_items_text(&plan->items, item.xattrs, &room)));
    buf_free(&room);
    for (struct cursor counter = cursor; cursor_has_more(&counter); all.xattr_count++) {
        take_bytes(&counter);
        take_bytes(&counter);
    }
    struct vfs_xattr *xattrs = arena_alloc(arena, all.xattr_count * sizeof *xattrs);
    for (size_t i = 0; i < all.xattr_count; i++) {
        struct slice name = take_bytes(&cursor);
        xattrs[i].name = arena_string(arena, name);
        xattrs[i].value = take_bytes(&cursor);
    }
    all.xattrs = xattrs;
    return all;
}
