/* packs_read: loads bodies, and reads them back for the scrub and after a crash.
 *
 * A small body or a part of one is read on the loop if it is in the page cache; all others on the
 * disk's threads. A body that cannot be read becomes bad: it is listed as missing but keeps its
 * location, and becomes good again if a later read succeeds. */
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/bulk_buffer.h"
#include "base/clock.h"
#include "io/disks/packs.h"

enum { INSPECT_BODIES = 64, INSPECT_BYTES = 4 << 20, CACHED_PAUSE_MS = 10000 };

bool read_error_is_passing(int status)
{
    return status == -EMFILE || status == -ENFILE || status == -ENOMEM;
}

static void count_corrupt(struct disk *disk, struct slice key, const struct place *place,
                          int status)
{
    if (status != -EBADMSG)
        disk_suspect(disk);
    if (++disk->corrupt <= CORRUPT_LINES_MAX || (disk->corrupt & (disk->corrupt - 1)) == 0)
        packs_log(disk->packs, 0,
                  "disk %s: the stored copy of \"%.*s\" is damaged (packs/%08x, offset %u: %s); "
                  "%llu found on this disk",
                  disk->path, (int)min_size(key.size, 200), (const char *)key.data,
                  (unsigned)place->pack, (unsigned)place->offset,
                  status == -EBADMSG ? "wrong checksum" : strerror(-status),
                  (unsigned long long)disk->corrupt);
}

int body_note_read(struct disk *disk, struct slice key, const struct place *place, int status)
{
    struct index_update update = {.packs = disk->packs};
    struct place before, after = *place;
    after.state = status == 0 ? PLACE_GOOD : PLACE_BAD;
    if (status == 0 && place->state == PLACE_GOOD)
        return 0;
    int found = body_find(disk->packs, key, &before);
    if (found < 0 || !place_same(&before, place))
        return found < 0 ? found : 1;
    /* In an unverified tail, the page cache proves nothing, and a torn body is normal. */
    struct pack *pack = pack_ensure(disk, place->pack);
    bool in_tail = pack->state == PACK_UNVERIFIED && place->offset >= pack->synced;
    if (before.state == after.state || (status == 0 && in_tail))
        return 0;
    if (status < 0 && (!in_tail || pack->doubt == DOUBT_REPLACED) &&
        !rollback_explains(pack, status)) {
        count_corrupt(disk, key, place, status);
        disk->outdated += pack->doubt == DOUBT_REPLACED;
    }
    if (status < 0 && (pack->doubt == DOUBT_EDITED ||
                       pack->doubt == DOUBT_UNSTAMPED)) /* all are read, and at once */
        pack_doubt(pack, DOUBT_UNKNOWN);
    update_set(&update, key, &before, &after);
    return update_commit(&update, 0, NULL, 0);
}

/* ---- loads ---- */

struct read_job {
    struct job job;
    struct request *request; /* the request to answer; NULL once it has been answered */
    struct disk *disk;
    struct shared_fd *dir;
    struct pack_name name;
    struct place place;
    struct pack_range part;
    struct blob *key, *body;
    int status;
};

static off_t part_offset(const struct place *place, struct slice key, struct pack_range part)
{
    return (off_t)place->offset + PACK_HEADER_FIXED + (off_t)key.size + part.offset;
}

static void read_run(struct job *job)
{
    struct read_job *read = container_of(job, struct read_job, job);
    int fd = pack_open(&read->name, O_RDONLY);
    read->status = fd;
    if (fd < 0)
        return;
    struct slice key = blob_slice(read->key);
    read->body = bulk_new(read->part.size != 0 ? read->part.size : read->place.size);
    read->status = read->part.size != 0
                       ? pack_read_part(fd, part_offset(&read->place, key, read->part), read->body)
                       : pack_read_body(&read->name, fd, read->place.offset, key, read->body);
    close(fd);
}

static void read_end(struct read_job *read, struct request *request)
{
    struct disk *disk = read->disk;
    int noted = 0;
    request_detach(request);
    if (read_error_is_passing(read->status)) {
        request_finish(request, -EBUSY);
        return;
    }
    if (!read->job.cancelled && read->dir == disk->dir &&
        (read->part.size == 0 || read->status < 0))
        noted = body_note_read(disk, blob_slice(read->key), &read->place, read->status);
    if (read->job.cancelled || (read->status < 0 && noted == 1)) {
        read_begin(request);
        return;
    }
    request->body = blob_ref(read->body);
    request_finish(request, read->status < 0 ? -ENODATA : 0);
}

static void read_on_done(struct job *job)
{
    struct read_job *read = container_of(job, struct read_job, job);
    if (read->request != NULL)
        read_end(read, read->request);
    shared_fd_unref(read->disk, &read->dir);
    blob_unref(&read->key);
    blob_unref(&read->body);
    free(read);
}

static bool load_cached(struct request *request, struct disk *disk)
{
    uint64_t began_ms = monotonic_ms();
    if (!disk_is_online(disk) || !disk->can_read_cached || began_ms < disk->cached_reads_from_ms ||
        request->place.state != PLACE_GOOD || lane_stuck_ms(disk->lanes[LANE_READ]) > STALLED_MS)
        return false;
    struct pack_name name = pack_name_of(disk, disk->dir, request->place.pack);
    struct slice key = blob_slice(request->key);
    request->body = bulk_new(request->part.size != 0 ? request->part.size : request->place.size);
    int status = request->part.size != 0
                     ? pack_read_part_cached(
                           &name, part_offset(&request->place, key, request->part), request->body)
                     : pack_read_cached(&name, request->place.offset, key, request->body);
    if (status < 0)
        blob_unref(&request->body);
    /* A miss may start read-ahead, which waits while the device's queue is full. */
    if (monotonic_ms() - began_ms > INLINE_SLOW_MS)
        disk->cached_reads_from_ms = began_ms + CACHED_PAUSE_MS;
    return request->body != NULL;
}

static void load(struct request *request, struct disk *disk)
{
    bool background = (request->flags & BODY_BACKGROUND) != 0;
    if (disk->health == HEALTH_UNREADABLE) {
        request_finish(request, -ENODATA);
        return;
    }
    bool is_small = request->part.size != 0 || !is_offloaded(request->place.size);
    if (!background && is_small && load_cached(request, disk)) {
        request_finish(request, 0);
        return;
    }
    if (lane_jobs(disk->lanes[LANE_READ]) >= DISK_READS_MAX / (background ? 4 : 1)) {
        request_finish(request, -EBUSY);
        return;
    }
    struct read_job *read = base_alloc(sizeof *read);
    *read = (struct read_job){.job = {.run = read_run, .done = read_on_done},
                              .request = request,
                              .disk = disk,
                              .dir = disk_is_online(disk) ? shared_fd_ref(disk->dir)
                                                          : shared_fd_new(-1, disk->path),
                              .place = request->place,
                              .part = request->part,
                              .key = blob_ref(request->key)};
    read->name = pack_name_of(disk, read->dir, request->place.pack);
    request->job_link = &read->request;
    list_push_back(&disk->reads, &request->link);
    lane_submit(disk->lanes[LANE_READ], &read->job, background ? JOB_BACKGROUND : JOB_CLIENT);
}

static void read_on_row_read(struct attempt *reads)
{
    struct request *request = container_of(reads, struct request, index_reads);
    request_detach(request);
    read_begin(request);
}

void read_begin(struct request *request)
{
    struct packs *packs = request->packs;
    bool background = (request->flags & BODY_BACKGROUND) != 0;
    request->index_reads.rows.keeps_hits = true; /* for body_note_read() */
    attempt_begin(&request->index_reads, packs->host.readers,
                  background ? JOB_BACKGROUND : JOB_CLIENT, read_on_row_read);
    int status = body_find(packs, blob_slice(request->key), &request->place);
    if (!attempt_end(&request->index_reads))
        list_push_back(&packs->lookups, &request->link);
    else if (status == 0 && request->place.state == PLACE_NONE)
        request_finish(request, -ENOENT);
    else if (status < 0 || !place_located(&request->place))
        request_finish(request, -ENODATA);
    else if (request->kind == BODY_LOAD)
        load(request, disk_by_number(packs, request->place.disk));
    else
        confirm_begin(request, disk_by_number(packs, request->place.disk));
}

/* ---- reading bodies back from the platter ---- */

struct inspection {
    struct job job;
    struct pack *pack;
    struct shared_fd *dir;
    struct pack_name name;
    bool verifies, skims;
    uint32_t offset;
    struct attempt index_reads;
    struct index_page page; /* index rows that hold the keys of the bodies to read */
    struct {
        struct place place;
        struct slice key;
        int status;
    } bodies[INSPECT_BODIES];
    struct inspection_result result;
    void (*done)(struct pack *pack, const struct inspection_result *result);
};

static void drop_cache(int fd, const struct inspection *inspection)
{
    posix_fadvise(fd, inspection->offset, inspection->result.next - inspection->offset,
                  POSIX_FADV_DONTNEED);
}

static bool may_skip(const struct inspection *inspection, int fd, size_t index)
{
    const struct inspection_result *result = &inspection->result;
    const struct place *place = &inspection->bodies[index].place;
    size_t size = PACK_HEADER_FIXED + inspection->bodies[index].key.size + place->size;
    bool is_last = index + 1 == result->bodies && result->next == PACK_SIZE_MAX;
    return inspection->skims && !is_last && place->state == PLACE_GOOD && fd >= 0 &&
           pack_has_data(fd, (struct pack_range){place->offset, (uint32_t)size});
}

/* On a worker thread: reads and verifies the inspection's bodies, after an fsync if it `verifies`.
 * Drops them from the page cache first, because after a failed fsync the kernel keeps the lost
 * pages there, marked as clean. */
static void inspect_run(struct job *job)
{
    struct inspection *inspection = container_of(job, struct inspection, job);
    struct inspection_result *result = &inspection->result;
    int fd = pack_open(&inspection->name, O_RDONLY);
    if (read_error_is_passing(fd))
        result->status = fd;
    if (fd >= 0 && inspection->verifies)
        result->status = pack_sync(&inspection->name, fd, true);
    if (fd >= 0 && !inspection->skims)
        drop_cache(fd, inspection);
    for (size_t i = 0; i < result->bodies && result->status == 0; i++) {
        if (may_skip(inspection, fd, i))
            continue;
        const struct place *place = &inspection->bodies[i].place;
        struct blob *body = blob_new(place->size);
        inspection->bodies[i].status = fd < 0 ? fd
                                              : pack_read_body(&inspection->name, fd, place->offset,
                                                               inspection->bodies[i].key, body);
        blob_unref(&body);
    }
    if (fd >= 0 && !inspection->skims)
        drop_cache(fd, inspection);
    if (fd >= 0)
        close(fd);
}

static void inspection_free(struct inspection *inspection, struct disk *disk)
{
    shared_fd_unref(disk, &inspection->dir);
    attempt_release(&inspection->index_reads);
    index_page_free(&inspection->page);
    free(inspection);
}

static void inspect_on_done(struct job *job);

static void inspect_on_places_read(struct attempt *reads)
{
    inspect_on_done(&container_of(reads, struct inspection, index_reads)->job);
}

/* Reads the rows that body_note_read() will need. Returns false if threads have to fetch some. */
static bool inspect_read_places(struct inspection *inspection)
{
    struct packs *packs = inspection->pack->disk->packs;
    struct place place;
    attempt_begin(&inspection->index_reads, packs->host.readers, JOB_BACKGROUND,
                  inspect_on_places_read);
    for (size_t i = 0; i < inspection->result.bodies; i++)
        if (inspection->bodies[i].status < 0 || inspection->bodies[i].place.state != PLACE_GOOD)
            body_find(packs, inspection->bodies[i].key, &place);
    return attempt_end(&inspection->index_reads);
}

static void inspect_on_done(struct job *job)
{
    struct inspection *inspection = container_of(job, struct inspection, job);
    struct inspection_result *result = &inspection->result;
    struct pack *pack = inspection->pack;
    struct disk *disk = pack->disk;
    if (disk->packs->state != PACKS_CLOSED && !inspect_read_places(inspection))
        return;
    pack->jobs--;
    if (job->cancelled || inspection->dir != disk->dir)
        result->status = -ECANCELED;
    if (disk->packs->state != PACKS_CLOSED) {
        if (result->status < 0 && result->status != -ECANCELED &&
            !read_error_is_passing(result->status)) {
            disk_note_write_error(disk, result->status);
            disk_fail(disk, HEALTH_READ_ONLY, "fsync fails", result->status);
        }
        for (size_t i = 0; i < result->bodies && result->status == 0; i++) {
            int noted = body_note_read(disk, inspection->bodies[i].key,
                                       &inspection->bodies[i].place, inspection->bodies[i].status);
            result->status = noted < 0 ? noted : 0;
            result->unreadable += inspection->bodies[i].status < 0 && noted == 0;
        }
        inspection->done(pack, result);
    }
    inspection_free(inspection, disk);
}

static void inspect_on_page_read(struct attempt *reads);

/* Lists the bodies, and submits the job. Returns 0 also if threads have to fetch the list first. */
static int inspect_list(struct inspection *inspection)
{
    struct inspection_result *result = &inspection->result;
    const struct pack *pack = inspection->pack;
    struct index_page *page = &inspection->page;
    uint64_t bytes_max = inspection->skims ? UINT64_MAX : INSPECT_BYTES;
    *page = (struct index_page){.limit = INSPECT_BODIES};
    attempt_begin(&inspection->index_reads, pack->disk->packs->host.readers,
                  inspection->verifies ? JOB_CLIENT : JOB_BACKGROUND, inspect_on_page_read);
    int status =
        bodies_page(pack->disk, &(struct place){.pack = pack->number, .offset = inspection->offset},
                    pack->number + 1, page);
    if (!attempt_end(&inspection->index_reads))
        return 0;
    for (size_t i = 0; i < page->count && result->bytes < bytes_max && status == 0; i++) {
        struct place *place = &inspection->bodies[i].place;
        if (!location_decode(page->pairs[i], place, &inspection->bodies[i].key))
            return -EUCLEAN;
        result->bodies++;
        result->bytes += place->size;
        result->next = place->offset + pack_span(inspection->bodies[i].key.size, place->size);
    }
    if (result->bodies == page->count && !page->more)
        result->next = PACK_SIZE_MAX;
    if (status == 0)
        lane_submit(pack->disk->lanes[inspection->verifies ? LANE_SYNC : LANE_READ],
                    &inspection->job, JOB_BACKGROUND);
    return status;
}

static void inspect_on_page_read(struct attempt *reads)
{
    struct inspection *inspection = container_of(reads, struct inspection, index_reads);
    struct pack *pack = inspection->pack;
    struct disk *disk = pack->disk;
    bool is_closed = disk->packs->state == PACKS_CLOSED;
    int status = -ECANCELED;
    if (!is_closed && inspection->dir == disk->dir) {
        index_page_free(&inspection->page);
        status = inspect_list(inspection);
    }
    if (status == 0)
        return;
    pack->jobs--;
    inspection->result.status = status;
    if (!is_closed)
        inspection->done(pack, &inspection->result);
    inspection_free(inspection, disk);
}

static int inspection_start(struct pack *pack, uint32_t offset, bool verifies, bool skims,
                            unsigned tag,
                            void (*done)(struct pack *pack, const struct inspection_result *result))
{
    struct disk *disk = pack->disk;
    struct inspection *inspection = base_alloc(sizeof *inspection);
    inspection->job = (struct job){.run = inspect_run, .done = inspect_on_done};
    inspection->pack = pack;
    inspection->verifies = verifies;
    inspection->skims = skims;
    inspection->offset = offset;
    inspection->index_reads.rows.keeps_hits = true;
    inspection->result.tag = tag;
    inspection->done = done;
    inspection->dir = shared_fd_ref(disk->dir);
    inspection->name = pack_name_of(disk, disk->dir, pack->number);
    int status = inspect_list(inspection);
    if (status < 0)
        inspection_free(inspection, disk);
    else
        pack->jobs++;
    return status;
}

int inspect_begin(struct pack *pack, uint32_t offset, bool verifies, unsigned tag,
                  void (*done)(struct pack *pack, const struct inspection_result *result))
{
    return inspection_start(pack, offset, verifies, false, tag, done);
}

int skim_begin(struct pack *pack, uint32_t offset,
               void (*done)(struct pack *pack, const struct inspection_result *result))
{
    return inspection_start(pack, offset, false, true, 0, done);
}
