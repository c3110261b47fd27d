/* The local paths of a backup; see local_path.h. */
#include "cli/backup/local_path.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/vfs.h>
#include <unistd.h>

enum { LINKS_MAX = 40 }; /* as in Linux */

struct walk {
    int directory;
    char *rest; /* the components that are left */
    unsigned links;
    uid_t link_owner; /* the other user whose links have been followed; 0: none */
};

/* In a user namespace, the files of the real root have the owner of "/". */
static bool is_other_user(uid_t uid)
{
    struct stat top;
    return geteuid() == 0 && uid != 0 && (stat("/", &top) != 0 || uid != top.st_uid);
}

static bool is_in_proc(int fd)
{
    struct statfs fs;
    return fstatfs(fd, &fs) == 0 && fs.f_type == PROC_SUPER_MAGIC;
}

static int enter(struct walk *walk, const char *name, int flags)
{
    int fd = openat(walk->directory, name, O_PATH | O_DIRECTORY | O_CLOEXEC | flags);
    if (fd < 0)
        return -errno;
    if (walk->directory >= 0)
        close(walk->directory);
    walk->directory = fd;
    return 0;
}

/* Takes over `rest`. */
static int continue_with(struct walk *walk, char *rest)
{
    free(walk->rest);
    walk->rest = rest;
    return rest[0] == '/' ? enter(walk, "/", 0) : 0;
}

/* Puts the target of the open link in front of the remaining components. */
static int follow(struct walk *walk, int link, uid_t owner)
{
    char target[PATH_MAX], *rest;
    if (is_other_user(owner)) {
        if (walk->link_owner != 0 && walk->link_owner != owner)
            return -LOCAL_PATH_UNTRUSTED;
        walk->link_owner = owner;
    }
    ssize_t size = readlinkat(link, "", target, sizeof target);
    if (size < 0)
        return -errno;
    if (++walk->links > LINKS_MAX)
        return -ELOOP;
    if (asprintf(&rest, "%.*s%s", (int)size, target, walk->rest) < 0)
        abort();
    return continue_with(walk, rest);
}

/* Resolves the next component, and sets ret->name if it is the last one. Only the kernel can follow
 * the links of /proc, and no user can create one. */
static int step(struct walk *walk, enum local_path_last last, struct local_path *ret)
{
    const char *start = walk->rest + strspn(walk->rest, "/");
    size_t size = strcspn(start, "/");
    char *name = base_string(size > 0 ? slice_of(start, size) : slice_str("."));
    memmove(walk->rest, start + size, strlen(start + size) + 1);
    bool is_last = walk->rest[0] == '\0';
    struct stat attr;
    int error = 0, fd = openat(walk->directory, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    bool is_link = fd >= 0 && fstat(fd, &attr) == 0 && S_ISLNK(attr.st_mode);
    if (is_link && !is_in_proc(fd) && (!is_last || last == LOCAL_PATH_FOLLOW)) {
        error = follow(walk, fd, attr.st_uid);
    } else if (!is_last) {
        error = enter(walk, name, is_link ? 0 : O_NOFOLLOW);
    } else {
        ret->name = base_string(slice_str(name));
        ret->is_descriptor = is_link && is_in_proc(fd);
    }
    if (fd >= 0)
        close(fd);
    free(name);
    return error;
}

int local_path_open(const char *path, enum local_path_last last, struct local_path *ret)
{
    struct walk walk = {.directory = AT_FDCWD};
    *ret = (struct local_path){0};
    int error = path[0] == '\0' ? -ENOENT : continue_with(&walk, base_string(slice_str(path)));
    if (error == 0 && path[0] != '/')
        error = enter(&walk, ".", 0);
    while (error == 0 && ret->name == NULL)
        error = step(&walk, last, ret);
    free(walk.rest);
    if (error < 0) {
        if (walk.directory >= 0)
            close(walk.directory);
        return error;
    }
    ret->directory = walk.directory;
    if (fstat(ret->directory, &ret->directory_attr) != 0)
        return -errno;
    bool is_redirected = walk.link_owner != 0 && ret->directory_attr.st_uid != walk.link_owner;
    return is_redirected ? -LOCAL_PATH_UNTRUSTED : 0;
}

void local_path_close(struct local_path *path)
{
    if (path->name != NULL)
        close(path->directory);
    free(path->name);
    *path = (struct local_path){0};
}

/* An ACL that lets a user write shows in the group's bits. Without the sticky bit, such a user can
 * also rename the files of root. */
bool local_path_may_be_planted(const struct local_path *path, const struct stat *attr)
{
    const struct stat *directory = &path->directory_attr;
    if (is_other_user(directory->st_uid))
        return true;
    if (geteuid() != 0 || !(directory->st_mode & (S_IWGRP | S_IWOTH)))
        return false;
    return !(directory->st_mode & S_ISVTX) || attr->st_uid != 0 || attr->st_nlink > 1;
}

int sync_if_possible(int fd)
{
    return fsync(fd) == 0 || errno == EINVAL || errno == EOPNOTSUPP ? 0 : -errno;
}

int sync_directory_at(int at, const char *name)
{
    int fd = openat(at, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int error = fd >= 0 ? sync_if_possible(fd) : -errno;
    if (fd >= 0)
        close(fd);
    if (error != -EACCES)
        return error;
    sync(); /* the only way to sync a directory that may be written but not read */
    return 0;
}

const char *local_path_strerror(int error)
{
    return error == -LOCAL_PATH_UNTRUSTED
               ? "it is, or leads through, a link or file of another user, which root does not "
                 "trust; remove that, or use a directory that only root can write"
               : strerror(-error);
}
