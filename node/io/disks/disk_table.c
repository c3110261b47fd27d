/* disk_table: the disks and packs in memory, and the descriptors that their jobs share. */
#include <stdlib.h>
#include <unistd.h>

#include "io/disks/packs.h"

#include "base/clock.h"

enum { READ_THREADS = 4, DISK_RESERVE_MAX = 64 << 20 };

struct disk *disk_add(struct packs *packs, uint32_t number, const char *path)
{
    if (packs->disk_count == DISKS_MAX)
        return NULL;
    struct disk *disk = base_alloc(sizeof *disk);
    disk->packs = packs;
    disk->slot = (unsigned)packs->disk_count;
    disk->number = number;
    disk->path = base_string(slice_str(path));
    disk->next_pack = 1;
    disk->absent_since_ms = monotonic_ms();
    for (size_t i = 0; i < DISK_LANES; i++)
        disk->lanes[i] = lane_new_bulk(packs->host.workers, i == LANE_READ ? READ_THREADS : 1);
    list_init(&disk->reads);
    list_init(&disk->writes);
    list_init(&disk->unstable);
    list_init(&disk->untidy);
    list_init(&disk->kept);
    list_init(&disk->doubted);
    packs->disks[packs->disk_count++] = disk;
    return disk;
}

struct disk *disk_by_number(struct packs *packs, uint32_t number)
{
    for (size_t i = 0; i < packs->disk_count && number != 0; i++)
        if (packs->disks[i]->number == number)
            return packs->disks[i];
    return NULL;
}

void disk_destroy(struct disk *disk)
{
    while (disk->pack_count > 0)
        pack_destroy(disk->table[disk->pack_count - 1]);
    attempt_release(&disk->tidy_reads);
    shared_fd_unref(disk, &disk->dir);
    free(disk->table);
    free(disk->path);
    free(disk);
}

enum disk_state disk_state(const struct disk *disk)
{
    bool draining = disk->drain.state != DRAIN_OFF;
    if (disk->drain.state == DRAIN_DONE)
        return DISK_DRAINED;
    if (disk_is_online(disk) || (disk->number == 0 && disk->problem[0] == '\0'))
        return draining ? DISK_DRAINING : DISK_OK;
    if (disk->drain.is_implied && disk->health == HEALTH_READ_ONLY)
        return DISK_DRAINING;
    if (draining || (!disk_is_configured(disk) && disk->number != DATA_DISK))
        return DISK_FAILED;
    uint64_t patience_ms = (uint64_t)GIVE_UP_PROBES * disk->packs->probe_interval_ms;
    return monotonic_ms() - disk->absent_since_ms < patience_ms ? DISK_ABSENT : DISK_FAILED;
}

bool disk_is_dropped(const struct disk *disk)
{
    return !disk_is_configured(disk) && disk->number != DATA_DISK && disk->bodies > 0;
}

bool disk_takes_bodies(const struct disk *disk)
{
    return disk_is_online(disk) && disk_is_configured(disk) && disk->drain.state == DRAIN_OFF;
}

void disk_work_begin(struct disk *disk, enum disk_work work)
{
    assert(!disk_runs(disk, work));
    assert(work == WORK_PROBE || disk_is_online(disk));
    disk->work |= 1U << work;
}

void disk_work_end(struct disk *disk, enum disk_work work)
{
    assert(disk_runs(disk, work));
    disk->work &= ~(1U << work);
}

/* Returns the bytes to keep free on the disk: the node's reserve on the file system of the data
 * directory, and elsewhere 1/64 of the size, up to DISK_RESERVE_MAX. A file system needs some free
 * blocks to punch a hole. */
uint64_t disk_reserve(const struct disk *disk)
{
    if (disk->device == disk->packs->disks[0]->device)
        return disk->packs->reserve;
    return min_u64(DISK_RESERVE_MAX, (disk->space.used + disk->space.available) / 64);
}

/* ---- packs ---- */

size_t pack_position(const struct disk *disk, uint32_t number)
{
    size_t low = 0, high = disk->pack_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (disk->table[middle]->number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct pack *pack_find(struct disk *disk, uint32_t number)
{
    size_t at = pack_position(disk, number);
    return at < disk->pack_count && disk->table[at]->number == number ? disk->table[at] : NULL;
}

struct pack *pack_insert(struct disk *disk, uint32_t number, enum pack_state state)
{
    struct pack *pack = base_alloc(sizeof *pack);
    size_t at = pack_position(disk, number);
    pack->disk = disk;
    pack->number = number;
    list_init(&pack->waiting);
    ARRAY_RESERVE(disk->table, disk->pack_count, disk->pack_capacity, 16);
    memmove(disk->table + at + 1, disk->table + at,
            (disk->pack_count++ - at) * sizeof(struct pack *));
    disk->table[at] = pack;
    if (number >= disk->next_pack)
        disk->next_pack = number + 1;
    pack_set_state(pack, state);
    return pack;
}

struct pack *pack_ensure(struct disk *disk, uint32_t number)
{
    struct pack *pack = pack_find(disk, number);
    if (pack != NULL)
        return pack;
    pack = pack_insert(disk, number, PACK_UNVERIFIED);
    pack->has_tail = pack->must_search = true;
    pack_doubt(pack, DOUBT_UNKNOWN);
    pack_want_sweep(pack);
    return pack;
}

void pack_count(struct pack *pack, uint32_t bodies, uint32_t bad, uint64_t bytes)
{
    struct disk *disk = pack->disk;
    disk->bodies = disk->bodies - pack->bodies + bodies;
    disk->bad = disk->bad - pack->bad + bad;
    disk->bytes = disk->bytes - pack->bytes + bytes;
    pack->bodies = bodies;
    pack->bad = bad;
    pack->bytes = bytes;
}

void pack_destroy(struct pack *pack)
{
    struct disk *disk = pack->disk;
    size_t at = pack_position(disk, pack->number);
    memmove(disk->table + at, disk->table + at + 1,
            (--disk->pack_count - at) * sizeof(struct pack *));
    if (disk->open == pack)
        disk->open = NULL;
    list_remove(&pack->unstable);
    list_remove(&pack->untidy);
    list_remove(&pack->doubted);
    shared_fd_unref(disk, &pack->file);
    free(pack->freed);
    free(pack);
}

struct pack_name pack_name_of(const struct disk *disk, const struct shared_fd *dir, uint32_t pack)
{
    return (struct pack_name){dir->fd, dir->path, disk->packs->label.owner, pack,
                              disk->number == DATA_DISK};
}

/* ---- descriptors ---- */

struct shared_fd *shared_fd_new(int fd, const char *path)
{
    struct shared_fd *shared = base_alloc(sizeof *shared + strlen(path) + 1);
    shared->refs = 1;
    shared->fd = fd;
    memcpy(shared->path, path, strlen(path) + 1);
    return shared;
}

struct shared_fd *shared_fd_ref(struct shared_fd *shared)
{
    shared->refs++;
    return shared;
}

static void close_run(struct job *job)
{
    struct shared_fd *shared = container_of(job, struct shared_fd, job);
    if (shared->fd >= 0)
        close(shared->fd);
    shared->fd = -1;
}

static void close_on_done(struct job *job)
{
    close_run(job); /* if it was cancelled */
    free(container_of(job, struct shared_fd, job));
}

void shared_fd_unref(struct disk *disk, struct shared_fd **shared)
{
    struct shared_fd *last = *shared;
    *shared = NULL;
    if (last == NULL || --last->refs > 0)
        return;
    last->job = (struct job){.run = close_run, .done = close_on_done};
    if (last->fd < 0 || disk->packs->state == PACKS_CLOSED)
        close_on_done(&last->job);
    else
        lane_submit(disk->lanes[LANE_CHORE], &last->job, JOB_CLIENT);
}
