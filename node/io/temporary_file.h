/* temporary_file: the file of a scratch space (base/scratch_file.h), with blocking I/O.
 *
 * The first write creates the file. It has no name, so the kernel frees its space when the process
 * ends in any way. A write fails with -ENOSPC before the file system is full. */
#ifndef TOYSTORE_IO_TEMPORARY_FILE_H
#define TOYSTORE_IO_TEMPORARY_FILE_H

#include "base/scratch_file.h"

#include <stdatomic.h>

struct temporary_file {
    struct scratch_file file;
    char *directory;
    /* If not NULL, the file is opened at this borrowed path, and outlives the process. */
    const char *path;
    int fd; /* the open file; -1 until it is created */
    /* The node's free-space reserve in bytes. Writes leave twice as much free; a default that
     * depends on the file system's size is the minimum reserve. */
    uint64_t reserve;
    uint64_t unchecked; /* bytes that may be written before free space is measured again */
    /* If true, all I/O fails with -ECANCELED. Other threads may access this and the remaining
     * fields. */
    atomic_bool is_cancelled;
    atomic_uint_fast64_t transfers, size;
};

/* Prepares a temporary file in `directory`, which is copied. NULL: $TMPDIR, or else /var/tmp. */
void temporary_file_init(struct temporary_file *file, const char *directory);
/* These read and write `size` bytes at `offset` of the temporary file `base`. They are its read_at
 * and write_at functions, for callers that know its type. */
int temporary_file_read(struct scratch_file *base, uint64_t offset, void *data, size_t size);
int temporary_file_write(struct scratch_file *base, uint64_t offset, const void *data, size_t size);
/* Closes and so deletes the file. May block while the file system frees the space. */
void temporary_file_close(struct temporary_file *file);

#endif
