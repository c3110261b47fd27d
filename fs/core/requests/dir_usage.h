/* dir_usage: the recursive usage of a directory, as the extended attributes toystore.bytes and
 * toystore.files. listxattr omits them, so that `cp -a` does not copy them. */
#ifndef TOYSTORE_FS_REQUESTS_DIR_USAGE_H
#define TOYSTORE_FS_REQUESTS_DIR_USAGE_H

#include "fs/core/store/fs_priv.h"

bool dir_usage_is_xattr(const char *name);
void dir_usage_getxattr(struct fs *fs, uint64_t id, const char *name, fs_done_fn *done, void *arg);

#endif
