/* write_health: whether a device keeps what is written to it. The kernel reports a write-back error
 * only once, so a later fsync that succeeds proves nothing. A device therefore counts as failing
 * from an error until trial writes have succeeded for a while. */
#ifndef TOYSTORE_IO_DISKS_WRITE_HEALTH_H
#define TOYSTORE_IO_DISKS_WRITE_HEALTH_H

#include "base/base.h"

/* Ticks without an error after which a failing device counts as working. */
enum { RECOVERY_TICKS = 20 };

struct write_health {
    int error;       /* the latest negative errno while the device is failing; otherwise 0 */
    uint64_t errors; /* failed writes and fsyncs since the start, without repeated trials */
    uint64_t error_ms;
};

/* Records a failed write or fsync. Returns true if the device was not failing before. */
bool write_health_note_error(struct write_health *health, int status);
/* Records the result of write_trial(). Returns true if the device has stopped failing with it. */
bool write_health_note_trial(struct write_health *health, int status, uint64_t tick_ms);

/* Writes and fsyncs as much as a chunk, in a temporary file of the directory `path`, which is
 * relative to `dir` as for openat(2). Returns 0 or a negative errno. A file system that is full
 * passes; one that refuses data although it shows free space does not. Blocks; for any thread. */
int write_trial(int dir, const char *path);

static inline bool error_is_lack_of_space(int status)
{
    return status == -ENOSPC || status == -EDQUOT;
}

#endif
