/* external_sorter: an external merge sort. A sorter takes any number of records, and then returns
 * each once, in the order of their keys. Records with equal keys keep the order in which they were
 * added.
 *
 * Records collect in a buffer. A full buffer is sorted and becomes a *run* in the scratch space.
 * For reading, the runs are merged into the buffer, in several levels if there are many.
 *
 * While scratch->file is set, these functions do that I/O themselves. Otherwise they use only the
 * buffer: the caller then tests sorter_needs_io(), and has another thread call sorter_do_io().
 * After an error of the scratch space, a sorter returns no more records. */
#ifndef TOYSTORE_BASE_EXTERNAL_SORTER_H
#define TOYSTORE_BASE_EXTERNAL_SORTER_H

#include "base/scratch_file.h"

struct sorter_run;

struct sorter {
    struct scratch *scratch;
    enum {
        SORTER_ADDING,
        SORTER_SEALED, /* the input has ended, and the merge of the sorted runs has not begun */
        SORTER_READING
    } state;
    struct buf records;      /* in-memory buffer of the records being added or read */
    size_t next;             /* while reading: offset in `records` of the next record */
    size_t last;             /* while adding: offset in `records` of the last record */
    bool is_unsorted;        /* true if the buffered records are not in key order */
    struct buf run_end;      /* last key of the newest sorted run */
    struct sorter_run *runs; /* sorted runs; while reading, a heap of those with records left */
    size_t run_count;
};

struct sorter_record {
    struct slice key, value; /* their bytes may be at unaligned addresses */
};

void sorter_init(struct sorter *sorter, struct scratch *scratch);
/* Drops all records and their memory. The sorter then takes records again. Does not block. */
void sorter_clear(struct sorter *sorter);

/* Adds a record whose value consists of `count` parts. A full buffer grows to take it. */
void sorter_add(struct sorter *sorter, struct slice key, const struct slice *parts, size_t count);
#define SORTER_ADD(sorter, key, ...)                                                               \
    sorter_add(sorter, key, (const struct slice[]){__VA_ARGS__},                                   \
               ARRAY_COUNT(((const struct slice[]){__VA_ARGS__})))
#define BYTES_OF(object) slice_of(&(object), sizeof(object))
/* Ends the input. Afterwards, records can be read but not added. */
void sorter_seal(struct sorter *sorter);
/* After sorter_seal(): returns the next record without consuming it, or false at the end. The
 * record stays valid until a sorter_peek() or sorter_do_io() that follows sorter_pop(). */
bool sorter_peek(struct sorter *sorter, struct sorter_record *ret);
void sorter_pop(struct sorter *sorter);
/* After sorter_seal(): returns the next record and consumes it, or returns false at the end. */
bool sorter_next(struct sorter *sorter, struct sorter_record *ret);

/* Returns true if the buffer is full, or must be filled before the next sorter_peek(). */
bool sorter_needs_io(const struct sorter *sorter);
void sorter_do_io(struct sorter *sorter);

/* Serializes the sorter into `image`, for a checkpoint of its scratch space, or loads that state
 * into an empty sorter. */
void sorter_image(struct image *image, struct sorter *sorter);

/* Copies the first `size` bytes of a value, and returns the rest. */
static inline struct slice sorter_value_take(struct slice value, void *ret, size_t size)
{
    assert(value.size >= size);
    memcpy(ret, value.data, size);
    return slice_of(value.data + size, value.size - size);
}

/* These encode a number as an 8-byte key that sorts in numeric order, and decode such a key. */
struct slice sorter_key_of_u64(uint8_t *bytes, uint64_t number);
uint64_t sorter_key_to_u64(const uint8_t *bytes);

#endif
