/* stream: see stream.h. A large frame is read, or decrypted, into the bulk buffer where it stays.
 */
#include "io/net/stream.h"

#include "base/bulk_buffer.h"

#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    VECTOR_MAX = 256,
    TRUSTED_SIZE_MAX = 2 << 20, /* most bytes that are allocated for a frame's announced size */
    /* Extra bytes read after a large frame's data, for its end and the next frame's size. */
    BEHIND_SIZE = 4096,
    /* Bytes encrypted at a time, while the peer decrypts the previous part. */
    SEAL_SIZE = 128 << 10
};

/* ---- receiving ---- */

/* Returns the size that is known of the frame that has begun to arrive, or 0 if there is none. */
static size_t frame_size(const struct stream *stream)
{
    return stream->in.size > 0 ? max_size(stream->in.size, stream->scanner.least) : 0;
}

bool stream_is_in_large_frame(const struct stream *stream)
{
    return is_offloaded(frame_size(stream));
}

bool stream_has_frames(const struct stream *stream)
{
    return stream->frames.count > 0;
}

struct blob *stream_take_frame(struct stream *stream)
{
    struct blob *frame;
    return fifo_pop(&stream->frames, (void *)&frame, sizeof(struct blob *)) ? frame : NULL;
}

static void add_frame(struct stream *stream, struct blob *frame)
{
    *(struct blob **)fifo_push(&stream->frames, sizeof(struct blob *)) = frame;
    stream->last_frame_size = frame->size;
}

/* Returns the number of bytes that the current frame is known to lack. */
static size_t missing_size(const struct stream *stream, size_t arrived)
{
    size_t least = min_size(stream->scanner.least, TRUSTED_SIZE_MAX);
    return least - min_size(least, arrived);
}

static void keep(struct stream *stream, struct slice bytes)
{
    struct buf *in = &stream->in;
    size_t size = in->size + bytes.size;
    size_t missing = missing_size(stream, size);
    if (bytes.size > 0 && size + missing > blob_slice(in->blob).size) {
        struct buf old = *in;
        *in = (struct buf){bulk_new(max_size(size + missing + BEHIND_SIZE, 2 * old.size)), 0};
        buf_append(in, buf_slice(&old).data, old.size);
        buf_free(&old);
    }
    buf_append(in, bytes.data, bytes.size);
}

/* Returns where to receive the next bytes: in a partial large frame's buffer, or in `other`. */
static uint8_t *destination(struct stream *stream, uint8_t *other, size_t *size)
{
    struct buf *in = &stream->in;
    size_t missing = missing_size(stream, in->size);
    if (!is_bulk(frame_size(stream)) || missing == 0 || in->blob->size - in->size < missing)
        return other;
    *size = min_size(missing + BEHIND_SIZE, in->blob->size - in->size);
    return in->blob->data + in->size;
}

static enum stream_failure scan_failure(ssize_t error, struct slice bytes)
{
    if (error == -EMSGSIZE)
        return STREAM_TOO_LARGE;
    return tls_is_handshake(bytes) ? STREAM_SPEAKS_TLS : STREAM_GARBAGE;
}

/* Takes the frames that `bytes` complete, and keeps the rest. */
static void split_frames(struct stream *stream, struct slice bytes)
{
    struct buf *in = &stream->in;
    bool continues = in->size > 0;
    if (continues && bytes.data == in->blob->data + in->size)
        in->size += bytes.size;
    else if (continues)
        keep(stream, bytes);
    if (continues)
        bytes = buf_slice(in);
    ssize_t size = frame_scan(&stream->scanner, bytes);
    if (size == 0 && continues)
        return;
    struct buf old = *in;
    *in = (struct buf){0};
    while (size > 0) {
        add_frame(stream, bulk_share(slice_of(bytes.data, (size_t)size)));
        bytes = slice_of(bytes.data + size, bytes.size - (size_t)size);
        size = bytes.size > 0 ? frame_scan(&stream->scanner, bytes) : 0;
    }
    if (size < 0)
        stream->failure = scan_failure(size, bytes);
    else
        keep(stream, bytes);
    buf_free(&old);
}

static void decrypt(struct stream *stream, struct slice bytes, uint8_t *scratch, size_t size)
{
    ssize_t got;
    do {
        size_t capacity = size;
        uint8_t *plain = destination(stream, scratch, &capacity);
        got = tls_read(stream->tls, &bytes, plain, capacity, &stream->sealed);
        if (got > 0)
            split_frames(stream, slice_of(plain, (size_t)got));
    } while (got > 0 && stream->failure == STREAM_WORKS && tls_has_pending(stream->tls));
    if (got < 0)
        stream->failure = STREAM_UNTRUSTED;
}

bool stream_receive(struct stream *stream, uint8_t *scratch, size_t scratch_size)
{
    size_t half = scratch_size / 2;
    size_t size = half;
    if (stream->failure != STREAM_WORKS)
        return false;
    uint8_t *into = stream->tls == NULL ? destination(stream, scratch, &size) : scratch;
    ssize_t got = recv(stream->fd, into, size, 0);
    if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR))
        stream->failure = STREAM_ENDED;
    else if (got > 0 && stream->tls != NULL)
        decrypt(stream, slice_of(into, (size_t)got), scratch + half, half);
    else if (got > 0)
        split_frames(stream, slice_of(into, (size_t)got));
    return got == (ssize_t)size;
}

void stream_greet(struct stream *stream)
{
    uint8_t none;
    decrypt(stream, slice_of(NULL, 0), &none, sizeof none);
}

/* ---- sending ---- */

size_t stream_unsent(const struct stream *stream)
{
    return stream->out.bytes + stream->sealed.size - stream->sealed_sent;
}

bool stream_can_send(const struct stream *stream)
{
    return stream->sealed.size > 0 ||
           (stream->out.bytes > 0 && (stream->tls == NULL || tls_ready(stream->tls)));
}

static void pass_over(struct stream *stream, size_t size)
{
    stream->out.bytes -= size;
    stream->out_offset += size;
    while (stream->out_first < stream->out.count &&
           stream->out_offset >= stream->out.items[stream->out_first].size)
        stream->out_offset -= stream->out.items[stream->out_first++].size;
}

/* Returns the number of bytes that the socket has taken. */
static size_t send_vector(struct stream *stream, struct iovec *vector, size_t count)
{
    struct msghdr message = {.msg_iov = vector};
    size_t size = 0;
    for (size_t i = 0; i < count; i++, message.msg_iovlen++)
        size += vector[i].iov_len;
    ssize_t sent = sendmsg(stream->fd, &message, MSG_NOSIGNAL);
    if (sent < 0 && errno != EAGAIN && errno != EINTR && stream->failure == STREAM_WORKS)
        stream->failure = STREAM_ENDED;
    stream->blocked = sent != (ssize_t)size;
    return sent > 0 ? (size_t)sent : 0;
}

static size_t send_plain(struct stream *stream)
{
    struct iovec vector[VECTOR_MAX];
    size_t count = min_size(stream->out.count - stream->out_first, VECTOR_MAX);
    for (size_t i = 0; i < count; i++) {
        const struct piece *piece = &stream->out.items[stream->out_first + i];
        size_t offset = i == 0 ? stream->out_offset : 0;
        vector[i] = (struct iovec){piece->blob->data + offset, piece->size - offset};
    }
    size_t sent = send_vector(stream, vector, count);
    pass_over(stream, sent);
    return sent;
}

static void seal_part(struct stream *stream)
{
    size_t left = min_size(stream->out.bytes, SEAL_SIZE);
    buf_reserve(&stream->sealed, left + left / 64 + 64);
    while (left > 0) {
        const struct piece *piece = &stream->out.items[stream->out_first];
        size_t size = min_size(piece->size - stream->out_offset, left);
        if (!tls_write(stream->tls, slice_of(piece->blob->data + stream->out_offset, size),
                       &stream->sealed)) {
            stream->failure = STREAM_ENDED;
            return;
        }
        pass_over(stream, size);
        left -= size;
    }
}

static size_t send_sealed(struct stream *stream)
{
    struct buf *sealed = &stream->sealed;
    if (sealed->size == 0)
        seal_part(stream);
    if (sealed->size == 0)
        return 0;
    struct iovec rest = {sealed->blob->data + stream->sealed_sent,
                         sealed->size - stream->sealed_sent};
    size_t sent = send_vector(stream, &rest, 1);
    stream->sealed_sent += sent;
    if (stream->sealed_sent == sealed->size)
        stream->sealed_sent = sealed->size = 0;
    return sent;
}

void stream_send(struct stream *stream, size_t most)
{
    stream->blocked = false;
    for (size_t sent = 0; sent < most && !stream->blocked && stream->failure != STREAM_ENDED &&
                          stream_can_send(stream);)
        sent += stream->tls != NULL ? send_sealed(stream) : send_plain(stream);
    if (stream_unsent(stream) == 0 && is_bulk(blob_slice(stream->sealed.blob).size))
        buf_free(&stream->sealed); /* a node may have thousands of connections */
}

void stream_close(struct stream *stream)
{
    for (struct blob *frame; (frame = stream_take_frame(stream)) != NULL;)
        blob_unref(&frame);
    for (size_t i = 0; i < stream->out.count; i++)
        blob_unref(&stream->out.items[i].blob);
    fifo_free(&stream->frames);
    free(stream->out.items);
    buf_free(&stream->in);
    buf_free(&stream->sealed);
    tls_free(stream->tls);
    if (stream->fd >= 0)
        close(stream->fd);
}
