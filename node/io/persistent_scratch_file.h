/* persistent_scratch_file: a scratch file that outlives the process, and its checkpoint (struct
 * lasting_file in core/state/scratch_file_job.h), with blocking I/O. They are `check-N.data` and
 * `check-N.checkpoint` in the data directory. Deleting them loses only the progress of a check. */
#ifndef TOYSTORE_IO_PERSISTENT_SCRATCH_FILE_H
#define TOYSTORE_IO_PERSISTENT_SCRATCH_FILE_H

#include "core/state/scratch_file_job.h"
#include "io/temporary_file.h"

#include <limits.h>

struct lasting_disk_file {
    struct lasting_file base;
    struct temporary_file *data;
    unsigned number;
    char path[PATH_MAX]; /* path of the data file; empty if no checkpoint can be saved */
};

/* Makes the temporary file `data` (borrowed, and still unused) the persistent scratch file
 * `number`. Without a data directory, it stays temporary, and saving fails with -ENOTSUP. */
void lasting_file_init(struct lasting_disk_file *file, struct temporary_file *data, unsigned number,
                       bool has_data_directory);
/* Returns the bytes that all persistent scratch files take in the data directory. */
uint64_t lasting_files_bytes(const char *directory);

#endif
