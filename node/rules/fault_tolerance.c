/* Computes how many more storage nodes the cluster can lose; see fault_tolerance.h. */
#include "rules/fault_tolerance.h"

#include <limits.h>

static int count(uint32_t mask)
{
    return __builtin_popcount(mask);
}

static int min_int(int a, int b)
{
    return a < b ? a : b;
}

static int max_int(int a, int b)
{
    return a > b ? a : b;
}

/* Returns the number of `members` beyond the n - q + 1 that meet every write quorum of a layout. */
static int spare_answers(const struct electorate *electorate, unsigned at, uint32_t members)
{
    return count(members & electorate->layouts[at].mask) -
           (int)(electorate->layouts[at].n - electorate->layouts[at].q + 1);
}

/* Returns the number of `members` beyond the read and write quorums of a layout. Coded data needs
 * no more: without enough shards, a writer stores copies. */
static int spare_voters(const struct electorate *electorate, unsigned at, uint32_t members,
                        uint32_t full)
{
    uint32_t voters = members & electorate->layouts[at].mask;
    return min_int(count(voters) - (int)electorate->layouts[at].r,
                   count(voters & ~full) - (int)electorate->layouts[at].q);
}

uint32_t tolerance_compare(const struct electorate *electorate, uint32_t members,
                           const uint64_t digests[ELECTORATE_MAX])
{
    uint32_t compared = 0;
    for (uint32_t left = members; left != 0;) {
        uint64_t digest = digests[__builtin_ctz(left)];
        uint32_t equal = 0;
        for (unsigned i = 0; i < electorate->member_count; i++)
            if ((left >> i & 1) != 0 && digests[i] == digest)
                equal |= 1U << i;
        if (spare_answers(electorate, 0, equal) >= 0)
            compared |= equal;
        left &= ~equal;
    }
    return compared;
}

/* Returns the number of copies or shards that every acknowledged chunk certainly has. A compared
 * replica has all chunks. Of the others, any may have missed a chunk that a quorum acknowledged.
 * A witness has no body. It lets a data replica miss a chunk only with a hint
 * (protocol/witnesses.md#standing-in). */
static int certain_bodies(const struct electorate *electorate, const struct replica_evidence *known,
                          uint32_t sound)
{
    uint32_t complete = sound & known->has_bodies;
    uint32_t data = electorate->layouts[0].mask & ~electorate->witnesses;
    uint32_t current =
        known->caught_up & (electorate->witnesses != 0 ? ~known->hinted : UINT32_MAX);
    int may_have_missed = max_int(count(data) - (int)electorate->layouts[0].bodies, 0);
    return max_int(count(complete & known->compared & ~electorate->witnesses),
                   count(complete & current & data) - may_have_missed);
}

static void add_partition(struct tolerance *sum, const struct electorate *electorate,
                          const struct replica_evidence *known, uint32_t stripe)
{
    uint32_t serving = known->answering & ~known->recovering;
    uint32_t sound = serving & ~known->unknown;
    int spare = INT_MAX;
    for (unsigned at = 0; at < electorate->layout_count; at++) {
        spare = min_int(spare, spare_answers(electorate, at, sound));
        sum->writable = min_int(sum->writable, spare_voters(electorate, at, sound, known->full));
    }
    sum->unanswered += spare < 0;
    sum->unreadable += !electorate_has(electorate, serving, QUORUM_READ);
    sum->unwritable += !electorate_has(electorate, serving, QUORUM_ACCEPT);

    int spare_bodies = certain_bodies(electorate, known, sound) - max_int((int)stripe, 1);
    spare = min_int(spare, known->is_empty ? max_int(spare_bodies, 0) : spare_bodies);
    if (stripe == 0) {
        sum->replicated = min_int(sum->replicated, spare);
        return;
    }
    sum->coded = min_int(sum->coded, spare);
    sum->undecodable += !known->is_empty && count(known->answering) < (int)stripe;
}

struct tolerance tolerance_of(const struct layout *oldest, const struct layout *newest,
                              replica_evidence_fn *evidence_of, const void *arg)
{
    struct tolerance sum = {.replicated = INT_MAX, .coded = INT_MAX, .writable = INT_MAX};
    for (uint32_t partition = 0; partition < layout_partition_count(oldest); partition++) {
        struct electorate electorate;
        electorate_init(&electorate, oldest, newest, partition, 0, 0);
        struct replica_evidence known = evidence_of(arg, partition, &electorate);
        add_partition(&sum, &electorate, &known,
                      layout_is_coded(oldest, partition) ? oldest->stripe : 0);
    }
    return sum;
}
