/* inotify_for_remote_changes: see mount/notify/inotify_for_remote_changes.h. Connects watch
 * discovery (mount/notify/watch_scan.c), the feed of remote changes (changes/change_feed.h) and the
 * thread that replays them as system calls (mount/notify/remote_change_replay.c). */
#include "mount/notify/inotify_for_remote_changes.h"
#include "mount/fuse/dentry_cache.h"
#include "mount/notify/remote_change_replay.h"
#include "mount/notify/watch_scan.h"
#include "fs/core/changes/changes_during_mount_handover.h"
#include "fs/core/requests/fs.h"
#include "fs/core/store/fs_priv.h"

#include <pthread.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

struct notify {
    struct notify_config config;
    struct change_feed *feed;
    struct replay *replay;
    struct watch_scan *watchers;
    struct watch_list watches;
    bool is_stopped; /* true while a handover has stopped the replay */
    /* `busy` is true while a step is replayed; `ending` once no further step will be. */
    bool busy, ending;
    pthread_mutex_t mutex; /* protects `closed` */
    bool closed;
    bool warned_hidden;
    _Atomic(uint32_t) denied; /* the process for warn_denied() */
};

/* Runs `call` on the node's thread. Nothing is posted once notify_close() has returned. */
static int post(void *arg, void (*call)(void *call_arg), void *call_arg)
{
    struct notify *notify = arg;
    pthread_mutex_lock(&notify->mutex);
    int error = notify->closed ? -ESHUTDOWN : toystore_post(notify->config.node, call, call_arg);
    pthread_mutex_unlock(&notify->mutex);
    return error;
}

static void log_step(struct fs *fs, const struct feed_step *step)
{
    static const char *const words[] = {"created", "written", "attributes", "removed", "renamed"};
    const struct feed_place *from = &step->from, *to = &step->to;
    fs_log(fs, 3, "remote change: %s, for event mask %x: %s/%s %s/%s", words[step->type],
           step->events, from->directory ? from->directory : "", from->name ? from->name : "",
           to->directory ? to->directory : "", to->name ? to->name : "");
}

static void replay_next_step(void *arg)
{
    struct notify *notify = arg;
    struct feed_step step;
    if (notify->busy || notify->ending || notify->is_stopped ||
        !change_feed_take(notify->feed, &step))
        return;
    if (notify->config.debug)
        log_step(notify->config.fs, &step);
    notify->busy = true;
    dentry_cache_revoke_all(notify->config.dentries); /* the step's lookups must reach us */
    replay_start(notify->replay, &step);
}

static void notify_on_step_done(void *arg, int fd)
{
    struct notify *notify = arg;
    eventfd_t count;
    eventfd_read(fd, &count);
    if (notify->config.debug && replay_error(notify->replay) != 0)
        fs_log(notify->config.fs, 3, "cannot replay the remote change for local watchers: %s",
               strerror(replay_error(notify->replay)));
    notify->busy = false;
    change_feed_set_top(notify->feed, replay_top(notify->replay));
    replay_next_step(notify);
}

static void notify_on_change(void *arg, const struct toystore_changed *changed)
{
    struct notify *notify = arg;
    if (!notify->ending)
        change_feed_on_change(notify->feed, changed);
}

/* ---- watches ---- */

struct watch_report {
    struct notify *notify;
    int64_t since_ns;
    size_t count;
    struct feed_watch watches[];
};

static void apply_watches(void *arg)
{
    struct watch_report *report = arg;
    struct notify *notify = report->notify;
    free(notify->watches.watches);
    notify->watches = (struct watch_list){
        base_copy(report->watches, report->count * sizeof *report->watches), report->count};
    if (!notify->ending)
        change_feed_set_watches(notify->feed, report->watches, report->count, report->since_ns);
    free(report);
}

static void scan_on_watches(void *arg, const struct feed_watch *watches, size_t count,
                            int64_t since_ns)
{
    struct notify *notify = arg;
    struct watch_report *report = base_alloc(sizeof *report + count * sizeof *watches);
    *report = (struct watch_report){.notify = notify, .since_ns = since_ns, .count = count};
    if (count > 0)
        memcpy(report->watches, watches, count * sizeof *watches);
    int error;
    while ((error = post(notify, apply_watches, report)) == -EBUSY)
        sched_yield();
    if (error != 0)
        free(report);
}

static void warn_denied(void *arg)
{
    const struct notify *notify = arg;
    fs_log(notify->config.fs, 1,
           "process %u uses this mount, but /proc/%u/fd may not be read, so its inotify watches "
           "miss changes from other machines; %s",
           notify->denied, notify->denied,
           geteuid() == 0 ? "start the mount's container with --cap-add SYS_PTRACE"
                          : "mount as root");
}

static void scan_on_denied(void *arg, uint32_t process)
{
    struct notify *notify = arg;
    notify->denied = process;
    while (post(notify, warn_denied, notify) == -EBUSY)
        sched_yield();
}

void notify_note_request(struct notify *notify, uint32_t thread)
{
    if (notify == NULL || notify->watchers == NULL ||
        watch_scan_note_request(notify->watchers, thread) || notify->warned_hidden)
        return;
    notify->warned_hidden = true;
    fs_log(notify->config.fs, 1,
           "a program uses this mount, but the mount's /proc does not show it, so its inotify "
           "watches miss changes from other machines; start the mount's container with --pid=host "
           "(Kubernetes: hostPID), or mount on the host");
}

bool notify_allow_caching(struct notify *notify, unsigned ms)
{
    return notify == NULL || (!notify->ending && !notify->busy && notify->watches.count == 0 &&
                              notify->watchers && watch_scan_hurry(notify->watchers, ms));
}

struct replay *notify_replay(const struct notify *notify)
{
    return notify->replay;
}

/* ---- setup and teardown ---- */

int notify_new(const struct notify_config *config, struct notify **ret_notify)
{
    struct notify *notify = base_alloc(sizeof *notify);
    notify->config = *config;
    pthread_mutex_init(&notify->mutex, NULL);
    const struct change_feed_config feed = {
        .fs = config->fs, .ready = replay_next_step, .arg = notify};
    const struct replay_config replay = {.mountpoint = config->mountpoint,
                                         .device = config->device,
                                         .namespace = config->namespace,
                                         .is_part = config->is_part};
    struct watch_scan_config watchers = {.device = config->device,
                                         .found = scan_on_watches,
                                         .denied = scan_on_denied,
                                         .arg = notify};
    notify->feed = change_feed_new(&feed);
    change_feed_set_top(notify->feed, config->is_part ? 0 : FS_ROOT);
    notify->busy = config->is_part; /* the replay thread first looks for the top directory */
    if (config->saved.size > 0)
        watchers.resumed_ns =
            change_feed_state(&(struct state_io){.in = config->saved}, notify->feed,
                              &notify->watches.watches, &notify->watches.count);
    int error = replay_new(&replay, &notify->replay);
    if (error == 0)
        error = toystore_watch(config->node, replay_done_fd(notify->replay), notify_on_step_done,
                               notify);
    if (error == 0)
        error = watch_scan_new(&watchers, &notify->watchers);
    if (error < 0) {
        notify_end(notify);
        notify_close(notify);
        notify_free(notify);
        return error;
    }
    toystore_on_change(config->node, notify_on_change, notify);
    if (watchers.resumed_ns != 0)
        change_feed_set_watches(notify->feed, notify->watches.watches, notify->watches.count,
                                watchers.resumed_ns);
    *ret_notify = notify;
    return 0;
}

void notify_end(struct notify *notify)
{
    notify->ending = true;
    if (notify->replay)
        toystore_watch(notify->config.node, replay_done_fd(notify->replay), NULL, NULL);
}

void notify_close(struct notify *notify)
{
    pthread_mutex_lock(&notify->mutex);
    notify->closed = true;
    pthread_mutex_unlock(&notify->mutex);
    if (notify->watchers)
        watch_scan_free(notify->watchers);
    notify->watchers = NULL;
}

void notify_free(struct notify *notify)
{
    if (notify->replay)
        replay_free(notify->replay);
    if (fs_idle(notify->config.fs)) /* otherwise the process exits with requests in flight */
        change_feed_free(notify->feed);
    pthread_mutex_destroy(&notify->mutex);
    free(notify->watches.watches);
    free(notify);
}

/* ---- a handover ---- */

void notify_stop_replay(struct notify *notify)
{
    if (notify)
        notify->is_stopped = true;
}

bool notify_is_replaying(const struct notify *notify)
{
    return notify && notify->busy;
}

void notify_pause(struct notify *notify)
{
    if (notify)
        change_feed_pause(notify->feed);
}

bool notify_has_baselines(const struct notify *notify)
{
    return notify == NULL || change_feed_gap_error(notify->feed) == 0;
}

void notify_resume(struct notify *notify)
{
    if (notify == NULL)
        return;
    notify->is_stopped = false;
    change_feed_resume(notify->feed);
    replay_next_step(notify);
}

void notify_save(struct notify *notify, struct buf *out)
{
    if (notify)
        change_feed_state(&(struct state_io){.out = out}, notify->feed, &notify->watches.watches,
                          &notify->watches.count);
}

bool notify_state_is_valid(struct fs *fs, struct slice saved)
{
    struct state_io io = {.in = saved};
    struct watch_list list = {0};
    struct change_feed *feed = change_feed_new(&(struct change_feed_config){.fs = fs});
    change_feed_state(&io, feed, &list.watches, &list.count);
    change_feed_free(feed);
    free(list.watches);
    return !io.has_failed;
}
