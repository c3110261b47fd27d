/* delta_write_eligibility: see delta_write_eligibility.h. */
#include "io/store/delta_write_eligibility.h"

#include "base/hash.h"

bool delta_bases_allow(const struct delta_bases *bases, struct slice key)
{
    size_t slot = hash64(key) % DELTA_BASES_SLOTS;
    return bases->last_batch[slot] <= atomic_load(&bases->synced) &&
           bases->chain[slot] < DELTA_CHAIN_MAX;
}

void delta_bases_note_write(struct delta_bases *bases, struct slice key, bool is_delta)
{
    size_t slot = hash64(key) % DELTA_BASES_SLOTS;
    bases->last_batch[slot] = atomic_load(&bases->written) + 1;
    if (!is_delta)
        bases->chain[slot] = 0;
    else if (bases->chain[slot] < DELTA_CHAIN_MAX)
        bases->chain[slot]++;
}

void delta_bases_end_batch(struct delta_bases *bases)
{
    atomic_fetch_add(&bases->written, 1);
}

uint64_t delta_bases_sync_begin(const struct delta_bases *bases)
{
    return atomic_load(&bases->written);
}

void delta_bases_synced(struct delta_bases *bases, uint64_t mark)
{
    atomic_store(&bases->synced, mark);
}
