/* A conditional rmdir, implemented with the others in rmdir.c. */
#ifndef TOYSTORE_FS_CORE_REQUESTS_CONDITIONAL_RMDIR_H
#define TOYSTORE_FS_CORE_REQUESTS_CONDITIONAL_RMDIR_H

#include "fs/core/requests/fs.h"

struct seen;
typedef bool fs_rmdir_check_fn(void *arg, const struct seen *directory);

/* Like fs_rmdir(), but -ECANCELED unless `check` accepts the version of the directory that is
 * removed. `check` may run several times, with `arg`. `fs` must use only strict quorums. */
void fs_rmdir_if(struct fs *fs, uint64_t parent, const char *name, fs_rmdir_check_fn *check,
                 fs_done_fn *done, void *arg);

#endif
