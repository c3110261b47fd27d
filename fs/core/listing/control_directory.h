/* control_directory: the virtual files below .toystore/, and the validation of new names. */
#ifndef TOYSTORE_FS_CORE_LISTING_CONTROL_DIRECTORY_H
#define TOYSTORE_FS_CORE_LISTING_CONTROL_DIRECTORY_H

#include "fs/core/listing/readdir.h"

/* Returns a reference to the inode of the virtual file or directory at `key`, in .toystore,
 * creating the inode if needed. */
struct inode *control_make(struct fs *fs, struct slice key, enum control control, mode_t mode);
struct inode *control_lookup(struct fs *fs, struct inode *parent, const char *name);
/* Returns a reference to the directory below .toystore/conflicts that lists the names below `path`,
 * or the siblings of the file at `path`. */
struct inode *control_conflicts(struct fs *fs, struct slice path);

/* Returns true if `name` in `parent` is reserved: it is .toystore, or lies below it. */
bool control_name(const struct inode *parent, const char *name);

/* Builds the key for a new entry. Returns a negative errno if `name` may not be created in
 * `parent`. */
int new_name_key(struct inode *parent, const char *name, struct slice *ret_key);
/* Builds the key for a new entry like new_name_key(), after a lookup has found the name missing.
 * -ENOENT: that lookup has found `parent` in the trash. */
int missing_name_key(struct inode *parent, const char *name, struct slice *ret_key);
int control_open(struct inode *inode, struct handle *handle);
void control_list(struct inode *inode, uint64_t offset, fs_entry_fn *entry, void *arg);

#endif
