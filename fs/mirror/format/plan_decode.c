/* Decodes plans; see plan.h. The input is not trusted. Each directory of the base is used at most
 * once, so the new tree has no more entries than the base and the records together. */
#include "mirror/format/plan_format.h"

#include "fs/core/store/keys.h"
#include "fs/core/store/xattr_list.h"

#include <stdlib.h>

enum { TARGET_SIZE_MAX = 4095 };
#define SIZE_MAX_OF_FILE (UINT64_C(1) << 62)

struct decoder {
    const struct tree *base;
    struct plan *plan;
    uint32_t item_capacity;
    struct cursor cursor;
    uint32_t directory; /* of the next record; TREE_NONE: there is none */
    struct slice name;  /* of the next record */
};

static void require(struct decoder *decoder, bool condition)
{
    decoder->cursor.bad = decoder->cursor.bad || !condition;
}

/* Reads the directory and the name of the next record, which must follow the previous one. */
static void take_head(struct decoder *decoder)
{
    uint32_t directory = decoder->directory;
    struct slice name = decoder->name;
    decoder->directory = TREE_NONE;
    if (!cursor_has_more(&decoder->cursor))
        return;
    decoder->directory = (uint32_t)take_number(&decoder->cursor, TREE_NONE - 1);
    decoder->name = take_text(&decoder->cursor, TOYSTORE_COMPONENT_SIZE_MAX);
    require(decoder, name_check(decoder->name) == 0);
    require(decoder, decoder->directory > directory || (decoder->directory == directory &&
                                                        slice_compare(decoder->name, name) > 0));
}

static struct slice take_xattrs(struct decoder *decoder)
{
    struct slice all = take_bytes(&decoder->cursor), previous = slice_str("");
    struct cursor cursor = cursor_of(all);
    while (cursor_has_more(&cursor)) {
        struct slice name = take_text(&cursor, XATTR_NAME_SIZE_MAX);
        require(decoder, slice_compare(name, previous) > 0);
        require(decoder, take_bytes(&cursor).size <= XATTR_VALUE_SIZE_MAX);
        previous = name;
    }
    require(decoder, !cursor.bad);
    return all;
}

static struct tree_attributes take_attributes(struct decoder *decoder)
{
    struct cursor *cursor = &decoder->cursor;
    struct tree_attributes attr;
    attr.mode = (uint32_t)take_number(cursor, S_IFMT | 07777);
    attr.uid = take_u32(cursor);
    attr.gid = take_u32(cursor);
    bool device = S_ISCHR(attr.mode) || S_ISBLK(attr.mode);
    attr.size = take_number(cursor, S_ISREG(attr.mode) ? SIZE_MAX_OF_FILE : 0);
    attr.rdev = take_number(cursor, device ? UINT64_MAX : 0);
    attr.atime_ns = (int64_t)take_number(cursor, UINT64_MAX);
    attr.mtime_ns = (int64_t)take_number(cursor, UINT64_MAX);
    require(decoder, device || S_ISREG(attr.mode) || S_ISDIR(attr.mode) || S_ISFIFO(attr.mode) ||
                         S_ISSOCK(attr.mode) || attr.mode == (S_IFLNK | 0777));
    return attr;
}

/* Reads new attributes for an entry that has an origin. */
static void take_update(struct decoder *decoder, uint32_t number)
{
    struct tree_entry *entry = &decoder->plan->tree.entries[number];
    struct tree_attributes attr = take_attributes(decoder);
    require(decoder, entry->primary == number && ((attr.mode ^ entry->attr.mode) & S_IFMT) == 0 &&
                         attr.size == entry->attr.size && attr.rdev == entry->attr.rdev);
    entry->attr = attr;
    decoder->plan->items[number].described = true;
    decoder->plan->items[number].xattrs = take_xattrs(decoder);
}

static uint32_t add_entry(struct decoder *decoder, uint32_t directory, struct slice name,
                          struct tree_attributes attr)
{
    struct plan *plan = decoder->plan;
    uint32_t number = tree_add(&plan->tree, directory, name, attr);
    if (decoder->item_capacity < plan->tree.capacity) {
        decoder->item_capacity = plan->tree.capacity;
        plan->items =
            base_realloc(plan->items, (size_t)decoder->item_capacity * sizeof *plan->items);
    }
    plan->items[number] = (struct plan_item){.origin = TREE_NONE, .basis = TREE_NONE};
    return number;
}

static uint32_t add_link(struct decoder *decoder, uint32_t directory, struct slice name,
                         uint32_t earlier)
{
    struct tree *tree = &decoder->plan->tree;
    require(decoder, !tree_is_directory(tree, earlier));
    uint32_t number = add_entry(decoder, directory, name, tree->entries[earlier].attr);
    tree->entries[number].primary = tree->entries[earlier].primary;
    return number;
}

static uint32_t add_reused(struct decoder *decoder, uint32_t directory, struct slice name,
                           uint32_t in_base)
{
    struct plan *plan = decoder->plan;
    uint32_t origin = decoder->base->entries[in_base].primary;
    if (plan->successors[origin] != TREE_NONE)
        return add_link(decoder, directory, name, plan->successors[origin]);
    uint32_t number = add_entry(decoder, directory, name, decoder->base->entries[origin].attr);
    plan->items[number].origin = origin;
    return plan->successors[origin] = number;
}

static void take_creation(struct decoder *decoder)
{
    struct tree_attributes attr = take_attributes(decoder);
    uint32_t number = add_entry(decoder, decoder->directory, decoder->name, attr);
    struct plan_item *item = &decoder->plan->items[number];
    item->described = true;
    item->xattrs = take_xattrs(decoder);
    item->target = take_text(&decoder->cursor, TARGET_SIZE_MAX);
    require(decoder, S_ISLNK(attr.mode) == (item->target.size > 0));
    uint32_t basis = (uint32_t)take_number(&decoder->cursor, decoder->base->count - 1);
    if (basis == TREE_TOP)
        return;
    require(decoder, S_ISREG(attr.mode) && S_ISREG(decoder->base->entries[basis].attr.mode));
    item->basis = basis;
}

static void take_record(struct decoder *decoder, bool inherited)
{
    struct cursor *cursor = &decoder->cursor;
    uint64_t action = take_number(cursor, PLAN_LINK);
    if (action == PLAN_REMOVE) {
        require(decoder, inherited);
    } else if (action == PLAN_CREATE) {
        take_creation(decoder);
    } else if (action == PLAN_LINK) {
        uint32_t earlier = (uint32_t)take_number(cursor, decoder->plan->tree.count - 1);
        add_link(decoder, decoder->directory, decoder->name, earlier);
    } else {
        uint32_t origin = (uint32_t)take_number(cursor, decoder->base->count - 1);
        uint32_t number = add_reused(decoder, decoder->directory, decoder->name, origin);
        if (action == PLAN_UPDATE)
            take_update(decoder, number);
    }
    take_head(decoder);
}

/* Merges the entries of the directory's origin with the directory's records. */
static void fill_directory(struct decoder *decoder, uint32_t directory)
{
    struct inherited old = inherited_of(decoder->base, decoder->plan->items[directory].origin);
    while (!decoder->cursor.bad && (old.at < old.end || decoder->directory == directory)) {
        struct slice name = slice_str(old.at < old.end ? decoder->base->entries[old.at].name : "");
        int order = decoder->directory != directory ? -1
                    : old.at == old.end             ? 1
                                                    : slice_compare(name, decoder->name);
        if (order < 0)
            add_reused(decoder, directory, name, old.at);
        else
            take_record(decoder, order == 0);
        old.at += order <= 0;
    }
}

bool plan_decode(const struct tree *base, struct slice bytes, struct plan *ret)
{
    *ret = (struct plan){.encoded = blob_copy(bytes),
                         .items = base_alloc(sizeof *ret->items),
                         .successors = tree_new_table(base)};
    struct decoder decoder = {.base = base,
                              .plan = ret,
                              .cursor = cursor_of(blob_slice(ret->encoded)),
                              .directory = TREE_TOP,
                              .name = slice_str("")};
    tree_init(&ret->tree);
    ret->tree.entries[TREE_TOP].attr = base->entries[TREE_TOP].attr;
    ret->items[TREE_TOP] = (struct plan_item){.origin = TREE_TOP, .basis = TREE_NONE};
    ret->successors[TREE_TOP] = TREE_TOP;
    uint64_t digest = take_number(&decoder.cursor, UINT64_MAX);
    if (take_number(&decoder.cursor, 1))
        take_update(&decoder, TREE_TOP);
    take_head(&decoder);
    for (uint32_t i = 0; i < ret->tree.count && !decoder.cursor.bad; i++)
        if (tree_is_directory(&ret->tree, i))
            fill_directory(&decoder, i);
    return !decoder.cursor.bad && decoder.directory == TREE_NONE &&
           digest == tree_shape_digest(&ret->tree);
}

bool plan_decode_listing(struct slice bytes, struct plan *ret)
{
    struct tree empty;
    tree_init(&empty);
    bool valid = plan_decode(&empty, bytes, ret);
    tree_free(&empty);
    return valid;
}

void plan_free(struct plan *plan)
{
    tree_free(&plan->tree);
    free(plan->items);
    free(plan->successors);
    blob_unref(&plan->encoded);
    *plan = (struct plan){0};
}

struct vfs_attributes plan_attributes(const struct plan *plan, uint32_t entry, struct arena *arena)
{
    struct vfs_attributes all = {.set = VFS_SET_MODE | VFS_SET_UID | VFS_SET_GID | VFS_SET_ATIME |
                                        VFS_SET_MTIME | VFS_SET_XATTRS,
                                 .attr = tree_attributes_to_stat(&plan->tree.entries[entry].attr)};
    assert(plan->items[entry].described);
    struct cursor cursor = cursor_of(plan->items[entry].xattrs), counter = cursor;
    for (; cursor_has_more(&counter); all.xattr_count++) {
        take_bytes(&counter);
        take_bytes(&counter);
    }
    if (all.xattr_count == 0)
        return all;
    struct vfs_xattr *xattrs = arena_alloc(arena, all.xattr_count * sizeof *xattrs);
    for (size_t i = 0; i < all.xattr_count; i++) {
        struct slice name = take_bytes(&cursor);
        xattrs[i].name = memcpy(arena_alloc(arena, name.size + 1), name.data, name.size);
        xattrs[i].value = take_bytes(&cursor);
    }
    all.xattrs = xattrs;
    return all;
}
