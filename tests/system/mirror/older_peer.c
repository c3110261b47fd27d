/* Copies a sender's stream from standard input to standard output, and makes each side take the
 * other for one of protocol version 5: that HELLO has no operands, and is never answered by WAIVE.
 */
#include "mirror/format/sender_receiver_messages.h"

#include <stdlib.h>
#include <unistd.h>

static void write_all(struct slice bytes)
{
    for (size_t at = 0; at < bytes.size;) {
        ssize_t written = write(STDOUT_FILENO, bytes.data + at, bytes.size - at);
        if (written <= 0)
            exit(1);
        at += (size_t)written;
    }
}

int main(void)
{
    static uint8_t input[4 * STREAM_FRAME_BYTES_MAX];
    struct stream_decoder decoder = {0};
    struct message message;
    uint64_t position = 0;
    size_t size = strlen(GREETING_OF_SENDER);
    if (read(STDIN_FILENO, input, size) != (ssize_t)size)
        return 1;
    write_all(slice_of(input, size));
    size = 0;
    for (ssize_t got; (got = read(STDIN_FILENO, input + size, sizeof input - size)) > 0;) {
        struct slice rest = slice_of(input, size + (size_t)got);
        enum stream_verdict verdict;
        while ((verdict = stream_decode(&decoder, &rest, &message)) == STREAM_MESSAGE ||
               verdict == STREAM_PART) {
            struct buf frame = {0};
            if (message.type == MESSAGE_HELLO)
                message.a = message.b = 0;
            stream_encode(&frame, &position, &message, verdict == STREAM_PART);
            write_all(buf_slice(&frame));
            buf_free(&frame);
        }
        memmove(input, rest.data, rest.size);
        size = rest.size;
    }
    buf_free(&decoder.bytes);
    return 0;
}
