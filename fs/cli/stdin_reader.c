/* Reads standard input while the connection to the node is served; see stdin_reader.h. The
 * descriptor stays blocking, because other processes may share its flags. It is read once each time
 * that poll() reports it as ready. */
#include "cli/stdin_reader.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

/* The default of /proc/sys/fs/pipe-max-size. */
enum { PIPE_SIZE = 1 << 20 };

/* Polls standard input only while the read-ahead buffer has space and the input has not ended. */
static void update_source(struct input *input)
{
    input->is_ahead_complete = input->has_ended || input->ahead_size == input->piece_size;
    input->source.fd = input->is_ahead_complete ? -1 : STDIN_FILENO;
}

static void input_on_readable(void *arg)
{
    struct input *input = arg;
    ssize_t size =
        read(STDIN_FILENO, input->ahead + input->ahead_size, input->piece_size - input->ahead_size);
    if (size < 0 && (errno == EINTR || errno == EAGAIN))
        return;
    input->error = size < 0 ? -errno : 0;
    input->has_ended = size <= 0;
    input->ahead_size += size > 0 ? (size_t)size : 0;
    update_source(input);
}

/* Lets the producer continue while this process copies or encrypts a piece. A pipe that cannot be
 * enlarged is only slower. */
static void enlarge_pipe(void)
{
    int size = fcntl(STDIN_FILENO, F_GETPIPE_SZ);
    if (size > 0 && size < PIPE_SIZE)
        fcntl(STDIN_FILENO, F_SETPIPE_SZ, PIPE_SIZE);
}

void input_open(struct input *input, struct remote *remote, size_t piece_size)
{
    *input = (struct input){.remote = remote,
                            .source = {.on_readable = input_on_readable, .arg = input},
                            .piece_size = piece_size,
                            .ahead = base_alloc(piece_size)};
    if ((fcntl(STDIN_FILENO, F_GETFL) & O_ACCMODE) == O_WRONLY) { /* may never become ready */
        input->has_ended = true;
        input->error = -EBADF;
    }
    update_source(input);
}

void input_close(struct input *input)
{
    free(input->piece);
    free(input->ahead);
}

bool input_next(struct input *input, struct slice *ret_piece)
{
    if (!input_run(input, &input->is_ahead_complete) || input->error < 0)
        return false;
    /* Only now, because large pipes count against a limit for each user. */
    if (input->piece == NULL && !input->has_ended) {
        enlarge_pipe();
        input->piece = base_alloc(input->piece_size);
    }
    uint8_t *complete = input->ahead;
    *ret_piece = slice_of(complete, input->ahead_size);
    input->ahead = input->piece;
    input->piece = complete;
    input->ahead_size = 0;
    update_source(input);
    return true;
}

bool input_run(struct input *input, const bool *finished)
{
    return remote_run_with(input->remote, finished, &input->source);
}
