/* reclaim: chunks and pages that no version of a file names any more are deleted.
 *
 * A file record is replaced and deleted by conditional, exclusive puts alone: there are no siblings
 * of it, a version that was replaced never comes back, and whoever still works on it is told
 * CONFLICT. So once such a put was answered OK, what the old version named and the new one does not
 * is garbage. It is deleted a few seconds later, unless an open file keeps it
 * (reclaim_open_file_check.c), and not before this mount's own open files have let go of it.
 *
 * A power loss may bring a version back that was replaced by one that was not durable yet. So what
 * has replaced it is made durable first, with its pieces, and then looked at: had it been lost
 * before, the old one would be shown. Where one of both fails nothing is deleted. A crash in
 * between leaves chunks that nothing names.
 *
 * Remains wait in a heap until they are due, and then in a queue for their next request, so no
 * event walks the whole backlog. One SYNC serves many files. If deletion falls behind, the calls
 * that make garbage are delayed (reclaim_throttle.h). If that does not help, because requests hang
 * or fail, remains beyond RECLAIM_OVERDUE_MAX become notes (store/pending_file_cleanups.h).
 *
 * Enters from content/publish_file_record.c (a record was replaced) and chunks/burial.c (it was
 * deleted); leaves to store/submit.c. */
#include "fs/core/chunks/extent_map_mount_handover.h"
#include "fs/core/chunks/reclaim_priv.h"

#include <stdlib.h>

/* ---- scheduling ---- */

static void reclaim_due(void *arg)
{
    struct fs *fs = arg;
    struct backlog *backlog = reclaim_backlog(fs);
    fs->chunks->timer = 0;
    if (backlog != NULL)
        backlog->gathered_ns = fs_clock_ns(fs);
    reclaim_run(fs);
}

/* Returns true, and puts the remains back into the heap, if an open file still uses them. */
static bool waits_for_open_file(struct remains *remains)
{
    struct fs *fs = remains->fs;
    if (remains->unnamed || reclaim_is_hurried(fs) ||
        !fs->shows(fs, &remains->file, remains->since_ns))
        return false;
    remains_set_overdue(remains, false);
    heap_set(&remains->backlog->waiting, &remains->waiting,
             fs_clock_ns(fs) + RECLAIM_STEP_MS * 1000000ull);
    return true;
}

/* Returns the queue for the next request of due remains. */
static struct list *next_queue(struct remains *remains)
{
    struct backlog *backlog = remains->backlog;
    if (remains->readers == READERS_UNKNOWN)
        return &backlog->to_ask;
    if (remains->readers == READERS_SOME)
        return &backlog->to_store;
    return remains->synced || remains->durable ? &backlog->ready : &backlog->to_sync;
}

/* Frees remains whose deletion has finished or was given up, and tells the collector. */
static void end_remains(struct remains *remains)
{
    waitq_fn *done = remains->done;
    void *arg = remains->done_arg;
    int error = list_empty(&remains->garbage) && remains->tries < RECLAIM_TRIES ? 0 : -EIO;
    remains_free(remains);
    if (done != NULL)
        done(arg, error);
}

/* Frees due remains, or queues them for their next request. If they have to wait for a request in
 * flight, its end schedules them again. */
static void examine(struct remains *remains)
{
    struct backlog *backlog = remains->backlog;
    heap_remove(&backlog->waiting, &remains->waiting);
    if (remains->readers == READERS_UNKNOWN &&
        (remains->unnamed || !reclaim_heeds_readers(remains->fs)))
        remains->readers = READERS_NONE;
    bool is_deleting = remains->durable && remains->readers == READERS_NONE;
    if (remains->open > 0 && (remains_are_over(remains) || !is_deleting))
        return;
    if (!remains_are_over(remains) && remains->readers == READERS_NONE &&
        waits_for_open_file(remains))
        return;
    bool overflows = !remains->is_overdue && backlog->overdue >= RECLAIM_OVERDUE_MAX &&
                     remains->open == 0 && !reclaim_is_hurried(remains->fs);
    if (remains_are_over(remains) || overflows) {
        end_remains(remains);
        return;
    }
    remains_set_overdue(remains, remains->readers != READERS_UNKNOWN || remains->tries > 0);
    list_push_back(next_queue(remains), &remains->queued);
}

/* Returns the time up to which remains count as due. It advances in steps: in a busy file system,
 * each of them would otherwise be found due alone, and get a SYNC of its own. */
static uint64_t due_until_ns(struct fs *fs)
{
    struct backlog *backlog = reclaim_backlog(fs);
    if (backlog == NULL || reclaim_is_hurried(fs))
        return UINT64_MAX;
    uint64_t now_ns = fs_clock_ns(fs);
    if (now_ns - backlog->gathered_ns >= RECLAIM_GATHER_MS * 1000000ull)
        backlog->gathered_ns = now_ns;
    return backlog->gathered_ns;
}

static void examine_due(struct fs *fs)
{
    uint64_t until_ns = due_until_ns(fs);
    for (const struct backlog *backlog; (backlog = reclaim_backlog(fs)) != NULL;) {
        struct heap_node *first = heap_first(&backlog->waiting);
        if (first == NULL || first->at > until_ns)
            break;
        examine(container_of(first, struct remains, waiting));
    }
}

/* A file system that ends cannot wait for the census. It stores its garbage once the cleanups of
 * removed names have added theirs, so that a list has many files. */
static void skip_census(const struct fs *fs, struct backlog *backlog)
{
    if (fs->chunks->link_cleanups > 0)
        return;
    for (struct list *link; (link = list_pop_front(&backlog->to_ask)) != NULL;)
        list_push_back(&backlog->to_store, link);
}

/* Remains take turns, so that a huge file does not hold up the others. */
static void start_requests(struct fs *fs, struct backlog *backlog)
{
    if (reclaim_is_hurried(fs))
        skip_census(fs, backlog);
    else
        reclaim_ask_for_readers(fs, backlog);
    while (backlog->syncs < RECLAIM_SYNCS_MAX && !list_empty(&backlog->to_store))
        reclaim_store_next_list(fs, backlog);
    while (backlog->syncs < RECLAIM_SYNCS_MAX && !list_empty(&backlog->to_sync))
        reclaim_sync_next_batch(fs, backlog);
    while (fs->chunks->reclaiming < RECLAIM_OPEN_MAX && !list_empty(&backlog->ready)) {
        struct remains *remains = container_of(backlog->ready.next, struct remains, queued);
        list_remove(&remains->queued);
        if (!remains->durable) {
            reclaim_look_again(remains);
        } else if (!waits_for_open_file(remains)) {
            reclaim_delete_one(remains);
            if (!list_empty(&remains->garbage))
                list_push_back(&backlog->ready, &remains->queued);
        }
    }
}

bool reclaim_is_behind(const struct fs *fs)
{
    const struct backlog *backlog = reclaim_backlog(fs);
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
    struct backlog *backlog = reclaim_backlog(fs);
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
        remains_add_piece(remains, (struct leftover_piece){segment->chunk, segment->page});
        remains_schedule(remains);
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

/* Ends the waits of link cleanups for a batch, and of removals for those cleanups. */
static void hasten_burials(struct fs *fs)
{
    name_sync_flush(fs);
    reclaim_throttle_release(&fs->chunks->cleanup_throttle, true);
}

void reclaim_run(struct fs *fs)
{
    take_unnamed(fs);
    if (reclaim_is_coming_to_rest(fs))
        hasten_burials(fs);
    if (fs->chunks->is_reclaim_held)
        return;
    examine_due(fs);
    struct backlog *backlog = reclaim_backlog(fs);
    if (backlog != NULL) {
        start_requests(fs, backlog);
        reclaim_throttle_release(&backlog->throttle, !must_delay_calls(fs, backlog));
        if (backlog->waiting.count > 0 && fs->chunks->timer == 0)
            fs->chunks->timer = fs->face.after(fs->face.arg, RECLAIM_STEP_MS, reclaim_due, fs);
    }
    if (backlog == NULL || list_empty(&backlog->unnamed))
        waitq_wake(&fs->chunks->unnamed_waiters, 0);
    if (fs->chunks->finished && fs->chunks->link_cleanups == 0 &&
        list_empty(&fs->chunks->garbage)) {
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

bool reclaim_is_coming_to_rest(const struct fs *fs)
{
    return reclaim_is_hurried(fs) || fs->chunks->is_reclaim_held;
}

void reclaim_note_all(struct fs *fs)
{
    take_unnamed(fs);
    LIST_EACH(link, &fs->chunks->garbage)
    {
        remains_note_garbage(container_of(link, struct remains, link));
    }
}

void reclaim_init(struct fs *fs)
{
    reclaim_throttle_init(&fs->chunks->cleanup_throttle, fs);
}

void reclaim_free(struct fs *fs)
{
    assert(!name_sync_is_waiting(fs));
    reclaim_throttle_discard(&fs->chunks->cleanup_throttle);
    fs_cancel_timer(fs, &fs->chunks->timer);
    take_unnamed(fs);
    if (reclaim_backlog(fs) != NULL)
        reclaim_throttle_discard(&reclaim_backlog(fs)->throttle);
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
        if (op_none(&replaced->now))
            remains->versions.count = 0;
        last = remains;
    }
    bool joins = last && !last->synced && last->open == 0 && last->tries == 0 &&
                 last->anchored == replaced->durable &&
                 fs_clock_ns(fs) - last->begun_ns < RECLAIM_JOIN_MS * 1000000ull;
    return joins ? last : NULL;
}

static void begin_grace_period(struct remains *remains)
{
    uint64_t ms = reclaim_heeds_readers(remains->fs) ? CENSUS_SIGNAL_AFTER_MS : RECLAIM_DELAY_MS;
    remains->readers = READERS_UNKNOWN;
    remains->made_ns = fs_clock_ns(remains->fs);
    remains->due_ns = remains->made_ns + ms * 1000000;
}

/* Adds what a garbage list says about a replaced version. */
static void describe(struct remains *remains, const struct replaced_record *replaced)
{
    struct replaced_versions *versions = &remains->versions;
    if (list_empty(&remains->garbage))
        versions->first = replaced->content_version;
    versions->count =
        op_none(&replaced->now)
            ? 0
            : content_version_distance(versions->first, replaced->content_version) + 1;
    remains->bytes += replaced->bytes;
    if (remains->key == NULL && replaced->key.size > 0)
        remains->key = blob_copy(replaced->key);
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
        remains_join_file(remains);
    }
    begin_grace_period(remains);
    describe(remains, replaced);
    remains->since_ns = remains->made_ns;
    remains->record = replaced->now;
    remains->durable_record = op_none(&replaced->now) ? replaced->tombstone : replaced->now;
    remains->anchored = replaced->durable;
    for (size_t i = 0; i < replaced->gone->count; i++)
        remains_add_piece(remains, replaced->gone->items[i]);
    extent_map_free(&remains->needed);
    extent_map_copy(&remains->needed, replaced->map);
    remains_schedule(remains);
    reclaim_run(fs);
}

void reclaim_adopt(struct fs *fs, const struct toystore_op *file, struct toystore_op record,
                   const struct leftover_piece *pieces, size_t count)
{
    struct remains *remains = remains_new(fs, file);
    remains_join_file(remains);
    if (reclaim_heeds_readers(fs))
        begin_grace_period(remains);
    remains->since_ns = UINT64_MAX;
    remains->record = remains->durable_record = record;
    for (size_t i = 0; i < count; i++)
        remains_add_piece(remains, pieces[i]);
    remains_schedule(remains);
    reclaim_run(fs);
}

/* ---- a handover ---- */

void reclaim_hold(struct fs *fs, bool is_held)
{
    bool resumes = fs->chunks->is_reclaim_held && !is_held;
    fs->chunks->is_reclaim_held = is_held;
    if (is_held && reclaim_backlog(fs) != NULL)
        reclaim_throttle_release(&reclaim_backlog(fs)->throttle, true);
    if (is_held)
        hasten_burials(fs);
    if (resumes)
        reclaim_run(fs);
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
