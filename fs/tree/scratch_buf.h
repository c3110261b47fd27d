/* Like struct buf, but in a scratch space (base/scratch.h): for encodings that grow with a tree. */
#ifndef TOYSTORE_FS_TREE_SCRATCH_BUF_H
#define TOYSTORE_FS_TREE_SCRATCH_BUF_H

#include "base/scratch.h"
#include "wire/cursor.h"

/* A growing byte buffer that can spill to disk. Starts zeroed, except for `scratch`. */
struct scratch_buf {
    struct scratch *scratch;
    struct scratch_array array;
};

static inline uint64_t scratch_buf_size(const struct scratch_buf *buf)
{
    return buf->array.size;
}

void scratch_buf_append(struct scratch_buf *buf, struct slice bytes);
/* Appends the bytes of `pending`, and empties that for the next ones. */
void scratch_buf_drain(struct scratch_buf *buf, struct buf *pending);
/* Appends the bytes of `from` that begin at offset `at`. */
void scratch_buf_copy(struct scratch_buf *buf, const struct scratch_buf *from, uint64_t at);
/* Replaces the contents of `room` by up to `size` bytes at offset `at`, and returns them. A NUL
 * follows them. */
struct slice scratch_buf_read(const struct scratch_buf *buf, uint64_t at, size_t size,
                              struct buf *room);
/* Returns hash64_seeded() of all bytes. */
uint64_t scratch_buf_hash(const struct scratch_buf *buf, uint64_t seed);
/* Leaves the buffer empty and usable. */
void scratch_buf_free(struct scratch_buf *buf);

/* ---- a list of strings ---- */

void scratch_buf_add_text(struct scratch_buf *buf, struct slice text);
/* Returns the string at offset *at, which starts as 0, and advances that. Returns NULL at the end.
 * The result is in `room`. */
const char *scratch_buf_next_text(const struct scratch_buf *buf, uint64_t *at, struct buf *room);

/* ---- decoding ---- */

/* A cursor on a window of a scratch_buf. Starts zeroed, except for `from`. */
struct scratch_reader {
    const struct scratch_buf *from;
    struct cursor cursor;
    struct buf window; /* the caller frees it */
    uint64_t window_at;
};

/* Buffers at least the next `size` bytes, or all that are left, for reader->cursor. Call it before
 * decoding each record. Invalidates slices decoded earlier; does not clear cursor.bad. */
void scratch_reader_fill(struct scratch_reader *reader, size_t size);
/* Converts `byte`, a pointer into the buffer reader->window, to an offset in reader->from. */
uint64_t scratch_reader_offset(const struct scratch_reader *reader, const uint8_t *byte);

#endif
