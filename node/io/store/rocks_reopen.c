/* rocks_reopen: see rocks_reopen.h. Opening writes the content of the logs into tables, and a new
 * MANIFEST, before it deletes the old files. */
#include "io/store/rocks_reopen.h"

#include "base/base.h"

#include <dirent.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { MIB = 1 << 20, SPARE_BYTES = 2 * MIB /* for the small files, and the first commits */ };

static uint64_t rewritten_bytes(DIR *database)
{
    uint64_t bytes = 0;
    struct stat st;
    for (const struct dirent *entry; (entry = readdir(database)) != NULL;) {
        bool is_rewritten =
            fnmatch("*.log", entry->d_name, 0) == 0 || fnmatch("MANIFEST-*", entry->d_name, 0) == 0;
        if (is_rewritten && fstatat(dirfd(database), entry->d_name, &st, 0) == 0)
            bytes += (uint64_t)st.st_size;
    }
    return bytes;
}

int rocks_reopen_check(const char *data, char *error, size_t error_size)
{
    char path[PATH_MAX];
    struct statvfs disk;
    snprintf(path, sizeof path, "%s/db", data);
    DIR *database = access(path, W_OK) == 0 && statvfs(path, &disk) == 0 ? opendir(path) : NULL;
    if (database == NULL) {
        int result = -errno;
        snprintf(error, error_size, "the node could not start again: %s/db: %s", data,
                 strerror(-result));
        return result;
    }
    uint64_t needed = rewritten_bytes(database) + SPARE_BYTES;
    uint64_t available = (uint64_t)disk.f_bavail * disk.f_frsize;
    closedir(database);
    if (available >= needed)
        return 0;
    snprintf(error, error_size,
             "the node could not start again, because the disk of %s is full; free %llu MiB on it",
             data, (unsigned long long)((needed - available + MIB - 1) / MIB));
    return -ENOSPC;
}
