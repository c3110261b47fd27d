/* packs_rollback_counter: lets a disk show that the index is older than the disk's contents.
 *
 * The index has a serial number for each disk, which grows in every commit that adds or frees a
 * body there. Once the commit is durable, the number is copied to the disk's file SERIAL. A crash
 * can therefore leave the file behind the index, but never ahead of it. A file that is ahead proves
 * that the data directory was rolled back; see packs_rollback.c.
 *
 * The file is written after each sync of the store, and fsynced at most every SERIAL_SYNC_MS. Where
 * no other member vouches for the index, the file is the only evidence. It is then fsynced before
 * a body is acknowledged as durable; see serial_await(). */
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "io/disks/disk_check.h"
#include "base/byte_order.h"
#include "base/clock.h"
#include "io/disks/packs.h"
#include "io/store/stores.h"

enum {
    SERIAL_SYNC_MS = 1000,
    SERIAL_STUCK_MS = 5000, /* no commit waits for a disk that takes longer to write the file */
    SERIAL_KEY_SIZE = 5,
    EMPTY_SERIAL = 1, /* serial of a disk that has had no body; every index has reached it */
    /* The first increment of the serial in each process. Another copy of the data directory may
     * have counted a little beyond the file, and must still find the file ahead after this process
     * has added a body. */
    FIRST_STEP = 1 << 24
};

struct serial_job {
    struct job job;
    struct disk *disk;
    struct shared_fd *dir;
    uint64_t serial;
    uint64_t generation; /* number of the store sync that has made `serial` durable */
    uint8_t bytes[DISK_SERIAL_SIZE];
    bool syncs, is_new;
    int status;
};

/* ---- in the index ---- */

static struct slice serial_key(uint8_t out[SERIAL_KEY_SIZE], uint32_t number)
{
    out[0] = ROW_SERIAL;
    store_be(out + 1, number, 4);
    return slice_of(out, SERIAL_KEY_SIZE);
}

void serial_row(struct batch *rows, const struct disk *disk, uint64_t serial)
{
    uint8_t key[SERIAL_KEY_SIZE], value[8];
    store_be(value, serial, sizeof value);
    batch_put(rows, ROCKSDB_BODY_INDEX, serial_key(key, disk->number),
              slice_of(value, sizeof value));
}

uint64_t serial_next(const struct disk *disk)
{
    return disk->serial.committed + (disk->serial.has_grown ? 1 : FIRST_STEP);
}

void serial_committed(struct disk *disk)
{
    disk->serial.committed = serial_next(disk);
    disk->serial.has_grown = true;
}

uint64_t serial_stored(struct packs *packs, uint32_t number)
{
    uint8_t key[SERIAL_KEY_SIZE];
    struct blob *value = NULL;
    int status = index_read(packs->host.store, ROCKSDB_BODY_INDEX, serial_key(key, number), &value);
    uint64_t serial = status == 0 && value->size >= 8 ? load_be(value->data, 8) : EMPTY_SERIAL;
    blob_unref(&value);
    return serial;
}

void serial_compare(struct disk *disk, uint64_t on_disk, bool has_packs)
{
    struct disk_serial *serial = &disk->serial;
    uint64_t in_index = max_u64(serial->committed, serial_stored(disk->packs, disk->number));
    *serial = (struct disk_serial){
        .committed = max_u64(in_index, on_disk), .written = on_disk, .synced = on_disk};
    if (on_disk > in_index) {
        packs_log(disk->packs, 1,
                  "disk %s is newer than the database: the data directory is an older copy, or was "
                  "repaired. The node keeps the chunks that it does not know",
                  disk->path);
        rollback_suspect(disk->packs, ROLLBACK_PROVEN);
    } else if (on_disk == 0 && has_packs) {
        serial_committed(disk);
        rollback_suspect(disk->packs, ROLLBACK_POSSIBLE);
    } else if (on_disk == 0) {
        serial->syncing = serial->durable = EMPTY_SERIAL; /* written before the first crash */
    }
}

/* ---- commits that wait for the file ---- */

/* Makes the current sync wait for an fsync of the disk's file SERIAL, unless other members can
 * detect a rollback. The file in the data directory is exempt: it is rolled back with the index. */
void serial_await(struct disk *disk)
{
    struct disk_serial *serial = &disk->serial;
    const struct packs *packs = disk->packs;
    bool has_peers = packs->standing != INDEX_ALONE && packs->standing != INDEX_UNCONFIRMED;
    if (has_peers || disk->number == DATA_DISK || serial->committed <= serial->synced)
        return;
    if (serial->first_awaited == 0)
        serial->first_awaited = packs->generation;
    serial->last_awaited = packs->generation;
}

/* Lets the store's syncs up to `generation` stop waiting for the file SERIAL. */
static void serial_release(struct disk_serial *serial, uint64_t generation)
{
    if (serial->last_awaited <= generation)
        serial->first_awaited = serial->last_awaited = 0;
    else
        serial->first_awaited = max_u64(serial->first_awaited, generation + 1);
}

static bool is_awaited(const struct disk_serial *serial, uint64_t generation)
{
    return serial->first_awaited != 0 && serial->first_awaited <= generation;
}

bool packs_serials_lag(struct bodies *bodies, uint64_t generation)
{
    const struct packs *packs = container_of(bodies, struct packs, bodies);
    for (size_t i = 0; i < packs->disk_count; i++) {
        const struct disk *disk = packs->disks[i];
        if (is_awaited(&disk->serial, generation) && disk_runs(disk, WORK_SERIAL) &&
            disk_is_online(disk) && lane_stuck_ms(disk->lanes[LANE_SERIAL]) < SERIAL_STUCK_MS)
            return true;
    }
    return false;
}

/* ---- on the disk ---- */

static void serial_run(struct job *job)
{
    struct serial_job *write = container_of(job, struct serial_job, job);
    int fd = openat(write->dir->fd, SERIAL_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) {
        write->status = -errno;
        return;
    }
    errno = ENOSPC; /* of a short write */
    if (pwrite(fd, write->bytes, sizeof write->bytes, 0) != (ssize_t)sizeof write->bytes ||
        (write->syncs && fdatasync(fd) < 0) || (write->is_new && fsync(write->dir->fd) < 0))
        write->status = -errno;
    close(fd);
}

static void serial_on_done(struct job *job)
{
    struct serial_job *write = container_of(job, struct serial_job, job);
    struct disk *disk = write->disk;
    disk_work_end(disk, WORK_SERIAL);
    bool counts = !job->cancelled && write->dir == disk->dir;
    if (counts && write->status < 0) {
        disk->serial.retry_ms = monotonic_ms() + SERIAL_SYNC_MS;
        disk_suspect(disk);
    } else if (counts) {
        disk->serial.written = write->serial;
        disk->serial.synced = write->syncs ? write->serial : disk->serial.synced;
        if (write->syncs)
            serial_release(&disk->serial, write->generation);
    }
    shared_fd_unref(disk, &write->dir);
    free(write);
    serial_advance(disk);
}

void serial_advance(struct disk *disk)
{
    struct disk_serial *serial = &disk->serial;
    uint64_t now_ms = monotonic_ms();
    if (disk->packs->state != PACKS_ACTIVE || !disk_is_online(disk) ||
        disk_runs(disk, WORK_SERIAL) || now_ms < serial->retry_ms)
        return;
    if (!disk_is_configured(disk) && disk->pack_count == 0) /* a data directory without bodies */
        return;
    if (serial->durable <= serial->synced)
        serial_release(serial, disk->packs->durable);
    bool syncs = now_ms >= serial->next_sync_ms || serial->synced == 0 ||
                 is_awaited(serial, disk->packs->durable);
    if (serial->durable <= (syncs ? serial->synced : serial->written))
        return;
    struct serial_job *write = base_alloc(sizeof *write);
    *write = (struct serial_job){.job = {.run = serial_run, .done = serial_on_done},
                                 .disk = disk,
                                 .dir = shared_fd_ref(disk->dir),
                                 .serial = serial->durable,
                                 .generation = disk->packs->durable,
                                 .syncs = syncs,
                                 .is_new = serial->synced == 0};
    disk_serial_encode(write->bytes, write->serial, disk->packs->label.owner, disk->number);
    if (syncs)
        serial->next_sync_ms = now_ms + SERIAL_SYNC_MS;
    disk_work_begin(disk, WORK_SERIAL);
    lane_submit(disk->lanes[LANE_SERIAL], &write->job, JOB_CLIENT);
}
