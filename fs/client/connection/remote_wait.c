/* remote_wait: the command line's event loop. It serves the connection and the timers while a
 * command waits, and decides when the node does not answer.
 *
 * The node has a fixed time from its last progress, which is any byte that it sends, or a large
 * piece that it receives. Only the time in which the command waits for the node counts. Timers and
 * other descriptors may interrupt a wait any number of times, and never extend it. */
#include "client/connection/remote_priv.h"

#include "base/clock.h"
#include "client/wait_messages.h"
#include "fs/core/store/fs_types.h"

#include <linux/sockios.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/ioctl.h>

enum {
    /* The default time for an answer. It outlasts the file layer's deadline, at which the node
     * reports the cause. */
    ANSWER_WAIT_MS = FS_TIMEOUT_MS + 5000,
    /* The kernel of a frozen node still accepts small requests for a long time. */
    PROGRESS_BYTES_MIN = 32 << 10,
    UNWIND_STEPS_MAX = 1 << 20,
    IMMEDIATE_TIMERS_MAX = 256 /* timers of 0 ms that fire in one loop iteration */
};

#define MS UINT64_C(1000000)

struct later {
    struct list link;
    uint64_t id, at_ns;
    bool is_immediate; /* true if the timer was set for 0 ms, and so is not a timeout */
    void (*fire)(void *arg);
    void *arg;
};

/* ---- timers ---- */

uint64_t remote_now_ns(void *arg)
{
    const struct remote *remote = arg;
    return clock_ns(CLOCK_MONOTONIC) + remote->skipped_ns;
}

uint64_t remote_after(void *arg, unsigned ms, void (*fire)(void *fire_arg), void *fire_arg)
{
    struct remote *remote = arg;
    struct later *later = base_alloc(sizeof *later);
    later->id = ++remote->timers;
    later->at_ns = remote_now_ns(remote) + (ms * MS);
    later->is_immediate = ms == 0;
    later->fire = fire;
    later->arg = fire_arg;
    list_push_back(&remote->timers_set, &later->link);
    return later->id;
}

void remote_cancel(void *arg, uint64_t timer)
{
    struct remote *remote = arg;
    LIST_EACH(link, &remote->timers_set)
    {
        struct later *later = container_of(link, struct later, link);
        if (later->id == timer) {
            list_remove(link);
            free(later);
        }
    }
}

void remote_free_timers(struct remote *remote)
{
    while (!list_empty(&remote->timers_set))
        free(container_of(list_pop_front(&remote->timers_set), struct later, link));
}

static void timer_run(struct later *later)
{
    struct later due = *later;
    list_remove(&later->link);
    free(later);
    due.fire(due.arg);
}

/* Fires one timer that is due, and returns 0. Otherwise returns the milliseconds until the next. */
static uint64_t fire_timer(struct remote *remote)
{
    uint64_t wait_ms = UINT64_MAX;
    uint64_t now_ns = remote_now_ns(remote);
    LIST_EACH(link, &remote->timers_set)
    {
        struct later *later = container_of(link, struct later, link);
        if (later->at_ns > now_ns) {
            wait_ms = min_u64(wait_ms, ((later->at_ns - now_ns) / MS) + 1);
            continue;
        }
        timer_run(later);
        return 0;
    }
    return wait_ms;
}

static struct later *first_immediate(struct remote *remote)
{
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): timer_run() unlinks a timer before it frees it */
    LIST_ITEMS (struct later, later, &remote->timers_set, link)
        if (later->is_immediate)
            return later;
    return NULL;
}

/* Fires the timers that only defer a callback, so that their requests are sent together. */
static void fire_immediate(struct remote *remote, const bool *finished)
{
    struct later *later = NULL;
    for (unsigned count = 0;
         count < IMMEDIATE_TIMERS_MAX && !*finished && (later = first_immediate(remote)) != NULL;
         count++)
        timer_run(later);
}

/* ---- how long to wait ---- */

static uint64_t give_up_ms; /* 0: never */

void remote_give_up_after(unsigned ms)
{
    give_up_ms = monotonic_ms() + ms;
}

void remote_allow_at_least(unsigned ms)
{
    if (give_up_ms != 0 && remote_left_ms() < ms)
        remote_give_up_after(ms);
}

unsigned remote_left_ms(void)
{
    uint64_t now_ms = monotonic_ms();
    return give_up_ms > now_ms ? (unsigned)(give_up_ms - now_ms) : 0;
}

void remote_be_patient(struct remote *remote, unsigned ms)
{
    remote->patience_ms = ms;
}

/* Returns true if the node's machine has received another large piece of the requests. On a slow
 * link, one request can take longer than the node has for its answer. */
static bool has_delivered_more(struct remote *remote)
{
    int queued = 0;
    if (ioctl(remote->fd, SIOCOUTQ, &queued) != 0)
        return false;
    uint64_t delivered = remote->written_bytes - min_u64((uint64_t)queued, remote->written_bytes);
    if (delivered < remote->delivered_bytes + PROGRESS_BYTES_MIN)
        return false;
    remote->delivered_bytes = delivered;
    return true;
}

/* Counts a wait without a reply. Returns false if the node's time is up. */
static bool note_silence(struct remote *remote, uint64_t waited_ns)
{
    uint64_t patience_ms = remote->patience_ms != 0 ? remote->patience_ms : ANSWER_WAIT_MS;
    uint64_t ticks_before = remote->silent_ns / (WAITING_TICK_MS * MS);
    remote->silent_ns += waited_ns;
    if (remote->silent_ns / (WAITING_TICK_MS * MS) != ticks_before && has_delivered_more(remote))
        remote->silent_ns = 0;
    return remote->silent_ns < patience_ms * MS || remote_lost(remote, "the node does not answer");
}

/* Waits at most `wait_ms` for the connection, which is pollers[0], or for another descriptor, and
 * moves the connection's bytes. Returns false if the connection is lost. */
static bool poll_once(struct remote *remote, struct pollfd *pollers, nfds_t count, uint64_t wait_ms,
                      bool awaits_node, uint64_t *ret_waited_ms)
{
    wait_ms = min_u64(wait_ms, WAITING_TICK_MS);
    pollers[0] = remote_poller(remote);
    uint64_t began_ns = remote_now_ns(remote);
    if (poll(pollers, count, (int)wait_ms) < 0 && errno != EINTR)
        return remote_lost(remote, strerror(errno));
    /* Any further time was not the node's: this process was stopped, or starved. */
    uint64_t waited_ns = min_u64(remote_now_ns(remote) - began_ns, wait_ms * MS);
    *ret_waited_ms = waited_ns / MS;
    if ((pollers[0].revents & POLLIN) != 0)
        remote->silent_ns = 0;
    else if (awaits_node && !note_silence(remote, waited_ns))
        return false;
    return true;
}

/* ---- after the connection is lost ---- */

void remote_unwind_when_lost(struct remote *remote)
{
    remote->unwinds = true;
}

bool remote_unwinds(const struct remote *remote)
{
    return remote->unwinds;
}

/* Fails the requests in flight, and fires the timers early, until *finished. */
static void unwind(struct remote *remote, const bool *finished)
{
    for (unsigned step = 0; step < UNWIND_STEPS_MAX && !*finished; step++) {
        if (remote_fail_oldest(remote))
            continue;
        uint64_t wait_ms = fire_timer(remote);
        if (wait_ms == UINT64_MAX)
            break;
        remote->skipped_ns += wait_ms * MS;
    }
    /* The caller now gives up its operation, so no callback may run any more. */
    remote->unwinds = *finished;
}

/* ---- waiting ---- */

bool remote_poll(struct remote *remote, struct pollfd *others, int wait_ms)
{
    uint64_t waited_ms = 0;
    uint64_t timer_ms = fire_timer(remote);
    struct pollfd all[] = {{0}, others[0], others[1]};
    all[1].revents = all[2].revents = 0;
    bool is_alive = poll_once(remote, all, ARRAY_COUNT(all), min_u64(timer_ms, (uint64_t)wait_ms),
                              !list_empty(&remote->pending), &waited_ms);
    waiting_on_silence(remote->node, 0);
    others[0] = all[1];
    others[1] = all[2];
    return is_alive && remote_on_events(remote, all[0].revents);
}

/* One round of remote_run_with(). Returns false if the connection is lost. */
static bool run_once(struct remote *remote, const bool *finished,
                     const struct remote_source *source)
{
    uint64_t waited_ms = 0;
    uint64_t timer_ms = fire_timer(remote);
    if (timer_ms == 0)
        fire_immediate(remote, finished);
    if (*finished)
        return true;
    bool has_requests = !list_empty(&remote->pending);
    bool awaits_node = has_requests || (source->fd < 0 && timer_ms == UINT64_MAX);
    uint64_t left_ms = give_up_ms != 0 ? remote_left_ms() : UINT64_MAX;
    struct pollfd pollers[] = {{0}, {.fd = source->fd, .events = POLLIN}};
    if (!poll_once(remote, pollers, ARRAY_COUNT(pollers), min_u64(timer_ms, left_ms), awaits_node,
                   &waited_ms))
        return false;
    waiting_on_silence(remote->node, has_requests ? waited_ms : 0);
    if (left_ms == 0 && timer_ms != 0 && pollers[0].revents == 0 && pollers[1].revents == 0)
        return remote_lost(remote, "the node does not answer");
    if (!remote_on_events(remote, pollers[0].revents))
        return false;
    if (source->fd >= 0 && pollers[1].revents != 0)
        source->on_readable(source->arg);
    return true;
}

bool remote_run_with(struct remote *remote, const bool *finished,
                     const struct remote_source *source)
{
    bool is_alive = !remote->unwinds || remote->error[0] == '\0';
    while (is_alive && !*finished)
        is_alive = run_once(remote, finished, source);
    if (!is_alive && remote->unwinds)
        unwind(remote, finished);
    return is_alive;
}

bool remote_run(struct remote *remote, const bool *finished)
{
    return remote_run_with(remote, finished, &(struct remote_source){.fd = -1});
}
