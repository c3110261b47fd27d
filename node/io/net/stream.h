/* stream: the frames of one connected socket, with or without TLS.
 *
 * A stream knows nothing of the event loop, and never blocks. It belongs to one thread at a time:
 * to the loop, or to a bulk thread while it moves large frames (tcp_stream.c). */
#ifndef TOYSTORE_IO_NET_STREAM_H
#define TOYSTORE_IO_NET_STREAM_H

#include "base/fifo.h"
#include "secret/credentials.h"
#include "wire/frame.h"

/* A part of the output: the first `size` bytes of a shared blob, or of one that gathers small
 * writes. */
struct piece {
    struct blob *blob;
    size_t size;
    bool gathering;
};

struct pieces {
    struct piece *items;
    size_t count, capacity;
    size_t bytes; /* queued bytes that are not sent yet */
};

enum stream_failure {
    STREAM_WORKS,
    STREAM_ENDED,      /* the peer has closed the connection, or it broke */
    STREAM_UNTRUSTED,  /* TLS has failed */
    STREAM_TOO_LARGE,  /* a received frame exceeds the size limit */
    STREAM_SPEAKS_TLS, /* the peer uses TLS, and this side does not */
    STREAM_GARBAGE
};

struct stream {
    int fd;          /* the socket; -1 if not connected yet */
    struct tls *tls; /* TLS state; NULL for a plaintext connection */
    enum stream_failure failure;

    struct buf in; /* the start of a frame whose end has not arrived */
    struct frame_scanner scanner;
    struct fifo frames; /* complete received frames, as struct blob * */
    size_t last_frame_size;

    /* Output queue; only the event loop releases its blobs, which other streams may share. */
    struct pieces out;
    size_t out_first, out_offset; /* index in `out`, and offset there, of the first unsent byte */
    struct buf sealed;            /* encrypted TLS records, which are sent before `out` */
    size_t sealed_sent;
    bool blocked; /* true if the last send found the socket's buffer full */
};

/* Reads from the socket once, and adds the complete frames to `frames`. `scratch` is working
 * memory, and half its size bounds a read that is not part of a large frame. Returns true if the
 * socket may have more. */
bool stream_receive(struct stream *stream, uint8_t *scratch, size_t scratch_size);
/* Returns the oldest received frame, which the caller then owns, or NULL. */
struct blob *stream_take_frame(struct stream *stream);
bool stream_has_frames(const struct stream *stream);
/* Returns true if a part of a large frame has arrived. */
bool stream_is_in_large_frame(const struct stream *stream);

/* Sends until the socket is full, nothing is left or about `most` bytes have gone. */
void stream_send(struct stream *stream, size_t most);
/* Returns true if stream_send() has something to send; `out` waits for the TLS handshake. */
bool stream_can_send(const struct stream *stream);
size_t stream_unsent(const struct stream *stream);

/* Begins the TLS handshake of a client. */
void stream_greet(struct stream *stream);
/* Closes the socket, and frees everything but the stream itself. */
void stream_close(struct stream *stream);

#endif
