/* control: the names below .toystore/, and which names may be made at all. */
#ifndef TOYSTORE_FS_LISTING_CONTROL_H
#define TOYSTORE_FS_LISTING_CONTROL_H

#include "listing/readdir.h"

/* The control inode at `key`, held; it is created if there is none. */
struct inode *control_make(struct fs *fs, struct slice key, enum control control, mode_t mode);
struct inode *control_lookup(struct fs *fs, struct inode *parent, const char *name);
/* A directory below .toystore/conflicts, held, for the names below `path`, or the siblings of the
 * name that is there. */
struct inode *control_conflicts(struct fs *fs, struct slice path);
bool control_name(const struct inode *parent, const char *name); /* reserved there */
/* The key of a name that is to be made; or an error: it may not be made there. */
int new_name_key(struct inode *parent, const char *name, struct slice *ret_key);
int control_open(struct inode *inode, struct handle *handle);
void control_list(struct inode *inode, uint64_t offset, fs_entry_fn *entry, void *arg);

#endif
