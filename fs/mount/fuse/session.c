/* session: serves the FUSE device on the node's event loop. Requests are read as they arrive and
 * answered in any order. At the end, all open files are published before the unmount. */
#include "mount/fuse/session_priv.h"
#include "mount/calling_process.h"
#include "mount/fuse/dentry_cache.h"
#include "mount/fuse/extend_cached_file_size.h"
#include "mount/watchdog.h"
#include "mount/mmap_writeback.h"
#include "mount/mount_table.h"
#include "mount/mount_namespace.h"
#include "mount/open_files.h"
#include "mount/notify/inotify_for_remote_changes.h"
#include "mount/meminfo.h"
#include "mount/point.h"
#include "mount/snapshot_request_routing.h"
#include "mount/missing_syscall_wrappers.h"
#include "mount/notify/replay_fuse_handlers.h"
#include "embed/embedded_store_backend.h"

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { SWEEP_MS = 1000, READ_AHEAD_KIB = 1024, REFUSE_POLL_MS = 10 };

/* ---- the device ---- */

static ssize_t device_writev(int fd, struct iovec *iov, int count, void *userdata)
{
    struct ops *ops = userdata;
    struct session *session = container_of(ops, struct session, ops);
    if (!session->init_answered) { /* the first answer is that to INIT */
        if (count >= 2)
            protocol_init_answer(&session->protocol, iov[1].iov_base, iov[1].iov_len);
        if (count >= 2 && session->init_reply.size == 0) /* else the kernel has an earlier one */
            buf_append(&session->init_reply, iov[1].iov_base, iov[1].iov_len);
        session->init_answered = true;
    }
    return device_write(&session->io, fd, iov, count);
}

static ssize_t device_read(int fd, void *buffer, size_t size, void *userdata)
{
    (void)userdata;
    return read(fd, buffer, size);
}

static void device_ended(void *arg);

static void log_line(void *arg, int level, const char *line)
{
    struct session *session = arg;
    session->config.log(session->config.arg, level, line);
}

/* Starts a raw request, or fails it if `error` is not 0. */
static void start_request(void *arg, void *request, size_t size, int error)
{
    struct session *session = arg;
    struct ops *ops = &session->ops;
    uint8_t answer[PROTOCOL_REFUSAL_SIZE];
    if (session->unmounted) /* while it waited at the boundary */
        return;
    ops->raw = slice_of(request, size);
    ops->extra = protocol_request(&session->protocol, request, size);
    if (error == -ENOSYS && session->config.debug) /* libfuse logs the requests that it gets */
        fuse_log(FUSE_LOG_DEBUG, "opcode %u is not implemented\n", ops->extra.opcode);
    size_t answered = error < 0 ? protocol_refuse(request, size, -error, answer)
                                : snapshot_fs_enter(ops->snapshots, ops, request, size, answer);
    if (answered == 0)
        fuse_session_process_buf(session->fuse, &(struct fuse_buf){.mem = request, .size = size});
    else if (write(fuse_session_fd(session->fuse), answer, answered) < 0)
        log_line(session, 3, "a request was abandoned before it was answered");
    snapshot_fs_leave(ops->snapshots, ops);
}

/* Routes a raw request. An unimplemented operation fails before a snapshot or the boundary can
 * choose another error: only ENOSYS makes the kernel fall back, as from STATX to GETATTR. */
static void dispatch(void *arg, void *request, size_t size)
{
    struct session *session = arg;
    if (session->unmounted) /* a thread may have read the request just before */
        return;
    if (!session->init_answered)
        buf_append(&session->init_request, request, size);
    if (session_intercept(session, slice_of(request, size)))
        return;
    if (!protocol_is_implemented(request, size))
        start_request(session, request, size, -ENOSYS);
    else if (session->boundary)
        boundary_check(session->boundary, request, size);
    else
        start_request(session, request, size, 0);
}

void session_replay(struct session *session, struct slice request)
{
    void *copy = base_copy(request.data, request.size);
    dispatch(session, copy, request.size);
    free(copy);
}

static char *report(void *arg, const char *what)
{
    struct session *session = arg;
    return toystore_report(session->config.node, what);
}

/* Invalidates the kernel's cached attributes of a node. Dropping pages would need kernel locks that
 * the caller may hold. */
static void invalidate(void *arg, uint64_t node)
{
    struct session *session = arg;
    fuse_lowlevel_notify_inval_inode(session->fuse, node, -1, 0);
}

static void drop_pages(void *arg, uint64_t node, uint64_t offset, uint64_t size,
                       void (*done)(void *done_arg), void *done_arg)
{
    struct session *session = arg;
    invalidate_pages(session->queues[QUEUE_PAGES], node, offset, size, done, done_arg);
}

/* Drops a range of the kernel's page cache. Runs on a thread of mount/fuse/invalidate.c. */
static void drop_now(void *arg, uint64_t node, uint64_t offset, uint64_t size)
{
    struct session *session = arg;
    fuse_lowlevel_notify_inval_inode(session->fuse, node, (off_t)offset, (off_t)size);
}

static void store_byte(void *arg, uint64_t node, uint64_t offset, uint8_t byte,
                       void (*done)(void *done_arg), void *done_arg)
{
    const struct session *session = arg;
    store_byte_queue(session->queues[QUEUE_PAGES],
                     (struct byte_store){session->fuse, node, offset, byte, done, done_arg});
}

static bool find_lease(void *arg, struct slice key, struct fs_lease *ret)
{
    const struct session *session = arg;
    return session->node != NULL && dentry_hooks_find_lease(&session->dentry_hooks, key, ret);
}

/* One request to write back the shared mappings of a process. */
struct write_back {
    struct session *session;
    uint32_t process;
    bool complete; /* every mapping of the process was found and written back */
    /* Detects a stall of the writeback thread; 0: it has stalled, and all files are written back
     * instead. */
    uint64_t timer;
    void (*done)(void *arg);
    void *arg;
};

/* Writes back the process's shared mappings. Runs on a thread of mount/fuse/invalidate.c. */
static void write_back_run(void *arg)
{
    struct write_back *request = arg;
    request->session->ops.writer_back = gettid();
    request->complete = mappings_write_back(request->process, request->session->device);
}

static void write_back_on_done(void *arg)
{
    struct write_back request = *(struct write_back *)arg;
    free(arg);
    if (request.timer == 0)
        return;
    toystore_cancel(request.session->config.node, request.timer);
    if (request.complete)
        request.done(request.arg);
    else
        fs_write_back_all(request.session->ops.fs, request.done, request.arg);
}

/* The thread may be waiting for an exec, whose close of a locked file waits for this request. */
static void write_back_on_timer(void *arg)
{
    struct write_back *request = arg;
    struct session *session = request->session;
    request->timer = 0;
    if (mappings_is_stalled())
        fs_write_back_all(session->ops.fs, request->done, request->arg);
    else
        request->timer =
            toystore_after(session->config.node, MAPPINGS_STALL_MS, write_back_on_timer, request);
}

static void write_back(void *arg, uint32_t process, uint64_t node, void (*done)(void *done_arg),
                       void *done_arg)
{
    struct session *session = arg;
    struct write_back *request = base_alloc(sizeof *request);
    (void)node; /* it is among the mappings of the process, or among all files */
    *request = (struct write_back){session, process, .done = done, .arg = done_arg};
    request->timer =
        toystore_after(session->config.node, MAPPINGS_STALL_MS, write_back_on_timer, request);
    invalidate_call(session->queues[QUEUE_MAPPINGS], write_back_run, write_back_on_done, request);
}

static void forget(void *arg, uint64_t parent, const char *name)
{
    struct session *session = arg;
    invalidate_dentry(session->queues[QUEUE_DENTRIES], parent, name);
}

/* Drops a dentry from the kernel's cache, if it is there. Runs on a thread of
 * mount/fuse/invalidate.c. */
static void forget_now(void *arg, uint64_t parent, const char *name)
{
    struct session *session = arg;
    fuse_lowlevel_notify_inval_entry(session->fuse, parent, name, strlen(name));
}

/* A file of another file system may have the same number, which at worst makes writes slower. */
static int has_descriptor(void *arg, uint32_t thread, int fd, const struct stat *attr)
{
    struct session *session = arg;
    uint64_t inode = 0;
    int error = caller_descriptor_inode(thread, fd, &inode);
    if (error < 0)
        return error == -EBADF ? 0 : error;
    return inode == ops_attr(&session->ops, attr).st_ino;
}

static bool mounted(void *arg, struct slice name)
{
    struct session *session = arg;
    return mounts_have(&session->mounts, name, toystore_now_ns());
}

static int post(void *arg, void (*call)(void *call_arg), void *call_arg)
{
    struct session *session = arg;
    return toystore_post(session->config.node, call, call_arg);
}

static void report_loss(void *arg, enum loss_cause cause, struct slice path, const char *reason)
{
    struct session *session = arg;
    if (session->node != NULL)
        session->config.lost(session->config.arg, cause, path, reason);
}

/* Returns a random generation for this mount's nodes. It is never 0, which is the root's. */
static uint32_t generation_now(void)
{
    uint32_t generation;
    if (getentropy(&generation, sizeof generation) != 0)
        generation = (uint32_t)toystore_now_ns();
    return (generation & INT32_MAX) | 1;
}

static void make_fs(struct session *session)
{
    session->node = session->config.node;
    struct store_face face = backend_node(&session->node);
    struct fs_config config = {.face = face,
                               .root_uid = getuid(),
                               .root_gid = getgid(),
                               .timeout_ms = session->config.timeout_ms,
                               .asks_always = session->config.asks_always,
                               .show_conflicts = session->config.show_conflicts,
                               .hides_acls = !session->config.acl,
                               .exports = session->config.exports,
                               .delegates = session->config.delegates,
                               .report = report,
                               .invalidate = invalidate,
                               .drop_pages = drop_pages,
                               .store_byte = store_byte,
                               .find_lease = find_lease,
                               .write_back = write_back,
                               .quotas = FS_QUOTAS_ENFORCE,
                               .locks = session->config.locks == LOCKS_CLUSTER,
                               .ends_session = true,
                               .process_of = process_of,
                               .process_parent = process_parent,
                               .process_has_ended = process_has_ended,
                               .is_exiting = caller_is_exiting,
                               .is_in_group = caller_is_in_group,
                               .program_of = caller_program,
                               .has_descriptor = has_descriptor,
                               .lost = report_loss,
                               .forget = forget,
                               .mounted = mounted,
                               .trace = session->config.debug,
                               .log = log_line,
                               .arg = session};
    session->ops = (struct ops){.face = face,
                                .node = session->config.node,
                                .secret_file = session->config.secret_file,
                                .timeout_ms = session->config.timeout_ms,
                                .locks = session->config.locks,
                                .acl = session->config.acl,
                                .small_numbers = session->config.small_numbers,
                                .exports = session->config.exports,
                                .generation = generation_now()};
    ops_init(&session->ops);
    session->ops.fs = fs_new(&config);
    session->ops.snapshots =
        snapshot_fs_new(session->ops.fs, &config, session->config.root != NULL);
}

/* ---- beginning ---- */

/* Applies nosymfollow and ro to the mount, before any request is served. libfuse does not know
 * nosymfollow. Only this mount is made read-only, because mount/notify/remote_change_replay.c needs
 * a writable clone of it. */
static int restrict_mount(const struct session_config *config)
{
    const char *mountpoint = config->mountpoint;
    struct mount_attr change = {.attr_set = (config->no_symlinks ? MOUNT_ATTR_NOSYMFOLLOW : 0) |
                                            (config->read_only ? MOUNT_ATTR_RDONLY : 0)};
    if (change.attr_set == 0)
        return 0;
    return sys_mount_setattr(AT_FDCWD, mountpoint, 0, change);
}

struct mounting {
    struct session *session;
    char *error;
    size_t error_size;
    int result;
};

static void mount_now(void *arg)
{
    struct mounting *mounting = arg;
    struct session *session = mounting->session;
    const char *mountpoint = session->config.mountpoint;
    /* Another user's command may have mounted while this one joined the cluster. */
    mounting->result = mount_point_check_unused(mountpoint, mounting->error, mounting->error_size);
    if (mounting->result < 0)
        return;
    if (fuse_session_mount(session->fuse, mountpoint) != 0) {
        int reason = errno ? errno : EIO;
        snprintf(mounting->error, mounting->error_size, "cannot mount %s: %s", mountpoint,
                 access("/dev/fuse", R_OK | W_OK) != 0
                     ? "cannot open /dev/fuse; load the fuse module, or start the container with "
                       "--device /dev/fuse --cap-add SYS_ADMIN"
                     : strerror(reason));
        mounting->result = -reason;
        return;
    }
    session->has_device = true;
    session->device = mounts_device(mountpoint);
    if (restrict_mount(&session->config) != 0) {
        mounting->result = -errno;
        snprintf(mounting->error, mounting->error_size, "cannot apply -o %s to %s: %s%s",
                 session->config.no_symlinks ? "nosymfollow" : "ro", mountpoint, strerror(errno),
                 errno == ENOSYS ? "; it needs Linux 5.12 or later" : "");
    } else {
        watchdog_set_device(session->device);
    }
}

/* Closes the FUSE device, so that an unmount cannot wait for this process. A broken pipe takes its
 * place while libfuse frees its state: libfuse takes that for a file system that is unmounted
 * already. Otherwise it would unmount whatever is now at the original path. */
static void close_device(struct session *session)
{
    int device = fuse_session_fd(session->fuse), ends[2];
    if (pipe2(ends, O_CLOEXEC) == 0) {
        close(ends[0]);
        dup3(ends[1], device, O_CLOEXEC);
        close(ends[1]);
    }
    fuse_session_unmount(session->fuse);
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    dup3(null, device, O_CLOEXEC); /* for late replies */
    close(null);
}

static void unmount_now(void *arg)
{
    struct session *session = arg;
    const char *mountpoint = session->config.mountpoint;
    struct pollfd device = {.fd = fuse_session_fd(session->fuse)};
    if (!session->has_device)
        return;
    session->has_device = false;
    bool is_connected = poll(&device, 1, 0) == 0;
    char *path = session->device != 0 ? mounts_locate(session->device, mountpoint)
                                      : base_string(slice_str(mountpoint));
    close_device(session);
    if (is_connected && path != NULL)
        mount_point_detach(path, session->device);
    free(path);
}

static int mount_fuse(struct session *session, char *error, size_t error_size)
{
    struct mounting mounting = {.session = session, .error = error, .error_size = error_size};
    struct fuse_args args = FUSE_ARGS_INIT(0, NULL);
    const struct fuse_lowlevel_ops table = session->config.deaf ? ops_table : replay_ops_table();
    if (fuse_opt_add_arg(&args, "mount.toystore") == 0 && fuse_opt_add_arg(&args, "-o") == 0 &&
        fuse_opt_add_arg(&args, session->config.fuse_options) == 0 &&
        (!session->config.debug || fuse_opt_add_arg(&args, "-d") == 0))
        session->fuse = fuse_session_new(&args, &table, sizeof table, &session->ops);
    fuse_opt_free_args(&args);
    if (session->fuse == NULL) {
        snprintf(error, error_size, "libfuse rejected the options %s",
                 session->config.fuse_options);
        return -EINVAL;
    }
    bool resumes = session->config.resumed != NULL;
    int result = resumes ? 0 : mount_namespace_run(session->config.namespace, mount_now, &mounting);
    if (result < 0)
        snprintf(error, error_size, "cannot enter the mount namespace: %s", strerror(-result));
    if (result < 0 || mounting.result < 0)
        return result < 0 ? result : mounting.result;
    static const struct fuse_custom_io io = {.writev = device_writev, .read = device_read};
    /* session_take_device() replaces the stand-in. */
    int fd = resumes ? open("/dev/null", O_RDWR | O_CLOEXEC) : fuse_session_fd(session->fuse);
    device_init(&session->io,
                &(struct device_config){session->config.node, fd, dispatch, device_ended, session});
    result = fuse_session_custom_io(session->fuse, &io, fd);
    if (result == 0 && fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | O_NONBLOCK) < 0)
        result = -errno;
    if (result != 0)
        snprintf(error, error_size, "cannot set up the FUSE device: %s", strerror(-result));
    return result;
}

int session_new(const struct session_config *config, struct session **ret_session, char *error,
                size_t error_size)
{
    struct session *session = base_alloc(sizeof *session);
    session->config = *config;
    make_fs(session);
    const struct invalidate_config queue = {
        .drop = drop_now, .forget = forget_now, .post = post, .arg = session};
    int result = 0;
    for (int i = 0; i < QUEUE_COUNT && result == 0; i++)
        result = invalidate_new(&queue, &session->queues[i]);
    if (result < 0)
        snprintf(error, error_size, "cannot start a thread: %s; check the limit on processes",
                 strerror(-result));
    else
        result = mount_fuse(session, error, error_size);
    if (result < 0) {
        session_close(session);
        session_free(session);
        return result;
    }
    session->dentry_hooks = (struct dentry_hooks){&session->ops, session->fuse, &session->protocol,
                                                  session->queues[QUEUE_DENTRIES]};
    dentry_hooks_install(&session->dentry_hooks);
    *ret_session = session;
    return 0;
}

/* Raises the kernel's readahead from its default of 128 KiB, which is half a chunk. Does nothing if
 * /sys is not writable. */
static void set_read_ahead(const struct session *session)
{
    char path[64];
    snprintf(path, sizeof path, "/sys/class/bdi/0:%u/read_ahead_kb", session->device);
    FILE *file = fopen(path, "we");
    if (file == NULL)
        return;
    fprintf(file, "%d\n", READ_AHEAD_KIB);
    fclose(file);
}

static void sweep(void *arg)
{
    struct session *session = arg;
    ops_sweep(&session->ops);
    if (session->boundary)
        boundary_sweep(session->boundary);
    session_unpark(session); /* a wait may have been parked just after a handover failed */
    snapshot_fs_sweep(session->ops.snapshots, session->device, session->queues[QUEUE_SCANS]);
    fs_set_free_memory(session->ops.fs, meminfo_available(""));
    if (session->init_answered && !session->read_ahead_set) {
        session->read_ahead_set = true;
        set_read_ahead(session);
    }
    toystore_after(session->config.node, SWEEP_MS, sweep, session);
}

static void begin_to_notify(void *arg)
{
    struct session *session = arg;
    const struct handover_session *resumed = session->config.resumed;
    const struct notify_config config = {.node = session->node,
                                         .fs = session->ops.fs,
                                         .dentries = session->ops.dentries,
                                         .mountpoint = session->config.mountpoint,
                                         .namespace = session->config.namespace,
                                         .is_part = session->config.root != NULL,
                                         .device = session->device,
                                         .debug = session->config.debug,
                                         .saved = resumed ? resumed->watches : slice_of(NULL, 0)};
    if (!session->config.deaf && notify_new(&config, &session->ops.notify) < 0)
        log_line(session, 1,
                 "cannot start the threads for -o notify, so inotify misses changes from other "
                 "machines; check the limit on processes");
}

int session_serve(struct session *session)
{
    open_files_report(session->config.node, session->ops.fs);
    fs_start(session->ops.fs);
    sweep(session);
    dentry_hooks_start(&session->dentry_hooks);
    if (session->config.root == NULL || session->config.resumed)
        begin_to_notify(session);
    return device_watch(&session->io, true);
}

bool session_confine(struct session *session)
{
    if (session->config.root == NULL || !session->config.exports)
        return true;
    if (session->top == 0) /* a new mount, or a handover from a release that did not confine */
        session->top = boundary_find_top(&session->ops, session->config.root);
    if (session->top == FS_ROOT)
        return true;
    session->boundary = boundary_new(&session->ops, session->top, start_request, session);
    return session->boundary != NULL;
}

void session_moved(struct session *session, int namespace)
{
    session->config.namespace = namespace;
    if (toystore_post(session->config.node, begin_to_notify, session) < 0)
        log_line(
            session, 1,
            "cannot start -o notify, so inotify misses changes from other machines; mount again");
}

/* ---- the end ---- */

static void tell_ended(void *arg)
{
    struct session *session = arg;
    session->config.ended(session->config.arg);
}

static void begin_to_end(struct session *session)
{
    session->ending = session->ops.is_ending = true;
    session->config.ending(session->config.arg);
    snapshot_fs_end(session->ops.snapshots);
    if (session->ops.notify)
        notify_end(session->ops.notify);
}

static void device_ended(void *arg)
{
    struct session *session = arg;
    device_watch(&session->io, false);
    session->unmounted = true;
    if (session->ending)
        return;
    begin_to_end(session);
    fs_drain(session->ops.fs, tell_ended, session);
}

/* Unmounts, and then drains the file layer. Runs after the invalidation queues have ended, because
 * an invalidation in progress would need our replies and block the unmount. */
static void unmount(void *arg)
{
    struct session *session = arg;
    if (!session->unmounted) {
        device_watch(&session->io, false);
        device_wait(&session->io);
        mount_namespace_run(session->config.namespace, unmount_now, session);
    }
    session->unmounted = true;
    fs_drain(session->ops.fs, tell_ended, session);
}

static void names_ended(void *arg)
{
    struct session *session = arg;
    invalidate_end(session->queues[QUEUE_MAPPINGS], unmount, session);
}

static void pages_ended(void *arg)
{
    struct session *session = arg;
    invalidate_end(session->queues[QUEUE_DENTRIES], names_ended, session);
}

static void drained(void *arg)
{
    struct session *session = arg;
    invalidate_end(session->queues[QUEUE_PAGES], pages_ended, session);
}

void session_end(struct session *session)
{
    if (session->ending)
        return;
    begin_to_end(session);
    fs_drain(session->ops.fs, drained, session);
}

void session_report_unpublished(struct session *session)
{
    fs_report_unpublished(session->ops.fs);
}

void session_close(struct session *session)
{
    if (session->ops.notify)
        notify_close(session->ops.notify);
    for (int i = 0; i < QUEUE_COUNT && session->queues[i]; i++)
        invalidate_close(session->queues[i]);
}

/* Fails all requests with EIO until the invalidation threads are idle. If the node stops first, an
 * invalidation may be waiting for a page lock whose holder waits for our reply. */
static void refuse_all(struct session *session)
{
    struct pollfd device = {.fd = fuse_session_fd(session->fuse), .events = POLLIN};
    ops_refuse(&session->ops, EIO);
    if (session->boundary)
        boundary_refuse_all(session->boundary);
    while (!invalidate_idle(session->queues[QUEUE_PAGES]) ||
           !invalidate_idle(session->queues[QUEUE_DENTRIES]) ||
           !invalidate_idle(session->queues[QUEUE_MAPPINGS]) ||
           !invalidate_idle(session->queues[QUEUE_SCANS])) {
        uint8_t answer[PROTOCOL_REFUSAL_SIZE];
        poll(&device, 1, REFUSE_POLL_MS);
        int size = fuse_session_receive_buf(session->fuse, &session->buffer);
        size_t answer_size =
            size > 0 ? protocol_refuse(session->buffer.mem, (size_t)size, EIO, answer) : 0;
        if (answer_size > 0 && write(device.fd, answer, answer_size) < 0 && errno == ENODEV)
            return;
    }
}

void session_free(struct session *session)
{
    session->node = session->ops.node = NULL;
    if (session->fuse && !session->unmounted)
        refuse_all(session);
    for (int i = 0; i < QUEUE_COUNT && session->queues[i]; i++)
        invalidate_free(session->queues[i]);
    if (session->ops.dentries)
        dentry_cache_free(session->ops.dentries);
    if (session->fuse) {
        mount_namespace_run(session->config.namespace, unmount_now, session);
        fuse_session_destroy(session->fuse);
    }
    if (session->ops.notify)
        notify_free(session->ops.notify);
    if (session->boundary)
        boundary_free(session->boundary);
    snapshot_fs_free(session->ops.snapshots);
    if (fs_idle(session->ops.fs)) /* else the node has ended before it, and the process does now */
        fs_free(session->ops.fs);
    mounts_free(&session->mounts);
    ino32_free(&session->ops.inodes);
    ino32_free(&session->ops.offsets);
    buf_free(&session->ops.parked);
    buf_free(&session->init_request);
    buf_free(&session->init_reply);
    free(session->buffer.mem);
    device_free(&session->io);
    free(session);
}
