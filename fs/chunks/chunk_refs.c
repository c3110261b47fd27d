/* chunk_refs: reference counts of a file's chunks, in a hash table with open addressing. */
#include "chunks/chunk_refs.h"
#include "store/keys.h"

#include "base/hash.h"

#include <stdlib.h>

void chunk_refs_free(struct chunk_refs *named)
{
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
        slot->times++;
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
        if (--slot->times == 0)
            segments_add(unused, segment);
    }
}

bool chunk_refs_has(const struct chunk_refs *named, const struct toystore_op *chunk)
{
    return named->capacity > 0 && slot_of(named, chunk)->times > 0;
}

void chunk_refs_count(struct chunk_refs *named, const struct extent_map *version)
{
    if (named->counted)
        return;
    for (size_t i = 0; i < version->page_count; i++)
        add_refs(named, version->pages[i]->items, version->pages[i]->count);
    add_refs(named, version->top.items, version->top.count);
    named->counted = true;
}

void chunk_refs_replace(struct chunk_refs *named, const struct extent_map *old,
                        const struct extent_map *now, struct segments *unused)
{
    const struct extent_page *page;
    chunk_refs_count(named, old);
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
