/* GetObjectAttributes: the ETag, checksum, parts and size of an object, as a document. */
#include "http/headers.h"
#include "s3/request_headers.h"
#include "s3/object/object_priv.h"
#include "s3/object/multipart_parts.h"
#include "s3/versions/versioning_and_object_lock.h"

enum { PAGE_MAX = 1000 };
enum attribute { ETAG, CHECKSUM, PARTS, STORAGE_CLASS, SIZE, ATTRIBUTE_COUNT };

static const char *const attribute_names[ATTRIBUTE_COUNT] = {[ETAG] = "ETag",
                                                             [CHECKSUM] = "Checksum",
                                                             [PARTS] = "ObjectParts",
                                                             [STORAGE_CLASS] = "StorageClass",
                                                             [SIZE] = "ObjectSize"};

struct inquiry {
    struct s3_request *request;
    bool wanted[ATTRIBUTE_COUNT];
    unsigned marker, most; /* x-amz-part-number-marker and x-amz-max-parts */
};

static void write_parts(const struct inquiry *inquiry, const struct vfs_result *found,
                        const struct s3_object_info *object, struct s3_xml *xml)
{
    struct s3_part_place place;
    if (!s3_object_part(found, object, 1, &place))
        return;
    enum s3_checksum_kind kind = s3_stored_checksum(found, object).sum.kind;
    unsigned count = place.count;
    unsigned last = (unsigned)min_size(inquiry->marker + inquiry->most, count);
    s3_xml_open(xml, attribute_names[PARTS]);
    s3_xml_number(xml, "PartsCount", count);
    s3_xml_number(xml, "PartNumberMarker", inquiry->marker);
    s3_xml_number(xml, "NextPartNumberMarker", max_size(last, inquiry->marker));
    s3_xml_number(xml, "MaxParts", inquiry->most);
    s3_xml_bool(xml, "IsTruncated", last < count && inquiry->most > 0);
    for (unsigned number = inquiry->marker + 1; number <= last; number++) {
        struct s3_checksum checksum;
        char text[S3_CHECKSUM_TEXT_SIZE];
        s3_object_part(found, object, number, &place);
        s3_xml_open(xml, "Part");
        s3_xml_number(xml, "PartNumber", number);
        s3_xml_number(xml, "Size", place.size);
        if (s3_part_checksum(found, kind, number, count, &checksum)) {
            s3_checksum_format(&checksum, text);
            s3_xml_text(xml, s3_checksum_info(kind)->element, text);
        }
        s3_xml_close(xml);
    }
    s3_xml_close(xml);
}

static void inquiry_reply(const struct inquiry *inquiry, const struct vfs_result *found,
                          const struct s3_object_info *object)
{
    struct s3_object_checksum checksums[S3_CHECKSUMS_MAX];
    size_t count = inquiry->wanted[CHECKSUM] ? s3_object_checksums(found, object, checksums) : 0;
    char date[DATE_SIZE];
    struct s3_xml xml;
    s3_xml_begin(&xml, "GetObjectAttributesResponse");
    if (inquiry->wanted[ETAG])
        s3_xml_text(&xml, attribute_names[ETAG], object->etag);
    if (count > 0) {
        s3_xml_open(&xml, attribute_names[CHECKSUM]);
        s3_xml_checksums(&xml, checksums, count);
        s3_xml_close(&xml);
    }
    if (inquiry->wanted[PARTS])
        write_parts(inquiry, found, object, &xml);
    if (inquiry->wanted[STORAGE_CLASS])
        s3_xml_text(&xml, attribute_names[STORAGE_CLASS], "STANDARD");
    if (inquiry->wanted[SIZE])
        s3_xml_number(&xml, attribute_names[SIZE], object->size);
    date_write(object->modified.tv_sec, date);
    s3_reply_header(inquiry->request, "Last-Modified", date);
    s3_reply_xml(inquiry->request, 200, &xml);
}

static void inquiry_on_inspected(void *arg, const struct vfs_result *found)
{
    const struct inquiry *inquiry = arg;
    struct s3_request *request = inquiry->request;
    struct s3_conditions conditions = s3_conditions_of(request, "if-");
    struct s3_object_info object;
    int error = s3_object_find(found, request->key, &object);
    enum s3_verdict verdict = error == 0 ? s3_conditions_check(&conditions, &object) : S3_FAILS;
    if (error == -ENOENT)
        s3_fail(request, S3_NO_SUCH_KEY);
    else if (error < 0)
        s3_fail_vfs(request, found);
    else if (verdict == S3_FAILS)
        s3_fail(request, S3_PRECONDITION_FAILED);
    else if (verdict == S3_UNMODIFIED)
        s3_reply_head(request, 304, object.size);
    else
        inquiry_reply(inquiry, found, &object);
}

/* Parses x-amz-object-attributes. Returns false if it is empty or has an unknown name. */
static bool read_wanted(const char *list, bool wanted[ATTRIBUTE_COUNT])
{
    struct slice name;
    bool any = false;
    while (list && s3_list_next(&list, ',', &name)) {
        size_t i = 0;
        while (i < ATTRIBUTE_COUNT && !slice_equal(name, slice_str(attribute_names[i])))
            i++;
        if (i == ATTRIBUTE_COUNT)
            return false;
        wanted[i] = any = true;
    }
    return any;
}

/* Parses a number into *value, capped at `most`; NULL keeps the default. False: it is malformed. */
static bool read_count(const char *text, unsigned most, unsigned *value)
{
    uint64_t number = *value;
    if (text && !number_read(slice_str(text), &number))
        return false;
    *value = (unsigned)min_u64(number, most);
    return true;
}

void s3_get_object_attributes(struct s3_request *request)
{
    struct inquiry *inquiry = s3_alloc(request, sizeof *inquiry);
    *inquiry = (struct inquiry){.request = request, .most = PAGE_MAX};
    if (!read_wanted(s3_header(request, "x-amz-object-attributes"), inquiry->wanted))
        s3_fail_with(request, S3_INVALID_ARGUMENT,
                     "x-amz-object-attributes must list some of ETag, Checksum, ObjectParts, "
                     "StorageClass and ObjectSize.");
    else if (!read_count(s3_header(request, "x-amz-max-parts"), PAGE_MAX, &inquiry->most) ||
             !read_count(s3_header(request, "x-amz-part-number-marker"), S3_PARTS_MAX,
                         &inquiry->marker))
        s3_fail_with(request, S3_INVALID_ARGUMENT,
                     "x-amz-max-parts and x-amz-part-number-marker must be numbers.");
    else
        s3_object_inspect(request, VERSIONS_INSPECT, inquiry_on_inspected, inquiry);
}
