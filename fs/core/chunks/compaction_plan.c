/* compaction_plan: see compaction_plan.h. */
#include "fs/core/chunks/compaction_plan.h"

#include <stdlib.h>

enum {
    LIMIT_PERCENT = 170,   /* of the file's data; a higher limit finds emptier chunks */
    WASTE_FRACTION = 20,   /* of the data; less in sparse chunks is not worth a search in windows */
    BATCH_BYTES = 2 << 20, /* a run frees up to half of this beyond the limit, so runs are rare */
    EXTENT_COST = 1024,
    SEARCH_COST = 512, /* of an extent in a window */
    ROUND_BYTES = 8 << 20,
    WHOLE_EXTENTS = 16384, /* a file with more is searched in windows */
    WINDOW_FRACTION = 8,   /* of that number */

    /* A range is merged if its adjoining extents have this size on average. Merging those of whole
     * blocks would triple the writes and the snapshots of a database, and so waits until their
     * number is a burden. */
    TINY_EXTENT_SIZE = 1024,
    SMALL_EXTENT_SIZE = 8192,
    MANY_EXTENTS = 1 << 20
};

static size_t whole_extents_max(const struct fs *fs)
{
    return fs_threshold(fs->config.thresholds.searched_extents, WHOLE_EXTENTS);
}

static bool is_searched_whole(const struct fs *fs, const struct extent_map *map)
{
    return map->pages.summary.count <= whole_extents_max(fs);
}

static uint64_t limit_of(const struct extent_map *map)
{
    return map->bytes / 100 * LIMIT_PERCENT;
}

/* Counts a chunk twice if both the pages and the top layer refer to it. */
static uint64_t allocated_bytes(const struct extent_map *map)
{
    struct segments chunks = {0};
    uint64_t sum = map->usage.summary.bytes;
    extent_map_top_chunks(map, &chunks);
    for (size_t i = 0; i < chunks.count; i++)
        sum += chunks.items[i]->size;
    segments_free(&chunks);
    return sum;
}

static bool takes_too_much_space(const struct fs *fs, const struct extent_map *map)
{
    return (is_searched_whole(fs, map) ||
            map->usage.summary.score >= map->bytes / WASTE_FRACTION) &&
           allocated_bytes(map) > limit_of(map);
}

/* Returns the least score (wire/extent_page_format.h) of a leaf whose extents are merged. */
static uint64_t score_to_merge(const struct fs *fs, const struct extent_map *map)
{
    size_t many = fs_threshold(fs->config.thresholds.many_extents, MANY_EXTENTS);
    return map->pages.summary.count > many ? (1 << 20) / SMALL_EXTENT_SIZE
                                           : (1 << 20) / TINY_EXTENT_SIZE;
}

static bool is_fragmented(const struct fs *fs, const struct extent_map *map)
{
    return map->pages.summary.score >= score_to_merge(fs, map);
}

uint64_t compaction_budget(const struct fs *fs, const struct compaction_input *input)
{
    uint64_t changed_bytes = input->written_bytes + input->removed_bytes;
    if (changed_bytes == 0 ||
        (!is_fragmented(fs, input->target) && !takes_too_much_space(fs, input->target)))
        return 0;
    return 2 * (changed_bytes + (uint64_t)input->writes * EXTENT_COST) + BATCH_BYTES;
}

/* Appends the visible extents of chunks in a covered range. */
static void list_extents(const struct extent_map *map, struct file_range range, struct extents *ret)
{
    struct extent piece;
    for (uint64_t at = range.offset; extent_map_piece(map, at, range.end, &piece);
         at = piece.offset + piece.size)
        if (!op_none(&piece.segment->chunk))
            extents_write(ret, piece.offset, piece.size, piece.segment, piece.start);
}

/* ---- sparse chunks ---- */

/* A chunk that has extents in the searched range. */
struct candidate {
    const struct segment *chunk;
    size_t number;  /* index of this chunk in the order in which the search found the chunks */
    uint64_t found; /* bytes of this chunk that the searched range uses */
    size_t extents;
    uint64_t live; /* bytes of this chunk that the whole file uses */
    bool is_chosen;
};

struct search {
    struct extents extents;
    struct candidate *candidates;
    size_t *numbers; /* for each extent, the index of its chunk in `candidates` */
    size_t count;
};

static void search_range(struct search *search, const struct extent_map *map,
                         struct file_range range)
{
    struct map by_name = {0};
    list_extents(map, range, &search->extents);
    search->candidates = base_alloc((search->extents.count + 1) * sizeof *search->candidates);
    search->numbers = base_alloc((search->extents.count + 1) * sizeof *search->numbers);
    for (size_t i = 0; i < search->extents.count; i++) {
        const struct extent *extent = &search->extents.items[i];
        struct piece_key key = piece_key_of(&extent->segment->chunk, false);
        struct candidate *candidate = map_get(&by_name, slice_of(&key, sizeof key));
        if (candidate == NULL) {
            candidate = &search->candidates[search->count];
            *candidate = (struct candidate){.chunk = extent->segment, .number = search->count++};
            map_put(&by_name, slice_of(&key, sizeof key), candidate);
        }
        candidate->live = candidate->found += extent->size;
        candidate->extents++;
        search->numbers[i] = candidate->number;
    }
    map_free(&by_name);
}

static void search_free(struct search *search)
{
    extents_free(&search->extents);
    free(search->candidates);
    free(search->numbers);
}

/* A chunk that only the top layer has is new, and counts as full. */
static void look_up_live_bytes(struct search *search, const struct extent_map *map,
                               struct page_hold *hold)
{
    struct tree_reader reader = {&map->usage, map->cache, hold};
    struct chunk_usage usage;
    for (struct candidate *at = search->candidates; at < search->candidates + search->count; at++) {
        struct op_id name = op_from_public(at->chunk->chunk);
        if (chunk_is_sparse(at->chunk->size, at->found))
            at->live = page_tree_usage(reader, &name, &usage) == FIND_FOUND
                           ? max_u64(usage.referenced, at->found)
                           : at->chunk->size;
    }
}

static int compare_liveness(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    int order = compare_u64(a->live * b->chunk->size, b->live * a->chunk->size);
    return order != 0 ? order : compare_u64(a->number, b->number);
}

/* Chooses sparse chunks, the emptiest first, until `excess` bytes are freed. Appends their extents
 * to `ret`. Moving a share of a chunk's live bytes counts as freeing that share of it. */
static void choose_chunks(struct compaction_plan *plan, struct search *search, uint64_t excess,
                          struct extents *ret)
{
    struct candidate *sorted = base_copy(search->candidates, (search->count + 1) * sizeof *sorted);
    uint64_t freed = 0, copied = 0;
    qsort(sorted, search->count, sizeof *sorted, compare_liveness);
    for (const struct candidate *next = sorted; next < sorted + search->count; next++) {
        uint64_t size = next->chunk->size;
        if (!chunk_is_sparse(size, next->live) || freed >= excess || copied >= ROUND_BYTES ||
            plan->spent >= plan->budget)
            break;
        search->candidates[next->number].is_chosen = true;
        freed += (size - next->live) * next->found / next->live;
        copied += next->found;
        plan->spent += next->found == next->live ? size : next->found + next->extents * EXTENT_COST;
    }
    free(sorted);
    for (size_t i = 0; i < search->extents.count; i++) {
        const struct extent *extent = &search->extents.items[i];
        if (search->candidates[search->numbers[i]].is_chosen)
            extents_write(ret, extent->offset, extent->size, extent->segment, extent->start);
    }
}

static enum find_result plan_whole(struct compaction_plan *plan, const struct extent_map *map,
                                   struct page_hold *hold, struct extents *ret)
{
    const struct file_range all = {0, UINT64_MAX};
    struct search search = {0};
    uint64_t visible = 0;
    if (!extent_map_cover(map, all, hold))
        return FIND_UNKNOWN;
    search_range(&search, map, all);
    for (size_t i = 0; i < search.count; i++)
        visible += search.candidates[i].chunk->size;
    uint64_t goal = limit_of(map) - min_u64(map->bytes / 4, BATCH_BYTES / 2);
    choose_chunks(plan, &search, visible - min_u64(visible, goal), ret);
    search_free(&search);
    plan->is_space_done = ret->bytes < ROUND_BYTES;
    return ret->count > 0 || visible < allocated_bytes(map) ? FIND_FOUND : FIND_NOTHING;
}

/* Returns the next window, which is whole leaves, and the number of their extents. */
static struct file_range next_window(const struct compaction_plan *plan,
                                     const struct extent_map *map, struct page_hold *hold,
                                     uint64_t *ret_count)
{
    struct tree_reader reader = {&map->pages, map->cache, hold};
    uint64_t offset = map->compaction_offset < map->pages.summary.end ? map->compaction_offset : 0;
    struct file_range window = {offset, offset};
    struct file_page leaf;
    *ret_count = 0;
    while (*ret_count <= whole_extents_max(plan->fs) / WINDOW_FRACTION &&
           page_tree_scored_leaf(reader, window.end, 0, &leaf) == FIND_FOUND) {
        window.end = leaf.summary.end;
        *ret_count += leaf.rows;
    }
    return window;
}

static enum find_result plan_window(struct compaction_plan *plan, struct extent_map *map,
                                    struct page_hold *hold, struct extents *ret)
{
    struct search search = {0};
    uint64_t count;
    struct file_range window = next_window(plan, map, hold, &count);
    if (page_hold_lacks(hold) || !extent_map_cover(map, window, hold))
        return FIND_UNKNOWN;
    search_range(&search, map, window);
    look_up_live_bytes(&search, map, hold);
    if (!page_hold_lacks(hold))
        choose_chunks(plan, &search, UINT64_MAX, ret);
    search_free(&search);
    if (page_hold_lacks(hold))
        return FIND_UNKNOWN;
    if (ret->bytes < ROUND_BYTES)
        map->compaction_offset = window.end;
    plan->spent += count * SEARCH_COST;
    plan->searched += count;
    plan->is_space_done = plan->searched >= map->pages.summary.count;
    return ret->count > 0 ? FIND_FOUND : FIND_NOTHING;
}

/* ---- fragmented ranges ---- */

/* Appends the extents that adjoin another one. Holes stay holes. */
static void choose_adjoining(const struct extents *all, struct extents *ret)
{
    for (size_t i = 0; i < all->count && ret->bytes < ROUND_BYTES; i++) {
        const struct extent *extent = &all->items[i];
        if ((i > 0 && extent[-1].offset + extent[-1].size == extent->offset) ||
            (i + 1 < all->count && extent->offset + extent->size == extent[1].offset))
            extents_write(ret, extent->offset, extent->size, extent->segment, extent->start);
    }
}

/* Takes the leaves that are at least half as fragmented as the worst one. */
static enum find_result plan_merge(struct compaction_plan *plan, const struct extent_map *map,
                                   struct page_hold *hold, struct extents *ret)
{
    struct tree_reader reader = {&map->pages, map->cache, hold};
    uint64_t score = max_u64(score_to_merge(plan->fs, map), map->pages.summary.score / 2);
    uint64_t cost = 0, cost_max = min_u64(plan->budget - plan->spent, ROUND_BYTES);
    struct extents all = {0};
    struct file_page leaf = {0};
    while (cost < cost_max &&
           page_tree_scored_leaf(reader, leaf.summary.end, score, &leaf) == FIND_FOUND) {
        struct file_range range = {leaf.summary.first.sequence, leaf.summary.end};
        cost += leaf.summary.bytes + (uint64_t)leaf.rows * EXTENT_COST;
        if (extent_map_cover(map, range, hold))
            list_extents(map, range, &all);
    }
    if (!page_hold_lacks(hold)) {
        choose_adjoining(&all, ret);
        plan->spent += cost;
    }
    extents_free(&all);
    return page_hold_lacks(hold) ? FIND_UNKNOWN : cost > 0 ? FIND_FOUND : FIND_NOTHING;
}

/* Merging comes first, because it leaves sparse chunks behind, and empties others. */
enum find_result compaction_plan_round(struct compaction_plan *plan, struct extent_map *map,
                                       struct page_hold *hold, struct extents *ret)
{
    enum find_result result = FIND_NOTHING;
    bool needs_space = !plan->is_space_done && takes_too_much_space(plan->fs, map);
    if (plan->spent < (needs_space ? plan->budget / 2 : plan->budget) &&
        is_fragmented(plan->fs, map))
        result = plan_merge(plan, map, hold, ret);
    while (result == FIND_NOTHING && needs_space && !plan->is_space_done &&
           plan->spent < plan->budget) {
        result = is_searched_whole(plan->fs, map) ? plan_whole(plan, map, hold, ret)
                                                  : plan_window(plan, map, hold, ret);
        if (result == FIND_NOTHING)
            page_hold_free(hold);
    }
    return result;
}
