/* reclaim: chunks and pages that no version of a file names any more are deleted.
 *
 * A file record is replaced and deleted by conditional, exclusive puts alone: there are no siblings
 * of it, a version that was replaced never comes back, and whoever still works on it is told
 * CONFLICT. So once such a put was answered OK, what the old version named and the new one does not
 * is garbage. It is deleted a few seconds later, for readers of other mounts that are in the middle
 * of it, and not before this mount's own open files have let go of it.
 *
 * A power loss may bring a version back that was replaced by one that was not durable yet. So what
 * has replaced it is made durable first, with its pieces, and then looked at: had it been lost
 * before, the old one would be shown. Where one of both fails nothing is deleted. A crash in
 * between leaves chunks that nothing names.
 *
 * Remains wait in a heap until they are due, and then in a queue for their next request, so no
 * event walks the whole backlog. One SYNC serves many files. If deletion falls behind, the calls
 * that make garbage are delayed (reclaim_throttle.h). If that does not help, because requests hang
 * or fail, remains beyond RECLAIM_OVERDUE_MAX become notes (store/leftovers.h).
 *
 * Enters from content/publish_record.c (a record was replaced) and chunks/burial.c (it was
 * deleted); leaves to store/submit.c. */
#include "fs/core/chunks/reclaim.h"
#include "fs/core/chunks/extent_map.h"
#include "fs/core/chunks/extent_state.h"
#include "fs/core/chunks/file_record.h"
#include "fs/core/chunks/firm.h"
#include "fs/core/chunks/record_pieces.h"
#include "fs/core/chunks/reclaim_throttle.h"
#include "fs/core/chunks/segments.h"

#include "base/heap.h"

#include <stdlib.h>

enum {
    RECLAIM_DELAY_MS = 5000,
    RECLAIM_JOIN_MS = 1000, /* what versions of a file leave in this time goes together */
    RECLAIM_STEP_MS = 1000,
    RECLAIM_OPEN_MAX = 16,   /* reads and deletes in flight */
    RECLAIM_SYNCS_MAX = 16,  /* SYNCs in flight */
    RECLAIM_BATCH_MAX = 64,  /* file records in one SYNC, which reads deleted ones in sequence */
    RECLAIM_KEYS_MAX = 2000, /* of one SYNC, and those of a page: a frame holds no more */
    RECLAIM_TRIES = 12,      /* of one version's: then it is left, after some ten minutes */
    RECLAIM_PAUSE_MAX_MS = 60000,
    RECLAIM_BEHIND_OVERDUE = 1024,   /* overdue remains at which calls are delayed */
    RECLAIM_BEHIND_PIECES = 1 << 18, /* or pieces of all remains */
    RECLAIM_OVERDUE_MAX = 16384
};

/* The index of a file system's remains. It exists while there are any. */
struct backlog {
    struct heap waiting;  /* remains, by the time at which they are examined next */
    struct list to_sync;  /* due remains that need a SYNC */
    struct list ready;    /* due remains that need a read or a delete */
    struct list unnamed;  /* remains for which reclaim_unnamed_wait() waits */
    struct map files;     /* file record key -> struct list of its remains, oldest first */
    size_t overdue;       /* remains */
    unsigned syncs;       /* in flight */
    struct reclaim_throttle throttle;
};

/* A chunk or page to be deleted. */
struct piece {
    struct list link;
    struct remains *remains;
    struct toystore_op op;
    bool page;
};

/* What a version of a file record leaves behind, or some that followed each other. */
struct remains {
    struct list link; /* in fs->chunks->garbage */
    struct fs *fs;
    struct backlog *backlog;
    struct heap_node waiting;
    struct list queued;       /* in `to_sync` or `ready`; never while it is in the heap */
    struct list of_file;      /* in `files`, unless it is unnamed */
    struct list unnamed_link; /* in `unnamed` */
    struct toystore_op file;
    uint64_t begun_ns; /* when the first one was replaced */
    uint64_t since_ns; /* and the last one */
    uint64_t due_ns;
    struct extent_map needed; /* the version in its place, which may not be durable yet */
    struct list garbage;
    struct toystore_op durable_record; /* the version in its place, to be made durable; none: the
                                          file is deleted */
    struct toystore_op record;         /* the newest of those that this mount has put over it */
    bool own;                          /* which is known not to name any of the garbage */
    struct segments asked;             /* of `needed`: in the SYNC under way */
    struct toystore_op asked_record;   /* `record` when a look began */
    unsigned open;                     /* requests under way */
    unsigned tries;
    bool is_overdue; /* it has been due, and no open file needs it */
    bool asked_all;  /* `asked` is all that is left to sync */
    bool unnamed; /* of no version at all: nobody else knows of it */
    bool anchored; /* this mount has durably put a version that uses none of the garbage */
    bool synced;  /* what is in its place */
    bool durable; /* and it was still there afterwards: the garbage may go */
};

static struct backlog *backlog_of(const struct fs *fs)
{
    const struct list *all = &fs->chunks->garbage;
    return list_empty(all) ? NULL : container_of(all->next, struct remains, link)->backlog;
}

static struct backlog *backlog_new(struct fs *fs)
{
    struct backlog *backlog = base_alloc(sizeof *backlog);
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
    heap_free(&backlog->waiting);
    map_free(&backlog->files);
    free(backlog);
}

static struct remains *remains_new(struct fs *fs, const struct toystore_op *file)
{
    struct backlog *backlog = backlog_of(fs);
    struct remains *remains = base_alloc(sizeof *remains);
    *remains = (struct remains){.fs = fs,
                                .backlog = backlog ? backlog : backlog_new(fs),
                                .file = *file,
                                .begun_ns = fs_clock_ns(fs)};
    list_init(&remains->garbage);
    list_push_back(&fs->chunks->garbage, &remains->link);
    return remains;
}

/* Returns the file's remains, linked by `of_file`, or NULL if it has none. */
static struct list *remains_of_file(const struct fs *fs, const struct toystore_op *file)
{
    const struct backlog *backlog = backlog_of(fs);
    struct file_key key;
    file_record_key(&key, file);
    return backlog ? map_get(&backlog->files, file_key_slice(&key)) : NULL;
}

static void join_file(struct remains *remains)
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

static void set_overdue(struct remains *remains, bool is_overdue)
{
    remains->backlog->overdue -= remains->is_overdue;
    remains->backlog->overdue += is_overdue;
    remains->is_overdue = is_overdue;
}

/* Returns true if no more requests will be started for these remains. */
static bool is_over(const struct remains *remains)
{
    return list_empty(&remains->garbage) || remains->tries >= RECLAIM_TRIES;
}

/* Must follow every change of the remains: reclaim_run() examines them again when they are due. */
static void schedule(struct remains *remains)
{
    struct backlog *backlog = remains->backlog;
    list_remove(&remains->queued);
    heap_set(&backlog->waiting, &remains->waiting, is_over(remains) ? 0 : remains->due_ns);
    list_remove(&remains->unnamed_link);
    if (remains->unnamed && remains->tries == 0)
        list_push_back(&backlog->unnamed, &remains->unnamed_link);
}

static void piece_free(struct piece *piece)
{
    piece->remains->backlog->throttle.removed++;
    free(piece);
}

static void reclaim_add(struct remains *remains, struct leftover_piece name)
{
    struct piece *piece = base_alloc(sizeof *piece);
    *piece = (struct piece){.remains = remains, .op = name.op, .page = name.is_page};
    list_push_back(&remains->garbage, &piece->link);
    remains->backlog->throttle.added++;
}

static void note_garbage(const struct remains *remains)
{
    LIST_EACH(link, &remains->garbage)
    {
        const struct piece *piece = container_of(link, struct piece, link);
        leftovers_note_piece(remains->fs, &remains->file,
                             (struct leftover_piece){piece->op, piece->page});
    }
}

static void forget_garbage(struct remains *remains)
{
    struct list *link;
    while ((link = list_pop_front(&remains->garbage)) != NULL)
        piece_free(container_of(link, struct piece, link));
}

/* Pieces that remain were given up, and are left to requests/leftover_sweep.c. */
static void remains_free(struct remains *remains)
{
    note_garbage(remains);
    forget_garbage(remains);
    extent_map_free(&remains->needed);
    segments_free(&remains->asked);
    set_overdue(remains, false);
    leave_file(remains);
    heap_remove(&remains->backlog->waiting, &remains->waiting);
    list_remove(&remains->queued);
    list_remove(&remains->unnamed_link);
    list_remove(&remains->link);
    if (list_empty(&remains->fs->chunks->garbage))
        backlog_free(remains->backlog);
    free(remains);
}

/* Adds `more`, 1 or -1, to the reads and deletes in flight for these remains and for the mount. */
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

/* ---- one version's remains: what replaced them becomes durable, then they are deleted ---- */

/* Without a quorum there is no hurry, and at the end of a mount nobody to wait for. */
static void failed(struct remains *remains)
{
    struct fs *fs = remains->fs;
    uint64_t now_ns = fs_clock_ns(fs);
    if (remains->tries >= RECLAIM_TRIES)
        return;
    if (reclaim_is_hurried(fs)) {
        LIST_EACH(link, &fs->chunks->garbage)
        {
            struct remains *other = container_of(link, struct remains, link);
            other->tries = RECLAIM_TRIES;
            schedule(other);
        }
    } else if (remains->due_ns <= now_ns) { /* of requests that fail together one counts */
        uint64_t pause_ms = (uint64_t)RECLAIM_STEP_MS << ++remains->tries;
        remains->due_ns = now_ns + min_u64(pause_ms, RECLAIM_PAUSE_MAX_MS) * 1000000;
    }
}

/* The version in their place is lost, so the next look finds out which one is there now. */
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
        failed(remains);
    else
        remains->needed.has_unsynced_pages = false;
    schedule(remains);
    reclaim_run(remains->fs);
}

/* Pages are rarely unsynced, but may then be more than one request takes. */
static void sync_pages(struct remains *remains)
{
    struct firm *firm = firm_new(remains->fs);
    list_remove(&remains->queued);
    remains->backlog->syncs++;
    remains->open++;
    firm_map(firm, &remains->needed);
    firm_attempt(firm, pages_on_synced, remains);
}

/* One SYNC, for the remains of different files. */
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
        /* In a larger batch, the retries single out the version that is lost. */
        if (result->status == TOYSTORE_INDETERMINATE && batch->count == 1)
            forget_version(remains);
        if (result->status != TOYSTORE_OK) {
            failed(remains);
        } else {
            for (size_t j = 0; j < remains->asked.count; j++)
                remains->asked.items[j]->synced = true;
            remains->synced = remains->asked_all;
        }
        segments_free(&remains->asked);
        schedule(remains);
    }
    free(batch);
    reclaim_run(fs);
}

/* One key fails a whole SYNC, so each retry is in a smaller batch: 64, 8, then 1. */
static size_t batch_size_max(const struct remains *remains)
{
    return remains->tries < 2 ? (size_t)RECLAIM_BATCH_MAX >> (3 * remains->tries) : 1;
}

/* Takes remains from the front of the queue, with as many of their pieces as one request takes. */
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

static void sync_next_batch(struct fs *fs, struct backlog *backlog)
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
        ops[at] = remains->durable_record; /* deleted: what a quorum shows */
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

/* So are, for what earlier versions have left, those that this one was built over. */
static void now_durable(struct remains *remains)
{
    const struct list *all = remains_of_file(remains->fs, &remains->file);
    assert(all != NULL);
    for (struct list *link = all->next; link != &remains->of_file; link = link->next) {
        struct remains *earlier = container_of(link, struct remains, of_file);
        if (!earlier->durable && earlier->own && remains->own &&
            op_equal(&earlier->record, &remains->record)) {
            earlier->synced = earlier->durable = true;
            schedule(earlier);
        }
    }
    remains->durable = true;
}

static void check_on_searched(void *arg, int result)
{
    struct remains *remains = arg;
    count_requests(remains, -1);
    if (result == RECORD_USES_PIECE)
        forget_garbage(remains);
    else if (result < 0)
        failed(remains);
    else
        now_durable(remains);
    schedule(remains);
    reclaim_run(remains->fs);
}

/* Checks that a version of another mount uses none of the garbage. It could if a power cut has
 * brought back the replaced version, and that mount has built on it. */
static void check_version(struct remains *remains, const struct toystore_version *version)
{
    struct piece_list garbage = {0};
    LIST_EACH(link, &remains->garbage)
    {
        const struct piece *piece = container_of(link, struct piece, link);
        piece_list_add(&garbage, piece->op, piece->page);
    }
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
    bool ours = op_equal(&op, &remains->record) || op_equal(&op, &remains->asked_record);
    if (!answered || result->sloppy) {
        failed(remains);
    } else if (!ours && remains->anchored) { /* the replaced version cannot return */
        remains->durable = true;
    } else if (!ours && op_equal(&remains->record, &remains->asked_record)) { /* is it durable? */
        remains->record = remains->durable_record = op;
        remains->own = remains->synced = false;
        failed(remains);
    } else if (ours && shown && !remains->own) {
        check_version(remains, shown);
        return;
    } else if (ours) {
        now_durable(remains);
    } /* else overtaken: by one of ours, or by who was faster */
    schedule(remains);
    reclaim_run(remains->fs);
}

static void reclaim_look_again(struct remains *remains)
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
        piece_free(piece);
    } else {
        list_push_back(&remains->garbage, &piece->link);
        failed(remains);
    }
    schedule(remains);
    reclaim_run(remains->fs);
}

static void delete_one(struct remains *remains)
{
    struct piece *piece = container_of(remains->garbage.next, struct piece, link);
    list_remove(&piece->link);
    struct file_key key;
    piece_key(&key, piece);
    struct toystore_request request = {.type = TOYSTORE_STORE,
                                       .key = bytes_of(file_key_slice(&key)),
                                       .change = TOYSTORE_DELETE,
                                       .exclusive = true,
                                       .kind = TOYSTORE_INTERNAL};
    count_requests(remains, 1);
    fs_submit(remains->fs, &request, deleted, piece);
}

/* ---- all of them ---- */

static void reclaim_due(void *arg)
{
    struct fs *fs = arg;
    fs->chunks->timer = 0;
    reclaim_run(fs);
}

/* Returns true, and puts the remains back into the heap, if an open file still uses them. */
static bool waits_for_open_file(struct remains *remains)
{
    struct fs *fs = remains->fs;
    if (remains->unnamed || reclaim_is_hurried(fs) ||
        !fs->shows(fs, &remains->file, remains->since_ns))
        return false;
    set_overdue(remains, false);
    heap_set(&remains->backlog->waiting, &remains->waiting,
             fs_clock_ns(fs) + RECLAIM_STEP_MS * 1000000ull);
    return true;
}

/* Frees due remains, or queues them for their next request. If they have to wait for a request in
 * flight, its end schedules them again. */
static void examine(struct remains *remains)
{
    struct backlog *backlog = remains->backlog;
    heap_remove(&backlog->waiting, &remains->waiting);
    if (remains->open > 0 && (is_over(remains) || !remains->durable))
        return;
    if (!is_over(remains) && waits_for_open_file(remains))
        return;
    bool overflows = !remains->is_overdue && backlog->overdue >= RECLAIM_OVERDUE_MAX &&
                     remains->open == 0 && !reclaim_is_hurried(remains->fs);
    if (is_over(remains) || overflows) {
        remains_free(remains);
        return;
    }
    set_overdue(remains, true);
    list_push_back(remains->synced || remains->durable ? &backlog->ready : &backlog->to_sync,
                   &remains->queued);
}

static void examine_due(struct fs *fs)
{
    uint64_t until_ns = reclaim_is_hurried(fs) ? UINT64_MAX : fs_clock_ns(fs);
    for (const struct backlog *backlog; (backlog = backlog_of(fs)) != NULL;) {
        struct heap_node *first = heap_first(&backlog->waiting);
        if (first == NULL || first->at > until_ns)
            break;
        examine(container_of(first, struct remains, waiting));
    }
}

/* Remains take turns, so that a huge file does not hold up the others. */
static void start_requests(struct fs *fs, struct backlog *backlog)
{
    while (backlog->syncs < RECLAIM_SYNCS_MAX && !list_empty(&backlog->to_sync))
        sync_next_batch(fs, backlog);
    while (fs->chunks->reclaiming < RECLAIM_OPEN_MAX && !list_empty(&backlog->ready)) {
        struct remains *remains = container_of(backlog->ready.next, struct remains, queued);
        list_remove(&remains->queued);
        if (!remains->durable) {
            reclaim_look_again(remains);
        } else if (!waits_for_open_file(remains)) {
            delete_one(remains);
            if (!list_empty(&remains->garbage))
                list_push_back(&backlog->ready, &remains->queued);
        }
    }
}

bool reclaim_is_behind(const struct fs *fs)
{
    const struct backlog *backlog = backlog_of(fs);
    return backlog != NULL && !reclaim_is_hurried(fs) &&
           (backlog->overdue >= RECLAIM_BEHIND_OVERDUE ||
            backlog->throttle.added - backlog->throttle.removed >= RECLAIM_BEHIND_PIECES);
}

/* A call waits only for requests that are in flight, never for a pause after a failure. */
static bool must_delay_calls(const struct fs *fs, const struct backlog *backlog)
{
    return reclaim_is_behind(fs) && !fs->chunks->is_reclaim_held &&
           fs->chunks->reclaiming + backlog->syncs > 0;
}

bool reclaim_delays(struct fs *fs, void (*resume)(void *arg), void *arg)
{
    struct backlog *backlog = backlog_of(fs);
    bool delays = backlog != NULL && must_delay_calls(fs, backlog);
    if (delays)
        reclaim_throttle_wait(&backlog->throttle, resume, arg);
    else if (backlog != NULL)
        reclaim_throttle_pass(&backlog->throttle);
    return delays;
}

/* What was stored, and is let go of without ever having been named by a file record that was put: a
 * write that failed, or was overwritten before it was published. */
static struct remains *unnamed_of(struct fs *fs, const struct toystore_op *file)
{
    struct remains *last = container_of(fs->chunks->garbage.prev, struct remains, link);
    if (!list_empty(&fs->chunks->garbage) && last->unnamed && op_equal(&last->file, file))
        return last;
    struct remains *remains = remains_new(fs, file);
    remains->unnamed = remains->synced = remains->durable = true;
    return remains;
}

static void take_unnamed(struct fs *fs)
{
    while (!list_empty(&fs->chunks->unnamed)) {
        struct segment *segment = container_of(fs->chunks->unnamed.next, struct segment, cached);
        struct remains *remains = unnamed_of(fs, &segment->file);
        list_remove(&segment->cached);
        reclaim_add(remains, (struct leftover_piece){segment->chunk, segment->page});
        schedule(remains);
        free(segment);
    }
}

void reclaim_unnamed(struct fs *fs)
{
    if (!list_empty(&fs->chunks->unnamed))
        reclaim_run(fs);
}

void reclaim_unnamed_wait(struct fs *fs, waitq_fn *done, void *arg)
{
    waitq_add(&fs->chunks->unnamed_waiters, done, arg);
    reclaim_run(fs);
}

void reclaim_run(struct fs *fs)
{
    take_unnamed(fs);
    if (fs->chunks->is_reclaim_held)
        return;
    examine_due(fs);
    struct backlog *backlog = backlog_of(fs);
    if (backlog != NULL) {
        start_requests(fs, backlog);
        reclaim_throttle_release(&backlog->throttle, !must_delay_calls(fs, backlog));
        if (backlog->waiting.count > 0 && fs->chunks->timer == 0)
            fs->chunks->timer = fs->face.after(fs->face.arg, RECLAIM_STEP_MS, reclaim_due, fs);
    }
    if (backlog == NULL || list_empty(&backlog->unnamed))
        waitq_wake(&fs->chunks->unnamed_waiters, 0);
    if (fs->chunks->finished && fs->chunks->burials == 0 && list_empty(&fs->chunks->garbage)) {
        void (*done)(void *arg) = fs->chunks->finished;
        fs->chunks->finished = NULL;
        done(fs->chunks->arg);
    }
}

void reclaim_finish(struct fs *fs, void (*done)(void *arg), void *arg)
{
    fs->chunks->finished = done;
    fs->chunks->arg = arg;
    reclaim_run(fs);
}

bool reclaim_is_hurried(const struct fs *fs)
{
    return fs->chunks->finished != NULL || leftovers_are_hurried(fs);
}

void reclaim_note_all(struct fs *fs)
{
    take_unnamed(fs);
    LIST_EACH(link, &fs->chunks->garbage)
    {
        note_garbage(container_of(link, struct remains, link));
    }
}

void reclaim_free(struct fs *fs)
{
    fs_cancel_timer(fs, &fs->chunks->timer);
    take_unnamed(fs);
    if (backlog_of(fs) != NULL)
        reclaim_throttle_discard(&backlog_of(fs)->throttle);
    while (!list_empty(&fs->chunks->garbage))
        remains_free(container_of(fs->chunks->garbage.next, struct remains, link));
}

/* ---- a version was replaced ---- */

/* This mount goes on from the version that is in the place of others. The newest of these, if it
 * was replaced just now: what comes to its remains is known to be garbage by the same proof. */
static struct remains *follow(struct fs *fs, const struct toystore_op *file,
                              const struct replaced_record *replaced)
{
    struct remains *last = NULL;
    struct list *all = remains_of_file(fs, file);
    if (all == NULL)
        return NULL;
    LIST_EACH(link, all)
    {
        struct remains *remains = container_of(link, struct remains, of_file);
        if (!remains->own || remains->durable || !op_equal(&remains->record, &replaced->old))
            continue;
        remains->record = replaced->now;
        remains->anchored = remains->anchored || replaced->durable;
        last = remains;
    }
    bool joins = last && !last->synced && last->open == 0 && last->tries == 0 &&
                 last->anchored == replaced->durable &&
                 fs_clock_ns(fs) - last->begun_ns < RECLAIM_JOIN_MS * 1000000ull;
    return joins ? last : NULL;
}

void reclaim_replaced(struct fs *fs, const struct toystore_op *file,
                      const struct replaced_record *replaced)
{
    struct remains *remains = follow(fs, file, replaced);
    if (replaced->gone->count == 0)
        return;
    if (remains == NULL) {
        remains = remains_new(fs, file);
        remains->own = true;
        join_file(remains);
    }
    remains->since_ns = fs_clock_ns(fs);
    remains->due_ns = remains->since_ns + RECLAIM_DELAY_MS * 1000000ull;
    remains->record = remains->durable_record = replaced->now;
    remains->anchored = replaced->durable;
    for (size_t i = 0; i < replaced->gone->count; i++)
        reclaim_add(remains, replaced->gone->items[i]);
    extent_map_free(&remains->needed);
    extent_map_copy(&remains->needed, replaced->map);
    schedule(remains);
    reclaim_run(fs);
}

void reclaim_adopt(struct fs *fs, const struct toystore_op *file, struct toystore_op record,
                   const struct leftover_piece *pieces, size_t count)
{
    struct remains *remains = remains_new(fs, file);
    join_file(remains);
    remains->since_ns = UINT64_MAX;
    remains->record = remains->durable_record = record;
    for (size_t i = 0; i < count; i++)
        reclaim_add(remains, pieces[i]);
    schedule(remains);
    reclaim_run(fs);
}

/* ---- a handover ---- */

void reclaim_hold(struct fs *fs, bool is_held)
{
    bool resumes = fs->chunks->is_reclaim_held && !is_held;
    fs->chunks->is_reclaim_held = is_held;
    if (is_held && backlog_of(fs) != NULL)
        reclaim_throttle_release(&backlog_of(fs)->throttle, true);
    if (resumes)
        reclaim_run(fs);
}

static void remains_state(struct state_io *io, struct remains *remains)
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
        reclaim_add(remains, (struct leftover_piece){0});
    LIST_EACH(link, &remains->garbage)
    {
        struct piece *piece = container_of(link, struct piece, link);
        state_op(io, &piece->op);
        STATE_FIELD(io, piece->page);
    }
    state_end(io, group);
    segment_table_free(&table);
    if (state_is_read(io) && !remains->unnamed)
        join_file(remains);
    if (state_is_read(io))
        schedule(remains);
}

void reclaim_state(struct state_io *io, struct fs *fs)
{
    size_t count = 0;
    if (!state_is_read(io))
        take_unnamed(fs);
    LIST_EACH(link, &fs->chunks->garbage)
    count++;
    count = state_count(io, count);
    for (; state_is_read(io) && count > 0; count--)
        remains_new(fs, &(struct toystore_op){0});
    LIST_EACH(link, &fs->chunks->garbage)
    remains_state(io, container_of(link, struct remains, link));
}
