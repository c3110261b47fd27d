/* dir_prefix: the key *prefix* of a directory's entries. By default it is the directory's own key.
 * A renamed directory keeps its prefix, so its entries do not move. Once a cluster supports
 * directory renames, each new directory gets the prefix .toystore/dirs/FILEID, so that no key
 * becomes a prefix twice. */
#ifndef TOYSTORE_FS_ENTRIES_DIR_PREFIX_H
#define TOYSTORE_FS_ENTRIES_DIR_PREFIX_H

#include "store/fs_priv.h"

enum { PLACE_FLAGS = TOYSTORE_FLAG_APART | TOYSTORE_FLAG_PREFIX | TOYSTORE_FLAG_MOVING };

/* Returns the prefix of the directory `seen` at `key`, borrowed from `room`, `seen` or `key`. */
struct slice place_prefix(const struct seen *seen, struct slice key, struct file_key *room);
/* Returns true if the directory's prefix can be determined without its value. */
static inline bool place_is_plain(uint32_t flags)
{
    return (flags & (TOYSTORE_FLAG_PREFIX | TOYSTORE_FLAG_MOVING)) == 0;
}
/* Returns `flags` without the prefix flags. A put with the result keeps the directory's prefix. */
static inline uint32_t place_left(uint32_t flags)
{
    return flags & ~(uint32_t)PLACE_FLAGS;
}
/* Encodes the value of a directory whose entries are stored under `prefix`. */
struct blob *place_value(struct slice prefix);
/* Returns true if every member supports directory renames. */
bool places_move(const struct fs *fs);
/* Waits until places_move() is true. `agreed` is false if the wait times out, or did so
 * recently. */
void places_want(struct fs *fs, void (*done)(void *arg, bool agreed), void *arg);

#endif
