/* remote_change_replay: see mount/notify/remote_change_replay.h.
 *
 * After an unmount, the same calls would create and remove real files under the mount point. So a
 * directory is used only after a lookup of a secret name in it has reached this process. Its
 * descriptor then stays in this mount, whatever is unmounted. Paths never follow a symbolic link or
 * cross into another mount.
 *
 * The thread has a private descriptor table without /dev/fuse. Otherwise, if the process were
 * killed during a call, the thread would keep the device open and wait for ever. It works in a
 * clone of the mount, which it closes promptly, so that the original is never busy. */
#include "mount/notify/remote_change_replay.h"
#include "mount/mount_table.h"
#include "mount/mount_namespace.h"
#include "mount/procfs_access.h"
#include "mount/missing_syscall_wrappers.h"

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/inotify.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

enum { STEPS_PER_CLONE = 64, IDLE_NS = 5000000, MOVE_TRIES = 20 };

struct replay {
    struct replay_config config;
    pthread_t thread;
    pthread_mutex_t mutex; /* protects the next three */
    pthread_cond_t changed;
    struct feed_step *next;
    bool closed;
    char secret[40], hidden[60];
    _Atomic(int64_t) id; /* the kernel's id of the thread */
    _Atomic(uint64_t) verified, from, to, top;
    _Atomic(const struct feed_step *) step;
    _Atomic(int) error;
    int done_fd;    /* eventfd that is signalled when a step ends; see replay_done_fd() */
    char *moved_to; /* the mount point, if a parent has been renamed; else NULL */
    int root;       /* descriptor of the mount's root, in which calls are replayed; -1: not open */
    unsigned steps; /* steps since `root` was opened */
    unsigned hidden_serial; /* counter for unique names in the hidden directory */
};

/* ---- for the request handlers ---- */

bool replay_is_thread(const struct replay *replay, int64_t thread)
{
    return thread != 0 && thread == replay->id;
}

const char *replay_secret(const struct replay *replay)
{
    return replay->secret;
}

void replay_confirm_directory(struct replay *replay, uint64_t directory)
{
    replay->verified = directory;
}

const struct feed_step *replay_step(const struct replay *replay)
{
    return replay->step;
}

uint64_t replay_from(const struct replay *replay)
{
    return replay->from;
}

uint64_t replay_to(const struct replay *replay)
{
    return replay->to;
}

uint64_t replay_top(const struct replay *replay)
{
    return replay->top;
}

void replay_done(struct replay *replay)
{
    replay->step = NULL;
}

/* ---- opening directories ---- */

static void open_root(struct replay *replay)
{
    const char *mountpoint = replay->moved_to ? replay->moved_to : replay->config.mountpoint;
    struct mount_attr writable = {.attr_clr = MOUNT_ATTR_RDONLY};
    replay->steps = 0;
    replay->root = sys_clone_mount(AT_FDCWD, mountpoint, 0);
    if (replay->root >= 0)
        sys_mount_setattr(replay->root, "", AT_EMPTY_PATH, writable);
    else /* only root may clone a mount */
        replay->root = open(mountpoint, O_PATH | O_DIRECTORY | O_CLOEXEC);
}

static void close_root(struct replay *replay)
{
    if (replay->root >= 0)
        close(replay->root);
    replay->root = -1;
}

/* Opens the directory `path` and stores its node in `*ret_node`. Returns -1 if it is missing or not
 * in this mount. */
static int open_directory(struct replay *replay, const char *path, _Atomic(uint64_t) *ret_node)
{
    struct open_how how = {.flags = O_PATH | O_DIRECTORY | O_CLOEXEC,
                           .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV};
    struct stat attr;
    int directory = sys_openat2(replay->root, path[0] ? path : ".", how);
    replay->verified = 0;
    if (directory >= 0)
        fstatat(directory, replay->secret, &attr, AT_SYMLINK_NOFOLLOW);
    *ret_node = replay->verified;
    if (directory < 0 || *ret_node != 0)
        return directory;
    close(directory);
    return -1;
}

/* Opens the root where the mount is now. Returns false if it is still at the known path, or gone.
 */
static bool follow_mount_point(struct replay *replay)
{
    const char *known = replay->moved_to ? replay->moved_to : replay->config.mountpoint;
    char *path = mounts_locate(replay->config.device, known);
    if (path == NULL || strcmp(path, known) == 0) {
        free(path);
        return false;
    }
    free(replay->moved_to);
    replay->moved_to = path;
    close_root(replay);
    open_root(replay);
    return replay->root >= 0;
}

/* ---- the calls ---- */

/* Replays a remote write, so that the kernel generates IN_OPEN, IN_MODIFY and IN_CLOSE_WRITE.
 * Setting only mtime gives IN_MODIFY and leaves the size alone. The file is opened only if a
 * watcher wants the open or close event, because an open for writing conflicts with executing the
 * file (ETXTBSY). */
static int replay_write(int directory, const char *name, const struct feed_step *step)
{
    const struct timespec times[2] = {
        {.tv_nsec = UTIME_OMIT},
        {.tv_sec = step->mtime_ns / 1000000000, .tv_nsec = step->mtime_ns % 1000000000}};
    int file = -1;
    if (step->events & (IN_OPEN | IN_CLOSE_WRITE))
        file = openat(directory, name, O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    int result = 0;
    if (step->has_data && file >= 0)
        result = futimens(file, times);
    else if (step->has_data)
        result = utimensat(directory, name, times, AT_SYMLINK_NOFOLLOW);
    if (file >= 0)
        close(file);
    return result;
}

static int replay_create(int directory, const struct feed_step *step)
{
    const char *name = step->to.name;
    if (S_ISDIR(step->mode))
        return mkdirat(directory, name, 0700);
    if (S_ISLNK(step->mode))
        return symlinkat("elsewhere", directory, name);
    int result = mknodat(directory, name, step->mode | 0600, 0);
    return result == 0 && S_ISREG(step->mode) && !step->linked ? replay_write(directory, name, step)
                                                               : result;
}

static int replay_attrib(int directory, const char *name)
{
    struct timespec now[2] = {{.tv_nsec = UTIME_NOW}, {.tv_nsec = UTIME_NOW}};
    return utimensat(directory, name, now, AT_SYMLINK_NOFOLLOW);
}

/* Renames, and retries on ESTALE. The kernel may have the directory's node at the new name already.
 * A lookup of the old name moves it back, but not inside the rename, which holds the lock needed
 * for that. */
static int replay_rename(int from, const char *name, int to, const char *new_name)
{
    struct stat attr;
    int result, tries = 0;
    do {
        fstatat(from, name, &attr, AT_SYMLINK_NOFOLLOW);
        result = renameat(from, name, to, new_name);
    } while (result != 0 && errno == ESTALE && ++tries < MOVE_TRIES);
    return result;
}

/* Opens the source or target directory of a step, like open_directory(). If `directory` is NULL,
 * opens the hidden directory. */
static int open_end(struct replay *replay, const char *directory, _Atomic(uint64_t) *ret_node)
{
    return open_directory(replay, directory ? directory : replay->hidden, ret_node);
}

static int replay_call(const struct feed_step *step, int from, const char *from_name, int to,
                       const char *to_name)
{
    switch (step->type) {
    case FEED_RENAMED:
        return replay_rename(from, from_name, to, to_name);
    case FEED_REMOVED:
        return unlinkat(from, from_name, S_ISDIR(step->mode) ? AT_REMOVEDIR : 0);
    case FEED_CREATED:
        return replay_create(to, step);
    case FEED_WRITTEN:
        return replay_write(to, to_name, step);
    case FEED_ATTRIBUTES:
        return replay_attrib(to, to_name);
    }
    return -1;
}

/* Replays `step` as a system call from `from_directory` to `to_directory`; NULL stands for the
 * hidden directory. Returns 0 or a positive errno. */
static int replay_call_in(struct replay *replay, const struct feed_step *step,
                          const char *from_directory, const char *to_directory)
{
    char hidden_from[20], hidden_to[20];
    snprintf(hidden_from, sizeof hidden_from, "%c%u", REPLAY_HIDDEN_FROM, ++replay->hidden_serial);
    snprintf(hidden_to, sizeof hidden_to, "%u", replay->hidden_serial);
    bool leaves = step->type == FEED_RENAMED || step->type == FEED_REMOVED,
         arrives = step->type != FEED_REMOVED;
    int from = leaves ? open_end(replay, from_directory, &replay->from) : -1;
    int to = arrives ? open_end(replay, to_directory, &replay->to) : -1;
    int error = ENOENT;
    replay->step = step; /* from here on, its lookups get the old state */
    if ((from >= 0) == leaves && (to >= 0) == arrives)
        error = replay_call(step, from, from_directory ? step->from.name : hidden_from, to,
                            to_directory ? step->to.name : hidden_to) == 0
                    ? 0
                    : errno;
    replay->step = NULL;
    replay->from = replay->to = 0;
    /* A failing lookup drops a dentry in the hidden directory. It would delay IN_DELETE_SELF. */
    struct stat attr;
    if (from >= 0 && from_directory == NULL)
        fstatat(from, hidden_from, &attr, AT_SYMLINK_NOFOLLOW);
    if (to >= 0 && to_directory == NULL)
        fstatat(to, hidden_to, &attr, AT_SYMLINK_NOFOLLOW);
    if (from >= 0)
        close(from);
    if (to >= 0)
        close(to);
    return error;
}

/* Replays one remote change as a system call, and stores the errno for replay_error(). The path of
 * the step may be unknown, or outdated by now. A file that has a watch of its own then gets its
 * events through the hidden directory. */
static void run_step(struct replay *replay, const struct feed_step *step)
{
    int error = ENOENT;
    if (step->from.directory || step->to.directory)
        error = replay_call_in(replay, step, step->from.directory, step->to.directory);
    /* The file may have left its new name already; it has left the old one in any case. */
    if (error == ENOENT && step->from.directory && step->to.directory && !S_ISDIR(step->mode))
        error = replay_call_in(replay, step, step->from.directory, NULL);
    if (error != 0 && (step->watched.node || step->replaced_watched.node))
        error = replay_call_in(replay, step, NULL, NULL);
    replay->error = error;
}

/* ---- the thread ---- */

/* Waits for the next step; returns NULL if the thread must end. Closes the clone of the mount when
 * idle. */
static struct feed_step *next_step(struct replay *replay)
{
    struct timespec idle;
    clock_gettime(CLOCK_REALTIME, &idle);
    idle.tv_nsec += IDLE_NS;
    idle.tv_sec += idle.tv_nsec / 1000000000;
    idle.tv_nsec %= 1000000000;
    pthread_mutex_lock(&replay->mutex);
    while (replay->next == NULL && !replay->closed) {
        if (replay->root < 0)
            pthread_cond_wait(&replay->changed, &replay->mutex);
        else if (pthread_cond_timedwait(&replay->changed, &replay->mutex, &idle) == ETIMEDOUT)
            close_root(replay);
    }
    struct feed_step *step = replay->closed ? NULL : replay->next;
    if (step)
        replay->next = NULL;
    pthread_mutex_unlock(&replay->mutex);
    return step;
}

/* Gives the thread a private descriptor table that contains only `kept` and /proc. Descriptors 0 to
 * 2 must go too: redirecting them when the process goes to the background does not reach this
 * table, so the caller's pipe would stay open until the unmount. */
static bool close_others(int kept)
{
    int proc = proc_descriptor() >= 0 ? proc_descriptor() : kept;
    unsigned low = (unsigned)(proc < kept ? proc : kept),
             high = (unsigned)(proc < kept ? kept : proc);
    return sys_close_range(high + 1, ~0u, CLOSE_RANGE_UNSHARE) == 0 &&
           (high <= low + 1 || sys_close_range(low + 1, high - 1, 0) == 0) &&
           (low == 0 || sys_close_range(0, low - 1, 0) == 0);
}

static void find_top(struct replay *replay)
{
    _Atomic(uint64_t) node;
    if (!follow_mount_point(replay))
        open_root(replay);
    int top = replay->root >= 0 ? open_directory(replay, "", &node) : -1;
    if (top >= 0) {
        replay->top = node;
        close(top);
    }
}

static void serve(void *arg)
{
    struct replay *replay = arg;
    struct feed_step *step;
    sigset_t all;
    sigfillset(&all); /* a signal would interrupt its calls */
    pthread_sigmask(SIG_SETMASK, &all, NULL);
    bool safe = close_others(replay->done_fd);
    replay->id = gettid();
    if (safe && replay->config.is_part)
        find_top(replay);
    if (replay->config.is_part)
        eventfd_write(replay->done_fd, 1);
    while ((step = next_step(replay)) != NULL) {
        if (replay->root < 0 || replay->steps++ == STEPS_PER_CLONE) {
            close_root(replay);
            open_root(replay);
        }
        if (safe && replay->root >= 0)
            run_step(replay, step);
        if (safe && (replay->root < 0 || replay->error == ENOENT) && follow_mount_point(replay))
            run_step(replay, step);
        feed_step_free(step);
        free(step);
        eventfd_write(replay->done_fd, 1);
    }
    close_root(replay);
}

static void *thread_main(void *arg)
{
    struct replay *replay = arg;
    mount_namespace_run(replay->config.namespace, serve, replay);
    return NULL;
}

int replay_new(const struct replay_config *config, struct replay **ret_replay)
{
    uint64_t secret[2];
    if (getrandom(secret, sizeof secret, 0) != sizeof secret)
        return -EIO;
    struct replay *replay = base_alloc(sizeof *replay);
    replay->config = *config;
    replay->root = -1;
    replay->top = config->is_part ? 0 : FS_ROOT;
    replay->done_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    snprintf(replay->secret, sizeof replay->secret, "%016llx%016llx", (unsigned long long)secret[0],
             (unsigned long long)secret[1]);
    snprintf(replay->hidden, sizeof replay->hidden, "%s" REPLAY_HIDDEN_SUFFIX, replay->secret);
    pthread_mutex_init(&replay->mutex, NULL);
    pthread_cond_init(&replay->changed, NULL);
    int error =
        replay->done_fd < 0 ? errno : pthread_create(&replay->thread, NULL, thread_main, replay);
    if (error == 0) {
        *ret_replay = replay;
        return 0;
    }
    if (replay->done_fd >= 0)
        close(replay->done_fd);
    pthread_cond_destroy(&replay->changed);
    pthread_mutex_destroy(&replay->mutex);
    free(replay);
    return -error;
}

void replay_start(struct replay *replay, struct feed_step *step)
{
    struct feed_step *own = base_copy(step, sizeof *step);
    pthread_mutex_lock(&replay->mutex);
    assert(replay->next == NULL);
    replay->next = own;
    pthread_cond_signal(&replay->changed);
    pthread_mutex_unlock(&replay->mutex);
}

int replay_error(const struct replay *replay)
{
    return replay->error;
}

int replay_done_fd(const struct replay *replay)
{
    return replay->done_fd;
}

void replay_free(struct replay *replay)
{
    pthread_mutex_lock(&replay->mutex);
    replay->closed = true;
    pthread_cond_signal(&replay->changed);
    pthread_mutex_unlock(&replay->mutex);
    pthread_join(replay->thread, NULL);
    if (replay->next)
        feed_step_free(replay->next);
    free(replay->next);
    free(replay->moved_to);
    close(replay->done_fd);
    pthread_cond_destroy(&replay->changed);
    pthread_mutex_destroy(&replay->mutex);
    free(replay);
}
