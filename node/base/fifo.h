/* fifo: a first-in, first-out queue of items of one size, in a ring buffer.
 *
 * Its memory follows the number of queued items (container_shrinking.h), however many have passed
 * through it. A zeroed fifo is empty. A pointer to an item is valid until the next push or pop. */
#ifndef TOYSTORE_BASE_FIFO_H
#define TOYSTORE_BASE_FIFO_H

#include "base/base.h"

struct fifo {
    uint8_t *ring;
    size_t item_size;
    size_t oldest; /* index in `ring` of the oldest item */
    size_t count;
    size_t capacity; /* items that `ring` can hold: 0, or a power of two */
};

/* Appends an item, and returns it uninitialized. `item_size` is the same in every call. */
void *fifo_push(struct fifo *fifo, size_t item_size);
/* Moves the oldest item to `ret_item`. Returns false if the queue is empty. */
bool fifo_pop(struct fifo *fifo, void *ret_item, size_t item_size);
/* Returns the item that has `index` older ones before it, or NULL if there is none. */
void *fifo_at(const struct fifo *fifo, size_t index);
/* Frees the ring, but nothing that its items own. The queue is then empty. */
void fifo_free(struct fifo *fifo);

#endif
