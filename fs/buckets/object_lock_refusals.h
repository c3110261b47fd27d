/* The changes of a restore or mirror that object locks have refused.
 *
 * No command can end a lock, so every later run meets the same refusals. A refusal is therefore
 * reported, and fails a run, only once. The caller stores the *record* of those that have been
 * reported: a hash of 8 bytes for each. */
#ifndef TOYSTORE_FS_BUCKETS_OBJECT_LOCK_REFUSALS_H
#define TOYSTORE_FS_BUCKETS_OBJECT_LOCK_REFUSALS_H

#include "base/scratch_map.h"
#include "buckets/bucket.h"
#include "tree/scratch_file_buffer.h"

/* The kind of change that an object lock has refused. Never renumber: stored hashes depend on the
 * values. */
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
    /* The object's key; NULL, with a zero `id`, for a change to the bucket itself. */
    const char *key;
    struct version_id id;
};

struct refusal_set {
    size_t count;
    struct scratch_map states; /* hash of a refused change -> bool: true while it is in the set */
};

/* The changes that object locks have refused. Starts zeroed, and uses spill_space(), which the
 * caller checks for errors before it trusts a report. */
struct refusals {
    struct refusal_set current, reported;
    /* The hash and message of each change refused in this run, even if withdrawn since. */
    struct scratch_buf log;
};

void refusals_add(struct refusals *refusals, struct refusal refusal);
/* Forgets a change that an object lock has refused, once the restore or mirror no longer needs
 * it. */
void refusals_withdraw(struct refusals *refusals, struct refusal refusal);

/* Loads `record`, the hashes of the refused changes that earlier runs have reported. */
void refusals_recall(struct refusals *refusals, struct slice record);
bool refusals_have_reported(struct refusals *refusals, struct refusal refusal);
/* Returns the number of changes that object locks have refused and no earlier run has reported, and
 * prints the first 20. Appends the hashes of all these new refusals to `record`, unless that is
 * NULL. */
size_t refusals_report(struct refusals *refusals, struct buf *record);
/* Appends to `record` the hash of each change that an object lock has refused in this run. */
void refusals_record_current(struct refusals *refusals, struct scratch_buf *record);
void refusals_free(struct refusals *refusals);

#endif
