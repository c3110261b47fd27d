/* chunk_refetch: walks the body store's list of missing bodies, and fetches several at a time
 * (chunk_refetch_transfer.c). A body that no node supplies stays listed, and the next pass tries
 * again. A pass ends by asking unneeded_missing_chunks.c which of the bodies that it could not
 * fetch are needed at all. */
#include "core/repair/chunk_refetch.h"

#include "core/losses/acknowledged_losses.h"
#include "core/members/members.h"
#include "core/move/move.h"
#include "core/repair/chunk_refetch_priv.h"
#include "core/repair/unneeded_missing_chunks.h"
#include "core/replica/replica_priv.h"
#include "core/state/chunk_body_store.h"
#include "core/view/view.h"
#include "rules/chunk.h"
#include "rules/key.h"
#include "rules/reed_solomon_shards.h"

#include <stdlib.h>

enum {
    FILLS_MAX = 16, /* at a time, and as many again that are hurried */
    FILL_PAGE = 256,
    FILL_QUEUE_MAX = SYNC_KEYS_MAX + FILL_PAGE,
    GATHER_MS = 20, /* before a pass, so that it finds many heads of a rebalance at once */
    RETRY_MIN_MS = 1000,
    RETRY_MAX_MS = 30000,
    RETRY_PASSES = 4 /* the pause after a failed pass is at least this many times its duration */
};

static void pump(struct core *core);
static void wake(struct core *core);

struct filler *filler_new(void)
{
    struct filler *filler = base_alloc(sizeof *filler);
    pool_init(&filler->fills, sizeof(struct fill), FILL_QUEUE_MAX);
    list_init(&filler->queue);
    list_init(&filler->hurried);
    return filler;
}

static void lost_clear(struct lost_keys *lost)
{
    while (lost->count > 0)
        blob_unref(&lost->keys[--lost->count]);
    while (lost->unreadable_count > 0)
        blob_unref(&lost->unreadable[--lost->unreadable_count]);
    free(lost->unreadable);
    lost->unreadable = NULL;
    buf_free(&lost->unreadable_ids);
    buf_free(&lost->acknowledged_ids);
    blob_unref(&lost->waiting);
}

void filler_note_unreadable(struct filler *filler, const struct fill *fill)
{
    struct lost_keys *lost = &filler->pass_lost;
    if (filler->state == PASS_IDLE || lost->unreadable_count == FILLER_UNREADABLE_MAX)
        return;
    if (lost->unreadable == NULL)
        lost->unreadable = base_alloc(FILLER_UNREADABLE_MAX * sizeof(struct blob *));
    lost->unreadable[lost->unreadable_count++] = blob_ref(fill->key);
    lost_parts_append(&lost->unreadable_ids, fill->id);
}

bool filler_note_if_acknowledged(struct core *core, const struct fill *fill)
{
    struct filler *filler = core->filler;
    if (!acknowledged_has(core, fill->id))
        return false;
    if (fill->is_listed && filler->state != PASS_IDLE) {
        filler->pass.skipped++;
        filler->pass.acknowledged++;
        lost_parts_append(&filler->pass_lost.acknowledged_ids, fill->id);
    }
    return true;
}

static void fill_clear(struct fill *fill)
{
    blob_unref(&fill->key);
    blob_unref(&fill->head);
    blob_unref(&fill->frame);
    free(fill->sources);
    if (fill->shards != NULL)
        shard_set_clear(fill->shards);
    free(fill->shards);
}

void filler_free(struct filler *filler)
{
    struct fill *fill;
    POOL_EACH(fill, &filler->fills)
    {
        fill_clear(fill);
    }
    pool_free(&filler->fills);
    map_free(&filler->by_key);
    blob_unref(&filler->after);
    lost_clear(&filler->lost);
    lost_clear(&filler->pass_lost);
    free(filler);
}

/* ---- the outcome of a fill ---- */

static void fill_delete(struct filler *filler, struct fill *fill)
{
    map_remove(&filler->by_key, blob_slice(fill->key));
    fill_clear(fill);
    pool_delete(&filler->fills, fill->handle);
}

void fill_end(struct core *core, struct fill *fill)
{
    pace_end(core, &fill->step);
    core->filler->running--;
    fill_delete(core->filler, fill);
    pump(core);
}

/* Whether the chunk has been deleted and is kept only for snapshots. No restore can replace such a
 * chunk, so it must not be reported as a loss of the current file. */
static bool is_only_in_snapshots(const struct fill *fill)
{
    struct arena arena = {0};
    const struct record *head = chunk_decode(&arena, blob_slice(fill->head));
    bool deleted = head != NULL && head->chunk.deleted_us != 0;
    arena_free(&arena);
    return deleted;
}

void filler_note_waiting(struct filler *filler, struct blob *key)
{
    if (filler->pass_lost.waiting == NULL && filler->state != PASS_IDLE)
        filler->pass_lost.waiting = blob_ref(key);
}

static void count_unfetched(struct core *core, const struct unfetched *chunk)
{
    struct filler *filler = core->filler;
    struct filler_status *pass = &filler->pass;
    struct lost_keys *lost = &filler->pass_lost;
    if (chunk->need == CHUNK_ABANDONED) {
        pass->abandoned++;
        if (chunk->cause == UNFETCHED_NOWHERE && key_is_coded(blob_slice(chunk->key)))
            replica_note_undecodable(core, blob_slice(chunk->key));
    } else if (chunk->need != CHUNK_NEEDED) {
        pass->unpublished++;
        if (chunk->need == CHUNK_ABANDONING)
            filler->again = AGAIN_NOW;
    } else if (chunk->cause == UNFETCHED_UNANSWERED) {
        pass->unavailable++;
        filler_note_waiting(filler, chunk->key);
    } else if (pass->lost++ < FILLER_LOST_MAX) {
        lost->keys[lost->count++] = blob_ref(chunk->key);
    }
}

void fill_fail(struct core *core, struct fill *fill)
{
    struct filler *filler = core->filler;
    struct unfetched chunk = {.key = fill->key, .is_deleted = is_only_in_snapshots(fill)};
    if (fill->unanswered || fill->on_absent_disk)
        chunk.cause = fill->unanswered ? UNFETCHED_UNANSWERED : UNFETCHED_ABSENT_DISK;
    /* A deleted chunk cannot be completed or restored, and a snapshot may keep it for a long time.
     * It must not hold up a decommission. */
    if (chunk.cause == UNFETCHED_NOWHERE && chunk.is_deleted && key_is_coded(blob_slice(fill->key)))
        replica_note_undecodable(core, blob_slice(fill->key));
    if (filler_note_if_acknowledged(core, fill)) {
        fill_end(core, fill);
        return;
    }
    if (chunk.cause == UNFETCHED_NOWHERE)
        filler_note_unreadable(filler, fill);
    if (filler->state == PASS_IDLE || filler->state == PASS_EXAMINING)
        wake(core);
    else if (chunk.is_deleted && !fill->unanswered)
        filler->pass.skipped++;
    else if (!orphans_add(core, &chunk))
        count_unfetched(core, &chunk);
    fill_end(core, fill);
}

/* A body that goes missing after this node has had them all is a lost copy. */
static enum pace_priority priority_of(struct core *core, struct slice key)
{
    return core->filler->complete_layout == view_newest(core)->number
               ? PACE_DEGRADED
               : move_priority(core, view_partition_of(core, key));
}

/* Returns the queued fill of `key`, adding one if there is none. Returns NULL if the queue is
 * full. */
static struct fill *fill_queue(struct core *core, struct slice key)
{
    struct filler *filler = core->filler;
    pool_handle handle;
    struct fill *fill = map_get(&filler->by_key, key);
    if (fill != NULL || (fill = pool_new(&filler->fills, &handle)) == NULL)
        return fill;
    *fill =
        (struct fill){.handle = handle, .key = blob_copy(key), .priority = priority_of(core, key)};
    map_put(&filler->by_key, key, fill);
    list_push_back(&filler->queue, &fill->link);
    return fill;
}

/* ---- passes ---- */

static void list_on_page(struct core *core, const struct core_event *event, struct resume resume)
{
    struct filler *filler = core->filler;
    (void)resume;
    filler->pass.unavailable += event->status != 0;
    for (size_t i = 0; i < event->pair_count; i++) {
        struct fill *fill = fill_queue(core, event->pairs[i].value);
        if (fill != NULL)
            fill->is_listed = true;
        else
            filler->pass.unavailable++;
    }
    blob_unref(&filler->after);
    bool more = event->status == 0 && event->more && event->pair_count > 0;
    if (more)
        filler->after = blob_copy(event->pairs[event->pair_count - 1].key);
    filler->state = more ? PASS_FILLING : PASS_ENDING;
    pump(core);
}

static void pass_on_timer(struct core *core, struct timer *timer)
{
    struct filler *filler = core->filler;
    (void)timer;
    filler->state = PASS_FILLING;
    filler->again = AGAIN_NO;
    filler->began_us = core->now_us;
    filler->pass_changes = filler->changes;
    filler->pass = (struct filler_status){0};
    blob_unref(&filler->after);
    pump(core);
}

static void schedule(struct core *core, uint64_t at_us)
{
    struct filler *filler = core->filler;
    if (filler->timer.node.slot == 0 || at_us < filler->timer.node.at)
        timer_set(core, &filler->timer, at_us, pass_on_timer);
}

static void pass_end(struct core *core)
{
    struct filler *filler = core->filler;
    const struct filler_status *pass = &filler->pass;
    bool failed = pass->lost > 0 || pass->unavailable > 0 || pass->paused > 0 || pass->no_space ||
                  pass->unpublished + pass->abandoned > 0;
    if (pass->lost > filler->status.lost)
        core_log(core, LOG_ERROR,
                 "no node has a readable copy of %llu chunks; `toystore repair` names the files",
                 (unsigned long long)pass->lost);
    filler->status.lost = pass->lost;
    filler->status.unavailable = pass->unavailable;
    filler->status.paused = pass->paused;
    filler->status.skipped = pass->skipped;
    filler->status.acknowledged = pass->acknowledged;
    filler->judged_changes = filler->pass_changes;
    filler->status.unpublished = pass->unpublished;
    filler->status.abandoned = pass->abandoned;
    filler->status.no_space = pass->no_space;
    filler->status.passes++;
    lost_clear(&filler->lost);
    filler->lost = filler->pass_lost;
    filler->pass_lost = (struct lost_keys){.count = 0};
    filler->state = PASS_IDLE;
    filler->retry_ms =
        failed ? (unsigned)min_u64(max_u64(2ull * filler->retry_ms, RETRY_MIN_MS), RETRY_MAX_MS)
               : 0;
    uint64_t pause_us =
        max_u64(RETRY_MIN_MS * 1000ull,
                min_u64(RETRY_PASSES * (core->now_us - filler->began_us), RETRY_MAX_MS * 1000ull));
    filler->not_before_us = failed ? core->now_us + pause_us : 0;
    if (failed)
        schedule(core, max_u64(filler->not_before_us, core->now_us + filler->retry_ms * 1000ull));
    else if (pass->acknowledged > 0) /* a restored disk may still bring them back */
        schedule(core, core->now_us + max_u64(RETRY_MAX_MS * 1000ull,
                                              RETRY_PASSES * (core->now_us - filler->began_us)));
    if (filler->again == AGAIN_NOW)
        filler_retry(core);
    else if (filler->again == AGAIN_SOON)
        wake(core);
}

static void pass_on_examined(struct core *core, const struct unfetched *chunks, size_t count)
{
    for (size_t i = 0; i < count; i++)
        count_unfetched(core, &chunks[i]);
    pass_end(core);
}

static void fill_on_turn(struct core *core, struct pace_step *step)
{
    struct fill *fill = container_of(step, struct fill, step);
    fill_fetch(core, fill);
    if (core->filler->next == fill) {
        core->filler->next = NULL;
        pump(core);
    }
}

static struct fill *fill_pop(struct list *queue)
{
    return container_of(list_pop_front(queue), struct fill, link);
}

static void fill_start(struct core *core, struct fill *fill)
{
    fill->state = FILL_RUNNING;
    core->filler->running++;
    pace_request(core, &fill->step, PACE_NETWORK, fill->priority, fill_on_turn);
}

/* Only one fill at a time waits for its turn, so that other jobs get theirs as often. */
static void pump(struct core *core)
{
    struct filler *filler = core->filler;
    bool gives_up = core->stopping || (filler->state != PASS_IDLE && filler->pass.no_space);
    while (core->stopping && !list_empty(&filler->hurried))
        fill_delete(filler, fill_pop(&filler->hurried));
    while (gives_up && !list_empty(&filler->queue))
        fill_delete(filler, fill_pop(&filler->queue));
    while (!list_empty(&filler->hurried) && filler->running < 2 * FILLS_MAX)
        fill_start(core, fill_pop(&filler->hurried));
    if (!list_empty(&filler->queue) && filler->running < FILLS_MAX && filler->next == NULL) {
        filler->next = fill_pop(&filler->queue);
        fill_start(core, filler->next);
    }
    if (filler->state == PASS_FILLING && gives_up)
        filler->state = PASS_ENDING;
    if (filler->state == PASS_FILLING && list_empty(&filler->queue)) {
        filler->state = PASS_LISTING;
        body_list_missing(core, blob_slice(filler->after), FILL_PAGE,
                          resume_to(list_on_page, 0, 0));
    } else if (filler->state == PASS_ENDING && filler->running == 0) {
        filler->state = PASS_EXAMINING;
        if (!orphans_examine(core, pass_on_examined))
            pass_end(core);
    }
}

/* ---- the interface ---- */

static bool can_fill(const struct core *core)
{
    return core->config.storing && core->started && !core->stopping &&
           view_partition_count(core) > 0;
}

static void wake(struct core *core)
{
    struct filler *filler = core->filler;
    if (!can_fill(core))
        return;
    if (filler->state == PASS_IDLE)
        schedule(core, max_u64(filler->not_before_us, core->now_us + GATHER_MS * 1000ull));
    else if (filler->again == AGAIN_NO)
        filler->again = AGAIN_SOON;
}

void filler_wake(struct core *core)
{
    core->filler->changes++;
    wake(core);
}

void filler_on_acknowledged(struct core *core)
{
    core->filler->changes++;
    filler_retry(core);
}

void filler_retry(struct core *core)
{
    struct filler *filler = core->filler;
    if (!can_fill(core))
        return;
    if (filler->state == PASS_IDLE)
        schedule(core, core->now_us + GATHER_MS * 1000ull);
    else
        filler->again = AGAIN_NOW;
}

void filler_hurry(struct core *core, struct slice key)
{
    struct filler *filler = core->filler;
    struct fill *fill = can_fill(core) ? fill_queue(core, key) : NULL;
    if (fill == NULL)
        return;
    fill->priority = PACE_FOREGROUND;
    if (fill == filler->next) {
        pace_request(core, &fill->step, PACE_NETWORK, PACE_FOREGROUND, fill_on_turn);
    } else if (fill->state == FILL_QUEUED) {
        list_remove(&fill->link);
        list_push_back(filler->hurried.next, &fill->link); /* before the first */
    }
    pump(core);
}

static bool has_caught_up(const struct core *core)
{
    for (uint32_t i = 0; i < view_partition_count(core); i++)
        if (!view_holds(core, i) && layout_owns(view_newest(core), i, core->id))
            return false;
    return true;
}

/* Schedules a pass if the body store reports missing bodies. After a failed pass it does so only if
 * something has changed; otherwise the pause before the retry holds. So it does if the loss of all
 * of them is acknowledged. */
void filler_on_report(struct core *core, const struct body_report *report)
{
    struct filler *filler = core->filler;
    uint32_t layout = view_newest(core) != NULL ? view_newest(core)->number : 0;
    filler->changes += report->missing > filler->missing || report->corrupt > filler->corrupt ||
                       layout != filler->layout;
    bool has_changed = report->missing != filler->missing ||
                       (filler->state == PASS_IDLE && filler->changes != filler->judged_changes);
    bool is_paused = filler->retry_ms != 0 || report->missing == filler->status.acknowledged;
    if (report->missing > 0 && (has_changed || !is_paused))
        wake(core);
    if (report->missing == 0 && filler->complete_layout != layout && has_caught_up(core))
        filler->complete_layout = layout;
    filler->missing = report->missing;
    filler->corrupt = report->corrupt;
    filler->layout = layout;
}

void filler_on_member(struct core *core, const struct member *member)
{
    if (member->storing && (core->filler->retry_ms != 0 || core->filler->status.acknowledged > 0))
        filler_retry(core);
    /* While this node was cut off, a witness may have confirmed the fsync of a body in its place.
     */
    if (member->storing && can_fill(core) && view_newest(core)->witnessed)
        received_note(core);
}

struct filler_status filler_status(const struct core *core)
{
    struct filler_status status = core->filler->status;
    status.running = core->filler->state != PASS_IDLE;
    status.is_outdated = core->filler->changes != core->filler->judged_changes;
    return status;
}

struct slice filler_lost_key(const struct core *core, size_t index)
{
    const struct lost_keys *lost = &core->filler->lost;
    return index < lost->count ? blob_slice(lost->keys[index]) : slice_of(NULL, 0);
}

struct slice filler_waiting_key(const struct core *core)
{
    const struct blob *key = core->filler->lost.waiting;
    return key != NULL ? blob_slice(key) : filler_lost_key(core, 0);
}

size_t filler_unreadable_count(const struct core *core)
{
    return core->filler->lost.unreadable_count;
}

struct slice filler_unreadable_key(const struct core *core, size_t index)
{
    return blob_slice(core->filler->lost.unreadable[index]);
}

uint64_t filler_unreadable_id(const struct core *core, size_t index)
{
    return lost_parts_at(buf_slice(&core->filler->lost.unreadable_ids), index);
}

struct slice filler_acknowledged_ids(const struct core *core)
{
    return buf_slice(&core->filler->lost.acknowledged_ids);
}
