/* packs_space_reclaim: gives the space of freed bodies back, one chore per disk at a time.
 *
 * A freed range is punched once its commit is durable, and an empty pack is unlinked. The list of
 * ranges is in memory only. Where it is lost, by a crash or an absent disk, the pack's row says so,
 * and the pack is swept: all its gaps between indexed bodies are punched. Before that, the gaps of
 * a pack that the index may have forgotten are searched for missing bodies. A pack in which
 * the index may lack needed bodies is neither swept nor unlinked; see pack_is_kept(). */
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "io/disks/packs.h"

enum { PUNCHES_MAX = 256, PAGE_ROWS = 8192 };

struct finding {
    struct blob *key; /* key of the body that was found; NULL for CHORE_LIST */
    struct place place;
};

struct chore {
    struct job job;
    enum chore_kind { CHORE_PUNCH, CHORE_UNLINK, CHORE_SEARCH, CHORE_LIST } kind;
    struct disk *disk;
    struct pack *pack; /* the pack to work on; NULL for CHORE_LIST */
    struct shared_fd *dir;
    struct pack_name name;
    /* True if the punches are fsynced. An unstable pack needs no fsync, since all its gaps are
     * punched after a crash. */
    bool syncs;
    struct buf ranges, findings;
    struct attempt index_reads; /* non-blocking index lookups of the bodies that were found */
    struct pack_watch watch;    /* detects outside changes of the file during CHORE_PUNCH */
    bool has_opened;
    int status;
};

void pack_want_tidy(struct pack *pack)
{
    list_remove(&pack->untidy);
    list_push_back(&pack->disk->untidy, &pack->untidy);
}

void pack_want_sweep(struct pack *pack)
{
    struct packs *packs = pack->disk->packs;
    pack->must_sweep = true;
    pack->sweep_generation = packs->generation;
    pack_seal(pack);
    pack_want_tidy(pack);
    packs->host.want_sync(packs->host.arg);
}

void pack_free_range(struct pack *pack, struct pack_range range)
{
    struct packs *packs = pack->disk->packs;
    if (!disk_is_online(pack->disk)) {
        pack_want_sweep(pack);
        return;
    }
    ARRAY_RESERVE(pack->freed, pack->freed_count, pack->freed_capacity, 4);
    pack->freed[pack->freed_count++] = (struct freed_range){range, packs->generation};
    if (pack->freed_count == 1)
        pack_want_tidy(pack);
    packs->host.want_sync(packs->host.arg);
}

bool pack_is_kept(const struct pack *pack)
{
    const struct packs *packs = pack->disk->packs;
    if (pack->is_own)
        return false;
    /* On a node with peers, a disk's serial may lag by a second, so only they can tell a very
     * recent image from a power cut. */
    return packs->quarantine || packs->rollback.state != ROLLBACK_NONE ||
           (pack->has_tail && packs->standing == INDEX_UNCONFIRMED);
}

void tidy_release(struct disk *disk)
{
    LIST_ITEMS (struct pack, pack, &disk->kept, untidy)
        if (!pack_is_kept(pack))
            pack_want_sweep(pack); /* which waits until the end of a rollback is durable */
}

bool disk_must_search(const struct disk *disk)
{
    if (!disk_is_online(disk))
        return false;
    LIST_EACH(link, &disk->untidy)
    if (container_of(link, struct pack, untidy)->must_search)
        return true;
    return disk->must_list;
}

/* ---- on the thread ---- */

static void found_body(void *arg, uint32_t offset, const struct pack_header *header)
{
    struct chore *chore = arg;
    struct finding finding = {blob_copy(header->key),
                              {PLACE_GOOD, 0, chore->name.number, offset, header->size}};
    buf_append(&chore->findings, &finding, sizeof finding);
}

static void found_pack(void *arg, uint32_t number)
{
    struct chore *chore = arg;
    buf_append(&chore->findings, &(struct finding){.place.pack = number}, sizeof(struct finding));
}

static int visit_ranges(struct chore *chore)
{
    struct slice ranges = buf_slice(&chore->ranges);
    int status = 0, fd = pack_open(&chore->name, chore->kind == CHORE_PUNCH ? O_RDWR : O_RDONLY);
    if (fd < 0)
        return fd == -ENOENT ? 0 : fd;
    chore->has_opened = true;
    chore->watch.before = pack_stamp_of(fd);
    for (size_t at = 0; at < ranges.size && status == 0; at += sizeof(struct pack_range)) {
        struct pack_range range;
        memcpy(&range, ranges.data + at, sizeof range);
        if (chore->kind == CHORE_PUNCH)
            status = pack_punch(fd, range);
        else
            pack_search(&chore->name, fd, range, found_body, chore);
    }
    if (status == 0 && chore->syncs && fsync(fd) < 0)
        status = -errno;
    chore->watch.after = pack_stamp_of(fd);
    close(fd);
    return status;
}

static void chore_run(struct job *job)
{
    struct chore *chore = container_of(job, struct chore, job);
    if (chore->kind == CHORE_LIST)
        chore->status = pack_list(chore->dir->fd, found_pack, chore);
    else if (chore->kind == CHORE_UNLINK)
        chore->status = pack_unlink(&chore->name);
    else
        chore->status = visit_ranges(chore);
}

/* ---- results ---- */

/* Whether a drain that an old index does not know may have moved the body from `known` to `found`.
 */
static bool may_have_moved(struct packs *packs, const struct place *known,
                           const struct place *found)
{
    struct disk *disk = disk_by_number(packs, known->disk);
    const struct pack *pack = pack_find(disk, known->pack);
    if (!rollback_is_open(packs) || known->disk == found->disk || known->size != found->size)
        return false;
    return !disk_is_online(disk) || pack == NULL || !pack->is_compared || pack->doubt != DOUBT_NONE;
}

static int adopt_body(struct pack *pack, struct finding *finding)
{
    struct packs *packs = pack->disk->packs;
    struct index_update update = {.packs = packs};
    struct slice key = blob_slice(finding->key);
    struct place before;
    int status = body_find(packs, key, &before);
    finding->place.disk = pack->disk->number;
    if (status < 0 || (before.state == PLACE_NONE && !rollback_is_open(packs)) ||
        (before.state == PLACE_GOOD && !may_have_moved(packs, &before, &finding->place)))
        return status;
    if (before.state == PLACE_NONE) {
        unknown_add(&update, key, &finding->place);
        packs->rollback.has_found = packs->rollback.has_found || pack->has_tail;
    } else {
        update_set(&update, key, &before, &finding->place);
    }
    status = update_commit(&update, 0, NULL, 0);
    packs->adopted += status == 0 && before.state == PLACE_MISSING;
    packs->scrubbed++;
    return status;
}

/* Adds what a chore found on the disk to the index: bodies that were missing or bad, and unknown
 * packs. Adds nothing if `status` is an error. Frees the findings' keys in any case. */
static int take_findings(struct chore *chore, int status)
{
    struct slice findings = buf_slice(&chore->findings);
    for (size_t at = 0; at < findings.size; at += sizeof(struct finding)) {
        struct finding finding;
        memcpy(&finding, findings.data + at, sizeof finding);
        if (status == 0 && finding.key != NULL)
            status = adopt_body(chore->pack, &finding);
        else if (status == 0 && pack_find(chore->disk, finding.place.pack) == NULL)
            pack_save(pack_ensure(chore->disk, finding.place.pack));
        blob_unref(&finding.key);
    }
    return status;
}

static void chore_end(struct chore *chore, int status)
{
    struct disk *disk = chore->disk;
    struct pack *pack = chore->pack;
    disk->tidy_error = status;
    if (status < 0) {
        disk->paused = true;
        disk_suspect(disk);
        if (pack != NULL)
            pack_want_sweep(pack);
    } else if (pack == NULL) {
        disk->must_list = false;
        disk_save(disk);
    } else if (chore->kind == CHORE_UNLINK) {
        pack_forget(pack);
    } else {
        pack->must_search = pack->must_search && chore->kind != CHORE_SEARCH;
        pack_save(pack);
    }
    disk->packs->host.reclaimed(disk->packs->host.arg);
    disk_advance(disk);
    packs_resume_after_search(disk->packs);
}

static void chore_on_done(struct job *job);

static void chore_on_places_read(struct attempt *reads)
{
    chore_on_done(&container_of(reads, struct chore, index_reads)->job);
}

/* Reads the rows that adopt_body() will need. Returns false if threads have to fetch some. */
static bool chore_read_places(struct chore *chore)
{
    struct packs *packs = chore->disk->packs;
    struct slice findings = buf_slice(&chore->findings);
    chore->index_reads.rows.keeps_hits = true;
    attempt_begin(&chore->index_reads, packs->host.readers, JOB_BACKGROUND, chore_on_places_read);
    for (size_t at = 0; at < findings.size; at += sizeof(struct finding)) {
        struct finding finding;
        memcpy(&finding, findings.data + at, sizeof finding);
        if (finding.key != NULL)
            body_find(packs, blob_slice(finding.key), &finding.place);
    }
    return attempt_end(&chore->index_reads);
}

static void chore_on_done(struct job *job)
{
    struct chore *chore = container_of(job, struct chore, job);
    struct disk *disk = chore->disk;
    bool closed = disk->packs->state == PACKS_CLOSED;
    if (!closed && !chore_read_places(chore))
        return;
    int status = take_findings(
        chore, closed || job->cancelled || chore->dir != disk->dir ? -ECANCELED : chore->status);
    disk_work_end(disk, WORK_TIDY);
    if (chore->pack != NULL)
        chore->pack->tidying = false;
    if (!closed && chore->pack != NULL && chore->kind == CHORE_PUNCH && chore->has_opened)
        pack_changed(chore->pack, &chore->watch);
    if (!closed)
        chore_end(chore, status);
    stages_dispatch(disk->packs);
    shared_fd_unref(disk, &chore->dir);
    buf_free(&chore->ranges);
    buf_free(&chore->findings);
    attempt_release(&chore->index_reads);
    free(chore);
}

/* ---- deciding ---- */

/* Starts a background chore on the disk or pack. Takes over `ranges`. */
static void chore_begin(struct disk *disk, struct pack *pack, enum chore_kind kind,
                        struct buf *ranges)
{
    struct chore *chore = base_alloc(sizeof *chore);
    *chore = (struct chore){.job = {.run = chore_run, .done = chore_on_done},
                            .kind = kind,
                            .disk = disk,
                            .pack = pack,
                            .dir = shared_fd_ref(disk->dir),
                            .ranges = *ranges};
    *ranges = (struct buf){0};
    disk_work_begin(disk, WORK_TIDY);
    if (pack != NULL) {
        chore->name = pack_name_of(disk, disk->dir, pack->number);
        chore->syncs = kind == CHORE_PUNCH && pack->state == PACK_STABLE;
        chore->watch = pack_watch_change(pack);
        pack->tidying = true;
        pack_want_tidy(pack); /* the others go first next time */
    }
    lane_submit(disk->lanes[LANE_CHORE], &chore->job, JOB_BACKGROUND);
}

static void add_range(struct buf *ranges, uint32_t from, uint32_t to)
{
    if (to > from)
        buf_append(ranges, &(struct pack_range){from, to - from}, sizeof(struct pack_range));
}

/* Lists the gaps between the pack's bodies, and corrects its counts. */
static int find_gaps(struct pack *pack, struct buf *gaps)
{
    struct place place = {.pack = pack->number};
    uint32_t end = 0, bodies = 0, bad = 0;
    uint64_t bytes = 0;
    int status = 0;
    for (bool more = true; more && status == 0; place.offset++) {
        struct index_page page = {.limit = PAGE_ROWS};
        status = bodies_page(pack->disk, &place, pack->number + 1, &page);
        for (size_t i = 0; i < page.count && status == 0; i++) {
            struct slice key;
            if (!location_decode(page.pairs[i], &place, &key)) {
                status = -EUCLEAN;
                break;
            }
            add_range(gaps, end, place.offset);
            end = (uint32_t)max_u64(end, place.offset + pack_span(key.size, place.size));
            bodies++;
            bad += place.state == PLACE_BAD;
            bytes += place.size;
        }
        more = page.more;
        index_page_free(&page);
    }
    add_range(gaps, end, PACK_SIZE_MAX);
    if (status == 0)
        pack_count(pack, bodies, bad, bytes);
    return status;
}

/* The pack may have changed meanwhile, so tidy_pack() decides again. */
static void gaps_on_rows_read(struct attempt *reads)
{
    struct disk *disk = container_of(reads, struct disk, tidy_reads);
    disk_work_end(disk, WORK_TIDY);
    disk_advance(disk);
    if (!attempt_waits(reads))
        attempt_release(reads);
}

/* Starts a chore that punches or searches the gaps between the pack's bodies, or unlinks the pack.
 * The index, and not the counts, decides whether the pack is empty; if it is not, an unlink becomes
 * a sweep. */
static void gaps_begin(struct pack *pack, enum chore_kind kind)
{
    struct disk *disk = pack->disk;
    struct buf gaps = {0};
    attempt_begin(&disk->tidy_reads, disk->packs->host.readers, JOB_BACKGROUND, gaps_on_rows_read);
    int status = find_gaps(pack, &gaps);
    if (!attempt_end(&disk->tidy_reads)) {
        disk_work_begin(disk, WORK_TIDY);
        buf_free(&gaps);
        return;
    }
    attempt_release(&disk->tidy_reads);
    disk->tidy_error = status;
    if (status < 0) {
        disk->paused = true;
    } else if (kind == CHORE_UNLINK && pack->bodies > 0) {
        pack_want_sweep(pack);
    } else {
        if (kind == CHORE_UNLINK)
            pack_set_state(pack, PACK_STABLE);
        pack->must_sweep = pack->must_sweep && kind == CHORE_SEARCH;
        pack->has_tail = pack->has_tail && kind == CHORE_SEARCH;
        pack->freed_count = 0;
        disk->tidy_generation = 0;
        chore_begin(disk, pack, kind, &gaps);
    }
    buf_free(&gaps);
}

static void punch_begin(struct pack *pack)
{
    struct buf ranges = {0};
    size_t count = 0;
    pack->disk->tidy_generation = pack->freed[0].generation;
    for (; count < min_size(pack->freed_count, PUNCHES_MAX) &&
           pack->freed[count].generation <= pack->disk->packs->durable;
         count++)
        buf_append(&ranges, &pack->freed[count].range, sizeof(struct pack_range));
    pack->freed_count -= count;
    memmove(pack->freed, pack->freed + count, pack->freed_count * sizeof *pack->freed);
    chore_begin(pack->disk, pack, CHORE_PUNCH, &ranges);
}

static void tidy_pack(struct pack *pack)
{
    struct disk *disk = pack->disk;
    const struct packs *packs = disk->packs;
    if (packs->rollback.state != ROLLBACK_NONE && !pack->is_own && pack->freed_count > 0) {
        pack->freed_count = 0; /* a newer index may need even the bodies that this one frees */
        pack_want_sweep(pack);
    }
    bool is_kept = pack_is_kept(pack);
    bool idle =
        pack->tickets == 0 && pack->writes == 0 && pack->jobs == 0 && list_empty(&pack->waiting);
    bool all_durable =
        pack->sweep_generation <= packs->durable &&
        (pack->freed_count == 0 || pack->freed[pack->freed_count - 1].generation <= packs->durable);
    bool gaps_known = idle && pack->state == PACK_STABLE && pack->freed_count == 0;
    pack->must_search = pack->must_search && (packs->missing > 0 || rollback_is_open(packs));
    if (pack->bodies == 0 && idle && all_durable && !pack->must_search && !is_kept) {
        gaps_begin(pack, CHORE_UNLINK);
    } else if (pack->freed_count > 0) {
        if (pack->freed[0].generation <= packs->durable)
            punch_begin(pack);
    } else if (pack->must_search) {
        if (gaps_known)
            gaps_begin(pack, CHORE_SEARCH);
    } else if (is_kept && (pack->must_sweep || pack->bodies == 0)) {
        list_remove(&pack->untidy);
        list_push_back(&disk->kept, &pack->untidy);
    } else if (pack->must_sweep) {
        if (gaps_known && all_durable)
            gaps_begin(pack, CHORE_PUNCH);
    } else if (pack->bodies > 0) {
        list_remove(&pack->untidy);
        free(pack->freed);
        pack->freed = NULL;
        pack->freed_capacity = 0;
    }
}

void tidy_advance(struct disk *disk)
{
    if (!disk_is_online(disk) || disk_runs(disk, WORK_TIDY) || disk->paused)
        return;
    if (disk->must_list) {
        chore_begin(disk, NULL, CHORE_LIST, &(struct buf){0});
        return;
    }
    LIST_ITEMS (struct pack, pack, &disk->untidy, untidy) {
        tidy_pack(pack);
        if (disk_runs(disk, WORK_TIDY) || disk->paused)
            return;
    }
}

int disk_purged(const struct disk *disk, uint64_t generation)
{
    if (!disk_is_configured(disk) && disk->number != DATA_DISK)
        return 0;
    LIST_ITEMS (const struct pack, pack, &disk->untidy, untidy)
        if (pack->must_sweep || (pack->tidying && disk->tidy_generation <= generation) ||
            (pack->freed_count > 0 && pack->freed[0].generation <= generation))
            return !disk_is_online(disk) || (disk->paused && disk->tidy_error < 0) ? -EIO : -EAGAIN;
    /* The purge itself reports aside-DATE. */
    return list_empty(&disk->kept) || disk->packs->quarantine ? 0 : -EINPROGRESS;
}
