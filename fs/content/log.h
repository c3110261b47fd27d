/* log: what was done to a file here since it was last published, in order, so that it can be
 * done again over a newer version. */
#ifndef TOYSTORE_FS_CONTENT_LOG_H
#define TOYSTORE_FS_CONTENT_LOG_H

#include "chunks/extent_map.h"

#include "base/blob.h"

/* A file as it stands at one moment. attributes.size is its length. */
struct image {
    struct toystore_attributes attributes;
    struct extent_map extents;
    struct blob *xattrs; /* as store/xattr_list.h has them; NULL: none */
};

enum change_type {
    CHANGE_WRITE,    /* a piece of a segment at an offset */
    CHANGE_APPEND,   /* the same at the end, wherever that is then */
    CHANGE_TRUNCATE, /* to `offset` bytes */
    CHANGE_GROW,     /* to `offset` bytes at least */
    CHANGE_PUNCH,    /* `length` bytes at `offset` become a hole */
    CHANGE_SET,      /* the attributes in `set` */
    CHANGE_XATTR,    /* the extended attribute `name` has this value, or, NULL, is gone */
    CHANGE_SWAP /* in `length` bytes at `offset`, `segment` replaces the equal chunk `swapped` */
};

/* Which attributes a CHANGE_SET sets. */
enum {
    SET_MODE = 1, /* permission bits */
    SET_UID = 2,
    SET_GID = 4,
    SET_ATIME = 8,
    SET_MTIME = 16,
    CLEAR_SET_ID = 32, /* what a write by an ordinary user does to set-id bits */
    CLEAR_SET_GID = 64 /* what an access control list does that is set by no member of the group */
};

struct change {
    enum change_type type;
    uint64_t offset;
    uint64_t length;
    uint32_t size, start;
    struct segment *segment; /* a reference, or NULL */
    struct toystore_op swapped;
    struct blob *name, *value; /* references, or NULL */
    int flags;                 /* of setxattr(2) */
    unsigned set;
    struct toystore_attributes attributes;
    int64_t time_ns; /* when it was made */
    bool awaited; /* who made it is answered when it is published, or told that it was not made */
};

struct changes {
    struct change *items;
    size_t count, capacity;
};

/* Takes over the reference to the segment. A write that goes on where the last one ended, in the
 * same segment, becomes part of it unless that is among the first `frozen`. */
void changes_add(struct changes *changes, struct change change, size_t frozen);
void changes_drop(struct changes *changes, size_t count); /* forgets the first ones */
/* Takes those back, among the first ones, that are awaited. `ret_bytes`: which they wrote. False:
 * there are none. */
bool changes_take_back(struct changes *changes, size_t count, size_t *ret_bytes);
void changes_free(struct changes *changes);
void change_free(struct change *change);
/* They are about to be done once more: it is now that they happen. */
void changes_restamp(struct changes *changes, size_t count, int64_t now_ns);

/* Do they empty the file, and nothing else? */
bool changes_only_empty(const struct changes *changes);

void image_apply(struct image *image, const struct change *change);
void image_replay(struct image *image, const struct changes *changes, size_t from, size_t to);
void image_copy(struct image *to, const struct image *from); /* `to` is replaced */
void image_free(struct image *image);
/* Whether `longer` begins with all that `shorter` holds, as far as can be told from memory. */
bool image_extends(const struct image *longer, const struct image *shorter);

#endif
