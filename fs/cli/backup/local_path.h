/* Resolves the local paths of a backup, which root may keep in a directory of another user.
 *
 * A path is resolved once, to an open directory and a name, so that a later rename cannot redirect
 * it. Root follows the symbolic link of another user only into a directory of that user. */
#ifndef TOYSTORE_CLI_BACKUP_LOCAL_PATH_H
#define TOYSTORE_CLI_BACKUP_LOCAL_PATH_H

#include "base/base.h"

#include <sys/stat.h>

/* Returned, negated, for a link or file of another user. No system call has this errno. */
enum { LOCAL_PATH_UNTRUSTED = 4000 };

struct local_path {
    int directory; /* O_PATH; valid if `name` is set */
    struct stat directory_attr;
    char *name;         /* in the directory; it need not exist */
    bool is_descriptor; /* the name is a link of /proc to an open file, as for /dev/stdout */
};

enum local_path_last { LOCAL_PATH_FOLLOW, LOCAL_PATH_KEEP }; /* a link as the last component */

/* Returns 0 or a negative errno. The caller calls local_path_close() in both cases. */
int local_path_open(const char *path, enum local_path_last last, struct local_path *ret);
/* Accepts a zeroed struct. */
void local_path_close(struct local_path *path);

/* Returns true if the caller is root, and another user may have put the file `attr` in its place.
 */
bool local_path_may_be_planted(const struct local_path *path, const struct stat *attr);
/* Like strerror(-error), but also for LOCAL_PATH_UNTRUSTED. */
const char *local_path_strerror(int error);

/* Calls fsync(), and returns 0 or a negative errno. A file that does not support it counts as
 * success: pipes, most devices and the directories of some file systems. */
int sync_if_possible(int fd);
/* Makes the entries of a directory durable. The arguments are those of openat(2). */
int sync_directory_at(int at, const char *name);

#endif
