/* point: checks before a mount. */
#include "mount/point.h"
#include "mount/mount_table.h"

#include "base/hash.h"
#include "base/name_quoting.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

/* realpath of what may be a dead mount: its parent's, and its last component. */
static char *absolute(const char *given)
{
    char *path = strdup(given);
    size_t size = strlen(path);
    while (size > 1 && path[size - 1] == '/')
        path[--size] = 0;
    char *slash = strrchr(path, '/');
    const char *last = slash ? slash + 1 : path;
    char parent[PATH_MAX];
    if (slash)
        snprintf(parent, sizeof parent, "%.*s", slash == path ? 1 : (int)(slash - path), path);
    char *above = realpath(slash ? parent : ".", NULL);
    char *result = NULL;
    if (above && asprintf(&result, "%s/%s", strcmp(above, "/") == 0 ? "" : above, last) < 0)
        result = NULL;
    free(above);
    free(path);
    return result;
}

static int run_fusermount(const char *path)
{
    pid_t child = fork();
    if (child == 0) {
        execlp("fusermount3", "fusermount3", "-u", "-z", "--", path, (char *)NULL);
        _exit(127);
    }
    int status = -1;
    if (child < 0 || waitpid(child, &status, 0) < 0)
        return -errno;
    return status == 0 ? 0 : -EPERM;
}

/* Unmounts lazily, through fusermount3 if this process may not. Returns 0 or -errno. */
static int detach(const char *path)
{
    int result = umount2(path, MNT_DETACH) == 0 ? 0 : -errno;
    return result == -EPERM ? run_fusermount(path) : result;
}

/* Another user may own a directory above `path`, and replace it with a link to some other mount.
 * So the parent is opened first, and the mount is checked and detached through that descriptor. */
void mount_point_detach(const char *path, unsigned device)
{
    const char *name = strrchr(path, '/') + 1;
    char *above = base_string(slice_of(path, (size_t)(name - path))), pinned[NAME_MAX + 40];
    int parent = open(above, O_PATH | O_DIRECTORY | O_CLOEXEC);
    struct stat attr;
    free(above);
    snprintf(pinned, sizeof pinned, "/proc/self/fd/%d/%s", parent, name);
    /* A mount whose device is closed has no attributes, unless the kernel has cached them. */
    bool is_other = fstatat(parent, name, &attr, AT_SYMLINK_NOFOLLOW) == 0
                        ? attr.st_dev != makedev(0, device)
                        : errno != ENOTCONN && errno != ECONNABORTED && errno != EACCES;
    if (device == 0 ||
        (!is_other && umount2(pinned, MNT_DETACH | UMOUNT_NOFOLLOW) != 0 && errno != EINVAL))
        detach(path); /* without /proc, or without the privilege */
    if (parent >= 0)
        close(parent);
}

uint64_t mount_point_id(const char *given)
{
    char *real = realpath(given, NULL), *path = real ? real : absolute(given);
    struct stat parent = {0};
    if (path == NULL)
        return 0;
    char *name = strrchr(path, '/') + 1;
    uint64_t parts[3] = {hash64(slice_str(name))};
    *name = '\0';
    stat(path, &parent);
    free(path);
    parts[1] = parent.st_dev;
    parts[2] = parent.st_ino;
    return hash64(slice_of(parts, sizeof parts));
}

int mount_point_check_unused(const char *path, char *error, size_t error_size)
{
    if (mounts_device(path) == 0)
        return 0;
    snprintf(error, error_size,
             "%s: a toystore is already mounted there; unmount it first, or use -o remount",
             quote_name(path));
    return -EBUSY;
}

/* What a killed process leaves behind answers ENOTCONN until somebody takes it away. */
static int unmount_dead(const char *path, char *error, size_t error_size)
{
    int result = detach(path);
    if (result < 0)
        snprintf(error, error_size,
                 "%s: cannot unmount the dead mount that is there: %s; run umount -l as root", path,
                 strerror(-result));
    return result;
}

static int check_directory(const char *path, char *error, size_t error_size)
{
    struct stat st;
    if (stat(path, &st) != 0) {
        int result = -errno;
        snprintf(error, error_size, "%s: %s", path,
                 result == -ENOENT ? "the mount point does not exist; create it first"
                                   : strerror(-result));
        return result;
    }
    if (!S_ISDIR(st.st_mode)) {
        snprintf(error, error_size, "%s: the mount point is not a directory", path);
        return -ENOTDIR;
    }
    char *real = realpath(path, NULL);
    int in_use = mount_point_check_unused(real ? real : path, error, error_size);
    free(real);
    if (in_use < 0)
        return in_use;
    DIR *directory = opendir(path);
    if (directory == NULL) {
        int result = -errno;
        snprintf(error, error_size, "%s: %s", path, strerror(-result));
        return result;
    }
    const struct dirent *entry;
    bool empty = true;
    while ((entry = readdir(directory)) != NULL)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            empty = false;
    closedir(directory);
    if (!empty) {
        snprintf(error, error_size, "%s: the mount point is not empty; move its files away, or choose an empty directory", path);
        return -ENOTEMPTY;
    }
    return 0;
}

int mount_point_check(const char *given, char **ret_path, char *error, size_t error_size)
{
    char *path = absolute(given);
    if (path == NULL) {
        snprintf(error, error_size, "%s: the mount point does not exist; create it first", given);
        return -ENOENT;
    }
    struct statfs fs; /* which the kernel always asks for; attributes it may still know */
    int result = 0;
    while (result == 0 && statfs(path, &fs) != 0 && errno == ENOTCONN)
        result = unmount_dead(path, error, error_size);
    if (result == 0)
        result = check_directory(path, error, error_size);
    char *real = result == 0 ? realpath(path, NULL) : NULL;
    free(path);
    if (result == 0)
        *ret_path = real;
    return result;
}

/* One file name for a path: `/` becomes `-`, and what would look the same is written as its code.
 */
static char *one_name(const char *path)
{
    char *name = malloc(strlen(path) * 4 + 5), *to = name;
    if (name == NULL)
        return NULL;
    for (const char *at = path + 1; *at; at++) {
        if (*at == '/')
            *to++ = '-';
        else if (*at == '-' || *at == '\\' || (*at == '.' && to == name))
            to += sprintf(to, "\\x%02x", (unsigned char)*at);
        else
            *to++ = *at;
    }
    if (to == name)
        to += sprintf(to, "root");
    *to = 0;
    return name;
}

char *mount_point_data(const char *mountpoint)
{
    char *name = one_name(mountpoint), *path = NULL;
    const char *xdg = getenv("XDG_DATA_HOME"), *home = getenv("HOME");
    int size = -1;
    if (name == NULL)
        return NULL;
    if (geteuid() == 0)
        size = asprintf(&path, "/var/lib/toystore/%s", name);
    else if (xdg && xdg[0] == '/')
        size = asprintf(&path, "%s/toystore/%s", xdg, name);
    else if (home && home[0] == '/')
        size = asprintf(&path, "%s/.local/share/toystore/%s", home, name);
    free(name);
    return size < 0 ? NULL : path;
}

/* The real path of what may not exist yet: that of the nearest directory that does, and the rest.
 */
static char *real_path_of(const char *given)
{
    char *path = strdup(given), *real = NULL, *rest = strdup("");
    while (path && rest && (real = realpath(path, NULL)) == NULL && errno == ENOENT) {
        char *slash = strrchr(path, '/'), *longer = NULL;
        if (slash == path || asprintf(&longer, "/%s%s", slash ? slash + 1 : path, rest) < 0)
            break;
        free(rest);
        rest = longer;
        if (slash)
            *slash = 0;
        else
            snprintf(path, 2, ".");
    }
    char *result = NULL;
    if (real && asprintf(&result, "%s%s", real, rest) < 0)
        result = NULL;
    free(real);
    free(rest);
    free(path);
    return result;
}

static bool lies_in(const char *inner, const char *outer)
{
    size_t size = strlen(outer);
    return strncmp(inner, outer, size) == 0 && (inner[size] == '/' || inner[size] == 0);
}

/* Returns true if resolving `path` enters the mount point, even if `..` leaves it again. */
static bool passes_through(const char *path, const char *mountpoint)
{
    bool passes = false;
    for (size_t size = 1; !passes && size <= strlen(path); size++) {
        if (path[size] != '/' && path[size] != '\0')
            continue;
        char *prefix = base_string(slice_of(path, size)), *real = real_path_of(prefix);
        passes = real && lies_in(real, mountpoint);
        free(real);
        free(prefix);
    }
    return passes;
}

int mount_point_path_check(const char *mountpoint, const char *option, const char *path,
                           char *error, size_t error_size)
{
    if (path == NULL || !passes_through(path, mountpoint))
        return 0;
    snprintf(error, error_size,
             "%s %s: the path leads below the mount point, which would deadlock; give an absolute "
             "path outside it",
             option, path);
    return -EINVAL;
}
