/* Decides whether a snapshot still needs a replaced version; see snapshot_retention.h. */
#include "rules/snapshot_retention.h"

/* Returns the index of the plan's first snapshot time that is not before `at_us`. */
static size_t lower_bound(const struct retention *plan, uint64_t at_us)
{
    size_t low = 0, high = plan->time_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (plan->times[middle] < at_us)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void retention_insert(struct retention *plan, uint64_t at_us, bool complete)
{
    size_t at = lower_bound(plan, at_us);
    if (at < plan->time_count && plan->times[at] == at_us)
        return;
    assert(plan->time_count < RETENTION_TIMES_MAX);
    memmove(&plan->times[at + 1], &plan->times[at], (plan->time_count - at) * sizeof at_us);
    memmove(&plan->incomplete[at + 1], &plan->incomplete[at],
            (plan->time_count - at) * sizeof *plan->incomplete);
    plan->times[at] = at_us;
    plan->incomplete[at] = !complete;
    plan->time_count++;
}

void retention_add(struct retention *plan, uint64_t at_us)
{
    retention_insert(plan, at_us, true);
}

bool retention_is_off(const struct retention *plan)
{
    return plan->known && plan->minute_us == 0 && plan->time_count == 0;
}

static void widen(struct snapshot_span *span, uint64_t first_us, uint64_t last_us)
{
    span->first_us = span->last_us == 0 ? first_us : min_u64(span->first_us, first_us);
    span->last_us = max_u64(span->last_us, last_us);
}

/* Widens the span by the multiples of `step_us` that are after `after_us` and in [from_us, to_us).
 */
static void widen_by_steps(struct snapshot_span *span, uint64_t step_us, uint64_t after_us,
                           uint64_t from_us, uint64_t to_us)
{
    uint64_t open_us = max_u64(from_us, after_us + 1);
    uint64_t last_us = (to_us - 1) / step_us * step_us;
    if (last_us >= open_us)
        widen(span, last_us - (last_us - open_us) / step_us * step_us, last_us);
}

static struct snapshot_span span_of(const struct retention *plan, enum shown_by shown_by,
                                    uint64_t from_us, uint64_t to_us)
{
    struct snapshot_span span = {0};
    size_t first = lower_bound(plan, from_us), end = lower_bound(plan, to_us);
    while (shown_by == SHOWN_BY_COMPLETE && first < end && plan->incomplete[first])
        first++;
    while (shown_by == SHOWN_BY_COMPLETE && first < end && plan->incomplete[end - 1])
        end--;
    if (first < end)
        widen(&span, plan->times[first], plan->times[end - 1]);
    if (plan->minute_us == 0 || to_us - 1 <= plan->closed_us)
        return span;
    widen_by_steps(&span, plan->minute_us, plan->closed_us, from_us, to_us);
    if (plan->horizon_us != 0)
        widen_by_steps(&span, RETENTION_SECOND_US, max_u64(plan->horizon_us, plan->closed_us),
                       from_us, to_us);
    return span;
}

bool retention_needs(const struct retention *plan, uint64_t from_us, uint64_t to_us,
                     struct snapshot_span *ret_span)
{
    return retention_needs_for(plan, SHOWN_BY_ALL, from_us, to_us, ret_span);
}

bool retention_needs_for(const struct retention *plan, enum shown_by shown_by, uint64_t from_us,
                         uint64_t to_us, struct snapshot_span *ret_span)
{
    struct snapshot_span span = {0};
    if (plan->known && from_us < to_us)
        span = span_of(plan, shown_by, from_us, to_us);
    if (ret_span != NULL)
        *ret_span = span;
    return from_us < to_us && (!plan->known || span.last_us != 0);
}

bool retention_forgets(const struct retention *plan, const struct op_id *op,
                       const struct op_id *file, uint64_t to_us)
{
    for (size_t i = 0; i < plan->forgotten_count; i++) {
        const struct forgotten *item = &plan->forgotten[i];
        bool matches = op_id_equal(&item->id, op) ||
                       (item->visible_from_us != 0 && op_id_equal(&item->id, file));
        if (matches && to_us <= item->until_us)
            return true;
    }
    return false;
}

uint64_t retention_visible_from(const struct retention *plan, const struct op_id *file)
{
    uint64_t from_us = 0;
    for (size_t i = 0; i < plan->forgotten_count; i++)
        if (op_id_equal(&plan->forgotten[i].id, file))
            from_us = max_u64(from_us, plan->forgotten[i].visible_from_us);
    return from_us;
}
