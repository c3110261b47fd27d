/* packs_rollback: protects the disks from an index that is older than they are, as after a restore
 * of only the data directory.
 *
 * In every state but the first, nothing is punched or unlinked in the packs that this process has
 * not created, so the newer data directory can be put back. Their gaps are searched once, and each
 * body in them gets a row ROW_UNKNOWN. When a recovery brings the head of such a body, the commit
 * attaches the body instead of listing it as missing.
 *
 *   State                 Entered when                     Ends, after the search, when
 *   ROLLBACK_NONE
 *   ROLLBACK_POSSIBLE     a disk has packs, but no serial  no body is unknown, or all peers confirm
 *   ROLLBACK_PROVEN       a disk's serial is ahead         never; one of the next two follows
 *   ROLLBACK_RECOVERING   a member knows a later state     the node has recovered, and any loss
 *                                                          of that recovery is acknowledged
 *   ROLLBACK_UNRESOLVED   no member can bring the heads    the administrator removes KEEP_FILE
 *   ROLLBACK_ENDING       one of those ends                the rows are removed
 *
 *   ROW_ROLLBACK       -> the state, and whether a loss is still to be recorded (1 byte each)
 *   ROW_UNKNOWN, key   -> the body's place, as in ROW_PLACE */
#include <fcntl.h>
#include <unistd.h>

#include "io/disks/packs.h"
#include "io/recovery/quarantine.h"
#include "io/store/stores.h"

enum { REMOVED_ROWS_MAX = 16384 /* index rows removed per tick */ };

static const uint8_t state_key = ROW_ROLLBACK;

/* ---- the stored state ---- */

void rollback_row(struct batch *rows, const struct packs *packs)
{
    const uint8_t value[] = {(uint8_t)packs->rollback.state,
                             packs->rollback.loss_notice != NOTICE_NOT_DUE};
    batch_put(rows, ROCKSDB_BODY_INDEX, slice_of(&state_key, 1), slice_of(value, sizeof value));
}

void rollback_save(struct packs *packs)
{
    struct batch rows = {0};
    rollback_row(&rows, packs);
    for (size_t i = 0; i < packs->disk_count; i++)
        if (packs->disks[i]->serial.committed != 0)
            serial_row(&rows, packs->disks[i], packs->disks[i]->serial.committed);
    packs->rollback.unsaved = index_write(packs->host.store, NULL, 0, &rows) < 0;
    if (!packs->rollback.unsaved)
        packs->host.want_sync(packs->host.arg);
    batch_free(&rows);
}

static void set_state(struct packs *packs, enum rollback_state state)
{
    attempt_release(&packs->rollback.reads);
    packs->rollback.state = state;
    packs->rollback.unsaved = true;
    packs->host.changed(packs->host.arg);
}

/* Schedules a search for unindexed chunks in each pack file that the index may not fully cover. */
static void search_all(struct packs *packs)
{
    for (size_t i = 0; i < packs->disk_count; i++) {
        struct disk *disk = packs->disks[i];
        disk->must_list = true;
        for (size_t j = 0; j < disk->pack_count; j++) {
            struct pack *pack = disk->table[j];
            if (pack->is_own || !pack->must_sweep)
                continue;
            pack->must_search = true;
            pack_want_tidy(pack);
        }
    }
}

int rollback_load(struct packs *packs)
{
    struct blob *value = NULL;
    int status = index_read(packs->host.store, ROCKSDB_BODY_INDEX, slice_of(&state_key, 1), &value);
    if (status == 0)
        packs->rollback.state = value->size > 0 && value->data[0] <= ROLLBACK_ENDING
                                    ? (enum rollback_state)value->data[0]
                                    : ROLLBACK_PROVEN;
    if (status == 0 && value->size > 1 && value->data[1] != 0)
        packs->rollback.loss_notice = NOTICE_DUE;
    blob_unref(&value);
    packs->rollback.is_certain = packs->rollback.state > ROLLBACK_POSSIBLE;
    if (rollback_is_open(packs))
        search_all(packs);
    return status == -ENOENT ? 0 : status;
}

void rollback_suspect(struct packs *packs, enum rollback_state state)
{
    if (state != ROLLBACK_POSSIBLE || !rollback_is_open(packs))
        set_state(packs, state);
    packs->rollback.is_certain = packs->rollback.is_certain || state != ROLLBACK_POSSIBLE;
    packs->rollback.unsaved = true; /* the caller may have raised a serial */
    search_all(packs);
}

bool rollback_explains(const struct pack *pack, int status)
{
    return pack->disk->packs->rollback.is_certain && !pack->is_own &&
           (pack->doubt != DOUBT_NONE || !pack->is_compared) &&
           (status == -EBADMSG || status == -ENOENT);
}

/* ---- unknown bodies ---- */

void unknown_add(struct index_update *update, struct slice key, const struct place *place)
{
    place_row(&update->rows, ROW_UNKNOWN, key, place);
}

struct place unknown_take(struct index_update *update, struct slice key)
{
    struct packs *packs = update->packs;
    struct place place, missing = {.state = PLACE_MISSING};
    if (!rollback_is_open(packs) || place_read(packs, ROW_UNKNOWN, key, &place) < 0 ||
        place.state != PLACE_GOOD)
        return missing;
    struct pack *pack = pack_find(disk_by_number(packs, place.disk), place.pack);
    if (pack == NULL)
        return missing;
    place_row(&update->rows, ROW_UNKNOWN, key, &(struct place){.state = PLACE_NONE});
    pack_doubt(pack, DOUBT_UNKNOWN); /* the row may be older than the file */
    return place;
}

static void removal_on_rows_read(struct attempt *reads)
{
    rollback_advance(container_of(reads, struct packs, rollback.reads));
}

/* Removes a batch of the ROW_UNKNOWN rows of unindexed chunks. Returns true once none is left. */
static bool remove_unknown_rows(struct packs *packs)
{
    const uint8_t first = ROW_UNKNOWN, end = ROW_UNKNOWN + 1;
    struct index_page page = {.limit = REMOVED_ROWS_MAX};
    struct batch rows = {0};
    struct attempt *reads = &packs->rollback.reads;
    if (attempt_waits(reads))
        return false;
    attempt_begin(reads, packs->host.readers, JOB_BACKGROUND, removal_on_rows_read);
    int status = index_page_read(&page, packs->host.store, ROCKSDB_BODY_INDEX, slice_of(&first, 1),
                                 slice_of(NULL, 0), slice_of(&end, 1));
    if (attempt_end(reads))
        attempt_release(reads);
    for (size_t i = 0; i < page.count; i++)
        batch_remove(&rows, ROCKSDB_BODY_INDEX, page.pairs[i].key);
    if (status == 0 && rows.count > 0)
        status = index_write(packs->host.store, NULL, 0, &rows);
    bool is_done = status == 0 && !page.more;
    batch_free(&rows);
    index_page_free(&page);
    return is_done;
}

/* ---- the administrator's decision ---- */

static bool create_keep_file(const struct disk *data)
{
    static const char text[] =
        "This data directory is older than the node's disks. While this file exists, the node "
        "frees\n"
        "no older chunks, so a newer copy of the directory can be put back. See toystore status.\n";
    int fd = disk_is_online(data)
                 ? openat(data->dir->fd, KEEP_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600)
                 : -1;
    if (fd < 0)
        return false;
    bool has_text = write(fd, text, sizeof text - 1) >= 0 || errno == ENOSPC;
    if (symlinkat(KEEP_FILE, data->dir->fd, QUARANTINE_KEEP_LINK) < 0 && errno != EEXIST)
        packs_log(data->packs, 1,
                  "cannot create %s/" QUARANTINE_KEEP_LINK ": %s; do not start an earlier release, "
                  "which would free the unknown chunks",
                  data->path, strerror(errno));
    bool is_durable = has_text && fsync(fd) == 0 && fsync(data->dir->fd) == 0;
    close(fd);
    return is_durable;
}

/* Returns true if the administrator has removed KEEP_FILE, but not the whole data directory. */
static bool keep_file_is_removed(const struct disk *data)
{
    return disk_is_online(data) && faccessat(data->dir->fd, KEEP_FILE, F_OK, 0) < 0 &&
           errno == ENOENT && faccessat(data->dir->fd, "db/CURRENT", F_OK, 0) == 0;
}

void rollback_report(struct packs *packs, struct body_report *ret)
{
    ret->keeps_unknown =
        packs->rollback.state == ROLLBACK_UNRESOLVED && !keep_file_is_removed(packs->disks[0]);
    /* With any other standing, the core has started. */
    ret->has_lost_writes =
        packs->rollback.loss_notice != NOTICE_NOT_DUE && packs->standing != INDEX_UNCONFIRMED;
    if (ret->has_lost_writes)
        packs->rollback.loss_notice = NOTICE_SHOWN;
}

void rollback_end_notice(struct packs *packs)
{
    if (packs->rollback.loss_notice != NOTICE_SHOWN)
        return;
    packs->rollback.loss_notice = NOTICE_NOT_DUE;
    packs->rollback.unsaved = true;
}

/* Creates KEEP_FILE, whose removal lets unindexed chunks be freed, and has a data loss recorded.
 * After a database repair, which records its own loss, aside-DATE takes the file's place. */
static void ask_administrator(struct packs *packs)
{
    bool has_aside = packs->was_repaired && packs->quarantine;
    if (!has_aside && !create_keep_file(packs->disks[0]))
        return;
    if (!has_aside)
        packs->rollback.loss_notice = NOTICE_DUE;
    set_state(packs, ROLLBACK_UNRESOLVED);
}

/* ---- the states ---- */

static bool is_searched(const struct packs *packs)
{
    for (size_t i = 0; i < packs->disk_count; i++)
        if (disk_must_search(packs->disks[i]))
            return false;
    return true;
}

static void follow_members(struct packs *packs)
{
    enum rollback_state state = packs->rollback.state;
    if (packs->standing != INDEX_SET_BACK && packs->standing != INDEX_RECOVERED)
        return;
    bool is_news = !packs->rollback.is_reported;
    packs->rollback.is_reported = true;
    /* Members that a single node has got since its rollback know nothing of the lost writes. */
    if (state == ROLLBACK_UNRESOLVED ? packs->standing == INDEX_SET_BACK
                                     : is_news || state == ROLLBACK_PROVEN)
        rollback_suspect(packs, ROLLBACK_RECOVERING);
}

bool packs_await_recovery(struct bodies *bodies)
{
    return container_of(bodies, struct packs, bodies)->rollback.state == ROLLBACK_RECOVERING;
}

void packs_set_recovery_lossy(struct bodies *bodies, bool is_lossy)
{
    container_of(bodies, struct packs, bodies)->rollback.is_lossy = is_lossy;
}

static bool may_end(const struct packs *packs)
{
    bool is_current = packs->standing == INDEX_CONFIRMED || packs->standing == INDEX_RECOVERED;
    switch (packs->rollback.state) {
    case ROLLBACK_POSSIBLE:
        return is_current || !packs->rollback.has_found;
    case ROLLBACK_RECOVERING:
        return packs->rollback.has_found ? is_current && !packs->rollback.is_lossy
                                         : is_current || packs->standing == INDEX_ALONE;
    case ROLLBACK_UNRESOLVED:
        return !packs->quarantine && keep_file_is_removed(packs->disks[0]);
    default:
        return false;
    }
}

/* Returns true if no member can restore the rolled-back index: this node is alone, or the members
 * confirm an index that a disk proves old, and so were rolled back too. */
static bool needs_administrator(const struct packs *packs)
{
    switch (packs->rollback.state) {
    case ROLLBACK_POSSIBLE:
    case ROLLBACK_RECOVERING: /* the disks may have been restored too */
        return packs->standing == INDEX_ALONE && packs->rollback.has_found;
    case ROLLBACK_PROVEN:
        return packs->standing == INDEX_ALONE || packs->standing == INDEX_CONFIRMED;
    default:
        return false;
    }
}

static void end_keeping(struct packs *packs)
{
    if (packs->rollback.state != ROLLBACK_POSSIBLE)
        packs_log(packs, 2, "the chunks that the database does not know are now freed");
    if (disk_is_online(packs->disks[0])) {
        unlinkat(packs->disks[0]->dir->fd, KEEP_FILE, 0);
        unlinkat(packs->disks[0]->dir->fd, QUARANTINE_KEEP_LINK, 0);
    }
    packs->rollback.has_found = false;
    set_state(packs, ROLLBACK_ENDING);
}

void rollback_advance(struct packs *packs)
{
    if (packs->state != PACKS_ACTIVE)
        return;
    follow_members(packs);
    if (needs_administrator(packs))
        ask_administrator(packs);
    else if (may_end(packs) && is_searched(packs))
        end_keeping(packs);
    if (packs->rollback.state == ROLLBACK_ENDING && remove_unknown_rows(packs))
        set_state(packs, ROLLBACK_NONE);
    if (packs->rollback.unsaved)
        rollback_save(packs);
}
