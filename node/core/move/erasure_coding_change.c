/* erasure_coding_change: switches erasure coding on, and refuses the changes that would weaken it
 * (protocol/erasure-coding.md#fitting-a-stripe). The stripe is part of the layout, and never
 * changes once it is set. The node that was asked keeps the request in memory and proposes the
 * layout; the caller repeats the request until a layout has it.
 *
 * A node can check only the requests that it has received, and no command announces a change of a
 * node's --zone. The proposer therefore checks the whole next layout, and postpones what does not
 * fit. Only a forced removal can then weaken a stripe. */
#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/move/move_priv.h"
#include "rules/erasure_coding_layout.h"

#include <stdio.h>
#include <stdlib.h>

/* Checks the members that would stay without `leaver`. */
static bool fits(const struct core *core, node_id leaver, uint32_t copies, uint32_t k, char *error,
                 size_t error_size)
{
    const struct layout *newest = view_newest(core);
    struct layout_member *members = base_alloc(newest->member_count * sizeof *members);
    size_t count = 0;
    for (size_t i = 0; i < newest->member_count; i++)
        if (newest->members[i].id != leaver && !move_unwanted(core, newest->members[i].id))
            members[count++] = newest->members[i];
    bool good = stripe_fits(members, count, copies, k, error, error_size);
    free(members);
    return good;
}

enum toystore_status move_stripe_request(struct core *core, struct slice word, char *message,
                                         size_t message_size)
{
    const struct layout *newest = view_newest(core);
    uint32_t k = 0;
    for (size_t i = 0; i < word.size && k <= STRIPE_MAX; i++)
        k = word.data[i] >= '0' && word.data[i] <= '9' ? k * 10 + (word.data[i] - '0') : UINT8_MAX;
    message[0] = 0;
    if (k < STRIPE_MIN || k > STRIPE_MAX) {
        snprintf(message, message_size,
                 "give the number of data shards, from %d to %d, such as 4 for 4+2; the number of "
                 "parity shards follows from the replicas",
                 STRIPE_MIN, STRIPE_MAX);
        return TOYSTORE_INVALID;
    }
    if (newest == NULL || layout_find(newest, core->id) == NULL) {
        snprintf(message, message_size, "this node is not in the ring; use another one");
        return TOYSTORE_UNAVAILABLE;
    }
    if (newest->stripe == k)
        return TOYSTORE_OK;
    if (newest->stripe != 0)
        snprintf(message, message_size, "the stripe is %u, and cannot be changed", newest->stripe);
    else if (!protocol_allows(core, PROTOCOL_FRAMES))
        snprintf(message, message_size,
                 "an older toystore is still in the cluster, or the upgrade is held; see "
                 "toystore upgrade");
    else if (fits(core, 0, newest->n, k, message, message_size))
        core->move->stripe = k;
    return message[0] == 0 ? TOYSTORE_OK : TOYSTORE_CONFLICT;
}

bool move_stripe_allows(const struct core *core, node_id leaver, uint32_t copies, char *error,
                        size_t error_size)
{
    const struct layout *newest = view_newest(core);
    if (newest == NULL || newest->stripe == 0)
        return true;
    return fits(core, leaver, copies != 0 ? copies : newest->n, newest->stripe, error, error_size);
}

uint32_t move_stripe_next(const struct core *core, const struct layout_member *members,
                          size_t count, uint32_t copies)
{
    uint32_t now = view_newest(core)->stripe, wanted = core->move->stripe;
    if (now != 0 || wanted == 0)
        return now;
    return stripe_fits(members, count, copies, wanted, NULL, 0) ? wanted : 0;
}

/* ---- postponing ---- */

static bool draft_fits(const struct core *core, const struct draft *draft, char *error,
                       size_t error_size)
{
    return stripe_fits(draft->members, draft->count, draft->copies.n, view_newest(core)->stripe,
                       error, error_size);
}

/* Returns the changes of `wanted` that need no check: newcomers, weights and forced removals. */
static struct draft unchecked_part(const struct core *core, const struct draft *wanted)
{
    const struct layout *now = view_newest(core);
    struct draft draft = {
        .members = base_alloc((now->member_count + wanted->count) * sizeof *draft.members),
        .copies = {now->n, now->w, now->r}};
    for (size_t i = 0; i < now->member_count; i++) {
        const struct layout_member *wish = draft_find(wanted, now->members[i].id);
        if (wish == NULL && gone_is(core, now->members[i].id))
            continue;
        draft.members[draft.count] = now->members[i];
        draft.members[draft.count++].weight = wish != NULL ? wish->weight : now->members[i].weight;
    }
    for (size_t i = 0; i < wanted->count && draft.count < POINTS_MAX; i++) {
        if (layout_find(now, wanted->members[i].id) != NULL)
            continue;
        struct layout_member *newcomer = &draft.members[draft.count++];
        *newcomer = wanted->members[i];
        if (!stripe_has_zones(now->members, now->member_count))
            memcpy(newcomer->zone, now->members[0].zone, sizeof newcomer->zone);
    }
    return draft;
}

/* Applies all requested zones, unless the stripe fits now and would not with them. They go
 * together, because a cluster gets its zones one node at a time. Returns false if it did not. */
static bool apply_zones(const struct core *core, struct draft *draft, const struct draft *wanted)
{
    struct draft zoned = *draft;
    zoned.members = base_copy(draft->members, draft->count * sizeof *draft->members);
    for (size_t i = 0; i < zoned.count; i++) {
        const struct layout_member *wish = draft_find(wanted, zoned.members[i].id);
        if (wish != NULL)
            zoned.members[i] = *wish;
    }
    bool applies = draft_fits(core, &zoned, NULL, 0) || !draft_fits(core, draft, NULL, 0);
    if (applies)
        memcpy(draft->members, zoned.members, draft->count * sizeof *draft->members);
    free(zoned.members);
    return applies;
}

static bool apply_copies(const struct core *core, struct draft *draft, const struct draft *wanted)
{
    struct draft changed = *draft;
    changed.copies = wanted->copies;
    bool applies = changed.copies.n == draft->copies.n || draft_fits(core, &changed, NULL, 0);
    if (applies)
        *draft = changed;
    return applies;
}

/* Takes out as many of the leaving members as the stripe allows. Returns false if some stay. */
static bool apply_leaves(const struct core *core, struct draft *draft, const struct draft *wanted)
{
    bool all = true;
    for (size_t i = draft->count; i-- > 0;) {
        struct layout_member leaver = draft->members[i];
        if (draft_find(wanted, leaver.id) != NULL)
            continue;
        size_t behind = (--draft->count - i) * sizeof leaver;
        memmove(&draft->members[i], &draft->members[i + 1], behind);
        if (draft_fits(core, draft, NULL, 0))
            continue;
        memmove(&draft->members[i + 1], &draft->members[i], behind);
        draft->members[i] = leaver;
        draft->count++;
        all = false;
    }
    return all;
}

bool move_stripe_postpone(const struct core *core, struct draft *draft, char *reason,
                          size_t reason_size)
{
    if (view_newest(core)->stripe == 0 || draft_fits(core, draft, reason, reason_size))
        return false;
    struct draft safe = unchecked_part(core, draft);
    bool all = apply_zones(core, &safe, draft);
    all = apply_copies(core, &safe, draft) && all;
    all = apply_leaves(core, &safe, draft) && all;
    free(draft->members);
    *draft = safe;
    return !all;
}
