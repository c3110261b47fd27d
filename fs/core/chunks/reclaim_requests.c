/* reclaim_requests: deletes the garbage of a replaced file version: a SYNC of the replacing
 * version, a read that confirms this version, and a delete for each chunk and page. A failed step
 * is repeated after a pause. */
#include "fs/core/chunks/file_record.h"
#include "fs/core/chunks/unlink_sync_batch.h"
#include "fs/core/chunks/firm.h"
#include "fs/core/chunks/reclaim_priv.h"
#include "fs/core/chunks/record_chunk_refs.h"

#include "rules/read_result_snapshot_stamp.h"

#include <stdlib.h>

/* Adds `more`, 1 or -1, to the counts of reads and deletes in flight in `remains` and the mount. */
static void count_requests(struct remains *remains, int more)
{
    remains->open += (unsigned)more;
    remains->fs->chunks->reclaiming += (unsigned)more;
}

static void piece_key(struct file_key *ret, const struct piece *piece)
{
    if (piece->page)
        page_key(ret, &piece->remains->file, &piece->op);
    else
        chunk_key(ret, &piece->remains->file, &piece->op);
}

/* ---- making the replacing version durable, and then deleting the garbage ---- */

/* Forgets the lost replacing file version, so that the next read finds the current one. */
static void forget_version(struct remains *remains)
{
    extent_map_free(&remains->needed);
    remains->durable_record = (struct toystore_op){0};
    remains->own = remains->anchored = false;
}

static void pages_on_synced(void *arg, int error)
{
    struct remains *remains = arg;
    remains->backlog->syncs--;
    remains->open--;
    if (error == FIRM_VANISHED)
        forget_version(remains);
    if (error < 0)
        remains_fail(remains);
    else
        remains->needed.has_unsynced_pages = false;
    remains_schedule(remains);
    reclaim_run(remains->fs);
}

/* Syncs the replacing file version's extent pages outside a batch: they may need many requests. */
static void sync_pages(struct remains *remains)
{
    struct firm *sync_set = firm_new(remains->fs);
    list_remove(&remains->queued);
    remains->backlog->syncs++;
    remains->open++;
    firm_map(sync_set, &remains->needed);
    firm_attempt(sync_set, pages_on_synced, remains);
}

/* One SYNC request for the replacing versions of several files. */
struct sync_batch {
    size_t count, key_count;
    struct remains *members[RECLAIM_BATCH_MAX];
};

static void batch_on_synced(void *arg, const struct toystore_result *result)
{
    struct sync_batch *batch = arg;
    struct fs *fs = batch->members[0]->fs;
    batch->members[0]->backlog->syncs--;
    for (size_t i = 0; i < batch->count; i++) {
        struct remains *remains = batch->members[i];
        remains->open--;
        struct file_key record;
        file_record_key(&record, &remains->file);
        if (result->status == TOYSTORE_INDETERMINATE &&
            (batch->count == 1 || sync_reports_lost(result, file_key_slice(&record))))
            forget_version(remains);
        if (result->status != TOYSTORE_OK) {
            remains_fail(remains);
        } else {
            for (size_t j = 0; j < remains->asked.count; j++)
                remains->asked.items[j]->synced = true;
            remains->synced = remains->asked_all;
        }
        segments_free(&remains->asked);
        remains_schedule(remains);
    }
    free(batch);
    reclaim_run(fs);
}

/* Returns the batch limit: 64, then 8 and 1 on retries, because one key can fail a whole SYNC. */
static size_t batch_size_max(const struct remains *remains)
{
    return remains->tries < 2 ? (size_t)RECLAIM_BATCH_MAX >> (3 * remains->tries) : 1;
}

/* Moves files from backlog->to_sync into `batch`, and as many unsynced chunks as one SYNC takes. */
static void batch_fill(struct sync_batch *batch, struct backlog *backlog)
{
    struct map records = {0};
    size_t size_max = RECLAIM_BATCH_MAX;
    while (!list_empty(&backlog->to_sync) && batch->key_count + 1 < RECLAIM_KEYS_MAX) {
        struct remains *remains = container_of(backlog->to_sync.next, struct remains, queued);
        struct file_key key;
        file_record_key(&key, &remains->file);
        size_max = min_size(size_max, batch_size_max(remains));
        if (batch->count >= size_max || map_get(&records, file_key_slice(&key)) ||
            !extent_map_pages_are_durable(&remains->needed))
            break;
        map_put(&records, file_key_slice(&key), remains);
        list_remove(&remains->queued);
        size_t limit = RECLAIM_KEYS_MAX - 1 - batch->key_count;
        extent_map_unsynced(&remains->needed, limit, &remains->asked);
        remains->asked_all = remains->asked.count < limit;
        remains->open++;
        batch->members[batch->count++] = remains;
        batch->key_count += 1 + remains->asked.count;
    }
    map_free(&records);
}

void reclaim_sync_next_batch(struct fs *fs, struct backlog *backlog)
{
    struct remains *first = container_of(backlog->to_sync.next, struct remains, queued);
    if (!extent_map_pages_are_durable(&first->needed)) {
        sync_pages(first);
        return;
    }
    struct sync_batch *batch = base_alloc(sizeof *batch);
    batch_fill(batch, backlog);
    size_t count = batch->key_count;
    struct file_key *texts = base_alloc(count * sizeof *texts);
    struct toystore_bytes *keys = base_alloc(count * sizeof *keys);
    struct toystore_op *ops = base_alloc(count * sizeof *ops);
    for (size_t i = 0, at = 0; i < batch->count; i++) {
        const struct remains *remains = batch->members[i];
        ops[at] = remains->durable_record;
        file_record_key(&texts[at++], &remains->file);
        for (size_t j = 0; j < remains->asked.count; j++)
            segment_key(remains->asked.items[j], &texts[at++]);
    }
    for (size_t i = 0; i < count; i++)
        keys[i] = bytes_of(file_key_slice(&texts[i]));
    backlog->syncs++;
    struct toystore_request request = {
        .type = TOYSTORE_SYNC, .key = keys[0], .keys = keys, .key_count = count, .key_ops = ops};
    fs_submit(fs, &request, batch_on_synced, batch);
    free(ops);
    free(keys);
    free(texts);
}

/* Marks this garbage as safe to delete, and also the file's earlier garbage that the same durable
 * version is known not to use. */
static void now_durable(struct remains *remains)
{
    const struct list *all = remains_of_file(remains->fs, &remains->file);
    assert(all != NULL);
    for (struct list *link = all->next; link != &remains->of_file; link = link->next) {
        struct remains *earlier = container_of(link, struct remains, of_file);
        if (!earlier->durable && earlier->own && remains->own &&
            op_equal(&earlier->record, &remains->record)) {
            earlier->synced = earlier->durable = true;
            earlier->unused_us = remains->unused_us;
            remains_schedule(earlier);
        }
    }
    remains->durable = true;
}

static void check_on_searched(void *arg, int result)
{
    struct remains *remains = arg;
    count_requests(remains, -1);
    if (result == RECORD_USES_PIECE)
        remains_forget_garbage(remains);
    else if (result < 0)
        remains_fail(remains);
    else
        now_durable(remains);
    remains_schedule(remains);
    reclaim_run(remains->fs);
}

/* Checks that a version of another mount uses none of the garbage. It could if a power cut has
 * brought back the replaced version, and that mount has built on it. */
static void check_version(struct remains *remains, const struct toystore_version *version)
{
    struct piece_list garbage = {0};
    LIST_ITEMS (const struct piece, piece, &remains->garbage, link)
        piece_list_add(&garbage, piece->op, piece->page);
    count_requests(remains, 1);
    record_uses_pieces(remains->fs, &remains->file, slice_from(version->value), &garbage,
                       check_on_searched, remains);
    piece_list_free(&garbage);
}

static void reclaim_looked(void *arg, const struct toystore_result *result)
{
    struct remains *remains = arg;
    const struct toystore_version *shown = result->status == TOYSTORE_OK ? result->versions : NULL;
    bool answered = result->status == TOYSTORE_NOT_FOUND || (shown && result->version_count == 1);
    struct toystore_op op = shown ? shown->op : (struct toystore_op){0};
    count_requests(remains, -1);
    remains->unused_us = result_stamp(result);
    bool ours = op_equal(&op, &remains->record) || op_equal(&op, &remains->asked_record);
    if (!answered || result->sloppy) {
        remains_fail(remains);
    } else if (!ours && remains->anchored) { /* the replaced version cannot return */
        remains->durable = true;
    } else if (!ours && op_equal(&remains->record, &remains->asked_record)) { /* is it durable? */
        remains->record = remains->durable_record = op;
        remains->own = remains->synced = false;
        remains_fail(remains);
    } else if (ours && shown && !remains->own) {
        check_version(remains, shown);
        return;
    } else if (ours) {
        now_durable(remains);
    } /* else overtaken: by one of ours, or by who was faster */
    remains_schedule(remains);
    reclaim_run(remains->fs);
}

void reclaim_look_again(struct remains *remains)
{
    remains->asked_record = remains->record;
    struct file_key key;
    file_record_key(&key, &remains->file);
    count_requests(remains, 1);
    fs_get(remains->fs, file_key_slice(&key), 1, reclaim_looked, remains);
}

static void deleted(void *arg, const struct toystore_result *result)
{
    struct piece *piece = arg;
    struct remains *remains = piece->remains;
    count_requests(remains, -1);
    if (result->status == TOYSTORE_OK) {
        remains_free_piece(piece);
    } else {
        list_push_back(&remains->garbage, &piece->link);
        remains_fail(remains);
    }
    remains_schedule(remains);
    reclaim_run(remains->fs);
}

/* The deletion is dated from the version that does without the piece. A snapshot since then does
 * not retain it, however long an open file has kept it. */
void reclaim_delete_one(struct remains *remains)
{
    struct piece *piece = container_of(remains->garbage.next, struct piece, link);
    list_remove(&piece->link);
    struct file_key key;
    piece_key(&key, piece);
    struct toystore_request request = {.type = TOYSTORE_STORE,
                                       .key = bytes_of(file_key_slice(&key)),
                                       .after = remains->unused_us,
                                       .change = TOYSTORE_DELETE,
                                       .exclusive = true,
                                       .kind = TOYSTORE_INTERNAL};
    count_requests(remains, 1);
    fs_submit(remains->fs, &request, deleted, piece);
}
