/* Object lock on directory objects. Such an object has only the version null, and is a directory,
 * which cannot be cloned. Its lock is therefore on a *stand-in*: the version null of a key inside
 * it that no request can name. That is an empty file with the directory's attributes, and never has
 * a visible file. Backups, mirrors and checks treat it like any other version.
 *
 * While the directory is missing or implicit, the stand-in is listed below a delete marker. */
#include "s3/versions/versioning_and_object_lock.h"

#include "wire/messages.h"

enum { TRIES_MAX = 8 };

static const struct version_id null_id;

bool s3_has_stand_in(const struct s3_request *request, const char *key)
{
    return request->settings.object_lock && s3_key_is_directory(key);
}

static const char *stand_in_of(struct s3_request *request, const char *key)
{
    return s3_format(request, "%s" S3_STAND_IN_NAME, key);
}

/* One call of any function below. */
struct call {
    struct s3_request *request;
    const char *key, *stand_in;
    struct versions_change change;
    struct object_version version, *ret;
    struct version_history *history;
    struct vfs_file *file;          /* the staged file for a new stand-in */
    const struct s3_writer *writer; /* the writer if the call is part of an upload, or NULL */
    unsigned tries;
    vfs_done_fn *done;
    void *arg;
};

static void call_on_request_freed(void *arg)
{
    vfs_close(((struct call *)arg)->file);
}

static struct call *call_new(struct s3_request *request, const char *key, vfs_done_fn *done,
                             void *arg)
{
    struct call *call = s3_alloc(request, sizeof *call);
    *call = (struct call){.request = request,
                          .key = s3_string(request, slice_str(key)),
                          .stand_in = stand_in_of(request, key),
                          .done = done,
                          .arg = arg};
    s3_defer(request, call_on_request_freed, call);
    return call;
}

static void inspect_directory(struct call *call, vfs_done_fn *done)
{
    vfs_inspect(s3_vfs(call->request), s3_object_path(call->request, call->key), done, call);
}

static void inspect_stand_in(struct call *call, vfs_done_fn *done)
{
    versions_open(call->request->bucket_node, call->stand_in, &null_id, VERSIONS_INSPECT,
                  &call->version, done, call);
}

static int find_directory(const struct call *call, const struct vfs_result *found)
{
    struct s3_object_info object;
    return s3_object_find(found, call->key, &object);
}

/* Returns the attributes of `found`, with copies of user.s3.* that last as long as the request. */
static struct vfs_attributes attributes_of(struct s3_request *request,
                                           const struct vfs_result *found)
{
    struct s3_metadata *metadata = s3_metadata_new(request);
    for (size_t i = 0; i < found->count; i++)
        if (strncmp(found->xattrs[i].name, S3_XATTR_PREFIX, strlen(S3_XATTR_PREFIX)) == 0)
            s3_metadata_set(metadata, found->xattrs[i].name, found->xattrs[i].value);
    return (struct vfs_attributes){.attr = found->attr,
                                   .xattrs = metadata->xattrs,
                                   .xattr_count = metadata->count,
                                   .xattr_prefix = S3_XATTR_PREFIX};
}

/* ---- reading ---- */

static void open_on_stand_in(void *arg, const struct vfs_result *found)
{
    struct call *call = arg;
    struct vfs_result directory = *found;
    directory.attr.st_mode = S_IFDIR | (found->attr.st_mode & ~(mode_t)S_IFMT);
    call->done(call->arg, &directory);
}

static void open_on_directory(void *arg, const struct vfs_result *found)
{
    struct call *call = arg;
    int error = find_directory(call, found);
    bool is_kept = call->ret->is_stored;
    bool wants_null = !call->change.on_current && version_id_is_null(&call->change.version.id);
    bool wants_marker = call->change.on_current || version_id_is_implied(&call->change.version.id);
    if (error == -ENOENT && is_kept && wants_null) {
        inspect_stand_in(call, open_on_stand_in);
    } else if (error == -ENOENT && is_kept && wants_marker) {
        *call->ret = (struct object_version){
            .id = version_id_implied(), .is_marker = true, .created_ns = call->ret->created_ns};
        call->done(call->arg, &(struct vfs_result){.error = -ENODATA, .why = "a delete marker"});
    } else if (error == -ENOENT || (error == 0 && !call->change.on_current && !wants_null)) {
        call->done(call->arg, &(struct vfs_result){.error = -ENOENT, .why = "no such object"});
    } else {
        call->done(call->arg, found);
    }
}

static void open_on_history(void *arg, const struct vfs_result *result)
{
    struct call *call = arg;
    const struct object_version *kept = version_history_find(call->history, &null_id);
    *call->ret = kept ? *kept : (struct object_version){0};
    call->ret->place = NULL;
    version_history_free(call->history);
    if (result->error < 0)
        call->done(call->arg, result);
    else
        inspect_directory(call, open_on_directory);
}

void s3_directory_open(struct s3_request *request, const struct version_id *id,
                       struct object_version *ret, vfs_done_fn *done, void *arg)
{
    struct call *call = call_new(request, request->key, done, arg);
    call->change.on_current = id == NULL;
    call->change.version.id = id ? *id : null_id;
    call->ret = ret;
    call->history = s3_alloc(request, sizeof *call->history);
    versions_read_stored(request->bucket_node, call->stand_in, call->history, open_on_history,
                         call);
}

static void history_on_directory(void *arg, const struct vfs_result *found)
{
    struct call *call = arg;
    struct version_history *history = call->history;
    int error = find_directory(call, found);
    if (error == 0 && !history->versions[0].is_stored) /* the marker for the missing file */
        memmove(history->versions, history->versions + 1,
                --history->count * sizeof *history->versions);
    call->done(call->arg, error == -ENOENT ? &(struct vfs_result){0} : found);
}

static void history_on_read(void *arg, const struct vfs_result *result)
{
    struct call *call = arg;
    if (result->error < 0 || call->history->count == 0)
        call->done(call->arg, result);
    else
        inspect_directory(call, history_on_directory);
}

void s3_directory_history(struct s3_request *request, const char *key, struct version_history *ret,
                          vfs_done_fn *done, void *arg)
{
    struct call *call = call_new(request, key, done, arg);
    call->history = ret;
    versions_read(request->bucket_node, call->stand_in, ret, history_on_read, call);
}

/* ---- locking ---- */

static void lock_change(struct call *call);

static bool is_lock(const struct version_lock *lock)
{
    return lock->mode != RETENTION_NONE || lock->legal_hold;
}

static void lock_on_imported(void *arg, const struct vfs_result *result)
{
    struct call *call = arg;
    vfs_close(call->file);
    call->file = NULL;
    if (result->error == -EEXIST)
        lock_change(call);
    else
        call->done(call->arg, result);
}

static void lock_on_directory(void *arg, const struct vfs_result *found)
{
    const int64_t second_ns = 1000000000;
    struct call *call = arg;
    struct s3_request *request = call->request;
    int error = find_directory(call, found);
    const struct version_lock *lock = &call->change.version.lock;
    if (error < 0 || !is_lock(lock)) {
        const struct vfs_result missing = {.error = call->writer ? -EAGAIN : -ESRCH,
                                           .why = "no such object"};
        call->done(call->arg, error == -ENOENT ? &missing : found);
        return;
    }
    struct versions_change import = {.action = VERSIONS_IMPORT,
                                     .version.lock = *lock,
                                     .leaves_file = true,
                                     .file = &call->file,
                                     .placement.attributes = attributes_of(request, found)};
    import.version.created_ns =
        found->attr.st_mtim.tv_sec * second_ns + found->attr.st_mtim.tv_nsec;
    import.placement.attributes.set = VFS_SET_EXACTLY;
    import.placement.attributes.attr.st_mode = S_IFREG | (found->attr.st_mode & ~(mode_t)S_IFMT);
    call->file = vfs_stage(s3_vfs(request));
    s3_versions_change(request, call->stand_in, &import, NULL, lock_on_imported, call);
}

static void lock_on_changed(void *arg, const struct vfs_result *result)
{
    struct call *call = arg;
    struct versions_change *change = &call->change;
    if (result->error == -ESRCH) {
        inspect_directory(call, lock_on_directory);
    } else if (result->error == 0 && call->writer && change->action == VERSIONS_RETAIN &&
               change->version.lock.legal_hold) {
        change->action = VERSIONS_HOLD;
        lock_change(call);
    } else {
        call->done(call->arg, result);
    }
}

static void lock_change(struct call *call)
{
    call->change.leaves_file = true;
    call->change.on_current = false;
    call->change.version.id = null_id;
    if (++call->tries > TRIES_MAX)
        call->done(call->arg, &(struct vfs_result){.error = -EAGAIN, .why = "it keeps changing"});
    else
        s3_versions_change(call->request, call->stand_in, &call->change, &call->version,
                           lock_on_changed, call);
}

bool s3_directory_is_lockable(struct s3_request *request)
{
    return s3_cluster_allows(request, PROTOCOL_DIRECTORY_LOCKS) &&
           strlen(request->key) + strlen(S3_STAND_IN_NAME) <= S3_KEY_MAX;
}

void s3_directory_lock(struct s3_request *request, const struct versions_change *change,
                       vfs_done_fn *done, void *arg)
{
    struct call *call = call_new(request, request->key, done, arg);
    call->change = *change;
    lock_change(call);
}

/* ---- uploading: that replaces the directory's only version, which keeps a stronger lock ---- */

static void upload_on_stored(void *arg, const struct vfs_result *result)
{
    struct call *call = arg;
    if (result->error == 0 && is_lock(&call->change.version.lock))
        lock_change(call);
    else
        call->done(call->arg, result);
}

static void upload_on_history(void *arg, const struct vfs_result *result)
{
    struct call *call = arg;
    struct s3_request *request = call->request;
    struct versions_change *change = &call->change;
    struct version_lock *lock = &change->version.lock;
    const struct object_version *kept = version_history_find(call->history, &null_id);
    struct version_lock old = kept ? kept->lock : (struct version_lock){0};
    version_history_free(call->history);
    bool keeps_old = !version_retention_covers(lock, &old, change->now_ns);
    if (result->error < 0) {
        call->done(call->arg, result);
    } else if (keeps_old &&
               !version_retention_covers(&old, &call->writer->metadata->lock, change->now_ns)) {
        call->done(call->arg, &(struct vfs_result){.error = -EACCES, .why = "it has another lock"});
    } else {
        if (keeps_old)
            *lock = (struct version_lock){.legal_hold = lock->legal_hold};
        change->action = lock->mode == RETENTION_NONE ? VERSIONS_HOLD : VERSIONS_RETAIN;
        vfs_install_directory(s3_vfs(request), s3_object_path(request, call->key),
                              &change->placement, upload_on_stored, call);
    }
}

void s3_directory_install(struct s3_writer *writer, const struct vfs_placement *placement,
                          vfs_done_fn *done, void *arg)
{
    struct s3_request *request = writer->request;
    struct versions_change change = s3_version_change(request, VERSIONS_RETAIN);
    change.version.lock =
        s3_lock_of_upload(request, writer->metadata->lock, change.version.created_ns);
    if (!is_lock(&change.version.lock) || !s3_directory_is_lockable(request)) {
        vfs_install_directory(s3_vfs(request), s3_object_path(request, request->key), placement,
                              done, arg);
        return;
    }
    struct call *call = call_new(request, request->key, done, arg);
    change.placement = *placement;
    change.bypass_governance = false;
    change.may_raise_mode = true;
    call->change = change;
    call->writer = writer;
    call->history = s3_alloc(request, sizeof *call->history);
    versions_read_stored(request->bucket_node, call->stand_in, call->history, upload_on_history,
                         call);
}

/* ---- deleting ---- */

static void undelete_on_stand_in(void *arg, const struct vfs_result *found)
{
    struct call *call = arg;
    struct s3_request *request = call->request;
    if (found->error < 0) {
        call->done(call->arg, found);
        return;
    }
    struct vfs_placement placement = {
        .mark = S3_XATTR_IMPLICIT, .exclusive = true, .attributes = attributes_of(request, found)};
    placement.attributes.set = VFS_SET_MTIME | VFS_SET_XATTRS_BELOW;
    vfs_install_directory(s3_vfs(request), s3_object_path(request, call->key), &placement,
                          call->done, call->arg);
}

void s3_directory_delete_version(struct s3_request *request, const char *key,
                                 const struct version_id *id, vfs_done_fn *done, void *arg)
{
    struct call *call = call_new(request, key, done, arg);
    call->change = s3_version_change(request, VERSIONS_DELETE);
    call->change.version.id = *id;
    call->change.leaves_file = true;
    if (version_id_is_implied(id))
        inspect_stand_in(call, undelete_on_stand_in);
    else
        s3_versions_change(request, call->stand_in, &call->change, NULL, done, arg);
}
