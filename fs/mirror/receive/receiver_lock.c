/* The receiver's lock on its directory; see receiver_lock.h.
 *
 * The record's value is "MACHINE TOKEN", or empty if the lock is free. MACHINE identifies the
 * running kernel and the network namespace. While the holder lives, it has the abstract socket
 * address that contains TOKEN, so another process there can tell that it has ended. */
#include "mirror/receive/receiver_lock.h"

#include "client/wait_messages.h"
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
    /* Renewals to wait out: a receiver whose sender was just killed takes time to exit. */
    RENEWALS_AWAITED = 2,
    TRIES_MAX = 3,
    VALUE_SIZE = 100
};

struct receiver_lock {
    const struct run *run;
    struct store_face face;
    char key[64], machine[64], own[VALUE_SIZE];
    int socket;

    /* The state and result of the last request for the lock record. */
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

/* Sets lock->own to "MACHINE TOKEN", which identifies this process as the holder. MACHINE is "-" if
 * other processes cannot check whether this one is alive. */
static void identify(struct receiver_lock *lock)
{
    char boot[40], token[20];
    struct stat namespace;
    snprintf(token, sizeof token, "%08" PRIx32 "%08" PRIx32, run_random_id(), run_random_id());
    lock->socket = bind_token(token);
    FILE *file = fopen("/proc/sys/kernel/random/boot_id", "re");
    if (file && fscanf(file, "%39s", boot) == 1 && stat("/proc/self/ns/net", &namespace) == 0 &&
        lock->socket >= 0)
        snprintf(lock->machine, sizeof lock->machine, "%s/%ju ", boot, (uintmax_t)namespace.st_ino);
    if (file)
        fclose(file);
    snprintf(lock->own, sizeof lock->own, "%s%s", *lock->machine ? lock->machine : "- ", token);
}

static bool has_ended(const struct receiver_lock *lock, const char *holder)
{
    size_t size = strlen(lock->machine);
    int fd = size > 0 && strncmp(holder, lock->machine, size) == 0 ? bind_token(holder + size) : -1;
    return *holder == '\0' || (fd >= 0 && close(fd) == 0);
}

/* ---- requests ---- */

static void submit(struct receiver_lock *lock, const struct toystore_request *request,
                   toystore_done_fn *done)
{
    lock->idle = false;
    int error = lock->face.submit(lock->face.arg, request, done, lock);
    assert(error == 0);
}

static void record_get(struct receiver_lock *lock, toystore_done_fn *done)
{
    submit(lock, &(struct toystore_request){.type = TOYSTORE_GET, .key = client_key(lock->key)},
           done);
}

static void record_put(struct receiver_lock *lock, const char *value, toystore_done_fn *done)
{
    lock->attempt_ms = run_now_ms();
    submit(lock,
           &(struct toystore_request){.type = TOYSTORE_PUT,
                                      .key = client_key(lock->key),
                                      .condition = TOYSTORE_IF_MATCH,
                                      .match = &lock->version,
                                      .match_count = !op_none(&lock->version),
                                      .exclusive = true,
                                      .kind = TOYSTORE_INTERNAL,
                                      .value = client_key(value)},
           done);
}

static void lock_on_get(void *arg, const struct toystore_result *result)
{
    struct receiver_lock *lock = arg;
    bool exists = result->status == TOYSTORE_OK && result->version_count > 0;
    struct slice value = exists ? slice_from(result->versions[0].value) : slice_str("");
    lock->idle = true;
    lock->status = result->status == TOYSTORE_NOT_FOUND ? TOYSTORE_OK : result->status;
    lock->version = exists ? result->versions[0].op : (struct toystore_op){0};
    memset(lock->found, 0, sizeof lock->found);
    if (value.size > 0)
        memcpy(lock->found, value.data, min_size(value.size, sizeof lock->found - 1));
}

static void lock_on_put(void *arg, const struct toystore_result *result)
{
    struct receiver_lock *lock = arg;
    lock->idle = true;
    lock->status = result->status;
    if (result->status != TOYSTORE_OK)
        return;
    lock->version = result->op;
    lock->renewed_ms = lock->attempt_ms;
}

[[noreturn]] static void stop_for_status(const struct receiver_lock *lock)
{
    run_stop(lock->status == TOYSTORE_NO_SPACE ? EXIT_NO : EXIT_NO_QUORUM, lock->run->directory,
             "cannot lock the directory against other receivers: %s; see toystore status",
             toystore_status_meaning(lock->status));
}

/* ---- renewal: reads the record first, because the last put may have had an unknown outcome ----
 */

static void renew(void *arg);

static void renewal_on_put(void *arg, const struct toystore_result *result)
{
    struct receiver_lock *lock = arg;
    lock_on_put(lock, result);
    lock->timer = lock->face.after(lock->face.arg, RENEW_MS, renew, lock);
}

static void renewal_on_get(void *arg, const struct toystore_result *result)
{
    struct receiver_lock *lock = arg;
    lock_on_get(lock, result);
    if (lock->status != TOYSTORE_OK)
        lock->timer = lock->face.after(lock->face.arg, RENEW_MS, renew, lock);
    else if (strcmp(lock->found, lock->own) == 0)
        record_put(lock, lock->own, renewal_on_put);
    else
        run_stop(EXIT_NO, lock->run->directory,
                 "a promotion or another receiver has taken the directory over");
}

static void renew(void *arg)
{
    record_get(arg, renewal_on_get);
}

void receiver_lock_require(struct receiver_lock *lock)
{
    for (unsigned tries = 0; lock && run_now_ms() - lock->renewed_ms > VALID_MS; tries++) {
        if (tries == TRIES_MAX)
            stop_for_status(lock);
        if (lock->idle) {
            lock->face.cancel(lock->face.arg, lock->timer);
            renew(lock);
        }
        run_until(lock->run, &lock->idle);
    }
}

/* ---- beginning and end ---- */

/* Makes one attempt to take the lock. *since_ms is when the record's version was first seen. */
static bool try_to_take(struct receiver_lock *lock, enum receiver_lock_manner manner,
                        uint64_t *since_ms, unsigned *renewals)
{
    struct toystore_op before = lock->version;
    uint64_t asked_ms = run_now_ms();
    record_get(lock, lock_on_get);
    run_until(lock->run, &lock->idle);
    if (lock->status != TOYSTORE_OK)
        stop_for_status(lock);
    if (!op_equal(&before, &lock->version)) {
        *since_ms = run_now_ms();
        *renewals += !op_none(&before);
    }
    if (manner == RECEIVER_LOCK_YIELDS && !has_ended(lock, lock->found) &&
        asked_ms < *since_ms + TAKEOVER_MS)
        return false;
    record_put(lock, lock->own, lock_on_put);
    run_until(lock->run, &lock->idle);
    if (lock->status != TOYSTORE_OK && lock->status != TOYSTORE_CONFLICT)
        stop_for_status(lock);
    return lock->status == TOYSTORE_OK;
}

struct receiver_lock *receiver_lock_acquire(const struct run *run, enum receiver_lock_manner manner)
{
    struct receiver_lock *lock = base_alloc(sizeof *lock);
    uint64_t since_ms = 0;
    unsigned renewals = 0;
    *lock = (struct receiver_lock){.run = run, .face = remote_face(run->client->remote)};
    snprintf(lock->key, sizeof lock->key, NAMES_RESERVED "/mirror/%s-%08" PRIx32, run->name.label,
             run->name.path);
    identify(lock);
    waiting_for("an earlier toystore receive of this directory to end");
    while (!try_to_take(lock, manner, &since_ms, &renewals)) {
        if (manner == RECEIVER_LOCK_YIELDS && renewals >= RENEWALS_AWAITED)
            run_stop(EXIT_NO, run->directory,
                     "another toystore receive is using this directory; wait until it ends");
        run_sleep(run, POLL_MS);
    }
    lock->timer = lock->face.after(lock->face.arg, RENEW_MS, renew, lock);
    char former[VALUE_SIZE];
    memcpy(former, lock->found, sizeof former);
    uint64_t expired_ms = run_now_ms() + TAKEOVER_MS;
    while (manner == RECEIVER_LOCK_PREEMPTS && !has_ended(lock, former) &&
           run_now_ms() < expired_ms)
        run_sleep(run, POLL_MS);
    waiting_end();
    return lock;
}

void receiver_lock_release(struct receiver_lock *lock)
{
    run_until(lock->run, &lock->idle);
    lock->face.cancel(lock->face.arg, lock->timer);
    record_put(lock, "", lock_on_put); /* if this fails, the lock expires */
    run_until(lock->run, &lock->idle);
    if (lock->socket >= 0)
        close(lock->socket);
    free(lock);
}
