/* delta_write_eligibility: decides whether a stored record may be the base of a delta
 * (base/record_delta.h).
 *
 * The base must be durable. A power cut can lose the end of one write-ahead log and keep the start
 * of the next, and a delta without its base would then destroy the version that was synced before.
 * Chains are also kept short, since a read applies all deltas since the last whole value.
 *
 * Keys share slots by their hash. A collision can make a durable base look unsynced, never the
 * reverse. All functions but the two for syncs belong to the thread that writes. */
#ifndef TOYSTORE_IO_STORE_DELTA_WRITE_ELIGIBILITY_H
#define TOYSTORE_IO_STORE_DELTA_WRITE_ELIGIBILITY_H

#include <stdatomic.h>

#include "base/base.h"

enum { DELTA_CHAIN_MAX = 16, DELTA_BASES_SLOTS = 1 << 15 };

struct delta_bases {
    /* Numbers of the last written and the last durable batch. */
    _Atomic uint64_t written, synced;
    /* By hash of the key: number of the last write batch that wrote such a key. */
    uint64_t last_batch[DELTA_BASES_SLOTS];
    /* By hash of the key: deltas stored since the last whole value. */
    uint8_t chain[DELTA_BASES_SLOTS];
};

/* Returns true if the key's stored record is durable, and its chain has room for another delta. */
bool delta_bases_allow(const struct delta_bases *bases, struct slice key);
/* Records a write or removal of the key in the batch that is being built. */
void delta_bases_note_write(struct delta_bases *bases, struct slice key, bool is_delta);
/* Ends the batch that is being built, after the database has accepted or refused it. */
void delta_bases_end_batch(struct delta_bases *bases);

/* Returns the number of the last written batch. Call it before a sync of the database, and pass the
 * result to delta_bases_synced(). */
uint64_t delta_bases_sync_begin(const struct delta_bases *bases);
/* Records that the write batches up to the number `mark` are durable. */
void delta_bases_synced(struct delta_bases *bases, uint64_t mark);

#endif
