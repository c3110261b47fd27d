/* layout_quorum_guard: keeps a layout change from taking the quorum away from a partition that has
 * one (protocol/rebalancing.md#choosing-a-layout). A request needs a quorum in both live layouts,
 * and a layout cannot be undone before it has finished. A partition that moves to dead nodes is
 * therefore unreadable until they return.
 *
 * Commands are checked when they arrive. A node may fail afterwards, two commands may race, and no
 * command announces a change of a node's --weight or --zone, so the proposer checks every layout
 * again. */
#include "core/members/members.h"
#include "core/move/move_priv.h"
#include "rules/erasure_coding_layout.h"

#include <stdio.h>
#include <stdlib.h>

typedef bool member_test_fn(const struct core *core, node_id id);

struct liveness {
    const struct core *core;
    member_test_fn *is_up;
};

static struct replica_evidence evidence_of(const void *arg, uint32_t partition,
                                           const struct electorate *electorate)
{
    const struct liveness *liveness = arg;
    struct replica_evidence known = {0};
    (void)partition;
    for (unsigned i = 0; i < electorate->member_count; i++) {
        node_id id = electorate->members[i];
        if (liveness->is_up(liveness->core, id) && !gone_is(liveness->core, id))
            known.answering |= 1U << i;
    }
    return known;
}

static node_id first_down(const struct core *core, const struct draft *draft, member_test_fn *is_up)
{
    for (size_t i = 0; i < draft->count; i++)
        if (!is_up(core, draft->members[i].id))
            return draft->members[i].id;
    return 0;
}

static bool keeps_quorums(const struct core *core, const struct draft *draft, member_test_fn *is_up,
                          char *reason, size_t reason_size)
{
    const struct layout *now = view_newest(core);
    const struct liveness liveness = {core, is_up};
    node_id down = first_down(core, draft, is_up);
    if (down == 0)
        return true;
    struct layout *next = move_layout_of(core, draft);
    struct tolerance before = tolerance_of(now, now, evidence_of, &liveness);
    struct tolerance after = tolerance_of(now, next, evidence_of, &liveness);
    layout_free(next);
    if (after.unreadable == before.unreadable && after.unwritable == before.unwritable)
        return true;
    const struct member *member = members_find(core, down);
    snprintf(reason, reason_size,
             "some keys would lose their quorum while %s is down, and the change could not be "
             "undone; start or remove the members that toystore status names",
             member != NULL ? member->name : "a member");
    return false;
}

bool move_quorum_allows(const struct core *core, node_id leaver, uint32_t copies, char *reason,
                        size_t reason_size)
{
    const struct layout *now = view_newest(core);
    struct draft draft = {.members = base_alloc(now->member_count * sizeof *draft.members),
                          .copies = {now->n, now->w, now->r}};
    for (size_t i = 0; i < now->member_count; i++)
        if (now->members[i].id != leaver && !move_unwanted(core, now->members[i].id))
            draft.members[draft.count++] = now->members[i];
    if (copies != 0 && copies != now->n) {
        draft.copies.n = copies;
        layout_majorities(copies, layout_places(draft.members, draft.count, copies),
                          &draft.copies.w, &draft.copies.r);
    }
    bool allows = keeps_quorums(core, &draft, members_alive, reason, reason_size);
    free(draft.members);
    return allows;
}

/* Returns the changes of `wanted` that take nothing from a running node: the removals of members
 * that are down, and newcomers. With `only_forced`, returns only the forced removals. */
static struct draft harmless_part(const struct core *core, const struct draft *wanted,
                                  bool only_forced)
{
    const struct layout *now = view_newest(core);
    struct draft draft = {
        .members = base_alloc((now->member_count + wanted->count) * sizeof *draft.members),
        .copies = {now->n, now->w, now->r}};
    if (wanted->copies.n == now->n && !only_forced)
        draft.copies = wanted->copies;
    for (size_t i = 0; i < now->member_count; i++) {
        node_id id = now->members[i].id;
        bool may_go = gone_is(core, id) || (!only_forced && !members_alive(core, id));
        if (!may_go || draft_find(wanted, id) != NULL)
            draft.members[draft.count++] = now->members[i];
    }
    for (size_t i = 0; i < wanted->count && !only_forced; i++)
        if (layout_find(now, wanted->members[i].id) == NULL &&
            draft.count < (now->stripe != 0 ? POINTS_MAX : MEMBERS_MAX))
            draft.members[draft.count++] = wanted->members[i];
    return draft;
}

bool move_quorum_postpone(const struct core *core, struct draft *draft, char *reason,
                          size_t reason_size)
{
    if (keeps_quorums(core, draft, rpc_reachable, reason, reason_size))
        return false;
    struct draft safe = harmless_part(core, draft, false);
    move_stripe_postpone(core, &safe, NULL, 0);
    if (!keeps_quorums(core, &safe, rpc_reachable, NULL, 0)) {
        free(safe.members);
        safe = harmless_part(core, draft, true);
    }
    free(draft->members);
    *draft = safe;
    return true;
}
