/* Finds the directory that holds an upload, and opens or removes the upload there.
 *
 * A new upload is put into an annex (vfs/vfs_hidden_bucket_dirs.h), where it counts against the
 * quotas above its key. Its ID does not say into which, so these places are tried in turn:
 *
 *   BUCKET    the bucket's annex, unless a directory inside the bucket had a quota
 *   SHARED    S3_UPLOADS_DIRECTORY, for uploads from before protocol version 7; it counts nowhere
 *   NESTED    the annex that a new upload with this key would get
 *   SEARCHED  any other annex of the bucket, because quotas or directories have changed since */
#include "s3/object/multipart_upload.h"

#include "vfs/vfs_hidden_bucket_dirs.h"

enum place { PLACE_BUCKET, PLACE_SHARED, PLACE_NESTED, PLACE_SEARCHED, PLACE_KNOWN };

struct search {
    struct s3_upload *upload;
    /* Acts on the upload in upload->directory, and calls search_on_result(). */
    void (*act)(struct search *search);
    enum place place;
    bool has_annex;
    struct s3_scan *scan;
    vfs_done_fn *done;
    void *arg;
};

static void search_try(struct search *search);

static void search_on_result(void *arg, const struct vfs_result *result)
{
    struct search *search = arg;
    enum place last = search->has_annex ? PLACE_SEARCHED : PLACE_SHARED;
    /* A full disk may keep the nested annex from being made, and must not keep an upload. */
    bool elsewhere =
        result->error == -ENOENT || (search->place == PLACE_NESTED && result->error == -ENOSPC);
    if (result->error == -ENOENT)
        s3_upload_set_directory(search->upload, NULL, false);
    if (!elsewhere || search->place >= last) {
        search->done(search->arg, result);
        return;
    }
    search->place++;
    search_try(search);
}

static void search_on_directory(void *arg, const struct vfs_result *result)
{
    struct search *search = arg;
    search->has_annex = search->has_annex || (search->place == PLACE_BUCKET && result->error == 0);
    if (result->error < 0) {
        search_on_result(search, result);
        return;
    }
    s3_upload_set_directory(search->upload, result->node, search->place != PLACE_SHARED);
    search->act(search);
}

static enum s3_scan_action search_visit(void *arg, const char *id, const struct vfs_result *upload)
{
    struct search *search = arg;
    (void)id;
    (void)upload;
    s3_upload_set_directory(search->upload, s3_scan_directory(search->scan), true);
    return S3_SCAN_KEEP;
}

static void search_on_scanned(void *arg, const struct vfs_result *result)
{
    struct search *search = arg;
    if (result->error < 0)
        search_on_result(search, result);
    else if (search->upload->directory == NULL)
        search_on_result(search, &(struct vfs_result){.error = -ENOENT, .why = "no such upload"});
    else
        search->act(search);
}

static void search_try(struct search *search)
{
    struct s3_request *request = search->upload->request;
    switch (search->place) {
    case PLACE_BUCKET:
        vfs_annex(request->bucket_node, ANNEX_UPLOADS, VFS_MISSING_FAILS, search_on_directory,
                  search);
        break;
    case PLACE_SHARED:
        vfs_hidden(s3_vfs(request), S3_UPLOADS_DIRECTORY, VFS_MISSING_FAILS, search_on_directory,
                   search);
        break;
    case PLACE_NESTED:
        vfs_annex_for(request->bucket_node, request->key, ANNEX_UPLOADS, search_on_directory,
                      search);
        break;
    case PLACE_SEARCHED:
        search->scan =
            s3_scan_bucket_uploads(s3_vfs(request), request->bucket_node, search->upload->id,
                                   search_visit, search_on_scanned, search);
        break;
    case PLACE_KNOWN:
        search->act(search);
        break;
    }
}

static void search_on_invalid_id(void *arg)
{
    const struct search *search = arg;
    search->done(search->arg, &(struct vfs_result){.error = -ENOENT, .why = "no such upload"});
}

static void search_start(struct s3_upload *upload, void (*act)(struct search *search),
                         vfs_done_fn *done, void *arg)
{
    const struct store_face *face = s3_face(upload->request);
    struct search *search = s3_alloc(upload->request, sizeof *search);
    *search = (struct search){.upload = upload,
                              .act = act,
                              .place = upload->directory ? PLACE_KNOWN : PLACE_BUCKET,
                              .done = done,
                              .arg = arg};
    if (s3_upload_id_is_valid(upload))
        search_try(search);
    else
        face->after(face->arg, 0, search_on_invalid_id, search);
}

/* ---- opening and removing ---- */

static void edit_on_opened(void *arg, const struct vfs_result *result)
{
    struct search *search = arg;
    struct s3_upload *upload = search->upload;
    upload->file = result->file;
    upload->is_open = vfs_xattr_find(result, S3_XATTR_KEY) != NULL;
    upload->checksum = s3_upload_checksum_of(result);
    search_on_result(search, result);
}

static void edit_act(struct search *search)
{
    const struct s3_upload *upload = search->upload;
    vfs_edit(s3_vfs(upload->request), s3_upload_path(upload), edit_on_opened, search);
}

void s3_upload_edit(struct s3_upload *upload, vfs_done_fn *done, void *arg)
{
    assert(upload->file == NULL);
    search_start(upload, edit_act, done, arg);
}

static void remove_act(struct search *search)
{
    const struct s3_upload *upload = search->upload;
    vfs_remove(s3_vfs(upload->request), s3_upload_path(upload), VFS_UNLINK, NULL, search_on_result,
               search);
}

void s3_upload_remove(struct s3_upload *upload, vfs_done_fn *done, void *arg)
{
    search_start(upload, remove_act, done, arg);
}
