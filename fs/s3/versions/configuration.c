/* A bucket's versioning and object lock settings (vfs/bucket_settings.h), and the removal of a
 * bucket that has had them. */
#include "s3/versions/object_lock_parser.h"
#include "s3/versions/versioning_and_object_lock.h"
#include "vfs/trusted_expiry_clock.h"
#include "vfs/vfs_hidden_bucket_dirs.h"

struct step {
    struct s3_request *request;
    s3_step_fn *next;
    void *arg;
    struct bucket_settings wanted;
};

static struct step *step_new(struct s3_request *request, s3_step_fn *next)
{
    struct step *step = s3_alloc(request, sizeof *step);
    step->request = request;
    step->next = next;
    step->arg = request;
    return step;
}

static void fail_settings(struct s3_request *request, int error, const char *why)
{
    if (error == -EPERM)
        s3_fail_with(request, S3_INVALID_BUCKET_STATE, "The bucket does not allow this: %s.", why);
    else
        s3_fail_write(request, &(struct vfs_result){.error = error, .why = why});
}

/* ---- loading ---- */

static void load_on_clock(void *arg, int error, const char *why, const struct trusted_time *time)
{
    const struct step *step = arg;
    struct s3_request *request = step->request;
    const struct store_face *face = s3_face(request);
    if (error < 0) {
        s3_fail_with(request, S3_SERVICE_UNAVAILABLE, "Object lock cannot read the time: %s", why);
        return;
    }
    request->earliest_ns = time->earliest_ns;
    request->latest_offset_ns = time->latest_ns - (int64_t)face->now_ns(face->arg);
    step->next(step->arg);
}

static void load_on_settings(void *arg, int error, const char *why,
                             const struct bucket_settings *settings)
{
    struct step *step = arg;
    struct s3_request *request = step->request;
    if (error < 0) {
        s3_fail_with(request, S3_SERVICE_UNAVAILABLE, "The bucket's settings cannot be read: %s",
                     why);
        return;
    }
    request->settings = *settings;
    request->settings.lifecycle =
        slice_of(s3_string(request, settings->lifecycle), settings->lifecycle.size);
    if (settings->object_lock && request->method != S3_GET && request->method != S3_HEAD)
        trusted_clock_start(s3_face(request), load_on_clock, step);
    else
        step->next(step->arg);
}

void s3_settings_load(struct s3_request *request, s3_step_fn *next, void *arg)
{
    if (!bucket_is_marked(request->bucket_node)) {
        next(arg);
        return;
    }
    struct step *step = step_new(request, next);
    step->arg = arg;
    bucket_settings_read(request->bucket_node, load_on_settings, step);
}

/* ---- changing ---- */

static void change_on_stored(void *arg, int error, const char *why,
                             const struct bucket_settings *settings)
{
    const struct step *step = arg;
    (void)settings;
    if (error < 0)
        fail_settings(step->request, error, why);
    else
        step->next(step->arg);
}

static void reply_ok(void *request)
{
    s3_reply(request, 200);
}

static int edit_versioning(void *arg, struct bucket_settings *settings)
{
    settings->versioning = ((const struct step *)arg)->wanted.versioning;
    return 0;
}

static int edit_lock(void *arg, struct bucket_settings *settings)
{
    const struct bucket_settings *wanted = &((const struct step *)arg)->wanted;
    settings->object_lock = true;
    settings->default_mode = wanted->default_mode;
    settings->default_days = wanted->default_days;
    settings->default_years = wanted->default_years;
    return 0;
}

static int edit_new_bucket(void *arg, struct bucket_settings *settings)
{
    (void)arg;
    settings->versioning = BUCKET_VERSIONING_ENABLED;
    settings->object_lock = true;
    return 0;
}

void s3_lock_bucket(struct s3_request *request, struct vfs_node *bucket, s3_step_fn *next)
{
    bucket_settings_change(bucket, edit_new_bucket, change_on_stored, step_new(request, next));
}

static void require_on_settings(void *arg, int error, const char *why,
                                const struct bucket_settings *settings)
{
    const struct step *step = arg;
    if (error == 0 && !settings->object_lock)
        s3_fail_with(step->request, S3_BUCKET_ALREADY_OWNED,
                     "The bucket exists without object lock; turn that on with PutBucketVersioning "
                     "and PutObjectLockConfiguration.");
    else
        change_on_stored(arg, error, why, settings);
}

void s3_require_lock(struct s3_request *request, struct vfs_node *bucket, s3_step_fn *next)
{
    bucket_settings_read(bucket, require_on_settings, step_new(request, next));
}

void s3_get_bucket_versioning(struct s3_request *request)
{
    enum bucket_versioning versioning = request->settings.versioning;
    struct s3_xml xml;
    s3_xml_begin(&xml, "VersioningConfiguration");
    if (versioning != BUCKET_UNVERSIONED)
        s3_xml_text(&xml, "Status",
                    versioning == BUCKET_VERSIONING_ENABLED ? "Enabled" : "Suspended");
    s3_reply_xml(request, 200, &xml);
}

void s3_put_bucket_versioning(struct s3_request *request)
{
    const char *status = s3_xml_child_text(request->document, "Status");
    bool enables = status && strcmp(status, "Enabled") == 0;
    struct step *step = step_new(request, reply_ok);
    step->wanted.versioning = enables ? BUCKET_VERSIONING_ENABLED : BUCKET_VERSIONING_SUSPENDED;
    if (status == NULL || (!enables && strcmp(status, "Suspended") != 0))
        s3_fail_with(request, S3_MALFORMED_XML, "The Status must be Enabled or Suspended.");
    else
        bucket_settings_change(request->bucket_node, edit_versioning, change_on_stored, step);
}

void s3_get_object_lock_configuration(struct s3_request *request)
{
    const struct bucket_settings *settings = &request->settings;
    struct s3_xml xml;
    if (!settings->object_lock) {
        s3_fail(request, S3_NO_LOCK_CONFIGURATION);
        return;
    }
    s3_xml_begin(&xml, "ObjectLockConfiguration");
    s3_xml_text(&xml, "ObjectLockEnabled", "Enabled");
    if (settings->default_mode != RETENTION_NONE) {
        s3_xml_open(&xml, "Rule");
        s3_xml_open(&xml, "DefaultRetention");
        s3_xml_text(&xml, "Mode", s3_lock_mode_name(settings->default_mode));
        s3_xml_number(&xml, settings->default_days > 0 ? "Days" : "Years",
                      settings->default_days + settings->default_years);
    }
    s3_reply_xml(request, 200, &xml);
}

void s3_put_object_lock_configuration(struct s3_request *request)
{
    struct step *step = step_new(request, reply_ok);
    enum s3_error error = s3_lock_configuration_parse(request->document, &step->wanted);
    if (error != S3_OK)
        s3_fail(request, error);
    else if (request->settings.versioning != BUCKET_VERSIONING_ENABLED)
        fail_settings(request, -EPERM, "object lock needs versioning to be enabled");
    else
        bucket_settings_change(request->bucket_node, edit_lock, change_on_stored, step);
}

/* ---- removing a bucket ---- */

struct removal {
    struct s3_request *request;
    struct versions_cursor *cursor;
    const char *key;
    struct version_history history;
    vfs_done_fn *done;
    void *arg;
};

static void removal_free(void *arg)
{
    struct removal *removal = arg;
    versions_cursor_free(removal->cursor);
    version_history_free(&removal->history);
}

/* Reports success even if the hidden directory of uploads remains: the bucket itself is gone. */
static void removal_on_annex_removed(void *arg, const struct vfs_result *result)
{
    struct removal *removal = arg;
    (void)result;
    removal->done(removal->arg, &(struct vfs_result){0});
}

/* Removes the hidden directory of uploads (vfs_hidden_bucket_dirs.h) of a removed bucket. If the
 * bucket had settings, rmdir has done that already. */
static void removal_on_removed(void *arg, const struct vfs_result *result)
{
    struct removal *removal = arg;
    if (result->error < 0 || removal->cursor)
        removal->done(removal->arg, result);
    else
        vfs_annex_remove(removal->request->bucket_node, ANNEX_UPLOADS, removal_on_annex_removed,
                         removal);
}

static void removal_remove(void *arg, const struct vfs_result *result)
{
    struct removal *removal = arg;
    struct s3_request *request = removal->request;
    if (result->error < 0)
        removal->done(removal->arg, result);
    else
        vfs_remove_bucket(s3_vfs(request), (struct vfs_path){.text = request->bucket}, VFS_RMDIR,
                          removal_on_removed, removal);
}

static void removal_on_key(void *arg, const struct vfs_result *result);

static void removal_next_key(void *arg, const struct vfs_result *result)
{
    struct removal *removal = arg;
    if (result->error < 0)
        removal->done(removal->arg, result);
    else
        versions_cursor_next(removal->cursor, removal_on_key, removal);
}

/* Refuses the removal if the key has versions. Otherwise deletes its version list, which an
 * interrupted request has left. */
static void removal_on_history(void *arg, const struct vfs_result *result)
{
    struct removal *removal = arg;
    size_t count = removal->history.count;
    version_history_free(&removal->history);
    if (result->error < 0)
        removal->done(removal->arg, result);
    else if (count > 0)
        removal->done(removal->arg,
                      &(struct vfs_result){
                          .error = -ENOTEMPTY,
                          .why = "it has old versions or delete markers; see ListObjectVersions"});
    else
        versions_change(removal->request->bucket_node, removal->key,
                        &(struct versions_change){.action = VERSIONS_TIDY}, NULL, removal_next_key,
                        removal);
}

static void removal_on_key(void *arg, const struct vfs_result *result)
{
    struct removal *removal = arg;
    struct s3_request *request = removal->request;
    if (result->error < 0) {
        removal->done(removal->arg, result);
    } else if (result->bytes.size == 0) {
        vfs_annex_prune(request->bucket_node, ANNEX_LISTS, removal_remove, removal);
    } else {
        removal->key = s3_string(request, result->bytes);
        versions_read(request->bucket_node, removal->key, &removal->history, removal_on_history,
                      removal);
    }
}

void s3_bucket_remove(struct s3_request *request, vfs_done_fn *done, void *arg)
{
    struct removal *removal = s3_alloc(request, sizeof *removal);
    *removal = (struct removal){.request = request, .done = done, .arg = arg};
    if (!bucket_is_marked(request->bucket_node)) {
        removal_remove(removal, &(struct vfs_result){0});
        return;
    }
    s3_defer(request, removal_free, removal);
    removal->cursor = versions_cursor_new(request->bucket_node, "");
    removal_next_key(removal, &(struct vfs_result){0});
}
