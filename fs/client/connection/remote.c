/* The command line's connection to a node. It sends requests, including the file layer's through
 * the store face, and matches the replies. remote_wait.c drives it. */
#include "client/connection/remote_priv.h"
#include "fs/core/open/cluster_open_files.h"

#include "base/clock.h"
#include "client/connection/dial.h"
#include "client/connection/results.h"
#include "client/wait_messages.h"
#include "fs/core/store/snapshot_view_backend.h"

#include "secret/credentials.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    READ_SIZE = 1 << 18,
    /* Below the node's CONNECT_TIMEOUT_MS, which a busy node counts from the start of its turn. */
    HANDSHAKE_SLOW_MS = 2000,
    SENT_KEPT_MAX = 4 << 20 /* bytes that stay in the output buffer, unless more are unsent */
};

static struct guard *guard; /* of all connections of this process */
static bool refused;        /* see remote_refused */

void remote_guard(struct guard *wanted)
{
    guard = wanted;
}

const char *remote_error(const struct remote *remote)
{
    return remote->error;
}

static int64_t wall_ns(void *arg)
{
    const struct remote *remote = arg;
    return remote_clock_wall_ns(&remote->clock);
}

void remote_be_at(struct remote *remote, uint64_t at_us)
{
    remote->at_us = at_us;
}

uint64_t remote_at_us(const struct remote *remote)
{
    return remote->at_us;
}

bool remote_is_past(const struct remote *remote)
{
    return remote->at_us != 0;
}

void remote_be_strict(struct remote *remote)
{
    remote->strict = true;
}

/* ---- requests ---- */

struct pending *remote_send(struct remote *remote, enum wire_method method, struct slice params)
{
    struct pending *pending = base_alloc(sizeof *pending);
    pending->id = remote->ids++;
    list_push_back(&remote->pending, &pending->link);
    frame_request_head(&remote->out, pending->id, method);
    buf_append(&remote->out, params.data, params.size);
    return pending;
}

static void call_answered(struct pending *pending, const struct frame *frame)
{
    struct remote_result decoded;
    remote_result_decode(frame, &decoded);
    pending->done(pending->done_arg, &decoded.result);
    if (decoded.result.status == TOYSTORE_OK || decoded.result.status == TOYSTORE_NOT_FOUND)
        waiting_on_reply(); /* the file layer retries a request that has failed */
    remote_result_free(&decoded);
}

/* Concurrent calls of the file layer read the same directories again and again, so equal gets share
 * one request for as long as none of its bytes has been sent. The node then reads the key after
 * each of them was submitted, so the result is as fresh as that of a request of its own. The same
 * holds for the syncs of a new directory. */
struct shared_get {
    struct get_reader {
        toystore_done_fn *done;
        void *arg;
    } *readers;
    size_t count, capacity;
};

static void shared_get_add(struct shared_get *get, toystore_done_fn *done, void *arg)
{
    ARRAY_RESERVE(get->readers, get->count, get->capacity, 1);
    get->readers[get->count++] = (struct get_reader){done, arg};
}

static void shared_get_free(struct shared_get *get)
{
    free(get->readers);
    free(get);
}

static void shared_get_on_result(void *arg, const struct toystore_result *result)
{
    struct shared_get *get = arg;
    for (size_t i = 0; i < get->count; i++)
        get->readers[i].done(get->readers[i].arg, result);
    shared_get_free(get);
}

static void shared_get_forget(struct shared_get *get, const void *arg)
{
    size_t kept = 0;
    for (size_t i = 0; i < get->count; i++)
        if (get->readers[i].arg != arg)
            get->readers[kept++] = get->readers[i];
    get->count = kept;
}

static int face_submit(void *arg, const struct toystore_request *request, toystore_done_fn *done,
                       void *done_arg)
{
    struct remote *remote = arg;
    struct buf params = {0};
    struct toystore_request asked = *request;
    if (remote->strict)
        asked.strict = 1;
    if (asked.type == TOYSTORE_STAT) /* Call has neither this nor PART */
        asked.type = TOYSTORE_GET;
    if (asked.type == TOYSTORE_PART) {
        asked.type = TOYSTORE_FETCH;
        asked.after = asked.limit = 0;
    }
    if (remote->at_us != 0 && !backend_snapshot_convert(&asked, remote->at_us))
        return -EROFS;
    remote_request_encode(&params, &asked);
    if (params.size + 64 > FRAME_SIZE_MAX) {
        buf_free(&params);
        return -EINVAL;
    }
    if (asked.type == TOYSTORE_GET || asked.type == TOYSTORE_SYNC) {
        struct shared_get *get = map_get(&remote->unsent_gets, buf_slice(&params));
        if (get != NULL) {
            shared_get_add(get, done, done_arg);
            buf_free(&params);
            return 0;
        }
        get = base_alloc(sizeof *get);
        shared_get_add(get, done, done_arg);
        map_put(&remote->unsent_gets, buf_slice(&params), get);
        done = shared_get_on_result;
        done_arg = get;
    }
    remote_refresh_clock(remote);
    struct pending *pending = remote_send(remote, METHOD_CALL, buf_slice(&params));
    pending->answered = call_answered;
    pending->done = done;
    pending->done_arg = done_arg;
    pending->is_change =
        asked.type == TOYSTORE_PUT || asked.type == TOYSTORE_STORE || asked.type == TOYSTORE_LINK;
    buf_free(&params);
    return 0;
}

bool remote_fail_oldest(struct remote *remote)
{
    map_free(&remote->unsent_gets);
    if (list_empty(&remote->pending))
        return false;
    struct pending *pending = container_of(list_pop_front(&remote->pending), struct pending, link);
    struct frame failure = {.type = FRAME_ANSWER,
                            .id = pending->id,
                            .failed = true,
                            .error_status =
                                pending->is_change ? TOYSTORE_INDETERMINATE : TOYSTORE_STOPPING,
                            .error_message = slice_str(remote->error)};
    if (pending->answered == call_answered) /* the other methods do not outlive their wait */
        call_answered(pending, &failure);
    free(pending);
    return true;
}

static struct toystore_op face_op_new(void *arg)
{
    struct remote *remote = arg;
    return op_to_public((struct op_id){remote->session, ++remote->sequence});
}

void remote_hear_protocol(struct remote *remote, unsigned version)
{
    if (version > remote->protocol && version <= PROTOCOL_VERSION_HIGH)
        remote->protocol = version;
}

static unsigned face_protocol(void *arg)
{
    const struct remote *remote = arg;
    return remote->protocol;
}

struct store_face remote_face(struct remote *remote)
{
    return (struct store_face){.arg = remote,
                               .census = remote->census,
                               .submit = face_submit,
                               .op_new = face_op_new,
                               .after = remote_after,
                               .cancel = remote_cancel,
                               .now_ns = remote_now_ns,
                               .wall_ns = wall_ns,
                               .protocol = face_protocol,
                               .leftovers = remote->leftovers};
}

/* ---- bytes in and out ---- */

bool remote_lost(struct remote *remote, const char *why)
{
    if (remote->error[0] == '\0')
        snprintf(remote->error, sizeof remote->error, "%s", why);
    return false;
}

bool remote_turned_away(struct remote *remote, const char *why)
{
    refused = true;
    return remote_lost(remote, why);
}

/* What can be sent now: with a secret, once both have shown who they are. */
static struct buf *to_send(struct remote *remote)
{
    if (remote->tls == NULL)
        return &remote->out;
    if (tls_ready(remote->tls) && remote->out.size > 0) {
        if (!tls_write(remote->tls, buf_slice(&remote->out), &remote->sealed))
            remote_lost(remote, "the connection cannot be encrypted");
        remote->out.size = 0;
    }
    return &remote->sealed;
}

static bool write_some(struct remote *remote)
{
    struct buf *out = to_send(remote);
    struct slice left = buf_slice(out);
    map_free(&remote->unsent_gets);
    ssize_t n = send(remote->fd, left.data + remote->sent, left.size - remote->sent, MSG_NOSIGNAL);
    if (n < 0 && errno == EPIPE)
        return remote_lost(remote, "the node closed the connection");
    if (n < 0 && errno != EAGAIN && errno != EINTR)
        return remote_lost(remote, strerror(errno));
    remote->sent += n > 0 ? (size_t)n : 0;
    remote->written_bytes += n > 0 ? (size_t)n : 0;
    /* On a slow link, a long upload never empties the buffer. */
    size_t unsent = out->size - remote->sent;
    if (unsent > 0 && remote->sent < max_u64(unsent, SENT_KEPT_MAX))
        return true;
    if (unsent > 0)
        memmove(out->blob->data, out->blob->data + remote->sent, unsent);
    out->size = unsent;
    remote->sent = 0;
    return true;
}

static bool take_frame(struct remote *remote, struct slice bytes)
{
    struct frame frame;
    if (!frame_decode(bytes, &frame))
        return remote_turned_away(
            remote, "the node's reply is not MessagePack-RPC; is --node its RPC port?");
    if (frame.type != FRAME_ANSWER)
        return true;
    LIST_EACH(link, &remote->pending)
    {
        struct pending *pending = container_of(link, struct pending, link);
        if (pending->id != frame.id)
            continue;
        list_remove(link);
        bool is_clock = pending->done_arg == &remote->clock; /* no progress of the command */
        if (pending->answered != call_answered && !is_clock && !frame.failed)
            waiting_on_reply();
        pending->answered(pending, &frame);
        free(pending);
        return true;
    }
    return true;
}

static bool take_frames(struct remote *remote)
{
    uint8_t *data = remote->in.blob->data;
    size_t at = 0;
    ssize_t size;
    while ((size = frame_scan(&remote->scanner, slice_of(data + at, remote->in.size - at))) > 0) {
        if (!take_frame(remote, slice_of(data + at, (size_t)size)))
            return false;
        at += (size_t)size;
    }
    if (size < 0)
        return remote_turned_away(
            remote, "the node's reply is not MessagePack-RPC; is --node its RPC port?");
    memmove(data, data + at, remote->in.size - at);
    remote->in.size -= at;
    return true;
}

/* Appends to `in` what the bytes say. */
static bool take_sealed(struct remote *remote, struct slice bytes)
{
    ssize_t got;
    do {
        buf_reserve(&remote->in, READ_SIZE);
        got = tls_read(remote->tls, &bytes, remote->in.blob->data + remote->in.size, READ_SIZE,
                       &remote->sealed);
        remote->in.size += got > 0 ? (size_t)got : 0;
    } while (got > 0 && tls_has_pending(remote->tls));
    return got >= 0 ||
           remote_turned_away(remote,
                              "the node has another secret; give its secret with --secret-file");
}

/* Records why the node has closed the connection during the TLS handshake, and returns false. A
 * node without a secret does so at once. A node with the right secret does so if the handshake
 * takes several seconds, and then a retry may succeed. */
static bool handshake_was_closed(struct remote *remote)
{
    if (monotonic_ms() - remote->connected_ms >= HANDSHAKE_SLOW_MS)
        return remote_lost(remote, "authentication took too long; the node, this machine or the "
                                   "network may be overloaded, so try again");
    return remote_turned_away(
        remote,
        "the node has another secret, or none; check --secret-file and /etc/toystore/secret");
}

static bool read_some(struct remote *remote)
{
    static uint8_t sealed[READ_SIZE];
    buf_reserve(&remote->in, READ_SIZE);
    uint8_t *to = remote->tls ? sealed : remote->in.blob->data + remote->in.size;
    ssize_t n = read(remote->fd, to, READ_SIZE);
    if (n < 0)
        return errno == EAGAIN || errno == EINTR || remote_lost(remote, strerror(errno));
    if (n == 0 && remote->tls && !tls_ready(remote->tls))
        return handshake_was_closed(remote);
    if (n == 0)
        return remote_lost(remote, "the node closed the connection");
    if (remote->tls == NULL)
        remote->in.size += (size_t)n;
    else if (!take_sealed(remote, slice_of(sealed, (size_t)n)))
        return false;
    return take_frames(remote);
}

struct pollfd remote_poller(struct remote *remote)
{
    bool sends = to_send(remote)->size > remote->sent;
    return (struct pollfd){.fd = remote->fd, .events = (short)(POLLIN | (sends ? POLLOUT : 0))};
}

bool remote_on_events(struct remote *remote, short events)
{
    return ((events & POLLOUT) == 0 || write_some(remote)) &&
           ((events & (POLLIN | POLLHUP | POLLERR)) == 0 || read_some(remote));
}

/* ---- one call, waited for ---- */

struct waiting {
    toystore_done_fn *seen;
    void *arg;
    bool finished;
};

static void waited_for(void *arg, const struct toystore_result *result)
{
    struct waiting *waiting = arg;
    waiting->seen(waiting->arg, result);
    waiting->finished = true;
}

bool remote_submit_failed(struct remote *remote, int error)
{
    return remote_lost(remote, error == -EROFS ? "this request cannot be made in a snapshot"
                                               : "the request is larger than the protocol allows");
}

void remote_forget(struct remote *remote, const void *done_arg)
{
    LIST_EACH(link, &remote->pending)
    {
        struct pending *pending = container_of(link, struct pending, link);
        if (pending->done == shared_get_on_result) {
            shared_get_forget(pending->done_arg, done_arg);
        } else if (pending->done_arg == done_arg) {
            list_remove(link);
            free(pending);
        }
    }
}

bool remote_await_reply(struct remote *remote, const bool *finished, const void *done_arg)
{
    if (remote_run(remote, finished))
        return true;
    remote_forget(remote, done_arg);
    return false;
}

bool remote_call(struct remote *remote, const struct toystore_request *request,
                 toystore_done_fn *seen, void *arg)
{
    struct waiting waiting = {.seen = seen, .arg = arg};
    int error = face_submit(remote, request, waited_for, &waiting);
    if (error != 0)
        return remote_submit_failed(remote, error);
    return remote_await_reply(remote, &waiting.finished, &waiting);
}

/* ---- beginning and end ---- */

static struct remote *open_with(const char *node, const struct guard *with, unsigned patience_ms,
                                char *error, size_t error_size)
{
    int fd = dial_node(node, error, error_size);
    if (fd < 0)
        return NULL;
    struct remote *remote = base_alloc(sizeof *remote);
    remote->fd = fd;
    remote->connected_ms = monotonic_ms();
    snprintf(remote->node, sizeof remote->node, "%s", node);
    remote_be_patient(remote, patience_ms);
    list_init(&remote->pending);
    list_init(&remote->timers_set);
    struct store_face face = remote_face(remote);
    remote->census = open_census_new(&face);
    remote->tls = with ? tls_new(with, false) : NULL;
    if (remote->tls)
        take_sealed(remote, slice_of(NULL, 0)); /* begins */
    if (getrandom(remote->session.bytes, SESSION_SIZE, 0) != SESSION_SIZE ||
        !remote_say_hello(remote)) {
        snprintf(error, error_size, "%s: %s", node,
                 remote->error[0] ? remote->error : "cannot get random numbers from the kernel");
        remote_close(remote);
        return NULL;
    }
    return remote;
}

bool remote_refused(void)
{
    return refused;
}

/* While a cluster gets its first secret some nodes have none yet. */
struct remote *remote_open_within(const char *node, unsigned patience_ms, char *error,
                                  size_t error_size)
{
    refused = false;
    struct remote *remote = open_with(node, guard, patience_ms, error, error_size);
    if (remote == NULL && guard && guard_is_open(guard))
        remote = open_with(node, NULL, patience_ms, error, error_size);
    return remote;
}

struct remote *remote_open(const char *node, char *error, size_t error_size)
{
    return remote_open_within(node, 0, error, error_size);
}

void remote_reopen(struct remote *remote)
{
    char error[sizeof remote->error];
    struct remote *other = remote_open(remote->node, error, sizeof error);
    if (other == NULL)
        return;
    if (strcmp(other->cluster, remote->cluster) == 0) {
        struct remote old = *remote;
        remote->fd = other->fd, other->fd = old.fd;
        remote->tls = other->tls, other->tls = old.tls;
        remote->sealed = other->sealed, other->sealed = old.sealed;
        remote->in = other->in, other->in = old.in;
        remote->out = other->out, other->out = old.out;
        remote->sent = other->sent;
        remote->written_bytes = other->written_bytes;
        remote->delivered_bytes = other->delivered_bytes;
        remote->silent_ns = 0;
        remote->scanner = other->scanner;
        remote->session = other->session;
        remote->clock = other->clock;
        remote->error[0] = '\0';
    }
    remote_close(other);
}

void remote_close(struct remote *remote)
{
    open_census_free(remote->census);
    map_free(&remote->unsent_gets);
    LIST_ITEMS (struct pending, pending, &remote->pending, link) {
        if (pending->done == shared_get_on_result)
            shared_get_free(pending->done_arg);
        free(pending);
    }
    remote_free_timers(remote);
    buf_free(&remote->in);
    buf_free(&remote->out);
    buf_free(&remote->sealed);
    tls_free(remote->tls);
    close(remote->fd);
    free(remote);
}

void remote_set_flag(void *finished)
{
    *(bool *)finished = true;
}
