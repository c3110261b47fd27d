/* scratch_file_buffer: a byte buffer like struct buf, but in a scratch space that spills to disk
 * (base/scratch_file.h). It holds encodings whose size grows with a tree. */
#ifndef TOYSTORE_FS_TREE_SCRATCH_FILE_BUFFER_H
#define TOYSTORE_FS_TREE_SCRATCH_FILE_BUFFER_H

#include "base/scratch_file.h"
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
/* Appends the bytes of `pending` to `buf`, and empties `pending`. */
void scratch_buf_drain(struct scratch_buf *buf, struct buf *pending);
/* Appends the bytes of `from` that begin at offset `at`. */
void scratch_buf_copy(struct scratch_buf *buf, const struct scratch_buf *from, uint64_t at);
/* Reads up to `size` bytes at offset `at` into `room`, replacing its contents, and returns them. A
 * NUL follows the bytes. */
struct slice scratch_buf_read(const struct scratch_buf *buf, uint64_t at, size_t size,
                              struct buf *room);
/* Returns hash64_seeded() of all bytes. */
uint64_t scratch_buf_hash(const struct scratch_buf *buf, uint64_t seed);
/* Frees the contents. The buffer is then empty and can be reused. */
void scratch_buf_free(struct scratch_buf *buf);

/* ---- a list of strings ---- */

void scratch_buf_add_text(struct scratch_buf *buf, struct slice text);
/* Reads the string at offset *at, which starts as 0, into `room`, and advances *at. Returns the
 * string, or NULL at the end of the buffer. */
const char *scratch_buf_next_text(const struct scratch_buf *buf, uint64_t *at, struct buf *room);

/* ---- decoding ---- */

/* Decodes a scratch_buf sequentially, through a window in memory. Starts zeroed, except for
 * `from`. */
struct scratch_reader {
    const struct scratch_buf *from;
    struct cursor cursor;
    struct buf window; /* in-memory copy of the part being decoded; the caller frees it */
    uint64_t window_at;
};

/* Buffers at least the next `size` bytes, or all that are left, for reader->cursor. Call it before
 * decoding each record. Invalidates slices decoded earlier; does not clear cursor.bad. */
void scratch_reader_fill(struct scratch_reader *reader, size_t size);
/* Converts `byte`, a pointer into the buffer reader->window, to an offset in reader->from. */
uint64_t scratch_reader_offset(const struct scratch_reader *reader, const uint8_t *byte);

#endif
