/* Reads the records of pax extended headers; see pax_records.h.
 *
 * GNU tar writes an extended attribute as SCHILY.xattr.NAME and escapes only "%" and "=". bsdtar,
 * and the first toystore releases, escape all unusual bytes as %XX and write each attribute a
 * second time as LIBARCHIVE.xattr.NAME. That second record shows which escaping is in use. */
#include "backup/format/pax_records.h"

#include "vfs/tar_pax_header.h"

#include <stdlib.h>

enum {
    MODE_OFFSET = 100,
    MODE_LENGTH = 8,
    SIZE_OFFSET = 124,
    SIZE_LENGTH = 12,
    TYPE_OFFSET = 156,
    NS = 1000000000
};

static bool take_prefix(struct slice *text, const char *prefix)
{
    size_t size = strlen(prefix);
    if (text->size < size || memcmp(text->data, prefix, size) != 0)
        return false;
    *text = slice_of(text->data + size, text->size - size);
    return true;
}

/* Parses the digits at the start of `text` into *ret, and advances `text` past them. Returns false
 * if there is no digit. A number that is too large becomes INT64_MAX. */
static bool take_number(struct slice *text, unsigned base, int64_t *ret)
{
    size_t count = 0;
    *ret = 0;
    for (; count < text->size && (unsigned)(text->data[count] - '0') < base; count++)
        *ret = *ret >= INT64_MAX / base ? INT64_MAX : *ret * base + (text->data[count] - '0');
    *text = slice_of(text->data + count, text->size - count);
    return count > 0;
}

static bool parse_octal(struct slice field, int64_t *ret)
{
    while (take_prefix(&field, " "))
        continue;
    return take_number(&field, 8, ret);
}

static bool parse_time(struct slice text, struct timespec *ret)
{
    bool negative = take_prefix(&text, "-");
    int64_t seconds;
    long ns = 0, unit = NS;
    if (!take_number(&text, 10, &seconds) || (!take_prefix(&text, ".") && text.size > 0))
        return false;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9')
            return false;
        unit /= 10;
        ns += (text.data[i] - '0') * unit;
    }
    ret->tv_sec = negative ? -seconds - (ns > 0) : seconds;
    ret->tv_nsec = negative && ns > 0 ? NS - ns : ns;
    return true;
}

static bool parse_id(struct slice text, uint32_t *ret)
{
    int64_t id;
    if (!take_number(&text, 10, &id) || text.size > 0 || id > UINT32_MAX)
        return false;
    *ret = (uint32_t)id;
    return true;
}

/* Stores the value of a pax record for mtime, atime, uid or gid in `to`, and ignores other keys. An
 * empty value cancels the override. Returns false if the value is malformed. */
static bool take_override(struct slice key, struct slice value, struct pax_overrides *to)
{
    unsigned bit = slice_equal(key, slice_str("mtime"))   ? VFS_SET_MTIME
                   : slice_equal(key, slice_str("atime")) ? VFS_SET_ATIME
                   : slice_equal(key, slice_str("uid"))   ? VFS_SET_UID
                   : slice_equal(key, slice_str("gid"))   ? VFS_SET_GID
                                                          : 0;
    to->set &= ~bit;
    if (bit == 0 || value.size == 0)
        return true;
    bool valid = bit == VFS_SET_UID ? parse_id(value, &to->uid)
                 : bit == VFS_SET_GID
                     ? parse_id(value, &to->gid)
                     : parse_time(value, bit == VFS_SET_MTIME ? &to->mtime : &to->atime);
    to->set |= valid ? bit : 0;
    return valid;
}

/* Parses the first record, "LENGTH KEY=VALUE" and a newline, and advances `records` past it. LENGTH
 * counts the whole record. Returns false if there is no valid record. */
static bool take_record(struct slice *records, struct slice *ret_key, struct slice *ret_value)
{
    struct slice rest = *records;
    int64_t length;
    if (!take_number(&rest, 10, &length) || !take_prefix(&rest, " "))
        return false;
    size_t head = records->size - rest.size;
    if ((uint64_t)length > records->size || (size_t)length <= head ||
        records->data[length - 1] != '\n')
        return false;
    const uint8_t *end = records->data + length - 1;
    const uint8_t *equals = memchr(rest.data, '=', (size_t)(end - rest.data));
    if (equals == NULL)
        return false;
    *ret_key = slice_of(rest.data, (size_t)(equals - rest.data));
    *ret_value = slice_of(equals + 1, (size_t)(end - equals - 1));
    *records = slice_of(end + 1, records->size - (size_t)length);
    return true;
}

static char *unescape(struct slice name, bool all_escapes)
{
    uint8_t *result = base_alloc(name.size + 1), *to = result;
    for (size_t i = 0; i < name.size; i++) {
        int high =
            name.data[i] == '%' && i + 2 < name.size ? hex_value_any_case(name.data[i + 1]) : -1;
        int low = high >= 0 ? hex_value_any_case(name.data[i + 2]) : -1;
        int c = low >= 0 ? 16 * high + low : 0;
        bool escaped = all_escapes ? c > 0 : c == '%' || c == '=';
        *to++ = escaped ? (uint8_t)c : name.data[i];
        i += escaped ? 2 : 0;
    }
    return (char *)result;
}

static void collect_xattrs(struct slice records, size_t count, bool all_escapes,
                           struct pax_records *to)
{
    struct slice key, value;
    to->xattrs = base_realloc(to->xattrs, (to->xattr_count + count) * sizeof *to->xattrs);
    while (take_record(&records, &key, &value))
        if (take_prefix(&key, "SCHILY.xattr."))
            to->xattrs[to->xattr_count++] =
                (struct vfs_xattr){unescape(key, all_escapes),
                                   slice_of(base_copy(value.data, value.size), value.size)};
}

/* Parses the records of one pax extended header: times and ids into `overrides`, and extended
 * attributes into `to`, which is NULL for a global header. Returns false if a record is
 * malformed. */
static bool read_header(struct slice records, struct pax_overrides *overrides,
                        struct pax_records *to)
{
    struct slice rest = records, key, value;
    size_t xattr_count = 0;
    bool valid = true, all_escapes = false;
    while (take_record(&rest, &key, &value)) {
        valid &= take_override(key, value, overrides);
        all_escapes |= take_prefix(&key, "LIBARCHIVE.xattr.");
        xattr_count += take_prefix(&key, "SCHILY.xattr.");
    }
    if (to && xattr_count > 0)
        collect_xattrs(records, xattr_count, all_escapes, to);
    return valid && (rest.size == 0 || rest.data[0] == '\0');
}

static struct slice comment_of(struct slice records)
{
    struct slice key, value;
    while (take_record(&records, &key, &value))
        if (slice_equal(key, slice_str("comment")))
            return value;
    return slice_of(NULL, 0);
}

struct slice pax_records_first_comment(struct slice blocks)
{
    if (blocks.size <= PAX_BLOCK)
        return slice_of(NULL, 0);
    return comment_of(slice_of(blocks.data + PAX_BLOCK, blocks.size - PAX_BLOCK));
}

bool pax_records_read(struct slice headers, struct pax_overrides *global, struct pax_records *ret)
{
    bool valid = true;
    *ret = (struct pax_records){.overrides = *global};
    while (headers.size >= PAX_BLOCK) {
        /* These types carry data about the member whose own header follows. */
        uint8_t type = headers.data[TYPE_OFFSET];
        int64_t size, mode;
        if (type == '\0' || strchr("xXgLKAV", type) == NULL) {
            ret->has_mode = parse_octal(slice_of(headers.data + MODE_OFFSET, MODE_LENGTH), &mode);
            ret->mode = (mode_t)(mode & 07777);
            break;
        }
        parse_octal(slice_of(headers.data + SIZE_OFFSET, SIZE_LENGTH), &size);
        uint64_t padded = PAX_BLOCK + (uint64_t)size + -(uint64_t)size % PAX_BLOCK;
        if (padded > headers.size)
            return false;
        struct slice records = slice_of(headers.data + PAX_BLOCK, (size_t)size);
        if (type == 'g')
            valid &=
                read_header(records, global, NULL) && read_header(records, &ret->overrides, NULL);
        if (type == 'x' || type == 'X')
            valid &= read_header(records, &ret->overrides, ret);
        if (type == 'x')
            ret->comment = comment_of(records);
        ret->by_toystore |= memcmp(headers.data, PAX_HEADER_NAME, sizeof PAX_HEADER_NAME) == 0;
        headers = slice_of(headers.data + padded, headers.size - (size_t)padded);
    }
    return valid;
}
