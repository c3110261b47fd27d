/* The time with which a command dates files and versions: this machine's clock, but never earlier
 * than the cluster's.
 *
 * Lifecycle rules count from these dates, so a slow clock would make data expire early. Nodes and
 * mounts record the setbacks of their own clocks (vfs/trusted_expiry_clock.h), which covers a
 * cluster that is slow as a whole. The reply to Hello has the cluster's time from protocol version
 * 7 on, and a cluster with an older node has no lifecycle rules. */
#include "client/connection/remote_priv.h"

#include "base/clock.h"

#define NS_PER_S INT64_C(1000000000)
/* How often the cluster's time is read again. It is well within the range of a recorded clock
 * setback (vfs/trusted_expiry_clock.h), in case the nodes' clocks are corrected. */
#define REFRESH_NS      (10 * NS_PER_S)
#define PROMPT_REPLY_NS NS_PER_S
#define TIME_MAX_US     UINT64_C(9000000000000000) /* the year 2255; sums cannot overflow */

int64_t remote_clock_wall_ns(const struct remote_clock *clock)
{
    int64_t own_ns = (int64_t)clock_ns(CLOCK_REALTIME);
    int64_t cluster_ns = clock->is_known ? clock->boot_ns + (int64_t)clock_ns(CLOCK_BOOTTIME) : 0;
    return own_ns > cluster_ns ? own_ns : cluster_ns;
}

bool remote_clock_is_stale(const struct remote_clock *clock)
{
    return clock->is_known && !clock->is_asking &&
           (int64_t)clock_ns(CLOCK_BOOTTIME) - clock->asked_ns >= REFRESH_NS;
}

void remote_clock_on_request(struct remote_clock *clock)
{
    clock->is_asking = true;
    clock->asked_ns = (int64_t)clock_ns(CLOCK_BOOTTIME);
}

void remote_clock_on_reply(struct remote_clock *clock, const struct frame *frame)
{
    struct hello_clock_reply reply;
    int64_t now_ns = (int64_t)clock_ns(CLOCK_BOOTTIME);
    clock->is_asking = false;
    if (frame->failed || !hello_clock_reply_decode(frame->result, &reply) ||
        reply.cluster_us == 0 || reply.cluster_us > TIME_MAX_US)
        return;
    /* A reply that has waited somewhere shows too early a time, and must not set the clock back. */
    int64_t boot_ns = (int64_t)reply.cluster_us * 1000 - now_ns;
    if (!clock->is_known || boot_ns > clock->boot_ns || now_ns - clock->asked_ns < PROMPT_REPLY_NS)
        clock->boot_ns = boot_ns;
    clock->is_known = true;
}
