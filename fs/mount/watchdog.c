/* watchdog: see mount/watchdog.h.
 *
 * A thread of mount/fuse/invalidate.c can block in the kernel on a lock held by a program that
 * waits for our reply. If this process is killed then, the reply never comes and the thread cannot
 * exit. /dev/fuse stays open, so the kernel does not notice that the server is dead. The watchdog
 * does not hold the device. It aborts the connection, which fails all waiting requests. */
#include "mount/watchdog.h"
#include "mount/missing_syscall_wrappers.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* Not SIGTERM, which a service manager sends to each process of a service. */
enum { SIGNAL_ENDED = SIGUSR1 };

static int watchdog_pipe = -1;
static _Atomic(pid_t) watchdog_pid; /* 0: it has been stopped */

/* ---- the watchdog process ---- */

/* Opens the connection's `abort` file. If fusectl is not mounted, root opens the file through a
 * detached mount. */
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

[[noreturn]] static void watchdog_main(int pipe_fd)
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
    dup2(pipe_fd, 0);
    sys_close_range(1, ~0u, 0);
    if (chdir("/") == 0 && read(0, &device, sizeof device) == sizeof device)
        file = open_abort(device);
    if (file >= 0 && sigwait(&ended, &signal) == 0 && write(file, "1", 1) == 1)
        _exit(0);
    _exit(1);
}

/* ---- the mount process ---- */

static struct sigaction previous_actions[NSIG];

/* Signals the watchdog at a crash, because the process cannot exit before its core dump, which
 * waits for all threads. Then raises the signal again with its previous action. */
static void on_fatal_signal(int signal)
{
    pid_t watchdog = watchdog_pid;
    if (watchdog > 0)
        kill(watchdog, SIGNAL_ENDED);
    sigaction(signal, &previous_actions[signal], NULL);
    raise(signal);
}

int watchdog_start(void)
{
    static const int crashes[] = {SIGSEGV, SIGBUS, SIGABRT, SIGILL, SIGFPE};
    int fds[2];
    signal(SIGCHLD, SIG_DFL); /* its id stays reserved until watchdog_stop() */
    if (pipe2(fds, O_CLOEXEC) != 0)
        return -errno;
    watchdog_pid = fork();
    if (watchdog_pid == 0)
        watchdog_main(fds[0]);
    int error = watchdog_pid < 0 ? -errno : 0;
    close(fds[0]);
    watchdog_pipe = fds[1];
    const struct sigaction action = {.sa_handler = on_fatal_signal};
    for (size_t i = 0; i < ARRAY_COUNT(crashes) && error == 0; i++)
        sigaction(crashes[i], &action, &previous_actions[crashes[i]]);
    return error;
}

void watchdog_set_device(unsigned device)
{
    if (write(watchdog_pipe, &device, sizeof device) < 0)
        return; /* the watchdog was killed: the mount works without it */
    close(watchdog_pipe);
}

void watchdog_stop(void)
{
    pid_t watchdog = watchdog_pid;
    watchdog_pid = 0;
    kill(watchdog, SIGKILL);
    waitpid(watchdog, NULL, 0);
}
