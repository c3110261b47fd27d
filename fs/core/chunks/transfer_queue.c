/* transfer_queue: see transfer_queue.h. Invariant: while a transfer waits, another is in `flying`,
 * whose end or probe timer advances the queue. */
#include "fs/core/chunks/transfer_queue.h"

#include "base/bulk_buffer.h"
#include "fs/core/chunks/extents.h"
#include "fs/core/store/fs_priv.h"

enum {
    TARGET_MIN_MS = 1000, /* how long a transfer should take, with those ahead of it */
    TARGET_MAX_MS = 4000,
    PAUSE_MS = 1000, /* after that, the link may have become slow unnoticed */
    PROBE_MIN_MS = 4000,
    LAST_CHANCE_MS = 1000
};

static const uint64_t MS_NS = 1000000;

static void queue_init(struct transfer_queue *queue)
{
    *queue = (struct transfer_queue){.limit_bytes = TRANSFER_LIMIT_FIRST};
    list_init(&queue->flying);
    list_init(&queue->waiting[TRANSFER_SHORT]);
    list_init(&queue->waiting[TRANSFER_LONG]);
}

void transfer_queues_init(struct transfer_queues *queues)
{
    queue_init(&queues->uploads);
    queue_init(&queues->downloads);
}

static struct chunk_transfer *first_of(const struct list *list)
{
    return list_empty(list) ? NULL : container_of(list->next, struct chunk_transfer, link);
}

static bool has_waiters(const struct transfer_queue *queue)
{
    return !list_empty(&queue->waiting[TRANSFER_SHORT]) ||
           !list_empty(&queue->waiting[TRANSFER_LONG]);
}

bool transfer_queue_has_room(const struct transfer_queue *queue)
{
    return queue->flying_bytes < queue->limit_bytes && !has_waiters(queue);
}

/* ---- the limit ---- */

/* Adapts the limit on bytes in flight to the duration of a finished transfer. The limit grows to at
 * most twice the bytes delivered meanwhile, since a chunk on this node's own disk, or one that fits
 * into a burst, says nothing about the chunks that it has overtaken. */
static void adapt_limit(struct transfer_queue *queue, const struct chunk_transfer *transfer,
                        uint64_t now_ns)
{
    if (transfer->size >= CHUNK_SIZE_MAX)
        chunk_latency_note(&queue->latency, transfer->since_ns,
                           transfer->ahead_bytes == transfer->size, now_ns);
    uint64_t target_ms =
        min_u64(max_u64(2 * queue->latency.lowest_ns / MS_NS, TARGET_MIN_MS), TARGET_MAX_MS);
    uint64_t took_ms = (now_ns - transfer->since_ns) / MS_NS;
    uint64_t limit = queue->limit_bytes;
    if (took_ms > target_ms) {
        limit = min_u64(limit, transfer->ahead_bytes * target_ms / took_ms);
        queue->last_took_ns = now_ns - transfer->since_ns;
    } else {
        uint64_t proven = min_u64(transfer->ahead_bytes,
                                  queue->delivered_bytes - transfer->delivered_before_bytes);
        limit = max_u64(limit, proven * target_ms / max_u64(took_ms, target_ms / 2));
    }
    queue->limit_bytes = min_u64(max_u64(limit, TRANSFER_LIMIT_MIN), TRANSFER_LIMIT_MAX);
    if (queue->limit_bytes > TRANSFER_LIMIT_FIRST)
        queue->last_took_ns = 0;
}

/* Returns the time after which a transfer is more likely to hang than to be slow. */
static uint64_t overdue_ns(const struct transfer_queue *queue)
{
    return max_u64(PROBE_MIN_MS * MS_NS, 2 * queue->last_took_ns);
}

/* ---- starting ---- */

static void start(struct chunk_transfer *transfer, unsigned deadline_ms)
{
    struct transfer_queue *queue = transfer->queue;
    struct fs *fs = transfer->fs;
    list_remove(&transfer->link);
    list_push_back(&queue->flying, &transfer->link);
    queue->flying_bytes += transfer->size;
    transfer->since_ns = queue->moved_ns = fs_clock_ns(fs);
    transfer->ahead_bytes = queue->flying_bytes;
    transfer->delivered_before_bytes = queue->delivered_bytes;
    transfer->start(transfer, deadline_ms);
    if (--fs->store.pauses == 0 && fs->store.under_way == 0)
        waitq_wake(&fs->store.idle, 0);
}

static void start_next(struct transfer_queue *queue)
{
    struct chunk_transfer *short_one = first_of(&queue->waiting[TRANSFER_SHORT]);
    struct chunk_transfer *long_one = first_of(&queue->waiting[TRANSFER_LONG]);
    if (short_one == NULL || long_one == NULL) {
        queue->short_lead_bytes = 0;
        start(short_one ? short_one : long_one, 0);
    } else if (queue->short_lead_bytes < (int64_t)long_one->size) {
        queue->short_lead_bytes += (int64_t)short_one->size;
        start(short_one, 0);
    } else {
        queue->short_lead_bytes -= (int64_t)long_one->size;
        start(long_one, 0);
    }
}

static void queue_on_probe_timer(void *arg);

/* Starts waiting transfers up to the byte limit, or one more as a probe if the queue stalls. */
static void advance(struct transfer_queue *queue)
{
    if (queue->is_advancing) /* a `start` has called back */
        return;
    queue->is_advancing = true;
    while (has_waiters(queue)) {
        const struct chunk_transfer *oldest = first_of(&queue->flying);
        uint64_t still_ns = oldest ? fs_clock_ns(oldest->fs) - queue->moved_ns : 0;
        if (queue->flying_bytes < queue->limit_bytes || still_ns >= overdue_ns(queue)) {
            start_next(queue);
            continue;
        }
        assert(oldest != NULL);
        const struct store_face *face = &oldest->fs->face;
        if (queue->probe_timer == 0)
            queue->probe_timer =
                face->after(face->arg, (unsigned)((overdue_ns(queue) - still_ns) / MS_NS) + 1,
                            queue_on_probe_timer, queue);
        break;
    }
    queue->is_advancing = false;
}

static void queue_on_probe_timer(void *arg)
{
    struct transfer_queue *queue = arg;
    queue->probe_timer = 0;
    advance(queue);
}

void chunk_transfer_begin(struct transfer_queue *queue, struct chunk_transfer *transfer)
{
    transfer->queue = is_bulk(transfer->size) ? queue : NULL;
    if (transfer->queue == NULL) {
        transfer->start(transfer, 0);
        return;
    }
    transfer->since_ns = fs_clock_ns(transfer->fs);
    if (list_empty(&queue->flying) && transfer->since_ns - queue->moved_ns >= PAUSE_MS * MS_NS)
        queue->limit_bytes = min_size(queue->limit_bytes, TRANSFER_LIMIT_FIRST);
    transfer->fs->store.pauses++;
    list_push_back(
        &queue->waiting[transfer->size <= CHUNK_SIZE_MAX ? TRANSFER_SHORT : TRANSFER_LONG],
        &transfer->link);
    advance(queue);
}

/* ---- ending ---- */

static void stop_counting(struct transfer_queue *queue, struct chunk_transfer *transfer)
{
    if (transfer == first_of(&queue->flying))
        fs_cancel_timer(transfer->fs, &queue->probe_timer);
    list_remove(&transfer->link);
    queue->flying_bytes -= transfer->size;
}

/* Stops counting transfers much older than `winner`: they wait for replicas, not for the link. */
static void release_overtaken(struct transfer_queue *queue, const struct chunk_transfer *winner)
{
    struct chunk_transfer *oldest;
    while ((oldest = first_of(&queue->flying)) != NULL &&
           oldest->since_ns + overdue_ns(queue) <= winner->since_ns)
        stop_counting(queue, oldest);
}

/* After `deadline_ns` without progress, starts the transfers that have waited for half of it, with
 * shortened deadlines, so that they fail together and not one after another. */
static void start_stalled(struct transfer_queue *queue, uint64_t deadline_ns, uint64_t now_ns)
{
    for (unsigned i = 0; i < TRANSFER_CLASSES; i++) {
        struct chunk_transfer *next;
        while ((next = first_of(&queue->waiting[i])) != NULL &&
               next->since_ns + deadline_ns / 2 <= now_ns) {
            uint64_t left_ns = deadline_ns - min_u64(now_ns - next->since_ns, deadline_ns);
            start(next, (unsigned)max_u64(left_ns / MS_NS, LAST_CHANCE_MS));
        }
    }
}

void chunk_transfer_end(struct chunk_transfer *transfer, enum transfer_outcome outcome)
{
    struct transfer_queue *queue = transfer->queue;
    if (queue == NULL)
        return;
    uint64_t now_ns = queue->moved_ns = fs_clock_ns(transfer->fs);
    uint64_t took_ns = now_ns - transfer->since_ns;
    bool counted = list_linked(&transfer->link);
    if (counted)
        stop_counting(queue, transfer);
    if (outcome == TRANSFER_SUCCEEDED) {
        queue->delivered_bytes += transfer->size;
        if (counted)
            adapt_limit(queue, transfer, now_ns);
        release_overtaken(queue, transfer);
    } else if (queue->delivered_bytes == transfer->delivered_before_bytes &&
               took_ns >= PROBE_MIN_MS * MS_NS) {
        start_stalled(queue, took_ns, now_ns);
    }
    advance(queue);
}
