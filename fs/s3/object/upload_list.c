/* ListParts and ListMultipartUploads. Uploads are stored in no order, so each page inspects all
 * uploads of the bucket and keeps the smallest behind the marker. */
#include "http/headers.h"
#include "s3/lifecycle/lifecycle.h"
#include "s3/object/multipart_upload.h"

#include <stdlib.h>

enum { PAGE_MAX = 1000 };

/* Reads the numeric query parameter `name` into *value, which holds the default, and caps it at
 * `most`. Fails the request and returns false if it is not a number. */
static bool read_count(struct s3_request *request, const char *name, unsigned most, unsigned *value)
{
    const char *text = s3_query(request, name);
    uint64_t number = *value;
    if (text && text[0] != '\0' && !number_read(slice_str(text), &number)) {
        s3_fail_with(request, S3_INVALID_ARGUMENT, "%s must be a number.", name);
        return false;
    }
    *value = (unsigned)min_u64(number, most);
    return true;
}

static bool wants_url_encoding(const struct s3_request *request)
{
    return s3_query(request, "encoding-type") != NULL; /* the table allows only "url" */
}

static void write_checksum(struct s3_upload_checksum checksum, struct s3_xml *xml)
{
    if (checksum.algorithm == S3_CHECKSUM_NONE)
        return;
    s3_xml_text(xml, "ChecksumAlgorithm", s3_checksum_info(checksum.algorithm)->name);
    s3_xml_text(xml, "ChecksumType", s3_checksum_type_name(checksum.type));
}

/* ---- ListParts ---- */

struct part_listing {
    struct s3_upload *upload;
    unsigned marker, most;
};

static void write_part(struct s3_request *request, const struct s3_part *part, struct s3_xml *xml)
{
    char etag[S3_ETAG_SIZE], checksum[S3_CHECKSUM_TEXT_SIZE];
    s3_hex_encode(slice_of(part->md5, S3_MD5_SIZE), etag);
    s3_xml_open(xml, "Part");
    s3_xml_number(xml, "PartNumber", part->number);
    s3_xml_time(xml, "LastModified", part->time);
    s3_xml_text(xml, "ETag", s3_etag_quoted(request, etag));
    s3_xml_number(xml, "Size", part->size);
    if (part->checksum.kind != S3_CHECKSUM_NONE) {
        s3_checksum_format(&part->checksum, checksum);
        s3_xml_text(xml, s3_checksum_info(part->checksum.kind)->element, checksum);
    }
    s3_xml_close(xml);
}

static void parts_on_table(void *arg, const struct vfs_result *result)
{
    struct part_listing *listing = arg;
    struct s3_upload *upload = listing->upload;
    struct s3_request *request = upload->request;
    size_t count = min_size(upload->part_count, listing->most);
    if (result->error < 0) {
        s3_upload_fail(upload, result);
        return;
    }
    s3_lifecycle_reply_upload(request, s3_upload_initiated(upload->id));
    struct s3_xml xml;
    s3_xml_begin(&xml, "ListPartsResult");
    s3_xml_text(&xml, "Bucket", request->bucket);
    s3_xml_key(&xml, "Key", slice_str(request->key), wants_url_encoding(request));
    s3_xml_text(&xml, "UploadId", upload->id);
    s3_upload_write_owners(&xml);
    write_checksum(upload->checksum, &xml);
    s3_xml_number(&xml, "PartNumberMarker", listing->marker);
    s3_xml_number(&xml, "NextPartNumberMarker",
                  count > 0 ? upload->parts[count - 1].number : listing->marker);
    s3_xml_number(&xml, "MaxParts", listing->most);
    s3_xml_bool(&xml, "IsTruncated", count > 0 && upload->part_count > count);
    for (size_t i = 0; i < count; i++)
        write_part(request, &upload->parts[i], &xml);
    s3_reply_xml(request, 200, &xml);
}

static void parts_on_upload(void *arg, const struct vfs_result *result)
{
    struct part_listing *listing = arg;
    struct s3_upload *upload = listing->upload;
    if (result->error == 0 && !upload->is_open)
        s3_fail(upload->request, S3_NO_SUCH_UPLOAD);
    else if (result->error < 0 || listing->marker == S3_PARTS_MAX)
        parts_on_table(listing, result);
    else
        s3_upload_read_parts(upload, listing->marker + 1, S3_PARTS_MAX, listing->most + 1,
                             parts_on_table, listing);
}

void s3_list_parts(struct s3_request *request)
{
    struct part_listing *listing = s3_alloc(request, sizeof *listing);
    *listing = (struct part_listing){.upload = s3_upload_new(request), .most = PAGE_MAX};
    if (read_count(request, "max-parts", PAGE_MAX, &listing->most) &&
        read_count(request, "part-number-marker", S3_PARTS_MAX, &listing->marker))
        s3_upload_edit(listing->upload, parts_on_upload, listing);
}

/* ---- ListMultipartUploads ---- */

struct row {
    char *key;               /* the object key or common prefix; the row owns it */
    char id[S3_ID_SIZE + 1]; /* the upload's ID; empty if `key` is a common prefix */
    struct s3_upload_checksum checksum;
};

struct upload_listing {
    struct s3_request *request;
    struct s3_scan *scan;
    const char *prefix, *delimiter, *key_marker, *id_marker; /* "" if not given */
    unsigned most;
    struct row rows[PAGE_MAX + 2]; /* the smallest `most` + 1, sorted */
    size_t count;
};

static int compare_row(const struct row *row, const char *key, const char *id)
{
    int order = strcmp(row->key, key);
    return order != 0 ? order : strcmp(row->id, id);
}

/* Inserts `row` into the sorted page unless it is a duplicate, and keeps only the smallest `most` +
 * 1 rows. Takes ownership of the row's key. */
static void insert_row(struct upload_listing *listing, const struct row *row)
{
    size_t at = listing->count;
    while (at > 0 && compare_row(&listing->rows[at - 1], row->key, row->id) > 0)
        at--;
    if (at > 0 && compare_row(&listing->rows[at - 1], row->key, row->id) == 0) {
        free(row->key);
        return;
    }
    memmove(&listing->rows[at + 1], &listing->rows[at], (listing->count++ - at) * sizeof *row);
    listing->rows[at] = *row;
    if (listing->count > (size_t)listing->most + 1)
        free(listing->rows[--listing->count].key);
}

/* Adds a scanned upload, or its common prefix, to the listing if it matches the prefix and follows
 * the markers. Has an idle upload removed instead if the request is signed: a valid signature shows
 * that this node's clock is right. */
static enum s3_scan_action uploads_visit(void *arg, const char *id, const struct vfs_result *upload)
{
    struct upload_listing *listing = arg;
    const struct s3_request *request = listing->request;
    const struct slice *key = s3_upload_key_of(upload);
    size_t prefix_size = strlen(listing->prefix);
    if (key == NULL || key->size < prefix_size || strlen(id) != S3_ID_SIZE ||
        memcmp(key->data, listing->prefix, prefix_size) != 0)
        return S3_SCAN_KEEP;
    if (request->identity.name && s3_upload_is_idle(listing->scan, upload))
        return S3_SCAN_REMOVE;
    struct row row = {.key = base_string(*key), .checksum = s3_upload_checksum_of(upload)};
    char *delimiter =
        listing->delimiter[0] ? strstr(row.key + prefix_size, listing->delimiter) : NULL;
    if (delimiter)
        delimiter[strlen(listing->delimiter)] = '\0';
    else
        memcpy(row.id, id, sizeof row.id);
    if (listing->id_marker[0] ? compare_row(&row, listing->key_marker, listing->id_marker) > 0
                              : strcmp(row.key, listing->key_marker) > 0)
        insert_row(listing, &row);
    else
        free(row.key);
    return S3_SCAN_KEEP;
}

static void write_rows(const struct upload_listing *listing, size_t count, struct s3_xml *xml)
{
    bool encoded = wants_url_encoding(listing->request);
    for (const struct row *row = listing->rows; row < listing->rows + count; row++) {
        if (row->id[0] == '\0')
            continue;
        s3_xml_open(xml, "Upload");
        s3_xml_key(xml, "Key", slice_str(row->key), encoded);
        s3_xml_text(xml, "UploadId", row->id);
        s3_upload_write_owners(xml);
        s3_xml_time(xml, "Initiated", s3_upload_initiated(row->id));
        write_checksum(row->checksum, xml);
        s3_xml_close(xml);
    }
    for (const struct row *row = listing->rows; row < listing->rows + count; row++) {
        if (row->id[0] != '\0')
            continue;
        s3_xml_open(xml, "CommonPrefixes");
        s3_xml_key(xml, "Prefix", slice_str(row->key), encoded);
        s3_xml_close(xml);
    }
}

static void uploads_on_scanned(void *arg, const struct vfs_result *result)
{
    struct upload_listing *listing = arg;
    struct s3_request *request = listing->request;
    bool encoded = wants_url_encoding(request);
    size_t count = min_size(listing->count, listing->most);
    if (result->error < 0) {
        s3_fail_vfs(request, result);
        return;
    }
    struct s3_xml xml;
    s3_xml_begin(&xml, "ListMultipartUploadsResult");
    s3_xml_text(&xml, "Bucket", request->bucket);
    s3_xml_key(&xml, "KeyMarker", slice_str(listing->key_marker), encoded);
    s3_xml_text(&xml, "UploadIdMarker", listing->id_marker);
    if (count > 0) {
        s3_xml_key(&xml, "NextKeyMarker", slice_str(listing->rows[count - 1].key), encoded);
        s3_xml_text(&xml, "NextUploadIdMarker", listing->rows[count - 1].id);
    }
    s3_xml_key(&xml, "Prefix", slice_str(listing->prefix), encoded);
    if (listing->delimiter[0])
        s3_xml_key(&xml, "Delimiter", slice_str(listing->delimiter), encoded);
    s3_xml_number(&xml, "MaxUploads", listing->most);
    if (encoded)
        s3_xml_text(&xml, "EncodingType", "url");
    s3_xml_bool(&xml, "IsTruncated", count > 0 && listing->count > count);
    write_rows(listing, count, &xml);
    s3_reply_xml(request, 200, &xml);
}

static void uploads_on_request_freed(void *arg)
{
    struct upload_listing *listing = arg;
    for (size_t i = 0; i < listing->count; i++)
        free(listing->rows[i].key);
}

static const char *parameter(const struct s3_request *request, const char *name)
{
    const char *value = s3_query(request, name);
    return value ? value : "";
}

void s3_list_multipart_uploads(struct s3_request *request)
{
    struct upload_listing *listing = s3_alloc(request, sizeof *listing);
    listing->request = request;
    listing->prefix = parameter(request, "prefix");
    listing->delimiter = parameter(request, "delimiter");
    listing->key_marker = parameter(request, "key-marker");
    listing->id_marker = parameter(request, "upload-id-marker");
    listing->most = PAGE_MAX;
    s3_defer(request, uploads_on_request_freed, listing);
    if (read_count(request, "max-uploads", PAGE_MAX, &listing->most))
        listing->scan = s3_scan_bucket_uploads(s3_vfs(request), request->bucket_node,
                                               s3_upload_bucket_prefix(request), uploads_visit,
                                               uploads_on_scanned, listing);
}
