/* snapshot_sealing_rpc: METHOD_SEAL, by which one node asks all storage nodes to confirm or fence a
 * snapshot time (protocol/snapshot-sealing.md#sealing). This file serves the request, sends it, and
 * evaluates the replies. */
#include "core/history/cluster_snapshots_priv.h"
#include "core/members/members.h"
#include "core/replica/hint.h"
#include "core/swim/swim.h"
#include "core/view/view.h"

#include <stdlib.h>

enum {
    CONFIRMED_S = 60, /* a time that is not fenced by then was given up */
    CONFIRM_TIMEOUT_MS = 2000,
    ADMISSION_WAIT_MS = 1000,
    ADMISSION_POLL_MS = 20,
    FENCE_TIMEOUT_MS = 10000, /* includes a sync */
    REFRESH_TIMEOUT_MS = 3000
};

/* ---- at a storage node ---- */

/* `minute_us` is the minute that is being sealed, or 0. */
static void reply(struct core *core, const struct rpc_origin *origin, enum toystore_status status,
                  uint64_t minute_us)
{
    const struct purge *purge = &core->history->purge;
    RPC_REPLY(core, origin, seal_reply,
              {.status = status,
               .clock_us = core->snapshot_clock.marks.clock_us,
               .wall_us = core->wall_us > 0 ? (uint64_t)core->wall_us : 0,
               .layout = view_newest(core)->number,
               .undelivered = hints_sloppy_undelivered(core) ||
                              (minute_us != 0 && settler_spans(core, minute_us)),
               .purged_serial = purge->done_serial,
               .remains = slice_str(purge->remains)});
}

static void reply_later(struct core *core, uint64_t handle, enum toystore_status status)
{
    struct history_call *call = history_call_find(core, handle);
    reply(core, &call->origin, status, call->at_us);
    history_call_free(core, call);
}

static struct confirmed_time *find_confirmed(struct settings_cache *cache, uint64_t at_us)
{
    for (size_t i = 0; i < cache->confirmed_count; i++)
        if (cache->confirmed[i].at_us == at_us)
            return &cache->confirmed[i];
    return NULL;
}

/* Confirms `at_us` as a snapshot time: this node starts to keep versions for it. Returns TOO_LATE
 * if the time is confirmed already, if too many are, or if this node's snapshot clock has reached
 * it, since a version replaced with a later stamp may be gone. */
static enum toystore_status confirm(struct core *core, uint64_t at_us)
{
    struct settings_cache *cache = &core->history->cache;
    if (core->snapshot_clock.marks.clock_us >= at_us || find_confirmed(cache, at_us) != NULL)
        return TOYSTORE_TOO_LATE;
    if (cache->confirmed_count == RETENTION_CONFIRMED_MAX)
        return TOYSTORE_TOO_LATE;
    cache->confirmed[cache->confirmed_count++] = (struct confirmed_time){
        .at_us = at_us, .expires_us = core->now_us + CONFIRMED_S * SECOND_US};
    settings_plan(core);
    return TOYSTORE_OK;
}

static void cancel(struct core *core, uint64_t at_us)
{
    struct settings_cache *cache = &core->history->cache;
    struct confirmed_time *confirmed = find_confirmed(cache, at_us);
    if (confirmed == NULL || confirmed->fenced_at != 0)
        return;
    *confirmed = cache->confirmed[--cache->confirmed_count];
    settings_plan(core);
}

static void fence_on_synced(struct core *core, const struct core_event *event, struct resume resume)
{
    reply_later(core, resume.handle,
                event->status == 0 ? (enum toystore_status)resume.index : TOYSTORE_IO);
}

/* Raises this node's snapshot fence to `at_us`, stores the fence durably, and then replies. The
 * status is NOT_FOUND if the node has not kept versions for the time without a break: it has
 * restarted since it confirmed an instant snapshot. */
static void fence(struct core *core, struct history_call *call, enum seal_step step, uint64_t at_us)
{
    struct settings_cache *cache = &core->history->cache;
    struct confirmed_time *confirmed = find_confirmed(cache, at_us);
    struct batch batch = {0};
    if (confirmed != NULL)
        confirmed->fenced_at = max_u64(cache->reads, 1);
    bool kept = step == SEAL_FENCE_MINUTE || confirmed != NULL;
    snapshot_clock_observe(core, (struct snapshot_marks){.fence_us = at_us});
    snapshot_clock_save(core, &batch);
    disk_commit(core, &batch, true,
                resume_to(fence_on_synced, call->handle, kept ? TOYSTORE_OK : TOYSTORE_NOT_FOUND));
}

/* A snapshot must show the sloppy puts that have reached this replica. Their admission gives them a
 * stamp of the present, so the snapshot needs another time afterwards. */
static void await_admissions(struct core *core, struct timer *timer)
{
    if (settler_hurry(core) && core->now_us < history_call_find(core, timer->handle)->wait_until_us)
        timer_set_after_ms(core, timer, ADMISSION_POLL_MS, await_admissions);
    else
        reply_later(core, timer->handle, TOYSTORE_TOO_LATE);
}

void history_handle_seal(struct core *core, const struct rpc_request *request)
{
    struct seal_request in;
    if (!seal_request_decode(request->params, &in) || in.step > SEAL_REFRESH) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Seal");
        return;
    }
    if (view_newest(core) == NULL ||
        (in.step != SEAL_REFRESH && core->protocol.lets_in < PROTOCOL_SEALS)) {
        rpc_fail(core, &request->origin, TOYSTORE_UNAVAILABLE, "not ready for snapshots");
        return;
    }
    if (in.step == SEAL_CANCEL || (in.step == SEAL_CONFIRM && !settler_hurry(core))) {
        if (in.step == SEAL_CANCEL)
            cancel(core, in.at_us);
        reply(core, &request->origin,
              in.step == SEAL_CONFIRM ? confirm(core, in.at_us) : TOYSTORE_OK, 0);
        return;
    }
    struct history_call *call = history_call_accept(core, request);
    if (call == NULL)
        return;
    call->at_us = in.step == SEAL_FENCE_MINUTE ? in.at_us : 0;
    call->timer.handle = call->handle;
    call->wait_until_us = core->now_us + ADMISSION_WAIT_MS * 1000ULL;
    if (in.step == SEAL_CONFIRM)
        await_admissions(core, &call->timer);
    else if (in.step == SEAL_REFRESH)
        settings_refresh(core, reply_later, call->handle);
    else
        fence(core, call, (enum seal_step)in.step, in.at_us);
}

/* ---- at the node that asks ---- */

static void ignore_replies(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                           size_t count)
{
    (void)core, (void)handle, (void)answers, (void)count;
}

node_id *seal_members(struct core *core, bool reachable, size_t *ret_count)
{
    const struct layout *oldest = view_oldest(core), *newest = view_newest(core);
    node_id *ids = base_alloc((oldest->member_count + newest->member_count + 1) * sizeof *ids);
    size_t count = 0;
    for (size_t i = 0; i < newest->member_count; i++)
        if (!gone_is(core, newest->members[i].id))
            ids[count++] = newest->members[i].id;
    for (size_t i = 0; i < oldest->member_count; i++)
        if (!layout_find(newest, oldest->members[i].id) && !gone_is(core, oldest->members[i].id))
            ids[count++] = oldest->members[i].id;
    if (count == 0)
        ids[count++] = newest->members[0].id;
    for (size_t i = count; reachable && i-- > 0 && count > 1;)
        if (!rpc_reachable(core, ids[i]))
            ids[i] = ids[--count];
    *ret_count = count;
    return ids;
}

void seal_send(struct core *core, enum seal_step step, uint64_t at_us, members_done_fn *done,
               uint64_t handle)
{
    size_t count;
    /* A minute needs no reply from a node that is silent, and must not wait for one. */
    node_id *ids = seal_members(core, step == SEAL_FENCE_MINUTE, &count);
    unsigned timeout_ms = step == SEAL_REFRESH                          ? REFRESH_TIMEOUT_MS
                          : step == SEAL_CONFIRM || step == SEAL_CANCEL ? CONFIRM_TIMEOUT_MS
                                                                        : FENCE_TIMEOUT_MS;
    members_call(core, ids, count, METHOD_SEAL,
                 RPC_PARAMS(seal_request, {.step = step, .at_us = at_us}), timeout_ms,
                 done != NULL ? done : ignore_replies, handle);
    free(ids);
}

void seal_round(struct core *core, enum seal_step step, uint64_t at_us, members_done_fn *done,
                uint64_t handle)
{
    if ((step == SEAL_FENCE_INSTANT || step == SEAL_FENCE_MINUTE) && !audit_covers(core, at_us))
        audit_round(core, step, at_us, done, handle);
    else
        seal_send(core, step, at_us, done, handle);
}

bool seal_blocks_every_quorum(const struct core *core, const node_id *nodes, size_t count)
{
    for (uint32_t partition = 0; partition < view_ring_size(core); partition++) {
        struct electorate electorate;
        view_electorate(core, partition, 0, 0, &electorate);
        uint32_t others = 0;
        for (unsigned i = 0; i < electorate.member_count; i++) {
            size_t at = 0;
            while (at < count && nodes[at] != electorate.members[i])
                at++;
            others |= at == count && !gone_is(core, electorate.members[i]) ? 1u << i : 0;
        }
        for (unsigned i = 0; i < electorate.layout_count; i++)
            if ((unsigned)__builtin_popcount(others & electorate.layouts[i].mask) >=
                max_size(electorate.layouts[i].q, 1))
                return false;
    }
    return true;
}

/* Records the wall clocks that the nodes report in their Seal replies, so that a snapshot is named
 * by a current cluster time. A node that has just started knows only its own clock. To one that was
 * paused, the other clocks seem slow, because their gossip has waited. */
static void learn_clocks(struct core *core, const struct rpc_answer *answers, size_t count)
{
    struct seal_reply in;
    for (size_t i = 0; i < count; i++)
        if (answers[i].status == TOYSTORE_OK && seal_reply_decode(answers[i].result, &in))
            swim_clock_reported(core, answers[i].from, in.wall_us);
}

/* Returns a storage node that has not been asked, because it cannot be reached. */
static struct obstacle find_unreachable(struct core *core)
{
    struct obstacle found = {0};
    size_t count;
    node_id *ids = seal_members(core, false, &count);
    for (size_t i = 0; i < count; i++)
        if (!rpc_reachable(core, ids[i]))
            obstacle_prefer(&found, obstacle_of_status(core, ids[i], TOYSTORE_UNAVAILABLE));
    free(ids);
    return found;
}

struct seal_outcome seal_evaluate(struct core *core, const struct rpc_answer *answers, size_t count)
{
    learn_clocks(core, answers, count);
    struct seal_outcome outcome = {.asked = count};
    node_id *done = base_alloc(count * sizeof *done);
    node_id undelivered = 0, newer = 0;
    for (size_t i = 0; i < count; i++) {
        struct seal_reply in;
        node_id from = answers[i].from;
        if (answers[i].status != TOYSTORE_OK || !seal_reply_decode(answers[i].result, &in)) {
            obstacle_prefer(&outcome.absent, obstacle_of_status(core, from, answers[i].status));
            continue;
        }
        if (in.status == TOYSTORE_OK)
            done[outcome.done++] = from;
        else if (in.status == TOYSTORE_TOO_LATE)
            outcome.too_late++;
        else if (in.status == TOYSTORE_NOT_FOUND)
            obstacle_prefer(&outcome.absent, (struct obstacle){CAUSE_RETURNED, from});
        else
            obstacle_prefer(&outcome.absent,
                            obstacle_of_status(core, from, (enum toystore_status)in.status));
        if (in.wall_us > core_cluster_us(core) + HYBRID_AHEAD_US_MAX)
            outcome.clock_ahead = from;
        snapshot_clock_observe(core, (struct snapshot_marks){.clock_us = in.clock_us});
        outcome.layout = (uint32_t)max_u64(outcome.layout, in.layout);
        undelivered = in.undelivered ? from : undelivered;
        newer = in.layout > view_newest(core)->number ? from : newer;
    }
    outcome.highest_us = core->snapshot_clock.marks.clock_us;
    if (!seal_blocks_every_quorum(core, done, outcome.done))
        outcome.unfenced = outcome.absent.member != 0 ? outcome.absent : find_unreachable(core);
    else if (undelivered != 0)
        outcome.unfenced = (struct obstacle){CAUSE_SLOPPY, undelivered};
    else if (newer != 0)
        outcome.unfenced = (struct obstacle){CAUSE_LAYOUT, newer};
    else
        outcome.fenced = true;
    free(done);
    return outcome;
}

const char *seal_member_name(const struct core *core, node_id id)
{
    const struct member *member = members_find(core, id);
    return member != NULL ? member->name : "a storage node that was never seen";
}
