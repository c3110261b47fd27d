/* packs_sync: makes bodies durable, one fsync per disk at a time.
 *
 * An open pack is fsynced when a request or a flush waits for it, and otherwise after BODY_SYNC_MS.
 * A failed fsync is never repeated, since the second one would succeed without having written
 * anything. Instead, as after a crash, the pack is unverified until its tail has been read back. */
#include <stdlib.h>

#include "io/disks/packs.h"

#include "base/clock.h"

struct sync_job {
    struct job job;
    struct pack *pack;
    struct shared_fd *dir, *file;
    struct pack_name name;
    uint32_t upto;
    bool is_new;
    int status;
};

static void move_to_front(struct pack *pack)
{
    list_remove(&pack->unstable);
    list_push_back(pack->disk->unstable.next, &pack->unstable);
}

void pack_set_state(struct pack *pack, enum pack_state state)
{
    struct disk *disk = pack->disk;
    pack->state = state;
    if (state != PACK_OPEN && disk->open == pack)
        disk->open = NULL;
    if (state == PACK_UNVERIFIED || state == PACK_STABLE)
        shared_fd_unref(disk, &pack->file);
    if (state == PACK_STABLE)
        list_remove(&pack->unstable);
    else if (!list_linked(&pack->unstable))
        list_push_back(&disk->unstable, &pack->unstable);
}

void pack_seal(struct pack *pack)
{
    if (pack->state != PACK_OPEN)
        return;
    pack_set_state(pack, PACK_SEALED);
    move_to_front(pack);
}

bool pack_has_synced(const struct pack *pack, uint32_t offset)
{
    return pack->state == PACK_STABLE || offset < pack->synced;
}

/* ---- flushing all disks ---- */

/* Returns true if a flush has to deal with the pack. */
static bool is_unflushed(const struct pack *pack)
{
    return pack->state == PACK_UNVERIFIED ? pack->bodies > 0 || pack->tickets > 0
                                          : pack->synced < pack->flush_upto;
}

/* Makes the flush wait for its next pack. It visits them in the order of disk slots and pack
 * numbers, from its `place` on, so that later flushes cannot keep it waiting. */
static void flush_continue(struct request *request)
{
    struct place *at = &request->place;
    for (; at->disk < request->packs->disk_count; at->disk++, at->pack = 0) {
        struct pack *next = NULL;
        LIST_ITEMS (struct pack, pack, &request->packs->disks[at->disk]->unstable, unstable)
            if (pack->number >= at->pack && is_unflushed(pack) &&
                (next == NULL || pack->number < next->number))
                next = pack;
        if (next == NULL)
            continue;
        if (next->state == PACK_UNVERIFIED || !disk_is_online(next->disk)) {
            request_finish(request, -EIO);
            return;
        }
        at->pack = next->number + 1;
        at->offset = next->flush_upto - 1;
        pack_wait(next, request);
        return;
    }
    request_finish(request, 0);
}

void flush_begin(struct request *request)
{
    struct packs *packs = request->packs;
    for (size_t i = 0; i < packs->disk_count; i++) {
        LIST_ITEMS (struct pack, pack, &packs->disks[i]->unstable, unstable)
            pack->flush_upto = pack->written;
        disk_advance(packs->disks[i]);
    }
    flush_continue(request);
}

/* ---- requests that wait ---- */

/* Resumes the pack's waiting requests whose body is now synced, or whose disk is offline. Requeues
 * writes that may be lost for another disk; stages_dispatch() must follow. */
static void pack_wake(struct pack *pack)
{
    struct list ready, *link;
    list_init(&ready);
    LIST_ITEMS (struct request, request, &pack->waiting, link) {
        if (request->kind == BODY_STAGE && pack->lost_writes &&
            request->place.offset >= pack->synced) {
            stage_again(request, pack->disk, -EIO);
        } else if (!disk_is_online(pack->disk) || pack_has_synced(pack, request->place.offset) ||
                   (request->kind == BODY_FLUSH && pack->lost_writes)) {
            list_remove(&request->link);
            list_push_back(&ready, &request->link);
        }
    }
    while ((link = list_pop_front(&ready)) != NULL) {
        struct request *request = container_of(link, struct request, link);
        if (request->kind == BODY_STAGE)
            request_finish(request, 0);
        else if (request->kind == BODY_FLUSH && pack->lost_writes)
            request_finish(request, -EIO);
        else if (request->kind == BODY_FLUSH)
            flush_continue(request);
        else
            read_begin(request);
    }
}

void pack_wait(struct pack *pack, struct request *request)
{
    list_push_back(&pack->waiting, &request->link);
    if (request->kind == BODY_STAGE && pack->lost_writes)
        pack_wake(pack);
    else
        move_to_front(pack);
    sync_advance(pack->disk);
}

void pack_distrust(struct pack *pack)
{
    pack->lost_writes = true;
    pack->verify_from = pack->synced;
    pack_set_state(pack, PACK_UNVERIFIED);
    pack_want_sweep(pack);
    pack_wake(pack);
}

static void pack_settle(struct pack *pack)
{
    pack_set_state(pack, PACK_STABLE);
    pack_save(pack);
    if (pack->bodies == 0)
        pack_want_tidy(pack);
    pack_wake(pack);
}

/* ---- verifying a tail ---- */

static void verify_on_read(struct pack *pack, const struct inspection_result *result)
{
    struct disk *disk = pack->disk;
    disk_work_end(disk, WORK_SYNC);
    disk->paused = disk->paused || result->status < 0;
    if (result->unreadable > 0)
        packs_log(disk->packs, 1,
                  "disk %s: %u chunks in packs/%08x were not fsynced and are lost; they are "
                  "fetched from other nodes",
                  disk->path, (unsigned)result->unreadable, (unsigned)pack->number);
    if (result->status == 0 && pack->state == PACK_UNVERIFIED) {
        pack->verify_from = result->next;
        if (result->next == PACK_SIZE_MAX)
            pack_settle(pack);
    }
    disk_advance(disk);
    stages_dispatch(disk->packs);
}

/* ---- fsync ---- */

static void sync_run(struct job *job)
{
    struct sync_job *sync = container_of(job, struct sync_job, job);
    sync->status = pack_sync(&sync->name, sync->file->fd, sync->is_new);
}

static void sync_end(struct sync_job *sync)
{
    struct pack *pack = sync->pack;
    struct disk *disk = pack->disk;
    if (pack->state != PACK_OPEN && pack->state != PACK_SEALED)
        return;
    if (sync->status < 0) {
        packs_log(disk->packs, 0, "disk %s: fsync of packs/%08x failed: %s", disk->path,
                  (unsigned)pack->number, strerror(-sync->status));
        disk_note_write_error(disk, sync->status);
        pack_distrust(pack);
        return;
    }
    disk->syncs_each_write = disk->write_health.error != 0;
    pack->synced = sync->upto;
    pack_save(pack);
    pack_wake(pack);
}

static void sync_on_done(struct job *job)
{
    struct sync_job *sync = container_of(job, struct sync_job, job);
    struct disk *disk = sync->pack->disk;
    if (!job->cancelled && disk->packs->state != PACKS_CLOSED)
        sync_end(sync);
    sync->pack->jobs--;
    disk_work_end(disk, WORK_SYNC);
    shared_fd_unref(disk, &sync->dir);
    shared_fd_unref(disk, &sync->file);
    free(sync);
    disk_advance(disk);
    stages_dispatch(disk->packs);
}

static void sync_begin(struct pack *pack)
{
    struct disk *disk = pack->disk;
    struct sync_job *sync = base_alloc(sizeof *sync);
    *sync = (struct sync_job){.job = {.run = sync_run, .done = sync_on_done},
                              .pack = pack,
                              .dir = shared_fd_ref(disk->dir),
                              .file = shared_fd_ref(pack->file),
                              .name = pack_name_of(disk, disk->dir, pack->number),
                              .upto = pack->written,
                              .is_new = pack->synced == 0};
    pack->jobs++;
    pack->unsynced_since_ms = monotonic_ms();
    disk_work_begin(disk, WORK_SYNC);
    lane_submit(disk->lanes[LANE_SYNC], &sync->job, JOB_CLIENT);
}

static bool sync_is_due(const struct pack *pack)
{
    return pack->state != PACK_UNVERIFIED && pack->written > pack->synced &&
           (!list_empty(&pack->waiting) || pack->synced < pack->flush_upto ||
            (pack->state == PACK_SEALED && pack->writes == 0) ||
            monotonic_ms() - pack->unsynced_since_ms >= BODY_SYNC_MS);
}

/* Returns the disk's next pack to fsync, verify or mark as stable, or NULL if none is due. Packs
 * with waiting requests come first. */
static struct pack *next_pack(struct disk *disk)
{
    LIST_ITEMS (struct pack, pack, &disk->unstable, unstable) {
        if (pack->state == PACK_UNVERIFIED && disk->open != NULL && sync_is_due(disk->open))
            return disk->open;
        if (pack->state == PACK_UNVERIFIED
                ? !disk->paused
                : sync_is_due(pack) || (pack->state == PACK_SEALED && pack->writes == 0))
            return pack;
    }
    return NULL;
}

void sync_advance(struct disk *disk)
{
    struct pack *pack;
    while (disk_is_online(disk) && !disk_runs(disk, WORK_SYNC) &&
           disk->packs->state != PACKS_CLOSED && (pack = next_pack(disk)) != NULL) {
        if (pack->state == PACK_UNVERIFIED) {
            if (inspect_begin(pack, pack->verify_from, true, 0, verify_on_read) == 0)
                disk_work_begin(disk, WORK_SYNC);
            else
                disk->paused = true;
        } else if (pack->written > pack->synced) {
            sync_begin(pack);
        } else {
            pack_settle(pack);
        }
    }
}
