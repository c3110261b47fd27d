/* tree: everything below two directories, side by side: names, types, attributes, contents, targets
 * of links and extended attributes. Looked at by a process that makes none of the calls. */
#include "compare.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

enum { NAMES_MAX = 2000, PART = 1 << 18, READ_MAX = 3 << 19, VALUE_MAX = 65536 };

struct names {
    char *names[NAMES_MAX];
    size_t count;
};

static int by_name(const void *left, const void *right)
{
    return strcmp(*(char *const *)left, *(char *const *)right);
}

static void names_read(int directory, struct names *ret)
{
    ret->count = 0;
    int copy = openat(directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *stream = copy >= 0 ? fdopendir(copy) : NULL;
    const struct dirent *entry;
    if (stream == NULL)
        return; /* whoever looks up what is in it will say so */
    while (ret->count < NAMES_MAX && (entry = readdir(stream)) != NULL)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            ret->names[ret->count++] = strdup(entry->d_name);
    closedir(stream);
    qsort(ret->names, ret->count, sizeof *ret->names, by_name);
}

static void names_free(struct names *names)
{
    for (size_t i = 0; i < names->count; i++)
        free(names->names[i]);
    names->count = 0;
}

static bool same_names(const struct names names[SIDES], const char *path, struct difference *ret)
{
    size_t count = names[0].count < names[1].count ? names[1].count : names[0].count;
    for (size_t i = 0; i < count; i++) {
        const char *left = i < names[0].count ? names[0].names[i] : "(no more)";
        const char *right = i < names[1].count ? names[1].names[i] : "(no more)";
        if (strcmp(left, right) != 0) {
            differ(ret, "names", "%s: is listed with %s | %s", path, left, right);
            return false;
        }
    }
    return true;
}

/* ---- one file ---- */

static bool same_part(const int files[SIDES], off_t offset, const char *path, bool *ret_ended,
                      struct difference *ret)
{
    static char parts[SIDES][PART];
    const char *const bytes[SIDES] = {parts[0], parts[1]};
    size_t sizes[SIDES];
    char where[PATH_MAX + 64];
    for (int i = 0; i < SIDES; i++) {
        ssize_t got = pread(files[i], parts[i], PART, offset);
        if (got < 0) {
            differ(ret, "read", "%s: side %d cannot be read: %s", path, i, strerror(errno));
            return false;
        }
        sizes[i] = (size_t)got;
    }
    snprintf(where, sizeof where, "%s: content from %lld", path, (long long)offset);
    *ret_ended = sizes[0] < PART;
    return same_bytes(where, bytes, sizes, ret);
}

/* Of a very large file, which is a hole for the most part, only both ends. */
static bool same_content(const int directories[SIDES], const char *name, off_t size,
                         const char *path, struct difference *ret)
{
    int files[SIDES];
    bool is_same = true, ended = false;
    for (int i = 0; i < SIDES; i++)
        files[i] = openat(directories[i], name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (files[0] < 0 || files[1] < 0) {
        differ(ret, "open", "%s: side %d cannot be opened", path, files[0] < 0 ? 0 : 1);
        is_same = false;
    }
    for (off_t at = 0; is_same && !ended && at < READ_MAX; at += PART)
        is_same = same_part(files, at, path, &ended, ret);
    if (is_same && size > READ_MAX)
        is_same = same_part(files, size - PART / 2, path, &ended, ret);
    for (int i = 0; i < SIDES; i++)
        if (files[i] >= 0)
            close(files[i]);
    return is_same;
}

/* All attributes of one side as text: a line for each, in the order of their names. */
static size_t attributes_read(int directory, const char *name, char *text, size_t room)
{
    static char list[VALUE_MAX], value[VALUE_MAX];
    char path[PATH_MAX], *names[100];
    size_t count = 0, at = 0;
    snprintf(path, sizeof path, "/proc/self/fd/%d/%s", directory, name);
    ssize_t size = llistxattr(path, list, sizeof list);
    for (ssize_t i = 0; i < size && count < 100; i += (ssize_t)strlen(list + i) + 1)
        names[count++] = list + i;
    qsort(names, count, sizeof *names, by_name);
    for (size_t i = 0; i < count && at + 300 < room; i++) {
        ssize_t got = lgetxattr(path, names[i], value, sizeof value);
        at += (size_t)snprintf(text + at, room - at, "%s (%zd) ", names[i], got);
        size_t copied = got < 0 ? 0 : (size_t)got < room - at ? (size_t)got : room - at;
        memcpy(text + at, value, copied);
        at += copied;
    }
    return at;
}

static bool same_attributes(const int directories[SIDES], const char *name, const char *path,
                            struct difference *ret)
{
    static char texts[SIDES][VALUE_MAX];
    const char *const bytes[SIDES] = {texts[0], texts[1]};
    size_t sizes[SIDES];
    char where[PATH_MAX + 64];
    for (int i = 0; i < SIDES; i++)
        sizes[i] = attributes_read(directories[i], name, texts[i], VALUE_MAX);
    snprintf(where, sizeof where, "%s: extended attributes", path);
    if (same_bytes(where, bytes, sizes, ret))
        return true;
    snprintf(ret->what, sizeof ret->what, "attributes");
    return false;
}

static bool same_target(const int directories[SIDES], const char *name, const char *path,
                        struct difference *ret)
{
    char targets[SIDES][PATH_MAX];
    for (int i = 0; i < SIDES; i++) {
        ssize_t size = readlinkat(directories[i], name, targets[i], PATH_MAX - 1);
        targets[i][size > 0 ? size : 0] = '\0';
    }
    if (strcmp(targets[0], targets[1]) == 0)
        return true;
    differ(ret, "target", "%s: points to \"%.100s\" | \"%.100s\"", path, targets[0], targets[1]);
    return false;
}

/* ---- the whole ---- */

static bool same_directory(struct knowledge *known, const int directories[SIDES], const char *path,
                           struct difference *ret);

static bool same_below(struct knowledge *known, const int directories[SIDES], const char *name,
                       const char *path, struct difference *ret)
{
    int below[SIDES];
    for (int i = 0; i < SIDES; i++)
        below[i] = openat(directories[i], name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    bool is_same = same_directory(known, below, path, ret);
    for (int i = 0; i < SIDES; i++)
        close(below[i]);
    return is_same;
}

/* What another mount has published is seen at the next open: before it, who is in the middle of
 * reading the file may still have the older version, and its size. */
static void open_once(int directory, const char *name)
{
    int file = openat(directory, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (file >= 0)
        close(file);
}

static bool same_entry(struct knowledge *known, const int directories[SIDES], const char *name,
                       const char *path, struct difference *ret)
{
    struct stat stats[SIDES];
    uint64_t files[SIDES];
    if (known->between != NULL &&
        fstatat(directories[1], name, &stats[1], AT_SYMLINK_NOFOLLOW) == 0 &&
        S_ISREG(stats[1].st_mode) && is_settled(known, &stats[1]))
        open_once(directories[0], name);
    for (int i = 0; i < SIDES; i++) {
        if (fstatat(directories[i], name, &stats[i], AT_SYMLINK_NOFOLLOW) < 0) {
            differ(ret, "lstat", "%s: is listed by side %d, and lstat says %s", path, i,
                   strerror(errno));
            return false;
        }
        files[i] = file_identity(directories[i], name, &stats[i]);
    }
    if (!same_stat(known, path, stats, files, ret))
        return false;
    if (!S_ISDIR(stats[1].st_mode) && !is_settled(known, &stats[1]))
        return true;
    if (!same_attributes(directories, name, path, ret))
        return false;
    if (S_ISREG(stats[0].st_mode))
        return same_content(directories, name, stats[0].st_size, path, ret);
    if (S_ISLNK(stats[0].st_mode))
        return same_target(directories, name, path, ret);
    return !S_ISDIR(stats[0].st_mode) || same_below(known, directories, name, path, ret);
}

static bool same_directory(struct knowledge *known, const int directories[SIDES], const char *path,
                           struct difference *ret)
{
    struct names names[SIDES];
    char below[PATH_MAX];
    for (int i = 0; i < SIDES; i++)
        names_read(directories[i], &names[i]);
    bool is_same = same_names(names, path, ret);
    for (size_t i = 0; is_same && i < names[0].count; i++) {
        snprintf(below, sizeof below, "%s%s%s", strcmp(path, ".") == 0 ? "" : path,
                 strcmp(path, ".") == 0 ? "" : "/", names[0].names[i]);
        is_same = same_entry(known, directories, names[0].names[i], below, ret);
    }
    for (int i = 0; i < SIDES; i++)
        names_free(&names[i]);
    return is_same;
}

/* A name that no directory lists may still lead somewhere. */
static bool same_lookups(const int directories[SIDES], struct difference *ret)
{
    for (size_t i = 0; i < GUESSED_NAMES; i++) {
        int errors[SIDES];
        struct stat stat;
        for (int side = 0; side < SIDES; side++)
            errors[side] =
                fstatat(directories[side], guess_names[i], &stat, AT_SYMLINK_NOFOLLOW) < 0 ? errno
                                                                                           : 0;
        if (errors[0] != errors[1]) {
            differ(ret, "lookup", "%s: lstat says %s | %s", guess_names[i],
                   strerrordesc_np(errors[0]), strerrordesc_np(errors[1]));
            return false;
        }
    }
    return true;
}

bool same_tree(struct knowledge *known, const int directories[SIDES], struct difference *ret)
{
    return same_directory(known, directories, ".", ret) && same_lookups(directories, ret);
}

bool tree_remove(int directory, const char *name)
{
    struct names names;
    if (unlinkat(directory, name, 0) == 0 || errno == ENOENT)
        return true;
    int below = openat(directory, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (below < 0)
        return false;
    names_read(below, &names);
    for (size_t i = 0; i < names.count; i++)
        tree_remove(below, names.names[i]);
    names_free(&names);
    close(below);
    return unlinkat(directory, name, AT_REMOVEDIR) == 0;
}
