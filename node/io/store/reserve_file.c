/* reserve_file: see reserve_file.h. The blocks lie beyond the end of the file, so a copy or an
 * archive of the data directory does not grow by them. */
#include "io/store/reserve_file.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/base.h"
#include "base/clock.h"

enum {
    /* The file's size for an empty database, and the step by which it grows. */
    STEP_BYTES = 16 << 20,
    LEFT_BYTES = 64 << 10, /* space that stays free for the node's small files */
    GROWTH_FREE_MIN = 2 * LEFT_BYTES,
    RETRY_MS = 10000,
};

static int open_file(const struct reserve_file *reserve, int flags)
{
    return open(reserve->path, O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC | flags, 0600);
}

/* Only a truncation frees blocks beyond the end of a file, so shrinking allocates the rest anew. */
static void set_size(struct reserve_file *reserve, uint64_t bytes)
{
    struct stat st;
    int fd =
        open_file(reserve, O_CREAT | (bytes < atomic_load(&reserve->held_bytes) ? O_TRUNC : 0));
    if (fd >= 0 && (bytes == 0 || fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, (off_t)bytes) == 0)) {
        atomic_store(&reserve->held_bytes, bytes);
    } else {
        if (errno == EOPNOTSUPP || errno == ENOSYS) {
            atomic_store(&reserve->is_unsupported, true);
            atomic_store(&reserve->wanted_bytes, 0);
        }
        atomic_store(&reserve->retry_at_ms, monotonic_ms() + RETRY_MS);
        if (fd >= 0 && fstat(fd, &st) == 0) /* a failed call may keep a part of its blocks */
            atomic_store(&reserve->held_bytes, min_u64((uint64_t)st.st_blocks * 512, bytes));
    }
    if (fd >= 0)
        close(fd);
}

void reserve_file_open(struct reserve_file *reserve, const char *directory)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/db.reserve", directory);
    *reserve = (struct reserve_file){.directory = base_string(slice_str(directory)),
                                     .path = base_string(slice_str(path))};
    pthread_mutex_init(&reserve->mutex, NULL);
    int fd = open_file(reserve, O_TRUNC);
    if (fd >= 0)
        close(fd);
}

void reserve_file_close(struct reserve_file *reserve)
{
    pthread_mutex_destroy(&reserve->mutex);
    free(reserve->directory);
    free(reserve->path);
}

bool reserve_file_plan(struct reserve_file *reserve, uint64_t table_bytes, uint64_t workspace_bytes)
{
    /* Half of the workspace holds the largest single compaction (rocks_options.c). */
    uint64_t wanted = min_u64((table_bytes / STEP_BYTES + 1) * STEP_BYTES, workspace_bytes / 2);
    uint64_t held = atomic_load(&reserve->held_bytes);
    if (atomic_load(&reserve->is_unsupported))
        return false;
    atomic_store(&reserve->wanted_bytes, wanted);
    return held < wanted || held > wanted + STEP_BYTES;
}

uint64_t reserve_file_free_beside(const struct reserve_file *reserve)
{
    struct statvfs disk;
    return statvfs(reserve->directory, &disk) == 0 ? (uint64_t)disk.f_bavail * disk.f_frsize : 0;
}

static bool is_due(const struct reserve_file *reserve)
{
    return atomic_load(&reserve->held_bytes) < atomic_load(&reserve->wanted_bytes) &&
           monotonic_ms() >= atomic_load(&reserve->retry_at_ms);
}

bool reserve_file_can_grow(const struct reserve_file *reserve)
{
    return is_due(reserve) && reserve_file_free_beside(reserve) >= GROWTH_FREE_MIN;
}

void reserve_file_fill(struct reserve_file *reserve, bool is_compacting)
{
    pthread_mutex_lock(&reserve->mutex);
    uint64_t wanted = atomic_load(&reserve->wanted_bytes);
    uint64_t held = atomic_load(&reserve->held_bytes);
    uint64_t free_bytes = reserve_file_free_beside(reserve);
    if (held > wanted + STEP_BYTES) {
        set_size(reserve, wanted);
    } else if (reserve->borrowers == 0 && is_due(reserve) && free_bytes >= GROWTH_FREE_MIN) {
        bool is_short = held + free_bytes < 2 * wanted;
        uint64_t bytes = min_u64(wanted, held + free_bytes - LEFT_BYTES);
        if (is_compacting && is_short)
            bytes /= 2;
        if (bytes > held)
            set_size(reserve, bytes);
    }
    pthread_mutex_unlock(&reserve->mutex);
}

void reserve_file_borrow(struct reserve_file *reserve, enum reserve_loan loan)
{
    pthread_mutex_lock(&reserve->mutex);
    uint64_t kept = loan == LOAN_ALL ? 0 : atomic_load(&reserve->held_bytes) / 2;
    reserve->borrowers++;
    if (kept < atomic_load(&reserve->held_bytes))
        set_size(reserve, kept);
    pthread_mutex_unlock(&reserve->mutex);
}

void reserve_file_end_loan(struct reserve_file *reserve)
{
    pthread_mutex_lock(&reserve->mutex);
    assert(reserve->borrowers > 0);
    reserve->borrowers--;
    pthread_mutex_unlock(&reserve->mutex);
}
