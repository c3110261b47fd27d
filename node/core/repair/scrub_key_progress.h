/* scrub_key_progress: how far a requested scrub has read the records in key order, and which ones
 * it has skipped (entropy_scrub.c).
 *
 * A corrupt block hides its keys from a scan. The scan then seeks further and further ahead, until
 * it succeeds again. One range, the *gap*, covers all that it has skipped.
 *
 * Invariant: every record before `next` has been read, except those in the gap. */
#ifndef TOYSTORE_CORE_REPAIR_SCRUB_KEY_PROGRESS_H
#define TOYSTORE_CORE_REPAIR_SCRUB_KEY_PROGRESS_H

#include "base/buf.h"

enum scrub_keys_state {
    SCRUB_KEYS_NONE, /* no record counts as read in key order: the scrub goes only by token */
    SCRUB_KEYS_READING,
    SCRUB_KEYS_ENDED /* the scan in key order has passed the last key */
};

/* The progress of a scrub in key order. Zeroed, its state is SCRUB_KEYS_NONE. A NULL blob is the
 * empty key. */
struct scrub_keys {
    enum scrub_keys_state state;
    uint64_t count, total; /* keys read so far, and an estimate of the total */
    struct blob *next;
    struct blob *gap_from, *gap_to;
};

/* Resets the scrub's progress in key order to SCRUB_KEYS_NONE, and frees its stored positions. */
void scrub_keys_clear(struct scrub_keys *keys);
/* Notes that `count` more records have been read, up to and including `last`. */
void scrub_keys_advance(struct scrub_keys *keys, struct slice last, size_t count);
/* Skips a corrupt range after a scan from keys->next has failed: moves `next` past all keys that
 * share all but its last byte, or clears `keys` if no key can follow those. */
void scrub_keys_skip(struct scrub_keys *keys);
/* Returns true if the scrub's scan in key order has ended, and has not skipped this key. */
bool scrub_keys_cover(const struct scrub_keys *keys, struct slice key);
bool scrub_keys_cover_all(const struct scrub_keys *keys);

void scrub_keys_encode(struct buf *out, const struct scrub_keys *keys);
/* Replaces *keys with the progress that scrub_keys_encode() wrote, or clears it if `bytes` is
 * malformed. */
void scrub_keys_decode(struct slice bytes, struct scrub_keys *keys);

#endif
