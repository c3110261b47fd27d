/* locked_bucket_rename_warnings: the part of a verdict about S3 buckets with object lock that have
 * lost their name. */
#include "verdict/verdict_priv.h"

#include "fs/core/store/renamed_locked_buckets.h"

#include <stdlib.h>

enum { NAMED_MAX = 10 }; /* the next ones appear when these have been dealt with */

static void warn_of(struct judgement *judgement, const struct displaced_bucket *bucket)
{
    char *former = base_string(bucket->former), *name = base_string(bucket->name);
    if (*name != '\0')
        warning_add(judgement, KIND_locked_bucket_moved, WARNING_PLAIN, NULL,
                    "the S3 bucket %s has object lock and was renamed to %s, so uploads to its "
                    "former name fail or may not be locked" REMEDY
                    "rename it back, or if that was intended, enable its versioning again with "
                    "PutBucketVersioning",
                    warning_path(former), warning_path(name));
    else /* only a bucket without versions can be removed, so no locked object is hidden */
        warning_add(judgement, KIND_locked_bucket_moved, WARNING_ADVISORY, NULL,
                    "the S3 bucket %s had object lock and was removed without S3, so uploads to "
                    "its name fail or may not be locked" REMEDY
                    "give that name a bucket with object lock again; you can then delete it with "
                    "DeleteBucket",
                    warning_path(former));
    free(former);
    free(name);
}

void judge_buckets(struct judgement *judgement)
{
    const struct verdict_record *items = judgement->evidence->records->items;
    const struct verdict_record *stored = &items[RECORD_DISPLACED_BUCKETS];
    if (stored->state == RECORD_ABSENT || items[RECORD_LOSSES].state == RECORD_UNKNOWN)
        return; /* without a quorum, another warning says that all records are unknown */
    struct cursor cursor =
        cursor_of(stored->value.size > 0 ? buf_slice(&stored->value) : slice_str(""));
    struct displaced_bucket bucket;
    for (size_t i = 0; i < NAMED_MAX && displaced_buckets_next(&cursor, &bucket); i++)
        warn_of(judgement, &bucket);
    if (stored->state == RECORD_UNKNOWN || cursor.bad)
        warning_add(judgement, KIND_buckets_unknown, WARNING_ADVISORY, NULL,
                    "cannot read whether an S3 bucket with object lock was renamed" REMEDY "%s",
                    advise_on_unread_record(judgement));
}
