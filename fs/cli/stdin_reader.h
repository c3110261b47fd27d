/* stdin_reader: reads standard input in pieces, while the connection to the node is served.
 *
 * A blocking read would stop the uploads and their timers for as long as the producer pauses, and a
 * plain wait for the node would stop the producer. So both waits here serve both sides. The next
 * piece is read ahead, which bounds the memory at two pieces. */
#ifndef TOYSTORE_FS_CLI_STDIN_READER_H
#define TOYSTORE_FS_CLI_STDIN_READER_H

#include "client/connection/remote.h"

struct input {
    struct remote *remote;
    /* Polls standard input; has no descriptor while the read-ahead buffer is complete. */
    struct remote_source source;
    size_t piece_size;
    uint8_t *piece, *ahead;
    size_t ahead_size;
    bool is_ahead_complete; /* true if the read-ahead buffer is full, or the input has ended */
    bool has_ended;
    int error; /* negative errno of the failed read that ended the input; 0 at end of file */
};

/* Starts reading standard input in pieces of `piece_size` bytes. `input` must not be moved. */
void input_open(struct input *input, struct remote *remote, size_t piece_size);
void input_close(struct input *input);

/* Waits for the next piece of standard input, however long the producer takes. The piece is valid
 * until the next call, and is shorter than `piece_size` only at the end of the input. Returns false
 * if the connection to the node is lost, or if a read has failed, which sets input->error. */
bool input_next(struct input *input, struct slice *ret_piece);
/* Runs the event loop until *finished like remote_run(), and prefetches standard input. */
bool input_run(struct input *input, const bool *finished);

#endif
