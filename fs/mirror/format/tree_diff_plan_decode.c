/* Decodes plans; see tree_diff_plan.h. The input is not trusted. Each directory of the base is used
 * at most once, so the new tree has no more entries than the base and the records together. */
#include "mirror/format/tree_diff_plan_format.h"

#include "fs/core/store/keys.h"
#include "fs/core/store/xattr_list.h"
#include "wire/file_pieces.h"

enum {
    TARGET_SIZE_MAX = 4095,
    /* More than any record whose extended attributes a file can have. */
    PLAN_RECORD_SIZE_MAX = 2 * FILE_XATTRS_MAX + 2 * TARGET_SIZE_MAX
};
#define SIZE_MAX_OF_FILE (UINT64_C(1) << 62)

struct decoder {
    const struct tree *base;
    struct plan *plan;
    struct scratch_reader reader;
    struct cursor *cursor; /* the cursor of `reader` */
    uint32_t directory;    /* directory of the next record; TREE_NONE after the last record */
    struct tree_name name; /* entry name in the next record */
};

static void require(struct decoder *decoder, bool condition)
{
    decoder->cursor->bad = decoder->cursor->bad || !condition;
}

/* Reads the directory and the name of the next record, which must follow the previous one. */
static void take_head(struct decoder *decoder)
{
    uint32_t previous = decoder->directory;
    decoder->directory = TREE_NONE;
    scratch_reader_fill(&decoder->reader, PLAN_RECORD_SIZE_MAX);
    if (!cursor_has_more(decoder->cursor))
        return;
    decoder->directory = (uint32_t)take_number(decoder->cursor, TREE_NONE - 1);
    struct slice name = take_text(decoder->cursor, TOYSTORE_COMPONENT_SIZE_MAX);
    require(decoder, name_check(name) == 0);
    require(decoder, decoder->directory > previous ||
                         (decoder->directory == previous &&
                          slice_compare(name, slice_str(decoder->name.text)) > 0));
    memcpy(decoder->name.text, name.data, name.size);
    decoder->name.text[name.size] = '\0';
}

/* Returns the offset and size, within the encoded plan, of `bytes`, which were just decoded. */
static struct plan_text text_of(const struct decoder *decoder, struct slice bytes)
{
    if (bytes.size == 0)
        return (struct plan_text){0};
    return (struct plan_text){scratch_reader_offset(&decoder->reader, bytes.data),
                              (uint32_t)bytes.size};
}

static struct plan_text take_xattrs(struct decoder *decoder)
{
    struct slice all = take_bytes(decoder->cursor), previous = slice_str("");
    struct cursor cursor = cursor_of(all);
    while (cursor_has_more(&cursor)) {
        struct slice name = take_text(&cursor, XATTR_NAME_SIZE_MAX);
        require(decoder, slice_compare(name, previous) > 0);
        require(decoder, take_bytes(&cursor).size <= XATTR_VALUE_SIZE_MAX);
        previous = name;
    }
    require(decoder, !cursor.bad);
    return text_of(decoder, all);
}

static struct tree_attributes take_attributes(struct decoder *decoder)
{
    struct cursor *cursor = decoder->cursor;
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

/* Decodes new attributes for the entry `number`, which reuses a file that the receiver has. */
static void take_update(struct decoder *decoder, uint32_t number)
{
    struct plan *plan = decoder->plan;
    struct tree_entry entry = tree_get(&plan->tree, number);
    struct plan_item item = plan_items_get(&plan->items, number);
    struct tree_attributes attr = take_attributes(decoder);
    require(decoder, entry.primary == number && tree_same_kind(attr, entry.attr) &&
                         attr.size == entry.attr.size && attr.rdev == entry.attr.rdev);
    tree_set_attributes(&plan->tree, number, attr);
    item.described = true;
    item.xattrs = take_xattrs(decoder);
    plan_items_set(&plan->items, number, item);
}

static uint32_t add_entry(struct decoder *decoder, uint32_t directory, const char *name,
                          struct tree_attributes attr)
{
    struct tree *tree = &decoder->plan->tree;
    require(decoder, tree->count + 1 < TREE_ENTRIES_MAX);
    return tree_add(tree, directory, slice_str(name), &(struct tree_entry){.attr = attr});
}

static uint32_t add_link(struct decoder *decoder, uint32_t directory, const char *name,
                         uint32_t earlier)
{
    struct tree *tree = &decoder->plan->tree;
    struct tree_entry linked = tree_get(tree, earlier);
    require(decoder, !S_ISDIR(linked.attr.mode));
    uint32_t number = add_entry(decoder, directory, name, linked.attr);
    tree_set_primary(tree, number, linked.primary);
    return number;
}

static uint32_t add_reused(struct decoder *decoder, uint32_t directory, const char *name,
                           uint32_t in_base)
{
    struct plan *plan = decoder->plan;
    uint32_t origin = tree_get(decoder->base, in_base).primary;
    uint32_t number = entry_map_get(&plan->successors, origin);
    if (number != TREE_NONE)
        return add_link(decoder, directory, name, number);
    number = add_entry(decoder, directory, name, tree_get(decoder->base, origin).attr);
    plan_items_set(&plan->items, number, (struct plan_item){.origin = origin, .basis = TREE_NONE});
    entry_map_set(&plan->successors, origin, number);
    return number;
}

static void take_creation(struct decoder *decoder)
{
    struct tree_attributes attr = take_attributes(decoder);
    struct plan_item item = {.origin = TREE_NONE, .basis = TREE_NONE, .described = true};
    item.xattrs = take_xattrs(decoder);
    item.target = text_of(decoder, take_text(decoder->cursor, TARGET_SIZE_MAX));
    require(decoder, S_ISLNK(attr.mode) == (item.target.size > 0));
    uint32_t basis = (uint32_t)take_number(decoder->cursor, decoder->base->count - 1);
    if (basis != TREE_TOP) {
        require(decoder, S_ISREG(attr.mode) && S_ISREG(tree_get(decoder->base, basis).attr.mode));
        item.basis = basis;
    }
    plan_items_set(&decoder->plan->items,
                   add_entry(decoder, decoder->directory, decoder->name.text, attr), item);
}

static void take_record(struct decoder *decoder, bool inherited)
{
    struct cursor *cursor = decoder->cursor;
    uint64_t action = take_number(cursor, PLAN_LINK);
    if (action == PLAN_REMOVE) {
        require(decoder, inherited);
    } else if (action == PLAN_CREATE) {
        take_creation(decoder);
    } else if (action == PLAN_LINK) {
        uint32_t earlier = (uint32_t)take_number(cursor, decoder->plan->tree.count - 1);
        add_link(decoder, decoder->directory, decoder->name.text, earlier);
    } else {
        uint32_t origin = (uint32_t)take_number(cursor, decoder->base->count - 1);
        uint32_t number = add_reused(decoder, decoder->directory, decoder->name.text, origin);
        if (action == PLAN_UPDATE)
            take_update(decoder, number);
    }
    take_head(decoder);
}

/* Builds the entries of `directory` by merging its old entries with the plan's change records. */
static void fill_directory(struct decoder *decoder, uint32_t directory)
{
    struct tree_range old =
        tree_children(decoder->base, plan_items_get(&decoder->plan->items, directory).origin);
    while (!decoder->cursor->bad && (old.at < old.end || decoder->directory == directory)) {
        struct tree_name name = tree_name_of(decoder->base, old.at < old.end ? old.at : TREE_TOP);
        int order = decoder->directory != directory ? -1
                    : old.at == old.end             ? 1
                                                    : strcmp(name.text, decoder->name.text);
        if (order < 0)
            add_reused(decoder, directory, name.text, old.at);
        else
            take_record(decoder, order == 0);
        old.at += order <= 0;
    }
}

bool plan_decode(const struct tree *base, struct scratch_buf bytes, struct plan *ret)
{
    *ret = (struct plan){.items = plan_items_new(base->scratch),
                         .successors = entry_map_new(base->scratch)};
    struct decoder decoder = {
        .base = base, .plan = ret, .reader.from = &ret->items.texts, .directory = TREE_TOP};
    decoder.cursor = &decoder.reader.cursor;
    ret->items.texts = bytes;
    tree_init(&ret->tree, base->scratch);
    tree_set_attributes(&ret->tree, TREE_TOP, tree_get(base, TREE_TOP).attr);
    plan_items_set(&ret->items, TREE_TOP,
                   (struct plan_item){.origin = TREE_TOP, .basis = TREE_NONE});
    entry_map_set(&ret->successors, TREE_TOP, TREE_TOP);
    scratch_reader_fill(&decoder.reader, PLAN_RECORD_SIZE_MAX);
    uint64_t digest = take_number(decoder.cursor, UINT64_MAX);
    if (take_number(decoder.cursor, 1))
        take_update(&decoder, TREE_TOP);
    take_head(&decoder);
    for (uint32_t i = 0; i < ret->tree.count && !decoder.cursor->bad; i++)
        if (tree_is_directory(&ret->tree, i))
            fill_directory(&decoder, i);
    buf_free(&decoder.reader.window);
    return !decoder.cursor->bad && decoder.directory == TREE_NONE &&
           digest == tree_shape_digest(&ret->tree);
}

bool plan_decode_listing(struct scratch_buf bytes, struct plan *ret)
{
    struct tree empty;
    tree_init(&empty, bytes.scratch);
    bool valid = plan_decode(&empty, bytes, ret);
    tree_free(&empty);
    return valid;
}
