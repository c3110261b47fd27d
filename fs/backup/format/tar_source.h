/* Feeds the decompressed bytes of an archive to libarchive's tar reader, and keeps the raw header
 * blocks of the current member for pax_records.h. */
#ifndef TOYSTORE_FS_BACKUP_FORMAT_TAR_SOURCE_H
#define TOYSTORE_FS_BACKUP_FORMAT_TAR_SOURCE_H

#include "base/buf.h"
#include "backup/format/checksum.h"

struct archive;

/* A callback that runs before each read of `fd` that may block. */
typedef void tar_await_fn(void *arg, int fd);

struct tar_source {
    int fd;
    uint64_t file_size; /* size of the input in bytes; 0 unless it is a regular file */
    bool is_device; /* true if the input is a device, so unrelated data may follow the archive */
    /* Libarchive reader that decompresses the input; NULL for an uncompressed regular file, which
     * allows seeking. */
    struct archive *decompressor;
    struct buf window;     /* the bytes last passed to libarchive's tar reader */
    uint64_t window_start; /* offset of `window` in the archive */
    bool failed;           /* true if a read has returned an error */
    bool is_exhausted;     /* true if a read has reached the end of the file */
    bool in_header;
    uint64_t header_start;
    /* True to compute the checksum, so no data is skipped; set it before the first header. */
    bool is_summing;
    struct checksum checksum; /* checksum of the bytes before `window` */
    tar_await_fn *await;      /* called before a read that may block; set by the caller, or NULL */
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
