/* trusted_path: opens directories so that another user cannot redirect root to other files.
 *
 * Root follows a symbolic link of another user only to a directory of that same user, who could
 * write there anyway. The result is a descriptor, so a later rename on the way changes nothing.
 * For other users than root, paths have their usual meaning, and every check passes. */
#ifndef TOYSTORE_SYSTEM_TRUSTED_PATH_H
#define TOYSTORE_SYSTEM_TRUSTED_PATH_H

#include <stdbool.h>
#include <sys/stat.h>

/* Errors that no system call returns. */
enum {
    TRUSTED_FOREIGN_LINK = -4000, /* the path has a link that root does not follow */
    TRUSTED_FOREIGN_DIRECTORY = -4001,
    /* Another user may have planted the file; see trusted_may_be_planted(). */
    TRUSTED_FOREIGN_FILE = -4002,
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

/* A path, resolved to an open directory and a name in it. */
struct trusted_entry {
    int directory; /* O_PATH descriptor of the parent directory; valid if `name` is set */
    struct stat directory_attr;
    char *name;         /* the last path component, which need not exist */
    bool is_descriptor; /* the name is a link of /proc to an open file, as for /dev/stdout */
};
/* Whether to follow a symbolic link that is the last component of a path. */
enum trusted_last { TRUSTED_FOLLOW_LAST, TRUSTED_KEEP_LAST };

/* Resolves the path of a file. Root follows another user's link as the last component only into a
 * directory of that user. Returns 0 or a negative errno; call trusted_entry_close() in both cases.
 */
int trusted_resolve(const char *path, enum trusted_last last, struct trusted_entry *ret);
void trusted_entry_close(struct trusted_entry *entry); /* the entry may be zeroed */
/* Returns true if the caller is root, and another user may have put the file `attr` at `entry`. */
bool trusted_may_be_planted(const struct trusted_entry *entry, const struct stat *attr);

/* Checks whether root can safely use a directory by its path. Returns TRUSTED_FOREIGN_LINK,
 * TRUSTED_FOREIGN_DIRECTORY if another user can replace the directory, one above it or a file in
 * it, or else 0. Of a path that cannot be opened to its end, only the beginning is checked. */
int trusted_inspect(const char *path);

/* Like strerror(-error), but also knows the TRUSTED_FOREIGN_* errors. */
const char *trusted_strerror(int error);

#endif
