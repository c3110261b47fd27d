/* fifo: see fifo.h. */
#include "base/fifo.h"

#include "base/container_shrinking.h"

#include <stdlib.h>

enum { FIRST_CAPACITY = 16 };

static uint8_t *slot_at(const struct fifo *fifo, size_t index)
{
    return fifo->ring + ((fifo->oldest + index) & (fifo->capacity - 1)) * fifo->item_size;
}

static void resize(struct fifo *fifo, size_t capacity)
{
    uint8_t *ring = base_realloc(NULL, capacity * fifo->item_size);
    if (fifo->count > 0) {
        size_t before_end = min_size(fifo->count, fifo->capacity - fifo->oldest);
        memcpy(ring, slot_at(fifo, 0), before_end * fifo->item_size);
        memcpy(ring + before_end * fifo->item_size, fifo->ring,
               (fifo->count - before_end) * fifo->item_size);
    }
    free(fifo->ring);
    fifo->ring = ring;
    fifo->oldest = 0;
    fifo->capacity = capacity;
}

void *fifo_push(struct fifo *fifo, size_t item_size)
{
    assert(fifo->capacity == 0 || fifo->item_size == item_size);
    fifo->item_size = item_size;
    if (fifo->count == fifo->capacity)
        resize(fifo, max_size(FIRST_CAPACITY, 2 * fifo->capacity));
    return slot_at(fifo, fifo->count++);
}

bool fifo_pop(struct fifo *fifo, void *ret_item, size_t item_size)
{
    if (fifo->count == 0)
        return false;
    assert(fifo->item_size == item_size);
    memcpy(ret_item, slot_at(fifo, 0), item_size);
    fifo->count--;
    /* An empty queue starts again with the slots that are in the CPU's cache. */
    fifo->oldest = fifo->count > 0 ? (fifo->oldest + 1) & (fifo->capacity - 1) : 0;
    size_t kept = capacity_to_keep(fifo->count, fifo->capacity);
    if (kept < fifo->capacity)
        resize(fifo, kept);
    return true;
}

void *fifo_at(const struct fifo *fifo, size_t index)
{
    return index < fifo->count ? slot_at(fifo, index) : NULL;
}

void fifo_free(struct fifo *fifo)
{
    free(fifo->ring);
    *fifo = (struct fifo){0};
}
