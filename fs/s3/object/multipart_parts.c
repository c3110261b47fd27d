/* Encodes, parses and checks the parts of multipart uploads; see multipart_parts.h. */
#include "s3/object/multipart_parts.h"
#include "base/byte_order.h"
#include "http/headers.h"
#include "s3/name_validation.h"

#include <inttypes.h>
#include <stdio.h>

enum { ENTRY_FORMAT = 1, AT_KIND = 1, AT_SIZE = 8, AT_TIME = 16, AT_MD5 = 24, AT_CHECKSUM = 40 };

bool s3_part_number_parse(const char *text, unsigned *ret)
{
    uint64_t number;
    if (text == NULL || !number_read(slice_str(text), &number) || number < 1 ||
        number > S3_PARTS_MAX)
        return false;
    *ret = (unsigned)number;
    return true;
}

/* Parses a decimal number at the start of `*text`, and advances `*text` past the number and the
 * `separator`, which may be missing at the end. Returns false if there is no valid number. */
static bool take_number(struct slice *text, char separator, uint64_t *ret)
{
    size_t size = 0;
    while (size < text->size && text->data[size] != (uint8_t)separator)
        size++;
    if (size == 0 || !number_read(slice_of(text->data, size), ret))
        return false;
    size = min_size(size + 1, text->size);
    *text = slice_of(text->data + size, text->size - size);
    return true;
}

bool s3_copy_range_parse(struct slice text, uint64_t *ret_first, uint64_t *ret_last)
{
    struct slice unit = slice_str("bytes=");
    if (text.size < unit.size || !slice_equal(slice_of(text.data, unit.size), unit))
        return false;
    text = slice_of(text.data + unit.size, text.size - unit.size);
    return take_number(&text, '-', ret_first) && number_read(text, ret_last) &&
           *ret_first <= *ret_last;
}

/* ---- the table ---- */

void s3_part_encode(const struct s3_part *part, uint8_t ret[S3_PART_ENTRY_SIZE])
{
    memset(ret, 0, S3_PART_ENTRY_SIZE);
    ret[0] = ENTRY_FORMAT;
    ret[AT_KIND] = (uint8_t)part->checksum.kind;
    store_le(ret + AT_SIZE, part->size, 8);
    store_le(ret + AT_TIME, (uint64_t)part->time, 8);
    memcpy(ret + AT_MD5, part->md5, sizeof part->md5);
    memcpy(ret + AT_CHECKSUM, part->checksum.bytes, sizeof part->checksum.bytes);
}

bool s3_part_decode(const uint8_t entry[S3_PART_ENTRY_SIZE], struct s3_part *ret)
{
    if (entry[0] != ENTRY_FORMAT || entry[AT_KIND] >= S3_CHECKSUM_KINDS ||
        load_le(entry + AT_SIZE, 8) > S3_SLOT_SIZE)
        return false;
    ret->checksum.kind = (enum s3_checksum_kind)entry[AT_KIND];
    ret->size = load_le(entry + AT_SIZE, 8);
    ret->time = (int64_t)load_le(entry + AT_TIME, 8);
    memcpy(ret->md5, entry + AT_MD5, sizeof ret->md5);
    memcpy(ret->checksum.bytes, entry + AT_CHECKSUM, sizeof ret->checksum.bytes);
    return true;
}

/* ---- completion ---- */

static bool parse_part(const struct s3_element *element, struct s3_part *ret)
{
    const char *etag = s3_xml_child_text(element, "ETag");
    if (etag == NULL ||
        !s3_part_number_parse(s3_xml_child_text(element, "PartNumber"), &ret->number))
        return false;
    etag += strspn(etag, "\" \t\r\n");
    if (!s3_hex_decode(slice_of(etag, strcspn(etag, "\" \t\r\n")), ret->md5, sizeof ret->md5))
        memset(ret->md5, 0, sizeof ret->md5);
    for (enum s3_checksum_kind kind = S3_CHECKSUM_CRC32; kind < S3_CHECKSUM_MD5; kind++) {
        const char *text = s3_xml_child_text(element, s3_checksum_info(kind)->element);
        if (text == NULL || text[0] == '\0')
            continue;
        if (ret->checksum.kind != S3_CHECKSUM_NONE || /* a stored part has only one */
            !s3_checksum_parse(kind, slice_str(text), &ret->checksum))
            memset(ret->md5, 0, sizeof ret->md5);
    }
    return true;
}

enum s3_error s3_part_list_parse(const struct s3_element *document, struct s3_part **ret_parts,
                                 size_t *ret_count)
{
    size_t count = 0;
    for (const struct s3_element *part = document->child; part; part = part->next)
        count++;
    *ret_parts = NULL;
    *ret_count = 0;
    if (count == 0 || count > S3_PARTS_MAX)
        return S3_MALFORMED_XML;
    struct s3_part *parts = *ret_parts = base_alloc(count * sizeof *parts);
    size_t at = 0;
    for (const struct s3_element *part = document->child; part; part = part->next, at++) {
        if (!parse_part(part, &parts[at]))
            return S3_MALFORMED_XML;
        if (at > 0 && parts[at].number <= parts[at - 1].number)
            return S3_INVALID_PART_ORDER;
    }
    *ret_count = count;
    return S3_OK;
}

enum s3_error s3_part_list_match(struct s3_part *listed, size_t count, const struct s3_part *stored,
                                 size_t stored_count, unsigned *ret_number)
{
    for (size_t i = 0, at = 0; i < count; i++) {
        struct s3_part *part = &listed[i];
        *ret_number = part->number;
        while (at < stored_count && stored[at].number < part->number)
            at++;
        if (at == stored_count || stored[at].number != part->number ||
            memcmp(stored[at].md5, part->md5, sizeof part->md5) != 0 ||
            (part->checksum.kind != S3_CHECKSUM_NONE &&
             !s3_checksum_equal(&part->checksum, &stored[at].checksum)))
            return S3_INVALID_PART;
        *part = stored[at];
    }
    for (size_t i = 0; i + 1 < count; i++) {
        *ret_number = listed[i].number;
        if (listed[i].size < S3_PART_SIZE_MIN)
            return S3_ENTITY_TOO_SMALL;
    }
    return S3_OK;
}

void s3_parts_etag(const struct s3_part *parts, size_t count, char *ret)
{
    struct s3_hasher hasher;
    assert(count <= S3_PARTS_MAX);
    s3_hasher_begin(&hasher, S3_CHECKSUM_MD5);
    for (size_t i = 0; i < count; i++)
        s3_hasher_add(&hasher, slice_of(parts[i].md5, S3_MD5_SIZE));
    struct s3_checksum md5 = s3_hasher_end(&hasher);
    s3_hex_encode(slice_of(md5.bytes, S3_MD5_SIZE), ret);
    snprintf(ret + strlen(ret), sizeof "-10000", "-%zu", count);
}

bool s3_checksum_is_crc(enum s3_checksum_kind kind)
{
    return kind == S3_CHECKSUM_CRC32 || kind == S3_CHECKSUM_CRC32C || kind == S3_CHECKSUM_CRC64NVME;
}

bool s3_parts_checksum(const struct s3_part *parts, size_t count, enum s3_checksum_kind kind,
                       enum s3_checksum_type type, struct s3_object_checksum *ret)
{
    if (kind == S3_CHECKSUM_NONE || (type == S3_FULL_OBJECT && !s3_checksum_is_crc(kind)))
        return false;
    for (size_t i = 0; i < count; i++)
        if (parts[i].checksum.kind != kind)
            return false;
    struct s3_checksum sum = parts[0].checksum;
    if (type == S3_FULL_OBJECT) {
        for (size_t i = 1; i < count; i++)
            s3_crc_append(&sum, &parts[i].checksum, parts[i].size);
        *ret = (struct s3_object_checksum){sum, 0};
        return true;
    }
    struct s3_hasher hasher;
    s3_hasher_begin(&hasher, kind);
    for (size_t i = 0; i < count; i++)
        s3_hasher_add(&hasher, slice_of(parts[i].checksum.bytes, s3_checksum_info(kind)->size));
    *ret = (struct s3_object_checksum){s3_hasher_end(&hasher), (unsigned)count};
    return true;
}

/* ---- sizes ---- */

void s3_part_sizes_encode(const struct s3_part *parts, size_t count, struct buf *out)
{
    for (size_t first = 0, end = 0; first < count; first = end) {
        char run[48];
        while (end < count && parts[end].size == parts[first].size)
            end++;
        snprintf(run, sizeof run, "%s%" PRIu64 "x%zu", first > 0 ? "," : "", parts[first].size,
                 end - first);
        buf_append(out, run, strlen(run));
    }
}

bool s3_part_sizes_find(struct slice text, uint64_t object_size, unsigned number,
                        struct s3_part_place *ret)
{
    uint64_t offset = 0, size, times;
    *ret = (struct s3_part_place){0};
    while (text.size > 0) {
        if (!take_number(&text, 'x', &size) || !take_number(&text, ',', &times) ||
            size > S3_SLOT_SIZE || times > S3_PARTS_MAX - ret->count)
            return false;
        if (number > ret->count && number <= ret->count + times) {
            ret->offset = offset + (number - ret->count - 1) * size;
            ret->size = size;
        }
        offset += times * size;
        ret->count += (unsigned)times;
    }
    return ret->count > 0 && offset == object_size;
}
