/* stdout_errors: makes a program fail if it could not write all of its standard output.
 *
 * A program calls output_begin() first, prints with stdio without checking each call, and passes
 * its exit status through output_end(). For the main thread only. */
#ifndef TOYSTORE_BASE_STDOUT_ERRORS_H
#define TOYSTORE_BASE_STDOUT_ERRORS_H

#include "base/base.h"

/* Occupies each standard descriptor that is closed, so that no socket or file takes its number and
 * receives the output. Using such a descriptor still fails with EBADF. */
void output_begin(void);
/* These write data to standard output, and flush it, respectively. Both return false once any write
 * has failed, and keep the cause for output_end(). */
bool output_write(struct slice data);
bool output_flush(void);
/* Flushes standard output, and returns `status`. If any output was lost, prints the cause after the
 * name `program`, and returns 1 in place of a `status` of 0. */
int output_end(const char *program, int status);

#endif
