/* The lock of one version: its headers, and the operations on its retention and legal hold. */
#include "s3/versions/object_lock_parser.h"
#include "s3/versions/versioning_and_object_lock.h"

#include <stdio.h>

#define HEADER_MODE "x-amz-object-lock-mode"
#define HEADER_DATE "x-amz-object-lock-retain-until-date"
#define HEADER_HOLD "x-amz-object-lock-legal-hold"

/* These two end the request and return false if the bucket or the key does not support locks. */
static bool check_bucket(struct s3_request *request)
{
    if (!request->settings.object_lock)
        s3_fail_with(request, S3_INVALID_REQUEST,
                     "The bucket is missing an Object Lock configuration; enable versioning, and "
                     "then PutObjectLockConfiguration.");
    return request->settings.object_lock;
}

static bool check_lockable(struct s3_request *request)
{
    if (!check_bucket(request))
        return false;
    if (!s3_key_is_directory(request->key) || s3_directory_is_lockable(request))
        return true;
    s3_fail_with(request, S3_INVALID_REQUEST,
                 "A key that ends with / can be locked once the upgrade is finished (see toystore "
                 "upgrade), and if it has at most %zu bytes.",
                 S3_KEY_MAX - strlen(S3_STAND_IN_NAME));
    return false;
}

static bool retention_has_ended(const struct s3_request *request, const struct version_lock *lock)
{
    return lock->mode != RETENTION_NONE &&
           !version_lock_holds(&(struct version_lock){lock->mode, lock->until_ms, false},
                               request->earliest_ns, false);
}

static bool check_date(struct s3_request *request, const struct version_lock *lock)
{
    if (!retention_has_ended(request, lock))
        return true;
    s3_fail_with(request, S3_INVALID_ARGUMENT, "The retain until date must be in the future.");
    return false;
}

/* ---- new objects ---- */

/* Returns the value of a header, or NULL if it is missing or empty. */
static const char *lock_header(const struct s3_request *request, const char *name)
{
    const char *value = s3_header(request, name);
    return value && value[0] != '\0' ? value : NULL;
}

bool s3_lock_take(struct s3_metadata *metadata, struct s3_request *request)
{
    struct version_lock *lock = &metadata->lock;
    if (!s3_retention_parse(lock_header(request, HEADER_MODE), lock_header(request, HEADER_DATE),
                            lock) ||
        !s3_legal_hold_parse(lock_header(request, HEADER_HOLD), lock)) {
        s3_fail_with(request, S3_INVALID_ARGUMENT,
                     "A retention needs both the mode GOVERNANCE or COMPLIANCE and a date like "
                     "2030-01-02T03:04:05Z. A legal hold is ON or OFF.");
        return false;
    }
    return (lock->mode == RETENTION_NONE && !lock->legal_hold) || check_lockable(request);
}

struct version_lock s3_lock_of_upload(const struct s3_request *request, struct version_lock given,
                                      int64_t created_ns)
{
    const struct bucket_settings *settings = &request->settings;
    if (retention_has_ended(request, &given))
        return (struct version_lock){.legal_hold = given.legal_hold};
    if (given.mode == RETENTION_NONE && settings->default_mode != RETENTION_NONE) {
        given.mode = settings->default_mode;
        given.until_ms = s3_default_retention_end(settings, created_ns);
    }
    return given;
}

void s3_lock_save(struct s3_metadata *metadata)
{
    const struct version_lock *lock = &metadata->lock;
    char date[S3_LOCK_DATE_SIZE];
    char text[2 * S3_LOCK_DATE_SIZE];
    s3_lock_date_format(lock->until_ms, date);
    snprintf(text, sizeof text, "%s %s %s", lock->legal_hold ? "ON" : "OFF", date,
             s3_lock_mode_name(lock->mode));
    if (lock->mode != RETENTION_NONE || lock->legal_hold)
        s3_metadata_set(metadata, S3_XATTR_UPLOAD_LOCK, slice_str(text));
}

/* Keeps S3_XATTR_UPLOAD_LOCK on the file, because a repeated completion reads it again. */
void s3_lock_restore(struct s3_metadata *metadata, const struct vfs_result *upload)
{
    const struct slice *stored = vfs_xattr_find(upload, S3_XATTR_UPLOAD_LOCK);
    char text[2 * S3_LOCK_DATE_SIZE] = "";
    char *rest = text;
    if (stored == NULL)
        return;
    memcpy(text, stored->data, min_size(stored->size, sizeof text - 1));
    s3_legal_hold_parse(strsep(&rest, " "), &metadata->lock);
    const char *date = strsep(&rest, " ");
    s3_retention_parse(rest, date, &metadata->lock);
    s3_metadata_set(metadata, S3_XATTR_UPLOAD_LOCK, *stored);
}

void s3_lock_reply(struct s3_request *request, const struct version_lock *lock)
{
    char date[S3_LOCK_DATE_SIZE];
    if (lock->legal_hold)
        s3_reply_header(request, HEADER_HOLD, "ON");
    if (lock->mode == RETENTION_NONE)
        return;
    s3_lock_date_format(lock->until_ms, date);
    s3_reply_header(request, HEADER_MODE, s3_lock_mode_name(lock->mode));
    s3_reply_header(request, HEADER_DATE, date);
}

/* ---- reading ---- */

static void get_on_inspected(void *arg, const struct vfs_result *found)
{
    struct s3_request *request = arg;
    const struct version_lock *lock = &request->version.lock;
    char date[S3_LOCK_DATE_SIZE];
    struct s3_xml xml;
    if (found->error < 0) {
        s3_fail_vfs(request, found);
    } else if (request->operation == S3_GET_OBJECT_LEGAL_HOLD) {
        s3_xml_begin(&xml, "LegalHold");
        s3_xml_text(&xml, "Status", lock->legal_hold ? "ON" : "OFF");
        s3_reply_xml(request, 200, &xml);
    } else if (lock->mode == RETENTION_NONE) {
        s3_fail(request, S3_NO_RETENTION);
    } else {
        s3_lock_date_format(lock->until_ms, date);
        s3_xml_begin(&xml, "Retention");
        s3_xml_text(&xml, "Mode", s3_lock_mode_name(lock->mode));
        s3_xml_text(&xml, "RetainUntilDate", date);
        s3_reply_xml(request, 200, &xml);
    }
}

void s3_get_object_retention(struct s3_request *request)
{
    if (check_bucket(request))
        s3_object_inspect(request, VERSIONS_INSPECT, get_on_inspected, request);
}

void s3_get_object_legal_hold(struct s3_request *request)
{
    s3_get_object_retention(request);
}

/* ---- changing ---- */

static void put_on_changed(void *arg, const struct vfs_result *result)
{
    struct s3_request *request = arg;
    if (result->error == 0) {
        s3_reply_header(request, "x-amz-version-id",
                        s3_version_text(request, &request->version.id));
        s3_reply(request, 200);
    } else if (result->error == -ESRCH) {
        s3_fail(request, s3_query(request, "versionId") ? S3_NO_SUCH_VERSION : S3_NO_SUCH_KEY);
    } else if (result->error == -ENODATA) {
        s3_fail_marker(request, &request->version);
    } else if (result->error != -EACCES) {
        s3_fail_write(request, result);
    } else if (request->operation == S3_PUT_OBJECT_LEGAL_HOLD) {
        s3_fail_with(request, S3_ACCESS_DENIED,
                     "Only an access key from toystore key add --bypass-governance can lift a "
                     "legal hold.");
    } else {
        s3_fail_with(
            request, S3_ACCESS_DENIED,
            "A retention can only be extended. Other changes of GOVERNANCE need the header "
            "x-amz-bypass-governance-retention and an access key with --bypass-governance.");
    }
}

struct directory_change {
    struct s3_request *request;
    struct versions_change change;
};

static void put_on_directory(void *arg, const struct vfs_result *found)
{
    struct directory_change *put = arg;
    if (found->error < 0)
        s3_fail_vfs(put->request, found);
    else
        s3_directory_lock(put->request, &put->change, put_on_changed, put->request);
}

static void put_lock(struct s3_request *request, struct versions_change *change)
{
    const char *version = s3_query(request, "versionId");
    change->on_current = version == NULL;
    if (s3_key_is_directory(request->key)) {
        struct directory_change *put = s3_alloc(request, sizeof *put);
        *put = (struct directory_change){request, *change};
        s3_object_inspect(request, VERSIONS_INSPECT, put_on_directory, put);
    } else if (version == NULL || s3_version_parse(request, version, &change->version.id)) {
        s3_versions_change(request, request->key, change, &request->version, put_on_changed,
                           request);
    }
}

void s3_put_object_retention(struct s3_request *request)
{
    const struct s3_element *document = request->document;
    struct versions_change change = s3_version_change(request, VERSIONS_RETAIN);
    if (!check_lockable(request))
        return;
    if (!s3_retention_parse(s3_xml_child_text(document, "Mode"),
                            s3_xml_child_text(document, "RetainUntilDate"), &change.version.lock))
        s3_fail_with(request, S3_MALFORMED_XML,
                     "A Retention has the Mode GOVERNANCE or COMPLIANCE and a RetainUntilDate like "
                     "2030-01-02T03:04:05Z, or neither.");
    else if (check_date(request, &change.version.lock))
        put_lock(request, &change);
}

void s3_put_object_legal_hold(struct s3_request *request)
{
    const char *status = s3_xml_child_text(request->document, "Status");
    struct versions_change change = s3_version_change(request, VERSIONS_HOLD);
    if (!check_lockable(request))
        return;
    if (status == NULL || !s3_legal_hold_parse(status, &change.version.lock))
        s3_fail_with(request, S3_MALFORMED_XML, "A LegalHold has the Status ON or OFF.");
    else
        put_lock(request, &change);
}
