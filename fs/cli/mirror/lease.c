/* The receiver's lease on its directory; see lease.h.
 *
 * The record's value is "MACHINE TOKEN", or empty if the lease is free. MACHINE identifies the
 * running kernel and the network namespace. While the holder lives, it has the abstract socket
 * address that contains TOKEN, so another process there can tell that it has ended. */
#include "cli/mirror/lease.h"

#include "fs/core/store/keys.h"

#include <inttypes.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

enum {
    RENEW_MS = 2000,
    VALID_MS = 10000,
    TAKEOVER_MS = 15000,
    POLL_MS = 100,
    RENEWALS_AWAITED = 2, /* a receiver whose sender was killed just now needs a moment to end */
    TRIES_MAX = 3,
    VALUE_SIZE = 100
};

struct lease {
    const struct run *run;
    struct store_face face;
    char key[64], machine[64], own[VALUE_SIZE];
    int socket;

    /* The last request. */
    bool idle;
    enum toystore_status status;
    struct toystore_op version;
    char found[VALUE_SIZE];

    uint64_t timer, attempt_ms, renewed_ms;
};

/* ---- holders on this machine ---- */

/* Returns a socket that has the address of `token`, or -1. */
static int bind_token(const char *token)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int size = snprintf(address.sun_path + 1, sizeof address.sun_path - 1, "toystore-receive-%.32s",
                        token);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    socklen_t length = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)size);
    if (fd < 0 || bind(fd, (struct sockaddr *)&address, length) == 0)
        return fd;
    close(fd);
    return -1;
}

/* Chooses the value that stands for this process. MACHINE is "-" if others cannot check on it. */
static void identify(struct lease *lease)
{
    char boot[40], token[20];
    struct stat namespace;
    snprintf(token, sizeof token, "%08" PRIx32 "%08" PRIx32, run_random_id(), run_random_id());
    lease->socket = bind_token(token);
    FILE *file = fopen("/proc/sys/kernel/random/boot_id", "re");
    if (file && fscanf(file, "%39s", boot) == 1 && stat("/proc/self/ns/net", &namespace) == 0 &&
        lease->socket >= 0)
        snprintf(lease->machine, sizeof lease->machine, "%s/%ju ", boot,
                 (uintmax_t) namespace.st_ino);
    if (file)
        fclose(file);
    snprintf(lease->own, sizeof lease->own, "%s%s", *lease->machine ? lease->machine : "- ", token);
}

static bool has_ended(const struct lease *lease, const char *holder)
{
    size_t size = strlen(lease->machine);
    int fd =
        size > 0 && strncmp(holder, lease->machine, size) == 0 ? bind_token(holder + size) : -1;
    return *holder == '\0' || (fd >= 0 && close(fd) == 0);
}

/* ---- requests ---- */

static void submit(struct lease *lease, const struct toystore_request *request,
                   toystore_done_fn *done)
{
    lease->idle = false;
    int error = lease->face.submit(lease->face.arg, request, done, lease);
    assert(error == 0);
}

static void record_get(struct lease *lease, toystore_done_fn *done)
{
    submit(lease, &(struct toystore_request){.type = TOYSTORE_GET, .key = cli_key(lease->key)},
           done);
}

static void record_put(struct lease *lease, const char *value, toystore_done_fn *done)
{
    lease->attempt_ms = run_now_ms();
    submit(lease,
           &(struct toystore_request){.type = TOYSTORE_PUT,
                                      .key = cli_key(lease->key),
                                      .condition = TOYSTORE_IF_MATCH,
                                      .match = &lease->version,
                                      .match_count = !op_none(&lease->version),
                                      .exclusive = true,
                                      .kind = TOYSTORE_INTERNAL,
                                      .value = cli_key(value)},
           done);
}

static void lease_on_get(void *arg, const struct toystore_result *result)
{
    struct lease *lease = arg;
    bool exists = result->status == TOYSTORE_OK && result->version_count > 0;
    struct slice value = exists ? slice_from(result->versions[0].value) : slice_str("");
    lease->idle = true;
    lease->status = result->status == TOYSTORE_NOT_FOUND ? TOYSTORE_OK : result->status;
    lease->version = exists ? result->versions[0].op : (struct toystore_op){0};
    memset(lease->found, 0, sizeof lease->found);
    if (value.size > 0)
        memcpy(lease->found, value.data, min_size(value.size, sizeof lease->found - 1));
}

static void lease_on_put(void *arg, const struct toystore_result *result)
{
    struct lease *lease = arg;
    lease->idle = true;
    lease->status = result->status;
    if (result->status != TOYSTORE_OK)
        return;
    lease->version = result->op;
    lease->renewed_ms = lease->attempt_ms;
}

static _Noreturn void stop_for_status(const struct lease *lease)
{
    run_stop(lease->status == TOYSTORE_NO_SPACE ? EXIT_NO : EXIT_NO_QUORUM, lease->run->directory,
             "cannot lock the directory against other receivers: %s; see toystore status",
             toystore_status_meaning(lease->status));
}

/* ---- renewal: reads the record first, because the last put may have had an unknown outcome ----
 */

static void renew(void *arg);

static void renewal_on_put(void *arg, const struct toystore_result *result)
{
    struct lease *lease = arg;
    lease_on_put(lease, result);
    lease->timer = lease->face.after(lease->face.arg, RENEW_MS, renew, lease);
}

static void renewal_on_get(void *arg, const struct toystore_result *result)
{
    struct lease *lease = arg;
    lease_on_get(lease, result);
    if (lease->status != TOYSTORE_OK)
        lease->timer = lease->face.after(lease->face.arg, RENEW_MS, renew, lease);
    else if (strcmp(lease->found, lease->own) == 0)
        record_put(lease, lease->own, renewal_on_put);
    else
        run_stop(EXIT_NO, lease->run->directory,
                 "a promotion or another receiver has taken the directory over");
}

static void renew(void *arg)
{
    record_get(arg, renewal_on_get);
}

void lease_require(struct lease *lease)
{
    for (unsigned tries = 0; lease && run_now_ms() - lease->renewed_ms > VALID_MS; tries++) {
        if (tries == TRIES_MAX)
            stop_for_status(lease);
        if (lease->idle) {
            lease->face.cancel(lease->face.arg, lease->timer);
            renew(lease);
        }
        run_until(lease->run, &lease->idle);
    }
}

/* ---- beginning and end ---- */

/* Makes one attempt to take the lease. *since_ms is when the record's version was first seen. */
static bool try_to_take(struct lease *lease, enum lease_manner manner, uint64_t *since_ms,
                        unsigned *renewals)
{
    struct toystore_op before = lease->version;
    uint64_t asked_ms = run_now_ms();
    record_get(lease, lease_on_get);
    run_until(lease->run, &lease->idle);
    if (lease->status != TOYSTORE_OK)
        stop_for_status(lease);
    if (!op_equal(&before, &lease->version)) {
        *since_ms = run_now_ms();
        *renewals += !op_none(&before);
    }
    if (manner == LEASE_YIELDS && !has_ended(lease, lease->found) &&
        asked_ms < *since_ms + TAKEOVER_MS)
        return false;
    record_put(lease, lease->own, lease_on_put);
    run_until(lease->run, &lease->idle);
    if (lease->status != TOYSTORE_OK && lease->status != TOYSTORE_CONFLICT)
        stop_for_status(lease);
    return lease->status == TOYSTORE_OK;
}

struct lease *lease_acquire(const struct run *run, enum lease_manner manner)
{
    struct lease *lease = base_alloc(sizeof *lease);
    uint64_t since_ms = 0;
    unsigned renewals = 0;
    *lease = (struct lease){.run = run, .face = remote_face(run->cli->remote)};
    snprintf(lease->key, sizeof lease->key, NAMES_RESERVED "/mirror/%s-%08" PRIx32, run->name.label,
             run->name.path);
    identify(lease);
    while (!try_to_take(lease, manner, &since_ms, &renewals)) {
        if (manner == LEASE_YIELDS && renewals >= RENEWALS_AWAITED)
            run_stop(EXIT_NO, run->directory,
                     "another toystore receive is using this directory; wait until it ends");
        run_sleep(run, POLL_MS);
    }
    lease->timer = lease->face.after(lease->face.arg, RENEW_MS, renew, lease);
    char former[VALUE_SIZE];
    memcpy(former, lease->found, sizeof former);
    uint64_t expired_ms = run_now_ms() + TAKEOVER_MS;
    while (manner == LEASE_PREEMPTS && !has_ended(lease, former) && run_now_ms() < expired_ms)
        run_sleep(run, POLL_MS);
    return lease;
}

void lease_release(struct lease *lease)
{
    run_until(lease->run, &lease->idle);
    lease->face.cancel(lease->face.arg, lease->timer);
    record_put(lease, "", lease_on_put); /* if this fails, the lease runs out */
    run_until(lease->run, &lease->idle);
    if (lease->socket >= 0)
        close(lease->socket);
    free(lease);
}
