/* Helpers for const pointers and copied arrays of extended attributes; see xattr_array.h. */
#include "vfs/xattr_array.h"

#include <stdlib.h>

void free_const(const void *pointer)
{
    union {
        const void *borrowed;
        void *owned;
    } cast = {.borrowed = pointer};
    free(cast.owned);
}

const struct vfs_xattr *xattrs_find(const struct vfs_xattr *xattrs, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(xattrs[i].name, name) == 0)
            return &xattrs[i];
    return NULL;
}

void xattrs_free(struct vfs_xattr *xattrs, size_t count)
{
    for (size_t i = 0; xattrs && i < count; i++) {
        free_const(xattrs[i].name);
        free_const(xattrs[i].value.data);
    }
    free(xattrs);
}
