/* Reads and stores a bucket's settings in its extended attributes; see settings.h. */
#include "s3/bucket/settings.h"

struct slice s3_setting(const struct s3_request *request, const char *name)
{
    for (size_t i = 0; i < request->bucket_xattr_count; i++)
        if (strcmp(request->bucket_xattrs[i].name, name) == 0)
            return request->bucket_xattrs[i].value;
    return slice_of(NULL, 0);
}

void s3_fail_bucket(struct s3_request *request, const struct vfs_result *result)
{
    if (result->error == -ENOENT || result->error == -ENOTDIR)
        s3_fail(request, S3_NO_SUCH_BUCKET);
    else
        s3_fail_vfs(request, result);
}

struct storing {
    struct s3_request *request;
    unsigned status;
};

static void setting_on_stored(void *arg, const struct vfs_result *result)
{
    const struct storing *storing = arg;
    if (result->error < 0)
        s3_fail_bucket(storing->request, result);
    else if (result->xattr_skipped)
        s3_fail_with(storing->request, S3_METADATA_TOO_LARGE,
                     "A bucket's policy, CORS rules, tags and other extended attributes can have "
                     "64 KiB together.");
    else
        s3_reply(storing->request, storing->status);
}

void s3_setting_store(struct s3_request *request, const char *name, struct slice value,
                      unsigned status)
{
    struct storing *storing = s3_alloc(request, sizeof *storing);
    *storing = (struct storing){request, status};
    struct vfs_xattr xattr = {name, value};
    struct vfs_attributes attributes = {.set = VFS_SET_XATTRS_BELOW,
                                        .xattr_prefix = name,
                                        .xattrs = &xattr,
                                        .xattr_count = value.size > 0};
    vfs_set(s3_vfs(request), (struct vfs_path){.at = request->bucket_node}, &attributes,
            setting_on_stored, storing);
}

void s3_write_owner(struct s3_xml *xml)
{
    s3_xml_open(xml, "Owner");
    s3_xml_text(xml, "ID", S3_OWNER);
    s3_xml_text(xml, "DisplayName", S3_OWNER);
    s3_xml_close(xml);
}
