/* cluster_secret_check: see cluster_secret_check.h. A storage node serves RPC on its gossip port
 * too. The probe calls a method that does not exist: the reply "no such method" shows that the
 * caller was admitted, and the node has done nothing. All nodes are asked at once, and a majority
 * ends the wait. */
#include "mount/handover/cluster_secret_check.h"

#include "secret/credentials.h"
#include "wire/frame.h"
#include "wire/pack.h"

#include <netdb.h>
#include <openssl/crypto.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PROBE_MS = 3000, PIECE_SIZE = 4096 };

struct probe {
    const char *seed;
    enum secret_verdict verdict;
    int fd;          /* the probe's socket; -1: the probe has ended */
    struct tls *tls; /* the TLS state; NULL: a plain connection */
    bool has_asked;
    struct buf out, in;
};

/* `seed` is HOST:PORT or [HOST]:PORT. Returns a socket that is connecting, or -1. */
static int dial(const char *seed)
{
    char host[300];
    const char *colon = strrchr(seed, ':');
    int brackets = seed[0] == '[';
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *to = NULL;
    if (colon == NULL)
        return -1;
    snprintf(host, sizeof host, "%.*s", (int)(colon - seed) - 2 * brackets, seed + brackets);
    if (getaddrinfo(host, colon + 1, &hints, &to) != 0)
        return -1;
    int fd = socket(to->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0 && connect(fd, to->ai_addr, to->ai_addrlen) != 0 && errno != EINPROGRESS) {
        close(fd);
        fd = -1;
    }
    freeaddrinfo(to);
    return fd;
}

static void probe_end(struct probe *probe, enum secret_verdict verdict)
{
    if (probe->fd >= 0)
        close(probe->fd);
    tls_free(probe->tls);
    buf_free(&probe->out);
    buf_free(&probe->in);
    *probe = (struct probe){.seed = probe->seed, .verdict = verdict, .fd = -1};
}

static void ask(struct probe *probe)
{
    struct buf request = {0};
    pack_array(&request, 4);
    pack_u64(&request, FRAME_REQUEST);
    pack_u64(&request, 1);
    pack_text(&request, slice_str("SecretProbe"));
    pack_array(&request, 0);
    if (probe->tls)
        tls_write(probe->tls, buf_slice(&request), &probe->out);
    else
        buf_append(&probe->out, buf_slice(&request).data, request.size);
    buf_free(&request);
    probe->has_asked = true;
}

static void take(struct probe *probe, struct slice bytes)
{
    uint8_t plain[PIECE_SIZE];
    ssize_t size = 0;
    struct frame frame;
    if (probe->tls == NULL)
        buf_append(&probe->in, bytes.data, bytes.size);
    while (probe->tls &&
           (size = tls_read(probe->tls, &bytes, plain, sizeof plain, &probe->out)) > 0)
        buf_append(&probe->in, plain, (size_t)size);
    if (size == 0 && !probe->has_asked && (probe->tls == NULL || tls_ready(probe->tls)))
        ask(probe);
    if (size == 0)
        size = frame_scan(&(struct frame_scanner){0}, buf_slice(&probe->in));
    if (size == 0 && probe->in.size <= PIECE_SIZE)
        return;
    bool is_admitted = size > 0 &&
                       frame_decode(slice_of(buf_slice(&probe->in).data, (size_t)size), &frame) &&
                       frame.failed && frame.error_status == TOYSTORE_NO_METHOD;
    probe_end(probe, is_admitted ? SECRET_ACCEPTED : SECRET_REFUSED);
}

/* Sends or receives on a ready socket. One send(2) suffices, because a handshake and the request
 * fit into the buffer of a new socket. */
static void probe_on_event(struct probe *probe)
{
    uint8_t bytes[PIECE_SIZE];
    ssize_t size;
    if (probe->out.size > 0) {
        size = send(probe->fd, buf_slice(&probe->out).data, probe->out.size, MSG_NOSIGNAL);
        probe->out.size = 0;
    } else if ((size = recv(probe->fd, bytes, sizeof bytes, 0)) > 0) {
        take(probe, slice_of(bytes, (size_t)size));
    }
    if (size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR))
        probe_end(probe, SECRET_UNANSWERED);
}

static size_t count_of(const struct probe *probes, size_t count, enum secret_verdict verdict)
{
    size_t found = 0;
    for (size_t i = 0; i < count; i++)
        found += probes[i].verdict == verdict;
    return found;
}

/* Probes the nodes that have not accepted yet, until a majority has or PROBE_MS have passed.
 * Connects without TLS if `guard` is NULL. */
static void probe_all(struct probe *probes, size_t count, const struct guard *guard)
{
    struct pollfd polls[TOYSTORE_SEEDS_MAX];
    uint64_t until_ns = toystore_now_ns() + PROBE_MS * UINT64_C(1000000);
    for (struct probe *probe = probes; probe < probes + count; probe++) {
        if (probe->verdict == SECRET_ACCEPTED || (guard && !(probe->tls = tls_new(guard, false))))
            continue;
        probe->fd = dial(probe->seed);
        take(probe, slice_of(NULL, 0));
    }
    while (2 * count_of(probes, count, SECRET_ACCEPTED) <= count && toystore_now_ns() < until_ns) {
        bool waits = false;
        for (size_t i = 0; i < count; i++) {
            polls[i] = (struct pollfd){probes[i].fd, probes[i].out.size > 0 ? POLLOUT : POLLIN, 0};
            waits = waits || probes[i].fd >= 0;
        }
        if (!waits)
            break;
        poll(polls, count, PROBE_MS / 10);
        for (size_t i = 0; i < count; i++)
            if (polls[i].revents != 0)
                probe_on_event(&probes[i]);
    }
    for (size_t i = 0; i < count; i++)
        probe_end(&probes[i], probes[i].verdict);
}

static enum secret_verdict judge(const struct probe *probes, size_t count, const char *file,
                                 char *reason, size_t reason_size)
{
    size_t accepted = count_of(probes, count, SECRET_ACCEPTED);
    size_t refused = count_of(probes, count, SECRET_REFUSED);
    if (count == 0 || accepted > refused)
        return SECRET_ACCEPTED;
    if (refused == 0) {
        snprintf(reason, reason_size,
                 "no storage node answers a new connection with the secret in %s; check that file, "
                 "and see toystore status",
                 file);
        return SECRET_UNANSWERED;
    }
    while (probes->verdict != SECRET_REFUSED)
        probes++;
    snprintf(reason, reason_size,
             "the storage node at %s does not accept the secret in %s; correct that file",
             probes->seed, file);
    return SECRET_REFUSED;
}

enum secret_verdict secret_probe(const char *file, const struct handover_member *member,
                                 char *reason, size_t reason_size)
{
    struct probe probes[TOYSTORE_SEEDS_MAX];
    struct secrets secrets;
    size_t count = member->seed_count;
    if (file == NULL && access(SECRET_FILE, R_OK) != 0)
        return SECRET_ACCEPTED;
    file = file ? file : SECRET_FILE;
    struct guard *guard = secrets_read(file, &secrets, reason, reason_size) == 0
                              ? guard_new(&secrets, "127.0.0.1", reason, reason_size)
                              : NULL;
    OPENSSL_cleanse(&secrets, sizeof secrets);
    if (guard == NULL)
        return SECRET_REFUSED;
    for (size_t i = 0; i < count; i++)
        probes[i] =
            (struct probe){.seed = member->seeds[i], .verdict = SECRET_UNANSWERED, .fd = -1};
    probe_all(probes, count, guard);
    if (guard_is_open(guard) && 2 * count_of(probes, count, SECRET_ACCEPTED) <= count)
        probe_all(probes, count, NULL);
    guard_free(guard);
    return judge(probes, count, file, reason, reason_size);
}
