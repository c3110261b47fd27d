/* packs: starts and stops the body store on pack files, and hands its requests to the other files.
 * Also the regular tick, and the reports. */
#include "io/disks/packs.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/clock.h"
#include "io/recovery/quarantine.h"

enum { START_WAIT_MS = 10000, FLUSH_WAIT_MS = 60000, FLUSH_STUCK_MS = 5000 };

static struct packs *packs_of(struct bodies *bodies)
{
    return container_of(bodies, struct packs, bodies);
}

void packs_log(struct packs *packs, int level, const char *format, ...)
{
    char line[800];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    packs->host.log(packs->host.arg, level, line);
}

/* ---- requests ---- */

struct request *request_new(struct packs *packs, enum body_call_kind kind, struct slice key,
                            unsigned flags)
{
    struct request *request = base_alloc(sizeof *request);
    *request =
        (struct request){.packs = packs, .kind = kind, .flags = flags, .key = blob_copy(key)};
    return request;
}

void request_detach(struct request *request)
{
    if (request->job_link != NULL)
        *request->job_link = NULL;
    request->job_link = NULL;
    list_remove(&request->link);
}

static void request_free(struct request *request)
{
    attempt_release(&request->index_reads);
    blob_unref(&request->key);
    blob_unref(&request->body);
    free(request);
}

void request_finish(struct request *request, int status)
{
    struct packs *packs = request->packs;
    struct core_event event = {
        .type = EVENT_BODY, .resume = request->resume, .status = status, .ticket = request->ticket};
    request_detach(request);
    if (status == -ENODATA && request->kind == BODY_LOAD &&
        (request->flags & BODY_BACKGROUND) != 0 && packs_search_runs(packs))
        event.status = -EBUSY; /* or the node that asks would report the body as lost */
    if (status == 0 && request->kind == BODY_LOAD)
        event.bytes = request->body;
    if (packs->state != PACKS_CLOSED && request->done != NULL)
        request->done(request, status);
    else if (packs->state != PACKS_CLOSED && request->resume.fn != NULL)
        packs->host.answer(packs->host.arg, &event);
    request_free(request);
}

bool packs_search_runs(const struct packs *packs)
{
    for (size_t i = 0; i < packs->disk_count && packs->state == PACKS_ACTIVE; i++)
        if (packs->disks[i]->tidy_error == 0 && disk_must_search(packs->disks[i]))
            return true;
    return false;
}

static void answer_listings(struct packs *packs);

static void listing_on_rows_read(struct attempt *reads)
{
    answer_listings(container_of(reads, struct request, index_reads)->packs);
}

/* Answers the requests for the list of missing bodies. A body that a search is about to find must
 * not be fetched, or reported as lost. */
static void answer_listings(struct packs *packs)
{
    while (!list_empty(&packs->listings) && !packs_search_runs(packs)) {
        struct request *request = container_of(packs->listings.next, struct request, link);
        struct index_page page = {.limit = request->limit};
        struct core_event event = {.resume = request->resume};
        if (attempt_waits(&request->index_reads))
            return;
        attempt_begin(&request->index_reads, packs->host.readers, JOB_BACKGROUND,
                      listing_on_rows_read);
        event.status = missing_page(packs, blob_slice(request->key), &page);
        if (attempt_end(&request->index_reads)) {
            list_remove(&request->link);
            request_free(request);
            index_page_to_event(&page, &event);
            packs->host.answer(packs->host.arg, &event);
        }
        index_page_free(&page);
    }
}

static void list_missing(struct packs *packs, const struct action *action)
{
    struct request *request = request_new(packs, BODY_LIST_MISSING, blob_slice(action->key), 0);
    request->resume = action->resume;
    request->limit = action->limit;
    list_push_back(&packs->listings, &request->link);
    answer_listings(packs);
}

static void packs_request(struct bodies *bodies, const struct action *action)
{
    struct packs *packs = packs_of(bodies);
    const struct body_call *call = &action->body_call;
    if (call->kind == BODY_UNSTAGE) {
        ticket_discard(packs, call->ticket);
    } else if (call->kind == BODY_LIST_MISSING) {
        list_missing(packs, action);
    } else if (call->kind == BODY_SCRUB) {
        for (size_t i = 0; i < packs->disk_count; i++)
            scrub_ask(packs->disks[i]);
    } else {
        struct request *request =
            request_new(packs, call->kind, blob_slice(action->key), call->flags);
        request->resume = action->resume;
        request->body = blob_ref(action->body);
        request->bytes = call->bytes;
        request->part = (struct pack_range){(uint32_t)call->offset, (uint32_t)call->size};
        if (call->kind == BODY_STAGE)
            stage_begin(request);
        else if (call->kind == BODY_FLUSH)
            flush_begin(request);
        else if (call->kind == BODY_DRAIN && blob_slice(action->key).size == 0)
            drain_step_begin(request);
        else if (call->kind == BODY_DRAIN)
            request_finish(request, drain_begin(packs, blob_slice(action->key), call->flags));
        else
            read_begin(request);
    }
}

static bool packs_knows(struct bodies *bodies, struct slice key)
{
    struct place place;
    return body_find(packs_of(bodies), key, &place) < 0 || place.state != PLACE_NONE;
}

/* ---- background work ---- */

static void note_state(struct disk *disk)
{
    enum disk_state state = disk_state(disk);
    if (state == disk->reported)
        return;
    disk->reported = state;
    if (state == DISK_FAILED && (disk->bodies > 0 || disk_is_configured(disk)))
        packs_log(disk->packs, 1,
                  "disk %s has failed; its %llu chunks are fetched from other nodes", disk->path,
                  (unsigned long long)disk->bodies);
    disk->packs->host.changed(disk->packs->host.arg);
}

void disk_advance(struct disk *disk)
{
    if (disk->packs->state != PACKS_ACTIVE && disk->packs->state != PACKS_REPAIRING)
        return;
    sync_advance(disk);
    tidy_advance(disk);
    if (disk->packs->state != PACKS_ACTIVE)
        return;
    serial_advance(disk);
    revalidation_advance(disk);
    scrub_advance(disk);
    drain_advance(disk);
    note_state(disk);
}

static void advance_all(struct packs *packs)
{
    for (size_t i = 0; i < packs->disk_count; i++)
        disk_advance(packs->disks[i]);
}

void packs_resume_after_search(struct packs *packs)
{
    rollback_advance(packs);
    for (size_t i = 0; i < packs->disk_count && packs->rollback.state == ROLLBACK_NONE; i++)
        tidy_release(packs->disks[i]);
    answer_listings(packs);
}

void packs_set_standing(struct bodies *bodies, enum index_standing standing)
{
    struct packs *packs = packs_of(bodies);
    if (standing == packs->standing)
        return;
    packs->standing = standing;
    rollback_advance(packs);
}

void packs_allow(struct bodies *bodies, node_id id, uint64_t reserve)
{
    struct packs *packs = packs_of(bodies);
    packs->reserve = reserve;
    if (packs->state != PACKS_IDLE)
        return;
    packs->state = PACKS_ACTIVE;
    if (packs->label.owner == 0)
        packs->label.owner = id;
    for (size_t i = 0; i < packs->disk_count; i++)
        if (packs->disks[i]->number == 0)
            disk_probe(packs->disks[i]);
    rollback_advance(packs);
    advance_all(packs);
}

uint64_t packs_tick_ms(const struct bodies *bodies)
{
    const struct packs *packs = (const struct packs *)bodies;
    return min_u64(1000, max_u64(50, packs->probe_interval_ms));
}

static bool disk_hangs(const struct disk *disk)
{
    for (size_t i = 0; i < DISK_LANES; i++)
        if (lane_stuck_ms(disk->lanes[i]) > (i < LANE_SYNC ? HUNG_MS : HUNG_SYNC_MS))
            return true;
    return disk_runs(disk, WORK_PROBE) && !disk_runs(disk, WORK_TIDY) &&
           lane_stuck_ms(disk->lanes[LANE_CHORE]) > HUNG_MS;
}

static void disk_on_tick(struct disk *disk, uint64_t elapsed_ms)
{
    disk->paused = false;
    if (disk->drain.state == DRAIN_PAUSED)
        disk->drain.state = DRAIN_ON;
    if (disk_hangs(disk)) {
        disk_fail(disk, HEALTH_UNREADABLE, "it does not respond", 0);
    } else {
        disk_probe(disk);
    }
    if (lane_stuck_ms(disk->lanes[LANE_WRITE]) > STALLED_MS)
        stages_evade(disk);
    revalidation_patrol(disk);
    scrub_on_tick(disk, elapsed_ms);
    disk_advance(disk);
}

static void look_for_quarantine(struct packs *packs)
{
    char path[DISK_PATH_MAX];
    packs->quarantine = quarantine_find(packs->disks[0]->path, path, sizeof path);
}

void packs_tick(struct bodies *bodies, int64_t wall_s)
{
    struct packs *packs = packs_of(bodies);
    uint64_t now_ms = monotonic_ms(), elapsed_ms = now_ms - packs->ticked_ms;
    packs->ticked_ms = now_ms;
    packs->wall_s = wall_s;
    if (packs->state != PACKS_ACTIVE)
        return;
    if (packs->quarantine) /* only a start creates it */
        look_for_quarantine(packs);
    rollback_end_notice(packs);
    packs_resume_after_search(packs);
    for (size_t i = 0; i < packs->disk_count; i++)
        disk_on_tick(packs->disks[i], elapsed_ms);
    stages_dispatch(packs);
    answer_listings(packs);
    packs->host.reclaimed(packs->host.arg);
}

uint64_t packs_sync_begins(struct bodies *bodies)
{
    struct packs *packs = packs_of(bodies);
    for (size_t i = 0; i < packs->disk_count && !packs->rollback.unsaved; i++)
        packs->disks[i]->serial.syncing = packs->disks[i]->serial.committed;
    return packs->generation++;
}

void packs_synced(struct bodies *bodies, uint64_t generation)
{
    struct packs *packs = packs_of(bodies);
    packs->durable = generation;
    for (size_t i = 0; i < packs->disk_count; i++)
        packs->disks[i]->serial.durable = packs->disks[i]->serial.syncing;
    advance_all(packs);
}

int packs_purged(struct bodies *bodies, uint64_t generation)
{
    struct packs *packs = packs_of(bodies);
    int status = 0;
    for (size_t i = 0; i < packs->disk_count && (status == 0 || status == -EAGAIN); i++) {
        int disk_status = disk_purged(packs->disks[i], generation);
        status = disk_status < 0 ? disk_status : status;
    }
    return status;
}

/* ---- stopping ---- */

static bool is_flushing(const struct disk *disk)
{
    if (lane_stuck_ms(disk->lanes[LANE_WRITE]) > FLUSH_STUCK_MS)
        return false;
    LIST_EACH(link, &disk->unstable)
    if (container_of(link, struct pack, unstable)->state == PACK_SEALED)
        return true;
    return false;
}

static void flush_serial(struct disk *disk)
{
    uint64_t deadline_ms = monotonic_ms() + FLUSH_STUCK_MS;
    do {
        disk->serial.next_sync_ms = 0;
        serial_advance(disk);
    } while (disk_runs(disk, WORK_SERIAL) && workers_wait(disk->packs->host.workers, deadline_ms) &&
             monotonic_ms() < deadline_ms);
}

void packs_flush(struct bodies *bodies)
{
    struct packs *packs = packs_of(bodies);
    uint64_t deadline_ms = monotonic_ms() + FLUSH_WAIT_MS;
    for (size_t i = 0; i < packs->disk_count; i++)
        if (packs->disks[i]->open != NULL) {
            pack_seal(packs->disks[i]->open);
            sync_advance(packs->disks[i]);
        }
    for (size_t i = 0; i < packs->disk_count; i++) {
        struct disk *disk = packs->disks[i];
        while (is_flushing(disk) && monotonic_ms() < deadline_ms)
            workers_wait(packs->host.workers, monotonic_ms() + STALLED_MS);
        if (is_flushing(disk))
            disk_fail(disk, HEALTH_READ_ONLY, "it does not respond", 0);
        flush_serial(disk);
    }
}

static void finish_all(struct list *requests)
{
    LIST_EACH(link, requests)
    request_finish(container_of(link, struct request, link), -ESHUTDOWN);
}

void packs_close(struct bodies *bodies)
{
    struct packs *packs = packs_of(bodies);
    bool active = packs->state == PACKS_ACTIVE;
    rollback_end_notice(packs);
    if (active && packs->rollback.unsaved)
        rollback_save(packs);
    packs->state = PACKS_CLOSED;
    attempt_release(&packs->rollback.reads);
    finish_all(&packs->listings);
    finish_all(&packs->lookups);
    if (packs->drain_step != NULL)
        request_finish(packs->drain_step, -ESHUTDOWN);
    for (size_t i = 0; i < JOB_PRIORITIES; i++)
        finish_all(&packs->stages[i]);
    for (size_t i = 0; i < packs->disk_count; i++) {
        struct disk *disk = packs->disks[i];
        if (active && disk->scrub.end_pack != 0)
            disk_save(disk);
        finish_all(&disk->reads);
        finish_all(&disk->writes);
        LIST_EACH(link, &disk->unstable)
        finish_all(&container_of(link, struct pack, unstable)->waiting);
    }
}

static void packs_free(struct bodies *bodies)
{
    struct packs *packs = packs_of(bodies);
    assert(packs->state == PACKS_CLOSED);
    map_free_with_values(&packs->tickets);
    while (packs->disk_count > 0)
        disk_destroy(packs->disks[--packs->disk_count]);
    free(packs);
}

/* ---- starting ---- */

static struct disk *disk_at(struct packs *packs, const char *path)
{
    for (size_t i = 0; i < packs->disk_count; i++)
        if (packs->disks[i]->option != OPTION_REPLACED && strcmp(packs->disks[i]->path, path) == 0)
            return packs->disks[i];
    return NULL;
}

/* Removes the disks that are empty and no longer configured, and their stored rows, so that they do
 * not fill the disk table. */
static void forget_unused_disks(struct packs *packs)
{
    size_t kept = 1;
    for (size_t i = 1; i < packs->disk_count; i++) {
        struct disk *disk = packs->disks[i];
        if (disk_is_configured(disk) || disk->bodies > 0) {
            disk->slot = (unsigned)kept;
            packs->disks[kept++] = disk;
        } else {
            disk_forget(disk);
            disk_destroy(disk);
        }
    }
    packs->disk_count = kept;
}

static int configure_disks(struct packs *packs, const char *const *paths)
{
    struct disk *data = packs->disks[0];
    size_t count = 0;
    for (; paths != NULL && paths[count] != NULL; count++)
        if (disk_at(packs, paths[count]) != NULL)
            disk_at(packs, paths[count])->option = OPTION_KNOWN;
    forget_unused_disks(packs);
    /* A disk whose path a repair has lost may belong at any of the paths. */
    bool all_paths_known = disk_at(packs, "") == NULL;
    for (size_t i = 0; i < count; i++) {
        if (disk_at(packs, paths[i]) != NULL)
            continue;
        struct disk *disk = disk_add(packs, 0, paths[i]);
        if (disk == NULL)
            return -E2BIG;
        disk->option = all_paths_known ? OPTION_FRESH : OPTION_KNOWN;
    }
    if (count == 0)
        data->option = OPTION_KNOWN;
    if (data->drain.state != DRAIN_OFF &&
        (disk_is_configured(data) ? count <= 1 : data->pack_count == 0)) {
        data->drain.state = DRAIN_OFF;
        disk_save(data);
    }
    return 0;
}

static bool any_disk(struct packs *packs, bool (*test)(const struct disk *disk))
{
    for (size_t i = 0; i < packs->disk_count; i++)
        if (test(packs->disks[i]))
            return true;
    return false;
}

static bool is_probing(const struct disk *disk)
{
    return disk_runs(disk, WORK_PROBE);
}

static bool is_searching(const struct disk *disk)
{
    return disk_runs(disk, WORK_TIDY) || disk_runs(disk, WORK_SYNC);
}

static void find_disks(struct packs *packs)
{
    uint64_t deadline_ms = monotonic_ms() + START_WAIT_MS;
    for (size_t i = 0; i < packs->disk_count; i++)
        disk_probe(packs->disks[i]);
    while (any_disk(packs, is_probing) && workers_wait(packs->host.workers, deadline_ms))
        continue;
    for (size_t i = 0; i < packs->disk_count; i++) {
        struct disk *disk = packs->disks[i];
        if (disk_runs(disk, WORK_PROBE))
            disk_fail(disk, HEALTH_READ_ONLY, "it does not respond", 0);
        else if (disk_is_dropped(disk) && disk->health == HEALTH_UNREADABLE)
            disk_fail(disk, HEALTH_UNREADABLE,
                      disk->option == OPTION_REPLACED ? DISK_WAS_REPLACED
                                                      : "no --disk option names it",
                      0);
    }
}

/* After a repair, searches the pack files for bodies that the index has lost, and blocks until that
 * is done. A single node has no other copy, so it must find its bodies before it answers. */
static void search_packs(struct packs *packs)
{
    packs->state = PACKS_REPAIRING;
    advance_all(packs);
    while (any_disk(packs, is_searching) &&
           workers_wait(packs->host.workers, monotonic_ms() + HUNG_SYNC_MS))
        continue;
}

int packs_open(const struct bodies_host *host, const struct packs_options *options,
               struct bodies **ret, char *error, size_t error_size)
{
    static const struct bodies_ops ops = {packs_request, packs_write,  packs_knows,
                                          packs_measure, packs_report, packs_free};
    struct packs *packs = base_alloc(sizeof *packs);
    *ret = &packs->bodies;
    packs->bodies.ops = &ops;
    packs->host = *host;
    packs->host.readers = NULL; /* a start has nothing else to do */
    packs->mounts = options->mounts;
    packs->label.owner = options->node_id;
    snprintf(packs->label.cluster, sizeof packs->label.cluster, "%s", options->cluster);
    snprintf(packs->label.node, sizeof packs->label.node, "%s", options->node);
    packs->probe_interval_ms = options->probe_interval_ms;
    packs->opened_ms = packs->ticked_ms = monotonic_ms();
    packs->wall_s = time(NULL);
    packs->generation = 1;
    packs->was_repaired = options->repaired;
    list_init(&packs->listings);
    list_init(&packs->lookups);
    prng_seed(&packs->prng, options->random_seed);
    for (size_t i = 0; i < JOB_PRIORITIES; i++)
        list_init(&packs->stages[i]);
    disk_add(packs, DATA_DISK, options->data)->unsaved = true;
    look_for_quarantine(packs);
    int status = tables_load(packs);
    if (status == 0 && options->repaired)
        status = index_rebuild(packs, options->is_witness);
    if (status == 0)
        status = rollback_load(packs);
    if (status < 0) {
        snprintf(error, error_size, "--data %s: the index of chunks cannot be read: %s",
                 options->data, strerror(-status));
        return status;
    }
    if (configure_disks(packs, options->disks) < 0) {
        snprintf(error, error_size,
                 "--disk: a node can have %d disks, including failed ones that still have chunks",
                 DISKS_MAX - 1);
        return -E2BIG;
    }
    find_disks(packs);
    if (packs->refusal < 0) {
        snprintf(error, error_size, "%s", packs->refusal_text);
        return packs->refusal;
    }
    if (options->repaired)
        search_packs(packs);
    packs->state = PACKS_IDLE;
    packs->host.readers = host->readers;
    return 0;
}
