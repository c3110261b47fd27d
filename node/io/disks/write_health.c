/* write_health: see write_health.h. */
#include "io/disks/write_health.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/prng.h"
#include "io/disks/pack_file.h"
#include "io/disks/disk_io_threads.h"

#define TRIAL_FILE ".toystore-trial"

enum { TRIAL_SIZE = 1 << 20, TRIAL_SPACE_MIN = 4 * TRIAL_SIZE };

bool write_health_note_error(struct write_health *health, int status)
{
    bool is_new = health->error == 0;
    assert(status < 0);
    *health = (struct write_health){status, health->errors + 1, monotonic_ms()};
    return is_new;
}

bool write_health_note_trial(struct write_health *health, int status, uint64_t tick_ms)
{
    if (health->error == 0)
        return false;
    if (status < 0)
        *health = (struct write_health){status, health->errors, monotonic_ms()};
    else if (monotonic_ms() - health->error_ms >= RECOVERY_TICKS * tick_ms)
        health->error = 0;
    return health->error == 0;
}

/* The data is random, because a device that compresses or deduplicates would not store zeros. */
static int write_and_sync(int fd)
{
    struct prng prng;
    uint8_t *data = base_alloc(TRIAL_SIZE);
    int status = 0;
    prng_seed(&prng, monotonic_ms());
    prng_bytes(&prng, data, TRIAL_SIZE);
    for (size_t done = 0; done < TRIAL_SIZE && status == 0;) {
        ssize_t written = write(fd, data + done, TRIAL_SIZE - done);
        if (written > 0)
            done += (size_t)written;
        else if (written == 0 || errno != EINTR)
            status = written == 0 ? -EIO : -errno;
    }
    free(data);
    return status == 0 && fdatasync(fd) < 0 ? -errno : status;
}

static int try_directory(int dir)
{
    struct disk_space space;
    int status = disk_measure(dir, &space);
    if (status < 0 || space.available < TRIAL_SPACE_MIN)
        return status;
    int fd = openat(dir, TRIAL_FILE, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0)
        return -errno;
    unlinkat(dir, TRIAL_FILE, 0); /* first, so that a crash leaves nothing */
    status = write_and_sync(fd);
    close(fd);
    return status;
}

int write_trial(int dir, const char *path)
{
    int fd = openat(dir, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return -errno;
    int status = try_directory(fd);
    close(fd);
    return status;
}
