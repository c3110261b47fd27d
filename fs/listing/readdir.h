/* readdir: directories that are open: what was listed last, in the order of its cookies. */
#ifndef TOYSTORE_FS_LISTING_READDIR_H
#define TOYSTORE_FS_LISTING_READDIR_H

#include "inodes/inode.h"
#include "listing/listing.h"

/* What a handle of a directory has been listed: to be freed before the handle. */
void handle_free_dir(struct handle *handle);

struct dir_entry {
    char *name;
    uint64_t cookie;
    struct seen seen; /* as the listing has it: without value and extra */
    bool siblings;    /* there are some beside it */
};

/* The entries behind `after`, as they were listed last. */
struct dir {
    struct list link; /* in fs->dirs */
    uint64_t handle;
    struct inode *inode; /* the handle's */
    uint32_t mark;       /* of puts in it, when it was asked for */
    uint32_t pid;        /* who opened it */
    struct dir_entry *entries;
    size_t count, last_found;
    size_t ahead;          /* the file records of the entries before it were asked for */
    uint64_t after, at_ns; /* at_ns: when it was answered */
    bool valid, more;
    bool cut;    /* the last answer had only a few, though there was room */
    bool looked; /* who reads it looks at what it reads */
};

/* ---- listing/plus.c: attributes of what was listed ---- */

/* Whether attributes that were listed `ms` ago may be shown: nothing was put here meanwhile. */
bool dir_holds(const struct dir *dir, unsigned ms);
/* The inode of an entry, held; NULL: the kernel must look it up. */
struct inode *dir_inode(const struct dir *dir, const struct dir_entry *entry, unsigned ms);
/* The inode of a name that `pid` was listed just now, held; NULL: it must be looked up. */
struct inode *dirs_lookup(struct inode *directory, struct slice key, uint32_t pid);

#endif
