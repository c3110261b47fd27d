/* input: reads standard input in pieces, while the connection to the node is served.
 *
 * A blocking read would stop the uploads and their timers for as long as the producer pauses, and a
 * plain wait for the node would stop the producer. So both waits here serve both sides. The next
 * piece is read ahead, which bounds the memory at two pieces. */
#ifndef TOYSTORE_FS_CLI_INPUT_H
#define TOYSTORE_FS_CLI_INPUT_H

#include "client/connection/remote.h"

struct input {
    struct remote *remote;
    struct remote_source source; /* has no descriptor while `ahead` is complete */
    size_t piece_size;
    uint8_t *piece, *ahead;
    size_t ahead_size;
    bool is_ahead_complete; /* it is full, or the input has ended */
    bool has_ended;
    int error; /* of the read that has ended the input; 0: end of file */
};

/* Starts reading standard input in pieces of `piece_size` bytes. `input` must not be moved. */
void input_open(struct input *input, struct remote *remote, size_t piece_size);
void input_close(struct input *input);

/* Waits for the next piece, however long the producer takes. The piece is valid until the next
 * call, and is shorter than `piece_size` only at the end of the input. Returns false if the
 * connection is lost, or if a read has failed, which sets input->error. */
bool input_next(struct input *input, struct slice *ret_piece);
/* Runs the event loop until *finished like remote_run(), and prefetches standard input. */
bool input_run(struct input *input, const bool *finished);

#endif
