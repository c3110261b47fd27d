/* Finds the path that a file has without symbolic links. */
#ifndef TOYSTORE_FS_CLIENT_FILES_REAL_PATH_H
#define TOYSTORE_FS_CLIENT_FILES_REAL_PATH_H

#include "client/files/blocking_store_io.h"

/* Follows the symbolic links and ".." before the last component of `path`. The directories need not
 * exist. Returns 0, -ENOENT for a link that is absolute or loops, or the error of a failed read,
 * which `reply` then describes. In any case, the caller frees *ret and clears `reply`. */
int real_path(struct store_io *io, const char *path, struct reply *reply, char **ret);

#endif
