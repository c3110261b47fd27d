/* Keeps sealed snapshots unchanged when a put turns up late; see snapshot_late_put.h. */
#include "rules/snapshot_late_put.h"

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
    if (!is_sealed(incoming, fence_us) || incoming->reg.has_final_stamp ||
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
        if (same && (tally->votes[i].settled || vote->reg.has_final_stamp))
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
    base->reg.has_final_stamp = classify(tally, base) == CHOSEN;
    return base->reg.has_final_stamp || !is_sealed(base, fence_us);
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

/* ---- from protocol version 6 ---- */

bool late_put_is_audited_out(const struct record *incoming, const struct record *own,
                             uint64_t audited_us)
{
    return is_sealed(incoming, audited_us) && !incoming->reg.has_final_stamp &&
           !has_same_version(incoming, own);
}

/* Returns the entry of the register, old or current, that was current at `at_us`; zero if none. */
static struct past entry_at(const struct record *record, uint64_t at_us)
{
    const struct reg *reg = &record->reg;
    if (record->has_register && reg->since_us <= at_us)
        return (struct past){.since_us = reg->since_us, .version = reg->version};
    for (size_t i = record->has_register ? reg->past_count : 0; i-- > 0;)
        if (reg->past[i].since_us <= at_us)
            return reg->past[i];
    return (struct past){0};
}

/* Only the current version of a register can be one that was never chosen. */
bool late_put_agrees(const struct record *own, bool chosen, const struct record *theirs,
                     uint64_t at_us)
{
    int order = own->has_register && theirs->has_register
                    ? ballot_compare(&own->reg.ballot, &theirs->reg.ballot)
                    : (int)own->has_register - (int)theirs->has_register;
    if (order >= 0)
        return order == 0 || chosen || own->reg.has_final_stamp || own->reg.since_us > at_us;
    struct past ours = entry_at(own, at_us), other = entry_at(theirs, at_us);
    return theirs->reg.since_us > at_us && ours.since_us == other.since_us &&
           op_id_equal(&ours.version.op, &other.version.op);
}

/* Returns true if the vote `index`, which has the version of the base, shows that it was chosen. */
static bool proves(const struct tally *tally, const struct late_evidence *evidence, unsigned index)
{
    const struct reg *reg = &tally->votes[index].record->reg;
    uint32_t holders = bit_of(&tally->electorate, reg->ballot.node);
    for (unsigned i = 0; i < tally->electorate.member_count; i++) {
        const struct record *vote = tally->votes[i].record;
        if (vote != NULL && vote->has_register &&
            ballot_compare(&vote->reg.ballot, &reg->ballot) == 0)
            holders |= 1U << i;
    }
    return tally->votes[index].settled || reg->has_final_stamp ||
           max_u64(reg->since_us, 1) <= evidence->progress[index].audited_us ||
           ballot_compare(&reg->ballot, &evidence->chosen) == 0 ||
           electorate_has(&tally->electorate, holders, QUORUM_ACCEPT);
}

/* Returns the time up to which the vote `index` has every chosen put. A catch-up has found all that
 * were chosen in older eras, and if the base is of such an era, none was chosen since. */
static uint64_t complete_until_us(const struct tally *tally, const struct late_evidence *evidence,
                                  unsigned index)
{
    const struct audit_progress *progress = &evidence->progress[index];
    bool outlived =
        progress->caught_up && era_compare(tally->base.reg.ballot.era, evidence->era) < 0;
    return max_u64(progress->audited_us, outlived ? evidence->fence_us : 0);
}

/* A snapshot may have been listed without an audit by any of these replicas, so the rule of
 * protocol 5 applies. Where that would leave a gap, the round waits for the silent replicas. */
static enum late_verdict judge_unaudited(struct tally *tally, const struct late_evidence *evidence,
                                         const struct old_version_rules *rules)
{
    uint32_t silent = electorate_all(&tally->electorate) & ~tally->shown;
    enum standing_of_put standing = classify(tally, &tally->base);
    for (unsigned i = 0; i < tally->electorate.member_count; i++) {
        const struct record *vote = tally->votes[i].record;
        if (evidence->progress[i].recovering)
            silent &= ~(1U << i);
        if (vote != NULL && has_same_version(vote, &tally->base) &&
            evidence->progress[i].caught_up && era_compare(vote->reg.ballot.era, evidence->era) < 0)
            standing = CHOSEN;
    }
    if (standing == MAYBE_CHOSEN && silent != 0)
        return LATE_UNDECIDED;
    if (standing == NEVER_CHOSEN)
        late_put_resolve(tally, rules);
    return LATE_UNPROVEN;
}

enum late_verdict late_put_judge(struct tally *tally, const struct late_evidence *evidence,
                                 const struct old_version_rules *rules)
{
    struct record *base = &tally->base;
    const struct record *audited_copy = NULL;
    uint64_t stamp_us = max_u64(base->reg.since_us, 1), until_us = 0;
    bool is_unaudited = false;
    if (!base->has_register)
        return LATE_PROVEN;
    for (unsigned i = 0; i < tally->electorate.member_count; i++) {
        const struct record *vote = tally->votes[i].record;
        if (vote == NULL)
            continue;
        if (!has_same_version(vote, base) && complete_until_us(tally, evidence, i) > until_us) {
            audited_copy = vote;
            until_us = complete_until_us(tally, evidence, i);
        } else if (has_same_version(vote, base) && proves(tally, evidence, i)) {
            base->reg.has_final_stamp = true;
            return LATE_PROVEN;
        }
        is_unaudited = is_unaudited || (evidence->progress[i].unaudited_us >= stamp_us &&
                                        (tally->electorate.layouts[0].mask & 1U << i) != 0);
    }
    if (stamp_us > evidence->fence_us)
        return LATE_UNPROVEN;
    if (audited_copy != NULL && stamp_us <= until_us) {
        old_versions_restamp_after(&tally->arena, rules, audited_copy, until_us, &base->reg);
        return LATE_UNPROVEN;
    }
    /* An audited replica that has not promised would refuse the accept. */
    if (!electorate_has(&tally->electorate, tally->shown, QUORUM_ACCEPT))
        return LATE_UNDECIDED;
    return is_unaudited && base->reg.since_us != 0 ? judge_unaudited(tally, evidence, rules)
                                                   : LATE_UNPROVEN;
}
