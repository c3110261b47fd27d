/* compaction_plan: chooses the chunks to rewrite, the emptiest of a random sample.
 *
 * A publication reads at most twice as many bytes as it has written, plus BATCH_BYTES. Each chosen
 * chunk frees more than half of its size, so that keeps up with any rate of overwrites. The sample
 * is in proportion to the same budget, and not to the size of the file. */
#include "fs/core/chunks/compaction_priv.h"

#include "base/hash.h"

#include <stdlib.h>

enum {
    LIMIT_PERCENT = 170,   /* of the file's data; a higher limit finds emptier chunks */
    BATCH_BYTES = 2 << 20, /* a run frees up to half of this beyond the limit, so runs are rare */
    BYTES_PER_SLOT = 1024  /* of the budget, for each slot of the chunk table that is examined */
};

void compaction_drop_items(struct compaction *op, size_t kept)
{
    while (op->count > kept) {
        struct relocation *item = &op->items[--op->count];
        segment_unref(item->from.segment);
        if (item->to.segment)
            segment_unref(item->to.segment);
    }
    op->next = min_size(op->next, kept);
}

void compaction_use_copies(const struct compaction *op, struct extent_map *map)
{
    struct toystore_op session = fs_session(op->fs);
    struct extent piece;
    for (size_t i = 0; i < op->count; i++) {
        const struct extent *from = &op->items[i].from, *to = &op->items[i].to;
        /* A copy must be durable, and not of an ended session, whose chunks may be swept. */
        if (to->segment == NULL || !to->segment->synced ||
            !session_equal(&to->segment->chunk, &session))
            continue;
        uint64_t end = from->offset + from->size;
        for (uint64_t at = from->offset; extent_map_piece(map, at, &piece) && piece.offset < end;
             at = piece.offset + piece.size) {
            uint32_t skip = (uint32_t)(piece.offset - from->offset);
            if (op_equal(&piece.segment->chunk, &from->segment->chunk) &&
                piece.start == from->start + skip)
                extent_map_write(map, piece.offset,
                                 (uint32_t)min_u64(piece.size, from->size - skip), to->segment,
                                 to->start + skip);
        }
    }
}

/* ---- choosing the chunks ---- */

static void add_item(struct compaction *op, struct extent from)
{
    if (op->count == op->capacity) {
        op->capacity = max_size(64, 2 * op->capacity);
        op->items = base_realloc(op->items, op->capacity * sizeof *op->items);
    }
    segment_ref(from.segment);
    op->items[op->count++] = (struct relocation){.from = from};
}

/* Appends the live extents of a sparse chunk to op->items, the list of extents to copy. Adds
 * nothing and returns false if the chunk table does not know all of them. */
static bool add_chunk(struct compaction *op, const struct sparse_chunk *sparse)
{
    const struct chunk_ref_slot *slot = sparse->slot;
    size_t first = op->count;
    uint64_t found = 0;
    struct extent piece;
    for (const struct file_range *range = slot->ranges; range < slot->ranges + slot->range_count;
         range++)
        for (uint64_t at = range->offset;
             extent_map_piece(&op->map, at, &piece) && piece.offset < range->end;
             at = piece.offset + piece.size) {
            if (!op_equal(&piece.segment->chunk, &slot->chunk) || piece.segment->size != slot->size)
                continue;
            piece.size = (uint32_t)min_u64(piece.size, range->end - piece.offset);
            if (op->count > first) /* a chunk may have several segments; fetch one */
                piece.segment = op->items[first].from.segment;
            add_item(op, piece);
            found += piece.size;
        }
    if (found != sparse->live) {
        compaction_drop_items(op, first);
        return false;
    }
    op->uncopied += found;
    return true;
}

static uint64_t limit_of(const struct extent_map *map)
{
    return map->bytes / 100 * LIMIT_PERCENT;
}

/* Chooses sparse chunks to rewrite, the emptiest first and within `budget` bytes, and adds their
 * live extents to op->items. `refs` has the counts of op->map. Returns false if it chose none. */
static bool choose_chunks(struct compaction *op, struct chunk_refs *refs, uint64_t budget)
{
    if (refs->allocated <= limit_of(&op->map))
        return false;
    uint64_t goal = limit_of(&op->map) - min_u64(op->map.bytes / 4, BATCH_BYTES / 2);
    uint64_t allocated = refs->allocated, now_ns = fs_now_ns(op->fs);
    struct sparse_chunk *sparse;
    size_t count = chunk_refs_sparse(refs, &op->map, hash64(slice_of(&now_ns, sizeof now_ns)),
                                     budget / BYTES_PER_SLOT, &sparse);
    for (size_t i = 0; i < count && allocated > goal && op->spent < budget; i++) {
        if (!add_chunk(op, &sparse[i]))
            continue;
        allocated -= sparse[i].slot->size - sparse[i].live;
        op->spent += sparse[i].live > 0 ? sparse[i].slot->size : 0;
    }
    free(sparse);
    return allocated < refs->allocated;
}

bool compaction_plan(struct compaction *op, const struct compaction_input *input, uint64_t budget)
{
    struct segments unused = {0};
    bool has_copies = op->count > 0;
    extent_map_copy(&op->map, input->target);
    if (has_copies)
        compaction_use_copies(op, &op->map);
    chunk_refs_replace(input->refs, input->base, &op->map, &unused);
    bool chosen = choose_chunks(op, input->refs, budget);
    chunk_refs_replace(input->refs, &op->map, input->base, &unused);
    segments_free(&unused);
    if (!chosen && !has_copies)
        extent_map_free(&op->map);
    return chosen || has_copies;
}

uint64_t compaction_budget(const struct compaction_input *input)
{
    uint64_t written = 0;
    chunk_refs_count(input->refs, input->base);
    for (size_t i = 0; i < input->chunks->count; i++)
        if (!chunk_refs_has(input->refs, &input->chunks->items[i]->chunk))
            written += input->chunks->items[i]->size;
    if (written == 0 || input->refs->allocated + written <= limit_of(input->target))
        return 0;
    return 2 * written + BATCH_BYTES;
}
