/* Feeds the decompressed bytes of an archive to libarchive's tar reader, and keeps the raw header
 * blocks of the current member for pax_records.h. */
#ifndef TOYSTORE_FS_BACKUP_TAR_SOURCE_H
#define TOYSTORE_FS_BACKUP_TAR_SOURCE_H

#include "base/buf.h"
#include "backup/format/checksum.h"

struct archive;

/* Is called before a read of `fd` that may block. */
typedef void tar_await_fn(void *arg, int fd);

struct tar_source {
    int fd;
    uint64_t file_size;           /* 0 unless it is a regular file */
    bool is_device;               /* so unrelated data may follow the archive */
    struct archive *decompressor; /* NULL: an uncompressed regular file, which can be skipped in */
    struct buf window;            /* the last bytes that the tar reader was given */
    uint64_t window_start;        /* their position in the archive */
    bool failed;                  /* a read has returned an error */
    bool is_exhausted;            /* a read has found the end of the file */
    bool in_header;
    uint64_t header_start;
    bool is_summing; /* set by the caller before the first header; nothing is skipped then */
    struct checksum checksum; /* of the bytes before the window */
    tar_await_fn *await;      /* set by the caller; may be NULL */
    void *await_arg;
};

/* Sets up libarchive's reader `tar` to read from `fd`, decompressing if needed. The caller still
 * owns `fd`. On failure returns false, and archive_error_string(tar) has the cause. The caller
 * frees the source whatever the result. */
bool tar_source_open(struct tar_source *source, int fd, struct archive *tar);
/* Starts capturing a member's raw header blocks; call it before archive_read_next_header().
 * Afterwards, tar_source_end_header() returns the blocks, which are valid until the next read. */
void tar_source_begin_header(struct tar_source *source, struct archive *tar);
struct slice tar_source_end_header(struct tar_source *source, struct archive *tar);
/* Returns the checksum of all bytes before the last header. Requires `is_summing`. */
uint64_t tar_source_checksum(const struct tar_source *source);
/* After the end marker: reads at least `size` more bytes, or up to the end of the file, and returns
 * them without their leading zeros. The bytes are valid until the next read. */
struct slice tar_source_trailer(struct tar_source *source, struct archive *tar, size_t size);
/* Returns how many bytes have been read, after decompression. */
uint64_t tar_source_size(const struct tar_source *source);
/* Reads the rest of the file after tar_source_trailer(), and returns true if it is all zeros. Reads
 * no more of a device. */
bool tar_source_ends_in_zeros(struct tar_source *source, struct archive *tar);
/* Reads a compressed stream to its end. Returns false if it is corrupt or a read has failed; see
 * archive_error_string(tar). */
bool tar_source_finish(struct tar_source *source, struct archive *tar);
/* Returns how many bytes of the file have been read, before decompression. */
uint64_t tar_source_progress(const struct tar_source *source);
void tar_source_free(struct tar_source *source);

#endif
