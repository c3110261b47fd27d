/* A byte buffer that can spill to disk; see scratch_file_buffer.h. */
#include "tree/scratch_file_buffer.h"

#include "base/hash.h"

enum { PIECE_SIZE = 64 * 1024 };

void scratch_buf_append(struct scratch_buf *buf, struct slice bytes)
{
    scratch_append(buf->scratch, &buf->array, bytes.data, bytes.size);
}

void scratch_buf_drain(struct scratch_buf *buf, struct buf *pending)
{
    scratch_buf_append(buf, buf_slice(pending));
    pending->size = 0;
}

struct slice scratch_buf_read(const struct scratch_buf *buf, uint64_t at, size_t size,
                              struct buf *room)
{
    size = (size_t)min_u64(size, buf->array.size - min_u64(at, buf->array.size));
    struct slice bytes = scratch_read_buf(buf->scratch, &buf->array, at, size, room);
    room->blob->data[size] = '\0';
    return bytes;
}

struct pieces {
    const struct scratch_buf *from;
    uint64_t at;
    struct buf room;
};

static struct slice next_piece(void *arg)
{
    struct pieces *pieces = arg;
    struct slice piece = scratch_buf_read(pieces->from, pieces->at, PIECE_SIZE, &pieces->room);
    pieces->at += piece.size;
    return piece;
}

void scratch_buf_copy(struct scratch_buf *buf, const struct scratch_buf *from, uint64_t at)
{
    struct pieces pieces = {.from = from, .at = at};
    while (pieces.at < scratch_buf_size(from))
        scratch_buf_append(buf, next_piece(&pieces));
    buf_free(&pieces.room);
}

uint64_t scratch_buf_hash(const struct scratch_buf *buf, uint64_t seed)
{
    struct pieces pieces = {.from = buf};
    uint64_t hash = hash64_of_pieces(next_piece, &pieces, seed);
    buf_free(&pieces.room);
    return hash;
}

void scratch_buf_free(struct scratch_buf *buf)
{
    scratch_array_free(buf->scratch, &buf->array);
}

/* ---- a list of strings ---- */

void scratch_buf_add_text(struct scratch_buf *buf, struct slice text)
{
    uint32_t size = (uint32_t)text.size;
    assert(size == text.size);
    scratch_buf_append(buf, slice_of(&size, sizeof size));
    scratch_buf_append(buf, text);
}

const char *scratch_buf_next_text(const struct scratch_buf *buf, uint64_t *at, struct buf *room)
{
    uint32_t size;
    if (*at >= buf->array.size || buf->scratch->error != 0)
        return NULL;
    scratch_read(buf->scratch, &buf->array, *at, &size, sizeof size);
    struct slice text = scratch_buf_read(buf, *at + sizeof size, size, room);
    *at += sizeof size + size;
    return (const char *)text.data;
}

/* ---- decoding ---- */

uint64_t scratch_reader_offset(const struct scratch_reader *reader, const uint8_t *byte)
{
    return reader->window_at + (uint64_t)(byte - buf_slice(&reader->window).data);
}

void scratch_reader_fill(struct scratch_reader *reader, size_t size)
{
    struct cursor *cursor = &reader->cursor;
    if (cursor->at != NULL) {
        if ((size_t)(cursor->end - cursor->at) >= size ||
            scratch_reader_offset(reader, cursor->end) == scratch_buf_size(reader->from))
            return;
        reader->window_at = scratch_reader_offset(reader, cursor->at);
    }
    /* Twice the size, so that no byte is read more than twice. */
    struct slice window = scratch_buf_read(reader->from, reader->window_at,
                                           max_size(2 * size, PIECE_SIZE), &reader->window);
    cursor->at = window.data;
    cursor->end = window.data + window.size;
}
