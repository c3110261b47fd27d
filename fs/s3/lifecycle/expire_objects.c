/* The step of the reaper that expires current objects; see expiry_pass.h. It walks the directories
 * that a rule reaches. In a versioned bucket, a delete marker takes the place of an expired object.
 */
#include "s3/lifecycle/expiry_pass.h"

#include "s3/auth/access_keys.h"
#include "s3/auth/key_permissions.h"
#include "s3/object/object.h"
#include "s3/versions/versioning_and_object_lock.h"
#include "fs/core/store/internal_record_io.h"
#include "tree/paths.h"
#include "vfs/vfs_empty_dir_pruning.h"
#include "vfs/vfs_snapshot_exclusion.h"

#include <stdlib.h>

static void walk(struct reaper *reaper);

static struct vfs_path path_of(const struct reaper *reaper, const char *key)
{
    return (struct vfs_path){.at = reaper->bucket, .text = key};
}

static bool is_due(const struct reaper *reaper, const struct stat *attr, const struct slice *tags)
{
    return reaper_is_due(reaper, (struct lifecycle_subject){
                                     .kind = LIFECYCLE_CURRENT,
                                     .key = reaper->key,
                                     .size = S_ISREG(attr->st_mode) ? (uint64_t)attr->st_size : 0,
                                     .tags = tags,
                                     .since_s = lifecycle_written_s(attr)});
}

/* ---- one object ---- */

static void object_on_deleted(void *arg, const struct vfs_result *result)
{
    struct reaper *reaper = arg;
    reaper->totals[TOTAL_OBJECTS] += result->error == 0;
    reaper->has_deleted[reaper->depth - 1] |= result->error == 0;
    reaper_continue(reaper, result, walk);
}

static void object_delete(struct reaper *reaper, const struct vfs_result *found)
{
    if (S_ISDIR(found->attr.st_mode)) {
        vfs_rmdir_expendable(reaper->vfs, path_of(reaper, reaper->key), found->version,
                             object_on_deleted, reaper);
        return;
    }
    if (reaper->versioning == BUCKET_UNVERSIONED) {
        vfs_remove(reaper->vfs, path_of(reaper, reaper->key), VFS_UNLINK_UNWRITTEN,
                   &(struct vfs_condition){.if_version = found->version}, object_on_deleted,
                   reaper);
        return;
    }
    struct versions_change change = {
        .action = VERSIONS_MARK,
        .version = {.is_marker = true, .created_ns = reaper->time.latest_ns},
        .placement.if_version = found->version,
        .on_adoption = s3_keep_etag,
        .now_ns = reaper->time.earliest_ns};
    if (reaper->versioning == BUCKET_VERSIONING_ENABLED)
        change.version.id = version_id_new(reaper->face);
    versions_change(reaper->bucket, reaper->key, &change, NULL, object_on_deleted, reaper);
}

/* Deletes the object if it has expired. A name with siblings stays until a user resolves the
 * conflict, because the rules were checked against only one sibling. */
static void object_on_inspected(void *arg, const struct vfs_result *found)
{
    struct reaper *reaper = arg;
    struct s3_object_info object;
    if (s3_object_find(found, reaper->key, &object) == 0 && !found->siblings &&
        found->version.sequence != 0 && is_due(reaper, &found->attr, reaper_tags_of(found)))
        object_delete(reaper, found);
    else
        reaper_continue(reaper, found, walk);
}

static void object_inspect(struct reaper *reaper)
{
    vfs_inspect(reaper->vfs, path_of(reaper, reaper->key), object_on_inspected, reaper);
}

/* ---- directories ---- */

static void confirm_object(struct reaper *reaper)
{
    reaper_confirm(reaper, object_inspect);
}

static void leave_on_pruned(void *arg, const struct vfs_result *result)
{
    reaper_continue(arg, result, walk);
}

static void empty_on_pruned(void *arg, const struct vfs_result *result)
{
    reaper_continue(arg, result, result->error == 0 ? confirm_object : walk);
}

static unsigned count_slashes(const char *path)
{
    unsigned count = 0;
    for (; *path != '\0'; path++)
        count += *path == '/';
    return count;
}

/* Returns the number of components of `named`, a path from the top of the store, after the bucket's
 * name; or 0 unless it is the directory reaper->key or a directory above it. */
static unsigned depth_on_path(const struct reaper *reaper, const char *named)
{
    size_t size = strlen(reaper->name);
    if (strncmp(named, reaper->name, size) != 0 || named[size] != '/')
        return 0;
    const char *rest = named + size + 1;
    size = strlen(rest);
    if (strncmp(reaper->key, rest, size) != 0 || reaper->key[size] != '/')
        return 0;
    return count_slashes(named);
}

/* Returns how many leading directories of reaper->key must stay, because an access key names one.
 */
static unsigned directories_kept(const struct reaper *reaper, const struct s3_access_keys *keys)
{
    uint64_t kept = 0;
    for (size_t i = 0; i < keys->count; i++) {
        struct s3_grant grant;
        s3_grant_decode(keys->items[i].below, keys->items[i].read_only, &grant);
        S3_DIRECTORIES_EACH(named, &grant.below)
        kept = max_u64(kept, depth_on_path(reaper, named));
        S3_DIRECTORIES_EACH(named, &grant.except)
        kept = max_u64(kept, depth_on_path(reaper, named));
    }
    return (unsigned)kept;
}

static void prune(struct reaper *reaper, int error, const char *why, struct slice access_keys,
                  vfs_done_fn *done)
{
    struct s3_access_keys keys;
    bool is_known = s3_access_keys_decode(access_keys, &keys) && error == 0;
    unsigned kept = directories_kept(reaper, &keys);
    s3_access_keys_free(&keys);
    if (!is_known)
        reaper_continue(
            reaper,
            &(struct vfs_result){
                .error = error < 0 ? error : -EPROTO,
                .why = error < 0 ? why : "the access keys cannot be decoded; upgrade this node"},
            walk);
    else if (kept < count_slashes(reaper->key))
        vfs_prune_expendable(reaper->vfs, path_of(reaper, reaper->key), S3_XATTR_IMPLICIT, kept,
                             done, reaper);
    else
        walk(reaper);
}

static void empty_on_access_keys(void *arg, int error, const char *why, struct slice value)
{
    prune(arg, error, why, value, empty_on_pruned);
}

static void leave_on_access_keys(void *arg, int error, const char *why, struct slice value)
{
    prune(arg, error, why, value, leave_on_pruned);
}

/* Removes a directory that the walk has left, if it is empty: an implicit one at once, and any
 * other, the object "NAME/", when it has expired. Both stay unless they are expendable
 * (vfs_empty_dir_pruning.h), and no access key names them. */
static void leave(struct reaper *reaper, const struct walk_step *step)
{
    internal_record_read(reaper->face, S3_ACCESS_KEYS_RECORD,
                         step->is_empty ? empty_on_access_keys : leave_on_access_keys, reaper);
}

/* ---- the walk ---- */

static void set_key(struct reaper *reaper, const char *path, bool is_directory)
{
    reaper_set_key(reaper, path, slice_str(is_directory && *path != '\0' ? "/" : ""));
}

/* Returns true for a file that may have expired, and for a directory that may have such files. */
static bool is_candidate(void *arg, const char *directory, const struct vfs_entry *entry)
{
    struct reaper *reaper = arg;
    char *path = path_join(directory, entry->name);
    set_key(reaper, path, S_ISDIR(entry->attr.st_mode));
    free(path);
    if (strlen(reaper->key) > S3_KEY_MAX || !s3_name_is_visible(entry->name) ||
        !lifecycle_reaches(&reaper->rules, LIFECYCLE_CURRENT, reaper->key))
        return false;
    if (S_ISDIR(entry->attr.st_mode))
        return entry->node == NULL || !vfs_is_staging(entry->node);
    return S_ISREG(entry->attr.st_mode) && (entry->error < 0 || is_due(reaper, &entry->attr, NULL));
}

/* Handles one event of the walk. Returns false if the event needs no work. */
static bool take_step(struct reaper *reaper, const struct walk_step *step)
{
    const struct reply *failure = step->failure;
    set_key(reaper, step->path, S_ISDIR(step->entry->attr.st_mode));
    reaper->depth = step->depth;
    assert(step->depth < ARRAY_COUNT(reaper->has_deleted));
    if (step->event == WALK_ENTER)
        reaper->has_deleted[step->depth] = false;
    if (failure != NULL)
        reaper_continue(reaper,
                        &(struct vfs_result){.error = failure->error,
                                             .status = failure->status,
                                             .why = failure->why},
                        walk);
    else if (step->depth > 0 && step->event == WALK_FILE)
        confirm_object(reaper);
    else if (step->depth > 0 &&
             (step->is_empty || (step->event == WALK_LEAVE && reaper->has_deleted[step->depth])))
        leave(reaper, step);
    else
        return false;
    return true;
}

static void walk(struct reaper *reaper)
{
    const struct walk_step *step;
    while ((step = walker_next(reaper->walker)) != NULL && step->event != WALK_END)
        if (take_step(reaper, step))
            return;
    if (step == NULL)
        reaper->after_walker = walk;
    else
        reaper_next_step(reaper);
}

static void reaper_on_walker(void *arg)
{
    struct reaper *reaper = arg;
    reaper_step_fn *next = reaper->after_walker;
    reaper->after_walker = NULL;
    if (next != NULL)
        next(reaper);
}

void reaper_objects(struct reaper *reaper)
{
    if (!lifecycle_reaches(&reaper->rules, LIFECYCLE_CURRENT, "")) {
        reaper_next_step(reaper);
        return;
    }
    reaper->walker = walker_new(reaper->vfs, (struct vfs_path){.at = reaper->bucket},
                                &(struct walk_options){.detail = VFS_LIST_BRIEF,
                                                       .wants = is_candidate,
                                                       .wake = reaper_on_walker,
                                                       .arg = reaper});
    walk(reaper);
}
