/* new_process: the start of a mount's process, and the new worker's part of a handover.
 *
 * Until the supervisor lets it serve, a new worker changes nothing that the fallback needs: it has
 * no FUSE device, writes no lock record, deletes no chunk, and holds back the protocol version. */
#include "mount/handover/mount_handover.h"

#include "http/access_control.h"
#include "http/listener.h"
#include "mount/fuse/session_handover.h"
#include "mount/handover/cluster_secret_check.h"
#include "mount/data_loss_report.h"
#include "mount/mount_namespace.h"
#include "mount/open_files.h"
#include "mount/procfs_access.h"

#include "core/members/identity.h"
#include "core/retire/retire.h"
#include "core/version/negotiate.h"
#include "startup/host.h"
#include "io/store/rocks_reopen.h"
#include "embed/node_thread.h"
#include "system/oom_score.h"
#include "system/release.h"
#include "secret/secrets.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    EXIT_FAILED = 32,
    INCARNATIONS_OF_WORKER = 16, /* more than a worker uses up before it serves or is killed */
    ADOPTION_WAIT_MS = 10000,    /* then calls go on, and wait only if they need those locks */
    FALLBACK_JOIN_S = 30
};

/* ---- the first process ---- */

/* Returns the path under which this process was started. A symbolic link in it may lead to the next
 * release later, so it is not resolved. */
static char *start_path(const char *directory)
{
    const char *given = (const char *)getauxval(AT_EXECFN); // NOLINT(performance-no-int-to-ptr)
    char *path = NULL;
    if (given == NULL || strncmp(given, "/proc/", 6) == 0 || strncmp(given, "/dev/fd/", 8) == 0)
        return realpath("/proc/self/exe", NULL);
    if (given[0] == '/')
        return strdup(given);
    return directory && asprintf(&path, "%s/%s", directory, given) > 0 ? path : NULL;
}

void handover_note_launch(struct handover *handover, const struct mount_options *options,
                          const char *mountpoint)
{
    struct handover_launch *launch = &handover->state.launch;
    const char *config = options->more.file;
    char error[200];
    struct stat st;
    launch->directory = getcwd(NULL, 0);
    launch->executable = start_path(launch->directory);
    launch->mountpoint = strdup(mountpoint);
    launch->data = options->config.data ? strdup(options->config.data) : NULL;
    if (strcmp(options->config.store, "memory") == 0)
        handover->obstacle = "--store memory keeps the data in this process, so it would be lost";
    else if (launch->executable == NULL || handover->executable < 0)
        handover->obstacle = "the mount cannot find its own executable; it needs /proc";
    else if (config && (stat(config, &st) != 0 || !S_ISREG(st.st_mode) ||
                        text_read(config, &launch->config, error, sizeof error) != 0))
        handover->obstacle = "its --config is not a regular file, and cannot be read again";
}

/* ---- the start of any process ---- */

/* Changes to the first process's working directory, for relative paths in the options. Skips a
 * directory inside the mount, where chdir(2) would hang while no worker serves. */
static void enter_start_directory(const struct handover_launch *launch)
{
    size_t size = strlen(launch->mountpoint);
    const char *directory = launch->directory;
    bool is_inside = directory && strncmp(directory, launch->mountpoint, size) == 0 &&
                     (directory[size] == '/' || directory[size] == '\0');
    if (directory && !is_inside && chdir(directory) != 0)
        errno = 0; /* it is gone, which matters only if an option needs it */
}

static int load_state(struct handover *handover, int file, char *error, size_t error_size)
{
    struct stat st;
    void *bytes = fstat(file, &st) == 0
                      ? mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, file, 0)
                      : MAP_FAILED;
    int result = bytes == MAP_FAILED ? -errno : 0;
    close(file);
    if (result == 0) {
        handover->mapped = slice_of(bytes, (size_t)st.st_size);
        result = handover_state_decode(handover->mapped, &handover->state);
    }
    const char *config = handover->state.launch.config;
    if (result == 0 && config && (result = handover_file_new(slice_str(config))) >= 0)
        snprintf(handover->config_copy, sizeof handover->config_copy, "/proc/self/fd/%d", result);
    if (result == -EPROTO)
        snprintf(error, error_size, "version %s does not know the format of the mount's state",
                 release_version);
    else if (result < 0)
        snprintf(error, error_size, "cannot read the mount's state: %s",
                 result == -EBADMSG ? "it is corrupt" : strerror(-result));
    else
        enter_start_directory(&handover->state.launch);
    return result < 0 ? result : 0;
}

int handover_init(struct handover *handover, int *argc, char **argv, char *error, size_t error_size)
{
    int state;
    handover->role = channel_take_role(&handover->channel, &state);
    if (handover->role == ROLE_CHECK && strcmp(argv[*argc - 1], HANDOVER_CHECK_ARGUMENT) == 0)
        argv[--*argc] = NULL;
    handover->argv = base_alloc(((size_t)*argc + 2) * sizeof(char *));
    for (int i = 0; i < *argc; i++)
        handover->argv[i] = base_string(slice_str(argv[i]));
    handover->executable = proc_open("self/exe");
    if (handover->role == ROLE_FIRST || handover->role == ROLE_SUPERVISOR)
        return 0;
    prctl(PR_SET_NAME, "mount.toystore"); /* fexecve(3) leaves another name */
    return load_state(handover, state, error, error_size);
}

void handover_free(struct handover *handover)
{
    for (char **argument = handover->argv; *argument != NULL; argument++)
        free(*argument);
    free(handover->argv);
    handover_state_free(&handover->state);
}

[[noreturn]] void handover_reject(const struct handover *handover, const char *reason)
{
    struct channel_message message = {.fd_count = 0};
    snprintf(message.text, sizeof message.text, "F%s", reason);
    channel_send(handover->channel, &message);
    _exit(EXIT_FAILED);
}

/* ---- options and the node ---- */

/* Replaces the configured seeds, which may have left the cluster, with live storage nodes. */
static void replace_seeds(const struct handover_member *member, struct toystore_config *config)
{
    char error[200];
    while (config->seed_count > 0) {
        free(config->seeds[--config->seed_count]);
        config->seeds[config->seed_count] = NULL;
    }
    for (size_t i = 0; i < member->seed_count; i++)
        toystore_config_set(config, "seed", member->seeds[i], error, sizeof error);
}

void handover_adjust_options(const struct handover *handover, struct mount_options *options)
{
    const struct handover_state *state = &handover->state;
    char error[200];
    if (state->launch.data &&
        toystore_config_set(&options->config, "data", state->launch.data, error, sizeof error) < 0)
        handover_reject(handover, error);
    if (state->member.seed_count > 0 && options->config.seed_count > 0 && options->more.expect == 0)
        replace_seeds(&state->member, &options->config);
    options->join_s = options->timeout_s > FALLBACK_JOIN_S ? options->timeout_s : FALLBACK_JOIN_S;
}

/* Checks that a certificate file still loads. A running server would not notice an invalid one. */
static int check_certificate(const char *option, const char *file, char *error, size_t error_size)
{
    struct credentials credentials = {0};
    int result = file ? credentials_read(option, file, &credentials, error, error_size) : 0;
    credentials_free(&credentials);
    return result;
}

/* Checks that a listen address still exists on this host. Binds port 0, because the old worker has
 * the configured port. */
static int check_address(const char *option, const char *text, char *error, size_t error_size)
{
    struct listener_address address;
    struct sockaddr_storage *at = &address.socket;
    if (text == NULL)
        return 0;
    int result = listener_parse_address(option, text, &address, error, error_size);
    if (result < 0)
        return result;
    if (at->ss_family == AF_INET6)
        ((struct sockaddr_in6 *)at)->sin6_port = 0;
    else
        ((struct sockaddr_in *)at)->sin_port = 0;
    int fd = socket(at->ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || bind(fd, (const struct sockaddr *)at, sizeof *at) != 0) {
        result = -errno;
        snprintf(error, error_size, "%s %.100s: %s", option, text, strerror(-result));
    }
    if (fd >= 0)
        close(fd);
    return result;
}

/* Whatever makes the new worker fail here would also stop the fallback. */
[[noreturn]] void handover_check(const struct handover *handover,
                                 const struct mount_options *options)
{
    const struct options_more *more = &options->more;
    char error[1000];
    struct host_found address;
    struct secrets secrets;
    /* node_new() reads the default file even if --secret-file names another. */
    if ((access(SECRET_FILE, R_OK) == 0 &&
         secrets_read(SECRET_FILE, &secrets, error, sizeof error) != 0) ||
        (more->secret_file && secrets_read(more->secret_file, &secrets, error, sizeof error) != 0))
        handover_reject(handover, error);
    if (secret_probe(more->secret_file, &handover->state.member, error, sizeof error) ==
        SECRET_REFUSED)
        handover_reject(handover, error);
    bool uses_http_cert = more->http || (more->s3 && more->s3_cert == NULL);
    if ((uses_http_cert &&
         check_certificate("--http-cert", more->http_cert, error, sizeof error) != 0) ||
        check_certificate("--s3-cert", more->s3_cert, error, sizeof error) != 0 ||
        check_address("--http", more->http, error, sizeof error) != 0 ||
        check_address("--s3", more->s3, error, sizeof error) != 0)
        handover_reject(handover, error);
    if (options->config.data && rocks_reopen_check(options->config.data, error, sizeof error) != 0)
        handover_reject(handover, error);
    if (host_find(&options->config, more, &address, error, sizeof error) != 0)
        handover_reject(handover, error);
    channel_send(handover->channel, &(struct channel_message){.text = "R"});
    _exit(0);
}

void handover_adopt_oom_score(const struct handover *handover)
{
    const struct handover_state *state = &handover->state;
    char supervisor[16];
    if (state->has_oom_score) {
        if (state->oom_score != OOM_SCORE_PROTECTED) /* else the supervisor's applies */
            oom_score_write("self", state->oom_score);
        return;
    }
    /* The supervisor keeps running the release that started the mount, which set no score. */
    snprintf(supervisor, sizeof supervisor, "%d", (int)getppid());
    oom_score_protect("self");
    if (proc_matches_pids())
        oom_score_protect(supervisor);
}

void handover_prepare_node(const struct handover *handover, struct toystore *node)
{
    const struct handover_member *member = &handover->state.member;
    struct core *core = driver_core(node->driver);
    if (!core->config.storing)
        identity_inherit(core, member->id,
                         member->incarnation +
                             (handover->role == ROLE_FALLBACK ? INCARNATIONS_OF_WORKER : 0));
    negotiate_hold(core, member->protocol);
    open_files_assume_all(node);
}

/* ---- taking over; the callbacks run on the node's thread ---- */

struct takeover {
    struct handover *handover;
    struct handover_parts *parts;
    const char *rejection; /* why the takeover is refused; NULL: it is not */
    int device;
    bool is_adopting;
    const char *failure; /* why the new executable has failed, if this is the fallback; else "" */
};

static void restore(void *arg)
{
    struct takeover *takeover = arg;
    const struct core *core = driver_core(takeover->parts->node->driver);
    struct slice cluster = slice_of(core->self.cluster, sizeof core->self.cluster);
    if (!slice_equal(cluster, takeover->handover->state.member.cluster))
        takeover->rejection = "it has joined another cluster than the mount's";
    else if (!session_read_state(takeover->parts->session))
        takeover->rejection = "cannot restore the mount's state: it is malformed";
    else if (!session_confine(takeover->parts->session))
        takeover->rejection = "cannot identify the directory of --root; unmount and mount again";
}

static void take_device(void *arg)
{
    const struct takeover *takeover = arg;
    session_take_device(takeover->parts->session, takeover->device, takeover->parts->namespace);
}

static void check_adoption(void *arg)
{
    struct takeover *takeover = arg;
    takeover->is_adopting = session_is_adopting_locks(takeover->parts->session);
}

static void serve(void *arg)
{
    const struct takeover *takeover = arg;
    const struct handover_member *member = &takeover->handover->state.member;
    struct toystore *node = takeover->parts->node;
    struct core *core = driver_core(node->driver);
    bool has_failed = takeover->failure[0] != '\0';
    char message[1000], line[1100];
    if (session_serve(takeover->parts->session) < 0) {
        node_log(node, LOG_ERROR, "cannot poll the FUSE device; unmount and mount again");
        _exit(EXIT_FAILED);
    }
    negotiate_hold(core, 0);
    if (!core->config.storing) { /* a storage node retires its earlier sessions itself */
        struct session old;
        memcpy(old.bytes, member->session.session, sizeof old.bytes);
        retire_now(core, &old, core->self.name, member->is_clean ? SESSION_CLEAN : SESSION_ENDED);
    }
    snprintf(message, sizeof message, "%.900s", has_failed ? takeover->failure : release_version);
    snprintf(line, sizeof line, "%s %s",
             has_failed ? "the handover has failed, and the old version serves again:"
                        : "the handover is complete; this mount runs version",
             message);
    node_log(node, has_failed ? LOG_WARNING : LOG_INFO, line);
    session_finish_handover(takeover->parts->session, has_failed, message);
}

/* Unmaps the state file, and frees the state except `launch`, which the next handover needs. */
static void forget_state(struct handover *handover)
{
    struct handover_launch launch = handover->state.launch;
    union {
        const uint8_t *bytes;
        void *memory;
    } mapped = {.bytes = handover->mapped.data};
    handover->state.launch = (struct handover_launch){0};
    handover_state_free(&handover->state);
    handover->state.launch = launch;
    munmap(mapped.memory, handover->mapped.size);
    handover->mapped = slice_of(NULL, 0);
}

void handover_take_over(struct handover *handover, struct handover_parts *parts)
{
    const struct handover_state *state = &handover->state;
    struct takeover takeover = {.handover = handover, .parts = parts, .is_adopting = true};
    struct channel_message go;
    assert(handover->role == ROLE_WORKER || handover->role == ROLE_FALLBACK);
    assert(handover_is_pending(handover));
    node_call_on_thread(parts->node, restore, &takeover);
    if (takeover.rejection)
        handover_reject(handover, takeover.rejection);
    if (channel_send(handover->channel, &(struct channel_message){.text = "R"}) < 0 ||
        channel_receive(handover->channel, &go) < 0 || go.text[0] != 'G' ||
        go.fd_count < 1u + state->has_marker + state->has_namespace)
        _exit(EXIT_FAILED);
    takeover.device = go.fds[0];
    takeover.failure = go.text + 1;
    parts->marker = state->has_marker ? go.fds[1] : -1;
    parts->namespace = state->has_namespace ? go.fds[1 + state->has_marker] : NAMESPACE_OWN;
    if (state->member.has_lost)
        mount_losses_inherit(parts->losses);
    node_call_on_thread(parts->node, take_device, &takeover);
    for (unsigned ms = 0; takeover.is_adopting && ms < ADOPTION_WAIT_MS; ms++) {
        nanosleep(&(struct timespec){.tv_nsec = ms > 0 ? 1000000 : 0}, NULL);
        node_call_on_thread(parts->node, check_adoption, &takeover);
    }
    node_call_on_thread(parts->node, serve, &takeover);
    forget_state(handover);
}
