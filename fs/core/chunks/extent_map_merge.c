/* extent_map_merge: see extent_map_merge.h.
 *
 *   COUNT    reads all leaves of a map that has no usage tree, and notes their references
 *   EXTENTS  edits the extent tree, and notes the references that it removes
 *   USAGE    applies the noted changes to the usage tree; also in between, if there are many
 *
 * The references of the new extents are noted before any is removed. A chunk whose count reaches
 * zero is therefore unused for good. */
#include "fs/core/chunks/extent_map_merge.h"
#include "fs/core/chunks/file_record.h"
#include "fs/core/chunks/btree_leaf_edits.h"

#include <stdlib.h>

enum {
    COUNT_LEAVES = 32,         /* of one round of COUNT */
    ROUND_EXTENTS = 65536,     /* new ones, in one round of EXTENTS */
    USAGE_CHANGES_MAX = 262144 /* more are applied before anything else */
};

#define STATE(name) MERGE_##name
#define TO(name)    (1u << MERGE_##name)
#define MERGE_STATES(S)                                                                            \
    S(NEW, NULL, TO(COUNT) | TO(EXTENTS))                                                          \
    S(COUNT, merge_run, TO(USAGE) | TO(EXTENTS) | TO(END))                                         \
    S(EXTENTS, merge_run, TO(USAGE) | TO(END))                                                     \
    S(USAGE, merge_run, TO(COUNT) | TO(EXTENTS) | TO(END))                                         \
    S(END, merge_end, 0)
enum { MERGE_STATES(OPERATION_ENUM) };

struct merge {
    uint8_t state;
    struct fs *fs;
    struct map_merge_input input;
    struct page_writer writer;
    struct leaf_edits edits;
    /* file offset up to which the COUNT step has read the leaves, or UINT64_MAX */
    uint64_t counted;
    struct op_id extents_at; /* where the next round of EXTENTS begins */
    struct op_id usage_at;
    bool only_counts, has_ended_round;
    struct page_hold needed, fresh;
    size_t awaited; /* uploads in changes->pages whose end is, or was, waited for */
    size_t pending;
    int error;
    waitq_fn *done;
    void *arg;
};

static void merge_run(struct merge *op), merge_end(struct merge *op);

static bool merge_invariant(const struct merge *op)
{
    return op->pending == 0 && (op->error == 0 || op->state == MERGE_END);
}

static void merge_trace(const struct merge *op, const char *type, const char *from, const char *to)
{
    struct file_key key;
    file_record_key(&key, &op->input.file);
    fs_trace(op->fs, file_key_slice(&key), type, from, to);
}

STATE_MACHINE(merge, MERGE_STATES, merge_invariant, merge_trace)

void map_changes_free(struct map_changes *changes)
{
    segments_free(&changes->pages);
    segments_free(&changes->chunks);
    piece_list_free(&changes->unused);
}

void map_changes_move(struct map_changes *to, struct map_changes *from)
{
    for (size_t i = 0; i < from->pages.count; i++)
        segments_add(&to->pages, from->pages.items[i]);
    for (size_t i = 0; i < from->chunks.count; i++)
        segments_add(&to->chunks, from->chunks.items[i]);
    for (size_t i = 0; i < from->unused.count; i++)
        piece_list_add(&to->unused, from->unused.items[i].op, from->unused.items[i].is_page);
    map_changes_free(from);
}

bool map_is_indexed(const struct fs *fs, const struct extent_map *map)
{
    return fs_allows(fs, PROTOCOL_PAGE_TREES) || map->pages.height > 1 || map->usage.height > 0;
}

bool map_needs_merge(const struct fs *fs, const struct extent_map *map)
{
    if (!extent_map_has_pages(map))
        return false;
    return map->holes.count > 0 || (map_is_indexed(fs, map) && map->usage.height == 0);
}

/* ---- rounds. Each returns false if it needs pages that are missing. ---- */

static bool is_end(struct op_id key)
{
    struct op_id end = key_after_all();
    return op_id_equal(&key, &end);
}

static bool count_round(struct merge *op)
{
    const struct extent_map *map = op->input.map;
    struct tree_reader reader = {&map->pages, map->cache, &op->needed};
    struct slice leaves[COUNT_LEAVES];
    struct file_page leaf;
    uint64_t offset = op->counted;
    size_t count = 0;
    while (count < COUNT_LEAVES && page_tree_scored_leaf(reader, offset, 0, &leaf) == FIND_FOUND) {
        page_cache_rows(map->cache, &leaf, &op->needed, &leaves[count++]);
        offset = leaf.summary.end;
    }
    if (page_hold_lacks(&op->needed))
        return false;
    for (size_t i = 0; i < count; i++)
        leaf_edits_count(&op->edits, leaves[i]);
    op->counted = count < COUNT_LEAVES ? UINT64_MAX : offset;
    return true;
}

static bool edit_round(struct merge *op, struct page_tree *tree, struct tree_edits edits,
                       struct key_range range, struct op_id *ret_next)
{
    page_edit_plan(tree, op->writer.cache, &edits, &range, &op->needed);
    if (page_hold_lacks(&op->needed))
        return false;
    page_edit_apply(tree, &op->writer, &edits, range);
    *ret_next = range.until;
    return true;
}

static bool extents_round(struct merge *op)
{
    struct extent_map *map = op->input.map;
    struct key_range range = {op->extents_at, key_after_all()};
    size_t limit = extents_find(&map->top, op->extents_at.sequence) + ROUND_EXTENTS;
    if (limit < map->top.count)
        range.until = (struct op_id){.sequence = map->top.items[limit].offset};
    return edit_round(op, &map->pages, leaf_edits_of_extents(&op->edits), range, &op->extents_at);
}

static bool usage_round(struct merge *op)
{
    struct key_range range = {op->usage_at, key_after_all()};
    return edit_round(op, &op->input.map->usage, leaf_edits_of_usage(&op->edits), range,
                      &op->usage_at);
}

/* ---- the loop ---- */

static unsigned next_state(struct merge *op)
{
    if (op->state == MERGE_USAGE && !is_end(op->usage_at))
        return MERGE_USAGE;
    if (op->state == MERGE_USAGE)
        op->edits.change_count = 0;
    bool is_edited = op->counted == UINT64_MAX && is_end(op->extents_at);
    if (op->state == MERGE_USAGE && is_edited)
        return MERGE_END;
    if (!is_edited && op->edits.change_count < USAGE_CHANGES_MAX)
        return op->counted < UINT64_MAX ? MERGE_COUNT : MERGE_EXTENTS;
    leaf_edits_sort_changes(&op->edits);
    op->usage_at = (struct op_id){0};
    return MERGE_USAGE;
}

static void merge_on_request_ended(void *arg, int error)
{
    struct merge *op = arg;
    if (error < 0 && op->error == 0)
        op->error = error;
    if (error == 0)
        chunks_note_progress(op->fs, &op->input.file);
    if (--op->pending == 0)
        merge_run(op);
}

static void await_uploads(struct merge *op)
{
    const struct segments *pages = &op->input.changes->pages;
    for (; op->awaited < pages->count; op->awaited++) {
        struct segment *page = pages->items[op->awaited];
        if (page->state == SEGMENT_FAILED && op->error == 0)
            op->error = op->input.outbox->failed;
        if (page->state != SEGMENT_SENDING)
            continue;
        op->pending++;
        segment_wait(page, merge_on_request_ended, op);
    }
}

/* Runs one batch of the merge. Returns false if it has begun to fetch missing pages instead. */
static bool run_round(struct merge *op)
{
    bool is_done = op->state == MERGE_COUNT     ? count_round(op)
                   : op->state == MERGE_EXTENTS ? extents_round(op)
                                                : usage_round(op);
    if (!is_done) {
        op->pending++;
        page_hold_fetch(&op->needed, merge_on_request_ended, op);
        return false;
    }
    if (op->edits.is_inconsistent) {
        fs_log(op->fs, 0, "the pages of a large file disagree about its chunks; copy the file");
        op->error = -EIO;
    }
    await_uploads(op);
    if (op->writer.is_indexed) /* otherwise they all stay; see merge_end() */
        page_hold_free(&op->needed);
    return true;
}

/* Continues the merge until it must wait. Each batch waits for the uploads of the previous one. */
static void merge_run(struct merge *op)
{
    while (op->error == 0 && op->pending == 0) {
        if (op->writer.is_indexed)
            page_hold_free(&op->fresh);
        if (op->has_ended_round) {
            unsigned next = next_state(op);
            op->has_ended_round = false;
            if (next != op->state) {
                merge_move(op, next);
                return;
            }
        }
        op->has_ended_round = run_round(op);
    }
    if (op->pending == 0)
        merge_move(op, MERGE_END);
}

/* Drops the merged extents and holes from the map. Extents with inline data stay in map->top. */
static void clear_merged(struct extent_map *map)
{
    struct extents patches = {0};
    for (size_t i = 0; i < map->top.count; i++) {
        const struct extent *extent = &map->top.items[i];
        if (op_none(&extent->segment->chunk))
            extents_write(&patches, extent->offset, extent->size, extent->segment, extent->start);
    }
    extents_free(&map->top);
    map->top = patches;
    map->holes.count = map->unsettled = 0;
    map->bytes = map->pages.summary.bytes + patches.bytes;
}

static void merge_end(struct merge *op)
{
    struct extent_map *map = op->input.map;
    if (op->error == 0 && page_tree_page_count(&map->pages) > RECORD_PAGES_MAX)
        op->error = -EFBIG;
    if (op->error == 0 && !op->only_counts) {
        clear_merged(map);
        map->has_unsynced_pages = true;
        if (op->writer.is_indexed)
            segments_free(&map->resident);
        else
            extent_map_keep_pages(map);
    }
    page_hold_free(&op->needed);
    page_hold_free(&op->fresh);
    leaf_edits_free(&op->edits);
    op->done(op->arg, op->error);
    free(op);
}

static struct merge *merge_new(struct fs *fs, const struct map_merge_input *input, waitq_fn *done,
                               void *arg)
{
    struct extent_map *map = input->map;
    struct merge *op = base_alloc(sizeof *op);
    if (!page_cache_is_of(map->cache, &input->file)) {
        assert(!extent_map_has_pages(map));
        page_cache_unref(map->cache);
        map->cache = page_cache_new(fs, &input->file);
    }
    *op = (struct merge){.fs = fs,
                         .input = *input,
                         .writer = {.fs = fs,
                                    .cache = map->cache,
                                    .outbox = input->outbox,
                                    .is_indexed = map_is_indexed(fs, map),
                                    .durable_max = input->durable_pages,
                                    .created = &input->changes->pages,
                                    .replaced = &input->changes->unused,
                                    .fresh = &op->fresh},
                         .counted = map->usage.root == NULL ? 0 : UINT64_MAX,
                         .awaited = input->changes->pages.count,
                         .done = done,
                         .arg = arg};
    op->edits = (struct leaf_edits){.map = map, .unused = &input->changes->unused};
    return op;
}

void map_count_usage(struct fs *fs, const struct map_merge_input *input, waitq_fn *done, void *arg)
{
    struct merge *op = merge_new(fs, input, done, arg);
    assert(op->counted == 0 && !op->writer.is_indexed);
    op->only_counts = true;
    op->extents_at = key_after_all();
    merge_move(op, MERGE_COUNT);
}

void map_merge(struct fs *fs, const struct map_merge_input *input, waitq_fn *done, void *arg)
{
    struct merge *op = merge_new(fs, input, done, arg);
    struct map_changes merged = {0};
    leaf_edits_count_top(&op->edits);
    extent_map_top_chunks(input->map, &merged.chunks);
    map_changes_move(input->changes, &merged);
    merge_move(op, op->counted == 0 ? MERGE_COUNT : MERGE_EXTENTS);
}
