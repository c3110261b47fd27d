/* A library for LD_PRELOAD that records how long a command has chosen to wait. Each poll() that
 * times out, and each nanosleep(), appends a line with its requested milliseconds to
 * $EXPIRED_WAITS. Time spent computing, or waiting for a processor, is not recorded. Neither are
 * the waits of child processes, which overlap those of their parent. */
#include <dlfcn.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

static int record_fd = -1;
static pid_t recorded_pid;

__attribute__((constructor)) static void open_record(void)
{
    const char *path = getenv("EXPIRED_WAITS");
    if (path == NULL)
        return;
    record_fd = open(path, O_WRONLY | O_TRUNC | O_CREAT | O_CLOEXEC, 0600);
    recorded_pid = getpid();
    if (record_fd < 0 || unsetenv("EXPIRED_WAITS") != 0)
        abort();
}

static void record_wait(long long ms)
{
    if (getpid() == recorded_pid && dprintf(record_fd, "%lld\n", ms) < 0)
        abort();
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): libc's name is reserved */
int poll(struct pollfd *pollers, nfds_t count, int timeout_ms)
{
    union {
        void *symbol;
        typeof(poll) *call;
    } next = {dlsym(RTLD_NEXT, "poll")};
    int ready = next.call(pollers, count, timeout_ms);
    if (ready == 0)
        record_wait(timeout_ms);
    return ready;
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): libc's name is reserved */
int nanosleep(const struct timespec *duration, struct timespec *left)
{
    union {
        void *symbol;
        typeof(nanosleep) *call;
    } next = {dlsym(RTLD_NEXT, "nanosleep")};
    record_wait(duration->tv_sec * 1000LL + duration->tv_nsec / 1000000);
    return next.call(duration, left);
}
