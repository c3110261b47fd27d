/* mount.toystore: a node and a FUSE session in one process.
 *
 * The parent forks before anything has begun and waits for one word; the child starts the node,
 * waits until it serves, mounts, and serves the kernel on the node's own thread. The main thread
 * then sleeps until a signal, an umount or the node ends it; what is open is published first. */
#include "http/http.h"
#include "s3/server.h"
#include "mount/background.h"
#include "mount/command_line.h"
#include "mount/losses.h"
#include "mount/watchdog.h"
#include "mount/mount_table.h"
#include "mount/namespace.h"
#include "mount/point.h"
#include "mount/ports.h"
#include "mount/proc.h"
#include "mount/fuse/session.h"
#include "mount/subdir.h"
#include "mount/supervision.h"

#include "host.h"
#include "node_load.h"
#include "process.h"
#include "secret/secrets.h"

#include <jansson.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

enum { EXIT_USAGE = 1, EXIT_FAILED = 32 }; /* mount(8) */

enum { START_POLL_MS = 100, REFUSED_MS = 2000, ADDRESS_POLL_MS = 500, END_GRACE_S = 40 };

struct mount {
    struct mount_options options;
    struct background background;
    char *mountpoint, *fuse_options, *secret_file;
    int namespace;
    struct toystore *node;
    struct mount_ports ports;
    struct session *session;
    struct mount_losses *losses;
    struct http *http;
    struct s3_server *s3;
};

static void log_line(void *arg, int level, const char *line)
{
    static const int priorities[] = {LOG_ERR, LOG_WARNING, LOG_INFO, LOG_DEBUG};
    static const char *const words[] = {"error", "warning", "info", "debug"};
    const struct mount *mount = arg;
    level = level < 0 ? 0 : level > 3 ? 3 : level;
    bool starting = background_starting(&mount->background);
    if (mount->options.foreground || (starting && level <= 1))
        fprintf(stderr, "mount.toystore: %s: %s\n", words[level], line);
    if (!mount->options.foreground)
        syslog(priorities[level], "%s", line);
}

static int fail(struct mount *mount, const char *message, int status)
{
    background_fail(&mount->background, "mount.toystore", message);
    return status;
}

/* ---- before the fork ---- */

static int choose_data(struct mount *mount, char *error, size_t error_size)
{
    struct toystore_config *config = &mount->options.config;
    bool memory = strcmp(config->store, "memory") == 0;
    if (config->data == NULL && config->seed_count == 0 && !memory) {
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
    return config->data ? mount_point_data_check(mount->mountpoint, config->data, error, error_size)
                        : 0;
}

struct checking {
    struct mount *mount;
    char *error;
    size_t error_size;
    int result;
};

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
    int result = mount_namespace_run(mount->namespace, check_mount_point, &checking);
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
            checking.mount->mountpoint, strerror(-result));
    return EXIT_FAILED;
}

/* ---- the node ---- */

/* By a signal, or because who started it has been interrupted and is gone. */
static bool is_called_off(struct mount *mount, const sigset_t *signals)
{
    const struct timespec now = {0};
    return sigtimedwait(signals, NULL, &now) > 0 || background_abandoned(&mount->background);
}

/* Who refuses the node, and why; "": nobody. */
static void find_refusal(struct mount *mount, char *ret, size_t size)
{
    char *report = toystore_report(mount->node, "status");
    json_t *status = report ? json_loads(report, 0, NULL) : NULL;
    const char *by = json_string_value(json_object_get(status, "refused_by"));
    snprintf(ret, size, "%s", by ? by : "");
    json_decref(status);
    free(report);
}

/* Another seed may take in whom the first has refused: it gets a moment to do so. */
static int wait_ready(struct mount *mount, const sigset_t *signals, char *refusal, size_t size)
{
    unsigned refused_ms = 0;
    for (unsigned waited_ms = 0;; waited_ms += START_POLL_MS) {
        if (is_called_off(mount, signals))
            return -EINTR;
        int result = toystore_wait_ready(mount->node, START_POLL_MS);
        if (result != -ETIMEDOUT || waited_ms >= mount->options.timeout_s * 1000)
            return result;
        find_refusal(mount, refusal, size);
        refused_ms = refusal[0] ? refused_ms + START_POLL_MS : 0;
        if (refused_ms >= REFUSED_MS)
            return -EACCES;
    }
}

/* Waits up to the mount's timeout for the network and the name service. */
static int wait_for_address(struct mount *mount, const sigset_t *signals, struct host_found *ret,
                            char *error, size_t error_size)
{
    const struct mount_options *options = &mount->options;
    const struct timespec pause = {.tv_nsec = ADDRESS_POLL_MS * 1000000L};
    struct timespec began, now;
    clock_gettime(CLOCK_MONOTONIC, &began);
    for (bool is_first = true;; is_first = false) {
        int result = host_find(&options->config, &options->more, ret, error, error_size);
        clock_gettime(CLOCK_MONOTONIC, &now);
        if (result != HOST_NOT_YET || now.tv_sec - began.tv_sec > (time_t)options->timeout_s)
            return result;
        if (is_first) {
            char line[1100];
            snprintf(line, sizeof line, "waiting for a seed and the network: %s", error);
            log_line(mount, 1, line);
        }
        if (sigtimedwait(signals, NULL, &pause) > 0 || background_abandoned(&mount->background)) {
            snprintf(error, error_size, "interrupted before the file system was mounted");
            return -EINTR;
        }
    }
}

static int start_node(struct mount *mount, const sigset_t *signals, char *error, size_t error_size)
{
    struct toystore_config *config = &mount->options.config;
    struct host_found address;
    config->pick_ports = true;
    config->log = log_line;
    config->log_arg = mount;
    int result = wait_for_address(mount, signals, &address, error, error_size);
    if (result < 0)
        return result;
    mount_ports_choose(&mount->ports, mount->mountpoint, &address, config, &mount->options.more);
    result = node_new(config, &mount->options.more, &mount->node, error, error_size);
    if (result < 0)
        return result;
    const char *secret = mount->options.more.secret_file;
    if (secret && (result = toystore_secret_file(mount->node, secret, error, error_size)) < 0)
        return result;
    if (secret || access(SECRET_FILE, R_OK) == 0)
        mount->secret_file = realpath(secret ? secret : SECRET_FILE, NULL);
    if (mount->options.more.http &&
        (result = http_start_from_options(mount->node, &mount->options.more, &mount->http, error,
                                          error_size)) < 0)
        return result;
    result = s3_server_start(mount->node, &mount->options.more, &mount->s3, error, error_size);
    if (result < 0)
        return result;
    node_load_set_server(mount->node, mount->mountpoint);
    toystore_ask_always(mount->node, mount->options.ask_always);
    result = toystore_start(mount->node);
    char refusal[400] = "";
    if (result == 0)
        result = wait_ready(mount, signals, refusal, sizeof refusal);
    if (result == 0)
        return 0;
    if (result == -EINTR) {
        snprintf(error, error_size, "interrupted before the file system was mounted");
        return result;
    }
    const char *reason = toystore_stop_reason(mount->node);
    if (reason[0])
        snprintf(error, error_size, "%s", reason);
    else if (refusal[0])
        snprintf(error, error_size, "cannot join the cluster: refused by %s", refusal);
    else if (result == -ETIMEDOUT && mount->options.config.seed_count > 0)
        snprintf(
            error, error_size,
            "no seed answered in %u s (first: %s). Is a node running there, and are its gossip "
            "port and its RPC port open? A node with --expect serves only once all its seeds run",
            mount->options.timeout_s, mount->options.config.seeds[0]);
    else
        snprintf(error, error_size, "cannot start the mount's node: %s", strerror(-result));
    return result;
}

static void free_node(struct mount *mount)
{
    toystore_free(mount->node);
    s3_server_free(mount->s3);
    http_free(mount->http);
    free(mount->secret_file);
    mount->node = NULL;
    mount->s3 = NULL;
    mount->http = NULL;
    mount->secret_file = NULL;
}

/* Starts the node, and once more if the cluster shows that its ports are a storage node's. */
static int join_cluster(struct mount *mount, const sigset_t *signals, char *error,
                        size_t error_size)
{
    int result = start_node(mount, signals, error, error_size);
    if (result == 0 && mount_ports_must_yield(&mount->ports, mount->node)) {
        log_line(mount, 2, "these ports belong to a storage node that is down; choosing others");
        free_node(mount);
        result = start_node(mount, signals, error, error_size);
    }
    if (result == 0)
        mount_ports_remember(&mount->ports);
    return result;
}

/* ---- the session ---- */

/* On the node's thread. The main thread is in sigwait. */
static void ended(void *arg)
{
    (void)arg;
    kill(getpid(), SIGUSR1);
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

/* Returns true if the mount may hold delegations, and warns if another option prevents that. */
static bool may_delegate(struct mount *mount)
{
    const struct mount_options *options = &mount->options;
    bool excluded = options->exports || options->ask_always;
    if (options->delegates && excluded)
        log_line(mount, 1, "-o delegate has no effect together with -o export or -o cache=none");
    return options->delegates && !excluded;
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
                                    .is_part = mount->options.root != NULL,
                                    .log = log_line,
                                    .lost = lost,
                                    .ended = ended,
                                    .arg = mount};
    struct subdir_view view = {.namespace = mount->namespace,
                               .mountpoint = mount->mountpoint,
                               .directory = mount->options.root};
    mount->losses = mount_losses_new(mount->node);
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

/* Until all is published after a signal or an umount, or the node has stopped by itself. */
static void wait_for_end(struct mount *mount, const sigset_t *signals)
{
    const struct timespec second = {.tv_sec = 1};
    unsigned waited_s = 0, limit_s = mount->options.timeout_s + END_GRACE_S;
    bool ending = false;
    for (;;) {
        int signal = sigtimedwait(signals, NULL, &second);
        if (signal == SIGUSR1)
            return;
        if (signal > 0 && !ending) {
            ending = true;
            toystore_post(mount->node, end_session, mount);
        }
        if (toystore_stop_reason(mount->node)[0] || (ending && ++waited_s > limit_s))
            return;
        mount_losses_update(mount->losses);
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
    pthread_sigmask(SIG_BLOCK, &signals, NULL);
    signal(SIGPIPE, SIG_IGN);
    int status = EXIT_FAILED, result = watchdog_start();
    if (result < 0)
        return fail(mount, strerror(-result), EXIT_FAILED);
    result = join_cluster(mount, &signals, error, sizeof error);
    int marker = result == 0 ? supervision_begin(mount->mountpoint) : -1;
    if (result < 0 || begin_session(mount, error, sizeof error) < 0) {
        status = fail(mount, error, EXIT_FAILED);
    } else {
        background_ready(&mount->background);
        wait_for_end(mount, &signals);
        supervision_note_failure(marker, toystore_stop_reason(mount->node));
        bool has_lost = mount_losses_end(mount->losses, mount->session);
        status = has_lost || toystore_stop_reason(mount->node)[0] ? EXIT_FAILED : 0;
    }
    if (mount->session)
        session_close(mount->session);
    free_node(mount);
    mount_ports_forget(&mount->ports);
    if (mount->session)
        session_free(mount->session);
    mount_losses_free(mount->losses);
    return status;
}

static void change_mount(void *arg)
{
    struct checking *checking = arg;
    const struct mount_options *options = &checking->mount->options;
    checking->result = remount_with_flags(options->mountpoint, &options->flags, checking->error,
                                          checking->error_size);
}

/* Its process goes on as it is: what it was started with cannot change. */
static int remount(struct mount *mount)
{
    char error[1000] = "";
    struct checking checking = {.mount = mount, .error = error, .error_size = sizeof error};
    int result = 0;
    if (mount->options.fake)
        return 0;
    if (mount->options.namespace)
        result = mount->namespace =
            mount_namespace_open(mount->options.namespace, error, sizeof error);
    if (result >= 0)
        result = mount_namespace_run(mount->namespace, change_mount, &checking);
    return result < 0 || checking.result < 0 ? fail(mount, error, EXIT_FAILED) : 0;
}

static int mount_it(struct mount *mount)
{
    char error[1000] = "";
    bool retries = mount->options.retries && !mount->options.fake;
    if (retries)
        supervision_retry(EXIT_FAILED);
    int result = find_mount_point(mount, error, sizeof error);
    if (result == -EALREADY)
        return 0;
    if (result == -EBUSY && retries) /* already mounted */
        return fail(mount, error, SUPERVISION_GIVES_UP);
    if (result == 0)
        result = choose_data(mount, error, sizeof error);
    if (result < 0)
        return fail(mount, error, EXIT_FAILED);
    mount->fuse_options = mount_options_fuse(&mount->options);
    if (mount->fuse_options == NULL)
        return fail(mount, strerror(ENOMEM), EXIT_FAILED);
    if (mount->options.fake)
        return 0;
    if (!mount->options.foreground) {
        background_begin(&mount->background, check_mounted, mount, EXIT_FAILED);
        openlog("mount.toystore", LOG_PID, LOG_DAEMON);
    }
    return run(mount);
}

int main(int argc, char **argv)
{
    struct mount mount = {.background = {.ready_fd = -1}, .namespace = NAMESPACE_OWN};
    char error[1000] = "";
    int status = 0;
    background_prepare();
    process_prepare();
    proc_prepare();
    switch (mount_options_parse(&mount.options, argc, argv, error, sizeof error)) {
    case PARSE_WRONG:
        status = fail(&mount, error, EXIT_USAGE);
        break;
    case PARSE_GO:
        status = mount.options.remount ? remount(&mount) : mount_it(&mount);
        break;
    case PARSE_DONE:
        break;
    }
    free(mount.mountpoint);
    free(mount.fuse_options);
    mount_options_free(&mount.options);
    return status;
}
