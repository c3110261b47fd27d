/* Checks standard output; see stdout_errors.h. */
#include "base/stdout_errors.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

static int first_error; /* an errno, or 0 */

static void note_error(int error)
{
    first_error = first_error != 0 ? first_error : error;
}

void output_begin(void)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
        if (fcntl(fd, F_GETFD) < 0)
            open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY);
}

bool output_write(struct slice data)
{
    if (data.size > 0 && fwrite(data.data, 1, data.size, stdout) != data.size)
        note_error(errno);
    return !ferror(stdout);
}

bool output_flush(void)
{
    if (fflush(stdout) != 0)
        note_error(errno);
    return !ferror(stdout);
}

int output_end(const char *program, int status)
{
    /* stdio forgets why an earlier write failed. An empty write finds a cause that persists. */
    if (!output_flush() && first_error == 0)
        note_error(write(STDOUT_FILENO, "", 0) < 0 ? errno : EIO);
    /* A network file system may report a full disk only when a descriptor is closed. */
    int copy = dup(STDOUT_FILENO);
    if (copy >= 0 && close(copy) != 0)
        note_error(errno);
    if (first_error == 0)
        return status;
    fprintf(stderr, "%s: standard output: %s\n", program, strerror(first_error));
    return status != 0 ? status : 1;
}
