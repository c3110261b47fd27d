/* scale_keys: the keys and records of a synthetic store, as a function of their number.
 *
 * The bucket "data" has directories pNNN, each with up to 100 directories dNNN. Each of those has
 * 1,000 files file-NNN and 20 tombstones. The even files are inline, and every tenth of them has an
 * old version in a snapshot. The odd ones are sparse, and have a file record and one small chunk.
 */
#ifndef TOYSTORE_BENCH_SCALE_KEYS_H
#define TOYSTORE_BENCH_SCALE_KEYS_H

#include "wire/types.h"

enum { FILES_PER_DIRECTORY = 1000 };

struct scale_store {
    uint64_t files;       /* a multiple of FILES_PER_DIRECTORY */
    struct ballot ballot; /* one that the cluster has chosen */
    uint64_t snapshot_us; /* a snapshot of the cluster */
};

/* Reuse one for many keys, and free it at the end. `record` borrows from the other members. */
struct scale_key {
    struct buf key, value;
    struct record record;
    struct past old_version;
};

uint64_t scale_key_count(const struct scale_store *store);
/* The keys ascend with their numbers. */
void scale_key_make(const struct scale_store *store, uint64_t number, struct scale_key *ret);
void scale_key_free(struct scale_key *key);

#endif
