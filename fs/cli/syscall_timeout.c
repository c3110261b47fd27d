/* System calls with a timeout; see syscall_timeout.h. A child process makes the call, and sends the
 * result and then the error through a pipe.
 *
 * Neither a signal nor a thread would do. Once a FUSE server has read a request, not even SIGKILL
 * ends the caller's wait, and a process cannot exit while one of its threads waits. Such a child
 * stays until the mount answers or ends. It has closed all inherited descriptors, so it does not
 * delay a program that reads the command's output. */
#include "cli/syscall_timeout.h"

#include "base/clock.h"
#include "cli/watch.h"

#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <sys/xattr.h>

enum { PROBE_AFTER_MS = 1000 };

/* ---- the calls ---- */

int local_lstat(const char *path, struct buf *ret)
{
    struct stat attr;
    if (lstat(path, &attr) != 0)
        return -errno;
    buf_append(ret, &attr, sizeof attr);
    return 0;
}

int local_read_link(const char *path, struct buf *ret)
{
    char target[PATH_MAX];
    ssize_t size = readlink(path, target, sizeof target);
    if (size < 0)
        return -errno;
    buf_append(ret, target, (size_t)size);
    return 0;
}

int local_read_file(const char *path, struct buf *ret)
{
    char piece[4096];
    ssize_t size;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return -errno;
    while ((size = read(fd, piece, sizeof piece)) > 0)
        buf_append(ret, piece, (size_t)size);
    int error = size < 0 ? -errno : 0;
    close(fd);
    return error;
}

int local_read_identity(const char *path, struct buf *ret)
{
    char text[2 * PATH_MAX];
    ssize_t size = getxattr(path, "toystore.mount", text, sizeof text);
    if (size < 0)
        return -errno;
    buf_append(ret, text, (size_t)size);
    return 0;
}

int local_open_directory(const char *path, struct buf *ret)
{
    (void)ret;
    int fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return -errno;
    close(fd);
    return 0;
}

/* Tests whether a mount responds, and returns -EINVAL if so: it refuses an empty attribute name
 * without asking its cluster. In this namespace the kernel checks no permissions, which could need
 * the cluster too. For a mount too old for attributes, the kernel returns -EOPNOTSUPP. */
static int probe(const char *path, struct buf *ret)
{
    (void)ret;
    return getxattr(path, "security.", NULL, 0) < 0 ? -errno : 0;
}

/* ---- the child process ---- */

struct child {
    pid_t pid;
    int pipe_fd;
    struct buf reply;
};

void local_close_from(int first_fd)
{
#ifdef SYS_close_range
    if (syscall(SYS_close_range, first_fd, ~0U, 0) == 0)
        return;
#endif
    for (long fd = sysconf(_SC_OPEN_MAX) - 1; fd >= first_fd; fd--) /* before Linux 5.9 */
        close((int)fd);
}

[[noreturn]] static void child_run(local_call_fn *function, const char *path, int pipe_fd)
{
    struct buf reply = {0};
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (dup2(pipe_fd, STDIN_FILENO) < 0)
        _exit(1);
    local_close_from(STDOUT_FILENO);
    int error = function(path, &reply);
    buf_append(&reply, &error, sizeof error);
    /* A blocking write to a pipe is complete, since the command handles no signals here. */
    _exit(write(STDIN_FILENO, buf_slice(&reply).data, reply.size) < 0);
}

static int child_start(local_call_fn *function, const char *path, struct child *ret)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0)
        return -errno;
    *ret = (struct child){.pid = fork(), .pipe_fd = ends[0]};
    if (ret->pid == 0)
        child_run(function, path, ends[1]);
    int error = ret->pid < 0 ? -errno : 0;
    close(ends[1]);
    if (error < 0)
        close(ends[0]);
    return error;
}

/* Reads the child's reply. Returns false if the child has not ended within `timeout_ms`. */
static bool child_wait(struct child *child, unsigned timeout_ms)
{
    uint64_t end_ms = monotonic_ms() + timeout_ms;
    for (;;) {
        char piece[4096];
        struct pollfd readable = {.fd = child->pipe_fd, .events = POLLIN};
        int ready = poll(&readable, 1, (int)(end_ms - min_u64(monotonic_ms(), end_ms)));
        if (ready == 0)
            return false;
        ssize_t size = ready > 0 ? read(child->pipe_fd, piece, sizeof piece) : -1;
        if (size > 0)
            buf_append(&child->reply, piece, (size_t)size);
        else if (size == 0 || errno != EINTR)
            return size == 0;
    }
}

/* Frees the child, and returns the outcome of its call. */
static int child_finish(struct child *child, bool has_ended, struct buf *ret)
{
    int error = has_ended ? -EINTR : -ETIME; /* -EINTR: it was killed before it had replied */
    int status = 0;
    if (!has_ended)
        kill(child->pid, SIGKILL);
    waitpid(child->pid, &status, has_ended ? 0 : WNOHANG);
    close(child->pipe_fd);
    if (has_ended && status == 0 && child->reply.size >= sizeof error) {
        child->reply.size -= sizeof error;
        memcpy(&error, child->reply.blob->data + child->reply.size, sizeof error);
    }
    if (error == 0 && ret != NULL)
        *ret = child->reply;
    else
        buf_free(&child->reply);
    return error;
}

int local_call(local_call_fn *function, const char *path, unsigned timeout_ms, struct buf *ret)
{
    struct child child = {0};
    int error = child_start(function, path, &child);
    return error < 0 ? error : child_finish(&child, child_wait(&child, timeout_ms), ret);
}

int local_call_in_mount(local_call_fn *function, const char *path, const char *point,
                        struct buf *ret)
{
    struct child child = {0};
    int error = child_start(function, path, &child);
    if (error < 0)
        return error;
    while (!child_wait(&child, PROBE_AFTER_MS)) {
        unsigned left_ms = LOCAL_CALL_TIMEOUT_MS - PROBE_AFTER_MS;
        error = local_call(probe, point, left_ms, NULL);
        if (error != -EINVAL)
            return child_finish(&child, child_wait(&child, error == -ETIME ? 0 : left_ms), ret);
    }
    return child_finish(&child, true, ret);
}
