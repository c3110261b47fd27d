/* dir_usage: the recursive usage of a directory, as the extended attributes toystore.bytes and
 * toystore.files. listxattr omits them, so that `cp -a` does not copy them. */
#ifndef TOYSTORE_FS_REQUESTS_DIR_USAGE_H
#define TOYSTORE_FS_REQUESTS_DIR_USAGE_H

#include "store/fs_priv.h"

bool sums_name(const char *name);
void sums_get(struct fs *fs, uint64_t id, const char *name, fs_done_fn *done, void *arg);

#endif
