/* packs_report: the state and the free space of a node's disks, as last measured. */
#include <stdio.h>

#include "io/disks/packs.h"

bool disk_is_reported(const struct disk *disk)
{
    bool active = disk->packs->state == PACKS_ACTIVE;
    if (disk->bodies > 0)
        return true;
    if (disk->number == DATA_DISK)
        return disk->configured || !active || disk->drain.state != DRAIN_OFF;
    return disk->configured && (active || disk->number != 0);
}

static void disk_size(const struct disk *disk, uint64_t *ret_size, uint64_t *ret_free)
{
    *ret_free = disk->space.available - min_u64(disk->space.available, disk_reserve(disk));
    *ret_size = disk->space.used + *ret_free;
}

static void report_disk(struct disk *disk, struct disk_report *ret)
{
    const struct scrub *scrub = &disk->scrub;
    *ret = (struct disk_report){.state = disk_state(disk),
                                .bodies = disk->bodies,
                                .body_bytes = disk->bytes,
                                .corrupt = disk->corrupt,
                                .scrubbed_s = scrub->ended_s};
    snprintf(ret->path, sizeof ret->path, "%s", disk->path[0] != '\0' ? disk->path : "(unknown)");
    if (ret->state == DISK_DRAINING)
        drain_problem(disk, ret->problem, sizeof ret->problem);
    else if (ret->state != DISK_DRAINED)
        memcpy(ret->problem, disk->problem, sizeof ret->problem);
    if (disk->dir != NULL && disk->pack_count > 0) /* the next patrol may be a second away */
        pack_compare_cached(disk->table[disk->pack_count - 1]);
    audit_report(disk, ret);
    if (disk->number == DATA_DISK && disk->dir != NULL) /* it is not probed */
        disk_measure(disk->dir->fd, &disk->space);
    if (ret->state != DISK_ABSENT && ret->state != DISK_FAILED)
        disk_size(disk, &ret->size, &ret->free);
    if (scrub->end_pack != 0 && disk->bytes > 0)
        ret->scrub_permille = (unsigned)min_u64(999, scrub->done_bytes * 1000 / disk->bytes);
}

void packs_report(struct bodies *bodies, struct body_report *ret)
{
    struct packs *packs = container_of(bodies, struct packs, bodies);
    ret->missing = packs->missing;
    ret->scrubbed = packs->scrubbed;
    for (size_t i = 0; i < packs->disk_count; i++) {
        struct disk *disk = packs->disks[i];
        if (disk->dir == NULL)
            ret->missing += disk->bodies - min_u64(disk->bodies, disk->bad);
        ret->corrupt += disk->corrupt;
        ret->scrub_asked = ret->scrub_asked || disk->scrub.asked;
        if (disk_is_reported(disk))
            report_disk(disk, &ret->disks[ret->disk_count++]);
    }
    for (size_t i = 0; i < ret->disk_count; i++)
        ret->unverified += ret->disks[i].unverified;
}

static bool adds_space(const struct disk *disk)
{
    return disk->configured && disk_state(disk) == DISK_OK;
}

static bool shares_file_system(const struct packs *packs, size_t slot)
{
    for (size_t i = 0; i < slot; i++)
        if (adds_space(packs->disks[i]) && packs->disks[i]->device == packs->disks[slot]->device)
            return true;
    return false;
}

void packs_space(struct bodies *bodies, uint64_t *size, uint64_t *free)
{
    const struct packs *packs = container_of(bodies, struct packs, bodies);
    uint64_t all_size = 0, all_free = 0;
    if (packs->state != PACKS_ACTIVE)
        return;
    for (size_t i = 0; i < packs->disk_count; i++) {
        const struct disk *disk = packs->disks[i];
        uint64_t one_size = *size, one_free = *free;
        if (!adds_space(disk) || shares_file_system(packs, i))
            continue;
        if (disk->device != packs->disks[0]->device)
            disk_size(disk, &one_size, &one_free);
        all_size += one_size;
        all_free += one_free;
    }
    if (all_size == 0) /* no disk works; that is reported as such, and not as a full disk */
        return;
    /* The node is as full as its metadata disk, once that is nearly full. */
    if (*free < *size / 10 && all_size != *size)
        all_free = min_u64(all_free, (uint64_t)((double)all_size * (double)*free / (double)*size));
    *size = all_size;
    *free = all_free;
}
