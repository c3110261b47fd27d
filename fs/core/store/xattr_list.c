/* xattr_list: encoded lists of extended attributes. Every change builds a new list. */
#include "fs/core/store/xattr_list.h"

#include "base/buf.h"
#include "base/byte_order.h"
#include "wire/file_pieces.h"

#include <sys/xattr.h>

enum { HEAD_SIZE = 5, EXTRA_FORMAT = 2 };

struct attribute {
    struct slice name, value, encoded;
};

/* Decodes the first attribute of `in` and advances past it. Returns false at the end, or if the
 * attribute is malformed. */
static bool next_attribute(struct slice *in, struct attribute *ret)
{
    if (in->size < HEAD_SIZE)
        return false;
    size_t name_size = in->data[0], value_size = load_le(in->data + 1, 4);
    size_t rest = in->size - HEAD_SIZE;
    if (name_size == 0 || name_size > rest || value_size > rest - name_size)
        return false;
    size_t size = HEAD_SIZE + name_size + value_size;
    *ret = (struct attribute){.name = slice_of(in->data + HEAD_SIZE, name_size),
                              .value = slice_of(in->data + HEAD_SIZE + name_size, value_size),
                              .encoded = slice_of(in->data, size)};
    *in = slice_of(in->data + size, in->size - size);
    return true;
}

static void append_attribute(struct buf *out, struct slice name, struct slice value)
{
    append_le(out, name.size, 1);
    append_le(out, value.size, 4);
    buf_append(out, name.data, name.size);
    buf_append(out, value.data, value.size);
}

int xattr_get(struct slice xattrs, struct slice name, struct slice *ret_value)
{
    struct attribute attribute;
    while (next_attribute(&xattrs, &attribute))
        if (slice_equal(attribute.name, name)) {
            *ret_value = attribute.value;
            return 0;
        }
    return -ENODATA;
}

bool xattr_next(struct slice *xattrs, const char *prefix, struct slice *ret_name,
                struct slice *ret_value)
{
    struct attribute attribute;
    size_t size = strlen(prefix);
    while (next_attribute(xattrs, &attribute))
        if (attribute.name.size >= size && memcmp(attribute.name.data, prefix, size) == 0) {
            *ret_name = attribute.name;
            *ret_value = attribute.value;
            return true;
        }
    return false;
}

static int check_request(struct slice name, struct slice value, int flags)
{
    if (flags & ~(XATTR_CREATE | XATTR_REPLACE))
        return -EINVAL;
    if (name.size == 0 || name.size > XATTR_NAME_SIZE_MAX)
        return -ERANGE;
    return value.size > XATTR_VALUE_SIZE_MAX ? -E2BIG : 0;
}

int xattr_set(struct slice xattrs, struct slice name, struct slice value, int flags,
              struct blob **ret_xattrs)
{
    struct slice old;
    int error = check_request(name, value, flags);
    bool exists = xattr_get(xattrs, name, &old) == 0;
    if (error == 0 && exists && (flags & XATTR_CREATE))
        error = -EEXIST;
    if (error == 0 && !exists && (flags & XATTR_REPLACE))
        error = -ENODATA;
    if (error < 0)
        return error;
    struct buf out = {0};
    struct attribute attribute;
    bool placed = false;
    while (next_attribute(&xattrs, &attribute)) {
        int order = slice_compare(name, attribute.name);
        if (order <= 0 && !placed) {
            append_attribute(&out, name, value);
            placed = true;
        }
        if (order != 0)
            buf_append(&out, attribute.encoded.data, attribute.encoded.size);
    }
    if (!placed)
        append_attribute(&out, name, value);
    if (out.size > FILE_XATTRS_MAX) {
        buf_free(&out);
        return -ENOSPC;
    }
    *ret_xattrs = buf_take(&out);
    return 0;
}

int xattr_remove(struct slice xattrs, struct slice name, struct blob **ret_xattrs)
{
    struct attribute attribute;
    struct slice old;
    if (xattr_get(xattrs, name, &old) < 0)
        return -ENODATA;
    struct buf out = {0};
    while (next_attribute(&xattrs, &attribute))
        if (!slice_equal(attribute.name, name))
            buf_append(&out, attribute.encoded.data, attribute.encoded.size);
    *ret_xattrs = buf_take(&out);
    return 0;
}

/* The file layer's own attributes. A program that copies a directory must not copy them. */
static bool is_hidden(struct slice name)
{
    static const char prefix[] = "toystore.";
    return name.size >= sizeof prefix - 1 && memcmp(name.data, prefix, sizeof prefix - 1) == 0;
}

struct blob *xattr_names(struct slice xattrs)
{
    struct attribute attribute;
    struct buf out = {0};
    while (next_attribute(&xattrs, &attribute)) {
        if (is_hidden(attribute.name))
            continue;
        buf_append(&out, attribute.name.data, attribute.name.size);
        buf_append(&out, "", 1);
    }
    return buf_take(&out);
}

struct blob *xattr_to_extra(struct slice xattrs)
{
    if (xattrs.size == 0)
        return NULL;
    struct blob *extra = blob_new(1 + xattrs.size);
    extra->data[0] = EXTRA_FORMAT;
    memcpy(extra->data + 1, xattrs.data, xattrs.size);
    return extra;
}

struct slice xattr_of_extra(struct slice extra)
{
    if (extra.size == 0 || extra.data[0] != EXTRA_FORMAT)
        return slice_of(NULL, 0);
    return slice_of(extra.data + 1, extra.size - 1);
}

bool xattr_has(struct slice xattrs, const char *name)
{
    struct slice value;
    return xattr_get(xattrs, slice_str(name), &value) == 0;
}
