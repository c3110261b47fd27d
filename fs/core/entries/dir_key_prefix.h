/* dir_key_prefix: the key *prefix* of a directory's entries. By default it is the directory's own
 * key. A renamed directory keeps its prefix, so its entries do not move. Once a cluster supports
 * directory renames, each new directory gets the prefix .toystore/dirs/FILEID, so that no key
 * becomes a prefix twice. */
#ifndef TOYSTORE_FS_CORE_ENTRIES_DIR_KEY_PREFIX_H
#define TOYSTORE_FS_CORE_ENTRIES_DIR_KEY_PREFIX_H

#include "fs/core/store/fs_priv.h"

enum { DIR_PREFIX_FLAGS = TOYSTORE_FLAG_APART | TOYSTORE_FLAG_PREFIX | TOYSTORE_FLAG_MOVING };

/* Returns the key prefix of the entries of the directory `seen` at `key`, borrowed from `room`,
 * `seen` or `key`. */
struct slice dir_prefix_of(const struct seen *seen, struct slice key, struct file_key *room);
/* Returns true if a directory with these flags has a key prefix that is known without reading the
 * entry's value. */
static inline bool dir_prefix_is_implicit(uint32_t flags)
{
    return (flags & (TOYSTORE_FLAG_PREFIX | TOYSTORE_FLAG_MOVING)) == 0;
}
/* Returns a directory entry's `flags` without those that say where its key prefix is
 * (DIR_PREFIX_FLAGS). A put with the result keeps the directory's prefix. */
static inline uint32_t dir_prefix_strip_flags(uint32_t flags)
{
    return flags & ~(uint32_t)DIR_PREFIX_FLAGS;
}
/* Encodes the value of a directory whose entries are stored under `prefix`. */
struct blob *dir_prefix_encode(struct slice prefix);
/* Returns true if every member supports directory renames. */
bool dir_renames_supported(const struct fs *fs);
/* Waits until every member supports directory renames, and calls `done`. `agreed` is false if the
 * wait times out, or did so recently. */
void dir_renames_await_support(struct fs *fs, void (*done)(void *arg, bool agreed), void *arg);

#endif
