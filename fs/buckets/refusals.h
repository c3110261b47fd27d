/* The changes of a restore or mirror that object locks have refused.
 *
 * No command can end a lock, so every later run meets the same refusals. A refusal is therefore
 * reported, and fails a run, only once. The caller stores the *record* of those that have been
 * reported: a hash of 8 bytes for each. */
#ifndef TOYSTORE_FS_BUCKETS_REFUSALS_H
#define TOYSTORE_FS_BUCKETS_REFUSALS_H

#include "base/map.h"
#include "buckets/bucket.h"

/* The hashes depend on these numbers. */
enum refusal_kind {
    REFUSAL_DELETION,
    REFUSAL_REPLACEMENT,
    REFUSAL_RETENTION,
    REFUSAL_HOLD,
    REFUSAL_OBJECT_LOCK
};

struct refusal {
    enum refusal_kind kind;
    const struct bucket *bucket;
    const char *key; /* NULL for the bucket itself; `id` is then zero */
    struct version_id id;
};

/* Starts zeroed. */
struct refusals {
    struct map current;  /* hash -> its message */
    struct map reported; /* a set of hashes */
};

void refusals_add(struct refusals *refusals, struct refusal refusal);
/* Takes a refusal back, if there is one, because a later archive no longer asks for the change. */
void refusals_withdraw(struct refusals *refusals, struct refusal refusal);

/* Adds those of a record to the reported refusals. */
void refusals_recall(struct refusals *refusals, struct slice record);
bool refusals_have_reported(const struct refusals *refusals, struct refusal refusal);
/* Prints the first 20 current refusals that have not been reported, and appends the record of all
 * of them to `record`. Returns their number. */
size_t refusals_report(const struct refusals *refusals, struct buf *record);
/* Appends the record of the current refusals that have been reported before. */
void refusals_record_repeated(const struct refusals *refusals, struct buf *record);
void refusals_free(struct refusals *refusals);

#endif
