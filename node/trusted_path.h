/* trusted_path: opens directories so that another user cannot redirect root to other files.
 *
 * Root follows a symbolic link of another user only to a directory of that same user, who could
 * write there anyway. The result is a descriptor, so a later rename on the way changes nothing.
 * For other users than root, paths have their usual meaning, and every check passes. */
#ifndef TOYSTORE_TRUSTED_PATH_H
#define TOYSTORE_TRUSTED_PATH_H

#include <errno.h>
#include <sys/types.h>

enum {
    TRUSTED_FOREIGN_LINK = -ENOLINK,           /* the path has a link that root does not follow */
    TRUSTED_FOREIGN_DIRECTORY = -EKEYREJECTED, /* no call on a directory returns this */
};

/* Opens the directory `path`, relative to `base` as in openat(2). Unless `create_mode` is 0,
 * creates missing directories: the last with that mode, and the others with 0755. Returns a
 * descriptor with O_PATH, TRUSTED_FOREIGN_LINK, or another negative errno. */
int trusted_open(int base, const char *path, mode_t create_mode);
/* Like trusted_open(), but returns TRUSTED_FOREIGN_DIRECTORY if another user owns the directory or
 * may write in it. Only root has then made its entries. */
int trusted_open_own(int base, const char *path, mode_t create_mode);
/* Opens the directory that contains `path`, like trusted_open(), and points *ret_name to the last
 * component in `path`. */
int trusted_open_parent(const char *path, mode_t create_mode, const char **ret_name);

/* For a directory that is used by its path, as a data directory is. Returns TRUSTED_FOREIGN_LINK,
 * TRUSTED_FOREIGN_DIRECTORY if another user can replace the directory, one above it or a file in
 * it, or else 0. Of a path that cannot be opened to its end, only the beginning is judged. */
int trusted_inspect(const char *path);

/* Like strerror(-error), with texts for the two errors above. */
const char *trusted_strerror(int error);

#endif
