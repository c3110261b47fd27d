/* xattr_check: a validator of encoded extended attributes, independent of the product's decoder. */
#ifndef TOYSTORE_TEST_XATTR_CHECK_H
#define TOYSTORE_TEST_XATTR_CHECK_H

#include "wire/file_pieces.h"

/* Returns true if `list` consists of whole attributes, with names in strictly ascending order. */
static inline bool xattr_check(struct slice list)
{
    enum { HEAD_SIZE = 5 };
    struct slice previous = {0};
    size_t at = 0;
    while (at + HEAD_SIZE <= list.size) {
        struct slice name = slice_of(list.data + at + HEAD_SIZE, list.data[at]);
        uint64_t size = HEAD_SIZE + name.size;
        for (size_t i = 0; i < 4; i++)
            size += (uint64_t)list.data[at + 1 + i] << (8 * i);
        if (size > list.size - at || slice_compare(previous, name) >= 0)
            return false;
        previous = name;
        at += size;
    }
    return at == list.size && list.size <= FILE_XATTRS_MAX;
}

#endif
