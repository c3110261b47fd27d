/* chunk_refs: reference counts of a file's chunks, in a hash table with open addressing. */
#include "fs/core/chunks/chunk_refs.h"
#include "fs/core/store/keys.h"

#include "base/hash.h"

#include <stdlib.h>

void chunk_refs_free(struct chunk_refs *named)
{
    for (size_t i = 0; i < named->capacity; i++)
        free(named->places[i].ranges);
    free(named->places);
    *named = (struct chunk_refs){0};
}

/* Returns the chunk's slot, or the free slot where it belongs. */
static struct chunk_ref_slot *slot_of(const struct chunk_refs *named,
                                      const struct toystore_op *chunk)
{
    uint64_t session = hash64(slice_of(chunk->session, sizeof chunk->session));
    size_t at = (size_t)hash64_seeded(slice_of(&chunk->sequence, sizeof chunk->sequence), session);
    while (true) {
        struct chunk_ref_slot *slot = &named->places[at++ & (named->capacity - 1)];
        if (op_none(&slot->chunk) || op_equal(&slot->chunk, chunk))
            return slot;
    }
}

static void grow(struct chunk_refs *named)
{
    struct chunk_refs old = *named;
    size_t alive = 0;
    for (size_t i = 0; i < old.capacity; i++)
        alive += old.places[i].times > 0;
    named->used = alive;
    named->capacity = 64;
    while (named->capacity < 4 * alive)
        named->capacity *= 2;
    named->places = base_alloc(named->capacity * sizeof *named->places);
    for (size_t i = 0; i < old.capacity; i++)
        if (old.places[i].times > 0)
            *slot_of(named, &old.places[i].chunk) = old.places[i];
    free(old.places);
}

static void add_range(struct chunk_ref_slot *slot, const struct extent *extent)
{
    size_t count = slot->range_count++;
    if ((count & (count - 1)) == 0) /* the capacity is the next power of two */
        slot->ranges = base_realloc(slot->ranges, max_size(2 * count, 1) * sizeof *slot->ranges);
    slot->ranges[count] = (struct file_range){extent->offset, extent->offset + extent->size};
}

static void add_refs(struct chunk_refs *named, const struct extent *extents, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct toystore_op *chunk = &extents[i].segment->chunk;
        if (op_none(chunk))
            continue;
        if (2 * (named->used + 1) > named->capacity)
            grow(named);
        struct chunk_ref_slot *slot = slot_of(named, chunk);
        if (op_none(&slot->chunk)) {
            slot->chunk = *chunk;
            named->used++;
        }
        if (slot->times++ == 0) {
            slot->size = extents[i].segment->size;
            slot->generation = named->generation;
            named->allocated += slot->size;
        }
        slot->referenced += extents[i].size;
        if (slot->generation == named->generation)
            add_range(slot, &extents[i]);
    }
}

static void drop_refs(struct chunk_refs *named, const struct extent *extents, size_t count,
                      struct segments *unused)
{
    for (size_t i = 0; i < count; i++) {
        struct segment *segment = extents[i].segment;
        if (op_none(&segment->chunk))
            continue;
        struct chunk_ref_slot *slot = slot_of(named, &segment->chunk);
        assert(slot->times > 0);
        slot->referenced -= extents[i].size;
        if (--slot->times > 0)
            continue;
        named->allocated -= slot->size;
        free(slot->ranges);
        *slot = (struct chunk_ref_slot){.chunk = segment->chunk};
        segments_add(unused, segment);
    }
}

bool chunk_refs_has(const struct chunk_refs *named, const struct toystore_op *chunk)
{
    return named->capacity > 0 && slot_of(named, chunk)->times > 0;
}

void chunk_refs_count(struct chunk_refs *named, const struct extent_map *version)
{
    if (named->generation > 0)
        return;
    named->generation = 1;
    for (size_t i = 0; i < version->page_count; i++)
        add_refs(named, version->pages[i]->items, version->pages[i]->count);
    add_refs(named, version->top.items, version->top.count);
}

void chunk_refs_replace(struct chunk_refs *named, const struct extent_map *old,
                        const struct extent_map *now, struct segments *unused)
{
    const struct extent_page *page;
    chunk_refs_count(named, old);
    named->generation++;
    for (size_t at[2] = {0}; (page = extent_map_differs(now, old, at)) != NULL;)
        add_refs(named, page->items, page->count);
    add_refs(named, now->top.items, now->top.count);
    for (size_t at[2] = {0}; (page = extent_map_differs(old, now, at)) != NULL;) {
        drop_refs(named, page->items, page->count, unused);
        if (page->stored)
            segments_add(unused, page->stored);
    }
    drop_refs(named, old->top.items, old->top.count, unused);
}

/* ---- sparse chunks ---- */

/* Subtracts from each chunk's `referenced` count the bytes that newer extents in the map's top
 * layer override. With `undo`, adds them back. */
static void discount_overridden(struct chunk_refs *named, const struct extent_map *version,
                                bool undo)
{
    const struct extent_map pages = {.pages = version->pages, .page_count = version->page_count};
    struct extent piece;
    for (size_t i = 0; i < version->top.count; i++) {
        uint64_t at = version->top.items[i].offset, end = at + version->top.items[i].size;
        for (; extent_map_piece(&pages, at, &piece) && piece.offset < end;
             at = piece.offset + piece.size) {
            uint32_t size = (uint32_t)min_u64(piece.size, end - piece.offset);
            slot_of(named, &piece.segment->chunk)->referenced += undo ? size : -size;
        }
    }
}

static int compare_liveness(const void *left, const void *right)
{
    const struct sparse_chunk *a = left, *b = right;
    uint64_t a_share = (uint64_t)a->live * b->slot->size;
    uint64_t b_share = (uint64_t)b->live * a->slot->size;
    if (a_share != b_share)
        return a_share < b_share ? -1 : 1;
    return (a->slot > b->slot) - (a->slot < b->slot);
}

size_t chunk_refs_sparse(struct chunk_refs *named, const struct extent_map *version, size_t first,
                         size_t slots, struct sparse_chunk **ret)
{
    size_t count = 0;
    slots = min_size(slots, named->capacity);
    struct sparse_chunk *sparse = base_alloc((slots + 1) * sizeof *sparse);
    discount_overridden(named, version, false);
    for (size_t i = 0; i < slots; i++) {
        const struct chunk_ref_slot *slot = &named->places[(first + i) & (named->capacity - 1)];
        if (slot->times > 0 && 2 * (uint64_t)slot->referenced < slot->size)
            sparse[count++] = (struct sparse_chunk){slot, slot->referenced};
    }
    discount_overridden(named, version, true);
    qsort(sparse, count, sizeof *sparse, compare_liveness);
    *ret = sparse;
    return count;
}
