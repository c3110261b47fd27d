/* The step of the reaper that expires noncurrent versions and lone delete markers; see
 * expiry_pass.h.
 *
 * A key's list is read once, and its versions are judged from the oldest to the newest. Each change
 * rewrites the whole list, so the expired ones are deleted in at most BATCHES_MAX batches. The
 * version store keeps one that has been locked, or has become current, since the list was read. */
#include "s3/lifecycle/expiry_pass.h"

#include "fs/core/store/keys.h"
#include "s3/object/object.h"

#include <stdlib.h>

/* Small batches shorten the time between reading a version's tags and deleting it. */
enum { BATCH_SIZE_MIN = 64, BATCHES_MAX = 8 };

static const struct slice no_tags;

static void next_key(struct reaper *reaper);
static void next_version(struct reaper *reaper);

static const struct object_version *version_of(const struct reaper *reaper,
                                               const struct reaper_version *judged)
{
    return &reaper->history.versions[judged->position];
}

/* Returns true if the version has expired, with its age counted from `since_ns`. Pass the newest
 * version only if it is a delete marker without older versions. NULL `tags` match every rule. */
static bool is_due_since(const struct reaper *reaper, const struct reaper_version *judged,
                         const struct slice *tags, int64_t since_ns)
{
    const struct object_version *version = version_of(reaper, judged);
    return reaper_is_due(
        reaper, (struct lifecycle_subject){.kind = judged->position > 0 ? LIFECYCLE_NONCURRENT
                                                                        : LIFECYCLE_LONE_MARKER,
                                           .key = reaper->key,
                                           .size = version->size,
                                           .tags = version->is_marker ? &no_tags : tags,
                                           .since_s = since_ns / NS_PER_SECOND,
                                           .newer_noncurrent = judged->newer});
}

static bool is_listed_as_due(const struct reaper *reaper, const struct reaper_version *judged,
                             const struct slice *tags)
{
    const struct object_version *version = version_of(reaper, judged);
    int64_t since_ns = version->created_ns;
    if (judged->position > 0 && version[-1].created_ns > since_ns)
        since_ns = version[-1].created_ns;
    return is_due_since(reaper, judged, tags, since_ns);
}

/* Returns true if the version has expired. If a mount has moved an old file over the version, its
 * age counts from that move, and not from the file's time. */
static bool is_due(const struct reaper *reaper, const struct reaper_version *judged,
                   const struct slice *tags)
{
    bool is_replaced = judged->position == 1 && reaper->history.replaced_ns != 0 &&
                       !version_of(reaper, judged)->is_marker;
    return is_listed_as_due(reaper, judged, tags) &&
           (!is_replaced || is_due_since(reaper, judged, tags, reaper->history.replaced_ns));
}

/* ---- finishing a key ---- */

static void key_on_done(void *arg, const struct vfs_result *result)
{
    reaper_continue(arg, result, next_key);
}

/* Stores a delete marker, from whose time later runs count, and continues with the next key. */
static void keep_marker(struct reaper *reaper, int64_t time_ns)
{
    struct versions_change keep = {.action = VERSIONS_KEEP_MARKER,
                                   .version.created_ns = time_ns,
                                   .placement.if_version = reaper->history.file_version};
    versions_change(reaper->bucket, reaper->key, &keep, NULL, key_on_done, reaper);
}

/* Records `replaced_ns` in a delete marker. Each change of a directory advances that estimate, so
 * the replaced version might otherwise never expire. */
static void keep_replacement_time(struct reaper *reaper)
{
    int64_t replaced_ns = reaper->history.replaced_ns;
    keep_marker(reaper,
                replaced_ns < reaper->time.latest_ns ? replaced_ns : reaper->time.latest_ns);
}

static bool lone_marker_is_due(const struct reaper *reaper)
{
    const struct object_version *newest = reaper->history.versions;
    return reaper->history.count == 1 && newest->is_marker && newest->is_stored &&
           is_due(reaper, &(struct reaper_version){0}, NULL);
}

static void lone_marker_on_deleted(void *arg, const struct vfs_result *result)
{
    struct reaper *reaper = arg;
    reaper->totals[TOTAL_MARKERS] += result->error == 0;
    key_on_done(reaper, result);
}

static void lone_marker_delete(struct reaper *reaper)
{
    const struct object_version *marker = reaper->history.versions;
    struct versions_change change = {.action = VERSIONS_DELETE,
                                     .version.id = marker->id,
                                     .if_identity = marker->identity,
                                     .if_position = VERSIONS_ALONE,
                                     .now_ns = reaper->time.earliest_ns};
    if (lone_marker_is_due(reaper))
        versions_change(reaper->bucket, reaper->key, &change, NULL, lone_marker_on_deleted, reaper);
    else
        next_key(reaper);
}

static void end_key(struct reaper *reaper)
{
    if (reaper->batch.is_postponed)
        reaper_confirm(reaper, keep_replacement_time);
    else if (lone_marker_is_due(reaper))
        reaper_confirm(reaper, lone_marker_delete);
    else
        next_key(reaper);
}

/* ---- one batch ---- */

void reaper_batch_free(struct reaper_batch *batch)
{
    free(batch->versions);
    free(batch->pruned);
    arena_free(&batch->tags);
    *batch = (struct reaper_batch){0};
}

/* Counts the deleted versions, and subtracts them from history.count. */
static void batch_on_deleted(void *arg, const struct vfs_result *result)
{
    struct reaper *reaper = arg;
    struct reaper_batch *batch = &reaper->batch;
    for (size_t i = 0; result->error == 0 && i < batch->count; i++) {
        bool is_marker = version_of(reaper, &batch->versions[i])->is_marker;
        reaper->totals[is_marker ? TOTAL_MARKERS : TOTAL_VERSIONS] += batch->pruned[i].is_gone;
        reaper->history.count -= batch->pruned[i].is_gone;
    }
    batch->count = 0;
    arena_free(&batch->tags);
    reaper_continue(reaper, result, next_version);
}

/* Deletes the versions of the batch that are still expired by the time that was just read. */
static void batch_delete(struct reaper *reaper)
{
    struct reaper_batch *batch = &reaper->batch;
    size_t count = 0;
    for (size_t i = 0; i < batch->count; i++) {
        struct reaper_version judged = batch->versions[i];
        if (!is_due(reaper, &judged, &judged.tags))
            continue;
        batch->versions[count] = judged;
        batch->pruned[count++] =
            (struct pruned_version){.identity = version_of(reaper, &judged)->identity};
    }
    batch->count = count;
    struct versions_change change = {.action = VERSIONS_PRUNE,
                                     .pruned = batch->pruned,
                                     .pruned_count = count,
                                     .now_ns = reaper->time.earliest_ns};
    versions_change(reaper->bucket, reaper->key, &change, NULL, batch_on_deleted, reaper);
}

/* ---- one version ---- */

static void judge(struct reaper *reaper, const struct slice *tags)
{
    struct reaper_batch *batch = &reaper->batch;
    struct reaper_version judged = reaper->judged;
    if (!is_due(reaper, &judged, tags)) {
        batch->is_postponed = is_listed_as_due(reaper, &judged, tags);
    } else if (version_lock_holds(&version_of(reaper, &judged)->lock, reaper->time.earliest_ns,
                                  false)) {
        reaper->totals[TOTAL_LOCKED]++;
    } else {
        judged.tags = tags->size > 0 ? arena_copy(&batch->tags, *tags) : no_tags;
        batch->versions[batch->count++] = judged;
    }
}

/* Checks a version against the rules with its tags. If its data and tags are lost, it stays. */
static void version_on_inspected(void *arg, const struct vfs_result *found)
{
    if (found->error == 0)
        judge(arg, reaper_tags_of(found));
    reaper_continue(arg, found, next_version);
}

static void next_version(struct reaper *reaper)
{
    struct reaper_batch *batch = &reaper->batch;
    struct reaper_version *judged = &reaper->judged;
    while (judged->position > 1 && batch->count < batch->size) {
        judged->position--;
        const struct object_version *version = version_of(reaper, judged);
        judged->newer -= !version->is_marker;
        if (!version->is_stored || !is_listed_as_due(reaper, judged, NULL))
            continue;
        if (!version->is_marker && !is_due(reaper, judged, &no_tags)) { /* its tags may matter */
            versions_open_stored(reaper->bucket, reaper->key, version, VERSIONS_INSPECT,
                                 version_on_inspected, reaper);
            return;
        }
        judge(reaper, &no_tags);
    }
    if (batch->count > 0)
        reaper_confirm(reaper, batch_delete);
    else
        end_key(reaper);
}

/* ---- the stand-in of a directory object that has had a lock (versions/directory_object_lock.c)
 * ----
 *
 * It never has a visible file, and is noncurrent only while the directory is missing or implicit.
 * A stored marker would list the directory as deleted for good. */

static const struct reaper_version stand_in = {.position = 1};

/* Returns the key of the stand-in's directory, or nothing if reaper->key is no stand-in. */
static struct slice stand_in_directory(const struct reaper *reaper)
{
    const char *slash = strrchr(reaper->key, '/');
    bool is_stand_in = slash && strcmp(slash + 1, S3_STAND_IN_NAME) == 0;
    return slice_of(reaper->key, is_stand_in ? (size_t)(slash + 1 - reaper->key) : 0);
}

static void stand_in_on_deleted(void *arg, const struct vfs_result *result)
{
    struct reaper *reaper = arg;
    reaper->totals[TOTAL_VERSIONS] += result->error == 0;
    reaper->totals[TOTAL_LOCKED] += result->error == -EACCES;
    key_on_done(reaper, result->error == -EACCES ? &(struct vfs_result){0} : result);
}

static void stand_in_on_inspected(void *arg, const struct vfs_result *found)
{
    struct reaper *reaper = arg;
    const struct object_version *version = version_of(reaper, &stand_in);
    struct versions_change change = {.action = VERSIONS_DELETE,
                                     .version.id = version->id,
                                     .leaves_file = true,
                                     .if_identity = version->identity,
                                     .now_ns = reaper->time.earliest_ns};
    if (found->error == 0 && is_due(reaper, &stand_in, reaper_tags_of(found)))
        versions_change(reaper->bucket, reaper->key, &change, NULL, stand_in_on_deleted, reaper);
    else
        key_on_done(reaper, found);
}

static void stand_in_on_directory(void *arg, const struct vfs_result *found)
{
    struct reaper *reaper = arg;
    struct s3_object_info object;
    char *key = base_string(stand_in_directory(reaper));
    int error = s3_object_find(found, key, &object);
    free(key);
    if (error == -ENOENT)
        versions_open_stored(reaper->bucket, reaper->key, version_of(reaper, &stand_in),
                             VERSIONS_INSPECT, stand_in_on_inspected, reaper);
    else
        key_on_done(reaper, found);
}

static void stand_in_on_confirmed(struct reaper *reaper)
{
    char *key = base_string(stand_in_directory(reaper));
    vfs_inspect(reaper->vfs, (struct vfs_path){.at = reaper->bucket, .text = key},
                stand_in_on_directory, reaper);
    free(key);
}

static void judge_stand_in(struct reaper *reaper)
{
    const struct version_history *history = &reaper->history;
    if (history->count == 2 && !history->versions[1].is_marker && is_due(reaper, &stand_in, NULL))
        reaper_confirm(reaper, stand_in_on_confirmed);
    else
        next_key(reaper);
}

/* ---- one key ---- */

/* Dates the current version, a file from a mount, by the file's own time, so that judge() notices
 * when `replaced_ns` postpones an expiry. The time in the history is of no use for that: it
 * advances with each change of a moved directory above the file. */
static void key_on_file(void *arg, const struct vfs_result *found)
{
    struct reaper *reaper = arg;
    if (found->error < 0 || !op_equal(&found->version, &reaper->history.file_version)) {
        key_on_done(reaper, found);
        return;
    }
    int64_t written_s = lifecycle_written_s(&found->attr);
    bool is_earlier = written_s < reaper->time.latest_ns / NS_PER_SECOND;
    reaper->history.versions[0].created_ns = !is_earlier     ? reaper->time.latest_ns
                                             : written_s > 0 ? written_s * NS_PER_SECOND
                                                             : 0;
    next_version(reaper);
}

static void key_on_history(void *arg, const struct vfs_result *result)
{
    struct reaper *reaper = arg;
    const struct version_history *history = &reaper->history;
    if (result->error < 0 || history->count == 0) {
        key_on_done(reaper, result);
        return;
    }
    if (stand_in_directory(reaper).size > 0) {
        judge_stand_in(reaper);
        return;
    }
    struct reaper_batch *batch = &reaper->batch;
    reaper_batch_free(batch);
    batch->size =
        max_u64(min_size(BATCH_SIZE_MIN, history->count), history->count / BATCHES_MAX + 1);
    batch->versions = base_alloc(batch->size * sizeof *batch->versions);
    batch->pruned = base_alloc(batch->size * sizeof *batch->pruned);
    reaper->judged = (struct reaper_version){.position = history->count};
    for (size_t i = 1; i < history->count; i++)
        reaper->judged.newer += !history->versions[i].is_marker;
    /* If a mount has removed the file, nobody knows when, so the days count from now. */
    if (history->versions[0].is_marker && !history->versions[0].is_stored)
        keep_marker(reaper, reaper->time.latest_ns);
    else if (history->replaced_ns != 0 && !history->versions[0].is_stored)
        vfs_stat(reaper->vfs, (struct vfs_path){.at = reaper->bucket, .text = reaper->key},
                 key_on_file, reaper);
    else
        next_version(reaper);
}

static void read_history(struct reaper *reaper)
{
    version_history_free(&reaper->history);
    reaper->history = (struct version_history){0};
    versions_read(reaper->bucket, reaper->key, &reaper->history, key_on_history, reaper);
}

static bool rules_reach(const struct reaper *reaper, const char *key)
{
    return lifecycle_reaches(&reaper->rules, LIFECYCLE_NONCURRENT, key) ||
           lifecycle_reaches(&reaper->rules, LIFECYCLE_LONE_MARKER, key);
}

static void cursor_on_key(void *arg, const struct vfs_result *result)
{
    struct reaper *reaper = arg;
    if (result->error < 0 || result->bytes.size == 0) {
        reaper_continue(reaper, result, reaper_next_step);
        return;
    }
    reaper_set_key(reaper, "", result->bytes);
    (rules_reach(reaper, reaper->key) ? read_history : next_key)(reaper);
}

static void next_key(struct reaper *reaper)
{
    versions_cursor_next(reaper->cursor, cursor_on_key, reaper);
}

void reaper_versions(struct reaper *reaper)
{
    if (reaper->versioning == BUCKET_UNVERSIONED || !rules_reach(reaper, "")) {
        reaper_next_step(reaper);
        return;
    }
    reaper->cursor = versions_cursor_new(reaper->bucket, "");
    next_key(reaper);
}
