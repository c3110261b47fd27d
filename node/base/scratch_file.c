/* scratch_file: see scratch_file.h. An array takes its space in the file in extents of several
 * pages, which keeps sequential access sequential, and the table of an array small. */
#include "base/scratch_file.h"

#include "base/hash.h"
#include "base/struct_serializer.h"

#include <stdio.h>
#include <stdlib.h>

enum { PAGE_SIZE_MIN = 64, PAGES_PER_BUFFER = 128, CACHE_BUFFERS = 4, EXTENT_PAGES = 32 };

struct page {
    struct list link;
    uint64_t number, seed;
    bool is_dirty;
    uint8_t bytes[]; /* the payload, and then its checksum */
};

void scratch_init(struct scratch *scratch, size_t buffer_size)
{
    assert(buffer_size >= SCRATCH_BUFFER_SIZE_MIN);
    size_t page_size = max_size(buffer_size / PAGES_PER_BUFFER, PAGE_SIZE_MIN);
    *scratch = (struct scratch){.buffer_size = buffer_size,
                                .page_size = page_size,
                                .pages_max = CACHE_BUFFERS * buffer_size / page_size};
    list_init(&scratch->by_age);
}

void scratch_free(struct scratch *scratch)
{
    map_free_with_values(&scratch->pages);
    buf_free(&scratch->free_extents);
    buf_free(&scratch->held_extents);
    *scratch = (struct scratch){0};
}

void scratch_explain(const struct scratch *scratch, char *text, size_t size)
{
    const char *directory = scratch->file->directory;
    if (scratch->error == -ENOSPC || scratch->error == -EDQUOT)
        snprintf(text, size, "%.120s has too little free space for a temporary file; free some",
                 directory);
    else if (scratch->error == -EUCLEAN)
        snprintf(text, size, "a temporary file in %.120s is corrupt; check that disk", directory);
    else
        snprintf(text, size, "cannot use a temporary file in %.120s: %s; check that directory",
                 directory, strerror(-scratch->error));
}

/* ---- the cache ---- */

static size_t payload_size(const struct scratch *scratch)
{
    return scratch->page_size - sizeof(uint64_t);
}

static uint64_t page_checksum(const struct scratch *scratch, const struct page *page)
{
    return hash64_seeded(slice_of(page->bytes, payload_size(scratch)), page->seed);
}

static struct page *page_remove(struct scratch *scratch, uint64_t number)
{
    struct page *page = map_remove(&scratch->pages, slice_of(&number, sizeof number));
    if (page != NULL)
        list_remove(&page->link);
    return page;
}

static int page_store(struct scratch *scratch, struct page *page)
{
    uint64_t checksum = page_checksum(scratch, page);
    memcpy(page->bytes + payload_size(scratch), &checksum, sizeof checksum);
    int error = scratch->file->write_at(scratch->file, page->number * scratch->page_size,
                                        page->bytes, scratch->page_size);
    page->is_dirty = error != 0;
    return error;
}

static struct page *page_evict(struct scratch *scratch)
{
    struct page *page =
        page_remove(scratch, container_of(scratch->by_age.next, struct page, link)->number);
    if (page->is_dirty)
        scratch->error = page_store(scratch, page);
    return page;
}

static void page_load(struct scratch *scratch, struct page *page)
{
    uint64_t checksum;
    scratch->error = scratch->file->read_at(scratch->file, page->number * scratch->page_size,
                                            page->bytes, scratch->page_size);
    memcpy(&checksum, page->bytes + payload_size(scratch), sizeof checksum);
    if (scratch->error == 0 && checksum != page_checksum(scratch, page))
        scratch->error = -EUCLEAN;
}

/* Returns the page that has byte `at` of the array, or NULL after an error. */
static struct page *page_get(struct scratch *scratch, const struct scratch_array *array,
                             uint64_t at)
{
    uint64_t index = at / payload_size(scratch);
    uint32_t extent;
    if (scratch->error != 0)
        return NULL;
    assert(scratch->file != NULL && at <= array->size && index / EXTENT_PAGES >= array->discarded);
    memcpy(&extent, array->extents.blob->data + index / EXTENT_PAGES * sizeof extent,
           sizeof extent);
    uint64_t number = (uint64_t)extent * EXTENT_PAGES + index % EXTENT_PAGES;
    struct page *page = map_get(&scratch->pages, slice_of(&number, sizeof number));
    if (page == NULL) {
        page = scratch->pages.count < scratch->pages_max
                   ? base_alloc(sizeof *page + scratch->page_size)
                   : page_evict(scratch);
        page->number = number;
        page->seed = hash64_seeded(slice_of(&number, sizeof number), array->seed);
        page->is_dirty = false;
        if (scratch->error == 0 && index * payload_size(scratch) < array->size)
            page_load(scratch, page);
        map_put(&scratch->pages, slice_of(&number, sizeof number), page);
        if (scratch->after_miss != NULL)
            scratch->after_miss();
    }
    list_remove(&page->link);
    list_push_back(&scratch->by_age, &page->link);
    return scratch->error == 0 ? page : NULL;
}

/* ---- arrays ---- */

static uint64_t extent_size(const struct scratch *scratch)
{
    return (uint64_t)EXTENT_PAGES * payload_size(scratch);
}

static void add_extent(struct scratch *scratch, struct scratch_array *array)
{
    struct buf *unused = &scratch->free_extents;
    uint32_t extent;
    if (array->extents.size == 0)
        array->seed = ++scratch->seed;
    if (unused->size > 0) {
        unused->size -= sizeof extent;
        memcpy(&extent, unused->blob->data + unused->size, sizeof extent);
    } else {
        extent = scratch->extent_count++;
    }
    buf_append(&array->extents, &extent, sizeof extent);
}

/* Writes `data` at offset `at`, up to the end of that page. Returns the number of bytes written. */
static size_t write_to_page(struct scratch *scratch, const struct scratch_array *array, uint64_t at,
                            const uint8_t *data, size_t size)
{
    size_t offset = at % payload_size(scratch);
    struct page *page = page_get(scratch, array, at);
    size = min_size(size, payload_size(scratch) - offset);
    if (page != NULL) {
        memcpy(page->bytes + offset, data, size);
        page->is_dirty = true;
    }
    return size;
}

void scratch_append(struct scratch *scratch, struct scratch_array *array, const void *data,
                    size_t size)
{
    for (size_t done = 0, part; done < size && scratch->error == 0; done += part) {
        if (array->size % extent_size(scratch) == 0)
            add_extent(scratch, array);
        part =
            write_to_page(scratch, array, array->size, (const uint8_t *)data + done, size - done);
        array->size += part;
    }
}

void scratch_write(struct scratch *scratch, const struct scratch_array *array, uint64_t at,
                   const void *data, size_t size)
{
    assert(scratch->error != 0 || at + size <= array->size);
    assert(array->saved == 0);
    for (size_t done = 0; done < size;)
        done += write_to_page(scratch, array, at + done, (const uint8_t *)data + done, size - done);
}

void scratch_read(struct scratch *scratch, const struct scratch_array *array, uint64_t at,
                  void *data, size_t size)
{
    assert(scratch->error != 0 || at + size <= array->size);
    for (size_t done = 0, part; done < size; done += part) {
        size_t offset = (at + done) % payload_size(scratch);
        const struct page *page = page_get(scratch, array, at + done);
        if (page == NULL) {
            memset(data, 0, size);
            return;
        }
        part = min_size(size - done, payload_size(scratch) - offset);
        memcpy((uint8_t *)data + done, page->bytes + offset, part);
    }
}

struct slice scratch_read_buf(struct scratch *scratch, const struct scratch_array *array,
                              uint64_t at, size_t size, struct buf *out)
{
    out->size = 0;
    buf_reserve(out, size + 1);
    scratch_read(scratch, array, at, out->blob->data, size);
    out->size = size;
    return buf_slice(out);
}

static void discard_extents(struct scratch *scratch, struct scratch_array *array, size_t count)
{
    for (uint32_t extent; array->discarded < count; array->discarded++) {
        memcpy(&extent, array->extents.blob->data + array->discarded * sizeof extent,
               sizeof extent);
        for (uint64_t i = 0; i < EXTENT_PAGES; i++)
            free(page_remove(scratch, (uint64_t)extent * EXTENT_PAGES + i));
        bool is_saved = array->discarded < array->saved;
        buf_append(is_saved ? &scratch->held_extents : &scratch->free_extents, &extent,
                   sizeof extent);
    }
}

void scratch_discard(struct scratch *scratch, struct scratch_array *array, uint64_t end)
{
    discard_extents(scratch, array, min_u64(end, array->size) / extent_size(scratch));
}

void scratch_array_free(struct scratch *scratch, struct scratch_array *array)
{
    discard_extents(scratch, array, array->extents.size / sizeof(uint32_t));
    buf_free(&array->extents);
    *array = (struct scratch_array){0};
}

/* ---- checkpoints ---- */

void scratch_image(struct image *image, struct scratch *scratch)
{
    IMAGE_VALUE(image, scratch->extent_count);
    image_buf(image, &scratch->free_extents);
    image_buf(image, &scratch->held_extents);
}

void scratch_array_image(struct image *image, struct scratch_array *array)
{
    image_buf(image, &array->extents);
    IMAGE_VALUE(image, array->discarded);
    IMAGE_VALUE(image, array->seed);
    IMAGE_VALUE(image, array->size);
    array->saved = array->extents.size / sizeof(uint32_t);
}

int scratch_flush(struct scratch *scratch)
{
    int error = scratch->error;
    LIST_EACH(link, &scratch->by_age)
    {
        struct page *page = container_of(link, struct page, link);
        if (error == 0 && page->is_dirty)
            error = page_store(scratch, page);
    }
    return error;
}

void scratch_on_checkpoint(struct scratch *scratch)
{
    struct slice held = buf_slice(&scratch->held_extents);
    buf_append(&scratch->free_extents, held.data, held.size);
    buf_free(&scratch->held_extents);
}
