/* compression_frames: a chunk's value as a row of 64 KiB frames, each compressed with zstd or raw,
 * and each with a checksum. A small read therefore needs one frame from the disk.
 *
 * The *table* is part of the chunk's head. It has the value's size in 4 bytes, and for each frame
 * the stored size less one in 2 bytes and the checksum in 4, all little-endian. A frame is raw if
 * it is stored at its full size. Tables and frames from a disk or a peer may be arbitrary bytes. */
#ifndef TOYSTORE_RULES_COMPRESSION_FRAMES_H
#define TOYSTORE_RULES_COMPRESSION_FRAMES_H

#include "base/arena.h"
#include "base/buf.h"

enum { FRAME_SIZE = 64 << 10 };

/* Encodes the non-empty `value` as 64 KiB frames. Returns that stored form, and the table of the
 * frames' sizes and checksums. Both are in `arena`, or the stored form is `value` itself if no
 * frame is compressed. Compression is given up if the first frame looks random, or shrinks by less
 * than an eighth. */
struct slice frames_encode(struct arena *arena, struct slice value, bool compress,
                           struct slice *ret_table);

/* The frames that contain a range of the value. */
struct frame_span {
    size_t first, count;                 /* index of the first frame, and number of frames */
    uint64_t stored_offset, stored_size; /* byte range of these frames in the stored form */
    uint64_t skip, size; /* requested bytes within the decoded frames, cut at the value's end */
};

/* Finds the frames that contain `size` bytes at `offset` of the value. Returns false if the table
 * is malformed, or describes more than TOYSTORE_VALUE_SIZE_MAX bytes. */
bool frames_span(struct slice table, uint64_t offset, uint64_t size, struct frame_span *ret_span);

/* Like frames_span(), but also returns false unless the span is a proper, non-empty part of a
 * stored form of `stored_size` bytes, so that reading only the span saves something. */
bool frames_span_within(struct slice table, uint64_t stored_size, uint64_t offset, uint64_t size,
                        struct frame_span *ret_span);

/* Decodes the span's frames, which are `stored`, into `arena`, or returns a part of `stored` if all
 * are raw. Returns false if a frame has the wrong size or checksum, or does not decompress to
 * exactly its size. */
bool frames_decode(struct arena *arena, struct slice table, const struct frame_span *span,
                   struct slice stored, struct slice *ret_range);

/* Decodes `size` bytes at `offset` of a value from all its frames, `stored`: frames_span() and
 * frames_decode() together. */
bool frames_read(struct arena *arena, struct slice table, struct slice stored, uint64_t offset,
                 uint64_t size, struct slice *ret_range);

#endif
