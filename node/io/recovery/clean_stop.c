/* clean_stop: see clean_stop.h. A folder of value files stands for its 4,096 files, because its
 * modification time changes whenever one is added or removed. */
#include "io/recovery/clean_stop.h"

#include "base/hash.h"
#include "io/recovery/database_files.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#define NOTE_NAME "db.closed"

struct stored {
    struct clean_stop note;
    uint64_t checksum; /* checksum of the note, seeded with the fingerprint of the files */
};

static bool checksum_of(const char *directory, const struct clean_stop *note, uint64_t *ret)
{
    char database[PATH_MAX], values[PATH_MAX];
    uint64_t prints[2];
    snprintf(database, sizeof database, "%s/db", directory);
    snprintf(values, sizeof values, "%s/values", directory);
    if (database_fingerprint(database, &prints[0]) < 0 ||
        database_fingerprint(values, &prints[1]) < 0)
        return false;
    *ret = hash64_of_two(slice_of(note, sizeof *note), slice_of(prints, sizeof prints), 0);
    return true;
}

/* Removes the empty folders of value files, because a start after a clean stop does not. */
static void remove_empty_folders(const char *directory)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/values", directory);
    DIR *values = opendir(path);
    if (values == NULL)
        return;
    for (const struct dirent *item; (item = readdir(values)) != NULL;)
        if (item->d_name[0] != '.')
            unlinkat(dirfd(values), item->d_name, AT_REMOVEDIR);
    closedir(values);
}

static int open_note(const char *directory, int flags)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/" NOTE_NAME, directory);
    return open(path, flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);
}

void clean_stop_write(const char *directory, const struct clean_stop *note)
{
    struct stored stored = {.note = *note};
    remove_empty_folders(directory);
    int fd = checksum_of(directory, note, &stored.checksum)
                 ? open_note(directory, O_WRONLY | O_CREAT)
                 : -1;
    if (fd < 0)
        return;
    ssize_t written = write(fd, &stored, sizeof stored);
    (void)written; /* a partial note has a wrong checksum */
    close(fd);
}

bool clean_stop_read(const char *directory, struct clean_stop *ret_note)
{
    struct stored stored;
    uint64_t checksum;
    int fd = open_note(directory, O_RDONLY);
    if (fd < 0)
        return false;
    bool is_whole = read(fd, &stored, sizeof stored) == sizeof stored;
    close(fd);
    if (!is_whole || !checksum_of(directory, &stored.note, &checksum) ||
        checksum != stored.checksum)
        return false;
    *ret_note = stored.note;
    return true;
}
