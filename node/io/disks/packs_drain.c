/* packs_drain: moves all bodies off a disk. Each is read, staged durably on another disk, and
 * attached there unless a commit has changed it meanwhile. Passes over the index repeat until the
 * disk is empty, in steps that the core asks for. An unreadable body is left to be fetched from
 * other nodes. The only stored state is a flag in the disk's row. */
#include <stdio.h>

#include "io/disks/packs.h"

enum { MOVES_MAX = 16 };

/* Whether the other disks can take this disk's bodies, and those of the drains under way, without
 * running so short that snapshots expire or that the drain stalls. */
static bool others_have_space(const struct disk *disk)
{
    const struct packs *packs = disk->packs;
    uint64_t needed = 0;
    for (size_t i = 0; i < packs->disk_count; i++)
        if (packs->disks[i] == disk || packs->disks[i]->drain.state != DRAIN_OFF)
            needed += disk_bytes_to_move(packs->disks[i]);
    return (packs->history_is_off ? packs_background_space(packs, disk)
                                  : packs_headroom(packs, disk)) > (int64_t)needed;
}

int drain_begin(struct packs *packs, struct slice path, unsigned flags)
{
    struct disk *disk = NULL;
    packs->history_is_off = (flags & BODY_SPARES_SNAPSHOTS) == 0;
    while (path.size > 1 && path.data[path.size - 1] == '/')
        path.size--;
    for (size_t i = 0; i < packs->disk_count; i++) {
        struct disk *one = packs->disks[i];
        struct slice reported = slice_of(one->path, min_size(strlen(one->path), DISK_PATH_MAX - 1));
        if (slice_equal(reported, path) && disk_is_reported(one) &&
            (disk == NULL || disk_is_configured(one)))
            disk = one;
    }
    if (disk == NULL)
        return -ENOENT;
    if (disk->drain.state != DRAIN_OFF)
        return 0;
    if (packs->state != PACKS_ACTIVE || !others_have_space(disk))
        return -ENOSPC;
    disk->drain.state = DRAIN_ON;
    disk_save(disk);
    if (disk->unsaved) {
        disk->drain.state = DRAIN_OFF;
        return -EIO;
    }
    packs_log(packs, 2, "disk %s is being drained", disk->path);
    if (disk->open != NULL)
        pack_seal(disk->open);
    disk_advance(disk);
    return 0;
}

void drain_problem(const struct disk *disk, char *text, size_t size)
{
    if (disk->drain.error == -EDQUOT && disk->packs->history_is_off)
        return; /* it goes on at the next tick */
    if (disk->drain.error == -EDQUOT)
        snprintf(text, size,
                 "the other disks are 89 %% full, and snapshots expire at 90 %%; add a disk, or "
                 "delete data");
    else if (disk->drain.error == -ENOSPC)
        snprintf(text, size, "the other disks are 95 %% full; add a disk, or delete data");
    else if (disk->drain.error < 0)
        snprintf(text, size, "chunks cannot be written to another disk: %s",
                 strerror(-disk->drain.error));
    else if (disk->bad > 0 && disk->bad == disk->bodies)
        snprintf(text, size, "%llu chunks are unreadable, and must come from other nodes",
                 (unsigned long long)disk->bad);
    else if (disk->bodies == 0 && !list_empty(&disk->kept))
        snprintf(text, size,
                 "it may have chunks that the database lacks; first resolve the other warnings of "
                 "toystore status");
}

static bool can_move(const struct disk *disk)
{
    return disk->packs->state == PACKS_ACTIVE && disk->drain.state == DRAIN_ON &&
           disk->health != HEALTH_UNREADABLE;
}

static void step_release(struct packs *packs)
{
    struct request *step = packs->drain_step;
    int status = -EAGAIN;
    if (--packs->drain_step_open > 0)
        return;
    for (size_t i = 0; i < packs->disk_count; i++)
        status = can_move(packs->disks[i]) ? 0 : status;
    packs->drain_step = NULL;
    request_finish(step, status);
}

/* ---- one body ---- */

static void move_end(struct disk *disk, int status)
{
    struct drain *drain = &disk->drain;
    drain->moving--;
    if (status != -EBUSY && status != -ENODATA && status != -ENOENT)
        drain->error = status;
    if (status < 0 && status != -ENODATA && status != -ENOENT && drain->state == DRAIN_ON)
        drain->state = DRAIN_PAUSED;
    drain_advance(disk);
    step_release(disk->packs);
}

static void move_on_staged(struct request *request, int status)
{
    struct packs *packs = request->packs;
    struct index_update update = {.packs = packs};
    struct slice key = blob_slice(request->key);
    struct place before;
    if (status == 0 && body_find(packs, key, &before) == 0 &&
        place_same(&before, &request->source)) {
        struct place after = ticket_take(packs, request->ticket);
        update_set(&update, key, &before, &after);
        status = update_commit(&update, 0, NULL, 0);
    } else if (status == 0) {
        ticket_discard(packs, request->ticket);
    }
    move_end(disk_by_number(packs, request->source.disk), status);
}

static void move_on_read(struct request *read, int status)
{
    if (status < 0 || !place_same(&read->place, &read->source)) {
        move_end(disk_by_number(read->packs, read->source.disk), status < 0 ? status : -ENOENT);
        return;
    }
    unsigned spares = read->packs->history_is_off ? 0 : BODY_SPARES_SNAPSHOTS;
    struct request *stage = request_new(read->packs, BODY_STAGE, blob_slice(read->key),
                                        BODY_DURABLE | BODY_BACKGROUND | spares);
    stage->body = blob_ref(read->body);
    stage->bytes = blob_slice(read->body);
    stage->source = read->source;
    stage->done = move_on_staged;
    attempt_take_rows(&stage->index_reads, &read->index_reads); /* for move_on_staged() */
    stage_begin(stage);
}

/* ---- the passes ---- */

/* Whether the commits that took the bodies off an offline disk would survive a power cut. */
static bool moves_are_durable(const struct disk *disk)
{
    for (size_t i = 0; i < disk->pack_count; i++)
        if (disk->table[i]->sweep_generation > disk->packs->durable)
            return false;
    return true;
}

static bool is_empty(const struct disk *disk)
{
    if (disk->bodies > 0 || disk->drain.moving > 0)
        return false;
    if (!disk_is_online(disk))
        return moves_are_durable(disk);
    return disk->tickets == 0 && !disk_runs(disk, WORK_TIDY) && list_empty(&disk->untidy) &&
           list_empty(&disk->unstable) && list_empty(&disk->kept) && !disk->must_list;
}

static void moves_begin(struct disk *disk, const struct index_page *page, int status)
{
    struct drain *drain = &disk->drain;
    for (size_t i = 0; i < page->count && status == 0; i++) {
        struct slice key;
        if (!location_decode(page->pairs[i], &drain->next, &key)) {
            status = -EUCLEAN;
            break;
        }
        if (drain->next.state == PLACE_GOOD) {
            struct request *read = request_new(disk->packs, BODY_LOAD, key, BODY_BACKGROUND);
            read->source = drain->next;
            read->done = move_on_read;
            drain->moving++;
            disk->packs->drain_step_open++;
            read_begin(read);
        }
        drain->next.offset++;
    }
    if (status < 0 || !page->more) {
        drain->next = (struct place){0};
        drain->state = drain->state == DRAIN_ON ? DRAIN_PAUSED : drain->state;
    }
}

/* Reads the next page of each disk that is being drained, and starts to move those bodies. */
static void step_read(struct attempt *reads)
{
    struct packs *packs = container_of(reads, struct request, index_reads)->packs;
    struct index_page pages[DISKS_MAX] = {{0}};
    int statuses[DISKS_MAX] = {0};
    attempt_begin(reads, packs->host.readers, JOB_BACKGROUND, step_read);
    for (size_t i = 0; i < packs->disk_count; i++) {
        struct disk *disk = packs->disks[i];
        if (!can_move(disk))
            continue;
        pages[i].limit = MOVES_MAX;
        statuses[i] = bodies_page(disk, &disk->drain.next, UINT32_MAX, &pages[i]);
    }
    bool is_read = attempt_end(reads);
    for (size_t i = 0; i < packs->disk_count; i++) {
        if (is_read && pages[i].limit > 0)
            moves_begin(packs->disks[i], &pages[i], statuses[i]);
        index_page_free(&pages[i]);
    }
    if (is_read)
        step_release(packs);
}

void drain_step_begin(struct request *request)
{
    struct packs *packs = request->packs;
    assert(packs->drain_step == NULL);
    packs->history_is_off = (request->flags & BODY_SPARES_SNAPSHOTS) == 0;
    packs->drain_step = request;
    packs->drain_step_open = 1;
    step_read(&request->index_reads);
}

void drain_advance(struct disk *disk)
{
    struct drain *drain = &disk->drain;
    if (drain->state == DRAIN_OFF || drain->state == DRAIN_DONE || !is_empty(disk))
        return;
    drain->state = DRAIN_DONE;
    disk_release(disk, HEALTH_UNREADABLE);
    packs_log(disk->packs, 2, "disk %s is drained, and takes no more chunks", disk->path);
}
