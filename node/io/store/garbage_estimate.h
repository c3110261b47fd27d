/* garbage_estimate: estimates how many bytes of the database's files belong to replaced records,
 * and where.
 *
 * RocksDB compacts only when new writes push it. After a mass deletion nothing does, and on a full
 * disk nothing can, so the node uses this estimate to compact by itself. It is kept in memory. */
#ifndef TOYSTORE_IO_STORE_GARBAGE_ESTIMATE_H
#define TOYSTORE_IO_STORE_GARBAGE_ESTIMATE_H

#include "base/blob.h"

enum { GARBAGE_READS = 4096, GARBAGE_KEYS_MAX = 8192, GARBAGE_POSTPONE_MS = 60000 };

struct garbage {
    uint64_t replaced_bytes; /* total size of all values that were replaced */
    uint64_t freed_bytes;    /* net bytes by which the replaced records shrank */
    struct blob **keys;      /* a uniform sample of the keys whose values were replaced */
    size_t key_count;
    uint64_t writes, halvings; /* of the `writes` so far, one in 2^halvings is sampled */
    /* When the due compaction was first postponed, and `freed_bytes` at the last postponement. */
    uint64_t postponed_ms, postponed_bytes;
    struct {
        uint32_t hash, size;
    } reads[GARBAGE_READS]; /* recent reads: a write then knows the old size without a lookup */
};

void garbage_note_read(struct garbage *garbage, struct slice key, size_t size);
/* Returns the size of the key's value if it was read lately, else 0, and forgets that read. */
size_t garbage_take_read(struct garbage *garbage, struct slice key);
/* Updates the estimate for a write that replaced `old_size` bytes of the key's value by `new_size`
 * bytes, and may add the key to the sample. */
void garbage_note_write(struct garbage *garbage, struct slice key, size_t old_size,
                        size_t new_size);

/* Returns true if there is enough garbage to make a compaction worth its cost. `available` is the
 * disk's free bytes beyond the reserve. */
bool garbage_is_due(const struct garbage *garbage, uint64_t database_bytes, uint64_t available);
/* Returns true if a compaction that is due should wait for the next check, because deletions are
 * still going on and the disk has plenty of space. It would slow them down, and be due again at
 * once. Postpones for GARBAGE_POSTPONE_MS at most. */
bool garbage_postpone(struct garbage *garbage, uint64_t database_bytes, uint64_t available,
                      uint64_t now_ms);
/* Resets the estimate to zero, and frees the sampled keys. */
void garbage_clear(struct garbage *garbage);

#endif
