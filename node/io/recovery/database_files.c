/* database_files: see database_files.h. */
#include "io/recovery/database_files.h"

#include "base/hash.h"

#include <dirent.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { COPY_SIZE = 256 << 10, FOLDERS_OPEN = 8 };

static bool ends_with(const char *name, const char *end)
{
    size_t size = strlen(name), end_size = strlen(end);
    return size > end_size && strcmp(name + size - end_size, end) == 0;
}

static bool is_manifest(const char *name)
{
    return strncmp(name, "MANIFEST-", 9) == 0;
}

/* ---- copies ---- */

static int write_all(int fd, const uint8_t *bytes, size_t size)
{
    while (size > 0) {
        ssize_t written = write(fd, bytes, size);
        if (written < 0 && errno != EINTR)
            return -errno;
        if (written > 0) {
            bytes += written;
            size -= (size_t)written;
        }
    }
    return 0;
}

static int copy_bytes(int from, int to)
{
    uint8_t *bytes = base_alloc(COPY_SIZE);
    int status = 0;
    ssize_t got = 1;
    while (status == 0 && got > 0) {
        got = read(from, bytes, COPY_SIZE);
        status = got < 0 ? -errno : write_all(to, bytes, (size_t)got);
    }
    free(bytes);
    return status;
}

int database_copy_file(int from_folder, const char *from, int to_folder, const char *to)
{
    int source = openat(from_folder, from, O_RDONLY | O_CLOEXEC);
    if (source < 0)
        return -errno;
    int target = openat(to_folder, to, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    int status = target < 0 ? -errno : copy_bytes(source, target);
    if (target >= 0)
        close(target);
    close(source);
    return status;
}

static int copy_item(int from_folder, const char *from, int to_folder, const char *to)
{
    struct stat st;
    if (fstatat(from_folder, from, &st, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISREG(st.st_mode) ||
        strcmp(from, "LOCK") == 0)
        return 0;
    if (ends_with(from, ".sst") && linkat(from_folder, from, to_folder, to, 0) == 0)
        return 0;
    return database_copy_file(from_folder, from, to_folder, to);
}

int database_copy(const char *from, const char *to)
{
    int status = 0;
    if (mkdir(to, 0700) < 0)
        return -errno;
    int target = open(to, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *source = opendir(from);
    if (target < 0 || source == NULL)
        status = -errno;
    for (struct dirent *item; status == 0 && (item = readdir(source)) != NULL;)
        status = copy_item(dirfd(source), item->d_name, target, item->d_name);
    if (source != NULL)
        closedir(source);
    if (target >= 0)
        close(target);
    return status;
}

static unsigned long highest_number(const char *path)
{
    unsigned long highest = 0;
    DIR *folder = opendir(path);
    for (struct dirent *item; folder != NULL && (item = readdir(folder)) != NULL;) {
        bool numbered = strncmp(item->d_name, "LOG", 3) != 0; /* LOG.old has a timestamp */
        const char *digits = item->d_name + strcspn(item->d_name, "0123456789");
        unsigned long number = numbered ? strtoul(digits, NULL, 10) : 0;
        highest = number > highest ? number : highest;
    }
    if (folder != NULL)
        closedir(folder);
    return highest;
}

int database_add_tables(const char *from, const char *to)
{
    unsigned long number = highest_number(to);
    int status = 0;
    int target = open(to, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *source = opendir(from);
    if (target < 0 || source == NULL)
        status = -errno;
    for (struct dirent *item; status == 0 && (item = readdir(source)) != NULL;) {
        char name[32];
        if (!ends_with(item->d_name, ".sst"))
            continue;
        snprintf(name, sizeof name, "%06lu.sst", ++number);
        status = copy_item(dirfd(source), item->d_name, target, name);
    }
    if (source != NULL)
        closedir(source);
    if (target >= 0)
        close(target);
    return status;
}

/* ---- CURRENT ---- */

static bool current_is_good(const char *path)
{
    char name[PATH_MAX + 64], manifest[32] = "";
    snprintf(name, sizeof name, "%s/CURRENT", path);
    FILE *file = fopen(name, "re");
    bool named = file != NULL && fgets(manifest, sizeof manifest, file) != NULL &&
                 is_manifest(manifest) && manifest[strcspn(manifest, "\n")] == '\n' &&
                 fgetc(file) == EOF;
    if (file != NULL)
        fclose(file);
    manifest[strcspn(manifest, "\n")] = '\0';
    snprintf(name, sizeof name, "%s/%s", path, manifest);
    return named && access(name, F_OK) == 0;
}

static uint64_t manifest_number(const char *name)
{
    return is_manifest(name) ? strtoull(name + strlen("MANIFEST-"), NULL, 10) : 0;
}

int database_repair_current(const char *path)
{
    char newest[32] = "", name[PATH_MAX + 16];
    if (current_is_good(path))
        return 0;
    DIR *folder = opendir(path);
    for (struct dirent *item; folder != NULL && (item = readdir(folder)) != NULL;)
        if (is_manifest(item->d_name) && strlen(item->d_name) < sizeof newest &&
            manifest_number(item->d_name) > manifest_number(newest))
            memcpy(newest, item->d_name, strlen(item->d_name) + 1);
    if (folder != NULL)
        closedir(folder);
    if (newest[0] == '\0')
        return -EUCLEAN;
    snprintf(name, sizeof name, "%s/CURRENT", path);
    FILE *file = fopen(name, "we");
    if (file == NULL)
        return -errno;
    bool failed = fprintf(file, "%s\n", newest) < 0;
    failed = fclose(file) != 0 || failed;
    return failed ? -EIO : 0;
}

/* ---- inspection and removal ---- */

/* Returns true if `path` has a table file, or a non-empty log but no CURRENT. RocksDB creates
 * CURRENT first and never removes it, so such a log belongs to a database that has lost that
 * file. */
bool database_has_data(const char *path)
{
    char name[PATH_MAX + 16];
    struct stat st;
    snprintf(name, sizeof name, "%s/CURRENT", path);
    bool current = access(name, F_OK) == 0, any = false;
    DIR *folder = opendir(path);
    for (struct dirent *item; folder != NULL && !any && (item = readdir(folder)) != NULL;)
        any = ends_with(item->d_name, ".sst") ||
              (!current && ends_with(item->d_name, ".log") &&
               fstatat(dirfd(folder), item->d_name, &st, 0) == 0 && st.st_size > 0);
    if (folder != NULL)
        closedir(folder);
    return any;
}

uint64_t database_bytes(const char *path, const char *suffix)
{
    uint64_t bytes = 0;
    struct stat st;
    DIR *folder = opendir(path);
    for (struct dirent *item; folder != NULL && (item = readdir(folder)) != NULL;)
        if (ends_with(item->d_name, suffix) && fstatat(dirfd(folder), item->d_name, &st, 0) == 0)
            bytes += (uint64_t)st.st_size;
    if (folder != NULL)
        closedir(folder);
    return bytes;
}

int database_fingerprint(const char *path, uint64_t *ret_fingerprint)
{
    struct stat st;
    DIR *folder = opendir(path);
    if (folder == NULL)
        return -errno;
    *ret_fingerprint = 0;
    errno = 0;
    for (struct dirent *item; (item = readdir(folder)) != NULL; errno = 0) {
        if (item->d_name[0] == '.')
            continue;
        if (fstatat(dirfd(folder), item->d_name, &st, 0) < 0)
            break;
        const uint64_t facts[] = {st.st_ino, (uint64_t)st.st_size, (uint64_t)st.st_mtim.tv_sec,
                                  (uint64_t)st.st_mtim.tv_nsec};
        *ret_fingerprint += hash64_of_two(slice_str(item->d_name), slice_of(facts, sizeof facts), 0);
    }
    int status = -errno;
    closedir(folder);
    return status;
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st, (void)type, (void)at;
    return remove(path) < 0 && errno != ENOENT ? -1 : 0;
}

int database_remove(const char *path)
{
    int status = nftw(path, remove_one, FOLDERS_OPEN, FTW_DEPTH | FTW_PHYS);
    return status < 0 && errno != ENOENT ? -errno : 0;
}
