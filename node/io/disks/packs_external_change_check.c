/* packs_external_change_check: notices pack files that have changed behind the node's back, as when
 * a disk returns with older contents, and reads them back.
 *
 * The node records a pack's stamp after each of its own writes and punches, and stores it in the
 * pack's row. A patrol compares the stamps of all packs when the disk comes online, and of some at
 * every tick. A pack with another stamp is in doubt:
 *
 *   REVALIDATION_WAITING   until it is due, stable and has no staged bodies
 *   REVALIDATION_STAMPING  the file is fsynced, and its stamp is adopted
 *   REVALIDATION_READING   its bodies are read; those that are not there are listed as missing
 *
 * A change during the reading sends it back to REVALIDATION_WAITING. A stamp is stored only for a
 * pack that is not in doubt, so a restart repeats an unfinished revalidation. */
#include <stdlib.h>

#include "io/disks/packs.h"

#include "base/clock.h"

enum {
    PATROL_PACKS = 256,
    /* After an upgrade, this much of the newest packs is read back; the others are only checked for
     * holes. */
    FULL_BYTES = 1 << 30,
    /* Delay before reading back a pack that another program may still be writing. */
    EDIT_PATIENCE_MS = 60000,
};

struct patrol {
    struct job job;
    struct disk *disk;
    struct shared_fd *dir;
    /* True if the job fsyncs one pack, whose inode, size and ctime are then recorded as
     * expected. */
    bool adopts;
    int status;
    size_t count;
    struct {
        struct pack_name name;
        struct pack_watch watch;
    } packs[];
};

/* ---- doubts ---- */

void pack_doubt(struct pack *pack, enum pack_doubt doubt)
{
    struct disk *disk = pack->disk;
    if (pack->doubt == DOUBT_UNSTAMPED && pack->revalidation.state == REVALIDATION_READING &&
        doubt < DOUBT_UNKNOWN)
        doubt = DOUBT_UNKNOWN; /* skimming would not find an edit */
    bool is_news = doubt > pack->doubt;
    if (pack->revalidation.state == REVALIDATION_READING)
        pack->revalidation.state = REVALIDATION_WAITING;
    if (pack->doubt == DOUBT_NONE)
        pack->revalidation.since_ms = monotonic_ms();
    if (!is_news)
        return;
    pack->doubt = doubt;
    list_remove(&pack->doubted);
    list_push_back(disk->doubted.next, &pack->doubted);
    if (doubt != DOUBT_REPLACED)
        return;
    if (pack->state == PACK_OPEN || pack->state == PACK_SEALED)
        pack_distrust(pack); /* its descriptor may be that of another file */
    disk->packs->host.changed(disk->packs->host.arg);
}

void pack_trust(struct pack *pack)
{
    pack->doubt = DOUBT_NONE;
    pack->revalidation.state = REVALIDATION_WAITING;
    pack->is_compared = true;
    list_remove(&pack->doubted);
}

void revalidation_restart(struct disk *disk)
{
    for (size_t i = 0; i < disk->pack_count; i++)
        disk->table[i]->is_compared = false;
    disk->patrol.below = UINT32_MAX;
    disk->patrol.hurries = true;
}

void revalidation_report(const struct disk *disk, struct disk_report *ret)
{
    ret->outdated = disk->outdated;
    if (!disk_is_online(disk) && disk_state(disk) == DISK_DRAINING) /* see dropped_on_checked() */
        ret->unverified = disk->bodies - min_u64(disk->bodies, disk->bad);
    for (size_t i = 0; i < disk->pack_count && disk_is_online(disk); i++) {
        const struct pack *pack = disk->table[i];
        uint32_t good = pack->bodies - (uint32_t)min_u64(pack->bad, pack->bodies);
        if (pack->doubt != DOUBT_NONE || !pack->is_compared)
            ret->unverified += good;
        ret->has_changed = ret->has_changed || (pack->doubt == DOUBT_REPLACED && good > 0);
    }
}

/* ---- stamps ---- */

struct pack_watch pack_watch(const struct pack *pack)
{
    return (struct pack_watch){.known = pack->stamp,
                               .changes = pack->changes,
                               .adoptions = pack->adoptions,
                               .is_alone = pack->writes == 0 && !pack->tidying};
}

struct pack_watch pack_watch_change(struct pack *pack)
{
    pack->changes++;
    return pack_watch(pack);
}

/* Whether the node has made no other change to the file while the watch's job ran. */
static bool was_alone(const struct pack *pack, const struct pack_watch *watch)
{
    return watch->is_alone && watch->changes == pack->changes;
}

bool pack_watch_matches(const struct pack_watch *watch)
{
    return watch->is_alone ? pack_stamp_equal(&watch->known, &watch->before)
                           : pack_stamp_continues(&watch->known, &watch->before);
}

void pack_compare(struct pack *pack, const struct pack_watch *watch)
{
    bool is_first = !pack->is_compared;
    if (watch->adoptions != pack->adoptions)
        return; /* the next comparison sees whatever the adopted stamp lacks */
    pack->is_compared = pack->is_compared || was_alone(pack, watch);
    if (pack->bodies + pack->tickets == 0 && pack->state == PACK_STABLE)
        return; /* it may just have been unlinked */
    if (!pack_stamp_continues(&watch->known, &watch->before))
        pack_doubt(pack, DOUBT_REPLACED);
    else if (was_alone(pack, watch) && !pack_stamp_equal(&watch->known, &watch->before))
        pack_doubt(pack, is_first && pack->doubt == DOUBT_NONE ? DOUBT_REPLACED : DOUBT_EDITED);
}

void pack_changed(struct pack *pack, const struct pack_watch *watch)
{
    struct pack_stamp after = watch->after;
    pack_compare(pack, watch);
    if (!was_alone(pack, watch)) { /* jobs on different threads end in any order */
        after.size = max_u64(after.size, pack->stamp.size);
        after.ctime_ns = max_u64(after.ctime_ns, pack->stamp.ctime_ns);
    }
    pack->stamp = after;
}

bool pack_compare_cached(struct pack *pack)
{
    struct disk *disk = pack->disk;
    struct pack_name name = pack_name_of(disk, disk->dir, pack->number);
    struct pack_watch watch = pack_watch(pack);
    if (!disk->can_read_cached || pack_stamp_cached(&name, &watch.before) < 0)
        return false;
    pack_compare(pack, &watch);
    return pack->doubt == DOUBT_NONE && pack->is_compared;
}

/* ---- the patrol ---- */

static void patrol_run(struct job *job)
{
    struct patrol *patrol = container_of(job, struct patrol, job);
    if (patrol->adopts)
        patrol->status = pack_sync_by_name(&patrol->packs[0].name);
    for (size_t i = 0; i < patrol->count; i++)
        patrol->packs[i].watch.before = pack_stamp_at(&patrol->packs[i].name);
}

static void adopt_stamp(struct pack *pack, const struct pack_watch *watch)
{
    bool is_current = was_alone(pack, watch);
    pack_compare(pack, watch);
    pack->revalidation.state = is_current ? REVALIDATION_READING : REVALIDATION_WAITING;
    pack->revalidation.next = 0;
    pack->revalidation.skims =
        pack->doubt == DOUBT_UNSTAMPED && pack->disk->revalidated_bytes >= FULL_BYTES;
    if (!is_current)
        return;
    pack->stamp = watch->before;
    pack->adoptions++;
}

static void patrol_end(struct patrol *patrol)
{
    struct disk *disk = patrol->disk;
    if (patrol->status < 0) {
        disk->paused = true;
        disk_suspect(disk);
        return;
    }
    for (size_t i = 0; i < patrol->count; i++) {
        struct pack *pack = pack_find(disk, patrol->packs[i].name.number);
        if (pack != NULL && patrol->adopts)
            adopt_stamp(pack, &patrol->packs[i].watch);
        else if (pack != NULL)
            pack_compare(pack, &patrol->packs[i].watch);
    }
}

static void patrol_on_done(struct job *job)
{
    struct patrol *patrol = container_of(job, struct patrol, job);
    struct disk *disk = patrol->disk;
    disk_work_end(disk, patrol->adopts ? WORK_REVALIDATION : WORK_PATROL);
    if (!job->cancelled && patrol->dir == disk->dir && disk->packs->state != PACKS_CLOSED)
        patrol_end(patrol);
    shared_fd_unref(disk, &patrol->dir);
    free(patrol);
    disk_advance(disk);
    stages_dispatch(disk->packs);
}

static struct patrol *patrol_new(struct disk *disk, size_t count_max)
{
    struct patrol *patrol = base_alloc(sizeof *patrol + count_max * sizeof *patrol->packs);
    patrol->job = (struct job){.run = patrol_run, .done = patrol_on_done};
    patrol->disk = disk;
    patrol->dir = shared_fd_ref(disk->dir);
    return patrol;
}

static void patrol_add(struct patrol *patrol, const struct pack *pack)
{
    patrol->packs[patrol->count].name = pack_name_of(pack->disk, patrol->dir, pack->number);
    patrol->packs[patrol->count++].watch = pack_watch(pack);
}

/* The newest pack is in every patrol, since an older copy of the disk differs there. */
void revalidation_patrol(struct disk *disk)
{
    if (!disk_is_online(disk) || disk_runs(disk, WORK_PATROL) || disk->pack_count == 0)
        return;
    struct patrol *patrol = patrol_new(disk, PATROL_PACKS);
    size_t at = min_size(pack_position(disk, disk->patrol.below), disk->pack_count - 1);
    patrol_add(patrol, disk->table[disk->pack_count - 1]);
    while (at > 0 && patrol->count < PATROL_PACKS)
        patrol_add(patrol, disk->table[--at]);
    disk->patrol.below = at > 0 ? disk->table[at]->number : UINT32_MAX;
    disk->patrol.hurries = disk->patrol.hurries && at > 0;
    disk_work_begin(disk, WORK_PATROL);
    lane_submit(disk->lanes[LANE_READ], &patrol->job, JOB_BACKGROUND);
}

/* ---- reading back ---- */

/* Bodies that the index does not know are left to the scrub: it may be the index that is older. */
static void revalidation_end(struct pack *pack)
{
    struct packs *packs = pack->disk->packs;
    if (pack->doubt == DOUBT_REPLACED)
        packs->host.changed(packs->host.arg);
    pack_trust(pack);
    pack_save(pack);
}

static void revalidation_on_read(struct pack *pack, const struct inspection_result *result)
{
    struct disk *disk = pack->disk;
    disk_work_end(disk, WORK_REVALIDATION);
    disk->paused = disk->paused || result->status < 0;
    if (result->status == 0 && pack->revalidation.state == REVALIDATION_READING) {
        pack->revalidation.next = result->next;
        disk->revalidated_bytes += result->bytes;
        if (result->next == PACK_SIZE_MAX)
            revalidation_end(pack);
    }
    disk_advance(disk);
}

static bool revalidation_is_due(const struct pack *pack)
{
    return pack->doubt != DOUBT_EDITED || pack->revalidation.state != REVALIDATION_WAITING ||
           pack->disk->scrub.asked ||
           monotonic_ms() - pack->revalidation.since_ms >= EDIT_PATIENCE_MS;
}

static void revalidation_step(struct pack *pack)
{
    struct disk *disk = pack->disk;
    if (pack->revalidation.state == REVALIDATION_READING) {
        int status =
            pack->revalidation.skims
                ? skim_begin(pack, pack->revalidation.next, revalidation_on_read)
                : inspect_begin(pack, pack->revalidation.next, false, 0, revalidation_on_read);
        if (status == 0)
            disk_work_begin(disk, WORK_REVALIDATION);
        else
            disk->paused = true;
        return;
    }
    struct patrol *patrol = patrol_new(disk, 1);
    patrol->adopts = true;
    disk_work_begin(disk, WORK_REVALIDATION);
    patrol_add(patrol, pack);
    pack->revalidation.state = REVALIDATION_STAMPING;
    lane_submit(disk->lanes[LANE_SYNC], &patrol->job, JOB_BACKGROUND);
}

void revalidation_advance(struct disk *disk)
{
    if (disk->patrol.hurries)
        revalidation_patrol(disk);
    if (!disk_is_online(disk) || disk->paused || disk_runs(disk, WORK_REVALIDATION))
        return;
    LIST_ITEMS (struct pack, pack, &disk->doubted, doubted) {
        if (!revalidation_is_due(pack))
            continue;
        pack_seal(pack);
        if (pack->state == PACK_STABLE && pack->tickets + pack->writes == 0 && !pack->tidying) {
            revalidation_step(pack);
            return;
        }
    }
}
