/* Quota credits: the amount by which a multipart upload may exceed a quota (multipart_upload.h).
 *
 * Parts count against quotas as they arrive, but an upload may use the space of the object that it
 * will replace. A step that a quota refuses is therefore tried again with a credit:
 *
 *   creation, part  the objects that the uploads in this directory will replace, each only once
 *   completion      of those objects, only as much as the other uploads already occupy
 *
 * So the objects fit into a quota, and objects and uploads together exceed it by no more than the
 * replaced objects. A version frees no space, and neither does a file with other hard links. */
#include "s3/object/multipart_upload.h"

#include "vfs/vfs_uploads.h"

enum {
    UPLOADS_MAX = 100, /* most uploads read for one credit; further ones add nothing to it */
    BLOCK_SIZE = 512   /* bytes in one unit of st_blocks */
};

struct survey {
    struct s3_upload *upload;
    enum s3_credit kind;
    const char *ids[UPLOADS_MAX]; /* IDs of the other uploads that have not been read yet */
    size_t id_count;
    const char *keys[UPLOADS_MAX + 1]; /* keys of the objects that have been read */
    size_t key_count;
    uint64_t most; /* bytes that the object being read can add */
    vfs_done_fn *done;
    void *arg;
};

static void survey_on_upload(void *arg, const struct vfs_result *found);

static uint64_t stored_by(const struct vfs_result *found)
{
    return (uint64_t)found->attr.st_blocks * BLOCK_SIZE;
}

/* Reads the next upload, or calls `done` after the last. Skips a missing or corrupt file. */
static void survey_continue(struct survey *survey, const struct vfs_result *found)
{
    const struct s3_upload *upload = survey->upload;
    if (found->error < 0 && found->error != -ENOENT && found->error != -ENOTDIR &&
        found->status != TOYSTORE_IO)
        survey->done(survey->arg, found);
    else if (survey->id_count == 0)
        survey->done(survey->arg, &(struct vfs_result){0});
    else
        vfs_inspect(
            s3_vfs(upload->request),
            (struct vfs_path){.at = upload->directory, .text = survey->ids[--survey->id_count]},
            survey_on_upload, survey);
}

static void survey_on_object(void *arg, const struct vfs_result *found)
{
    struct survey *survey = arg;
    if (found->error == 0 && S_ISREG(found->attr.st_mode) && found->attr.st_nlink == 1) {
        survey->upload->credit_files++;
        survey->upload->credit_bytes += min_u64(stored_by(found), survey->most);
    }
    survey_continue(survey, found);
}

static void survey_read_object(struct survey *survey, const char *key, uint64_t uploaded)
{
    struct s3_request *request = survey->upload->request;
    survey->keys[survey->key_count++] = key;
    survey->most = survey->kind == S3_CREDIT_REPLACED ? UINT64_MAX : uploaded;
    vfs_stat(s3_vfs(request), s3_object_path(request, key), survey_on_object, survey);
}

static bool survey_has_key(const struct survey *survey, struct slice key)
{
    for (size_t i = 0; i < survey->key_count; i++)
        if (slice_equal(slice_str(survey->keys[i]), key))
            return true;
    return false;
}

static void survey_on_upload(void *arg, const struct vfs_result *found)
{
    struct survey *survey = arg;
    const struct slice *key = found->error == 0 ? vfs_xattr_find(found, S3_XATTR_KEY) : NULL;
    if (key && !survey_has_key(survey, *key))
        survey_read_object(survey, s3_string(survey->upload->request, *key), stored_by(found));
    else
        survey_continue(survey, found);
}

static void survey_on_listed(void *arg, const struct vfs_result *page)
{
    struct survey *survey = arg;
    struct s3_request *request = survey->upload->request;
    for (size_t i = 0; page->error == 0 && i < page->count && survey->id_count < UPLOADS_MAX; i++)
        if (S_ISREG(page->entries[i].attr.st_mode) &&
            strcmp(page->entries[i].name, survey->upload->id) != 0)
            survey->ids[survey->id_count++] = s3_string(request, slice_str(page->entries[i].name));
    if (page->error == 0 && survey->kind == S3_CREDIT_REPLACED)
        survey_read_object(survey, request->key, 0);
    else
        survey_continue(survey, page);
}

bool s3_upload_find_credit(struct s3_upload *upload, enum s3_credit kind,
                           const struct vfs_result *refusal, vfs_done_fn *done, void *arg)
{
    struct s3_request *request = upload->request;
    if (refusal->error != -EDQUOT || !upload->is_counted || upload->has_credit ||
        request->settings.versioning != BUCKET_UNVERSIONED || !s3_may_replace(request))
        return false;
    struct survey *survey = s3_alloc(request, sizeof *survey);
    *survey = (struct survey){.upload = upload, .kind = kind, .done = done, .arg = arg};
    upload->has_credit = true;
    vfs_list(s3_vfs(request), (struct vfs_path){.at = upload->directory}, 0, VFS_LIST_NAMES,
             survey_on_listed, survey);
    return true;
}

void s3_upload_drop_credit(struct s3_upload *upload)
{
    upload->has_credit = false;
    upload->credit_files = 0;
    upload->credit_bytes = 0;
}

void s3_upload_discount(const struct s3_upload *upload, unsigned files, uint64_t bytes)
{
    vfs_discount(upload->directory, files + upload->credit_files, bytes + upload->credit_bytes);
}
