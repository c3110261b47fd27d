/* wal_sync_mark: see wal_sync_mark.h. */
#include "io/recovery/wal_sync_mark.h"
#include "io/recovery/wal_repair.h"

#include <dirent.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/hash.h"

/* The content of the file. It fits into one sector, so it is written atomically. */
struct stored {
    struct log_mark mark;
    uint64_t database, checksum;
};

/* Returns a hash of the database's IDENTITY. A recreated database has another identity, and its log
 * numbers start again. */
static uint64_t identity_of(const char *database)
{
    char path[PATH_MAX + 16];
    uint8_t name[64];
    snprintf(path, sizeof path, "%s/IDENTITY", database);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size = fd < 0 ? 0 : read(fd, name, sizeof name);
    if (fd >= 0)
        close(fd);
    return hash64(slice_of(name, size > 0 ? (size_t)size : 0));
}

static uint64_t checksum(const struct stored *stored)
{
    return hash64(slice_of(stored, offsetof(struct stored, checksum)));
}

/* Without a mark, the torn end of the log after a power cut would count as corruption. */
static bool make_durable(int fd, char *path)
{
    int directory = open(dirname(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0)
        return false;
    bool is_durable = fsync(fd) == 0 && fsync(directory) == 0;
    close(directory);
    return is_durable;
}

void log_mark_put(struct log_mark_file *file, const char *database, const struct log_mark *mark)
{
    char path[PATH_MAX + 16];
    snprintf(path, sizeof path, "%s" LOG_MARK, database);
    if (file->fd < 0) {
        file->identity = identity_of(database);
        file->fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        if (file->fd >= 0 && lseek(file->fd, 0, SEEK_END) == 0)
            file->is_durable = false; /* it has been recreated */
    }
    struct stored stored = {.mark = *mark, .database = file->identity};
    stored.checksum = checksum(&stored);
    if (file->fd >= 0 && pwrite(file->fd, &stored, sizeof stored, 0) != sizeof stored) {
        unlink(path);
        log_mark_close(file);
    }
    if (!file->is_durable && file->fd >= 0)
        file->is_durable = make_durable(file->fd, path);
}

void log_mark_close(struct log_mark_file *file)
{
    if (file->fd >= 0)
        close(file->fd);
    file->fd = -1;
}

void log_mark_remove(const char *database)
{
    char path[PATH_MAX + 16];
    snprintf(path, sizeof path, "%s" LOG_MARK, database);
    unlink(path);
}

static bool read_stored(const char *path, struct stored *ret)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    bool complete = fd >= 0 && read(fd, ret, sizeof *ret) == sizeof *ret;
    if (fd >= 0)
        close(fd);
    return complete && ret->checksum == checksum(ret);
}

static bool read_mark(const char *database, struct log_mark *ret)
{
    char path[PATH_MAX + 16];
    struct stored stored;
    snprintf(path, sizeof path, "%s" LOG_MARK, database);
    if (!read_stored(path, &stored) || stored.database != identity_of(database))
        return false;
    *ret = stored.mark;
    return true;
}

bool log_mark_copy(const char *database, const char *copy)
{
    char path[PATH_MAX + 16];
    struct stored stored;
    snprintf(path, sizeof path, "%s" LOG_MARK, database);
    int fd = read_stored(path, &stored) ? open(copy, O_WRONLY | O_CREAT | O_CLOEXEC, 0600) : -1;
    if (fd < 0)
        return false;
    bool is_durable = pwrite(fd, &stored, sizeof stored, 0) == sizeof stored && fdatasync(fd) == 0;
    close(fd);
    return is_durable;
}

bool log_mark_restore(const char *database, const char *copy)
{
    struct stored stored;
    struct log_mark mark;
    if (!read_stored(copy, &stored))
        return true;
    if (stored.database != identity_of(database))
        return false;
    bool has_mark = read_mark(database, &mark);
    if (!has_mark || mark.number < stored.mark.number ||
        (mark.number == stored.mark.number && mark.size < stored.mark.size)) {
        struct log_mark_file file = {.fd = -1};
        log_mark_put(&file, database, &stored.mark);
        log_mark_close(&file);
    }
    /* The lost mark may have been much later, so corruption beyond the copy is no torn end. */
    if (!has_mark && log_mark_proves(database))
        log_mark_remove(database);
    return true;
}

bool log_mark_torn(const char *database)
{
    struct log_mark mark;
    return read_mark(database, &mark) && wal_is_torn(database, mark.number, mark.size);
}

/* Checks that the write-ahead log named by the stored mark still has its synced size. A newer log
 * also passes: a log is removed once its content is in tables, but then a newer log always
 * exists. */
int log_mark_check(const char *database, char *error, size_t error_size)
{
    struct log_mark mark;
    struct stat st;
    bool intact = false, is_file = true;
    if (!read_mark(database, &mark))
        return 0;
    DIR *folder = opendir(database);
    if (folder == NULL)
        return -errno;
    for (struct dirent *item; (item = readdir(folder)) != NULL;) {
        char *end;
        uint64_t number = strtoull(item->d_name, &end, 10);
        if (end == item->d_name || strcmp(end, ".log") != 0 || number < mark.number)
            continue;
        bool has_stat = fstatat(dirfd(folder), item->d_name, &st, 0) == 0;
        is_file = is_file && (!has_stat || S_ISREG(st.st_mode));
        intact = intact || number > mark.number || !has_stat || (uint64_t)st.st_size >= mark.size;
    }
    closedir(folder);
    if (!is_file) { /* RocksDB would take it for an empty log */
        snprintf(error, error_size,
                 "%s/%06llu.log is no file: move it away, and bring back the log if you can",
                 database, (unsigned long long)mark.number);
        return -EISDIR;
    }
    if (intact)
        return 0;
    snprintf(error, error_size, "%s/%06llu.log is missing, or shorter than the %llu bytes it had",
             database, (unsigned long long)mark.number, (unsigned long long)mark.size);
    return -EUCLEAN;
}

bool log_mark_proves(const char *database)
{
    struct log_mark mark;
    char error[1];
    return read_mark(database, &mark) && log_mark_check(database, error, sizeof error) == 0;
}
