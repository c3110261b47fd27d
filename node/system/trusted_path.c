/* See trusted_path.h. Resolves a path one component at a time, and judges each component by the
 * descriptor that the next step uses. */
#include "system/trusted_path.h"

#include "base/base.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

enum { LINKS_MAX = 40 /* as in Linux */, PARENT_MODE = 0755 };
enum { DIRECTORY_FLAGS = O_PATH | O_DIRECTORY | O_CLOEXEC };

struct walk {
    unsigned links;
    bool is_replaceable; /* another user can replace one of the components so far */
};

static int walk_path(struct walk *walk, int base, const char *path, mode_t create_mode);

/* Returns true if the caller is root and `user` is not. The owner of "/" counts as root, because
 * the host's root has another uid in a user namespace. */
static bool is_foreign(uid_t user)
{
    struct stat top;
    return geteuid() == 0 && user != 0 && (stat("/", &top) != 0 || top.st_uid != user);
}

/* Returns true if root must expect other users to write here. ACLs show in the group's bits. */
static bool others_may_write(const struct stat *directory)
{
    return geteuid() == 0 && (directory->st_mode & (S_IWGRP | S_IWOTH)) != 0;
}

static bool is_own(int directory)
{
    struct stat attr;
    return fstat(directory, &attr) == 0 && !is_foreign(attr.st_uid) && !others_may_write(&attr);
}

/* Returns true if root must expect another user to replace `entry`, given the sticky bit. */
static bool others_may_replace(const struct stat *directory, const struct stat *entry)
{
    return is_foreign(directory->st_uid) ||
           (others_may_write(directory) &&
            ((directory->st_mode & S_ISVTX) == 0 || is_foreign(entry->st_uid)));
}

static int open_or_errno(int base, const char *name, int flags)
{
    int fd = openat(base, name, flags);
    return fd >= 0 ? fd : -errno;
}

/* Returns true if `fd` is in /proc, whose links only the kernel can follow or create. */
static bool is_in_proc(int fd)
{
    struct statfs fs;
    return fstatfs(fd, &fs) == 0 && fs.f_type == PROC_SUPER_MAGIC;
}

/* Opens the directory to which the symlink `name` in `directory` leads, or returns a negative
 * errno. `link` is a descriptor of the symlink, and `owner` is its owner. */
// NOLINTNEXTLINE(misc-no-recursion): bounded by LINKS_MAX
static int follow_link(struct walk *walk, int directory, const char *name, int link, uid_t owner)
{
    char target[PATH_MAX] = "";
    struct stat attr;
    if (++walk->links > LINKS_MAX)
        return -ELOOP;
    int fd;
    if (is_in_proc(link))
        fd = open_or_errno(directory, name, DIRECTORY_FLAGS);
    else if (readlinkat(link, "", target, sizeof target - 1) < 0)
        fd = -errno;
    else
        fd = walk_path(walk, directory, target, 0);
    if (fd < 0 || !is_foreign(owner) || (fstat(fd, &attr) == 0 && attr.st_uid == owner))
        return fd;
    close(fd);
    return TRUSTED_FOREIGN_LINK;
}

// NOLINTNEXTLINE(misc-no-recursion): bounded by LINKS_MAX
static int walk_step(struct walk *walk, int directory, const char *name, mode_t create_mode)
{
    struct stat attr, parent;
    /* Only with O_DIRECTORY does this trigger an automount. */
    int fd = open_or_errno(directory, name, DIRECTORY_FLAGS | O_NOFOLLOW);
    if (fd == -ENOENT && create_mode != 0) {
        if (mkdirat(directory, name, create_mode) != 0 && errno != EEXIST)
            return -errno;
        fd = open_or_errno(directory, name, DIRECTORY_FLAGS | O_NOFOLLOW);
    }
    if (fd == -ENOTDIR)
        fd = open_or_errno(directory, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return fd;
    if (fstat(fd, &attr) != 0 || fstat(directory, &parent) != 0) {
        int error = -errno;
        close(fd);
        return error;
    }
    walk->is_replaceable = walk->is_replaceable || others_may_replace(&parent, &attr);
    if (S_ISDIR(attr.st_mode))
        return fd;
    int result =
        S_ISLNK(attr.st_mode) ? follow_link(walk, directory, name, fd, attr.st_uid) : -ENOTDIR;
    close(fd);
    return result;
}

// NOLINTNEXTLINE(misc-no-recursion): bounded by LINKS_MAX
static int walk_path(struct walk *walk, int base, const char *path, mode_t create_mode)
{
    int directory = open_or_errno(base, path[0] == '/' ? "/" : ".", DIRECTORY_FLAGS);
    for (path += strspn(path, "/"); directory >= 0 && path[0] != '\0';) {
        char name[NAME_MAX + 1];
        size_t size = strcspn(path, "/");
        snprintf(name, sizeof name, "%.*s", (int)size, path);
        path += size + strspn(path + size, "/");
        mode_t mode = create_mode != 0 && path[0] != '\0' ? PARENT_MODE : create_mode;
        int next = size > NAME_MAX ? -ENAMETOOLONG : walk_step(walk, directory, name, mode);
        close(directory);
        directory = next;
    }
    return directory;
}

int trusted_open(int base, const char *path, mode_t create_mode)
{
    struct walk walk = {0};
    return walk_path(&walk, base, path, create_mode);
}

int trusted_open_own(int base, const char *path, mode_t create_mode)
{
    int directory = trusted_open(base, path, create_mode);
    if (directory < 0 || is_own(directory))
        return directory;
    close(directory);
    return TRUSTED_FOREIGN_DIRECTORY;
}

static int open_parent(int base, const char *path, mode_t create_mode, const char **ret_name)
{
    char parent[PATH_MAX];
    const char *slash = strrchr(path, '/');
    *ret_name = slash != NULL ? slash + 1 : path;
    if (snprintf(parent, sizeof parent, "%.*s", (int)(*ret_name - path), path) >= PATH_MAX)
        return -ENAMETOOLONG;
    return trusted_open(base, parent, create_mode);
}

int trusted_open_parent(const char *path, mode_t create_mode, const char **ret_name)
{
    return open_parent(AT_FDCWD, path, create_mode, ret_name);
}

/* Replaces `entry`, if it is set, with the entry that `path` names relative to it. */
static int entry_move(struct trusted_entry *entry, const char *path)
{
    const char *name;
    int directory = open_parent(entry->name != NULL ? entry->directory : AT_FDCWD, path, 0, &name);
    trusted_entry_close(entry);
    if (directory < 0)
        return directory;
    entry->directory = directory;
    entry->name = base_string(slice_str(name[0] != '\0' ? name : "."));
    return fstat(directory, &entry->directory_attr) == 0 ? 0 : -errno;
}

int trusted_resolve(const char *path, enum trusted_last last, struct trusted_entry *ret)
{
    uid_t link_owner = 0; /* the other user whose links have been followed */
    *ret = (struct trusted_entry){0};
    int error = path[0] != '\0' ? entry_move(ret, path) : -ENOENT;
    for (unsigned links = 0; error == 0; links++) {
        char target[PATH_MAX] = "";
        struct stat attr;
        int fd = openat(ret->directory, ret->name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        if (fd < 0)
            break;
        bool is_link = fstat(fd, &attr) == 0 && S_ISLNK(attr.st_mode) &&
                       readlinkat(fd, "", target, sizeof target - 1) > 0;
        ret->is_descriptor = is_link && is_in_proc(fd);
        close(fd);
        if (!is_link || ret->is_descriptor || last == TRUSTED_KEEP_LAST)
            break;
        if (is_foreign(attr.st_uid) && link_owner != 0 && link_owner != attr.st_uid)
            return TRUSTED_FOREIGN_LINK;
        link_owner = is_foreign(attr.st_uid) ? attr.st_uid : link_owner;
        error = links < LINKS_MAX ? entry_move(ret, target) : -ELOOP;
    }
    bool is_redirected = error == 0 && link_owner != 0 && ret->directory_attr.st_uid != link_owner;
    return is_redirected ? TRUSTED_FOREIGN_LINK : error;
}

void trusted_entry_close(struct trusted_entry *entry)
{
    if (entry->name != NULL)
        close(entry->directory);
    free(entry->name);
    *entry = (struct trusted_entry){0};
}

bool trusted_may_be_planted(const struct trusted_entry *entry, const struct stat *attr)
{
    return others_may_replace(&entry->directory_attr, attr) ||
           (others_may_write(&entry->directory_attr) && !S_ISDIR(attr->st_mode) &&
            attr->st_nlink > 1);
}

int trusted_inspect(const char *path)
{
    struct walk walk = {0};
    if (geteuid() != 0)
        return 0;
    int directory = walk_path(&walk, AT_FDCWD, path, 0);
    if (directory == TRUSTED_FOREIGN_LINK)
        return directory;
    bool is_controlled = walk.is_replaceable || (directory >= 0 && !is_own(directory));
    if (directory >= 0)
        close(directory);
    return is_controlled ? TRUSTED_FOREIGN_DIRECTORY : 0;
}

const char *trusted_strerror(int error)
{
    if (error == TRUSTED_FOREIGN_LINK)
        return "the path has a symbolic link of another user, which root does not follow; give its "
               "target instead";
    if (error == TRUSTED_FOREIGN_FILE)
        return "another user may have put this file there, so root does not trust it; remove it, "
               "or use a directory that only root can write";
    if (error == TRUSTED_FOREIGN_DIRECTORY)
        return "another user controls this directory, so root does not use it";
    return strerror(-error);
}
