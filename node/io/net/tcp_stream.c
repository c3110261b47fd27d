/* tcp_stream: moves a connection's frames between its stream and the core.
 *
 * The loop sends and receives small frames itself. For a large frame it lends the whole stream to
 * a bulk thread, which also does the TLS and the checksum, and does not touch the stream until the
 * thread returns it. A thread keeps a stream for a few milliseconds at most, so a slow peer cannot
 * occupy it. Nothing is read while received frames wait for the core.
 *
 * A connection's *round* begins when it gives frames to the core, and ends when the actions that
 * were then queued have been carried out. While the action queue is long, an inbound connection
 * gives the core FRAMES_PER_TURN frames per round. That bounds its replies in the queue, and does
 * not delay a connection that sends less. Replies to this node's own requests are always read. */
#include "io/net/tcp.h"

#include "base/bulk_buffer.h"
#include "base/container_shrinking.h"
#include "base/clock.h"
#include "rules/chunk.h"

#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>

enum {
    LOOP_SCRATCH_SIZE = 2 * SMALL_VALUE_MAX,
    LOOP_READS_MAX = 8, /* of one connection in one turn */
    THREAD_SCRATCH_SIZE = 256 << 10,
    THREAD_SEND_SIZE = 1 << 20, /* then it looks for replies */
    THREAD_WAIT_MS = 1,         /* for the socket, in the middle of a frame */
    THREAD_TURN_MS = 5,
    GATHER_MAX = 4096,
    GATHER_SIZE = SMALL_VALUE_MAX
};

static void mark_dirty(struct tcp_conn *conn)
{
    if (!list_linked(&conn->dirty))
        list_push_back(&conn->tcp->dirty, &conn->dirty);
}

static void wait_for_turn(struct tcp_conn *conn)
{
    if (!list_linked(&conn->turn))
        list_push_back(&conn->tcp->waiting, &conn->turn);
}

static bool may_read(const struct tcp_conn *conn)
{
    return !conn->paused && !stream_has_frames(&conn->stream);
}

static void fail(struct tcp_conn *conn)
{
    static const char *const reasons[] = {
        [STREAM_TOO_LARGE] = "a frame is too large",
        [STREAM_SPEAKS_TLS] = "it begins with TLS, so the peer uses a secret, but this node has "
                              "none (--secret-file)",
        [STREAM_GARBAGE] = "not MessagePack-RPC"};
    struct driver *driver = conn->tcp->driver;
    enum stream_failure failure = conn->stream.failure;
    if (failure == STREAM_UNTRUSTED) {
        conn->refusal = -EACCES;
        stream_send(&conn->stream, 1); /* the alert */
    } else if (failure != STREAM_ENDED) {
        driver_log(driver, 2, "a connection of %s is closed: %s", conn->peer.host,
                   reasons[failure]);
    } else if (conn->connecting && conn->stream.tls && !guard_is_open(driver->guard)) {
        conn->refusal = -EPROTO;
    }
    tcp_conn_close(conn, true);
}

/* ---- on a bulk thread ---- */

/* Returns false if the socket stays idle in the directions in which a large frame is unfinished. */
static bool wait_for_socket(const struct stream *stream, bool reads)
{
    bool sends = stream_can_send(stream);
    struct pollfd socket = {stream->fd, (short)((reads ? POLLIN : 0) | (sends ? POLLOUT : 0)), 0};
    if (sends && !stream->blocked)
        return true;
    return (sends || (reads && stream_is_in_large_frame(stream))) &&
           poll(&socket, 1, THREAD_WAIT_MS) > 0;
}

static void lent_run(struct job *job)
{
    struct tcp_conn *conn = container_of(job, struct tcp_conn, job);
    struct stream *stream = &conn->stream;
    uint8_t scratch[THREAD_SCRATCH_SIZE];
    bool reads = conn->lent_reads;
    do {
        stream_send(stream, THREAD_SEND_SIZE);
        while (reads && stream_receive(stream, scratch, sizeof scratch) &&
               !stream_has_frames(stream))
            continue;
    } while (stream->failure == STREAM_WORKS && !(reads && stream_has_frames(stream)) &&
             monotonic_ms() - job->started_ms < THREAD_TURN_MS && wait_for_socket(stream, reads));
    for (size_t i = 0; reads && i < stream->frames.count; i++)
        chunk_checksum_ahead(blob_slice(*(struct blob **)fifo_at(&stream->frames, i)));
}

static void lent_on_done(struct job *job)
{
    struct tcp_conn *conn = container_of(job, struct tcp_conn, job);
    const struct stream *stream = &conn->stream;
    conn->is_lent = false;
    if (conn->closing) {
        tcp_conn_release(conn);
        return;
    }
    if (conn->tcp->driver->closing || !tcp_conn_check_guard(conn))
        return;
    conn->has_large_input = stream_has_frames(stream) && stream_is_in_large_frame(stream);
    tcp_conn_go_on(conn);
}

/* ---- receiving ---- */

bool tcp_conn_round_has_ended(const struct tcp_conn *conn)
{
    return conn->tcp->driver->actions_done >= conn->round_end;
}

static bool must_wait_for_round(const struct tcp_conn *conn)
{
    return conn->round_frames == FRAMES_PER_TURN && (conn->id & CONN_INBOUND) != 0 &&
           conn->tcp->driver->actions.queue.count >= ACTIONS_BACKLOG;
}

/* A peer that sends thousands of requests at once would otherwise have all their replies in memory
 * before it could be found not to read them. */
static void deliver_frames(struct tcp_conn *conn)
{
    struct driver *driver = conn->tcp->driver;
    struct stream *stream = &conn->stream;
    bool begins_round = tcp_conn_round_has_ended(conn);
    if (begins_round)
        conn->round_frames = 0;
    for (unsigned i = 0; i < FRAMES_PER_TURN && stream_has_frames(stream); i++) {
        if (conn->paused || must_wait_for_round(conn))
            break;
        struct core_event event = {
            .type = EVENT_FRAME, .conn = conn->id, .bytes = stream_take_frame(stream)};
        driver_event(driver, &event);
        blob_unref(&event.bytes);
        conn->round_frames += conn->round_frames < FRAMES_PER_TURN;
    }
    if (begins_round && conn->round_frames > 0)
        conn->round_end = driver->actions_done + driver->actions.queue.count;
}

void tcp_conn_go_on(struct tcp_conn *conn)
{
    struct stream *stream = &conn->stream;
    list_remove(&conn->turn);
    if (conn->is_lent)
        return;
    if (conn->connecting && stream->tls && tls_ready(stream->tls)) {
        if (!tcp_conn_check_guard(conn))
            return;
        tcp_conn_opened(conn);
    }
    deliver_frames(conn);
    if (stream_has_frames(stream) && !conn->paused)
        wait_for_turn(conn);
    mark_dirty(conn);
}

/* A large frame is likely to follow another. */
static bool expects_large_frame(const struct stream *stream)
{
    return stream_is_in_large_frame(stream) || is_offloaded(stream->last_frame_size);
}

static void receive(struct tcp_conn *conn)
{
    struct tcp *tcp = conn->tcp;
    struct stream *stream = &conn->stream;
    if (tcp->scratch == NULL)
        tcp->scratch = base_alloc(LOOP_SCRATCH_SIZE);
    for (unsigned i = 0; i < LOOP_READS_MAX; i++) {
        conn->has_large_input = expects_large_frame(stream);
        if (conn->has_large_input || !stream_receive(stream, tcp->scratch, LOOP_SCRATCH_SIZE))
            break;
    }
}

static void on_socket(uv_poll_t *poll, int status, int events)
{
    struct tcp_conn *conn = poll->data;
    if (status < 0) { /* libuv has stopped polling; a read or a write gets the error */
        conn->events = 0;
        events = UV_READABLE | UV_WRITABLE;
    }
    if (events & UV_WRITABLE)
        conn->stream.blocked = false;
    if ((events & UV_READABLE) && may_read(conn)) {
        if (!list_linked(&conn->greeting) || conn->stream.tls || tcp_greeted(conn))
            receive(conn);
    }
    if (!conn->closing)
        tcp_conn_go_on(conn);
}

static void watch(struct tcp_conn *conn, int events)
{
    if (events == conn->events)
        return;
    conn->events = events;
    if (events == 0)
        uv_poll_stop(&conn->poll);
    else
        uv_poll_start(&conn->poll, events, on_socket);
}

/* ---- sending ---- */

static void add_piece(struct pieces *pieces, struct piece piece)
{
    ARRAY_RESERVE(pieces->items, pieces->count, pieces->capacity, 8);
    pieces->items[pieces->count++] = piece;
}

static struct blob *gather_take(struct tcp *tcp)
{
    struct blob *blob = tcp->gather != NULL ? tcp->gather : blob_new(GATHER_SIZE);
    tcp->gather = NULL;
    return blob;
}

static void gather_release(struct tcp *tcp, struct blob **blob)
{
    if (tcp->gather == NULL) {
        tcp->gather = *blob;
        *blob = NULL;
    }
    blob_unref(blob);
}

/* Moves the last piece out of a gathering buffer that is mostly unused. The head of each large
 * frame would otherwise hold a whole buffer, which the limits on unsent bytes do not count. */
static void gather_end(struct tcp_conn *conn)
{
    struct piece *last = conn->out.count > 0 ? &conn->out.items[conn->out.count - 1] : NULL;
    if (last == NULL || !last->gathering || last->size >= GATHER_SIZE / 2)
        return;
    struct blob *copy = blob_copy(slice_of(last->blob->data, last->size));
    gather_release(conn->tcp, &last->blob);
    *last = (struct piece){copy, copy->size, false};
}

/* Small pieces are gathered in one buffer: a vector of thousands costs more than the copy. */
void tcp_conn_add(struct tcp_conn *conn, struct blob **blob)
{
    struct pieces *out = &conn->out;
    size_t size = blob_slice(*blob).size;
    mark_dirty(conn);
    out->bytes += size;
    if (size > GATHER_MAX) {
        gather_end(conn);
        add_piece(out, (struct piece){*blob, size, false});
        *blob = NULL;
    } else if (size > 0) {
        const struct piece *end = out->count > 0 ? &out->items[out->count - 1] : NULL;
        if (end == NULL || !end->gathering || GATHER_SIZE - end->size < size)
            add_piece(out, (struct piece){gather_take(conn->tcp), 0, true});
        struct piece *last = &out->items[out->count - 1];
        memcpy(last->blob->data + last->size, (*blob)->data, size);
        last->size += size;
    }
    blob_unref(blob);
}

size_t tcp_conn_unsent(const struct tcp_conn *conn)
{
    return conn->out.bytes + (conn->is_lent ? conn->lent_unsent : stream_unsent(&conn->stream));
}

/* Drops the pieces that the stream has sent. Once that is all of them, gives it the waiting ones. */
static void refill(struct tcp_conn *conn)
{
    struct stream *stream = &conn->stream;
    for (size_t i = 0; i < stream->out_first; i++) {
        struct piece *piece = &stream->out.items[i];
        if (piece->gathering)
            gather_release(conn->tcp, &piece->blob);
        blob_unref(&piece->blob);
    }
    if (stream->out.bytes > 0)
        return;
    struct pieces empty = {stream->out.items, 0, stream->out.capacity, 0};
    if (empty.capacity > CAPACITY_KEPT) {
        free(empty.items);
        empty = (struct pieces){0};
    }
    stream->out = conn->out;
    stream->out_first = 0;
    conn->out = empty;
}

static bool has_large_output(const struct stream *stream)
{
    for (size_t i = stream->out_first; i < stream->out.count; i++)
        if (is_offloaded(stream->out.items[i].size))
            return true;
    return false;
}

/* A peer that asks and does not read its replies is not listened to. Only inbound ones: replies to
 * our own requests are always read, or two nodes could wait for each other. */
static void pause_or_go_on(struct tcp_conn *conn)
{
    size_t limit = conn->paused ? OUT_PAUSE_BYTES / 2 : OUT_PAUSE_BYTES;
    conn->paused = (conn->id & CONN_INBOUND) != 0 && tcp_conn_unsent(conn) > limit;
    if (!conn->paused && stream_has_frames(&conn->stream))
        wait_for_turn(conn);
}

static bool needs_thread(const struct tcp_conn *conn)
{
    const struct stream *stream = &conn->stream;
    return !conn->connecting && stream->failure == STREAM_WORKS &&
           ((conn->has_large_input && may_read(conn)) ||
            (!stream->blocked && has_large_output(stream)));
}

static void lend(struct tcp_conn *conn)
{
    watch(conn, 0);
    conn->lent_reads = may_read(conn);
    conn->lent_unsent = stream_unsent(&conn->stream);
    conn->is_lent = true;
    conn->job = (struct job){.run = lent_run, .done = lent_on_done};
    if (conn->lent_unsent > 0)
        tcp_conn_sent(conn);
    offload_io(conn->tcp->driver, &conn->job);
}

static bool send_here(struct tcp_conn *conn)
{
    struct stream *stream = &conn->stream;
    if (stream->blocked || stream->failure == STREAM_ENDED || !stream_can_send(stream))
        return false;
    stream_send(stream, SIZE_MAX);
    tcp_conn_sent(conn);
    refill(conn);
    return true;
}

void tcp_conn_write(struct tcp_conn *conn)
{
    struct stream *stream = &conn->stream;
    list_remove(&conn->dirty);
    if (conn->is_lent || stream->fd < 0)
        return;
    refill(conn);
    while (stream->failure != STREAM_UNTRUSTED && !needs_thread(conn) && send_here(conn))
        continue;
    pause_or_go_on(conn);
    if (stream->failure != STREAM_WORKS && (conn->paused || !stream_has_frames(stream)))
        fail(conn);
    else if (needs_thread(conn))
        lend(conn);
    else
        watch(conn, (may_read(conn) ? UV_READABLE : 0) | (stream->blocked ? UV_WRITABLE : 0));
}

void tcp_conn_write_last(struct tcp_conn *conn)
{
    conn->stream.blocked = false;
    do
        refill(conn);
    while (conn->stream.fd >= 0 && send_here(conn));
}
