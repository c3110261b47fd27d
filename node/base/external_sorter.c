/* external_sorter: see external_sorter.h. In the buffer and in a run, a record is a header, its key
 * and its value. */
#include "base/external_sorter.h"

#include "base/byte_order.h"
#include "base/struct_serializer.h"

#include <stdlib.h>

/* A merge reads one page of each run at a time, and takes at most this share of the cache. */
enum { MERGE_CACHE_SHARE = 4 };

struct header {
    uint32_t key_size, value_size;
};

struct sorter_run {
    struct scratch_array bytes;
    uint64_t at;     /* during a merge: offset in the run of its next record */
    struct buf head; /* during a merge: a copy of the run's next record */
    size_t rank;     /* breaks ties between equal keys: lower for a run that was added earlier */
};

static struct sorter_record record_at(const uint8_t *bytes)
{
    struct header header;
    memcpy(&header, bytes, sizeof header);
    return (struct sorter_record){
        slice_of(bytes + sizeof header, header.key_size),
        slice_of(bytes + sizeof header + header.key_size, header.value_size)};
}

static size_t record_size(const uint8_t *bytes)
{
    struct sorter_record record = record_at(bytes);
    return sizeof(struct header) + record.key.size + record.value.size;
}

struct slice sorter_key_of_u64(uint8_t *bytes, uint64_t number)
{
    store_be(bytes, number, sizeof number);
    return slice_of(bytes, sizeof number);
}

uint64_t sorter_key_to_u64(const uint8_t *bytes)
{
    return load_be(bytes, sizeof(uint64_t));
}

static void run_free(struct scratch *scratch, struct sorter_run *run)
{
    scratch_array_free(scratch, &run->bytes);
    buf_free(&run->head);
}

void sorter_init(struct sorter *sorter, struct scratch *scratch)
{
    *sorter = (struct sorter){.scratch = scratch};
}

void sorter_clear(struct sorter *sorter)
{
    for (size_t i = 0; i < sorter->run_count; i++)
        run_free(sorter->scratch, &sorter->runs[i]);
    free(sorter->runs);
    buf_free(&sorter->records);
    buf_free(&sorter->run_end);
    sorter_init(sorter, sorter->scratch);
}

void sorter_image(struct image *image, struct sorter *sorter)
{
    IMAGE_VALUE(image, sorter->state);
    image_buf(image, &sorter->records);
    IMAGE_VALUE(image, sorter->next);
    IMAGE_VALUE(image, sorter->last);
    IMAGE_VALUE(image, sorter->is_unsorted);
    image_buf(image, &sorter->run_end);
    image_count(image, &sorter->run_count);
    if (image_loads(image))
        sorter->runs = base_alloc((sorter->run_count + 1) * sizeof *sorter->runs);
    for (size_t i = 0; i < sorter->run_count; i++) {
        scratch_array_image(image, &sorter->runs[i].bytes);
        IMAGE_VALUE(image, sorter->runs[i].at);
        image_buf(image, &sorter->runs[i].head);
        IMAGE_VALUE(image, sorter->runs[i].rank);
    }
}

/* ---- the buffer ---- */

static int record_compare(const void *a, const void *b)
{
    const uint8_t *x = *(const uint8_t *const *)a, *y = *(const uint8_t *const *)b;
    int order = slice_compare(record_at(x).key, record_at(y).key);
    return order != 0 ? order : (x > y) - (x < y);
}

static void sort_buffer(struct sorter *sorter)
{
    struct buf pointers = {0}, sorted = {0};
    struct slice records = buf_slice(&sorter->records);
    if (!sorter->is_unsorted)
        return;
    for (const uint8_t *at = records.data; at < records.data + records.size; at += record_size(at))
        buf_append(&pointers, (const void *)&at, sizeof at);
    assert(pointers.blob != NULL);
    const uint8_t **order = (const uint8_t **)(void *)pointers.blob->data;
    size_t count = pointers.size / sizeof *order;
    qsort((void *)order, count, sizeof *order, record_compare);
    buf_reserve(&sorted, records.size);
    for (size_t i = 0; i < count; i++) {
        sorter->last = sorted.size;
        buf_append(&sorted, order[i], record_size(order[i]));
    }
    buf_free(&pointers);
    buf_free(&sorter->records);
    sorter->records = sorted;
    sorter->is_unsorted = false;
}

/* Sorts the buffer, and writes it as a new run, or extends the last run if the order allows. */
static void write_run(struct sorter *sorter)
{
    sort_buffer(sorter);
    struct slice records = buf_slice(&sorter->records);
    if (records.size == 0)
        return;
    if (sorter->run_count == 0 ||
        slice_compare(record_at(records.data).key, buf_slice(&sorter->run_end)) < 0) {
        sorter->runs = base_realloc(sorter->runs, (sorter->run_count + 1) * sizeof *sorter->runs);
        sorter->runs[sorter->run_count++] = (struct sorter_run){0};
    }
    scratch_append(sorter->scratch, &sorter->runs[sorter->run_count - 1].bytes, records.data,
                   records.size);
    struct slice end = record_at(records.data + sorter->last).key;
    sorter->run_end.size = 0;
    buf_append(&sorter->run_end, end.data, end.size);
    sorter->records.size = 0;
}

/* ---- merging ---- */

/* Moves to the run's next record. Frees the run and returns false if there is none. */
static bool run_advance(struct scratch *scratch, struct sorter_run *run)
{
    struct header header;
    run->at += run->head.size;
    if (run->at >= run->bytes.size || scratch->error != 0) {
        run_free(scratch, run);
        return false;
    }
    scratch_discard(scratch, &run->bytes, run->at);
    scratch_read(scratch, &run->bytes, run->at, &header, sizeof header);
    scratch_read_buf(scratch, &run->bytes, run->at,
                     sizeof header + header.key_size + header.value_size, &run->head);
    return true;
}

static bool run_is_before(const struct sorter_run *a, const struct sorter_run *b)
{
    int order = slice_compare(record_at(a->head.blob->data).key, record_at(b->head.blob->data).key);
    return order != 0 ? order < 0 : a->rank < b->rank;
}

static void sift_down(struct sorter_run *heap, size_t count, size_t at)
{
    struct sorter_run moved = heap[at];
    for (size_t child = 2 * at + 1; child < count; at = child, child = 2 * at + 1) {
        child += child + 1 < count && run_is_before(&heap[child + 1], &heap[child]);
        if (!run_is_before(&heap[child], &moved))
            break;
        heap[at] = heap[child];
    }
    heap[at] = moved;
}

/* Turns `runs` into a heap, and returns its size. */
static size_t merge_begin(struct scratch *scratch, struct sorter_run *runs, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        runs[i].rank = i;
        if (run_advance(scratch, &runs[i]))
            runs[kept++] = runs[i];
    }
    for (size_t i = kept / 2; i-- > 0;)
        sift_down(runs, kept, i);
    return kept;
}

/* Drops the smallest record, which is heap[0].head. Returns the new size of the heap. */
static size_t merge_advance(struct scratch *scratch, struct sorter_run *heap, size_t count)
{
    if (!run_advance(scratch, &heap[0]))
        heap[0] = heap[--count];
    if (count > 1)
        sift_down(heap, count, 0);
    return count;
}

/* Merges neighbouring runs, `width` at a time, until `width` are left or all have had their turn.
 */
static void merge_level(struct sorter *sorter, size_t width)
{
    size_t kept = 0;
    for (size_t first = 0, group; first < sorter->run_count; first += group) {
        struct sorter_run merged = {0}, *heap = &sorter->runs[first];
        size_t left = sorter->run_count - first;
        group = kept + left <= width ? 1 : min_size(min_size(width, left), kept + left - width + 1);
        if (group == 1)
            merged = *heap;
        else
            for (size_t count = merge_begin(sorter->scratch, heap, group); count > 0;
                 count = merge_advance(sorter->scratch, heap, count))
                scratch_append(sorter->scratch, &merged.bytes, heap->head.blob->data,
                               heap->head.size);
        sorter->runs[kept++] = merged;
    }
    sorter->run_count = kept;
}

static void fill_buffer(struct sorter *sorter)
{
    sorter->records.size = sorter->next = 0;
    while (sorter->run_count > 0 && sorter->records.size < sorter->scratch->buffer_size) {
        buf_append(&sorter->records, sorter->runs->head.blob->data, sorter->runs->head.size);
        sorter->run_count = merge_advance(sorter->scratch, sorter->runs, sorter->run_count);
    }
}

bool sorter_needs_io(const struct sorter *sorter)
{
    if (sorter->state == SORTER_ADDING)
        return sorter->records.size > 0 && sorter->records.size >= sorter->scratch->buffer_size;
    return sorter->state == SORTER_SEALED ||
           (sorter->next == sorter->records.size && sorter->run_count > 0);
}

void sorter_do_io(struct sorter *sorter)
{
    if (!sorter_needs_io(sorter))
        return;
    if (sorter->state != SORTER_READING)
        write_run(sorter);
    if (sorter->state == SORTER_SEALED) {
        size_t width = sorter->scratch->pages_max / MERGE_CACHE_SHARE;
        while (sorter->run_count > width)
            merge_level(sorter, width);
        sorter->run_count = merge_begin(sorter->scratch, sorter->runs, sorter->run_count);
        sorter->state = SORTER_READING;
    }
    if (sorter->state == SORTER_READING)
        fill_buffer(sorter);
}

/* ---- adding and reading ---- */

void sorter_add(struct sorter *sorter, struct slice key, const struct slice *parts, size_t count)
{
    struct header header = {.key_size = (uint32_t)key.size};
    assert(sorter->state == SORTER_ADDING);
    if (sorter->records.size > 0 &&
        slice_compare(key, record_at(sorter->records.blob->data + sorter->last).key) < 0)
        sorter->is_unsorted = true;
    for (size_t i = 0; i < count; i++)
        header.value_size += (uint32_t)parts[i].size;
    sorter->last = sorter->records.size;
    buf_append(&sorter->records, &header, sizeof header);
    buf_append(&sorter->records, key.data, key.size);
    for (size_t i = 0; i < count; i++)
        buf_append(&sorter->records, parts[i].data, parts[i].size);
    if (sorter->scratch->file != NULL)
        sorter_do_io(sorter);
}

void sorter_seal(struct sorter *sorter)
{
    assert(sorter->state == SORTER_ADDING);
    if (sorter->run_count == 0)
        sort_buffer(sorter);
    sorter->state = sorter->run_count == 0 ? SORTER_READING : SORTER_SEALED;
}

bool sorter_peek(struct sorter *sorter, struct sorter_record *ret)
{
    if (sorter->scratch->file != NULL)
        sorter_do_io(sorter);
    assert(sorter->state == SORTER_READING && !sorter_needs_io(sorter));
    if (sorter->next == sorter->records.size || sorter->scratch->error != 0)
        return false;
    *ret = record_at(sorter->records.blob->data + sorter->next);
    return true;
}

void sorter_pop(struct sorter *sorter)
{
    assert(sorter->state == SORTER_READING && sorter->next < sorter->records.size);
    sorter->next += record_size(sorter->records.blob->data + sorter->next);
}

bool sorter_next(struct sorter *sorter, struct sorter_record *ret)
{
    bool has_record = sorter_peek(sorter, ret);
    if (has_record)
        sorter_pop(sorter);
    return has_record;
}
