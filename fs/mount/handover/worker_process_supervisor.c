/* worker_process_supervisor: see worker_process_supervisor.h. It never reads the state, so it
 * serves every later release. */
#include "mount/handover/worker_process_supervisor.h"

#include "mount/handover/control_socket.h"

#include <toystore/toystore.h>

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <syslog.h>
#include <unistd.h>

enum { EXIT_FAILED = 32, EXIT_SIGNAL = 128, REASON_SIZE = 700, RETRY_PAUSE_MS = 500 };
enum { STATE_FD, EXECUTABLE_FD, KEPT_FDS }; /* positions in an H message */

struct supervisor {
    char **argv;
    int signals;       /* a signalfd */
    int ending_signal; /* the termination signal received, which every worker gets; 0: none */
    /* The current worker; pid 0: none, or this process before it was the supervisor. */
    struct candidate worker;
};

static void take_signal(struct supervisor *supervisor)
{
    struct signalfd_siginfo info;
    if (read(supervisor->signals, &info, sizeof info) != sizeof info)
        return;
    supervisor->ending_signal = (int)info.ssi_signo;
    if (supervisor->worker.pid > 0)
        kill(supervisor->worker.pid, supervisor->ending_signal);
}

/* Forwards signals until the worker sends its state (H in control_socket.h). Returns true with that
 * message, or false once the worker has closed the channel. */
static bool await_handover(struct supervisor *supervisor, struct channel_message *ret)
{
    struct pollfd fds[] = {{.fd = supervisor->worker.channel, .events = POLLIN},
                           {.fd = supervisor->signals, .events = POLLIN}};
    for (;;) {
        if (poll(fds, ARRAY_COUNT(fds), -1) <= 0)
            continue;
        if (fds[1].revents != 0)
            take_signal(supervisor);
        if (fds[0].revents == 0)
            continue;
        if (channel_receive(fds[0].fd, ret) < 0)
            return false;
        if (ret->text[0] == 'H' && ret->fd_count > KEPT_FDS)
            return true;
        channel_message_close(ret);
    }
}

/* Gives the old worker until `deadline_ns` to close its data directory and ports, then kills and
 * reaps it. That is safe because the state is already written. */
static void await_exit(struct candidate *worker, uint64_t deadline_ns)
{
    struct pollfd channel = {.fd = worker->channel};
    uint64_t now_ns = toystore_now_ns();
    if (worker->pid == 0) {
        close(worker->channel);
        return;
    }
    poll(&channel, 1, now_ns < deadline_ns ? (int)((deadline_ns - now_ns) / 1000000) : 0);
    candidate_kill(worker);
}

/* Starts a worker, and lets it serve. Returns false, with the cause in `reason`, if it fails. */
static bool start_worker(struct supervisor *supervisor, const struct program *program,
                         const struct channel_message *handover, uint64_t deadline_ns,
                         const char *earlier_failure, char reason[REASON_SIZE])
{
    assert(supervisor->worker.pid == 0);   /* H1: every earlier worker has been reaped */
    assert(handover->fd_count > KEPT_FDS); /* await_handover() drops other messages */
    struct channel_message go = {.fd_count = handover->fd_count - KEPT_FDS};
    if (!candidate_start(&supervisor->worker, program,
                         earlier_failure[0] ? ROLE_FALLBACK : ROLE_WORKER, handover->fds[STATE_FD],
                         deadline_ns, reason, REASON_SIZE))
        return false;
    snprintf(go.text, sizeof go.text, "G%s", earlier_failure);
    memcpy(go.fds, handover->fds + KEPT_FDS, go.fd_count * sizeof *go.fds);
    if (channel_send(supervisor->worker.channel, &go) == 0)
        return true;
    snprintf(reason, REASON_SIZE, "ended before it served");
    candidate_kill(&supervisor->worker);
    return false;
}

/* Starts the old executable, again and again until `deadline_ns` or a signal: the obstacle may
 * pass, such as a port that is taken, a lack of memory or a network failure. */
static bool fall_back(struct supervisor *supervisor, const struct channel_message *handover,
                      uint64_t deadline_ns, const char *failure)
{
    struct program program = {.fd = handover->fds[EXECUTABLE_FD], .argv = supervisor->argv};
    char reason[REASON_SIZE], logged[REASON_SIZE] = "";
    openlog("mount.toystore", LOG_PID | LOG_PERROR, LOG_DAEMON);
    while (!start_worker(supervisor, &program, handover, deadline_ns, failure, reason)) {
        if (poll(&(struct pollfd){.fd = supervisor->signals, .events = POLLIN}, 1, 0) > 0)
            take_signal(supervisor);
        if (supervisor->ending_signal != 0 ||
            toystore_now_ns() + RETRY_PAUSE_MS * 1000000ull >= deadline_ns) {
            syslog(LOG_ERR,
                   "the handover has disconnected the mount: %s, and then the old version %s; "
                   "unmount it and mount it again",
                   failure, reason);
            return false;
        }
        if (strcmp(reason, logged) != 0)
            syslog(LOG_WARNING, "the handover has failed, and the old version %s; trying again",
                   reason);
        snprintf(logged, sizeof logged, "%s", reason);
        poll(NULL, 0, RETRY_PAUSE_MS);
    }
    return true;
}

/* Returns false if neither the new executable nor the old one serves. */
static bool replace_worker(struct supervisor *supervisor, const struct channel_message *handover)
{
    char reason[REASON_SIZE], failure[REASON_SIZE + 250], *rest;
    uint64_t deadline_ns = strtoull(handover->text + 1, &rest, 10);
    uint64_t fallback_ms = strtoull(rest, &rest, 10);
    struct program program = {.path = rest + (*rest == ' '), .fd = -1, .argv = supervisor->argv};
    await_exit(&supervisor->worker, deadline_ns);
    if (start_worker(supervisor, &program, handover, deadline_ns, "", reason))
        return true;
    snprintf(failure, sizeof failure, "%.200s %s", program.path, reason);
    return fall_back(supervisor, handover, toystore_now_ns() + fallback_ms * 1000000, failure);
}

int supervisor_run(int channel, char **argv)
{
    struct supervisor supervisor = {.argv = argv, .worker.channel = channel};
    struct channel_message handover;
    sigset_t signals;
    int status = 0;
    prctl(PR_SET_NAME, "toystore superv");
    sigemptyset(&signals); /* they have been blocked since the mount was started */
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGHUP);
    supervisor.signals = signalfd(-1, &signals, SFD_CLOEXEC);
    while (await_handover(&supervisor, &handover)) {
        bool serves = replace_worker(&supervisor, &handover);
        channel_message_close(&handover);
        if (!serves)
            return EXIT_FAILED;
        assert(supervisor.worker.pid > 0);
        if (supervisor.ending_signal != 0)
            kill(supervisor.worker.pid, supervisor.ending_signal);
    }
    if (supervisor.worker.pid == 0 || waitpid(supervisor.worker.pid, &status, 0) < 0)
        return EXIT_FAILED;
    return WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_SIGNAL + WTERMSIG(status);
}
