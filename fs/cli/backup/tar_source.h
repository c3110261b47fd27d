/* Feeds the decompressed bytes of an archive to libarchive's tar reader, and keeps the raw header
 * blocks of the current member for pax_records.h. */
#ifndef TOYSTORE_CLI_BACKUP_TAR_SOURCE_H
#define TOYSTORE_CLI_BACKUP_TAR_SOURCE_H

#include "base/buf.h"

struct archive;

struct tar_source {
    int fd;
    uint64_t file_size;           /* 0 unless it is a regular file */
    struct archive *decompressor; /* NULL: an uncompressed regular file, which can be skipped in */
    struct buf window;            /* the last bytes that the tar reader was given */
    uint64_t window_start;        /* their position in the archive */
    bool in_header;
    uint64_t header_start;
};

/* Opens `tar` on `fd`, which stays the caller's. False: archive_error_string(tar) says why. The
 * caller frees the source whatever the result. */
bool tar_source_open(struct tar_source *source, int fd, struct archive *tar);
/* Call these two around archive_read_next_header(). The result is valid until the next read. */
void tar_source_begin_header(struct tar_source *source, struct archive *tar);
struct slice tar_source_end_header(struct tar_source *source, struct archive *tar);
/* Reads a compressed stream to its end. False: it is corrupt, see archive_error_string(tar). */
bool tar_source_finish(struct tar_source *source, struct archive *tar);
/* How many bytes of the file have been read. */
uint64_t tar_source_progress(const struct tar_source *source);
void tar_source_free(struct tar_source *source);

#endif
