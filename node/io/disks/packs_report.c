/* packs_report: builds the report on the state, space and errors of a node's disks. */
#include <stdio.h>

#include "io/disks/packs.h"

bool disk_is_reported(const struct disk *disk)
{
    bool active = disk->packs->state == PACKS_ACTIVE;
    if (disk->bodies > 0 || (disk->drain.is_implied && disk_state(disk) == DISK_DRAINING))
        return true;
    if (disk->number == DATA_DISK)
        return disk_is_configured(disk) || !active || disk->drain.state != DRAIN_OFF;
    return disk_is_configured(disk) && (active || disk->number != 0);
}

static enum disk_role role_of(const struct disk *disk)
{
    if (disk->number != DATA_DISK)
        return ROLE_CHUNKS;
    return disk_is_reported(disk) && disk_state(disk) != DISK_DRAINED ? ROLE_BOTH : ROLE_METADATA;
}

/* The problem of a draining disk means that the drain has stalled, which write errors do not. */
void disk_report_explain(struct disk_report *disk)
{
    int error = disk->measure_error != 0 ? disk->measure_error : disk->write_error;
    if (error != 0 && disk->problem[0] == '\0' && disk->state != DISK_DRAINING)
        snprintf(disk->problem, sizeof disk->problem, "%s: %s",
                 disk->measure_error != 0 ? "it cannot be measured" : "writes or fsyncs fail",
                 error == -ETIMEDOUT ? "the device does not answer" : strerror(-error));
}

static void report_disk(struct disk *disk, struct disk_report *ret)
{
    const struct scrub *scrub = &disk->scrub;
    *ret = (struct disk_report){.state = disk_state(disk),
                                .role = role_of(disk),
                                .write_error = disk_is_online(disk) ? disk->write_health.error : 0,
                                .write_errors = disk->write_health.errors,
                                .bodies = disk->bodies,
                                .body_bytes = disk->bytes,
                                .corrupt = disk->corrupt,
                                .is_unconfigured =
                                    disk->option == OPTION_NONE || disk->option == OPTION_REPLACED,
                                .scrubbed_s = scrub->ended_s};
    snprintf(ret->path, sizeof ret->path, "%s", disk->path[0] != '\0' ? disk->path : "(unknown)");
    if (ret->state == DISK_DRAINING)
        drain_problem(disk, ret->problem, sizeof ret->problem);
    else if (ret->state != DISK_DRAINED)
        memcpy(ret->problem, disk->problem, sizeof ret->problem);
    if (disk_is_online(disk) && disk->pack_count > 0) /* the next patrol may be a second away */
        pack_compare_cached(disk->table[disk->pack_count - 1]);
    revalidation_report(disk, ret);
    if (disk->number == DATA_DISK && disk_is_online(disk)) /* it is not probed */
        disk_measure(disk->dir->fd, &disk->space);
    if (ret->state != DISK_ABSENT && ret->state != DISK_FAILED) {
        ret->size = disk_space_usable(disk).size;
        ret->free = disk_space_usable(disk).free;
    }
    if (ret->size != 0 || disk->number == DATA_DISK)
        ret->file_system = disk->device;
    disk_report_explain(ret);
    if (scrub->end_pack != 0 && disk->bytes > 0)
        ret->scrub_permille = (unsigned)min_u64(999, scrub->done_bytes * 1000 / disk->bytes);
}

void packs_report(struct bodies *bodies, struct body_report *ret)
{
    struct packs *packs = container_of(bodies, struct packs, bodies);
    ret->missing = packs->missing;
    ret->scrubbed = packs->scrubbed;
    ret->adopted = packs->adopted;
    ret->scrub_asked = packs_search_runs(packs);
    rollback_report(packs, ret);
    for (size_t i = 0; i < packs->disk_count; i++) {
        struct disk *disk = packs->disks[i];
        if (!disk_is_online(disk) && disk_state(disk) != DISK_DRAINING)
            ret->missing += disk->bodies - min_u64(disk->bodies, disk->bad);
        ret->corrupt += disk->corrupt;
        ret->scrub_asked = ret->scrub_asked || (disk->scrub.asked && disk_is_online(disk));
        if (disk_is_reported(disk))
            report_disk(disk, &ret->disks[ret->disk_count++]);
    }
    for (size_t i = 0; i < packs->disk_count; i++) {
        struct disk *disk = packs->disks[i];
        if (!disk_is_reported(disk) && (disk->number == DATA_DISK || disk_is_configured(disk)))
            report_disk(disk, &ret->disks[ret->disk_count + ret->idle_count++]);
    }
    for (size_t i = 0; i < ret->disk_count; i++)
        ret->unverified += ret->disks[i].unverified;
}
