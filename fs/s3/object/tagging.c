/* GetObjectTagging, PutObjectTagging and DeleteObjectTagging. All tags are one extended attribute,
 * so they change atomically, and for all hard links of a file. */
#include "s3/object/object_priv.h"
#include "s3/versions/versioning_and_object_lock.h"

struct tagging {
    struct s3_request *request;
    struct vfs_xattr tags; /* an empty value: no tags */
    struct vfs_node *node; /* a reference to the object's file */
};

static void tagging_on_set(void *arg, const struct vfs_result *result)
{
    struct s3_request *request = arg;
    int error = result->error < 0 ? result->error : result->xattr_error;
    if (error == 0)
        s3_reply(request, request->method == S3_DELETE ? 204 : 200);
    else if (error == -ENOENT || error == -ESTALE || error == -ESRCH || error == -ENODATA)
        s3_fail_with(request, S3_OPERATION_ABORTED,
                     "Another client has just replaced or deleted the object; try again.");
    else if (result->error < 0)
        s3_fail_write(request, result);
    else if (error == -EOPNOTSUPP)
        s3_fail_result(request, S3_WRITE_MEMBER_TOO_OLD, NULL);
    else
        s3_fail_result(request, S3_WRITE_METADATA_TOO_LARGE, NULL);
}

static void tagging_on_allowed(void *arg)
{
    struct tagging *tagging = arg;
    struct s3_request *request = tagging->request;
    struct vfs_attributes attributes = {.set = VFS_SET_XATTRS_BELOW,
                                        .xattrs = &tagging->tags,
                                        .xattr_count = tagging->tags.value.size > 0,
                                        .xattr_prefix = S3_XATTR_TAGS};
    if (s3_is_versioned(request, request->key))
        s3_version_set(request, &attributes, tagging_on_set, request);
    else
        vfs_set(s3_vfs(request), (struct vfs_path){.at = tagging->node}, &attributes,
                tagging_on_set, request);
}

static void tagging_on_request_freed(void *arg)
{
    vfs_node_unref(((struct tagging *)arg)->node);
}

static void tagging_on_inspected(void *arg, const struct vfs_result *found)
{
    struct tagging *tagging = arg;
    struct s3_request *request = tagging->request;
    struct s3_object_info object;
    int error = s3_object_find(found, request->key, &object);
    if (error == -ENOENT) {
        s3_fail(request, S3_NO_SUCH_KEY);
    } else if (error < 0) {
        s3_fail_vfs(request, found);
    } else if (request->method == S3_GET) {
        const struct slice *stored = vfs_xattr_find(found, S3_XATTR_TAGS);
        struct s3_xml xml;
        s3_xml_begin(&xml, "Tagging");
        s3_tags_to_xml(stored ? *stored : slice_of(NULL, 0), &xml);
        s3_reply_xml(request, 200, &xml);
    } else {
        tagging->node = vfs_node_ref(found->node);
        s3_defer(request, tagging_on_request_freed, tagging);
        s3_require_own_links(request, tagging_on_allowed, tagging);
    }
}

static void tagging_start(struct s3_request *request, struct slice stored)
{
    struct tagging *tagging = s3_alloc(request, sizeof *tagging);
    *tagging =
        (struct tagging){request, .tags = {S3_XATTR_TAGS, slice_str(s3_string(request, stored))}};
    s3_object_inspect(request, VERSIONS_INSPECT, tagging_on_inspected, tagging);
}

void s3_get_object_tagging(struct s3_request *request)
{
    tagging_start(request, slice_str(""));
}

void s3_delete_object_tagging(struct s3_request *request)
{
    tagging_start(request, slice_str(""));
}

void s3_put_object_tagging(struct s3_request *request)
{
    struct buf stored = {0};
    const char *why;
    enum s3_error error = s3_tags_from_xml(request->document, S3_OBJECT_TAGS_MAX, &stored, &why);
    if (error == S3_OK)
        tagging_start(request, buf_slice(&stored));
    else
        s3_fail_with(request, error, "%s", why);
    buf_free(&stored);
}
