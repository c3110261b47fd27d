/* unpublished_change_log: the changes that this mount has made to a file since it was last
 * published, in order, so that they can be replayed on a newer version. */
#ifndef TOYSTORE_FS_CORE_CONTENT_UNPUBLISHED_CHANGE_LOG_H
#define TOYSTORE_FS_CORE_CONTENT_UNPUBLISHED_CHANGE_LOG_H

#include "fs/core/chunks/extent_map.h"

#include "base/blob.h"

/* The state of a file at one point in time. attributes.size is its length. */
struct image {
    struct toystore_attributes attributes;
    struct extent_map extents;
    struct blob *xattrs; /* extended attributes, encoded as in store/xattr_list.h; NULL: none */
};

enum change_type {
    CHANGE_WRITE, /* writes a range of `segment` at the file offset `offset` */
    /* writes a range of `segment` at the end of the file, wherever that is on replay */
    CHANGE_APPEND,
    CHANGE_TRUNCATE, /* sets the file's size to `offset` bytes */
    CHANGE_GROW,     /* extends the file to at least `offset` bytes */
    CHANGE_PUNCH,    /* `length` bytes at `offset` become a hole */
    CHANGE_SET,      /* sets the attributes that the bits in `set` select */
    CHANGE_XATTR, /* sets the extended attribute `name` to `value`, or removes it if that is NULL */
    CHANGE_SWAP   /* in `length` bytes at `offset`, `segment` replaces the equal chunk `swapped` */
};

/* Which attributes a CHANGE_SET sets. A change of the contents may have the CLEAR_ bits too. */
enum {
    SET_MODE = 1, /* set the permission bits */
    SET_UID = 2,
    SET_GID = 4,
    SET_ATIME = 8,
    SET_MTIME = 16,
    CLEAR_SET_ID = 32,  /* clear set-id bits, as a write by an ordinary user does */
    CLEAR_SET_GID = 64, /* clear set-gid, as a change by a non-member of the group does */
    /* For an extended attribute that describes the contents: the CHANGE_XATTR applies only while
     * the file has the content version, size and mtime in `attributes`, and leaves the ctime
     * alone. */
    IF_UNWRITTEN = 128,
    /* with SET_MODE: the caller saw only a mode that stands in for the ACL (store/acl.h) */
    MODE_IS_REDUCED = 256,
    ADD_MODE = 512 /* set the bits of the given mode, and keep the others */
};

struct change {
    enum change_type type;
    uint64_t offset;
    uint64_t length;
    uint32_t size, start;
    /* reference to the segment with the written data; NULL if the change has no data */
    struct segment *segment;
    struct toystore_op swapped;
    /* references to the name and value of an extended attribute, or NULL */
    struct blob *name, *value;
    int flags; /* setxattr(2) flags of a CHANGE_XATTR */
    unsigned set;
    struct toystore_attributes attributes;
    int64_t time_ns; /* wall time at which the change was made */
    /* true if the caller waits for the change's publication; if that fails, it is undone */
    bool awaited;
    /* Set if a publication failed after it had already stored this change in a new file record: the
     * version of the inline file from which that record was made. */
    struct toystore_op recorded_from;
};

struct changes {
    struct change *items;
    size_t count, capacity;
};

/* Appends a change to the log, and takes over its references. A write that continues the last one
 * in the same segment is merged into it, unless that is among the first `frozen` changes. */
void changes_add(struct changes *changes, struct change change, size_t frozen);
void changes_drop(struct changes *changes, size_t count); /* removes the first `count` changes */
/* Of the first `count` changes, removes those whose callers wait for their publication (`awaited`),
 * and sets *ret_bytes to the bytes that they wrote. Returns false if there were none. */
bool changes_take_back(struct changes *changes, size_t count, size_t *ret_bytes);
void changes_free(struct changes *changes);
void change_free(struct change *change);
/* Sets the time of the first `count` changes to `now_ns`, before they are replayed. */
void changes_restamp(struct changes *changes, size_t count, int64_t now_ns);

/* Returns true if the changes do nothing but truncate the file to 0 bytes and clear set-id bits. */
bool changes_only_empty(const struct changes *changes);
/* Returns true if the first `count` changes only append to a file of `size` bytes, or change its
 * attributes. */
bool changes_only_append(const struct changes *changes, size_t count, uint64_t size);

/* Returns true for a change of mode, owner, access ACL or times. */
bool change_is_of_attributes(const struct change *change);
/* Returns the number of attribute changes (CHANGE_SET) at the front of the log for which no caller
 * waits. */
size_t changes_leading_sets(const struct changes *changes);
/* Moves the changes of attributes to the front of the log, and returns their number. In its old
 * position, each leaves a change that sets only its mtime and ctime, so that these still override
 * the times of earlier writes. */
size_t changes_hoist_attributes(struct changes *changes);
/* Inserts a change before all others, and takes over its references. */
void changes_prepend(struct changes *changes, struct change change);
/* Returns true if the change may take a permission away from some user of `image`. */
bool change_restricts(const struct change *change, const struct image *image);

/* `image` has the data of the file version `old`, but a mode, owner and ACL that are meant for new
 * data. Clears its read and set-id bits that would give more access to the old data, and returns
 * those bits. */
uint32_t image_withhold(struct image *image, const struct image *old);

void image_apply(struct image *image, const struct change *change);
void image_replay(struct image *image, const struct changes *changes, size_t from, size_t to);
/* Copies the file state `from` to `to`, whose old contents it frees. */
void image_copy(struct image *to, const struct image *from);
void image_free(struct image *image);

#endif
