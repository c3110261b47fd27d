/* chunk_relay_priv: a writer's state for the chunks that it sends through relays (chunk_relay.h).
 */
#ifndef TOYSTORE_CORE_COORD_RELAY_CHUNK_RELAY_PRIV_H
#define TOYSTORE_CORE_COORD_RELAY_CHUNK_RELAY_PRIV_H

#include "core/coord/relay/chunk_relay.h"

struct relays {
    struct map by_key; /* chunk key -> struct relay, for the chunks being relayed */
    uint64_t took_us;  /* recent peak time to a quorum, over all relays; see relay_recent_peak() */
    uint64_t overtaken_us; /* latest start time of any chunk that has reached its quorum */
    uint64_t turns;        /* number of relays chosen so far, for round-robin choice */
    struct pool
        held_syncs; /* Sync requests that wait for relayed chunks (chunk_relay_sync_order.c) */
};

static inline bool relay_lacks_quorum(const struct relay *relay)
{
    return relay->state == RELAY_WAITING || relay->state == RELAY_TAKEN_BACK;
}

/* Returns a duration that rises to each longer sample at once, and falls slowly. */
static inline uint64_t relay_recent_peak(uint64_t peak_us, uint64_t sample_us)
{
    return max_u64(sample_us, peak_us - peak_us / 4);
}

/* ---- chunk_relay_choice.c ---- */

/* Returns the index of the member of `candidates` that relays the next chunk, or -1 for none. */
int relay_choose(struct core *core, const struct electorate *electorate, uint32_t candidates);
/* Notes how long a chunk that `node` has relayed took to get its quorum. */
void relay_note_duration(struct core *core, node_id node, uint64_t took_us);
/* Keeps `node` from being chosen as a relay for a while. */
void relay_avoid(struct core *core, node_id node);
bool relay_is_avoided(const struct core *core, node_id node);

/* ---- chunk_relay_sync_order.c ---- */

void relay_syncs_init(struct relays *relays);
void relay_syncs_free(struct relays *relays);
/* Sends the Sync requests that waited for this relayed chunk, unless another chunk delays them. */
void relay_syncs_resume(struct core *core, const struct relay *relay);

#endif
