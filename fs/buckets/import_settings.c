/* Imports the settings of a bucket; see import.h. */
#include "buckets/import.h"

#include "client/client.h"
#include "client/settings/admin_change_log.h"

struct merge {
    struct bucket *bucket;
    const struct bucket_settings *wanted;
    enum import_authority authority;
    bool replaces_rules;
    /* Results of the last merge: the bucket's settings still differ from `wanted`; it had object
     * lock before. */
    bool keeps_own, had_lock;
};

static void merge_on_done(void *arg, int error, const char *why,
                          const struct bucket_settings *settings)
{
    bucket_on_settings(((struct merge *)arg)->bucket, error, why, settings);
}

static bool same_default(const struct bucket_settings *a, const struct bucket_settings *b)
{
    return a->default_mode == b->default_mode && a->default_days == b->default_days &&
           a->default_years == b->default_years;
}

static int merge_edit(void *arg, struct bucket_settings *own)
{
    struct merge *merge = arg;
    const struct bucket_settings *wanted = merge->wanted;
    bool follows = merge->authority == IMPORT_FOLLOWS;
    merge->had_lock = own->object_lock;
    if (wanted->object_lock && (follows || !own->object_lock)) {
        own->default_mode = wanted->default_mode;
        own->default_days = wanted->default_days;
        own->default_years = wanted->default_years;
    }
    own->object_lock |= wanted->object_lock;
    if (own->object_lock)
        own->versioning = BUCKET_VERSIONING_ENABLED;
    else if (wanted->versioning != BUCKET_UNVERSIONED &&
             (follows || own->versioning == BUCKET_UNVERSIONED))
        own->versioning = wanted->versioning;
    if (follows || merge->replaces_rules || own->lifecycle.size == 0) {
        own->lifecycle = wanted->lifecycle;
        own->lifecycle_paused = true;
    }
    merge->keeps_own = own->versioning != wanted->versioning || !same_default(own, wanted) ||
                       own->object_lock != wanted->object_lock ||
                       !slice_equal(own->lifecycle, wanted->lifecycle);
    return 0;
}

bool import_settings(struct import *import, const struct bucket_settings *wanted,
                     enum import_authority authority, bool replaces_rules)
{
    struct bucket *bucket = &import->bucket;
    struct merge merge = {bucket, wanted, authority, replaces_rules, false, false};
    bucket_next_call(bucket);
    bucket_settings_change(bucket->node, merge_edit, merge_on_done, &merge);
    if (bucket_wait(bucket) < 0) {
        import_fail(import, NULL, NULL, bucket->call.why);
        return false;
    }
    struct refusal refusal = {.kind = REFUSAL_OBJECT_LOCK, .bucket = bucket};
    if (authority == IMPORT_FOLLOWS && merge.had_lock && !wanted->object_lock)
        refusals_add(&import->outcome->refusals, refusal);
    else
        refusals_withdraw(&import->outcome->refusals, refusal);
    if (authority == IMPORT_ADDS && merge.keeps_own)
        bucket_report(bucket, NULL, NULL,
                      "this S3 bucket keeps its own versioning, object lock or lifecycle settings, "
                      "which differ from the archived ones");
    return true;
}

static int activate_edit(void *arg, struct bucket_settings *own)
{
    (void)arg;
    own->lifecycle_paused = false;
    return 0;
}

bool import_activate_rules(struct import *import)
{
    struct bucket *bucket = &import->bucket;
    struct remote *remote = bucket->io->remote;
    struct logged_change logged =
        change_describe("lifecycle", "activated the rules of %s", bucket->path);
    change_log_begin(remote, &logged);
    bucket_next_call(bucket);
    bucket_settings_change(bucket->node, activate_edit, bucket_on_settings, bucket);
    int error = bucket_wait(bucket);
    change_log_end(remote, &logged, client_exit_of_errno(error));
    if (error < 0)
        import_fail(import, NULL, NULL, bucket->call.why);
    else
        bucket_report(bucket, NULL, NULL, "its lifecycle rules are active now");
    return error == 0;
}
