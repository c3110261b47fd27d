/* Creating and deleting buckets, their tags, and the fixed answers about them. */
#include "s3/bucket/settings.h"
#include "s3/versions/versioning_and_object_lock.h"
#include "wire/messages.h"

#define REGION "us-east-1" /* what clients assume; signatures may name any region */

void s3_head_bucket(struct s3_request *request)
{
    s3_reply_header(request, "x-amz-bucket-region", REGION);
    s3_reply(request, 200);
}

/* An empty document means the default region. */
void s3_get_bucket_location(struct s3_request *request)
{
    struct s3_xml xml;
    s3_xml_begin(&xml, "LocationConstraint");
    s3_reply_xml(request, 200, &xml);
}

/* ---- CreateBucket ---- */

struct creation {
    struct s3_request *request;
    const char *acl; /* the request's x-amz-acl header, or NULL */
    bool tried;
};

static void create_look(struct creation *creation);

/* Returns true if `name` follows Amazon's rules for new buckets, so that it can be part of a host
 * name. */
static bool is_new_bucket_name(const char *name)
{
    size_t size = strlen(name), dots = 0;
    if (size < 3 || size > 63 || strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789.-") != size)
        return false;
    for (size_t i = 0; i < size; i++)
        dots += name[i] == '.';
    bool is_address = dots == 3 && strspn(name, "0123456789.") == size;
    return !is_address && !strchr(".-", name[0]) && !strchr(".-", name[size - 1]) &&
           !strstr(name, "..") && !strstr(name, ".-") && !strstr(name, "-.");
}

static bool wants_public(const struct creation *creation)
{
    return creation->acl && strcasecmp(creation->acl, S3_PUBLIC_READ) == 0;
}

static void reply_created(void *arg)
{
    struct s3_request *request = arg;
    s3_reply_header(request, "Location", s3_format(request, "/%s", request->bucket));
    s3_reply(request, 200);
}

static bool wants_lock(const struct s3_request *request)
{
    const char *header = s3_header(request, "x-amz-bucket-object-lock-enabled");
    return header && header[0] != '\0' && strcasecmp(header, "false") != 0;
}

static void create_finish(struct s3_request *request, struct vfs_node *bucket)
{
    if (wants_lock(request))
        s3_lock_bucket(request, bucket, reply_created);
    else
        reply_created(request);
}

static void create_on_made(void *arg, const struct vfs_result *result)
{
    struct creation *creation = arg;
    if (result->error == -EEXIST)
        create_look(creation);
    else if (result->error < 0)
        s3_fail_vfs(creation->request, result);
    else if (result->xattr_skipped)
        s3_fail_with(creation->request, S3_INTERNAL_ERROR,
                     "The bucket was created, but is private: its ACL could not be stored.");
    else
        create_finish(creation->request, result->node);
}

/* Creates the bucket's directory, with its ACL, once the root's attributes have been read. Like
 * every directory that S3 creates, a bucket gets the owner and mode of its parent. */
static void create_on_root(void *arg, const struct vfs_result *result)
{
    struct creation *creation = arg;
    struct s3_request *request = creation->request;
    if (result->error < 0) {
        s3_fail_vfs(request, result);
        return;
    }
    struct vfs_xattr acl = {S3_SETTING_ACL, slice_str(S3_PUBLIC_READ)};
    struct vfs_attributes attributes = {.set = VFS_SET_LIKE_PARENT |
                                               (wants_public(creation) ? VFS_SET_XATTRS_BELOW : 0),
                                        .attr.st_mode = S_IFDIR | 01777,
                                        .xattrs = &acl,
                                        .xattr_count = 1,
                                        .xattr_prefix = S3_SETTING_ACL};
    creation->tried = true;
    vfs_make(s3_vfs(request), (struct vfs_path){.text = request->bucket}, &attributes, NULL,
             VFS_EXCLUSIVE, create_on_made, creation);
}

/* Answers CreateBucket for a name that exists, without changing anything: succeeds if it is a
 * directory and the requested ACL, if any, is the current one. Many clients create their bucket
 * before every upload, some with the ACL private. */
static void create_existing(const struct creation *creation, const struct vfs_result *found)
{
    const struct slice *acl = vfs_xattr_find(found, S3_SETTING_ACL);
    bool public = acl && slice_equal(*acl, slice_str(S3_PUBLIC_READ));
    if (!S_ISDIR(found->attr.st_mode))
        s3_fail(creation->request, S3_BUCKET_ALREADY_EXISTS);
    else if (creation->acl && public != wants_public(creation))
        s3_fail_with(creation->request, S3_BUCKET_ALREADY_OWNED,
                     "The bucket exists with another ACL; change that with PutBucketAcl.");
    else if (wants_lock(creation->request))
        s3_require_lock(creation->request, found->node, reply_created);
    else
        reply_created(creation->request);
}

static void create_on_inspected(void *arg, const struct vfs_result *result)
{
    struct creation *creation = arg;
    struct s3_request *request = creation->request;
    if (result->error == 0)
        create_existing(creation, result);
    else if (result->error != -ENOENT)
        s3_fail_vfs(request, result);
    else if (creation->tried)
        s3_fail(request, S3_OPERATION_ABORTED);
    else if (!s3_allows(request, S3_WRITE, request->bucket, NULL))
        s3_fail(request, S3_ACCESS_DENIED);
    else if (!is_new_bucket_name(request->bucket))
        s3_fail_with(
            request, S3_INVALID_BUCKET_NAME,
            "A new bucket's name must be a host name of 3 to 63 lowercase letters, digits, "
            "dots and hyphens, and not an IP address.");
    else if (wants_lock(request) && !s3_cluster_allows(request, PROTOCOL_BUCKET_SETTINGS))
        s3_fail_result(request, S3_WRITE_MEMBER_TOO_OLD, NULL); /* creates nothing */
    else
        vfs_stat(s3_vfs(request), (struct vfs_path){0}, create_on_root, creation);
}

static void create_look(struct creation *creation)
{
    vfs_inspect(s3_vfs(creation->request), (struct vfs_path){.text = creation->request->bucket},
                create_on_inspected, creation);
}

void s3_create_bucket(struct s3_request *request)
{
    const char *lock = s3_header(request, "x-amz-bucket-object-lock-enabled");
    if (lock && wants_lock(request) && strcasecmp(lock, "true") != 0) {
        s3_fail_with(request, S3_INVALID_ARGUMENT,
                     "x-amz-bucket-object-lock-enabled must be true or false.");
        return;
    }
    struct creation *creation = s3_alloc(request, sizeof *creation);
    *creation = (struct creation){.request = request, .acl = s3_header(request, "x-amz-acl")};
    create_look(creation);
}

/* ---- DeleteBucket ---- */

static void delete_on_removed(void *arg, const struct vfs_result *result)
{
    struct s3_request *request = arg;
    if (result->error == -ENOTEMPTY)
        s3_fail_with(request, S3_BUCKET_NOT_EMPTY, "The bucket is not empty: %s.", result->why);
    else if (result->error < 0)
        s3_fail_bucket(request, result);
    else
        s3_reply(request, 204);
}

static void delete_on_pruned(void *arg, const struct vfs_result *result)
{
    struct s3_request *request = arg;
    if (result->error < 0)
        delete_on_removed(request, result);
    else
        s3_bucket_remove(request, delete_on_removed, request);
}

void s3_delete_bucket(struct s3_request *request)
{
    s3_prune_empty(request, delete_on_pruned, request);
}

/* ---- tags ---- */

void s3_get_bucket_tagging(struct s3_request *request)
{
    struct slice stored = s3_setting(request, S3_SETTING_TAGS);
    struct s3_xml xml;
    if (s3_tags_count(stored) == 0) {
        s3_fail(request, S3_NO_SUCH_TAG_SET);
        return;
    }
    s3_xml_begin(&xml, "Tagging");
    s3_tags_to_xml(stored, &xml);
    s3_reply_xml(request, 200, &xml);
}

void s3_put_bucket_tagging(struct s3_request *request)
{
    struct buf stored = {0};
    const char *why;
    enum s3_error error = s3_tags_from_xml(request->document, S3_TAGS_MAX, &stored, &why);
    if (error != S3_OK)
        s3_fail_with(request, error, "%s", why);
    else
        s3_setting_store(request, S3_SETTING_TAGS, buf_slice(&stored), 204);
    buf_free(&stored);
}

void s3_delete_bucket_tagging(struct s3_request *request)
{
    s3_setting_store(request, S3_SETTING_TAGS, slice_of(NULL, 0), 204);
}
