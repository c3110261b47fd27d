/* guard: see mount/guard.h.
 *
 * A thread of mount/pages.c waits in the kernel for locks of programs, which wait for our answers.
 * When this process is killed meanwhile, nobody answers any more: the thread cannot end, and
 * /dev/fuse stays open as long as it waits, so the kernel does not notice that nobody is there. The
 * guard does not hold the device, and aborts the connection: then all who wait are told.
 *
 * Enters from mount/mount.toystore.c and mount/session.c; leaves to the kernel. */
#include "mount/guard.h"
#include "mount/syscalls.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

/* Not SIGTERM, which a service manager sends to each process of a service. */
enum { SIGNAL_ENDED = SIGUSR1 };

static int guard_pipe = -1;
static pid_t guard;

/* ---- the guard ---- */

/* The file by which a connection is aborted. Where nobody has mounted its file system, root can
 * open it all the same. */
static int open_abort(unsigned device)
{
    char path[100];
    snprintf(path, sizeof path, "/sys/fs/fuse/connections/%u/abort", device);
    int file = open(path, O_WRONLY);
    if (file >= 0)
        return file;
    int context = (int)syscall(SYS_fsopen, "fusectl", 0);
    syscall(SYS_fsconfig, context, FSCONFIG_CMD_CREATE, NULL, NULL, 0);
    int connections = (int)syscall(SYS_fsmount, context, 0, 0);
    snprintf(path, sizeof path, "%u/abort", device);
    return openat(connections, path, O_WRONLY);
}

_Noreturn static void watch(int from)
{
    unsigned device;
    int signal, file = -1;
    sigset_t all, ended;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, NULL);
    sigemptyset(&ended);
    sigaddset(&ended, SIGNAL_ENDED);
    prctl(PR_SET_PDEATHSIG, SIGNAL_ENDED);
    prctl(PR_SET_NAME, "toystore guard");
    dup2(from, 0);
    sys_close_range(1, ~0u, 0);
    if (chdir("/") == 0 && read(0, &device, sizeof device) == sizeof device)
        file = open_abort(device);
    if (file >= 0 && sigwait(&ended, &signal) == 0 && write(file, "1", 1) == 1)
        _exit(0);
    _exit(1);
}

/* ---- this process ---- */

static struct sigaction before[NSIG];

/* The process does not end before its memory is written down, which waits for all threads. Then the
 * signal comes once more, and does what it would have done without this. */
static void crashed(int signal)
{
    kill(guard, SIGNAL_ENDED);
    sigaction(signal, &before[signal], NULL);
    raise(signal);
}

int guard_begin(void)
{
    static const int crashes[] = {SIGSEGV, SIGBUS, SIGABRT, SIGILL, SIGFPE};
    int fds[2];
    if (pipe2(fds, O_CLOEXEC) != 0)
        return -errno;
    guard = fork();
    if (guard == 0)
        watch(fds[0]);
    int error = guard < 0 ? -errno : 0;
    close(fds[0]);
    guard_pipe = fds[1];
    const struct sigaction action = {.sa_handler = crashed};
    for (size_t i = 0; i < ARRAY_COUNT(crashes) && error == 0; i++)
        sigaction(crashes[i], &action, &before[crashes[i]]);
    return error;
}

void guard_watch(unsigned device)
{
    if (write(guard_pipe, &device, sizeof device) < 0)
        return; /* the guard was killed: the mount works without it */
    close(guard_pipe);
}
