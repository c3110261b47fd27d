/* An object's metadata as extended attributes: x-amz-meta-NAME is user.s3.meta.NAME, and a content
 * header is user.s3.HEADER. Requests are checked on the way in. A mount can set the attributes to
 * any bytes, so responses are checked on the way out as well. */
#include "http/headers.h"
#include "base/utf8.h"
#include "s3/object/object_priv.h"
#include "s3/versions/versioning_and_object_lock.h"
#include "fs/core/store/fs_priv.h"
#include "fs/core/store/xattr_list.h"

#include <stdio.h>
#include <stdlib.h>

#define META_HEADER "x-amz-meta-"
#define TYPE_XATTR  S3_XATTR_PREFIX "content-type"

enum {
    USER_SIZE_MAX = 2048,   /* bytes of all x-amz-meta-* names and values, as in Amazon S3 */
    USER_COUNT_MAX = 80,    /* common clients accept 100 headers in a response */
    HEADER_SIZE_MAX = 2048, /* bytes in the value of a content header */
    NAME_SIZE = XATTR_NAME_SIZE_MAX + 1
};

static const char *const content_headers[] = {"cache-control",    "content-disposition",
                                              "content-encoding", "content-language",
                                              "content-type",     "expires"};

/* Returns what follows `prefix` in `text`, or NULL. */
static const char *after(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

static bool is_content_header(const char *name)
{
    return name && text_is_among(name, content_headers, ARRAY_COUNT(content_headers));
}

static bool is_header_name(const char *name)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                                  "!#$%&'*+-.^_`|~";
    return name[0] != '\0' && name[strspn(name, allowed)] == '\0';
}

static bool has_controls(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if ((text.data[i] < ' ' && text.data[i] != '\t') || text.data[i] == 0x7f)
            return true;
    return false;
}

static const char *implied_type(const char *key)
{
    return s3_key_is_directory(key) ? "application/x-directory" : files_content_type(key);
}

/* ---- collecting ---- */

static void remove_xattr(struct s3_metadata *metadata, const char *name)
{
    for (size_t i = 0; i < metadata->count; i++) {
        struct vfs_xattr xattr = metadata->xattrs[i];
        if (strcmp(xattr.name, name) != 0)
            continue;
        metadata->xattrs[i] = metadata->xattrs[--metadata->count];
        slice_free(xattr.value);
        slice_free(slice_str(xattr.name));
        return;
    }
}

void s3_metadata_set(struct s3_metadata *metadata, const char *name, struct slice value)
{
    remove_xattr(metadata, name);
    metadata->xattrs =
        base_realloc(metadata->xattrs, (metadata->count + 1) * sizeof *metadata->xattrs);
    metadata->xattrs[metadata->count++] =
        (struct vfs_xattr){base_string(slice_str(name)), slice_of(base_string(value), value.size)};
}

void s3_metadata_free(struct s3_metadata *metadata)
{
    while (metadata->count > 0)
        remove_xattr(metadata, metadata->xattrs[0].name);
    free(metadata->xattrs);
    *metadata = (struct s3_metadata){0};
}

static void metadata_on_request_freed(void *arg)
{
    s3_metadata_free(arg);
}

struct s3_metadata *s3_metadata_new(struct s3_request *request)
{
    struct s3_metadata *metadata = s3_alloc(request, sizeof *metadata);
    s3_defer(request, metadata_on_request_freed, metadata);
    return metadata;
}

static size_t user_count(const struct s3_metadata *metadata)
{
    size_t count = 0;
    for (size_t i = 0; i < metadata->count; i++)
        count += after(metadata->xattrs[i].name, S3_XATTR_META) != NULL;
    return count;
}

int s3_metadata_add(struct s3_metadata *metadata, const char *name, const char *value)
{
    const char *user = after(name, META_HEADER);
    if (user == NULL && (!is_content_header(name) || value[0] == '\0'))
        return 0;
    if ((user && !is_header_name(user)) || has_controls(slice_str(value)))
        return -EINVAL;
    char xattr[NAME_SIZE];
    int size = snprintf(xattr, sizeof xattr, "%s%s", user ? S3_XATTR_META : S3_XATTR_PREFIX,
                        user ? user : name);
    metadata->user_size += user ? strlen(user) + strlen(value) : 0;
    if (size >= NAME_SIZE || strlen(value) > HEADER_SIZE_MAX ||
        metadata->user_size > USER_SIZE_MAX || (user && user_count(metadata) >= USER_COUNT_MAX))
        return -E2BIG;
    s3_metadata_set(metadata, xattr, slice_str(value));
    return 0;
}

static bool take_tags(struct s3_metadata *metadata, struct s3_request *request, const char *header)
{
    struct buf stored = {0};
    const char *why;
    enum s3_error error = s3_tags_from_header(slice_str(header), &stored, &why);
    if (stored.size > 0)
        s3_metadata_set(metadata, S3_XATTR_TAGS, buf_slice(&stored));
    buf_free(&stored);
    if (error != S3_OK)
        s3_fail_with(request, error, "%s", why);
    return error == S3_OK;
}

bool s3_metadata_take(struct s3_metadata *metadata, struct s3_request *request, unsigned which)
{
    for (size_t i = 0; (which & S3_METADATA_HEADERS) && i < request->header_count; i++) {
        const struct s3_field *header = &request->headers[i];
        int error = s3_metadata_add(metadata, header->name, header->value);
        if (error == -E2BIG)
            s3_fail_with(request, S3_METADATA_TOO_LARGE,
                         "An object can have %d x-amz-meta-* headers with %d bytes in all, and %d "
                         "bytes in each content header.",
                         USER_COUNT_MAX, USER_SIZE_MAX, HEADER_SIZE_MAX);
        else if (error < 0)
            s3_fail_with(request, S3_INVALID_ARGUMENT,
                         "Metadata must have a valid header name, and no control characters.");
        if (error < 0)
            return false;
    }
    const char *tags = (which & S3_METADATA_TAGS) ? s3_header(request, "x-amz-tagging") : NULL;
    return (tags == NULL || take_tags(metadata, request, tags)) && s3_lock_take(metadata, request);
}

void s3_metadata_copy(struct s3_metadata *metadata, const struct vfs_result *found, const char *key,
                      unsigned which)
{
    if (which & S3_METADATA_HEADERS)
        s3_metadata_set(metadata, TYPE_XATTR, slice_str(implied_type(key)));
    for (size_t i = 0; i < found->count; i++) {
        const char *name = found->xattrs[i].name;
        bool header = after(name, S3_XATTR_META) || is_content_header(after(name, S3_XATTR_PREFIX));
        if (header ? (which & S3_METADATA_HEADERS)
                   : (which & S3_METADATA_TAGS) && strcmp(name, S3_XATTR_TAGS) == 0)
            s3_metadata_set(metadata, name, found->xattrs[i].value);
    }
}

void s3_metadata_simplify(struct s3_metadata *metadata, const char *key)
{
    const struct slice *type = vfs_xattr_find(
        &(struct vfs_result){.xattrs = metadata->xattrs, .count = metadata->count}, TYPE_XATTR);
    if (type && slice_equal(*type, slice_str(implied_type(key))))
        remove_xattr(metadata, TYPE_XATTR);
}

/* ---- responding ---- */

/* Adds a response header with `value`. A value that is not UTF-8 or has control characters is sent
 * as an encoded word (RFC 2047), as in Amazon S3. */
static void reply_text(struct s3_request *request, const char *name, struct slice value)
{
    bool is_utf8 = utf8_is_valid(value);
    if (is_utf8 && !has_controls(value)) {
        s3_reply_header(request, name, s3_string(request, value));
        return;
    }
    struct buf encoded = {0};
    s3_base64_encode(value, &encoded);
    s3_reply_header(request, name,
                    s3_format(request, "=?%s?B?%s?=", is_utf8 ? "UTF-8" : "ISO-8859-1",
                              s3_string(request, buf_slice(&encoded))));
    buf_free(&encoded);
}

static void reply_content_header(struct s3_request *request, const struct vfs_result *found,
                                 const char *header)
{
    char name[NAME_SIZE];
    snprintf(name, sizeof name, "response-%s", header);
    const char *override = s3_query(request, name);
    snprintf(name, sizeof name, S3_XATTR_PREFIX "%s", header);
    const struct slice *stored = vfs_xattr_find(found, name);
    if (override && override[0] != '\0')
        reply_text(request, header, slice_str(override));
    else if (stored && stored->size > 0 && stored->size <= HEADER_SIZE_MAX)
        reply_text(request, header, *stored);
    else if (strcmp(name, TYPE_XATTR) == 0)
        s3_reply_header(request, header, implied_type(request->key));
}

void s3_metadata_reply(struct s3_request *request, const struct vfs_result *found)
{
    size_t size = 0, sent = 0, missing = 0;
    for (size_t i = 0; i < ARRAY_COUNT(content_headers); i++)
        reply_content_header(request, found, content_headers[i]);
    for (size_t i = 0; i < found->count; i++) {
        const struct vfs_xattr *xattr = &found->xattrs[i];
        const char *user = after(xattr->name, S3_XATTR_META);
        if (user == NULL)
            continue;
        size_t more = strlen(user) + xattr->value.size;
        if (!is_header_name(user) || size + more > USER_SIZE_MAX || sent == USER_COUNT_MAX) {
            missing++;
            continue;
        }
        size += more;
        sent++;
        reply_text(request, s3_format(request, META_HEADER "%s", user), xattr->value);
    }
    if (missing > 0)
        s3_reply_header(request, "x-amz-missing-meta", s3_format(request, "%zu", missing));
    const struct slice *tags = vfs_xattr_find(found, S3_XATTR_TAGS);
    size_t tag_count = tags ? s3_tags_count(*tags) : 0;
    if (tag_count > 0)
        s3_reply_header(request, "x-amz-tagging-count", s3_format(request, "%zu", tag_count));
    /* MinIO's extension, from which mc takes the tags that it copies. Tags are never public. */
    const char *directive = s3_header(request, "x-amz-tagging-directive");
    if (tag_count > 0 && directive && strcmp(directive, "ACCESS") == 0 &&
        s3_allows(request, S3_READ, request->bucket, request->key))
        reply_text(request, "x-amz-tagging", *tags);
}

/* Returns the name of the element for a stored header, such as X-Amz-Meta-Camera, or NULL. */
static const char *element_name(struct s3_request *request, const char *xattr)
{
    const char *user = after(xattr, S3_XATTR_META);
    const char *header = after(xattr, S3_XATTR_PREFIX);
    if (user == NULL)
        return is_content_header(header) ? header : NULL;
    if (user[strspn(user, "abcdefghijklmnopqrstuvwxyz0123456789-_.")] != '\0')
        return NULL;
    char *name = s3_format(request, META_HEADER "%s", user);
    for (char *letter = name; *letter; letter++)
        if ((letter == name || letter[-1] == '-') && *letter >= 'a' && *letter <= 'z')
            *letter -= 'a' - 'A';
    return name;
}

void s3_metadata_to_xml(struct s3_request *request, const struct s3_metadata *metadata,
                        struct s3_xml *xml)
{
    struct slice tags = {0};
    s3_xml_open(xml, "UserMetadata");
    for (size_t i = 0; i < metadata->count; i++) {
        const struct vfs_xattr *xattr = &metadata->xattrs[i];
        const char *name = element_name(request, xattr->name);
        if (name && xattr->value.size <= HEADER_SIZE_MAX)
            s3_xml_key(xml, name, xattr->value, false);
        if (strcmp(xattr->name, S3_XATTR_TAGS) == 0)
            tags = xattr->value;
    }
    s3_xml_close(xml);
    if (s3_tags_count(tags) > 0)
        s3_xml_key(xml, "UserTags", tags, false);
}
