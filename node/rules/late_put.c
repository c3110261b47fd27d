/* late_put: see late_put.h. */
#include "rules/late_put.h"

static bool is_sealed(const struct record *record, uint64_t fence_us)
{
    return record->has_register && record->reg.since_us != 0 && record->reg.since_us <= fence_us;
}

static bool has_same_version(const struct record *a, const struct record *b)
{
    return a->has_register && b->has_register && a->reg.since_us == b->reg.since_us &&
           op_id_equal(&a->reg.version.op, &b->reg.version.op);
}

bool late_put_is_fenced(const struct record *incoming, const struct record *own, uint64_t fence_us,
                        uint64_t known_fence_us)
{
    return is_sealed(incoming, fence_us) && incoming->reg.since_us > known_fence_us &&
           !has_same_version(incoming, own);
}

/* Returns true if the replicas in the bit mask `members` are a quorum in at least one live layout.
 * One is enough, since a put may have been chosen before the other layout was live. */
static bool is_quorum_of_any_layout(const struct electorate *electorate, uint32_t members)
{
    for (unsigned i = 0; i < electorate->layout_count; i++)
        if ((unsigned)__builtin_popcount(members & electorate->layouts[i].mask) >=
            electorate->layouts[i].q)
            return true;
    return false;
}

static uint32_t bit_of(const struct electorate *electorate, node_id id)
{
    int index = electorate_index(electorate, id);
    return index < 0 ? 0 : 1u << index;
}

bool late_put_needs_round(const struct electorate *electorate, node_id from,
                          const struct record *incoming, const struct record *own,
                          uint64_t fence_us)
{
    if (!is_sealed(incoming, fence_us) || incoming->reg.vouched ||
        has_same_version(incoming, own) ||
        (own->has_register && ballot_compare(&incoming->reg.ballot, &own->reg.ballot) <= 0))
        return false;
    /* A coordinator accepts before it asks the others. */
    uint32_t holders = bit_of(electorate, from) | bit_of(electorate, incoming->reg.ballot.node);
    return !is_quorum_of_any_layout(electorate, holders);
}

enum standing_of_put { NEVER_CHOSEN, MAYBE_CHOSEN, CHOSEN };

static enum standing_of_put classify(const struct tally *tally, const struct record *record)
{
    const struct electorate *electorate = &tally->electorate;
    uint32_t holders = 0;
    for (unsigned i = 0; i < electorate->member_count; i++) {
        const struct record *vote = tally->votes[i].record;
        if (vote == NULL || !vote->has_register)
            continue;
        bool same = has_same_version(vote, record);
        if (same && (tally->votes[i].settled || vote->reg.vouched))
            return CHOSEN;
        if (same)
            holders |= 1u << i | bit_of(electorate, vote->reg.ballot.node);
        else if (vote->reg.since_us > record->reg.since_us &&
                 register_has(&vote->reg, &record->reg.version.op))
            holders |= 1u << i;
    }
    if (is_quorum_of_any_layout(electorate, holders))
        return CHOSEN;
    uint32_t silent = electorate_all(electorate) & ~tally->shown;
    return is_quorum_of_any_layout(electorate, holders | silent) ? MAYBE_CHOSEN : NEVER_CHOSEN;
}

bool late_put_check(struct tally *tally, uint64_t fence_us)
{
    struct record *base = &tally->base;
    if (!base->has_register || base->reg.since_us == 0)
        return true;
    base->reg.vouched = classify(tally, base) == CHOSEN;
    return base->reg.vouched || !is_sealed(base, fence_us);
}

/* Returns the record among the votes with the highest ballot below that of `above`, or an empty
 * record if there is none. */
static const struct record *next_lower(const struct tally *tally, const struct record *above)
{
    static const struct record none;
    const struct record *lower = &none;
    for (unsigned i = 0; i < tally->electorate.member_count; i++) {
        const struct record *vote = tally->votes[i].record;
        if (vote != NULL && vote->has_register &&
            ballot_compare(&vote->reg.ballot, &above->reg.ballot) < 0 &&
            (!lower->has_register || ballot_compare(&vote->reg.ballot, &lower->reg.ballot) > 0))
            lower = vote;
    }
    return lower;
}

void late_put_resolve(struct tally *tally, const struct old_version_rules *rules)
{
    struct record *base = &tally->base;
    const struct record *older = next_lower(tally, base);
    if (classify(tally, base) == MAYBE_CHOSEN) {
        old_versions_restamp_with_gap(&tally->arena, rules, older, &base->reg);
        return;
    }
    while (older->has_register && classify(tally, older) == NEVER_CHOSEN)
        older = next_lower(tally, older);
    struct record shown = *older;
    shown.sloppy = base->sloppy;
    shown.sloppy_count = base->sloppy_count;
    old_versions_restamp(&tally->arena, rules, &shown, &base->reg);
}
