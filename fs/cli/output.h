/* output: the destination of a backup. A file is written under a temporary name and renamed when it
 * is complete, so an existing file stays until then. Devices, pipes and standard output are written
 * directly, in the fixed-size blocks that tapes need. */
#ifndef TOYSTORE_FS_OUTPUT_H
#define TOYSTORE_FS_OUTPUT_H

#include "base/base.h"

enum { OUTPUT_BLOCK = 20 * 512 }; /* tar's default record size */

struct output {
    int fd;
    int error;       /* the first error, a negative errno; all later writes fail with it */
    char *target;    /* the final path; NULL if the output is written directly */
    char *written;   /* the temporary path */
    uint64_t blocks; /* the number of blocks written */
    size_t held;
    uint8_t block[OUTPUT_BLOCK];
};

/* Opens `file`, or standard output for "-". Returns 0 or a negative errno. */
int output_open(struct output *output, const char *file);
int output_write(struct output *output, struct slice bytes);
/* output_end() returns the number of bytes written. output_cut() discards the bytes after `end`; it
 * works only for a temporary file. */
uint64_t output_end(const struct output *output);
void output_cut(struct output *output, uint64_t end);
/* Ends the archive, syncs it, and renames it to the target with `suffix` appended. Returns 0, or a
 * negative errno after removing the temporary file. */
int output_finish(struct output *output, const char *suffix);
void output_discard(struct output *output);

#endif
