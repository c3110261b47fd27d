/* Parallel child processes; see child_process_jobs.h. A child that is late is killed and not waited
 * for, because not even SIGKILL ends a call into a hanging mount. */
#include "cli/child_process_jobs.h"

#include "base/clock.h"
#include "cli/syscall_timeout.h"
#include "cli/watch.h"
#include "client/client.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>

enum { RUNNING_MAX = 128, OUTPUT_SIZE_MAX = 256 << 20 /* of all jobs together */ };

struct runner {
    size_t count, output_size;
    struct {
        struct job *job;
        pid_t pid;
    } children[RUNNING_MAX];
    struct pollfd pipes[2 * RUNNING_MAX]; /* the output and the errors of each child */
};

void jobs_add(struct jobs *jobs, const char *name, job_fn *run, const void *arg)
{
    jobs->items = base_realloc(jobs->items, (jobs->count + 1) * sizeof *jobs->items);
    jobs->items[jobs->count++] = (struct job){
        .name = base_string(slice_str(name)), .run = run, .arg = arg, .status = -ETIME};
}

[[noreturn]] static void child_run(const struct job *job, int output_fd, int errors_fd)
{
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (dup2(output_fd, STDOUT_FILENO) < 0 || dup2(errors_fd, STDERR_FILENO) < 0)
        _exit(EXIT_NO);
    dup2(open("/dev/null", O_RDONLY), STDIN_FILENO);
    local_close_from(STDERR_FILENO + 1);
    int status = job->run(job->arg);
    fflush(stdout);
    _exit(status);
}

static void close_if_open(int *fd)
{
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

static int child_start(struct runner *runner, struct job *job)
{
    int output[2] = {-1, -1}, errors[2] = {-1, -1};
    pid_t pid = pipe(output) == 0 && pipe(errors) == 0 ? fork() : -1;
    int error = -errno;
    if (pid == 0)
        child_run(job, output[1], errors[1]);
    close_if_open(&output[1]);
    close_if_open(&errors[1]);
    if (pid < 0) {
        close_if_open(&output[0]);
        close_if_open(&errors[0]);
        return error;
    }
    size_t at = runner->count++;
    runner->children[at].job = job;
    runner->children[at].pid = pid;
    runner->pipes[2 * at] = (struct pollfd){.fd = output[0], .events = POLLIN};
    runner->pipes[2 * at + 1] = (struct pollfd){.fd = errors[0], .events = POLLIN};
    return 0;
}

/* Stores the status of child `at` in its job, and removes the child. Kills it if `error` is set. */
static void child_end(struct runner *runner, size_t at, int error)
{
    int status = 0;
    if (error < 0)
        kill(runner->children[at].pid, SIGKILL);
    waitpid(runner->children[at].pid, &status, error < 0 ? WNOHANG : 0);
    runner->children[at].job->status = error < 0           ? error
                                       : WIFEXITED(status) ? WEXITSTATUS(status)
                                                           : -EINTR;
    runner->children[at] = runner->children[--runner->count];
    for (size_t i = 0; i < 2; i++) {
        close_if_open(&runner->pipes[2 * at + i].fd);
        runner->pipes[2 * at + i] = runner->pipes[2 * runner->count + i];
    }
}

static void read_pipe(struct runner *runner, struct pollfd *source, struct buf *out)
{
    char piece[1 << 16];
    if (source->revents == 0)
        return;
    ssize_t size = read(source->fd, piece, sizeof piece);
    if (size > 0) {
        buf_append(out, piece, (size_t)size);
        runner->output_size += (size_t)size;
    } else if (size == 0 || errno != EINTR) {
        close_if_open(&source->fd);
    }
}

static void serve_children(struct runner *runner, int wait_ms)
{
    if (runner->count == 0 || poll(runner->pipes, 2 * runner->count, wait_ms) <= 0)
        return;
    for (size_t at = runner->count; at-- > 0;) {
        struct pollfd *pipes = &runner->pipes[2 * at];
        read_pipe(runner, &pipes[0], &runner->children[at].job->output);
        read_pipe(runner, &pipes[1], &runner->children[at].job->errors);
        if (pipes[0].fd < 0 && pipes[1].fd < 0)
            child_end(runner, at, 0);
        else if (runner->output_size > OUTPUT_SIZE_MAX)
            child_end(runner, at, -EMSGSIZE);
    }
}

void jobs_run(struct jobs *jobs, unsigned timeout_ms)
{
    struct runner runner = {0};
    uint64_t end_ms = monotonic_ms() + timeout_ms, now_ms;
    size_t next = 0;
    signal(SIGCHLD, SIG_DFL); /* or the exit statuses would be lost */
    fflush(stdout);
    while ((next < jobs->count || runner.count > 0) && (now_ms = monotonic_ms()) < end_ms) {
        bool may_start = next < jobs->count && runner.count < RUNNING_MAX;
        int error = may_start ? child_start(&runner, &jobs->items[next]) : -EAGAIN;
        if (error == 0)
            next++;
        else if (runner.count == 0) /* no child will free a descriptor or a process */
            jobs->items[next++].status = error;
        serve_children(&runner, error == 0 ? 0 : (int)(end_ms - now_ms));
    }
    while (runner.count > 0)
        child_end(&runner, 0, -ETIME);
}

void jobs_free(struct jobs *jobs)
{
    for (size_t i = 0; i < jobs->count; i++) {
        free(jobs->items[i].name);
        buf_free(&jobs->items[i].output);
        buf_free(&jobs->items[i].errors);
    }
    free(jobs->items);
    *jobs = (struct jobs){0};
}

const char *job_failure(const struct job *job)
{
    static const char prefix[] = "toystore: ";
    struct slice text = buf_slice(&job->errors);
    if (job->status == -ETIME)
        return "no answer in time";
    if (job->status < 0)
        return job->status == -EINTR ? "its child process was killed" : strerror(-job->status);
    if (text.size == 0)
        return "it has failed without a message";
    const uint8_t *end = text.data + text.size - (text.data[text.size - 1] == '\n');
    const uint8_t *newline = memrchr(text.data, '\n', (size_t)(end - text.data));
    const uint8_t *first = newline != NULL ? newline + 1 : text.data;
    const char *line = quote_text_bytes(slice_of(first, (size_t)(end - first)));
    return strncmp(line, prefix, strlen(prefix)) == 0 ? line + strlen(prefix) : line;
}

int job_fail(const char *cause)
{
    client_say("%s", cause);
    return EXIT_NO_QUORUM;
}
