/* file_record: encoding, and decoding into extents; the bytes are read by wire/file_pieces.c. */
#include "fs/core/chunks/file_record.h"

#include "base/byte_order.h"
#include "fs/core/store/op_id_encoding.h"
#include "wire/hard_link_list.h"

#include <stdlib.h>

static bool is_patch(const struct extent *extent)
{
    return extent->segment->chunk.sequence == 0;
}

struct file_extent file_extent_of(const struct extent *extent)
{
    const struct segment *segment = extent->segment;
    return (struct file_extent){.offset = extent->offset,
                                .size = extent->size,
                                .start = extent->start,
                                .chunk = op_from_public(segment->chunk),
                                .chunk_size = is_patch(extent) ? 0 : segment->size,
                                .checksum = is_patch(extent) ? 0 : segment_checksum(segment)};
}

/* What of the tail the rest of the record does not say: without pages all extents are in it. */
static uint64_t stored_to_say(const struct file_record *record)
{
    return record->page_count > 0 ? record->stored : 0;
}

static bool has_tail(const struct file_record *record)
{
    return record->xattrs.size > 0 || stored_to_say(record) > 0;
}

static void put_tail(struct buf *out, const struct file_record *record)
{
    append_le(out, stored_to_say(record), 8);
    buf_append(out, record->xattrs.data, record->xattrs.size);
    append_le(out, FILE_TAIL_SIZE + record->xattrs.size, 4);
}

void file_record_encode(struct buf *out, const struct file_record *record)
{
    size_t patch_size = has_tail(record) ? FILE_TAIL_SIZE + record->xattrs.size : 0;
    for (size_t i = 0; i < record->extents.count; i++)
        if (is_patch(&record->extents.items[i]))
            patch_size += record->extents.items[i].size;
    assert(record->xattrs.size <= FILE_XATTRS_MAX);
    unsigned flags = file_names_flags(record->name_count, record->sure_count);
    bool buckets = false;
    for (size_t i = 0; i < record->name_count; i++)
        buckets = buckets || file_name_is_bucket(record->names[i]);
    append_le(out, file_record_format(record->is_indexed, buckets), 1);
    append_le(out, flags | (has_tail(record) ? FILE_FLAG_TAIL : 0), 1);
    append_le(out, record->name_count, 2);
    append_le(out, record->extents.count, 4);
    append_le(out, record->page_count, 4);
    append_le(out, patch_size, 4);
    put_op(out, &record->made_from);
    if (record->is_indexed) {
        append_le(out, record->is_durable ? FILE_NOTE_DURABLE : 0, 1);
        append_le(out, record->compaction_offset, 8);
    }
    for (size_t i = 0; i < record->name_count; i++) {
        append_le(out, record->names[i].size, 2);
        buf_append(out, record->names[i].data, record->names[i].size);
    }
    uint32_t patched = 0;
    for (size_t i = 0; i < record->extents.count; i++) {
        const struct extent *extent = &record->extents.items[i];
        struct file_extent row = file_extent_of(extent);
        row.start = is_patch(extent) ? patched : extent->start;
        file_extent_put(out, &row);
        if (is_patch(extent))
            patched += extent->size;
    }
    for (size_t i = 0; i < record->page_count; i++) {
        if (record->is_indexed)
            file_index_put(out, &record->pages[i]);
        else
            file_page_put(out, &record->pages[i]);
    }
    for (size_t i = 0; i < record->extents.count; i++) {
        const struct extent *extent = &record->extents.items[i];
        if (is_patch(extent))
            buf_append(out, extent->segment->data + extent->start, extent->size);
    }
    if (has_tail(record))
        put_tail(out, record);
}

/* Appends one extent; `patches` is what an extent without a chunk shows pieces of. */
static int take_extent(struct slice *in, const struct toystore_op *file, struct segment *patches,
                       struct extents *extents)
{
    struct file_extent piece;
    int error = file_extent_take(in, patches->size, &piece);
    if (error != 0)
        return error;
    const struct extent *last = extents->count ? &extents->items[extents->count - 1] : NULL;
    if (last && piece.offset < last->offset + last->size)
        return -EBADMSG;
    if (piece.chunk.sequence == 0) {
        extents_write(extents, piece.offset, piece.size, patches, piece.start);
        return 0;
    }
    struct toystore_op chunk = op_to_public(piece.chunk);
    struct segment *segment = NULL;
    if (last && last->segment->chunk.sequence == chunk.sequence &&
        memcmp(last->segment->chunk.session, chunk.session, sizeof chunk.session) == 0 &&
        last->segment->size == piece.chunk_size && segment_checksum(last->segment) == piece.checksum)
        segment = segment_ref(last->segment); /* pieces of one chunk beside each other */
    else
        segment = segment_of_chunk(file, &chunk, piece.chunk_size, piece.checksum);
    extents_write(extents, piece.offset, piece.size, segment, piece.start);
    segment_unref(segment);
    return 0;
}

static void take_pages(const struct file_pieces *pieces, struct file_record *record)
{
    record->pages = base_alloc((pieces->page_count + 1) * sizeof *record->pages);
    record->page_count = pieces->page_count;
    record->usage_page_count = pieces->usage_page_count;
    for (uint32_t i = 0; i < pieces->page_count; i++)
        file_page_at(pieces, i, &record->pages[i]);
}

static uint64_t bytes_of_extents(const struct extents *extents)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < extents->count; i++)
        sum += extents->items[i].size;
    return sum;
}

int file_record_decode(struct slice bytes, const struct toystore_op *file,
                       struct file_record *ret_record)
{
    struct file_pieces pieces;
    int error = file_pieces_open(bytes, &pieces);
    if (error < 0)
        return error;
    struct file_record record = {.made_from = op_to_public(pieces.made_from),
                                 .sure_count = pieces.sure_count,
                                 .is_indexed = pieces.is_indexed,
                                 .is_durable = (pieces.notes & FILE_NOTE_DURABLE) != 0,
                                 .compaction_offset = pieces.compaction_offset,
                                 .stored = pieces.stored,
                                 .xattrs = pieces.xattrs};
    record.names = base_alloc((pieces.name_count + 1) * sizeof *record.names);
    for (struct slice names = pieces.names; error == 0 && names.size > 0;)
        error = file_name_take(&names, &record.names[record.name_count++]);
    struct segment *patches = segment_of_bytes(pieces.patches);
    while (error == 0 && pieces.extents.size > 0)
        error = take_extent(&pieces.extents, file, patches, &record.extents);
    take_pages(&pieces, &record);
    segment_unref(patches);
    if (record.page_count == 0)
        record.stored = bytes_of_extents(&record.extents);
    if (error < 0) {
        file_record_free(&record);
        return error;
    }
    *ret_record = record;
    return 0;
}

void file_record_free(struct file_record *record)
{
    extents_free(&record->extents);
    free(record->names);
    free(record->pages);
    *record = (struct file_record){0};
}
