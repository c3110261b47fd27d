/* scratch: growing arrays of bytes that take a fixed amount of memory.
 *
 * All arrays of one scratch space share a cache of pages. A page that leaves the cache goes to a
 * temporary file, so a small space never uses its file. Each page in the file has a checksum.
 *
 * The first error is kept in `error`. From then on, reads return zeros and writes are dropped, so a
 * caller may finish its loop first, but must not use any result.
 *
 * A *checkpoint* is an image (base/image.h) of the space and its arrays, with which another process
 * can go on in the same file. The space that it refers to is not reused until the next one. */
#ifndef TOYSTORE_SCRATCH_H
#define TOYSTORE_SCRATCH_H

#include "base/buf.h"
#include "base/list.h"
#include "base/map.h"

enum { SCRATCH_BUFFER_SIZE = 1 << 20, SCRATCH_BUFFER_SIZE_MIN = 128 };

/* Both calls block, transfer all bytes, and return 0 or a negative errno. */
struct scratch_file {
    int (*read_at)(struct scratch_file *file, uint64_t offset, void *data, size_t size);
    int (*write_at)(struct scratch_file *file, uint64_t offset, const void *data, size_t size);
    const char *directory; /* for messages */
};

struct scratch {
    /* The owner sets this while its thread may block. Reading or writing an array requires it. */
    struct scratch_file *file;
    int error; /* of the file, or -EUCLEAN for a wrong checksum */
    size_t buffer_size, page_size, pages_max;
    struct map pages;        /* by their number in the file */
    struct list by_age;      /* the same pages, the least recently used first */
    struct buf free_extents; /* uint32_t */
    struct buf held_extents; /* unused, but a checkpoint refers to them */
    uint32_t extent_count;
    uint64_t seed; /* of the newest array. A random start tells the pages of two processes apart */
    /* Optional. Runs after each access that has missed the cache, and so sees `error` before any
     * reader gets zeros. It may end the process, and must not use the space. */
    void (*after_miss)(void);
};

/* A zeroed array is empty. */
struct scratch_array {
    struct buf extents; /* uint32_t: the place in the file of each group of pages */
    size_t discarded;   /* extents */
    size_t saved;       /* a checkpoint refers to so many of the first extents */
    uint64_t seed;      /* of its checksums, so that no page of another array passes for its own */
    uint64_t size;
};

/* Initializes a scratch space. Each of its sorters (sorter.h) takes about `buffer_size` bytes of
 * memory, and its page cache four times that. */
void scratch_init(struct scratch *scratch, size_t buffer_size);
/* Frees the scratch space, whose arrays must be freed first. Accepts a zeroed one. */
void scratch_free(struct scratch *scratch);
/* Writes a message with the cause and remedy of scratch->error. scratch->file must be set. */
void scratch_explain(const struct scratch *scratch, char *text, size_t size);

void scratch_append(struct scratch *scratch, struct scratch_array *array, const void *data,
                    size_t size);
void scratch_read(struct scratch *scratch, const struct scratch_array *array, uint64_t at,
                  void *data, size_t size);
/* Like scratch_read(), but replaces the contents of `out`, and returns them. */
struct slice scratch_read_buf(struct scratch *scratch, const struct scratch_array *array,
                              uint64_t at, size_t size, struct buf *out);
/* Overwrites bytes that have been appended to an array that is in no checkpoint. */
void scratch_write(struct scratch *scratch, const struct scratch_array *array, uint64_t at,
                   const void *data, size_t size);
/* Lets other arrays reuse the space of the bytes before `end`, which must not be accessed again.
 * Like scratch_array_free(), it never blocks. */
void scratch_discard(struct scratch *scratch, struct scratch_array *array, uint64_t end);
void scratch_array_free(struct scratch *scratch, struct scratch_array *array);

/* Save or load a checkpoint, without blocking. A space or array that is loaded must be new. */
struct image;
void scratch_image(struct image *image, struct scratch *scratch);
void scratch_array_image(struct image *image, struct scratch_array *array);
/* Writes the cached pages, which a checkpoint needs. Returns 0 or a negative errno; the space stays
 * usable after an error. */
int scratch_flush(struct scratch *scratch);
/* Lets arrays reuse the space of earlier checkpoints. Call it once the new one is durable, and
 * before any array changes. */
void scratch_on_checkpoint(struct scratch *scratch);

#endif
