/* packs_scrub: reads all bodies of a disk in the order of their offsets, so that corruption is
 * found while other replicas are good. A pass starts every 30 days, is paced to end before the next
 * one, and goes on after a restart. It also has each pack swept, and the disk listed for unknown
 * packs.
 *
 * A pass that `toystore repair` has asked for reads without a pause. On a disk with other requests,
 * any pass reads for a quarter of the time, unless it is behind its schedule. */
#include "io/disks/packs.h"

#include "base/clock.h"

enum {
    DAY_S = 24 * 3600,
    PERIOD_S = 30 * DAY_S,
    PASS_S = 28 * DAY_S,
    BYTES_PER_S_MIN = 1 << 20,
    SAVE_MS = 60000,
    /* Most seconds of unused read rate that a delayed scrub may make up at once. */
    CREDIT_S_MAX = 10,
    CONTENDED_MS_MAX = 250, /* time per tick for which the scrub may compete with other requests */
    CATCH_UP_MAX = 4,       /* highest multiple of the normal rate, for a pass that is late */
};

static void pass_begin(struct disk *disk)
{
    struct scrub *scrub = &disk->scrub;
    scrub->pass++;
    scrub->pack = scrub->offset = 0;
    scrub->end_pack = disk->next_pack;
    scrub->done_bytes = 0;
    scrub->credit = 0;
    scrub->started_s = disk->packs->wall_s;
}

static void pass_end(struct disk *disk)
{
    struct scrub *scrub = &disk->scrub;
    scrub->end_pack = 0;
    scrub->ended_s = disk->packs->wall_s;
    if (scrub->asked)
        disk->packs->host.changed(disk->packs->host.arg);
    scrub->asked = false;
    disk->must_list = true;
    disk_save(disk);
    tidy_advance(disk);
}

void scrub_ask(struct disk *disk)
{
    if (!disk_is_online(disk) || disk->packs->state != PACKS_ACTIVE)
        return;
    pass_begin(disk);
    disk->scrub.asked = true;
    disk->must_list = true; /* an unknown pack may have the missing bodies */
    disk_save(disk);
    tidy_advance(disk);
    scrub_advance(disk);
}

/* Returns true if a new scrub pass should start: the disk has bodies, the node has run for a while,
 * and the last pass began PERIOD_S ago, or in the future, which means that the clock is or was
 * wrong. */
static bool pass_is_due(const struct disk *disk)
{
    const struct packs *packs = disk->packs;
    int64_t age_s = packs->wall_s - disk->scrub.started_s;
    return disk->bodies > 0 && (age_s >= PERIOD_S || age_s < -DAY_S) &&
           monotonic_ms() - packs->opened_ms >= (uint64_t)GIVE_UP_PROBES * packs->probe_interval_ms;
}

/* Returns the rate that ends the pass in time, also if the node was off for some days. */
static int64_t bytes_per_s(const struct disk *disk)
{
    const struct scrub *scrub = &disk->scrub;
    uint64_t normal = max_u64(BYTES_PER_S_MIN, disk->bytes / PASS_S);
    uint64_t left = disk->bytes - min_u64(disk->bytes, scrub->done_bytes);
    int64_t left_s = scrub->started_s + PASS_S - disk->packs->wall_s;
    uint64_t needed = left / (uint64_t)(left_s > 0 ? left_s : 1);
    return (int64_t)min_u64(max_u64(normal, needed), CATCH_UP_MAX * normal);
}

void scrub_on_tick(struct disk *disk, uint64_t elapsed_ms)
{
    struct scrub *scrub = &disk->scrub;
    if (!disk_is_online(disk))
        return;
    if (scrub->end_pack == 0 && pass_is_due(disk))
        pass_begin(disk);
    scrub->contended_ms = 0;
    scrub->credit += bytes_per_s(disk) * (int64_t)elapsed_ms / 1000;
    if (scrub->credit > bytes_per_s(disk) * CREDIT_S_MAX)
        scrub->credit = bytes_per_s(disk) * CREDIT_S_MAX;
}

static bool may_read(const struct disk *disk)
{
    const struct scrub *scrub = &disk->scrub;
    bool is_behind = scrub->credit >= bytes_per_s(disk) * CREDIT_S_MAX / 2;
    bool yields = scrub->contended_ms >= CONTENDED_MS_MAX;
    return is_behind || (!yields && (scrub->asked || scrub->credit > 0));
}

/* A request that the read has delayed is still in progress when the read ends. */
static void note_contention(struct disk *disk)
{
    if (lane_jobs(disk->lanes[LANE_READ]) + lane_jobs(disk->lanes[LANE_WRITE]) > 0)
        disk->scrub.contended_ms += max_u64(1, monotonic_ms() - disk->scrub.read_began_ms);
}

static void scrub_on_read(struct pack *pack, const struct inspection_result *result)
{
    struct disk *disk = pack->disk;
    struct scrub *scrub = &disk->scrub;
    disk_work_end(disk, WORK_SCRUB);
    note_contention(disk);
    if (result->status < 0) {
        disk->paused = true;
        scrub->asked = scrub->asked && result->status != -EUCLEAN;
    } else if (result->tag == scrub->pass) {
        bool pack_is_done = result->next == PACK_SIZE_MAX;
        disk->packs->scrubbed += result->bodies;
        scrub->done_bytes += result->bytes;
        if (scrub->credit > 0) /* a requested pass runs up no debt */
            scrub->credit -= (int64_t)result->bytes + PACK_BLOCK;
        scrub->pack = pack->number + pack_is_done;
        scrub->offset = pack_is_done ? 0 : result->next;
        if (pack_is_done && pack->state == PACK_STABLE)
            pack_want_sweep(pack);
        if (monotonic_ms() - scrub->saved_ms >= SAVE_MS) {
            scrub->saved_ms = monotonic_ms();
            disk_save(disk);
        }
    }
    disk_advance(disk);
}

void scrub_advance(struct disk *disk)
{
    struct scrub *scrub = &disk->scrub;
    if (!disk_is_online(disk) || disk->paused || disk_runs(disk, WORK_SCRUB) ||
        scrub->end_pack == 0)
        return;
    size_t at = pack_position(disk, scrub->pack);
    if (at == disk->pack_count || disk->table[at]->number >= scrub->end_pack) {
        pass_end(disk);
        return;
    }
    struct pack *pack = disk->table[at];
    if (!may_read(disk) || (pack->tidying && pack->bodies == 0))
        return; /* the second: it may be about to go */
    uint32_t offset = pack->number == scrub->pack ? scrub->offset : 0;
    if (inspect_begin(pack, offset, false, scrub->pass, scrub_on_read) == 0) {
        disk_work_begin(disk, WORK_SCRUB);
        scrub->read_began_ms = monotonic_ms();
    } else { /* the index is corrupt, which the node reports */
        disk->paused = true;
        scrub->asked = false;
    }
}
