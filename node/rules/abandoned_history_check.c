/* Decides whether to adopt a peer's cluster history after a restore; see abandoned_history_check.h.
 */
#include "rules/abandoned_history_check.h"

#include "base/hash.h"
#include "wire/pack.h"

/* Returns true if other members must confirm the peer's cluster history before it is adopted. This
 * member's own removal always needs that, because the peer has then forgotten its state. */
static bool is_in_doubt(const struct lineage_case *facts)
{
    if (facts->memory == MEMORY_LATER || facts->relation == LINEAGE_REMOVES)
        return true;
    return facts->acquaintance == PEER_IS_STRANGER ||
           (facts->acquaintance == PEER_IS_KNOWN &&
            (!facts->peer.vouches || facts->memory == MEMORY_UNTOLD));
}

static bool is_half(unsigned count, unsigned size)
{
    return 2 * count >= size;
}

static bool is_majority(unsigned count, unsigned size)
{
    return 2 * count > size;
}

/* Returns true if enough nodes of the peer's own layout run to confirm its cluster history. */
static bool is_confirmed_by_its_own(const struct lineage_case *facts)
{
    unsigned running = facts->peer.running, size = facts->peer.size;
    if (!facts->peer.vouches)
        return false;
    /* Nodes that were removed together are a majority of their old layout, and must still stop. */
    if (facts->relation == LINEAGE_REMOVES && facts->acquaintance != PEER_IS_STRANGER)
        return is_half(running, size);
    if (!facts->own.is_sole &&
        (!facts->own.has_polled || is_majority(facts->own.agreeing, facts->own.size)))
        return false;
    if (facts->relation == LINEAGE_REMOVES)
        return is_majority(running, size);
    return facts->memory != MEMORY_UNTOLD &&
           is_half(running + (facts->peer.lists_self && facts->memory == MEMORY_REACHED), size);
}

enum lineage_verdict lineage_judge(const struct lineage_case *facts)
{
    if (facts->relation == LINEAGE_FORKED)
        return facts->own.has_resumed ? LINEAGE_DISPUTES : LINEAGE_WAITS;
    if (facts->relation == LINEAGE_WITHIN || !is_in_doubt(facts))
        return LINEAGE_ADMITS;
    /* The others are no majority, so they can never choose a layout of their own. */
    if (facts->own.ahead > 0 && is_half(facts->own.ahead, facts->own.size))
        return LINEAGE_FOLLOWS;
    /* A sole node resumes without asking any other, so that says little against a whole cluster. */
    bool is_outvoted = facts->own.is_sole && facts->peer.lists_self &&
                       is_majority(facts->peer.running, facts->peer.size);
    if (facts->memory == MEMORY_LATER && facts->own.has_resumed && !is_outvoted)
        return LINEAGE_DISPUTES;
    /* It has nothing to give up yet, and would otherwise serve its old image as a whole cluster. */
    if (facts->own.is_sole && facts->memory == MEMORY_LATER && facts->peer.lists_self &&
        facts->peer.vouches)
        return LINEAGE_FOLLOWS;
    return is_confirmed_by_its_own(facts) ? LINEAGE_FOLLOWS : LINEAGE_WAITS;
}

uint64_t lineage_digest(const struct layout *layout)
{
    const uint32_t numbers[] = {layout->number, layout->n, layout->w, layout->r, layout->stripe};
    struct buf bytes = {0};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++)
        pack_u64(&bytes, numbers[i]);
    for (size_t i = 0; i < layout->member_count; i++) {
        pack_u64(&bytes, layout->members[i].id);
        pack_u64(&bytes, layout->members[i].weight);
        pack_bytes(&bytes, slice_str(layout->members[i].zone));
    }
    uint64_t digest = hash64(buf_slice(&bytes));
    buf_free(&bytes);
    return digest != 0 ? digest : 1;
}
