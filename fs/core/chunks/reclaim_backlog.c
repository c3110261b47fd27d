/* reclaim_backlog: creates, indexes and frees `struct remains`, the garbage chunks and pages of
 * replaced file versions, and serializes them for a handover. It sends no request. */
#include "fs/core/chunks/extent_map_mount_handover.h"
#include "fs/core/chunks/file_record.h"
#include "fs/core/chunks/reclaim_priv.h"

#include <stdlib.h>

struct backlog *reclaim_backlog(const struct fs *fs)
{
    const struct list *all = &fs->chunks->garbage;
    return list_empty(all) ? NULL : container_of(all->next, struct remains, link)->backlog;
}

static struct backlog *backlog_new(struct fs *fs)
{
    struct backlog *backlog = base_alloc(sizeof *backlog);
    list_init(&backlog->to_ask);
    list_init(&backlog->to_store);
    list_init(&backlog->to_sync);
    list_init(&backlog->ready);
    list_init(&backlog->unnamed);
    reclaim_throttle_init(&backlog->throttle, fs);
    return backlog;
}

static void backlog_free(struct backlog *backlog)
{
    assert(backlog->overdue == 0 && backlog->files.count == 0);
    reclaim_throttle_release(&backlog->throttle, true);
    census_cancel(&backlog->census);
    heap_free(&backlog->waiting);
    map_free(&backlog->files);
    free(backlog);
}

struct remains *remains_new(struct fs *fs, const struct toystore_op *file)
{
    struct backlog *backlog = reclaim_backlog(fs);
    struct remains *remains = base_alloc(sizeof *remains);
    *remains = (struct remains){.fs = fs,
                                .backlog = backlog ? backlog : backlog_new(fs),
                                .file = *file,
                                .begun_ns = fs_clock_ns(fs)};
    list_init(&remains->garbage);
    list_push_back(&fs->chunks->garbage, &remains->link);
    return remains;
}

struct list *remains_of_file(const struct fs *fs, const struct toystore_op *file)
{
    const struct backlog *backlog = reclaim_backlog(fs);
    struct file_key key;
    file_record_key(&key, file);
    return backlog ? map_get(&backlog->files, file_key_slice(&key)) : NULL;
}

void remains_join_file(struct remains *remains)
{
    struct list *all = remains_of_file(remains->fs, &remains->file);
    if (all == NULL) {
        struct file_key key;
        file_record_key(&key, &remains->file);
        all = base_alloc(sizeof *all);
        list_init(all);
        map_put(&remains->backlog->files, file_key_slice(&key), all);
    }
    list_push_back(all, &remains->of_file);
}

static void leave_file(struct remains *remains)
{
    bool is_last = list_linked(&remains->of_file) && remains->of_file.next == remains->of_file.prev;
    list_remove(&remains->of_file);
    if (is_last) {
        struct file_key key;
        file_record_key(&key, &remains->file);
        free(map_remove(&remains->backlog->files, file_key_slice(&key)));
    }
}

void remains_set_overdue(struct remains *remains, bool is_overdue)
{
    remains->backlog->overdue -= remains->is_overdue;
    remains->backlog->overdue += is_overdue;
    remains->is_overdue = is_overdue;
}

bool remains_are_over(const struct remains *remains)
{
    return list_empty(&remains->garbage) || remains->tries >= RECLAIM_TRIES;
}

void remains_schedule(struct remains *remains)
{
    struct backlog *backlog = remains->backlog;
    list_remove(&remains->queued);
    heap_set(&backlog->waiting, &remains->waiting, remains_are_over(remains) ? 0 : remains->due_ns);
    list_remove(&remains->unnamed_link);
    if (remains->unnamed && remains->tries == 0)
        list_push_back(&backlog->unnamed, &remains->unnamed_link);
}

void remains_fail(struct remains *remains)
{
    struct fs *fs = remains->fs;
    uint64_t now_ns = fs_clock_ns(fs);
    if (remains->tries >= RECLAIM_TRIES)
        return;
    if (reclaim_is_hurried(fs)) {
        LIST_ITEMS (struct remains, other, &fs->chunks->garbage, link) {
            other->tries = RECLAIM_TRIES;
            remains_schedule(other);
        }
    } else if (remains->due_ns <= now_ns) { /* of requests that fail together one counts */
        uint64_t pause_ms = (uint64_t)RECLAIM_STEP_MS << ++remains->tries;
        remains->due_ns = now_ns + min_u64(pause_ms, RECLAIM_PAUSE_MAX_MS) * 1000000;
    }
}

void remains_free_piece(struct piece *piece)
{
    piece->remains->backlog->throttle.removed++;
    free(piece);
}

void remains_add_piece(struct remains *remains, struct leftover_piece name)
{
    struct piece *piece = base_alloc(sizeof *piece);
    *piece = (struct piece){.remains = remains, .op = name.op, .page = name.is_page};
    list_push_back(&remains->garbage, &piece->link);
    remains->backlog->throttle.added++;
}

void remains_note_garbage(const struct remains *remains)
{
    LIST_ITEMS (const struct piece, piece, &remains->garbage, link)
        leftovers_note_piece(remains->fs, &remains->file,
                             (struct leftover_piece){piece->op, piece->page});
}

void remains_forget_garbage(struct remains *remains)
{
    struct list *link;
    while ((link = list_pop_front(&remains->garbage)) != NULL)
        remains_free_piece(container_of(link, struct piece, link));
}

void remains_free(struct remains *remains)
{
    remains_note_garbage(remains);
    remains_forget_garbage(remains);
    extent_map_free(&remains->needed);
    segments_free(&remains->asked);
    blob_unref(&remains->key);
    remains_set_overdue(remains, false);
    leave_file(remains);
    heap_remove(&remains->backlog->waiting, &remains->waiting);
    list_remove(&remains->queued);
    list_remove(&remains->unnamed_link);
    list_remove(&remains->link);
    if (list_empty(&remains->fs->chunks->garbage))
        backlog_free(remains->backlog);
    free(remains);
}

/* ---- a handover ---- */

void remains_state(struct state_io *io, struct remains *remains)
{
    struct segment_table table = {.fs = remains->fs};
    struct state_group group = state_begin(io);
    size_t count = 0;
    assert(remains->open == 0);
    state_op(io, &remains->file);
    STATE_FIELD(io, remains->begun_ns);
    STATE_FIELD(io, remains->since_ns);
    STATE_FIELD(io, remains->due_ns);
    state_op(io, &remains->durable_record);
    state_op(io, &remains->record);
    STATE_FIELD(io, remains->own);
    STATE_FIELD(io, remains->tries);
    STATE_FIELD(io, remains->unnamed);
    STATE_FIELD(io, remains->anchored);
    STATE_FIELD(io, remains->synced);
    STATE_FIELD(io, remains->durable);
    extent_map_state(io, &table, &remains->needed);
    LIST_EACH(link, &remains->garbage)
    count++;
    count = state_count(io, count);
    for (; state_is_read(io) && count > 0; count--)
        remains_add_piece(remains, (struct leftover_piece){0});
    LIST_ITEMS (struct piece, piece, &remains->garbage, link) {
        state_op(io, &piece->op);
        STATE_FIELD(io, piece->page);
    }
    STATE_FIELD(io, remains->versions.first);
    STATE_FIELD(io, remains->versions.count);
    STATE_FIELD(io, remains->bytes);
    state_blob(io, &remains->key);
    state_end(io, group);
    segment_table_free(&table);
    if (state_is_read(io)) /* the next worker asks the census again */
        remains->made_ns = min_u64(remains->since_ns, fs_clock_ns(remains->fs));
    if (state_is_read(io) && !remains->unnamed)
        remains_join_file(remains);
    if (state_is_read(io))
        remains_schedule(remains);
}
