/* readdir: the state of an open directory: its latest listing page, in the order of the cookies. */
#ifndef TOYSTORE_FS_LISTING_READDIR_H
#define TOYSTORE_FS_LISTING_READDIR_H

#include "fs/core/inodes/inode.h"
#include "fs/core/listing/listing.h"

/* Frees the listing that a directory handle has cached. Call it before freeing the handle. */
void handle_free_dir(struct handle *handle);

struct dir_entry {
    char *name;
    uint64_t cookie;
    /* the entry's version and attributes from the listing, without its value, rename metadata and
     * extended attributes */
    struct seen seen;
    bool siblings; /* true if the name has conflicting versions */
};

/* An open directory, with the entries after the cookie `after` as they were last listed. */
struct dir {
    struct list link; /* in fs->dirs */
    uint64_t handle;
    struct inode *inode; /* the directory's inode, which the handle holds */
    /* the directory's change counter (directory_mark()) when the listing was requested */
    uint32_t mark;
    uint32_t pid; /* id of the thread that opened the directory */
    struct dir_entry *entries;
    size_t count, last_found;
    size_t ahead; /* index in `entries` up to which the file records have been prefetched */
    /* cookie after which the cached listing begins, and when that listing was answered */
    uint64_t after, at_ns;
    bool valid, more;
    bool cut;    /* true if the last readdir reply was deliberately ended after TOLD_MAX entries */
    bool looked; /* true if the reader has looked up a name in the directory */
};

/* ---- listing/readdir_plus.c: attributes of listed entries ---- */

/* Returns true if the listing's attributes may still be used: it is less than `ms` old, and this
 * mount has not changed the directory since. */
bool dir_holds(const struct dir *dir, unsigned ms);
/* Returns a reference to the inode of a listed entry, with the listing's attributes. Returns NULL
 * if a lookup is needed: the listing is outdated (see dir_holds()), or the entry is a directory, a
 * sibling, an open file or a file with a file record. */
struct inode *dir_inode(const struct dir *dir, const struct dir_entry *entry, unsigned ms);
/* Answers a lookup of `key` by `pid` from a recent listing, if `pid` is reading `directory` or the
 * directory at `key`. Returns a reference to the inode, or NULL if the store must be read. */
struct inode *dirs_lookup(struct inode *directory, struct slice key, uint32_t pid);

#endif
