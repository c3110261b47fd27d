/* packs_write: stages bodies, and attaches them in commits.
 *
 * A body waits until a disk has space in its queue, is appended to that disk's open pack, and
 * becomes a ticket. If the disk is full, fails or stalls, the body goes to another one. Each disk
 * has one writing thread, so the writes to a pack end in the order of their offsets. The loop
 * itself writes small bodies to the data directory while that is fast: waking a thread costs more,
 * and if that disk hangs, the database hangs too. */
#include <stdlib.h>

#include "base/bulk_buffer.h"
#include "base/clock.h"
#include "io/disks/packs.h"

#ifndef PACK_FILL_MAX /* tests/bench lowers it, to get the packs of a large node */
#define PACK_FILL_MAX PACK_SIZE_MAX
#endif

enum {
    /* Pack size if holes cannot be punched, since only whole packs then free space. */
    SMALL_PACK_SIZE = 32 << 20,
    FAILING_SHARE = 16 /* a failing disk is chosen for writes this many times less often */
};

struct staged {
    struct pack *pack;
    struct place place;
    uint32_t span;
    bool is_awaited; /* true if the body's writer waits until it is durable */
};

struct write_job {
    struct job job;
    /* The write request; NULL if it was detached, as for a retry on another disk. */
    struct request *request;
    struct staged staged;
    struct shared_fd *dir, *file;
    struct pack_name name;
    struct blob *key, *body;
    struct slice bytes;
    uint64_t reserve;
    bool leaves_share; /* true if the write must leave a share of the disk free for clients */
    bool ends_extent;
    struct pack_watch watch;

    int status;
    /* Whether nothing was written, and whether the disk cannot punch holes. */
    bool refused, cannot_punch;
    bool is_full; /* true if the file system had no free space for the body */
    struct disk_space space;
    uint64_t took_ms;
};

static enum job_priority priority_of(const struct request *request)
{
    return (request->flags & BODY_BACKGROUND) != 0 ? JOB_BACKGROUND : JOB_CLIENT;
}

/* ---- tickets ---- */

static struct staged staged_take(struct packs *packs, uint64_t ticket)
{
    struct staged *found = map_remove(&packs->tickets, slice_of(&ticket, sizeof ticket));
    assert(found != NULL);
    struct staged staged = *found;
    free(found);
    staged.pack->tickets--;
    staged.pack->disk->tickets--;
    return staged;
}

struct place ticket_take(struct packs *packs, uint64_t ticket)
{
    struct staged staged = staged_take(packs, ticket);
    if (staged.pack->lost_writes && staged.place.offset >= staged.pack->synced)
        staged.place.state = PLACE_BAD;
    return staged.place;
}

void ticket_discard(struct packs *packs, uint64_t ticket)
{
    struct staged staged = staged_take(packs, ticket);
    pack_free_range(staged.pack, (struct pack_range){staged.place.offset, staged.span});
}

/* ---- one write ---- */

/* Measures the disk. Returns 0 if it has space for the write, and otherwise a negative errno. */
static int check_space(struct write_job *write)
{
    int status = disk_measure(write->dir->fd, &write->space);
    uint64_t keep = write->reserve;
    if (write->leaves_share)
        keep = max_u64(keep, (write->space.used + write->space.available) / BACKGROUND_SHARE);
    write->is_full = status == 0 && write->space.available < keep + write->staged.span;
    return write->is_full ? -ENOSPC : status;
}

static int write_body(struct write_job *write)
{
    write->refused = true;
    write->watch.before = pack_stamp_at(&write->name);
    if (write->file->fd < 0 && write->watch.before.inode != 0)
        return -EEXIST; /* also on a full disk, so that the file is searched */
    int status = check_space(write);
    if (status < 0)
        return status;
    if (!pack_stamp_continues(&write->watch.known, &write->watch.before))
        return -EIDRM; /* the name no longer leads to the file that is open */
    if (write->file->fd < 0) {
        int fd = pack_create(&write->name);
        if (fd < 0)
            return fd;
        write->file->fd = fd;
        write->cannot_punch = !pack_can_punch(fd);
    }
    write->refused = false;
    status = pack_write_body(&write->name, write->file->fd, write->staged.place.offset,
                             blob_slice(write->key), write->bytes);
    if (status == 0 && write->ends_extent)
        status = pack_end_extent(write->file->fd, write->staged.place.offset, write->staged.span);
    else if (status == 0 && is_offloaded(write->bytes.size))
        pack_start_writeback(write->file->fd, write->staged.place.offset, write->staged.span);
    write->watch.after = pack_stamp_of(write->file->fd);
    write->space.available -= write->staged.span;
    write->space.used += write->staged.span;
    return status;
}

static void write_run(struct job *job)
{
    struct write_job *write = container_of(job, struct write_job, job);
    uint64_t began_ms = monotonic_ms();
    write->status = write_body(write);
    if (error_is_lack_of_space(write->status) && !write->is_full)
        check_space(write); /* another program may have filled the disk meanwhile */
    write->took_ms = monotonic_ms() - began_ms;
}

static void write_succeeded(struct write_job *write)
{
    struct request *request = write->request;
    struct pack *pack = write->staged.pack;
    struct packs *packs = request->packs;
    request_detach(request);
    request->place = write->staged.place;
    request->ticket = ++packs->last_ticket;
    map_put(&packs->tickets, slice_of(&request->ticket, sizeof request->ticket),
            base_copy(&write->staged, sizeof write->staged));
    pack->tickets++;
    pack->disk->tickets++;
    if ((request->flags & BODY_DURABLE) != 0 || pack->lost_writes || pack->disk->syncs_each_write)
        pack_wait(pack, request);
    else
        request_finish(request, 0);
}

static void write_failed(struct write_job *write, int status)
{
    struct pack *pack = write->staged.pack;
    struct disk *disk = pack->disk;
    bool is_replaced = status == -EIDRM;
    if (status == -EEXIST) { /* the index has lost this pack, so it is not ours to write */
        pack->has_tail = pack->must_search = true;
        pack_distrust(pack);
    } else if (is_replaced) {
        pack_doubt(pack, DOUBT_REPLACED);
    } else if (status == -EFBIG) {
        disk->cannot_punch = true; /* which makes packs small */
        pack_seal(pack);
    } else if (!write->is_full && !read_error_is_passing(status) && write->dir == disk->dir) {
        disk_note_write_error(disk, status);
        if (!error_is_lack_of_space(status)) /* out of inodes, or over a quota: it can be read */
            disk_fail(disk, HEALTH_READ_ONLY, "it cannot be written", status);
    }
    bool may_repeat =
        status == -EEXIST || is_replaced || (status == -EFBIG && write->staged.place.offset > 0);
    if (write->request != NULL)
        stage_again(write->request, may_repeat ? NULL : disk, status);
}

static void write_end(struct write_job *write)
{
    struct pack *pack = write->staged.pack;
    struct disk *disk = pack->disk;
    struct pack_range range = {write->staged.place.offset, write->staged.span};
    if (write->space.used + write->space.available > 0 && write->dir == disk->dir)
        disk->space = write->space;
    disk->cannot_punch = disk->cannot_punch || write->cannot_punch;
    disk->writes_slowly = write->took_ms > INLINE_SLOW_MS;
    if (!write->refused) {
        pack->is_own = true;
        pack->has_tail = pack->must_search = false;
        pack_changed(pack, &write->watch);
    }
    if (write->status == 0) {
        if (pack->written == pack->synced)
            pack->unsynced_since_ms = monotonic_ms();
        pack->written = range.offset + range.size;
    }
    if (!write->refused && (write->status < 0 || write->request == NULL))
        pack_free_range(pack, range);
    if (write->status < 0)
        write_failed(write, write->status);
    else if (write->request != NULL)
        write_succeeded(write);
}

static void write_finish(struct write_job *write)
{
    struct pack *pack = write->staged.pack;
    struct disk *disk = pack->disk;
    disk->writing_bytes -= write->staged.span;
    if (!write->job.cancelled && disk->packs->state != PACKS_CLOSED)
        write_end(write);
    pack->writes--;
    shared_fd_unref(disk, &write->dir);
    shared_fd_unref(disk, &write->file);
    blob_unref(&write->key);
    blob_unref(&write->body);
    free(write);
    sync_advance(disk);
}

static void write_on_done(struct job *job)
{
    struct write_job *write = container_of(job, struct write_job, job);
    struct packs *packs = write->staged.pack->disk->packs;
    write_finish(write);
    stages_dispatch(packs);
}

/* Returns the disk's open pack, first starting a new one if there is none or `span` more bytes do
 * not fit. A new pack's row is written before its file, so that a crash leaves no pack that the
 * next start does not know. An index that is old may give out the number of an existing file, so
 * the pack counts as unknown until a write has created it. */
static struct pack *pack_for(struct disk *disk, uint32_t span)
{
    uint32_t size_max = disk->cannot_punch ? SMALL_PACK_SIZE : PACK_FILL_MAX;
    if (disk->open != NULL && disk->open->end + span > size_max)
        pack_seal(disk->open);
    if (disk->open == NULL) {
        disk->open = pack_insert(disk, disk->next_pack, PACK_OPEN);
        disk->open->has_tail = disk->open->must_search = true;
        pack_trust(disk->open);
        disk->open->file = shared_fd_new(-1, "");
        disk_save(disk);
        pack_save(disk->open);
    }
    return disk->open;
}

static void write_begin(struct request *request, struct disk *disk)
{
    uint32_t span = pack_span(request->key->size, request->bytes.size);
    struct pack *pack = pack_for(disk, span);
    struct write_job *write = base_alloc(sizeof *write);
    *write = (struct write_job){
        .job = {.run = write_run, .done = write_on_done},
        .request = request,
        .staged = {pack,
                   {PLACE_GOOD, disk->number, pack->number, pack->end,
                    (uint32_t)request->bytes.size},
                   span,
                   (request->flags & (BODY_DURABLE | BODY_BACKGROUND)) == BODY_DURABLE},
        .dir = shared_fd_ref(disk->dir),
        .file = shared_fd_ref(pack->file),
        .name = pack_name_of(disk, disk->dir, pack->number),
        .key = blob_ref(request->key),
        .body = blob_ref(request->body),
        .bytes = request->bytes,
        .ends_extent = disk->frees_whole_extents,
        .watch = pack_watch_change(pack),
        .reserve = disk_reserve(disk) / (request->uses_reserve ? 4 : 1),
        .leaves_share = (request->flags & (BODY_BACKGROUND | BODY_REPLACES)) == BODY_BACKGROUND};
    pack->end += span;
    disk->writing_bytes += span;
    pack->writes++;
    request->job_link = &write->request;
    list_push_back(&disk->writes, &request->link);
    /* A punch holds the file's lock while it waits for the disk. */
    if (disk->number == DATA_DISK && priority_of(request) == JOB_CLIENT && !disk->writes_slowly &&
        !is_offloaded(write->bytes.size) && !write->ends_extent && !pack->tidying &&
        lane_jobs(disk->lanes[LANE_WRITE]) == 0) {
        write_run(&write->job);
        write_finish(write);
    } else {
        lane_submit(disk->lanes[LANE_WRITE], &write->job, JOB_CLIENT);
    }
}

/* ---- choosing a disk ---- */

static bool spares_snapshots(const struct request *request)
{
    return (request->flags & BODY_SPARES_SNAPSHOTS) != 0;
}

static int64_t span_of(const struct request *request)
{
    return pack_span(request->key->size, request->bytes.size);
}

static bool is_candidate(const struct request *request, const struct disk *disk)
{
    if ((request->tried >> disk->slot & 1) != 0)
        return false;
    if (request->uses_reserve)
        return disk->number == DATA_DISK && disk_is_online(disk) && disk->drain.state == DRAIN_OFF;
    return disk_takes_bodies(disk);
}

static bool has_room_in_queue(const struct request *request, const struct disk *disk)
{
    size_t limit = priority_of(request) == JOB_CLIENT ? DISK_WRITES_MAX : DISK_WRITES_MAX / 8;
    const struct lane *lane = disk->lanes[LANE_WRITE];
    return lane_jobs(lane) < limit && lane_stuck_ms(lane) < STALLED_MS / 4;
}

/* Picks a disk for the write at random, in proportion to free space, or returns NULL. A disk that
 * seems full has a tiny weight: only the write measures it exactly. Sets *ret_busy if a suitable
 * disk was skipped because its queue is full or stalled. */
static struct disk *draw_disk(struct request *request, bool *ret_busy)
{
    struct packs *packs = request->packs;
    struct disk *chosen = NULL;
    uint64_t total = 0;
    bool is_short = spares_snapshots(request) && packs_headroom(packs, NULL) < span_of(request);
    for (size_t i = 0; i < packs->disk_count; i++) {
        struct disk *disk = packs->disks[i];
        if (!is_candidate(request, disk))
            continue;
        if (spares_snapshots(request) && (is_short || disk_headroom(disk) < span_of(request))) {
            request->saw_short = true;
            continue;
        }
        if (!has_room_in_queue(request, disk)) {
            *ret_busy = true;
            continue;
        }
        uint64_t weight =
            1 + disk->space.available - min_u64(disk->space.available, disk_reserve(disk));
        if (disk->write_health.error != 0)
            weight = 1 + weight / FAILING_SHARE;
        total += weight;
        if (prng_below(&packs->prng, total) < weight)
            chosen = disk;
    }
    return chosen;
}

/* Probes the offline disks once for a write that has no disk left, before it fails. Returns true
 * while such a probe is running and the request should wait for it. */
static bool awaits_probe(struct request *request)
{
    struct packs *packs = request->packs;
    bool waits = false;
    for (size_t i = 0; i < packs->disk_count; i++) {
        struct disk *disk = packs->disks[i];
        if (disk_is_online(disk) || !disk_is_configured(disk) || (request->tried >> i & 1) != 0 ||
            disk->drain.state != DRAIN_OFF)
            continue;
        if (!request->has_probed && lane_stuck_ms(disk->lanes[LANE_WRITE]) < STALLED_MS)
            disk_probe(disk);
        waits = waits || (disk_runs(disk, WORK_PROBE) &&
                          lane_stuck_ms(disk->lanes[LANE_CHORE]) < PROBE_WAIT_MS);
    }
    request->has_probed = true;
    return waits;
}

/* Starts a queued write on a suitable disk, or fails it if there is none. If all disks are full, a
 * write that replaces a body stays queued, to try the reserved space. Returns false if the request
 * must go on waiting. */
static bool dispatch(struct request *request)
{
    bool busy = false;
    struct disk *disk = draw_disk(request, &busy);
    if (disk == NULL &&
        (busy || (!request->saw_full && !request->saw_short && awaits_probe(request))))
        return false;
    if (disk == NULL && request->saw_full && (request->flags & BODY_REPLACES) != 0 &&
        !request->uses_reserve) {
        request->uses_reserve = true;
        request->tried = 0;
        return true;
    }
    request->packs->stage_count[priority_of(request)]--;
    list_remove(&request->link);
    if (disk != NULL)
        write_begin(request, disk);
    else
        request_finish(request, request->saw_short ? -EDQUOT : request->saw_full ? -ENOSPC : -EIO);
    return true;
}

void stages_dispatch(struct packs *packs)
{
    for (size_t i = 0; i < JOB_PRIORITIES && packs->state == PACKS_ACTIVE; i++)
        while (!list_empty(&packs->stages[i]) &&
               dispatch(container_of(packs->stages[i].next, struct request, link)))
            continue;
}

void stage_begin(struct request *request)
{
    struct packs *packs = request->packs;
    enum job_priority priority = priority_of(request);
    assert(request->bytes.size <= PACK_BODY_MAX);
    if (packs->stage_count[priority] >= STAGES_WAITING_MAX) {
        request_finish(request, -EBUSY);
        return;
    }
    packs->stage_count[priority]++;
    list_push_back(&packs->stages[priority], &request->link);
    stages_dispatch(packs);
}

void stage_again(struct request *request, const struct disk *not_on, int status)
{
    struct packs *packs = request->packs;
    request_detach(request);
    if (request->ticket != 0)
        ticket_discard(packs, request->ticket);
    request->ticket = 0;
    if (not_on != NULL)
        request->tried |= 1ULL << not_on->slot;
    request->saw_full = request->saw_full || status == -ENOSPC || status == -EDQUOT;
    packs->stage_count[priority_of(request)]++;
    list_push_back(packs->stages[priority_of(request)].next, &request->link); /* to the front */
}

void stages_evade(struct disk *disk)
{
    LIST_ITEMS (struct request, request, &disk->writes, link) {
        bool busy = false;
        if (draw_disk(request, &busy) != NULL)
            stage_again(request, NULL, 0);
    }
}

/* ---- commits ---- */

/* A recovery may take a deletion back, and the body then is still in its pack. */
static void note_kept_body(struct index_update *update, struct slice key, const struct place *place)
{
    if (rollback_is_open(update->packs) && place->state == PLACE_GOOD &&
        !pack_ensure(disk_by_number(update->packs, place->disk), place->pack)->is_own)
        unknown_add(update, key, place);
}

static int apply_change(struct index_update *update, const struct body_change *change, int status)
{
    struct slice key = blob_slice(change->key);
    struct place before,
        after = {.state = change->kind == BODY_REMOVE ? PLACE_NONE : PLACE_MISSING};
    if (status == 0)
        status = update_find(update, key, &before);
    if (status != 0) {
        if (change->kind == BODY_ATTACH)
            ticket_discard(update->packs, change->ticket);
        return status;
    }
    if (change->kind == BODY_ATTACH)
        after = ticket_take(update->packs, change->ticket);
    else if (before.state == after.state || (change->kind == BODY_WANT && place_located(&before)))
        return 0;
    else if (change->kind == BODY_WANT)
        after = unknown_take(update, key);
    else if (change->kind == BODY_REMOVE)
        note_kept_body(update, key, &before);
    if (before.state == PLACE_BAD && after.state == PLACE_GOOD &&
        ++update->packs->replaced <= CORRUPT_LINES_MAX)
        packs_log(update->packs, 2, "the damaged copy of \"%.*s\" is replaced",
                  (int)min_size(key.size, 200), (const char *)key.data);
    update_set(update, key, &before, &after);
    return 0;
}

void packs_read_before_write(struct bodies *bodies, const struct body_change *change)
{
    struct packs *packs = container_of(bodies, struct packs, bodies);
    struct place place;
    if (change->kind != BODY_UNCHANGED)
        body_find(packs, blob_slice(change->key), &place);
    if (change->kind == BODY_WANT && rollback_is_open(packs))
        place_read(packs, ROW_UNKNOWN, blob_slice(change->key), &place);
}

/* Returns the bit for the slot of a body's disk, if the body's writer waits for durability. */
static uint64_t awaited_slot(const struct packs *packs, const struct body_change *change)
{
    if (change->kind != BODY_ATTACH)
        return 0;
    const struct staged *staged =
        map_get(&packs->tickets, slice_of(&change->ticket, sizeof change->ticket));
    return staged->is_awaited ? 1ULL << staged->pack->disk->slot : 0;
}

int packs_write(struct bodies *bodies, const struct toystore_write *writes, size_t count,
                const struct body_change *changes, size_t change_count)
{
    struct packs *packs = container_of(bodies, struct packs, bodies);
    struct index_update update = {.packs = packs};
    uint64_t awaited_slots = 0;
    int status = 0;
    for (size_t i = 0; i < change_count; i++) {
        awaited_slots |= awaited_slot(packs, &changes[i]);
        status = apply_change(&update, &changes[i], status);
    }
    status = update_commit(&update, status, writes, count);
    for (size_t i = 0; i < packs->disk_count && status == 0; i++)
        if ((awaited_slots >> i & 1) != 0)
            serial_await(packs->disks[i]);
    return status;
}
