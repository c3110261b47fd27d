/* old_process: the old worker's part of a handover. The main thread drives it, and runs each step
 * on the node's thread. Until the state is written, any failure leaves this process serving.
 *
 * Parked locks last for the cluster's session timeout (cluster_session_timeout.h). The new worker
 * must be ready within the first half of that time, so that the fallback has the second. */
#include "mount/handover/mount_handover.h"

#include "mount/fuse/session_handover.h"
#include "mount/handover/cluster_session_timeout.h"
#include "mount/handover/cluster_secret_check.h"
#include "mount/data_loss_report.h"
#include "mount/watchdog.h"

#include "base/async_state_machine.h"
#include "core/lease/key_cache.h"
#include "core/members/members.h"
#include "core/retire/clean_session_end.h"
#include "core/state/state.h"
#include "embed/node_thread.h"
#include "system/oom_score.h"
#include "secret/secrets.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define MS 1000000ull

enum {
    EXIT_FAILED = 32,
    /* Least time allowed for a check or a new worker to start, however short -o timeout is. */
    START_MS_MIN = 10000,
    /* Least session timeout with which a new worker can adopt the locks in time. */
    PATIENCE_MS_MIN = 2000,
    FALLBACK_GRACE_MS = 40000,
    CHECKS_LAST_MS = 2000 /* after a longer wait for the servers, the checks are repeated */
};

enum stage {
    CHECKING,  /* the executables are tried, and HTTP and S3 requests end */
    DRAINING,  /* the session has work in progress */
    QUIESCENT, /* the main thread saves the list of lost files, and tries the secret */
    VERIFIED,  /* the next step writes the state, unless new work has begun meanwhile */
    SAVED,
    FAILED
};

#define TO(stage) (1u << (stage))
static const struct state_rule stages[] = {
    [CHECKING] = {"CHECKING", TO(DRAINING) | TO(FAILED)},
    [DRAINING] = {"DRAINING", TO(DRAINING) | TO(QUIESCENT) | TO(FAILED)},
    [QUIESCENT] = {"QUIESCENT", TO(VERIFIED) | TO(FAILED)},
    [VERIFIED] = {"VERIFIED", TO(SAVED) | TO(DRAINING) | TO(FAILED)},
    [SAVED] = {"SAVED", 0},
    [FAILED] = {"FAILED", 0},
};

struct leaving {
    uint8_t stage;
    struct handover *handover;
    const struct handover_parts *parts;
    /* The state to pass to the next worker; its `launch` is borrowed. */
    struct handover_state state;
    struct patience patience;
    struct toystore_op placeholder;
    uint64_t deadline_ns; /* time by which the drain must be complete */
    uint64_t parked_ns;   /* when the parking of locks began; 0: none is held */
    bool is_returning_leases;
    int file;          /* descriptor of the state file; -1: not written yet */
    char reason[1000]; /* why the handover has failed, or else the work that the drain waits for */
};

static void leaving_move(struct leaving *leaving, enum stage stage)
{
    const struct patience *patience = &leaving->patience;
    state_table_move(stages, ARRAY_COUNT(stages), &leaving->stage, stage);
    assert((leaving->file >= 0) == (stage == SAVED)); /* H3 */
    if (leaving->parked_ns != 0 && stage != FAILED)
        assert(patience->unknown[0] == '\0' && patience->ms >= PATIENCE_MS_MIN); /* H5 */
}

static uint64_t start_ms(const struct leaving *leaving)
{
    return max_u64(leaving->parts->options->timeout_s * 1000ull, START_MS_MIN);
}

/* ---- on the node's thread ---- */

static void describe_member(void *arg)
{
    struct leaving *leaving = arg;
    struct handover_member *own = &leaving->state.member;
    struct toystore *node = leaving->parts->node;
    const struct core *core = driver_core(node->driver);
    own->id = core->id;
    own->incarnation = core->self.incarnation;
    memcpy(own->session.session, core->session.bytes, sizeof own->session.session);
    own->cluster = slice_of(core->self.cluster, sizeof core->self.cluster);
    own->is_clean = clean_end_is_proven(core);
    own->protocol = core->protocol.speaks;
    own->rpc_port = toystore_rpc_port(node);
    own->gossip_port = toystore_gossip_port(node);
    while (own->seed_count > 0)
        free(own->seeds[--own->seed_count]);
    for (size_t i = 0; i < members_count(core) && own->seed_count < TOYSTORE_SEEDS_MAX; i++) {
        const struct member *member = members_at(core, i);
        const struct address *at = &member->gossip;
        char seed[HOST_SIZE_MAX + 16];
        if (!member->storing || member->id == core->id || !members_alive(core, member->id))
            continue;
        snprintf(seed, sizeof seed, strchr(at->host, ':') ? "[%s]:%u" : "%s:%u", at->host,
                 at->port);
        own->seeds[own->seed_count++] = base_string(slice_str(seed));
    }
}

/* Starts parking the locks. Returns false if the cluster might release them too early. */
static bool park_locks(struct leaving *leaving)
{
    const struct patience *patience = &leaving->patience;
    if (!session_park_locks(leaving->parts->session, leaving->placeholder))
        return true;
    leaving->parked_ns = toystore_now_ns();
    leaving->deadline_ns =
        min_u64(leaving->deadline_ns, leaving->parked_ns + patience->ms / 4 * MS);
    if (patience->unknown[0] != '\0')
        snprintf(leaving->reason, sizeof leaving->reason,
                 "files are locked, and %s does not say how long it would keep the locks; %s",
                 patience->unknown,
                 patience->has_answered
                     ? "see toystore status, and upgrade the storage nodes first"
                     : "it does not answer, so ask again once toystore status shows it as back or "
                       "as down");
    else if (patience->ms < PATIENCE_MS_MIN)
        snprintf(leaving->reason, sizeof leaving->reason,
                 "files are locked, and the cluster would keep the locks for only %u ms; raise "
                 "--probe-interval",
                 (unsigned)patience->ms);
    else
        return true;
    return false;
}

static bool write_state(struct leaving *leaving)
{
    describe_member(leaving);
    leaving->file = session_write_state(leaving->parts->session, &leaving->state);
    if (leaving->file < 0)
        snprintf(leaving->reason, sizeof leaving->reason, "cannot write the mount's state: %s",
                 strerror(-leaving->file));
    return leaving->file >= 0;
}

static void step(void *arg)
{
    struct leaving *leaving = arg;
    const char *text = NULL;
    enum drain_result result = session_drain_step(leaving->parts->session, &text);
    if (text)
        snprintf(leaving->reason, sizeof leaving->reason, "%s", text);
    if (result == DRAIN_WANTS_PARK)
        leaving_move(leaving, park_locks(leaving) ? DRAINING : FAILED);
    else if (result != DRAIN_AT_REST)
        leaving_move(leaving, result == DRAIN_WAITS ? DRAINING : FAILED);
    else if (leaving->stage == VERIFIED)
        leaving_move(leaving, write_state(leaving) ? SAVED : FAILED);
    else
        leaving_move(leaving, QUIESCENT);
}

static void refuse(void *arg)
{
    const struct leaving *leaving = arg;
    char line[1100];
    snprintf(line, sizeof line, "the handover has failed, and this version goes on serving: %s",
             leaving->reason);
    node_log(leaving->parts->node, LOG_WARNING, line);
    session_refuse_handover(leaving->parts->session, leaving->reason);
}

static void start_lease_return(void *arg)
{
    struct leaving *leaving = arg;
    key_cache_return_leases(driver_core(leaving->parts->node->driver));
    leaving->is_returning_leases = true;
}

static void check_lease_return(void *arg)
{
    struct leaving *leaving = arg;
    leaving->is_returning_leases =
        key_cache_is_returning(driver_core(leaving->parts->node->driver));
}

/* ---- on the main thread ---- */

static bool fail(struct leaving *leaving, const char *reason)
{
    snprintf(leaving->reason, sizeof leaving->reason, "%s", reason);
    return false;
}

/* Runs an executable as ROLE_CHECK on the state file `state`. `fd` is the open executable, or -1
 * for the installed one. Returns false, with the cause in `reason`, if the check fails. */
static bool passes_check(const struct leaving *leaving, int fd, int state, char *reason,
                         size_t reason_size)
{
    static char argument[] = HANDOVER_CHECK_ARGUMENT;
    struct program program = {leaving->state.launch.executable, fd, leaving->handover->argv};
    struct candidate candidate;
    char **end = program.argv;
    while (*end != NULL)
        end++;
    *end = argument;
    bool passes = candidate_start(&candidate, &program, ROLE_CHECK, state,
                                  toystore_now_ns() + start_ms(leaving) * MS, reason, reason_size);
    *end = NULL;
    if (passes)
        candidate_kill(&candidate);
    return passes;
}

static bool is_same_file(const char *path, int fd)
{
    struct stat named, opened;
    return stat(path, &named) == 0 && fstat(fd, &opened) == 0 && named.st_dev == opened.st_dev &&
           named.st_ino == opened.st_ino;
}

/* Checks the new executable with a state that has no session. Also checks this process's own, which
 * the supervisor and the fallback run: an upgrade may have removed a library that it needs. */
static bool check_executables(struct leaving *leaving)
{
    const char *path = leaving->state.launch.executable;
    int own = leaving->handover->executable;
    struct buf bytes = {0};
    char reason[700];
    node_call_on_thread(leaving->parts->node, describe_member, leaving);
    handover_state_encode(&leaving->state, &bytes);
    int file = handover_file_new(buf_slice(&bytes));
    buf_free(&bytes);
    if (file < 0)
        return fail(leaving, strerror(-file));
    bool passes = false;
    if (!passes_check(leaving, -1, file, reason, sizeof reason))
        snprintf(leaving->reason, sizeof leaving->reason, "%.200s %s%s", path, reason,
                 strcmp(reason, "exited with status 1") == 0
                     ? "; if it is of a release without handovers, unmount and mount again"
                     : "");
    else if (!is_same_file(path, own) && !passes_check(leaving, own, file, reason, sizeof reason))
        snprintf(leaving->reason, sizeof leaving->reason,
                 "there would be no fallback, because the old executable %s; reinstall the "
                 "libraries that it needs, or unmount and mount again",
                 reason);
    else
        passes = true;
    close(file);
    return passes;
}

/* Returns false if the default secret file has appeared or vanished since this worker started
 * without --secret-file. The cluster would then refuse both the new worker and the fallback, or a
 * storing mount would lose its authentication. A new file with the line 'open' is accepted. */
static bool check_default_secret(struct leaving *leaving)
{
    bool has_secret = leaving->parts->node->secret_file != NULL;
    struct secrets secrets;
    if (leaving->parts->options->more.secret_file || has_secret == (access(SECRET_FILE, R_OK) == 0))
        return true;
    if (has_secret)
        return fail(leaving, "it has read its secret from " SECRET_FILE
                             ", which is now missing or unreadable; restore that file");
    if (secrets_read(SECRET_FILE, &secrets, leaving->reason, sizeof leaving->reason) != 0)
        return false;
    return secrets.open ||
           fail(leaving, "it has no secret, but the new version would use " SECRET_FILE
                         "; add the line 'open' to that file until all members have the secret");
}

/* Returns true if one of `signals` has come within `ms`. It stays pending. */
static bool is_signalled(const sigset_t *signals, long ms)
{
    int signal = sigtimedwait(signals, NULL, &(struct timespec){.tv_nsec = ms * 1000000});
    return signal > 0 && kill(getpid(), signal) == 0;
}

/* The last checks before the state is written: the list of lost files must outlive this process,
 * and the cluster must accept the secret file, which may have changed since the first checks. */
static bool verify(struct leaving *leaving)
{
    struct toystore *node = leaving->parts->node;
    if (!mount_losses_save(leaving->parts->losses, &leaving->state.member.has_lost))
        return fail(leaving, "the list of files that this mount has lost is neither delivered "
                             "nor stored on this machine; see its log");
    if (node->secret_file == NULL && access(SECRET_FILE, R_OK) != 0)
        return true;
    node_call_on_thread(node, describe_member, leaving);
    return secret_probe(node->secret_file, &leaving->state.member, leaving->reason,
                        sizeof leaving->reason) == SECRET_ACCEPTED;
}

static void fail_on_timeout(struct leaving *leaving)
{
    char reason[400];
    snprintf(reason, sizeof reason, "timed out waiting for %.200s%s; see toystore status",
             leaving->reason,
             toystore_majority(leaving->parts->node)
                 ? ""
                 : ": there is no quorum, because too many storage nodes are down");
    fail(leaving, reason);
    leaving_move(leaving, FAILED);
}

/* Drains the session until the stage is SAVED or FAILED. */
static void drain_and_save(struct leaving *leaving, const sigset_t *signals)
{
    const struct handover_parts *parts = leaving->parts;
    leaving->deadline_ns = toystore_now_ns() + parts->options->timeout_s * 1000ull * MS;
    leaving->state.has_oom_score = oom_score_read("self", &leaving->state.oom_score);
    while (leaving->stage != SAVED && leaving->stage != FAILED) {
        if (is_signalled(signals, leaving->stage == VERIFIED ? 0 : 1) ||
            toystore_stop_reason(parts->node)[0] != '\0') {
            fail(leaving, "the mount is ending");
            leaving_move(leaving, FAILED);
            return;
        }
        node_call_on_thread(parts->node, step, leaving);
        if (leaving->stage == QUIESCENT)
            leaving_move(leaving, verify(leaving) ? VERIFIED : FAILED);
        else if (leaving->stage == DRAINING && toystore_now_ns() > leaving->deadline_ns)
            fail_on_timeout(leaving);
    }
}

/* Returns a client's leases, because it exits without leaving the cluster. They would delay each
 * change of a name that it has cached by up to 2 s, on every mount and in the new worker. */
static void return_leases(struct leaving *leaving)
{
    struct toystore *node = leaving->parts->node;
    toystore_ask_always(node, true);
    node_call_on_thread(node, start_lease_return, leaving);
    while (leaving->is_returning_leases && toystore_stop_reason(node)[0] == '\0') {
        nanosleep(&(struct timespec){.tv_nsec = MS}, NULL);
        node_call_on_thread(node, check_lease_return, leaving);
    }
}

/* Returns the time by which the new worker must be ready. A client without locks is in a hurry too:
 * once the cluster has forgotten it, nothing protects its unlinked files. */
static uint64_t worker_deadline_ns(const struct leaving *leaving)
{
    uint64_t now_ns = toystore_now_ns(), half_ms = leaving->patience.ms / 2;
    uint64_t deadline_ns = now_ns + start_ms(leaving) * MS;
    if (leaving->parked_ns != 0)
        return min_u64(deadline_ns, leaving->parked_ns + half_ms * MS);
    if (leaving->state.launch.data == NULL)
        return min_u64(deadline_ns, now_ns + max_u64(half_ms, START_MS_MIN) * MS);
    return deadline_ns;
}

static void send_state(const struct leaving *leaving, int channel)
{
    const struct handover_parts *parts = leaving->parts;
    struct channel_message message = {
        .fds = {leaving->file, leaving->handover->executable, session_device_fd(parts->session)},
        .fd_count = 3};
    if (leaving->state.has_marker)
        message.fds[message.fd_count++] = parts->marker;
    if (leaving->state.has_namespace)
        message.fds[message.fd_count++] = parts->namespace;
    snprintf(message.text, sizeof message.text, "H%llu %llu %s",
             (unsigned long long)worker_deadline_ns(leaving),
             (unsigned long long)start_ms(leaving) + FALLBACK_GRACE_MS,
             leaving->state.launch.executable);
    assert(leaving->stage == SAVED); /* H1 */
    watchdog_stop();
    if (channel_send(channel, &message) == 0)
        return;
    node_log(parts->node, LOG_ERROR,
             "cannot pass the mount to its supervisor; unmount it and mount it again");
    _exit(EXIT_FAILED);
}

/* Drains the HTTP and S3 servers while the mount still serves, so that no system call waits for a
 * transfer. Does nothing without a quorum, because the handover will fail. After a long drain,
 * repeats the checks and returns their result. */
static bool drain_servers(struct leaving *leaving)
{
    uint64_t began_ns = toystore_now_ns();
    if (!toystore_majority(leaving->parts->node))
        return true;
    struct orderly_stop *servers = leaving->parts->servers;
    servers->ending = NODE_HANDS_OVER;
    orderly_stop_run(servers);
    servers->ending = NODE_STOPS;
    return toystore_now_ns() - began_ns < CHECKS_LAST_MS * MS ||
           (check_default_secret(leaving) && check_executables(leaving));
}

static bool prepare(struct leaving *leaving, int ends[2])
{
    struct handover *handover = leaving->handover;
    uint8_t *session = leaving->placeholder.session;
    if (handover->obstacle)
        return fail(leaving, handover->obstacle);
    if (getentropy(session, sizeof leaving->placeholder.session) != 0 ||
        (handover->role == ROLE_FIRST &&
         socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0))
        return fail(leaving, strerror(errno));
    if (!check_default_secret(leaving) || !check_executables(leaving) || !drain_servers(leaving))
        return false;
    leaving->patience =
        patience_ask(leaving->parts->node, leaving->parts->options->config.probe_interval_ms);
    return true;
}

bool handover_leave(struct handover *handover, const struct handover_parts *parts,
                    const sigset_t *signals)
{
    int ends[2] = {-1, -1}; /* of the first process's channel to its later self */
    struct leaving leaving = {.handover = handover,
                              .parts = parts,
                              .state = {.launch = handover->state.launch,
                                        .has_marker = parts->marker >= 0,
                                        .has_namespace = parts->namespace >= 0},
                              .file = -1};
    assert(!handover_is_pending(handover));
    leaving_move(&leaving, prepare(&leaving, ends) ? DRAINING : FAILED);
    drain_and_save(&leaving, signals);
    bool leaves = leaving.stage == SAVED;
    if (leaves && leaving.state.launch.data == NULL) {
        return_leases(&leaving);
        node_leftovers_save(parts->node); /* a storage node does that when it is freed */
    }
    if (!leaves &&
        !is_signalled(signals, 0)) /* a stop must not give the transfers their time again */
        orderly_stop_undo(parts->servers);
    if (leaves)
        send_state(&leaving, handover->role == ROLE_FIRST ? ends[0] : handover->channel);
    else if (toystore_stop_reason(parts->node)[0] == '\0')
        node_call_on_thread(parts->node, refuse, &leaving);
    if (ends[0] >= 0)
        close(ends[0]);
    if (ends[1] >= 0 && leaves)
        handover->channel = ends[1];
    else if (ends[1] >= 0)
        close(ends[1]);
    leaving.state.launch = (struct handover_launch){0};
    handover_state_free(&leaving.state);
    return leaves;
}

[[noreturn]] void handover_exit(const struct handover *handover)
{
    if (handover->role != ROLE_FIRST)
        _exit(0);
    /* The exec ends the threads, frees the memory, and closes the node's sockets. */
    program_become_supervisor(&(struct program){NULL, handover->executable, handover->argv},
                              handover->channel);
    perror("mount.toystore: cannot start the supervisor; unmount and mount again");
    _exit(EXIT_FAILED);
}
