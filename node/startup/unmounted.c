/* unmounted: a data directory whose disk is not mounted must not be taken for an empty one: its
 * node would found a second cluster, or start from nothing on the disk of the system.
 *
 * Enters from node/startup/directory.c.
 *
 * The first start on a mounted file system leaves a note elsewhere, by the directory's path: where
 * that file system was mounted. A later start that finds no data and nothing mounted there refuses.
 * A directory that was emptied, or whose new disk is mounted in the old place, is not meant: there
 * somebody wants to begin anew. */
#include "startup/unmounted.h"

#include "base/hash.h"
#include "system/state_directory.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- where the notes are ---- */

/* By the path as it was given, made absolute: where a symbolic link leads to may be what is
 * missing. */
static bool note_path(const char *data, char *to, size_t size)
{
    char directory[PATH_MAX], path[2 * PATH_MAX] = "";
    if (!state_directory(directory, sizeof directory) ||
        (data[0] != '/' && getcwd(path, PATH_MAX) == NULL))
        return false;
    snprintf(path + strlen(path), PATH_MAX, "/%s", data);
    for (size_t end = strlen(path); end > 1 && path[end - 1] == '/'; end--)
        path[end - 1] = '\0';
    struct hash128 hash = hash128(slice_str(path));
    int length = snprintf(to, size, "%s/mounted/", directory);
    for (size_t i = 0; i < sizeof hash.bytes && length > 0 && (size_t)length + 3 < size; i++)
        length += snprintf(to + length, size - (size_t)length, "%02x", hash.bytes[i]);
    return length > 0 && (size_t)length + 3 < size;
}

/* ---- mount points ---- */

static bool is_mount_point(const char *path)
{
    char above[PATH_MAX];
    struct stat here, there;
    if (strcmp(path, "/") == 0)
        return true;
    return snprintf(above, sizeof above, "%s/..", path) < (int)sizeof above &&
           stat(path, &here) == 0 && stat(above, &there) == 0 && here.st_dev != there.st_dev;
}

/* Cuts the path down to the mount point that it is below. */
static void to_mount_point(char *path)
{
    while (!is_mount_point(path)) {
        char *slash = strrchr(path, '/');
        slash[slash == path] = '\0';
    }
}

/* What is there lives no longer than the machine runs. */
static bool is_passing(const char *mount_point)
{
    static const char *const passing[] = {"/tmp", "/run", "/dev/shm"};
    return text_is_among(mount_point, passing, ARRAY_COUNT(passing));
}

/* ---- the two doors ---- */

static bool read_note(const char *path, char *to, size_t size)
{
    if (!state_note_read(path, to, size))
        return false;
    to[strcspn(to, "\n")] = '\0';
    return to[0] == '/';
}

int unmounted_check(const char *data, char *error, size_t error_size)
{
    char note[PATH_MAX], label[PATH_MAX], was[PATH_MAX];
    if (!note_path(data, note, sizeof note) || !read_note(note, was, sizeof was) ||
        snprintf(label, sizeof label, "%s/CLUSTER", data) >= (int)sizeof label)
        return 0;
    if (access(label, F_OK) == 0 || is_mount_point(was))
        return 0;
    snprintf(error, error_size,
             "--data %s: its data is on a file system that was mounted at %s and is not now; mount "
             "it (or, if the data is gone for good, remove %s)",
             data, was, note);
    return -ENODEV;
}

bool unmounted_now(const char *path)
{
    char note[PATH_MAX], was[PATH_MAX];
    return note_path(path, note, sizeof note) && read_note(note, was, sizeof was) &&
           !is_mount_point(was);
}

void unmounted_note(const char *data)
{
    char path[PATH_MAX], note[PATH_MAX], was[PATH_MAX], line[PATH_MAX + 1];
    if (realpath(data, path) == NULL || !note_path(data, note, sizeof note))
        return;
    to_mount_point(path);
    bool known = read_note(note, was, sizeof was);
    if (strcmp(path, "/") == 0 || is_passing(path)) {
        if (known)
            state_note_remove(note);
        return;
    }
    if (known && strcmp(was, path) == 0)
        return;
    snprintf(line, sizeof line, "%s\n", path);
    state_note_write(note, line); /* if that fails, a start without the disk is not noticed */
}
