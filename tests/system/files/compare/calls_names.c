/* calls_names: the calls about names, attributes and directories. */
#include "calls.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

/* ---- attributes ---- */

int64_t do_stat(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor;
    /* An empty path would be the directory itself here. */
    struct stat stat;
    return lstat(step->name, &stat) < 0 ? -1 : stat_of(AT_FDCWD, step->name, ret);
}

int64_t do_fstat(struct actor *actor, const struct step *step, struct result *ret)
{
    return stat_of(actor->files[step->file], "", ret);
}

int64_t do_access(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor, (void)ret;
    return access(step->name, step->flags);
}

int64_t do_chmod(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor, (void)ret;
    return chmod(step->name, step->mode);
}

int64_t do_fchmod(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)ret;
    return fchmod(actor->files[step->file], step->mode);
}

int64_t do_chown(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor, (void)ret;
    return lchown(step->name, (uid_t)step->owner, (gid_t)step->group);
}

int64_t do_fchown(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)ret;
    return fchown(actor->files[step->file], (uid_t)step->owner, (gid_t)step->group);
}

int64_t do_utimensat(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor, (void)ret;
    return utimensat(AT_FDCWD, step->name, step->times, AT_SYMLINK_NOFOLLOW);
}

int64_t do_futimens(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)ret;
    return futimens(actor->files[step->file], step->times);
}

int64_t do_umask(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor, (void)ret;
    return umask(step->mode);
}

/* ---- names ---- */

int64_t do_link(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor, (void)ret;
    return link(step->name, step->other);
}

int64_t do_symlink(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor, (void)ret;
    return symlink(step->other, step->name);
}

int64_t do_readlink(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor;
    return read_into(ret, readlink(step->name, ret->bytes, 4096));
}

int64_t do_unlink(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor, (void)ret;
    return unlink(step->name);
}

int64_t do_rename(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor, (void)ret;
    return renameat2(AT_FDCWD, step->name, AT_FDCWD, step->other, (unsigned)step->flags);
}

int64_t do_mkdir(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor, (void)ret;
    return mkdir(step->name, step->mode);
}

int64_t do_rmdir(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor, (void)ret;
    return rmdir(step->name);
}

int64_t do_mkfifo(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor, (void)ret;
    return mkfifo(step->name, step->mode);
}

/* ---- directories ---- */

static int by_name(const void *left, const void *right)
{
    return strcmp(*(char *const *)left, *(char *const *)right);
}

/* The lines in the order of the alphabet, since each file system has its own. */
static void put_lines(struct result *ret, char **lines, size_t count)
{
    qsort(lines, count, sizeof *lines, by_name);
    for (size_t i = 0; i < count; i++) {
        size_t size = strlen(lines[i]);
        memcpy(ret->bytes + ret->size, lines[i], size);
        ret->size += size;
        ret->bytes[ret->size++] = '\n';
        free(lines[i]);
    }
}

enum { LISTED_MAX = 1000, CHANGING = 60, STAYING = 40 };

/* The name, its type, and whether lstat says the same inode as the directory does. */
static char *line_of(int directory, const char *name, unsigned char type, uint64_t inode)
{
    char line[400];
    struct stat stat;
    /* ".." of the uppermost directory of a mount is not what it seems. */
    bool is_same =
        strcmp(name, "..") == 0 ||
        (fstatat(directory, name, &stat, AT_SYMLINK_NOFOLLOW) == 0 && stat.st_ino == inode);
    snprintf(line, sizeof line, "%s type %d%s", name, type,
             is_same ? "" : " and another inode than lstat says");
    return strdup(line);
}

int64_t do_list(struct actor *actor, const struct step *step, struct result *ret)
{
    char *lines[LISTED_MAX];
    size_t count = 0;
    const struct dirent *entry;
    DIR *directory = opendir(step->name);
    (void)actor;
    if (directory == NULL)
        return -1;
    for (errno = 0; count < LISTED_MAX && (entry = readdir(directory)) != NULL; errno = 0)
        lines[count++] = line_of(dirfd(directory), entry->d_name, entry->d_type, entry->d_ino);
    int error = errno;
    closedir(directory);
    put_lines(ret, lines, count);
    errno = error;
    return error != 0 ? -1 : (int64_t)count;
}

static void make(int directory, const char *kind, unsigned number)
{
    char name[32];
    snprintf(name, sizeof name, "%s%u", kind, number);
    int file = openat(directory, name, O_WRONLY | O_CREAT | ALWAYS, 0600);
    if (file >= 0)
        close(file);
}

static void unmake(int directory, const char *kind, unsigned number)
{
    char name[32];
    snprintf(name, sizeof name, "%s%u", kind, number);
    unlinkat(directory, name, 0);
}

/* Reads a few names at a time while others are made and removed. POSIX leaves open whether those
 * are seen; each of the rest must be, once. */
int64_t do_list_while(struct actor *actor, const struct step *step, struct result *ret)
{
    alignas(struct dirent64) char entries[400];
    char *lines[LISTED_MAX];
    size_t count = 0;
    long got = 0;
    int directory = open(step->name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    (void)actor;
    if (directory < 0)
        return -1;
    for (unsigned i = 0; i < STAYING; i++)
        make(directory, "staying", i);
    for (unsigned round = 0; count < LISTED_MAX && (got = syscall(SYS_getdents64, directory,
                                                                  entries, sizeof entries)) > 0;
         round++) {
        for (long at = 0; at < got && count < LISTED_MAX;) {
            struct dirent64 entry;
            memcpy(&entry, entries + at, offsetof(struct dirent64, d_name));
            const char *name = entries + at + offsetof(struct dirent64, d_name);
            if (strncmp(name, "passing", 7) != 0)
                lines[count++] = line_of(directory, name, entry.d_type, entry.d_ino);
            at += entry.d_reclen;
        }
        for (unsigned i = 0; i < 4; i++) {
            make(directory, "passing", (4 * round + i) % CHANGING);
            unmake(directory, "passing", (4 * round + i + CHANGING / 2) % CHANGING);
        }
    }
    int error = errno;
    for (unsigned i = 0; i < CHANGING; i++)
        unmake(directory, "passing", i);
    for (unsigned i = 0; i < STAYING; i++)
        unmake(directory, "staying", i);
    close(directory);
    put_lines(ret, lines, count);
    errno = error;
    return got < 0 ? -1 : (int64_t)count;
}

/* ---- extended attributes ---- */

int64_t do_setxattr(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor, (void)ret;
    fill(written, step->size, step->number);
    written[0] = (char)step->number; /* ext4 takes the same value once more for no change */
    return lsetxattr(step->name, step->attribute, written, step->size, step->flags);
}

int64_t do_getxattr(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor;
    ssize_t got = lgetxattr(step->name, step->attribute, ret->bytes, step->size);
    return read_into(ret, got) >= 0 && step->size == 0 ? (ret->size = 0, got) : got;
}

int64_t do_listxattr(struct actor *actor, const struct step *step, struct result *ret)
{
    char names[4096], *lines[LISTED_MAX];
    size_t count = 0;
    (void)actor;
    ssize_t size = llistxattr(step->name, names, step->size < 4096 ? step->size : 4096);
    for (ssize_t at = 0; step->size > 0 && at < size; at += (ssize_t)strlen(names + at) + 1)
        lines[count++] = strdup(names + at);
    put_lines(ret, lines, count);
    return size;
}

int64_t do_removexattr(struct actor *actor, const struct step *step, struct result *ret)
{
    (void)actor, (void)ret;
    return lremovexattr(step->name, step->attribute);
}
