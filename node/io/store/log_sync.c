/* log_sync: see log_sync.h. Only the newest log is written to. The others, of which there may be
 * many, are synced once: after the listing that shows a newer one. While the directory's ctime
 * shows that no log was added, it is not listed again. */
#include "io/store/log_sync.h"

#include "base/buf.h"
#include "base/clock.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    CLOCK_TICK_MS = 25,    /* longer than a tick of the clock that stamps files */
    COARSE_TICK_MS = 2500, /* like CLOCK_TICK_MS, on a file system without fractions of seconds */
    LISTING_VALID_MS = 1000
};

void log_sync_init(struct log_sync *sync)
{
    *sync = (struct log_sync){.mark.fd = -1};
    pthread_mutex_init(&sync->mutex, NULL);
}

void log_sync_free(struct log_sync *sync)
{
    log_mark_close(&sync->mark);
    pthread_mutex_destroy(&sync->mutex);
}

void log_sync_reset(struct log_sync *sync)
{
    pthread_mutex_lock(&sync->mutex);
    sync->newest = sync->listed_ms = 0;
    pthread_mutex_unlock(&sync->mutex);
}

/* Fsyncs one write-ahead log, of at least `*ret_size` bytes. Returns 0 or a negative errno. */
static int sync_log(const char *database, uint64_t number, uint64_t *ret_size)
{
    struct stat log;
    char path[PATH_MAX + 32];
    snprintf(path, sizeof path, "%s/%06llu.log", database, (unsigned long long)number);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    *ret_size = 0;
    if (fd < 0) /* after ENOENT, its content is in a table, which was synced */
        return errno == ENOENT ? 0 : -errno;
    if (fstat(fd, &log) == 0)
        *ret_size = (uint64_t)log.st_size;
    int status = fdatasync(fd) < 0 ? -errno : 0;
    close(fd);
    return status;
}

static int sync_newest(struct log_sync *sync, const char *database, uint64_t number)
{
    struct log_mark mark = {.number = number};
    int status = sync_log(database, number, &mark.size);
    if (status == 0)
        log_mark_put(&sync->mark, database, &mark);
    return status;
}

/* Returns the numbers of the logs from `first` on, as uint64_t. */
static struct buf list_logs(DIR *directory, uint64_t first, uint64_t *ret_newest)
{
    struct buf numbers = {0};
    for (struct dirent *item; (item = readdir(directory)) != NULL;) {
        char *end;
        uint64_t number = strtoull(item->d_name, &end, 10);
        if (end == item->d_name || strcmp(end, ".log") != 0 || number < first)
            continue;
        buf_append(&numbers, &number, sizeof number);
        *ret_newest = max_u64(*ret_newest, number);
    }
    return numbers;
}

static int list_and_sync(struct log_sync *sync, const char *database)
{
    uint64_t began_ms = monotonic_ms();
    uint64_t newest = 0;
    int status = 0;
    DIR *directory = opendir(database);
    if (directory == NULL)
        return -errno;
    struct buf numbers = list_logs(directory, sync->newest, &newest);
    log_mark_close(&sync->mark); /* the database, or the file, may have been replaced */
    for (size_t at = 0; at < numbers.size && status == 0; at += sizeof(uint64_t)) {
        uint64_t number;
        uint64_t size;
        memcpy(&number, numbers.blob->data + at, sizeof number);
        status = number == newest ? sync_newest(sync, database, number)
                                  : sync_log(database, number, &size);
    }
    if (status == 0 && newest != sync->newest && fsync(dirfd(directory)) < 0)
        status = -errno;
    if (status == 0 && numbers.size > 0) {
        sync->newest = newest;
        sync->listed_ms = began_ms;
    }
    buf_free(&numbers);
    closedir(directory);
    return status;
}

/* Returns true if the directory's ctime shows no change since its logs were listed. Two changes in
 * one clock tick have the same ctime, so the listing must have begun after that tick. */
static bool listing_is_current(struct log_sync *sync, const struct stat *directory)
{
    const struct stat *known = &sync->directory;
    if (directory->st_ino != known->st_ino || directory->st_ctim.tv_sec != known->st_ctim.tv_sec ||
        directory->st_ctim.tv_nsec != known->st_ctim.tv_nsec) {
        sync->directory = *directory;
        sync->seen_ms = monotonic_ms();
    }
    uint64_t tick_ms = known->st_ctim.tv_nsec != 0 ? CLOCK_TICK_MS : COARSE_TICK_MS;
    return sync->listed_ms > sync->seen_ms + tick_ms &&
           monotonic_ms() - sync->listed_ms < LISTING_VALID_MS;
}

int log_sync_run(struct log_sync *sync, const char *database)
{
    struct stat directory;
    pthread_mutex_lock(&sync->mutex);
    int status = stat(database, &directory) < 0 ? -errno : 0;
    if (status == 0 && listing_is_current(sync, &directory)) {
        status = sync_newest(sync, database, sync->newest);
    } else if (status == 0) {
        sync->listed_ms = 0;
        status = list_and_sync(sync, database);
    }
    pthread_mutex_unlock(&sync->mutex);
    return status;
}
