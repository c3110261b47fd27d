/* mount.toystore: a node and a FUSE session in one process.
 *
 * The parent forks before any thread starts, and waits for the child's result; the child starts the
 * node, waits until it serves, mounts, and serves the kernel on the node's own thread. The main
 * thread then sleeps until a signal, an umount or the node ends it; open files are published first,
 * and the HTTP and S3 servers end their requests (s3/graceful_shutdown.h). In a handover
 * (handover/mount_handover.h), another process of this program takes the mount over. */
#include "startup/directory.h"
#include "mount/mount_priv.h"

#include "base/stdout_errors.h"
#include "base/name_quoting.h"
#include "mount/handover/worker_process_supervisor.h"
#include "mount/data_loss_report.h"
#include "mount/watchdog.h"
#include "mount/mount_table.h"
#include "mount/mount_namespace.h"
#include "mount/point.h"
#include "mount/mountpoint_lock.h"
#include "mount/procfs_access.h"
#include "mount/fuse/session.h"
#include "mount/subdirectory_mount.h"
#include "mount/automatic_remount.h"

#include "core/delegate/directory_delegation.h"
#include "system/memory_trim.h"
#include "embed/node_thread.h"
#include "system/oom_score.h"
#include "system/process.h"
#include "system/trusted_path.h"

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

enum { EXIT_USAGE = 1, EXIT_FAILED = 32 }; /* mount(8) */

enum { END_GRACE_S = 40, LOCK_GRACE_S = 10 };

void log_line(void *arg, int level, const char *line)
{
    static const int priorities[] = {LOG_ERR, LOG_WARNING, LOG_INFO, LOG_DEBUG};
    static const char *const words[] = {"error", "warning", "info", "debug"};
    const struct mount *mount = arg;
    level = level < 0 ? 0 : level > 3 ? 3 : level;
    line = quote_text(line); /* a name in it must not begin another line */
    bool starting = background_starting(&mount->background);
    if (mount->options.foreground || (starting && level <= 1))
        fprintf(stderr, "mount.toystore: %s: %s\n", words[level], line);
    if (!mount->options.foreground)
        syslog(priorities[level], "%s", line);
}

static int fail(struct mount *mount, const char *message, int status)
{
    if (mount->handover.role != ROLE_FIRST)
        handover_reject(&mount->handover, message);
    background_fail(&mount->background, "mount.toystore", quote_text(message));
    return status;
}

/* ---- before the fork ---- */

/* At boot, only the system log keeps the warning. A handover has no command to print it. */
static void warn_of_option(void *arg, const char *line)
{
    const struct mount *mount = arg;
    if (mount->options.foreground || mount->handover.role == ROLE_FIRST)
        fprintf(stderr, "mount.toystore: warning: %s\n", quote_text(line));
    if (!mount->options.foreground && !mount->options.fake)
        syslog(LOG_DAEMON | LOG_WARNING, "%s", quote_text(line));
}

/* Root's default data directory is beside the service's, whose user could have taken its name.
 * Creates it, so that the name stays root's. Other errors show when the node opens it. */
static int claim_default_data(const char *data, char *error, size_t error_size)
{
    int fd = geteuid() == 0 ? trusted_open_own(AT_FDCWD, data, 0700) : -1;
    if (fd >= 0)
        close(fd);
    if (fd != TRUSTED_FOREIGN_LINK && fd != TRUSTED_FOREIGN_DIRECTORY)
        return 0;
    snprintf(error, error_size,
             "the default data directory %s: %s. Name a directory with --data, or make this one "
             "root's alone",
             quote_name(data), trusted_strerror(fd));
    return -EACCES;
}

static int choose_data(struct mount *mount, char *error, size_t error_size)
{
    struct toystore_config *config = &mount->options.config;
    bool memory = strcmp(config->store, "memory") == 0;
    bool is_default = config->data == NULL && config->seed_count == 0 && !memory;
    if (is_default) {
        char *data = mount_point_data(mount->mountpoint);
        if (data == NULL) {
            snprintf(error, error_size,
                     "cannot choose a data directory because HOME is not set; pass --data DIR");
            return -EINVAL;
        }
        int result = toystore_config_set(config, "data", data, error, error_size);
        free(data);
        if (result < 0)
            return result;
    }
    if (config->data && config->data[0] != '/') { /* the process leaves its start directory */
        char *directory = getcwd(NULL, 0), *data = NULL;
        if (directory && asprintf(&data, "%s/%s", directory, config->data) > 0)
            toystore_config_set(config, "data", data, error, error_size);
        free(directory);
        free(data);
    }
    int result =
        mount_point_path_check(mount->mountpoint, "--data", config->data, error, error_size);
    return result == 0 && is_default ? claim_default_data(config->data, error, error_size) : result;
}

/* The node keeps using these paths after it has mounted. */
static int check_paths(const struct mount *mount, char *error, size_t error_size)
{
    const struct options_more *more = &mount->options.more;
    const struct {
        const char *option, *path;
    } files[] = {{"--secret-file", more->secret_file},
                 {"--http-cert", more->http_cert},
                 {"--s3-cert", more->s3_cert}};
    int result = 0;
    if (mount->options.namespace) /* the paths are resolved outside it */
        return 0;
    for (size_t i = 0; result == 0 && i < ARRAY_COUNT(files); i++)
        result = mount_point_path_check(mount->mountpoint, files[i].option, files[i].path, error,
                                        error_size);
    for (char **disk = more->disks; result == 0 && disk && *disk; disk++)
        result = mount_point_path_check(mount->mountpoint, "--disk", *disk, error, error_size);
    return result;
}

struct checking {
    struct mount *mount;
    char *error;
    size_t error_size;
    int result;
    uint64_t point_id;
};

static void identify_mount_point(void *arg)
{
    struct checking *checking = arg;
    checking->point_id = mount_point_id(checking->mount->options.mountpoint);
}

/* The lock's holder may wait for the network and then for a seed. */
static int lock_mount_point(struct checking *checking)
{
    struct mount *mount = checking->mount;
    int result = mount_namespace_run(mount->namespace, identify_mount_point, checking);
    if (result < 0 || mount->options.fake)
        return result;
    result = point_lock_take(checking->point_id, 2 * mount->options.join_s + LOCK_GRACE_S,
                             &mount->point_lock);
    if (result < 0)
        snprintf(checking->error, checking->error_size,
                 "%s: another command is still mounting there; wait for it, or end it",
                 quote_name(mount->options.mountpoint));
    return result;
}

static void check_mount_point(void *arg)
{
    struct checking *checking = arg;
    struct mount *mount = checking->mount;
    checking->result = mount_point_check(mount->options.mountpoint, &mount->mountpoint,
                                         checking->error, checking->error_size);
    /* `mount -a` skips an entry that is mounted, but does not recognize one with root=. */
    const struct mount_options *options = &mount->options;
    if (checking->result != -EBUSY || options->source == NULL || options->root == NULL)
        return;
    char *path = realpath(options->mountpoint, NULL);
    if (path && mounts_have_subdir(path, options->source, options->root, options->read_only))
        checking->result = -EALREADY;
    free(path);
}

static int find_mount_point(struct mount *mount, char *error, size_t error_size)
{
    struct checking checking = {.mount = mount, .error = error, .error_size = error_size};
    if (mount->options.namespace) {
        mount->namespace = mount_namespace_open(mount->options.namespace, error, error_size);
        if (mount->namespace < 0)
            return mount->namespace;
    }
    int result = lock_mount_point(&checking);
    if (result == 0)
        result = mount_namespace_run(mount->namespace, check_mount_point, &checking);
    return result < 0 ? result : checking.result;
}

static void ask_mount(void *arg)
{
    struct checking *checking = arg;
    struct stat st;
    checking->result = stat(checking->mount->mountpoint, &st) == 0 ? 0 : -errno;
}

/* In the parent: the kernel's first question, through the mount. */
static int check_mounted(void *arg)
{
    struct checking checking = {.mount = arg};
    int result = mount_namespace_run(checking.mount->namespace, ask_mount, &checking);
    if (result == 0)
        result = checking.result;
    if (result == 0)
        return 0;
    fprintf(stderr, "mount.toystore: %s is mounted but does not answer: %s; see the system log\n",
            quote_name(checking.mount->mountpoint), strerror(-result));
    return EXIT_FAILED;
}

/* ---- the session ---- */

/* On the node's thread. Publishing what is open can take as long as a request's timeout. */
static void began_to_end(void *arg)
{
    const struct mount *mount = arg;
    directory_note_stopping(mount->options.config.data);
}

/* On the node's thread. The main thread is in sigwait. */
static void ended(void *arg)
{
    (void)arg;
    kill(getpid(), SIGUSR1);
}

/* On the node's thread, like ended(). */
static void asked(void *arg)
{
    struct mount *mount = arg;
    mount->is_asked = true;
    kill(getpid(), SIGUSR2);
}

static void lost(void *arg, enum loss_cause cause, struct slice path, const char *reason)
{
    const struct mount *mount = arg;
    mount_losses_add(mount->losses, cause, path, reason);
}

static void serve(void *arg)
{
    struct mount *mount = arg;
    if (session_serve(mount->session) < 0)
        log_line(
            mount, 0,
            "cannot poll the FUSE device, so no request will be answered; unmount and mount again");
}

static void confine_on_thread(void *arg)
{
    struct checking *checking = arg;
    checking->result = session_confine(checking->mount->session) ? 0 : -ESTALE;
}

static bool confine(void *arg)
{
    struct checking checking = {.mount = arg, .result = -ESTALE};
    node_call_on_thread(checking.mount->node, confine_on_thread, &checking);
    return checking.result == 0;
}

/* Returns true if the mount may hold delegations, and warns if another option prevents that. */
static bool may_delegate(struct mount *mount)
{
    const struct mount_options *options = &mount->options;
    bool excluded = options->exports || options->ask_always;
    if (options->delegates && excluded)
        log_line(mount, 1, "-o delegate has no effect together with -o export or -o cache=none");
    return options->delegates && !excluded;
}

static struct handover_parts parts_of(struct mount *mount)
{
    return (struct handover_parts){.options = &mount->options,
                                   .node = mount->node,
                                   .session = mount->session,
                                   .losses = mount->losses,
                                   .servers = &mount->stop,
                                   .marker = mount->marker,
                                   .namespace = mount->namespace};
}

static int resume_session(struct mount *mount, struct session_config *config, char *error,
                          size_t error_size)
{
    config->resumed = &mount->handover.state.session;
    int result = session_new(config, &mount->session, error, error_size);
    if (result < 0)
        return result;
    struct handover_parts parts = parts_of(mount);
    handover_take_over(&mount->handover, &parts);
    mount->marker = parts.marker;
    mount->namespace = parts.namespace;
    if (!mount->options.foreground && chdir("/") != 0)
        log_line(mount, 1, "cannot leave the directory in which the mount was started");
    if (mount->marker < 0 && mount->namespace == NAMESPACE_OWN) {
        supervision_register(mount->mountpoint, false);
        mount->marker = supervision_begin(mount->mountpoint);
    }
    return 0;
}

static int begin_session(struct mount *mount, char *error, size_t error_size)
{
    struct session_config config = {.node = mount->node,
                                    .mountpoint = mount->mountpoint,
                                    .secret_file = mount->secret_file,
                                    .fuse_options = mount->fuse_options,
                                    .namespace = mount->namespace,
                                    .no_symlinks = mount->options.no_symlinks,
                                    .read_only = mount->options.read_only && geteuid() == 0,
                                    .timeout_ms = mount->options.timeout_s * 1000,
                                    .debug = mount->options.debug,
                                    .locks = mount->options.locks,
                                    .asks_always = mount->options.ask_always,
                                    .show_conflicts = mount->options.show_conflicts,
                                    .acl = mount->options.acl,
                                    .small_numbers = mount->options.small_numbers,
                                    .exports = mount->options.exports,
                                    .delegates = may_delegate(mount),
                                    .deaf = mount->options.deaf,
                                    .root = mount->options.root,
                                    .log = log_line,
                                    .lost = lost,
                                    .ending = began_to_end,
                                    .ended = ended,
                                    .asked = asked,
                                    .arg = mount};
    struct subdir_view view = {.namespace = mount->namespace,
                               .mountpoint = mount->mountpoint,
                               .directory = mount->options.root,
                               .confine = confine,
                               .arg = mount};
    mount->losses = mount_losses_new(mount->node);
    if (handover_is_pending(&mount->handover))
        return resume_session(mount, &config, error, error_size);
    mount_losses_update(mount->losses);
    int result = view.directory ? subdir_begin(&view, error, error_size) : 0;
    if (result < 0)
        return result;
    if (view.directory)
        config.namespace = view.hidden;
    result = session_new(&config, &mount->session, error, error_size);
    if (result == 0)
        result = toystore_post(mount->node, serve, mount);
    if (result < 0 || view.directory == NULL)
        return result;
    result = subdir_attach(&view, error, error_size);
    if (result == 0) {
        session_moved(mount->session, mount->namespace);
        close(view.hidden);
    }
    return result;
}

static void end_session(void *arg)
{
    struct mount *mount = arg;
    session_end(mount->session);
}

/* Returns only if the handover has failed, and this process goes on serving. */
static void hand_over(struct mount *mount, const sigset_t *signals)
{
    struct handover_parts parts = parts_of(mount);
    sigset_t ending = *signals;
    sigdelset(&ending, SIGUSR2);
    if (!handover_leave(&mount->handover, &parts, &ending))
        return;
    if (mount->options.config.data) {
        session_close(mount->session);
        mount_node_free(mount);
    }
    handover_exit(&mount->handover);
}

struct progress {
    struct toystore *node;
    uint64_t last_us;
};

static void read_progress(void *arg)
{
    struct progress *progress = arg;
    const struct core *core = driver_core(progress->node->driver);
    progress->last_us = max_u64(progress->last_us, delegate_unmount_progress_us(core));
}

/* Returns true if the last backlog has made progress since the previous call. */
static bool has_progressed(struct progress *progress)
{
    uint64_t before_us = progress->last_us;
    node_call_on_thread(progress->node, read_progress, progress);
    return progress->last_us != before_us;
}

/* Waits until all is published after a signal or an unmount, or the node has stopped by itself.
 * After a signal, it also gives up once nothing has been published for too long. */
static void wait_for_end(struct mount *mount, const sigset_t *signals)
{
    const struct timespec second = {.tv_sec = 1};
    struct progress progress = {.node = mount->node};
    unsigned waited_s = 0, limit_s = mount->options.timeout_s + END_GRACE_S;
    bool ending = false;
    for (;;) {
        int signal = sigtimedwait(signals, NULL, &second);
        if (signal == SIGUSR1)
            return;
        if (!ending && (signal < 0 || signal == SIGUSR2) &&
            atomic_exchange(&mount->is_asked, false))
            hand_over(mount, signals);
        if (signal > 0 && signal != SIGUSR2 && !ending) {
            ending = true;
            orderly_stop_begin(&mount->stop);
            toystore_post(mount->node, end_session, mount);
        }
        if (ending && has_progressed(&progress))
            waited_s = 0;
        if (toystore_stop_reason(mount->node)[0] || (ending && ++waited_s > limit_s))
            return;
        mount_losses_update(mount->losses);
        memory_trim_if_due();
        if (!ending)
            node_leftovers_update(mount->node);
    }
}

static int run(struct mount *mount)
{
    char error[1000] = "";
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGHUP);
    sigaddset(&signals, SIGUSR1);
    sigaddset(&signals, SIGUSR2);
    pthread_sigmask(SIG_BLOCK, &signals, NULL);
    signal(SIGPIPE, SIG_IGN);
    int status = EXIT_FAILED, result = watchdog_start();
    if (result < 0)
        return fail(mount, strerror(-result), EXIT_FAILED);
    result = mount_node_join(mount, &signals, error, sizeof error);
    if (result == 0 && !handover_is_pending(&mount->handover) && mount->namespace == NAMESPACE_OWN)
        mount->marker = supervision_begin(mount->mountpoint);
    if (result < 0 || begin_session(mount, error, sizeof error) < 0) {
        status = fail(mount, error, EXIT_FAILED);
    } else {
        point_lock_release(&mount->point_lock);
        background_ready(&mount->background);
        wait_for_end(mount, &signals);
        orderly_stop_begin(&mount->stop);
        supervision_note_failure(mount->marker, toystore_stop_reason(mount->node));
        bool has_lost = mount_losses_end(mount->losses, mount->session);
        orderly_stop_run(&mount->stop);
        status = has_lost || toystore_stop_reason(mount->node)[0] ? EXIT_FAILED : 0;
    }
    if (mount->session)
        session_close(mount->session);
    mount_node_free(mount);
    mount_ports_forget(&mount->ports);
    if (mount->session)
        session_free(mount->session);
    mount_losses_free(mount->losses);
    return status;
}

static int remount(struct mount *mount)
{
    char error[1000] = "";
    return remount_run(&mount->options, error, sizeof error) < 0 ? fail(mount, error, EXIT_FAILED)
                                                                 : 0;
}

static int mount_it(struct mount *mount)
{
    char error[1000] = "";
    bool retries = mount->options.retries && !mount->options.fake;
    oom_score_protect("self"); /* all later processes of the mount inherit it */
    if (retries)
        supervision_retry(EXIT_FAILED);
    int result = find_mount_point(mount, error, sizeof error);
    if (result == -EALREADY)
        return 0;
    if (result == -EBUSY && retries) /* already mounted */
        return fail(mount, error, SUPERVISION_GIVES_UP);
    if (result == 0)
        result = choose_data(mount, error, sizeof error);
    if (result == 0)
        result = check_paths(mount, error, sizeof error);
    if (result < 0)
        return fail(mount, error, EXIT_FAILED);
    mount->fuse_options = mount_options_fuse(&mount->options);
    if (mount->fuse_options == NULL)
        return fail(mount, strerror(ENOMEM), EXIT_FAILED);
    if (mount->options.fake)
        return 0;
    handover_note_launch(&mount->handover, &mount->options, mount->mountpoint);
    if (!mount->options.foreground) {
        background_begin(&mount->background, check_mounted, mount, EXIT_FAILED);
        openlog("mount.toystore", LOG_PID, LOG_DAEMON);
    }
    if (mount->namespace == NAMESPACE_OWN)
        supervision_register(mount->mountpoint, !mount->options.foreground);
    return run(mount);
}

/* The job of a process that a handover has started. */
static int take_over(struct mount *mount)
{
    handover_adjust_options(&mount->handover, &mount->options);
    if (mount->handover.role == ROLE_CHECK)
        handover_check(&mount->handover, &mount->options);
    handover_adopt_oom_score(&mount->handover);
    mount->mountpoint = base_string(slice_str(mount->handover.state.launch.mountpoint));
    mount->fuse_options = mount_options_fuse(&mount->options);
    if (mount->fuse_options == NULL)
        return fail(mount, strerror(ENOMEM), EXIT_FAILED);
    if (!mount->options.foreground)
        openlog("mount.toystore", LOG_PID, LOG_DAEMON);
    return run(mount);
}

int main(int argc, char **argv)
{
    struct mount mount = {
        .background = {.ready_fd = -1}, .namespace = NAMESPACE_OWN, .marker = -1, .point_lock = -1};
    struct handover *handover = &mount.handover;
    char error[1000] = "";
    int status = 0;
    output_begin();
    process_prepare();
    proc_prepare();
    if (handover_init(handover, &argc, argv, error, sizeof error) < 0)
        handover_reject(handover, error);
    if (handover->role == ROLE_SUPERVISOR)
        _exit(supervisor_run(handover->channel, argv));
    switch (mount_options_parse(&mount.options, argc, argv, handover->config_copy, error,
                                sizeof error)) {
    case PARSE_WRONG:
        status = fail(&mount, error, EXIT_USAGE);
        break;
    case PARSE_GO:
        if (handover->role != ROLE_CHECK && !mount.options.remount)
            mount_options_warn(&mount.options, warn_of_option, &mount);
        if (handover_is_pending(handover))
            status = take_over(&mount);
        else
            status = mount.options.remount ? remount(&mount) : mount_it(&mount);
        break;
    case PARSE_DONE:
        status = output_end("mount.toystore", 0);
        break;
    }
    free(mount.mountpoint);
    free(mount.fuse_options);
    mount_options_free(&mount.options);
    handover_free(handover);
    return status;
}
