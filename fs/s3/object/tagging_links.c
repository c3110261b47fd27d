/* Changes the tags of an object whose file has other hard links. These names may belong to other
 * objects, or lie outside the directory of the access key, so they must keep their tags. As after a
 * PUT, the key therefore gets a file of its own: a copy that shares the chunks, and has the same
 * ETag, time and metadata. */
#include "fs/core/store/xattr_list.h"
#include "fs/core/store/keys.h"
#include "s3/object/object_priv.h"

struct separation {
    struct s3_request *request;
    struct slice tags;
    struct s3_metadata *metadata;
    struct vfs_file *from, *to;
    struct s3_object_info object;
    uint64_t copied;
    struct vfs_placement placement;
    vfs_done_fn *done;
    void *arg;
};

static void separation_on_request_freed(void *arg)
{
    struct separation *separation = arg;
    vfs_close(separation->to);
    vfs_close(separation->from);
}

static void separation_end(void *arg, const struct vfs_result *result)
{
    const struct separation *separation = arg;
    if (result->error == -ECANCELED)
        separation->done(separation->arg,
                         &(struct vfs_result){.error = -ESTALE, .why = "the object has changed"});
    else
        separation->done(separation->arg, result);
}

static void separation_on_copied(void *arg, const struct vfs_result *result);

static void separation_continue(struct separation *separation)
{
    struct s3_request *request = separation->request;
    uint64_t at = separation->copied;
    if (at < separation->object.size)
        vfs_copy(separation->to, at, separation->from, at, separation->object.size - at,
                 separation_on_copied, separation);
    else
        vfs_install(separation->to, s3_object_path(request, request->key), &separation->placement,
                    separation_end, separation);
}

static void separation_on_copied(void *arg, const struct vfs_result *result)
{
    struct separation *separation = arg;
    separation->copied += result->size;
    if (result->error < 0)
        separation_end(separation, result);
    else if (result->size == 0)
        separation_end(separation, &(struct vfs_result){.error = -ECANCELED});
    else
        separation_continue(separation);
}

static void take_metadata(struct separation *separation, const struct vfs_result *found)
{
    const struct s3_object_info *object = &separation->object;
    char etag[S3_ETAG_XATTR_SIZE];
    for (size_t i = 0; i < found->count; i++) {
        const char *name = found->xattrs[i].name;
        if (strncmp(name, S3_XATTR_PREFIX, strlen(S3_XATTR_PREFIX)) == 0 &&
            strcmp(name, S3_XATTR_TAGS) != 0)
            s3_metadata_set(separation->metadata, name, found->xattrs[i].value);
    }
    if (separation->tags.size > 0)
        s3_metadata_set(separation->metadata, S3_XATTR_TAGS, separation->tags);
    if (object->size > VFS_SMALL_MAX)
        s3_metadata_set(separation->metadata, XATTR_ETAG,
                        s3_etag_xattr(object->etag, object->size, object->modified, etag));
}

static void separation_on_opened(void *arg, const struct vfs_result *found)
{
    struct separation *separation = arg;
    struct s3_request *request = separation->request;
    int error = s3_object_find(found, request->key, &separation->object);
    separation->from = found->file;
    if (error < 0 || op_none(&found->version)) {
        separation_end(separation,
                       found->error < 0 ? found : &(struct vfs_result){.error = -ECANCELED});
        return;
    }
    take_metadata(separation, found);
    separation->placement =
        (struct vfs_placement){.mark = S3_XATTR_IMPLICIT,
                               .if_version = found->version,
                               .attributes = {.set = VFS_SET_MTIME | VFS_SET_XATTRS_BELOW,
                                              .attr.st_mtim = separation->object.modified,
                                              .xattrs = separation->metadata->xattrs,
                                              .xattr_count = separation->metadata->count,
                                              .xattr_prefix = S3_XATTR_PREFIX}};
    separation->to = vfs_stage(s3_vfs(request));
    vfs_set_destination(separation->to, s3_object_path(request, request->key));
    separation_continue(separation);
}

void s3_tag_linked_object(struct s3_request *request, struct slice tags, vfs_done_fn *done,
                          void *arg)
{
    struct separation *separation = s3_alloc(request, sizeof *separation);
    *separation = (struct separation){.request = request,
                                      .tags = tags,
                                      .metadata = s3_metadata_new(request),
                                      .done = done,
                                      .arg = arg};
    s3_defer(request, separation_on_request_freed, separation);
    vfs_inspect_open(
        s3_second_vfs(request),
        (struct vfs_path){.text = s3_format(request, "%s/%s", request->bucket, request->key)},
        separation_on_opened, separation);
}
