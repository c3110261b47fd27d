/* Stores the checksums of objects, and reports them in responses (stored_checksum.h).
 *
 * An extended attribute would cost a small object a second put. The two checksums that clients send
 * by default are therefore not stored for it, but computed from its contents when they are asked
 * for. */
#include "s3/object/object_priv.h"
#include "s3/object/multipart_parts.h"
#include "wire/messages.h"

#include <strings.h>

static const enum s3_checksum_kind computed_kinds[S3_CHECKSUMS_MAX] = {S3_CHECKSUM_CRC32,
                                                                       S3_CHECKSUM_CRC64NVME};

void s3_writer_store_checksum(struct s3_writer *writer)
{
    char value[S3_CHECKSUM_XATTR_SIZE];
    bool stores = writer->checksum.sum.kind != S3_CHECKSUM_NONE && writer->file &&
                  s3_cluster_allows(writer->request, PROTOCOL_OBJECT_CHECKSUMS);
    if (writer->size <= VFS_SMALL_MAX && writer->upload == NULL)
        for (size_t i = 0; i < ARRAY_COUNT(computed_kinds); i++)
            stores = stores && writer->checksum.sum.kind != computed_kinds[i];
    if (stores)
        s3_metadata_set(writer->metadata, S3_XATTR_CHECKSUM,
                        s3_checksum_xattr(&writer->checksum, writer->etag, value));
}

struct s3_object_checksum s3_stored_checksum(const struct vfs_result *found,
                                             const struct s3_object_info *object)
{
    const struct slice *value = vfs_xattr_find(found, S3_XATTR_CHECKSUM);
    return s3_checksum_xattr_parse(value ? *value : slice_str(""), object->etag);
}

size_t s3_object_checksums(const struct vfs_result *found, const struct s3_object_info *object,
                           struct s3_object_checksum ret[S3_CHECKSUMS_MAX])
{
    ret[0] = s3_stored_checksum(found, object);
    if (ret[0].sum.kind != S3_CHECKSUM_NONE)
        return 1;
    if (object->size > VFS_SMALL_MAX)
        return 0;
    for (size_t i = 0; i < ARRAY_COUNT(computed_kinds); i++)
        ret[i] = (struct s3_object_checksum){s3_checksum_of(computed_kinds[i], found->bytes), 0};
    return ARRAY_COUNT(computed_kinds);
}

bool s3_part_checksum(const struct vfs_result *found, enum s3_checksum_kind kind, unsigned number,
                      unsigned count, struct s3_checksum *ret)
{
    const struct slice *all = vfs_xattr_find(found, S3_XATTR_PART_CHECKSUMS);
    assert(number >= 1 && number <= count);
    if (all == NULL || kind == S3_CHECKSUM_NONE)
        return false;
    size_t size = s3_checksum_info(kind)->size;
    if (all->size != size * count)
        return false;
    *ret = (struct s3_checksum){.kind = kind};
    memcpy(ret->bytes, all->data + size * (number - 1), size);
    return true;
}

void s3_metadata_copy_parts(struct s3_metadata *metadata, const struct vfs_result *found)
{
    static const char *const names[] = {S3_XATTR_PARTS, S3_XATTR_PART_CHECKSUMS};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        const struct slice *value = vfs_xattr_find(found, names[i]);
        if (value)
            s3_metadata_set(metadata, names[i], *value);
    }
}

void s3_xml_checksums(struct s3_xml *xml, const struct s3_object_checksum *checksums, size_t count)
{
    char text[S3_OBJECT_CHECKSUM_SIZE];
    if (count == 0 || checksums[0].sum.kind == S3_CHECKSUM_NONE)
        return;
    for (size_t i = 0; i < count; i++) {
        s3_object_checksum_format(&checksums[i], text);
        s3_xml_text(xml, s3_checksum_info(checksums[i].sum.kind)->element, text);
    }
    s3_xml_text(xml, "ChecksumType", s3_object_checksum_type(checksums));
}

void s3_reply_checksums(struct s3_request *request, const struct vfs_result *found,
                        const struct s3_object_info *object, unsigned part, uint64_t size)
{
    const char *mode = s3_header(request, "x-amz-checksum-mode");
    struct s3_object_checksum checksums[S3_CHECKSUMS_MAX];
    struct s3_part_place place;
    char text[S3_OBJECT_CHECKSUM_SIZE];
    if (mode == NULL || strcasecmp(mode, "ENABLED") != 0)
        return;
    size_t count = s3_object_checksums(found, object, checksums);
    if (count == 0)
        return;
    const char *type = s3_object_checksum_type(checksums);
    if (part > 0 && s3_object_part(found, object, part, &place) &&
        s3_part_checksum(found, checksums[0].sum.kind, part, place.count, &checksums[0].sum)) {
        checksums[0].parts = 0;
        count = 1;
    } else if (size != object->size) {
        return; /* a client would compare the object's checksum with that of the range */
    }
    for (size_t i = 0; i < count; i++) {
        s3_object_checksum_format(&checksums[i], text);
        s3_reply_header(request, s3_checksum_info(checksums[i].sum.kind)->header, text);
    }
    s3_reply_header(request, "x-amz-checksum-type", type);
}
