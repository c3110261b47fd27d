/* quorum_change: see quorum_change.h. A change takes rounds, in each of which this member exchanges
 * its revision (core/members/quorum_setting.h) with all members that it reaches.
 *
 * 1. Once a majority of each live layout has answered, this member knows the revision of every
 *    change that has succeeded. It takes a higher one.
 * 2. Further rounds spread that revision, until the members that answer have stored it.
 *
 * The other members learn it by gossip, also if this member dies after step 1. */
#include "core/move/quorum_change.h"

#include "core/members/members.h"
#include "core/members/quorum_setting.h"
#include "core/move/move_priv.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    ROUND_TIMEOUT_MS = 2000,
    ROUND_PAUSE_MS = 50,
    PATIENCE_MS = 5000, /* for a majority in step 1, and for more than a majority in step 2 */
    SPREAD_DEADLINE_MS = 25000
};

struct quorum_change {
    bool is_strict;
    /* Revision of the setting to spread; 0 while the current one is being read. */
    uint64_t revision;
    uint64_t step_began_us;
    struct timer pause;
    quorum_change_done_fn *done;
    uint64_t done_handle;
};

/* The members that have kept a change's revision, or a higher one. */
struct confirmations {
    node_id *ids;
    size_t count;
    size_t answered; /* number of members that have answered at all */
};

void quorum_changes_init(struct pool *changes)
{
    pool_init(changes, sizeof(struct quorum_change), CHANGES_MAX);
}

static bool has_confirmed(const struct confirmations *confirmations, node_id id)
{
    for (size_t i = 0; i < confirmations->count; i++)
        if (confirmations->ids[i] == id)
            return true;
    return false;
}

static bool is_majority(const struct layout *layout, const struct confirmations *confirmations)
{
    size_t voters = 0, votes = 0;
    for (size_t i = 0; i < layout->member_count; i++) {
        const struct layout_member *member = &layout->members[i];
        if (member->gone || layout_is_standby(layout, member))
            continue;
        voters++;
        votes += has_confirmed(confirmations, member->id);
    }
    return voters == 0 || 2 * votes > voters;
}

/* Counts the members that may run, or return, without the setting. */
static size_t count_unconfirmed(const struct core *core, const struct confirmations *confirmations)
{
    size_t count = 0;
    for (size_t i = 0; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        bool has_ended =
            member->state == TOYSTORE_LEFT && layout_find(view_newest(core), member->id) == NULL;
        count += !has_ended && !has_confirmed(confirmations, member->id);
    }
    return count;
}

static void change_finish(struct core *core, struct quorum_change *change,
                          enum toystore_status status, const char *message)
{
    change->done(core, change->done_handle, status, message);
    pool_delete(&core->move->quorum_changes, change->pause.handle);
}

static void change_succeed(struct core *core, struct quorum_change *change, size_t unconfirmed)
{
    char message[200] = "";
    if (unconfirmed > 0)
        snprintf(message, sizeof message,
                 "%zu %s not confirmed the setting, and will follow it after reaching another "
                 "member; see toystore status",
                 unconfirmed, unconfirmed == 1 ? "member has" : "members have");
    change_finish(core, change, TOYSTORE_OK, message);
}

/* The order of successful changes needs no clock. The time only puts this change after one that no
 * majority knows of: one whose outcome was unknown, or one that rolled-back nodes have forgotten.
 */
static uint64_t next_revision(const struct core *core, bool is_strict)
{
    uint64_t serial = max_u64(quorum_setting_revision(core) / 2 + 1, core_cluster_us(core) / 1000);
    return (2 * serial) + is_strict;
}

static void round_start(struct core *core, struct timer *timer);

static void round_judge(struct core *core, struct quorum_change *change,
                        const struct confirmations *confirmations)
{
    uint64_t waited_ms = (core->now_us - change->step_began_us) / 1000;
    bool has_majority = is_majority(view_oldest(core), confirmations) &&
                        is_majority(view_newest(core), confirmations);
    bool is_spreading = change->revision != 0;
    if (!is_spreading && has_majority) {
        change->revision = next_revision(core, change->is_strict);
        change->step_began_us = core->now_us;
        quorum_setting_raise(core, change->revision);
        round_start(core, &change->pause);
    } else if (!is_spreading && waited_ms >= PATIENCE_MS) {
        change_finish(core, change, TOYSTORE_UNAVAILABLE,
                      "the setting is unchanged, because a majority of the storage nodes must "
                      "answer; see toystore status");
    } else if (is_spreading && quorum_setting_is_strict(core) != change->is_strict) {
        change_finish(core, change, TOYSTORE_CONFLICT,
                      "a concurrent command has set the other value; see toystore log");
    } else if (has_majority &&
               (confirmations->count == confirmations->answered || waited_ms >= PATIENCE_MS)) {
        change_succeed(core, change, count_unconfirmed(core, confirmations));
    } else if (waited_ms >= SPREAD_DEADLINE_MS) {
        change_finish(core, change, TOYSTORE_INDETERMINATE,
                      "some members follow the new setting, but too few storage nodes have stored "
                      "it; see toystore status, and repeat the command");
    } else {
        timer_set_after_ms(core, &change->pause, ROUND_PAUSE_MS, round_start);
    }
}

static void round_on_replies(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                             size_t count)
{
    struct quorum_change *change = pool_get(&core->move->quorum_changes, handle);
    struct confirmations confirmations = {.ids = base_alloc(count * sizeof(node_id))};
    for (size_t i = 0; i < count; i++) {
        struct quorum_reply reply;
        if (answers[i].status != TOYSTORE_OK || !quorum_reply_decode(answers[i].result, &reply))
            continue;
        quorum_setting_raise(core, reply.revision);
        confirmations.answered++;
        if (reply.kept_revision >= change->revision)
            confirmations.ids[confirmations.count++] = answers[i].from;
    }
    round_judge(core, change, &confirmations);
    free(confirmations.ids);
}

static void round_start(struct core *core, struct timer *timer)
{
    node_id *ids = base_alloc(members_count(core) * sizeof *ids);
    size_t count = 0;
    for (size_t i = 0; i < members_count(core); i++)
        if (rpc_reachable(core, members_at(core, i)->id))
            ids[count++] = members_at(core, i)->id;
    members_call(
        core, ids, count, METHOD_QUORUM,
        RPC_PARAMS(quorum_request, {.cluster_id = slice_of(core->self.cluster, CLUSTER_ID_SIZE),
                                    .revision = quorum_setting_revision(core)}),
        ROUND_TIMEOUT_MS, round_on_replies, timer->handle);
    free(ids);
}

void quorum_change_start(struct core *core, bool is_strict, quorum_change_done_fn *done,
                         uint64_t handle)
{
    pool_handle own;
    struct quorum_change *change = pool_new(&core->move->quorum_changes, &own);
    assert(change != NULL && view_newest(core) != NULL);
    *change = (struct quorum_change){.is_strict = is_strict,
                                     .step_began_us = core->now_us,
                                     .pause.handle = own,
                                     .done = done,
                                     .done_handle = handle};
    round_start(core, &change->pause);
}

void quorum_change_handle(struct core *core, const struct rpc_request *request)
{
    struct quorum_request in;
    if (!quorum_request_decode(request->params, &in)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Quorum");
        return;
    }
    if (!slice_equal(in.cluster_id, slice_of(core->self.cluster, CLUSTER_ID_SIZE))) {
        rpc_fail(core, &request->origin, TOYSTORE_UNAVAILABLE,
                 "this member is not in the cluster yet");
        return;
    }
    quorum_setting_hear(core, in.cluster_id, in.revision);
    RPC_REPLY(core, &request->origin, quorum_reply,
              {.revision = quorum_setting_revision(core),
               .kept_revision = quorum_setting_kept_revision(core)});
}
