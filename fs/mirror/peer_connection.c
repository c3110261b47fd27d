/* The connection to the other side; see peer_connection.h. */
#include "mirror/peer_connection.h"

#include "client/spill_file.h"
#include "client/wait_messages.h"
#include "mirror/send/receiver_process.h"
#include "rules/key.h"

#include <ctype.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    READ_SIZE = 256 * 1024,
    INPUT_MAX = 1 << 20, /* most unparsed bytes to buffer; more than a frame */
    QUEUED_MAX = 1 << 20,
    PING_MS = 5000,
    SILENCE_MS = 120000,
    /* Wait for the peer's greeting; on a terminal SILENCE_MS applies, because the user may be
     * typing a password. */
    GREETING_MS = 30000,
    CHILD_END_MS = 5000,
    BURST_MS = 100, /* with a rate limit, a burst is this much time's worth of bytes */
    QUOTED_MAX = 60
};

enum link_state { LINK_OPEN, LINK_CLOSED, LINK_SILENT, LINK_DAMAGED };

struct link {
    const struct run *run;
    struct store_face face;
    const char *peer; /* name of the other side, for messages */
    pid_t child;      /* the command that reaches the receiver; 0 on the receiver */
    int from, to;
    enum link_state state;
    bool greeted, broken_pipe;
    unsigned silence_ms;
    uint64_t heard_ms;

    struct buf input, output;
    size_t taken, sent; /* bytes consumed of `input`, and written of `output` */
    struct stream_decoder decoder;
    struct scratch_buf long_bytes; /* payload of the last long message, for link_take_bytes() */
    uint64_t position;             /* stream position of the next frame to send */

    uint64_t rate;
    double sendable_ms; /* time from which the rate limit allows more bytes */

    uint64_t ping_timer;
    bool ping_idle; /* true if no liveness request to the node is in progress */
};

/* ---- signals ---- */

static volatile sig_atomic_t caught_signal;

static void on_signal(int number)
{
    caught_signal = number;
}

void link_catch_signals(bool on)
{
    static const int numbers[] = {SIGHUP, SIGINT, SIGTERM};
    struct sigaction action = {.sa_handler = on ? on_signal : SIG_DFL,
                               .sa_flags = (int)SA_RESETHAND};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
        struct sigaction old;
        if (sigaction(numbers[i], NULL, &old) == 0 && old.sa_handler != SIG_IGN) /* nohup(1) */
            sigaction(numbers[i], &action, NULL);
    }
    if (!on && caught_signal != 0)
        raise(caught_signal);
}

/* ---- bytes ---- */

static size_t queued(const struct link *link)
{
    return link->output.size - link->sent;
}

/* Removes the consumed first *used bytes of a buffer, once they are at least half of it. */
static void compact(struct buf *buf, size_t *used)
{
    if (*used == 0 || *used < buf->size - *used)
        return;
    memmove(buf->blob->data, buf->blob->data + *used, buf->size - *used);
    buf->size -= *used;
    *used = 0;
}

/* Returns how long the limit on the rate delays the next write. */
static int rate_delay_ms(const struct link *link)
{
    double ahead_ms = link->sendable_ms - (double)run_now_ms();
    return ahead_ms > 0 ? (int)ahead_ms + 1 : 0;
}

static void write_some(struct link *link)
{
    size_t size = link->rate ? min_u64(queued(link), link->rate / (1000 / BURST_MS)) : queued(link);
    if (size == 0 || rate_delay_ms(link) > 0)
        return;
    ssize_t written = write(link->to, link->output.blob->data + link->sent, size);
    if (written < 0) {
        link->broken_pipe = errno != EAGAIN && errno != EINTR;
        return;
    }
    link->sent += (size_t)written;
    compact(&link->output, &link->sent);
    if (link->rate == 0)
        return;
    double earliest_ms = (double)run_now_ms() - (double)BURST_MS;
    link->sendable_ms = (link->sendable_ms > earliest_ms ? link->sendable_ms : earliest_ms) +
                        1000.0 * (double)written / (double)link->rate;
}

static void read_some(struct link *link)
{
    compact(&link->input, &link->taken);
    buf_reserve(&link->input, READ_SIZE);
    ssize_t got = read(link->from, link->input.blob->data + link->input.size, READ_SIZE);
    if (got > 0) {
        link->input.size += (size_t)got;
        link->heard_ms = run_now_ms();
    } else if (got == 0 || (errno != EAGAIN && errno != EINTR)) {
        link->state = LINK_CLOSED;
    }
}

/* Waits for one event on the link or from the node, and moves bytes. A broken pipe alone does not
 * break the link, because what the other side wrote before it ended can still be read. */
static void serve(struct link *link)
{
    int delay_ms = queued(link) > 0 ? rate_delay_ms(link) : 0;
    bool writes = queued(link) > 0 && delay_ms == 0 && !link->broken_pipe;
    bool reads = link->input.size - link->taken < INPUT_MAX;
    struct pollfd ends[] = {{.fd = reads ? link->from : -1, .events = POLLIN},
                            {.fd = writes ? link->to : -1, .events = POLLOUT}};
    /* Before the greeting, a terminal may show the prompt for a password. */
    if (reads && run_now_ms() - link->heard_ms > PING_MS / 2 &&
        (link->greeted || !isatty(STDERR_FILENO)))
        waiting_for("the other side of the mirror to answer");
    else
        waiting_end();
    if (!remote_poll(link->run->client->remote, ends,
                     delay_ms > 0 ? delay_ms : WAITING_TICK_MS / 2))
        run_stop_disconnected(link->run->client);
    if (ends[1].revents)
        write_some(link);
    if (ends[0].revents) {
        read_some(link);
        waiting_end();
    } else if (run_now_ms() - link->heard_ms > link->silence_ms)
        link->state = LINK_SILENT;
}

static struct slice unread(const struct link *link)
{
    return link->input.size
               ? slice_of(link->input.blob->data + link->taken, link->input.size - link->taken)
               : slice_str("");
}

/* ---- pings ---- */

static void ping_on_timer(void *arg);

static void ping_on_node_answered(void *arg, const struct toystore_result *result)
{
    struct link *link = arg;
    (void)result;
    link->ping_idle = true;
    link->ping_timer = link->face.after(link->face.arg, PING_MS, ping_on_timer, link);
}

/* Sends a PING. The next one waits for an answer of the node, because a side whose node is frozen
 * must fall silent. */
static void ping_on_timer(void *arg)
{
    struct link *link = arg;
    struct toystore_request get = {.type = TOYSTORE_GET, .key = client_key(KEY_BACKUP)};
    if (queued(link) == 0)
        stream_encode(&link->output, &link->position, &(struct message){MESSAGE_PING, 0, 0, {0}},
                      false);
    write_some(link);
    link->ping_idle = link->face.submit(link->face.arg, &get, ping_on_node_answered, link) != 0;
}

/* ---- messages ---- */

static void flush_down_to(struct link *link, size_t most)
{
    while (queued(link) > most && link->state == LINK_OPEN && !link->broken_pipe)
        serve(link);
}

static void send_frame(struct link *link, const struct message *frame, bool more)
{
    stream_encode(&link->output, &link->position, frame, more);
    if (queued(link) >= STREAM_FRAME_BYTES_MAX / 8 || frame->type < MESSAGE_DATA ||
        frame->type > MESSAGE_FILE_END)
        write_some(link);
    flush_down_to(link, link->rate ? min_u64(link->rate, QUEUED_MAX) : QUEUED_MAX);
    if (link->state == LINK_OPEN && !link->broken_pipe)
        return;
    if (link->child)
        link_stop(link);
    link->output.size = link->sent = 0; /* the receiver stops when it next waits for a message */
}

void link_send(struct link *link, struct message message)
{
    struct slice rest = message.bytes;
    do {
        message.bytes = slice_of(rest.data, min_size(rest.size, STREAM_FRAME_BYTES_MAX));
        rest.size -= message.bytes.size;
        rest.data = rest.size > 0 ? rest.data + message.bytes.size : NULL;
        send_frame(link, &message, rest.size > 0);
    } while (rest.size > 0);
}

void link_send_long(struct link *link, enum message_type type, struct scratch_buf *bytes)
{
    struct buf room = {0};
    uint64_t at = 0;
    assert(message_is_long(type));
    do {
        struct message frame = {
            .type = type, .bytes = scratch_buf_read(bytes, at, STREAM_FRAME_BYTES_MAX, &room)};
        at += frame.bytes.size;
        send_frame(link, &frame, at < scratch_buf_size(bytes));
    } while (at < scratch_buf_size(bytes));
    buf_free(&room);
    scratch_buf_free(bytes);
}

bool link_try_receive(struct link *link, struct message *ret)
{
    scratch_buf_free(&link->long_bytes);
    while (caught_signal == 0) {
        struct slice input = unread(link);
        enum stream_verdict verdict = stream_decode(&link->decoder, &input, ret);
        link->taken = link->input.size - input.size;
        if (verdict == STREAM_PART || (verdict == STREAM_MESSAGE && message_is_long(ret->type))) {
            scratch_buf_append(&link->long_bytes, ret->bytes);
            ret->bytes = slice_str("");
        }
        if (verdict == STREAM_PART)
            continue;
        if (verdict == STREAM_MESSAGE)
            return true;
        if (verdict == STREAM_DAMAGED)
            link->state = LINK_DAMAGED;
        if (link->state != LINK_OPEN)
            return false;
        serve(link);
    }
    return false;
}

struct message link_receive(struct link *link)
{
    struct message message;
    if (!link_try_receive(link, &message))
        link_stop(link);
    return message;
}

struct message link_expect(struct link *link, enum message_type type)
{
    struct message message = link_receive(link);
    if (message.type != type)
        link_stop_malformed(link);
    return message;
}

struct scratch_buf link_take_bytes(struct link *link)
{
    struct scratch_buf bytes = link->long_bytes;
    link->long_bytes = (struct scratch_buf){.scratch = bytes.scratch};
    return bytes;
}

/* ---- failures ---- */

/* Closes both directions, and returns the wait status of the command, or -1. */
static int hang_up(struct link *link, unsigned patience_ms)
{
    if (link->child == 0)
        return -1;
    close(link->to);
    close(link->from);
    return child_finish(link->child, patience_ms);
}

void link_stop(struct link *link)
{
    const char *what = link->run->client->command;
    progress_end(&run_progress);
    int status = hang_up(link, link->state == LINK_SILENT ? 0 : CHILD_END_MS);
    const char *advice = link->greeted ? "the next run continues"
                                       : "it must run toystore receive on the other cluster";
    if (link->state == LINK_DAMAGED)
        run_stop(EXIT_NO, what,
                 "the stream from %s is corrupt; check that nothing else writes to it, and that it "
                 "does not pass through a terminal",
                 link->peer);
    if (link->state == LINK_SILENT)
        run_stop(EXIT_NO_QUORUM, what, "%s has sent nothing for %u s; %s", link->peer,
                 link->silence_ms / 1000, advice);
    if (link->child == 0 || status < 0)
        run_stop(EXIT_NO_QUORUM, what, "the connection to %s has closed before the end",
                 link->peer);
    if (WIFSIGNALED(status))
        run_stop(EXIT_NO_QUORUM, what, "%s was killed by signal %d; %s", link->peer,
                 WTERMSIG(status), advice);
    int code = WEXITSTATUS(status);
    bool explained = code == EXIT_NO || code == EXIT_USAGE || code == EXIT_NO_QUORUM;
    if (explained && link->greeted)
        run_stop(code == EXIT_NO_QUORUM ? code : EXIT_NO, what,
                 "the receiver has stopped with status %d; its message gives the cause", code);
    run_stop(code == EXIT_NO_QUORUM || code > 128 || link->greeted ? EXIT_NO_QUORUM : EXIT_NO, what,
             "%s has ended with status %d before %s; %s", link->peer, code,
             link->greeted ? "everything was delivered" : "a receiver answered", advice);
}

void link_stop_malformed(const struct link *link)
{
    run_stop(EXIT_NO, link->run->client->command, "%s has sent an invalid message", link->peer);
}

[[noreturn]] static void stop_for_greeting(struct link *link, const char *expected)
{
    char quoted[QUOTED_MAX + 1] = "";
    struct slice got = unread(link);
    for (size_t i = 0; i < min_size(got.size, QUOTED_MAX) && (i == 0 || got.data[i] != '\n'); i++)
        quoted[i] = (char)(got.data[i] < 0x80 && isprint(got.data[i]) ? got.data[i] : '?');
    hang_up(link, 0);
    run_stop(EXIT_NO, link->run->client->command, "%s has printed \"%s\" instead of \"%.*s\"; %s",
             link->peer, quoted, (int)strlen(expected) - 1, expected,
             link->child ? "it must run toystore receive and print nothing else, such as a banner"
                         : "toystore receive must be started by toystore mirror");
}

/* ---- beginning and end ---- */

static void greet(struct link *link, const char *own, const char *expected)
{
    size_t size = strlen(expected);
    fcntl(link->from, F_SETFL, fcntl(link->from, F_GETFL) | O_NONBLOCK);
    fcntl(link->to, F_SETFL, fcntl(link->to, F_GETFL) | O_NONBLOCK);
    link->face = remote_face(link->run->client->remote);
    link->long_bytes.scratch = spill_space();
    link->heard_ms = run_now_ms();
    link->silence_ms = isatty(STDERR_FILENO) ? SILENCE_MS : GREETING_MS;
    buf_append(&link->output, own, strlen(own));
    write_some(link);
    for (;;) {
        struct slice got = unread(link);
        if (memcmp(got.data, expected, min_size(got.size, size)) != 0)
            stop_for_greeting(link, expected);
        if (got.size >= size)
            break;
        if (link->state != LINK_OPEN)
            link_stop(link);
        serve(link);
    }
    link->taken += size;
    link->greeted = true;
    link->silence_ms = SILENCE_MS;
    ping_on_node_answered(link, NULL);
}

struct link *link_open_as_sender(const struct run *run, char **command, uint64_t rate)
{
    struct link *link = base_alloc(sizeof *link);
    *link = (struct link){.run = run, .peer = "the command", .rate = rate};
    link->child = child_start(command, &link->from, &link->to);
    greet(link, GREETING_OF_SENDER, GREETING_OF_RECEIVER);
    return link;
}

struct link *link_open_as_receiver(const struct run *run)
{
    struct link *link = base_alloc(sizeof *link);
    *link =
        (struct link){.run = run, .peer = "the sender", .from = STDIN_FILENO, .to = STDOUT_FILENO};
    greet(link, GREETING_OF_RECEIVER, GREETING_OF_SENDER);
    return link;
}

void link_close(struct link *link)
{
    run_until(link->run, &link->ping_idle);
    link->face.cancel(link->face.arg, link->ping_timer);
    flush_down_to(link, 0);
    hang_up(link, CHILD_END_MS);
    buf_free(&link->input);
    buf_free(&link->output);
    buf_free(&link->decoder.bytes);
    scratch_buf_free(&link->long_bytes);
    free(link);
}
