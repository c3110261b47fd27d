/* GetObject and HeadObject. The headers and all data come from one version of the file. The open
 * file keeps that data (protocol/open-files.md#what-a-mount-may-assume). If it is freed
 * nevertheless, the connection is broken off (stale_read_recovery.h). */
#include "http/headers.h"
#include "s3/lifecycle/lifecycle.h"
#include "s3/object/object_priv.h"
#include "s3/versions/versioning_and_object_lock.h"
#include "s3/object/multipart_parts.h"
#include "s3/object/stale_read_recovery.h"

#include <inttypes.h>

struct download {
    struct s3_request *request;
    struct vfs_file *file;
    struct s3_reopen *reopen;
    unsigned part;          /* the requested part number; 0: none was asked for */
    struct vfs_range range; /* the byte range that is still to be sent */
    struct blob *piece;     /* the piece of the object that is being sent */
};

/* ---- the body ---- */

static void download_next(void *arg);

static void download_on_sent(void *arg, bool sent)
{
    struct download *download = arg;
    if (sent && download->range.size > 0)
        download_next(download);
    else
        s3_stream_end(download->request);
}

static void download_on_read(void *arg, const struct vfs_result *result)
{
    struct download *download = arg;
    if (result->error < 0) {
        if (!s3_reopen(download->reopen, result, download_next, download))
            s3_fail_vfs(download->request, result);
        return;
    }
    assert(result->size > 0); /* the range lies within the version that is being read */
    download->range.offset += result->size;
    download->range.size -= result->size;
    s3_stream_write(download->request, blob_slice(download->piece), download_on_sent, download);
}

static void download_next(void *arg)
{
    struct download *download = arg;
    blob_unref(&download->piece);
    vfs_read_shared(download->file, download->range.offset,
                    min_u64(download->range.size, S3_READ_SIZE), &download->piece, download_on_read,
                    download);
}

/* ---- which bytes: these return the status, or 0 after they have ended the request ---- */

static unsigned select_part(struct download *download, const struct vfs_result *found,
                            const struct s3_object_info *object)
{
    struct s3_request *request = download->request;
    struct s3_part_place place;
    bool multipart = s3_object_part(found, object, download->part, &place);
    if (download->part > place.count) {
        s3_fail_with(request, S3_INVALID_PART, "The object has only %u part(s).", place.count);
        return 0;
    }
    if (multipart)
        s3_reply_header(request, "x-amz-mp-parts-count", s3_format(request, "%u", place.count));
    download->range = (struct vfs_range){place.offset, place.size};
    return place.size > 0 ? 206 : 200;
}

/* A date identifies no contents if a writer may have restored the mtime afterwards. The client then
 * gets the whole object, instead of a range that does not fit what it has. */
static bool if_range_holds(const char *header, const struct s3_object_info *object)
{
    int64_t date;
    if (header == NULL)
        return true;
    if (!date_read(slice_str(header), &date))
        return s3_etag_matches(header, object->etag);
    return date == object->modified.tv_sec &&
           (object->etag_stored || date == object->changed.tv_sec);
}

static unsigned select_range(struct download *download, const struct s3_object_info *object)
{
    struct s3_request *request = download->request;
    const char *header = s3_header(request, "range");
    struct range range = {0, object->size};
    enum range_wants wants = header && if_range_holds(s3_header(request, "if-range"), object)
                                 ? range_read(slice_str(header), object->size, &range)
                                 : RANGE_WHOLE;
    if (wants == RANGE_NOTHING) {
        s3_reply_header(request, "Content-Range",
                        s3_format(request, "bytes */%" PRIu64, object->size));
        s3_fail(request, S3_INVALID_RANGE);
        return 0;
    }
    download->range = (struct vfs_range){range.first, range.count};
    return wants == RANGE_PART ? 206 : 200;
}

/* ---- the response ---- */

static void reply_object_headers(struct s3_request *request, const struct vfs_result *found,
                                 const struct s3_object_info *object)
{
    char date[DATE_SIZE];
    date_write(object->modified.tv_sec, date);
    s3_reply_header(request, "ETag", s3_etag_quoted(request, object->etag));
    s3_reply_header(request, "Last-Modified", date);
    s3_reply_header(request, "Accept-Ranges", "bytes");
    s3_metadata_reply(request, found);
    s3_lifecycle_reply(request, &found->attr, vfs_xattr_find(found, S3_XATTR_TAGS));
}

static void download_reply(struct download *download, const struct vfs_result *found,
                           const struct s3_object_info *object)
{
    struct s3_request *request = download->request;
    unsigned status =
        download->part ? select_part(download, found, object) : select_range(download, object);
    struct vfs_range range = download->range;
    if (status == 0)
        return;
    reply_object_headers(request, found, object);
    s3_reply_checksums(request, found, object, download->part, range.size);
    if (status == 206)
        s3_reply_header(request, "Content-Range",
                        s3_format(request, "bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64, range.offset,
                                  range.offset + range.size - 1, object->size));
    if (request->method == S3_HEAD) {
        s3_reply_head(request, status, range.size);
    } else if (range.size == 0) {
        s3_reply(request, status);
    } else if (object->size <= VFS_SMALL_MAX) {
        s3_reply_bytes(request, status, NULL,
                       slice_of(found->bytes.data + range.offset, range.size));
    } else {
        download->reopen = s3_reopen_new(request, request->bucket_node, request->key,
                                         s3_query(request, "versionId"), found, &download->file);
        s3_stream_begin(request, status, range.size);
        download_next(download);
    }
}

static void download_on_inspected(void *arg, const struct vfs_result *found)
{
    struct download *download = arg;
    struct s3_request *request = download->request;
    struct s3_conditions conditions = s3_conditions_of(request, "if-");
    struct s3_object_info object;
    int error = s3_object_find(found, request->key, &object);
    enum s3_verdict verdict = error == 0 ? s3_conditions_check(&conditions, &object) : S3_FAILS;
    download->file = found->file;
    if (error == -ENOENT) {
        s3_fail(request, S3_NO_SUCH_KEY);
    } else if (error < 0) {
        s3_fail_vfs(request, found);
    } else if (verdict == S3_FAILS) {
        s3_fail(request, S3_PRECONDITION_FAILED);
    } else if (verdict == S3_UNMODIFIED) {
        reply_object_headers(request, found, &object);
        s3_reply_head(request, 304, object.size); /* RFC 9110, 8.6: no other length */
    } else {
        download_reply(download, found, &object);
    }
}

static void download_on_request_freed(void *arg)
{
    struct download *download = arg;
    blob_unref(&download->piece);
    vfs_close(download->file);
}

static bool has_overrides(const struct s3_request *request)
{
    for (size_t i = 0; i < request->query_count; i++)
        if (strncmp(request->query[i].name, "response-", strlen("response-")) == 0)
            return true;
    return false;
}

void s3_get_object(struct s3_request *request)
{
    struct download *download = s3_alloc(request, sizeof *download);
    const char *part = s3_query(request, "partNumber");
    download->request = request;
    s3_defer(request, download_on_request_freed, download);
    if (part && !s3_part_number_parse(part, &download->part))
        s3_fail_with(request, S3_INVALID_ARGUMENT, "partNumber must be from 1 to %d.",
                     S3_PARTS_MAX);
    else if (part && s3_header(request, "range"))
        s3_fail_with(request, S3_INVALID_REQUEST, "Give either a Range or a partNumber.");
    else if (request->identity.name == NULL && has_overrides(request))
        s3_fail_with(request, S3_INVALID_REQUEST,
                     "Only a signed request can have response-* parameters.");
    else
        s3_object_inspect(request, request->method == S3_HEAD ? VERSIONS_INSPECT : VERSIONS_OPEN,
                          download_on_inspected, download);
}

void s3_head_object(struct s3_request *request)
{
    s3_get_object(request);
}
