/* The local file that a backup is written to.
 *
 * A regular file is written under a temporary name, and replaces an older file only when it is
 * complete and synced. Devices, pipes and standard output are written directly, in the blocks that
 * tape drives expect. Functions return 0 or a negative errno for trusted_strerror(). */
#ifndef TOYSTORE_FS_BACKUP_FORMAT_TAR_OUTPUT_H
#define TOYSTORE_FS_BACKUP_FORMAT_TAR_OUTPUT_H

#include "base/buf.h"
#include "client/local_file_fsync.h"
#include "system/trusted_path.h"

enum {
    TAR_END_MARKER_SIZE = 2 * 512,
    TAR_OUTPUT_BLOCK = 20 * 512, /* bytes per write; the default of tar(1) */
    /* The smallest size of an archive with members. If such an archive is overwritten with zeros,
     * its size must differ from that of an empty one of GNU tar. */
    TAR_OUTPUT_SIZE_MIN = 2 * TAR_OUTPUT_BLOCK
};

struct tar_output {
    int fd;
    int error;        /* the first error; every later write fails with it */
    const char *file; /* the output's name as the user gave it; borrowed */
    struct trusted_entry path;
    char *temporary;     /* the file's name until it is complete; NULL if written directly */
    uint64_t sent_bytes; /* bytes that write(2) has accepted */
    uint64_t blocks;     /* number of blocks written so far */
    uint64_t checksum;   /* checksum of the blocks written so far */
    size_t buffered;
    /* Pax global header with the backup's label; the caller may set it before the first write. */
    struct buf label;
    bool is_empty; /* set by tar_output_end() if the archive has no members */
    uint8_t block[TAR_OUTPUT_BLOCK];
};

/* Opens `file` for writing an archive: a regular file under a temporary name, anything else
 * directly. "-" is standard output. The caller calls tar_output_close() whatever the result. */
int tar_output_open(struct tar_output *output, const char *file);
int tar_output_write(struct tar_output *output, struct slice bytes);
uint64_t tar_output_position(const struct tar_output *output);
bool tar_output_can_truncate(const struct tar_output *output);
/* Discards everything that was written after `position`. Requires tar_output_can_truncate(). */
void tar_output_truncate(struct tar_output *output, uint64_t position);
/* Returns true if another program reads the output, and may lose it after the last write. */
bool tar_output_is_piped(const struct tar_output *output);
/* Writes the end-of-archive marker and the checksum, pads the archive, and syncs the file. The
 * reader of a pipe may leave once it has read the marker. */
int tar_output_end(struct tar_output *output);
/* After tar_output_end(), for a regular file: renames the older file to the first unused one of
 * NAME.replaced, NAME.replaced.2 and so on. The caller frees *ret_name, also after an error. */
int tar_output_move_aside(struct tar_output *output, char **ret_name);
/* After tar_output_end(): durably gives the file its final name, with `suffix` appended. */
int tar_output_publish(struct tar_output *output, const char *suffix);
/* Closes the output, and removes the temporary file unless it has been published. */
void tar_output_close(struct tar_output *output);

#endif
