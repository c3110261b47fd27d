/* session_handover: see session_handover.h, and mount/handover/mount_handover.h for the invariants.
 *
 * A thread of this process that is in the kernel may wait for a lock whose holder waits for a
 * request that we have not read. So requests are read for as long as such a thread is busy, and the
 * work after them is repeated. Lock requests are parked at once, because they cause more such work.
 */
#include "mount/fuse/session_priv.h"

#include "fs/core/handover/mount_handover.h"
#include "mount/fuse/dentry_cache.h"
#include "mount/fuse/process_handover_messages.h"
#include "mount/notify/inotify_for_remote_changes.h"
#include "mount/snapshot_request_routing.h"
#include "mount/watchdog.h"

#include "base/async_state_machine.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

enum stage {
    SERVING,
    REQUESTED, /* requests are served while the main thread runs its checks */
    /* Requests are served while files are published, delegations end, and cached dentries
     * expire. */
    PREPARING,
    FINISHING, /* the device is not polled; requests end or are parked; files are published again */
    PARKING,   /* the held locks move to the placeholder session */
    SAVED,     /* the state is written, and this process must exit */
    RESTORING, /* a new worker reads the state, and waits for the device */
    ADOPTING   /* the new worker has the device, and moves the locks to its own session */
};

#define TO(stage) (1u << (stage))
static const struct state_rule stages[] = {
    [SERVING] = {"SERVING", TO(REQUESTED) | TO(RESTORING)},
    [REQUESTED] = {"REQUESTED", TO(PREPARING) | TO(SERVING)},
    [PREPARING] = {"PREPARING", TO(FINISHING) | TO(SERVING)},
    [FINISHING] = {"FINISHING", TO(PARKING) | TO(SERVING)},
    [PARKING] = {"PARKING", TO(SAVED) | TO(SERVING)},
    [SAVED] = {"SAVED", 0},
    [RESTORING] = {"RESTORING", TO(ADOPTING)},
    [ADOPTING] = {"ADOPTING", TO(SERVING)},
};

static void session_move(struct session *session, enum stage stage)
{
    state_table_move(stages, ARRAY_COUNT(stages), &session->stage, stage); /* H3, H4, H6 */
    session->ops.is_handing_over = stage >= PREPARING && stage <= SAVED;
    assert((session->config.resumed != NULL) == (stage == RESTORING || stage == ADOPTING));
    assert(stage < FINISHING || !session->io.is_watched); /* H1 */
}

static bool is_parking_requests(const struct session *session)
{
    return session->stage == FINISHING || session->stage == PARKING;
}

/* Asserts invariant H2. Call it in the same turn of the loop as the last step of the drain. */
static void assert_quiescent(struct session *session)
{
    assert(ops_have_replied(&session->ops) && device_is_idle(&session->io));
    assert(session->drain.publishing == 0 && !session->drain.needs_publishing);
    assert(fs_handover_unfinished(session->ops.fs) == NULL);
}

int session_device_fd(const struct session *session)
{
    return fuse_session_fd(session->fuse);
}

/* ---- the request for a handover ---- */

static void answer(struct session *session, uint64_t unique, bool has_failed, const char *message)
{
    struct buf reply = {0};
    wire_answer_handover(&reply, unique, has_failed, message);
    if (write(session_device_fd(session), buf_slice(&reply).data, reply.size) < 0)
        session->config.log(session->config.arg, 3, "the request for a handover was abandoned");
    buf_free(&reply);
}

bool session_intercept(struct session *session, struct slice request)
{
    struct session_drain *drain = &session->drain;
    uint64_t unique;
    uint32_t uid;
    assert(session->stage != SAVED); /* H3 */
    if (is_parking_requests(session)) {
        if (wire_may_park(request, buf_slice(&session->ops.parked))) {
            buf_append(&session->ops.parked, request.data, request.size);
            return true;
        }
        drain->needs_publishing = drain->needs_baselines = true;
        fs_handover_hold_deletions(session->ops.fs, false);
    }
    if (!wire_asks_for_handover(request, &unique, &uid))
        return false;
    if (uid != 0 && uid != getuid()) {
        answer(session, unique, true, "only root and the mount's owner may ask for a handover");
    } else if (session->ending) {
        answer(session, unique, true, "the mount is ending");
    } else if (session->stage != SERVING) {
        answer(session, unique, true, "another handover is in progress; try again after it");
    } else {
        drain->asker = unique;
        session_move(session, REQUESTED);
        session->config.asked(session->config.arg);
    }
    return true;
}

void session_unpark(struct session *session)
{
    if (session->ops.is_handing_over || session->unmounted)
        return;
    struct buf parked = session->ops.parked;
    struct slice rest = buf_slice(&parked), request;
    session->ops.parked = (struct buf){0};
    while ((request = wire_next_request(&rest)).size > 0)
        session_replay(session, request);
    buf_free(&parked);
}

/* ---- the drain ---- */

static void drain_on_published(void *arg, const char *failure)
{
    struct session *session = arg;
    struct session_drain *drain = &session->drain;
    assert(drain->publishing > 0);
    drain->publishing--;
    if (failure && session->ops.is_handing_over && drain->failure[0] == '\0')
        snprintf(drain->failure, sizeof drain->failure, "%s", failure);
}

static void drain_publish(struct session *session)
{
    session->drain.needs_publishing = false;
    session->drain.publishing++;
    fs_handover_publish(session->ops.fs, drain_on_published, session);
}

static void drain_begin(struct session *session)
{
    session_move(session, PREPARING);
    notify_stop_replay(session->ops.notify);
    fs_handover_begin(session->ops.fs);
    drain_publish(session);
}

/* Returns true if an invalidation or inotify thread may be in a system call on this mount. */
static bool has_busy_thread(struct session *session)
{
    for (int i = 0; i < QUEUE_COUNT; i++)
        if (invalidate_busy(session->queues[i]))
            return true;
    return notify_is_replaying(session->ops.notify);
}

/* Starts the drain's next work. Returns a description of the pending work, for a timeout's message,
 * or NULL if the session is quiescent. */
static const char *drain_advance(struct session *session)
{
    struct session_drain *drain = &session->drain;
    struct ops *ops = &session->ops;
    if (session->stage == PREPARING) {
        if (drain->publishing > 0)
            return fs_handover_describe_publishing(ops->fs);
        if (!dentry_cache_is_empty(ops->dentries))
            return "the expiry of cached directory entries";
        drain->needs_publishing = drain->needs_baselines = true;
        device_watch(&session->io, false);
        session_move(session, FINISHING);
    }
    assert(is_parking_requests(session));
    ops_park_lock_waits(ops);
    drain->busy_steps = has_busy_thread(session) ? drain->busy_steps + 1 : 0;
    if (drain->busy_steps > 1)
        device_read_requests(&session->io);
    if (drain->busy_steps > 0)
        return "the writeback of the kernel's cache";
    if (!ops_have_replied(ops) || !device_is_idle(&session->io) ||
        (session->boundary && !boundary_is_idle(session->boundary)))
        return "the system calls in progress";
    if (drain->needs_publishing && drain->publishing == 0)
        drain_publish(session);
    if (drain->publishing > 0)
        return fs_handover_describe_publishing(ops->fs);
    fs_handover_hold_deletions(ops->fs, true);
    if (drain->needs_baselines)
        notify_pause(ops->notify);
    drain->needs_baselines = false;
    return snapshot_fs_is_idle(ops->snapshots) ? fs_handover_unfinished(ops->fs)
                                               : "the reads of snapshots";
}

enum drain_result session_drain_step(struct session *session, const char **ret_text)
{
    struct session_drain *drain = &session->drain;
    *ret_text = session->ending ? "the mount is ending" : drain->failure;
    if (**ret_text != '\0')
        return DRAIN_FAILS;
    if (session->stage == REQUESTED)
        drain_begin(session);
    if ((*ret_text = drain_advance(session)) != NULL)
        return DRAIN_WAITS;
    *ret_text = notify_has_baselines(session->ops.notify)
                    ? fs_handover_obstacle(session->ops.fs)
                    : "cannot list the directories that programs watch; see toystore status";
    if (*ret_text != NULL)
        return DRAIN_FAILS;
    return session->stage == PARKING ? DRAIN_AT_REST : DRAIN_WANTS_PARK;
}

bool session_park_locks(struct session *session, struct toystore_op placeholder)
{
    assert_quiescent(session);
    session_move(session, PARKING);
    return fs_handover_park_locks(session->ops.fs, placeholder);
}

void session_refuse_handover(struct session *session, const char *reason)
{
    struct session_drain drain = session->drain;
    bool has_stopped_polling = is_parking_requests(session);
    session->drain = (struct session_drain){.publishing = drain.publishing};
    session_move(session, SERVING);
    fs_handover_resume(session->ops.fs);
    notify_resume(session->ops.notify);
    if (session->unmounted)
        return;
    if (has_stopped_polling)
        device_watch(&session->io, true);
    session_unpark(session);
    answer(session, drain.asker, true, reason);
}

/* ---- the state ---- */

static struct slice numbers_of(const struct ino32 *numbers)
{
    return slice_of(numbers->large, numbers->count * sizeof *numbers->large);
}

int session_write_state(struct session *session, struct handover_state *state)
{
    struct ops *ops = &session->ops;
    struct buf files = {0}, views = {0}, watches = {0}, whole = {0};
    assert_quiescent(session);
    fs_handover_state(&(struct state_io){.out = &files}, ops->fs);
    snapshot_fs_state(&(struct state_io){.out = &views}, ops->snapshots);
    notify_save(ops->notify, &watches);
    state->session = (struct handover_session){.init_request = buf_slice(&session->init_request),
                                               .init_reply = buf_slice(&session->init_reply),
                                               .generation = ops->generation,
                                               .device = session->device,
                                               .asker = session->drain.asker,
                                               .parked = buf_slice(&ops->parked),
                                               .inode_numbers = numbers_of(&ops->inodes),
                                               .offsets = numbers_of(&ops->offsets),
                                               .files = buf_slice(&files),
                                               .views = buf_slice(&views),
                                               .watches = buf_slice(&watches),
                                               .top = session->top};
    handover_state_encode(state, &whole);
    /* The size of a group has 32 bits. */
    int file = whole.size <= UINT32_MAX ? handover_file_new(buf_slice(&whole)) : -EFBIG;
    state->session = (struct handover_session){0};
    buf_free(&files);
    buf_free(&views);
    buf_free(&watches);
    buf_free(&whole);
    if (file < 0)
        return file;
    session_move(session, SAVED);
    fs_handover_release_leftovers(ops->fs);
    /* A thread that entered the kernel now could keep this process from exiting. */
    for (int i = 0; i < QUEUE_COUNT; i++)
        invalidate_close(session->queues[i]);
    return file;
}

static void restore_numbers(struct ino32 *numbers, struct slice array)
{
    for (size_t at = 0; at < array.size; at += sizeof(uint64_t)) {
        uint64_t large;
        memcpy(&large, array.data + at, sizeof large);
        ino32_small(numbers, large);
    }
}

bool session_read_state(struct session *session)
{
    const struct handover_session *state = session->config.resumed;
    struct ops *ops = &session->ops;
    struct state_io files = {.in = state->files}, views = {.in = state->views};
    session_move(session, RESTORING);
    ops->generation = state->generation;
    session->device = state->device;
    session->top = state->top;
    session->drain.asker = state->asker;
    restore_numbers(&ops->inodes, state->inode_numbers);
    restore_numbers(&ops->offsets, state->offsets);
    buf_append(&session->init_reply, state->init_reply.data, state->init_reply.size);
    session_replay(session, state->init_request); /* its reply goes to /dev/null */
    fs_handover_state(&files, ops->fs);
    if (!files.has_failed)
        snapshot_fs_state(&views, ops->snapshots);
    return session->init_answered && !files.has_failed && !views.has_failed &&
           notify_state_is_valid(ops->fs, state->watches);
}

void session_take_device(struct session *session, int device, int namespace)
{
    assert(!session->has_device); /* H4 */
    session_move(session, ADOPTING);
    int result = dup3(device, session_device_fd(session), O_CLOEXEC);
    assert(result >= 0); /* both are open */
    close(device);
    session->has_device = true;
    session->config.namespace = namespace;
    watchdog_set_device(session->device);
    fs_handover_resume(session->ops.fs);
}

bool session_is_adopting_locks(const struct session *session)
{
    return fs_handover_is_adopting_locks(session->ops.fs);
}

void session_finish_handover(struct session *session, bool has_failed, const char *message)
{
    struct slice parked = session->config.resumed->parked;
    uint64_t asker = session->drain.asker;
    session->config.resumed = NULL;
    session_move(session, SERVING);
    fs_handover_release_unused(session->ops.fs);
    buf_append(&session->ops.parked, parked.data, parked.size);
    session_unpark(session);
    answer(session, asker, has_failed, message);
}
