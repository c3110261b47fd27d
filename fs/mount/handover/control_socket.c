/* Starts the processes of a handover, and passes messages between them; see control_socket.h. */
#include "mount/handover/control_socket.h"

#include <toystore/toystore.h>

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { EXIT_POLL_MS = 10, VARIABLE_SIZE = 80 };

static const char *const role_words[] = {[ROLE_SUPERVISOR] = "supervisor",
                                         [ROLE_CHECK] = "check",
                                         [ROLE_WORKER] = "worker",
                                         [ROLE_FALLBACK] = "fallback"};

enum handover_role channel_take_role(int *ret_channel, int *ret_state)
{
    const char *value = getenv(HANDOVER_VARIABLE);
    enum handover_role found = ROLE_FIRST;
    *ret_channel = *ret_state = -1;
    for (enum handover_role role = ROLE_SUPERVISOR; value && role <= ROLE_FALLBACK; role++) {
        size_t size = strlen(role_words[role]);
        char *rest;
        if (strncmp(value, role_words[role], size) != 0)
            continue;
        found = role;
        *ret_channel = (int)strtol(value + size, &rest, 10);
        *ret_state = (int)strtol(rest, NULL, 10);
        fcntl(*ret_channel, F_SETFD, FD_CLOEXEC);
        fcntl(*ret_state, F_SETFD, FD_CLOEXEC);
    }
    unsetenv(HANDOVER_VARIABLE);
    return found;
}

/* ---- messages ---- */

union rights {
    struct cmsghdr header;
    char bytes[CMSG_SPACE(CHANNEL_FDS_MAX * sizeof(int))];
};

int channel_send(int channel, const struct channel_message *message)
{
    assert(message->fd_count <= CHANNEL_FDS_MAX);
    struct channel_message own = *message;
    union rights rights = {.bytes = {0}};
    size_t fds_size = own.fd_count * sizeof(int);
    struct iovec text = {own.text, strlen(own.text)};
    struct msghdr header = {.msg_iov = &text, .msg_iovlen = 1};
    if (own.fd_count > 0) {
        header.msg_control = &rights;
        header.msg_controllen = (socklen_t)CMSG_SPACE(fds_size);
        rights.header.cmsg_len = (socklen_t)CMSG_LEN(fds_size);
        rights.header.cmsg_level = SOL_SOCKET;
        rights.header.cmsg_type = SCM_RIGHTS;
        memcpy(rights.bytes + CMSG_LEN(0), own.fds, fds_size);
    }
    return sendmsg(channel, &header, MSG_NOSIGNAL) < 0 ? -errno : 0;
}

int channel_receive(int channel, struct channel_message *ret)
{
    union rights rights = {.bytes = {0}};
    struct iovec text = {ret->text, sizeof ret->text - 1};
    struct msghdr header = {
        .msg_iov = &text, .msg_iovlen = 1, .msg_control = &rights, .msg_controllen = sizeof rights};
    ssize_t size;
    ret->text[0] = '\0';
    ret->fd_count = 0;
    do
        size = recvmsg(channel, &header, MSG_CMSG_CLOEXEC);
    while (size < 0 && errno == EINTR);
    if (size <= 0)
        return size == 0 ? -EPIPE : -errno;
    ret->text[size] = '\0';
    if (header.msg_controllen > 0 && rights.header.cmsg_type == SCM_RIGHTS) {
        ret->fd_count = (rights.header.cmsg_len - CMSG_LEN(0)) / sizeof(int);
        memcpy(ret->fds, rights.bytes + CMSG_LEN(0), ret->fd_count * sizeof(int));
    }
    return 0;
}

void channel_message_close(struct channel_message *message)
{
    while (message->fd_count > 0)
        close(message->fds[--message->fd_count]);
}

/* ---- programs ---- */

/* All that an exec needs. It is prepared before a fork, after which nothing may be allocated. */
struct execution {
    const struct program *program;
    char **environment; /* the new process's environment; the struct owns the array */
    char variable[VARIABLE_SIZE];
    int channel, state;
};

static void execution_init(struct execution *execution, const struct program *program,
                           enum handover_role role, int channel, int state)
{
    size_t count = 0;
    *execution = (struct execution){.program = program, .channel = channel, .state = state};
    snprintf(execution->variable, sizeof execution->variable, HANDOVER_VARIABLE "=%s %d %d",
             role_words[role], channel, state);
    while (environ[count] != NULL)
        count++;
    execution->environment = base_alloc((count + 2) * sizeof(char *));
    memcpy(execution->environment, environ, count * sizeof(char *));
    execution->environment[count] = execution->variable;
}

static void execution_run(const struct execution *execution)
{
    const struct program *program = execution->program;
    fcntl(execution->channel, F_SETFD, 0);
    fcntl(execution->state, F_SETFD, 0);
    if (program->fd >= 0)
        fexecve(program->fd, program->argv, execution->environment);
    else
        execve(program->path, program->argv, execution->environment);
}

void program_become_supervisor(const struct program *program, int channel)
{
    struct execution execution;
    execution_init(&execution, program, ROLE_SUPERVISOR, channel, -1);
    execution_run(&execution);
    free(execution.environment);
}

/* Executes the program in the forked child. If that fails, sends E and the errno as one byte. */
[[noreturn]] static void candidate_main(const struct execution *execution, pid_t parent)
{
    setpgid(0, 0);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() == parent)
        execution_run(execution);
    const char message[] = {'E', (char)errno};
    send(execution->channel, message, sizeof message, MSG_NOSIGNAL);
    _exit(1);
}

void candidate_kill(struct candidate *candidate)
{
    assert(candidate->pid > 0);     /* other values would signal unrelated processes */
    kill(-candidate->pid, SIGKILL); /* a wrapper script may have children */
    kill(candidate->pid, SIGKILL);
    waitpid(candidate->pid, NULL, 0);
    close(candidate->channel);
    *candidate = (struct candidate){.channel = -1};
}

/* Returns true if the process has ended, and describes how. It stays a zombie. */
static bool has_ended(pid_t pid, char *reason, size_t reason_size)
{
    siginfo_t end = {0};
    if (waitid(P_PID, (id_t)pid, &end, WEXITED | WNOHANG | WNOWAIT) != 0 || end.si_pid == 0)
        return false;
    snprintf(reason, reason_size, "%s %d",
             end.si_code == CLD_EXITED ? "exited with status" : "was killed by signal",
             end.si_status);
    return true;
}

static bool await_ready(const struct candidate *candidate, uint64_t deadline_ns, char *reason,
                        size_t reason_size)
{
    uint64_t begun_ns = toystore_now_ns();
    struct pollfd channel = {.fd = candidate->channel, .events = POLLIN};
    struct channel_message message;
    do {
        bool is_over = has_ended(candidate->pid, reason, reason_size);
        if (poll(&channel, 1, is_over ? 0 : EXIT_POLL_MS) > 0) {
            if (channel_receive(channel.fd, &message) < 0)
                channel.fd = -1; /* its exit status follows */
            channel_message_close(&message);
            if (message.text[0] == 'E')
                snprintf(reason, reason_size, "cannot be run: %s",
                         strerror((uint8_t)message.text[1]));
            else if (message.text[0] == 'F')
                snprintf(reason, reason_size, "failed: %.600s", message.text + 1);
            else if (message.text[0] == 'R')
                return true;
            is_over = is_over || message.text[0] != '\0';
        }
        if (is_over)
            return false;
    } while (toystore_now_ns() < deadline_ns);
    snprintf(reason, reason_size, "was not ready after %.1f s",
             (double)(toystore_now_ns() - begun_ns) / 1e9);
    return false;
}

bool candidate_start(struct candidate *ret, const struct program *program, enum handover_role role,
                     int state, uint64_t deadline_ns, char *reason, size_t reason_size)
{
    struct execution execution;
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        snprintf(reason, reason_size, "cannot be run: %s", strerror(errno));
        return false;
    }
    signal(SIGCHLD, SIG_DFL); /* if it is ignored, no exit status is kept */
    execution_init(&execution, program, role, ends[1], state);
    pid_t parent = getpid();
    *ret = (struct candidate){.pid = fork(), .channel = ends[0]};
    if (ret->pid == 0)
        candidate_main(&execution, parent);
    if (ret->pid < 0)
        snprintf(reason, reason_size, "cannot be run: %s", strerror(errno));
    free(execution.environment);
    close(ends[1]);
    if (ret->pid < 0) {
        close(ends[0]);
        *ret = (struct candidate){.channel = -1};
        return false;
    }
    if (await_ready(ret, deadline_ns, reason, reason_size))
        return true;
    candidate_kill(ret);
    return false;
}
