/* request_retry: how a check paces its requests, for how long it repeats those that fail, and which
 * error it reports when it gives up (protocol/checks.md#deadlines). */
#include "core/check/check_priv.h"

#include "core/members/members.h"

#include <stdarg.h>
#include <stdio.h>

enum {
    PATIENCE_MAX_MS = 600000, /* less than a command waits for progress */
    PACE_FACTOR = 9, /* an automatic check pauses for so many times the duration of each request */
    PACE_MAX_US = 1000000
};

void check_fail(struct check *check, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    if (check->problem[0] == '\0')
        vsnprintf(check->problem, sizeof check->problem, format, arguments);
    va_end(arguments);
}

void check_fail_at_node(struct core *core, struct check *check, node_id node,
                        enum toystore_status status)
{
    const struct member *member = members_find(core, node);
    const char *name = member != NULL ? member->name : "a storage node";
    if (status == TOYSTORE_IO)
        check_fail(check, "%s cannot read its store; restart it, and it repairs the store", name);
    else if (status == TOYSTORE_TIMEOUT && members_alive(core, node))
        check_fail(check, "%s runs, but did not answer in time; check its load and the network",
                   name);
    else if (status == TOYSTORE_TIMEOUT || status == TOYSTORE_UNAVAILABLE)
        check_fail(check, "%s does not answer; start it, or remove it (toystore remove)", name);
    else
        check_fail(check, "%s did not show its keys: %s; see toystore status", name,
                   toystore_status_meaning(status));
}

/* ---- waiting ---- */

static void wait_on_timer(struct core *core, struct timer *timer)
{
    check_continue(core, check_find(core, timer->handle));
}

void check_wake(struct core *core, struct check *check, uint64_t at_us)
{
    timer_set(core, &check->timer, at_us, wait_on_timer);
}

bool check_may_ask(struct core *core, struct check *check)
{
    if (core->now_us >= check->not_before_us)
        return true;
    check_wake(core, check, check->not_before_us);
    return false;
}

void check_on_progress(const struct core *core, struct check *check)
{
    check->progress++;
    check->progress_us = core->now_us;
}

uint64_t check_patience_us(const struct check *check)
{
    uint64_t worked_us = check->progress_us - check->began_us + check->checkpoint.earlier_work_us;
    return min_u64(worked_us, PATIENCE_MAX_MS * 1000ULL);
}

bool check_may_retry(const struct core *core, const struct check *check, struct check_retry *retry,
                     bool is_likely_brief)
{
    if (retry->failures++ == 0)
        retry->until_us = core->now_us + check_patience_us(check);
    return (is_likely_brief && retry->failures < CHECK_TRIES) ||
           core->now_us + CHECK_RETRY_MS * 1000ULL <= retry->until_us;
}

bool check_retry_later(struct core *core, struct check *check,
                       void (*again)(struct core *core, struct timer *timer))
{
    if (!check_may_retry(core, check, &check->retry, false))
        return false;
    timer_set_after_ms(core, &check->timer, CHECK_RETRY_MS, again);
    return true;
}

void check_on_answer(struct core *core, struct check *check, uint64_t asked_us)
{
    check_on_progress(core, check);
    uint64_t pause_us = min_u64(PACE_FACTOR * (core->now_us - asked_us), PACE_MAX_US);
    if (check->checkpoint.options.is_automatic)
        check->not_before_us = max_u64(check->not_before_us, core->now_us + pause_us);
}
