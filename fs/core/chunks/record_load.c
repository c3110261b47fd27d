/* record_load: loads the extent map of a file record, and fetches the extent pages that another
 * version of the file does not already have. */
#include "fs/core/chunks/record_load.h"
#include "fs/core/chunks/segments.h"

#include "base/map.h"

#include <stdlib.h>

/* Versions have most pages in common, and in the same order. */
enum { SEEK_PAGES = 64 };

/* One page of the record: known from another version, or being fetched. */
struct part {
    struct extent_page *known;
    struct segment *fetched;
};

struct record_load {
    struct toystore_op file;
    const struct file_record *record;
    struct extent_map *map;
    struct part *parts;
    size_t pending;
    int error;
    void (*done)(void *arg, int error);
    void *arg;
};

/* Pieces of one chunk share a segment, wherever they are, so that it is fetched once. */
static void share_segments(struct map *chunks, struct extents *row)
{
    for (size_t i = 0; i < row->count; i++) {
        struct segment *segment = row->items[i].segment;
        uint8_t key[sizeof segment->chunk.session + sizeof segment->chunk.sequence];
        memcpy(key, segment->chunk.session, sizeof segment->chunk.session);
        memcpy(key + sizeof segment->chunk.session, &segment->chunk.sequence,
               sizeof segment->chunk.sequence);
        struct segment *first = map_get(chunks, slice_of(key, sizeof key));
        if (first == NULL) {
            map_put(chunks, slice_of(key, sizeof key), segment);
        } else if (first->size == segment->size && segment_checksum(first) == segment->checksum) {
            row->items[i].segment = segment_ref(first);
            segment_unref(segment);
        }
    }
}

static int take_page(struct record_load *load, const struct part *part, struct map *chunks)
{
    if (part->known)
        return extent_map_share_page(load->map, part->known);
    struct extents row = {0};
    int error = page_decode(slice_of(part->fetched->data, part->fetched->size), &load->file, &row);
    if (error < 0) {
        extents_free(&row);
        return error;
    }
    share_segments(chunks, &row);
    segment_forget(part->fetched);
    return extent_map_add_page(load->map, &row, part->fetched);
}

static int take_all(struct record_load *load)
{
    const struct extents *own = &load->record->extents;
    struct map chunks = {0};
    int error = 0;
    for (size_t i = 0; i < load->record->page_count && error == 0; i++)
        error = take_page(load, &load->parts[i], &chunks);
    map_free(&chunks);
    for (size_t i = 0; i < own->count && error == 0; i++)
        extent_map_write(load->map, own->items[i].offset, own->items[i].size, own->items[i].segment,
                         own->items[i].start);
    return error < 0 ? -EIO : 0;
}

static void got_page(void *arg, int error)
{
    struct record_load *load = arg;
    if (error < 0)
        load->error = error;
    if (--load->pending > 0)
        return;
    error = load->error < 0 ? load->error : take_all(load);
    for (size_t i = 0; i < load->record->page_count; i++) {
        if (load->parts[i].known)
            extent_page_unref(load->parts[i].known);
        if (load->parts[i].fetched)
            segment_unref(load->parts[i].fetched);
    }
    free(load->parts);
    load->done(load->arg, error);
    free(load);
}

static struct extent_page *find_known(const struct extent_map *known, const struct page_name *name,
                                      size_t *at)
{
    size_t end = min_size(*at + SEEK_PAGES, known->page_count);
    for (size_t i = *at; i < end; i++) {
        struct extent_page *page = known->pages[i];
        if (page->stored == NULL || !op_equal(&page->stored->chunk, &name->page) ||
            segment_checksum(page->stored) != name->checksum)
            continue;
        *at = i + 1;
        page->refs++;
        return page;
    }
    return NULL;
}

void record_load(struct fs *fs, const struct toystore_op *file, const struct file_record *record,
                 const struct extent_map *known, struct extent_map *map,
                 void (*done)(void *arg, int error), void *arg)
{
    struct record_load *load = base_alloc(sizeof *load);
    size_t at = 0;
    *load = (struct record_load){
        .file = *file, .record = record, .map = map, .pending = 1, .done = done, .arg = arg};
    load->parts = base_alloc((record->page_count + 1) * sizeof *load->parts);
    for (size_t i = 0; i < record->page_count; i++) {
        const struct page_name *name = &record->pages[i];
        struct part *part = &load->parts[i];
        part->known = known ? find_known(known, name, &at) : NULL;
        if (part->known)
            continue;
        part->fetched =
            segment_of_chunk(file, &name->page, name->extents * EXTENT_SIZE, name->checksum);
        part->fetched->page = true;
        load->pending++;
        segment_fetch(fs, part->fetched, got_page, load);
    }
    got_page(load, 0);
}
