/* The files that the receiver lacks; see needed_files.h. */
#include "mirror/format/needed_files.h"

#include "client/msgpack_readers.h"

enum { NEED_SIZE_MAX = 18 };

struct needs needs_new(struct scratch *scratch)
{
    static const uint64_t beginning = 0;
    return (struct needs){entry_list_new(scratch), SCRATCH_ROWS_OF(scratch, beginning)};
}

void needs_add(struct needs *needs, uint32_t entry, uint64_t offset)
{
    if (offset > 0)
        scratch_rows_set(&needs->offsets, entry_list_count(&needs->entries), &offset);
    entry_list_add(&needs->entries, entry);
}

uint64_t needs_offset_at(const struct needs *needs, size_t index)
{
    uint64_t offset;
    scratch_rows_get(&needs->offsets, index, &offset);
    return offset;
}

void needs_free(struct needs *needs)
{
    entry_list_free(&needs->entries);
    scratch_rows_free(&needs->offsets);
}

void needs_encode(const struct needs *needs, struct scratch_buf *out)
{
    struct buf record = {0};
    for (size_t i = 0; i < entry_list_count(&needs->entries); i++) {
        wire_put_U64(&record, entry_list_at(&needs->entries, i));
        wire_put_U64(&record, needs_offset_at(needs, i));
        scratch_buf_drain(out, &record);
    }
    buf_free(&record);
}

bool needs_decode(const struct scratch_buf *bytes, const struct tree *tree, struct needs *ret)
{
    struct scratch_reader reader = {.from = bytes};
    struct cursor *cursor = &reader.cursor;
    *ret = needs_new(tree->scratch);
    scratch_reader_fill(&reader, NEED_SIZE_MAX);
    for (uint32_t previous = TREE_TOP; cursor_has_more(cursor);) {
        uint32_t entry = (uint32_t)take_number(cursor, tree->count - 1);
        struct tree_attributes attr = tree_get(tree, entry).attr;
        cursor->bad = cursor->bad || entry <= previous || !S_ISREG(attr.mode);
        needs_add(ret, entry, take_number(cursor, attr.size));
        previous = entry;
        scratch_reader_fill(&reader, NEED_SIZE_MAX);
    }
    buf_free(&reader.window);
    return !cursor->bad;
}
