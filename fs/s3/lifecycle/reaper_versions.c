/* The step of the reaper that expires noncurrent versions and lone delete markers; see reaper.h.
 * Each key's versions are judged from the oldest to the newest. The version store refuses to delete
 * a locked one, or one that has become current meanwhile. */
#include "s3/lifecycle/reaper.h"

#include "s3/object/object.h"

static void next_key(struct reaper *reaper);
static void next_version(struct reaper *reaper);

static const struct object_version *judged(const struct reaper *reaper)
{
    return &reaper->history.versions[reaper->position];
}

/* The newest version is judged only if it is a marker, and all others have gone. */
static bool is_due_since(const struct reaper *reaper, const struct slice *tags, int64_t since_ns)
{
    static const struct slice no_tags;
    const struct object_version *version = judged(reaper);
    return reaper_is_due(
        reaper, (struct lifecycle_subject){.kind = reaper->position > 0 ? LIFECYCLE_NONCURRENT
                                                                        : LIFECYCLE_LONE_MARKER,
                                           .key = reaper->key,
                                           .size = version->size,
                                           .tags = version->is_marker ? &no_tags : tags,
                                           .since_s = since_ns / NS_PER_SECOND,
                                           .newer_noncurrent = reaper->newer});
}

static bool is_due(const struct reaper *reaper, const struct slice *tags)
{
    const struct object_version *version = judged(reaper);
    int64_t since_ns = version->created_ns;
    if (reaper->position > 0 && version[-1].created_ns > since_ns)
        since_ns = version[-1].created_ns;
    return is_due_since(reaper, tags, since_ns);
}

static void key_on_done(void *arg, const struct vfs_result *result)
{
    reaper_continue(arg, result, next_key);
}

/* Ends the key's turn with a delete marker, from whose time later runs count. */
static void keep_marker(struct reaper *reaper, int64_t time_ns)
{
    struct versions_change keep = {.action = VERSIONS_KEEP_MARKER,
                                   .version.created_ns = time_ns,
                                   .placement.if_version = reaper->history.file_version};
    versions_change(reaper->bucket, reaper->key, &keep, NULL, key_on_done, reaper);
}

/* ---- one version ---- */

static void version_on_deleted(void *arg, const struct vfs_result *result)
{
    struct reaper *reaper = arg;
    if (result->error == 0) {
        reaper->totals[judged(reaper)->is_marker ? TOTAL_MARKERS : TOTAL_VERSIONS]++;
        reaper->history.count--;
    }
    if (result->error == -EACCES) {
        reaper->totals[TOTAL_LOCKED]++;
        next_version(reaper);
    } else {
        reaper_continue(reaper, result, next_version);
    }
}

static void version_delete(struct reaper *reaper)
{
    struct versions_change change = {.action = VERSIONS_DELETE,
                                     .version.id = judged(reaper)->id,
                                     .if_identity = judged(reaper)->identity,
                                     .if_position = reaper->position > 0 ? VERSIONS_NONCURRENT
                                                                         : VERSIONS_ALONE,
                                     .now_ns = reaper->time.earliest_ns};
    versions_change(reaper->bucket, reaper->key, &change, NULL, version_on_deleted, reaper);
}

/* A version whose data is lost stays: nobody can tell whether the rule's tags match it.
 *
 * An old file may have replaced the version only recently, by a move. Each change of a directory
 * advances that estimate, so a marker fixes it; or else the version might never expire. */
static void version_on_inspected(void *arg, const struct vfs_result *found)
{
    struct reaper *reaper = arg;
    int64_t replaced_ns = reaper->position == 1 ? reaper->history.replaced_ns : 0;
    if (found->error < 0 || !is_due(reaper, reaper_tags_of(found)))
        reaper_continue(reaper, found, next_version);
    else if (replaced_ns == 0 || is_due_since(reaper, reaper_tags_of(found), replaced_ns))
        version_delete(reaper);
    else
        keep_marker(reaper,
                    replaced_ns < reaper->time.latest_ns ? replaced_ns : reaper->time.latest_ns);
}

static void version_on_confirmed(struct reaper *reaper)
{
    if (!judged(reaper)->is_marker)
        versions_open_stored(reaper->bucket, reaper->key, judged(reaper), VERSIONS_INSPECT,
                             version_on_inspected, reaper);
    else if (is_due(reaper, NULL))
        version_delete(reaper);
    else
        next_version(reaper);
}

/* Only the versions before `position` are still as they were read; history.count counts those that
 * have not been deleted. */
static void next_version(struct reaper *reaper)
{
    while (reaper->position > 0) {
        reaper->position--;
        const struct object_version *version = judged(reaper);
        reaper->newer -= reaper->position > 0 && !version->is_marker;
        bool may_go = reaper->position > 0 || (version->is_marker && reaper->history.count == 1);
        if (may_go && version->is_stored && is_due(reaper, NULL)) {
            reaper_confirm(reaper, version_on_confirmed);
            return;
        }
    }
    next_key(reaper);
}

/* ---- one key ---- */

static void key_on_history(void *arg, const struct vfs_result *result)
{
    struct reaper *reaper = arg;
    const struct version_history *history = &reaper->history;
    if (result->error < 0 || history->count == 0) {
        key_on_done(reaper, result);
        return;
    }
    reaper->position = history->count;
    reaper->newer = 0;
    for (size_t i = 1; i < history->count; i++)
        reaper->newer += !history->versions[i].is_marker;
    /* If a mount has removed the file, nobody knows when, so the days count from now. */
    if (history->versions[0].is_marker && !history->versions[0].is_stored)
        keep_marker(reaper, reaper->time.latest_ns);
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
