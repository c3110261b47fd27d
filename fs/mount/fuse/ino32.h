/* ino32: maps 63-bit inode numbers and directory offsets to consecutive 32-bit numbers, for -o
 * inode32. 32-bit programs reject larger ones. A mapping lasts as long as the mount. */
#ifndef TOYSTORE_FS_MOUNT_FUSE_INO32_H
#define TOYSTORE_FS_MOUNT_FUSE_INO32_H

#include "base/base.h"

/* A zeroed struct is an empty table. */
struct ino32 {
    uint64_t *large; /* the original 63-bit numbers, in the order in which they were mapped */
    uint32_t *slots; /* a hash table of 1-based indexes into `large`; 0: free */
    size_t count, slot_count;
};

/* Returns the 32-bit number for `large`, assigning one if needed. 0 (the start of a directory) and
 * 1 (the root) map to themselves. */
uint64_t ino32_small(struct ino32 *numbers, uint64_t large);
/* Returns the original number that ino32_small() mapped to `small`. Returns UINT64_MAX, an offset
 * past all entries, for an unassigned number. */
uint64_t ino32_large(const struct ino32 *numbers, uint64_t small);
void ino32_free(struct ino32 *numbers);

#endif
