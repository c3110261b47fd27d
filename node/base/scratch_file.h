/* scratch_file: growing arrays of bytes that take a fixed amount of memory.
 *
 * All arrays of one scratch space share a cache of pages. A page that leaves the cache goes to a
 * temporary file, so a small space never uses its file. Each page in the file has a checksum.
 *
 * The first error is kept in `error`. From then on, reads return zeros and writes are dropped, so a
 * caller may finish its loop first, but must not use any result.
 *
 * A *checkpoint* is an image (base/struct_serializer.h) of the space and its arrays, with which
 * another process can go on in the same file. The space that it refers to is not reused until the
 * next one. */
#ifndef TOYSTORE_BASE_SCRATCH_FILE_H
#define TOYSTORE_BASE_SCRATCH_FILE_H

#include "base/buf.h"
#include "base/list.h"
#include "base/map.h"

enum { SCRATCH_BUFFER_SIZE = 1 << 20, SCRATCH_BUFFER_SIZE_MIN = 128 };

/* The temporary file behind a scratch space. Both calls block, transfer all bytes, and return 0 or
 * a negative errno. */
struct scratch_file {
    int (*read_at)(struct scratch_file *file, uint64_t offset, void *data, size_t size);
    int (*write_at)(struct scratch_file *file, uint64_t offset, const void *data, size_t size);
    const char *directory; /* directory of the file, for error messages */
};

struct scratch {
    /* The backing file. Set it only while the calling thread may block. Reading or writing an array
     * requires it. */
    struct scratch_file *file;
    int error; /* first error: the file's negative errno, or -EUCLEAN for a wrong checksum */
    size_t buffer_size, page_size, pages_max;
    struct map pages;        /* cached pages, by their page number in the file */
    struct list by_age;      /* cached pages, the least recently used first */
    struct buf free_extents; /* uint32_t numbers of the file's extents that can be reused */
    struct buf held_extents; /* freed extents that a checkpoint still refers to */
    uint32_t extent_count;
    /* Checksum seed of the newest array. It starts at random, so that the pages of two processes
     * differ. */
    uint64_t seed;
    /* Optional callback after each page cache miss, so it can check `error` before any reader gets
     * zeros. It may end the process, and must not use the scratch space. */
    void (*after_miss)(void);
};

/* A growing byte array whose pages may be swapped out to a file. A zeroed array is empty. */
struct scratch_array {
    struct buf extents; /* uint32_t extent number in the file for each group of pages */
    size_t discarded;   /* number of leading extents that were released for reuse */
    size_t saved;       /* number of leading extents that a checkpoint refers to */
    uint64_t seed;      /* seeds the page checksums, so that another array's pages fail them */
    uint64_t size;
};

/* Initializes a scratch space. Each of its sorters (external_sorter.h) takes about `buffer_size`
 * bytes of memory, and its page cache four times that. */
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

/* These save a scratch space or an array to a checkpoint, or load it from there, without blocking.
 * A space or array that is loaded must be new. */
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
