/* replica: one operation at a time per key: load, work, commit, done
 * (protocol/replica-operations.md#operations). Without the queue two puts of one key would both
 * read the old record and both write. Who wants it durable waits for the sync beside the queue: a
 * slow disk delays nobody else. Enters from replica_request.c and local callers; leaves to the disk
 * (core/state/disk.c). */
#include "core/lease/dir_change_log.h"
#include "core/lease/directory_change_subscriptions.h"
#include "core/replica/snapshot_only_data_priv.h"
#include "core/replica/tree.h"
#include "core/retire/retire.h"
#include "core/view/view.h"
#include "rules/key.h"
#include "rules/version.h"

#include <stdlib.h>

enum { FAILURE_EVERY_S = 3600, FAILURE_GROWTH = 32 };

/* An operation that found its queue full: its caller hears so from outside. */
struct refusal {
    struct list link;
    struct replica_work work;
    struct blob *key;
    replica_work_fn *done;
};

struct replica *replica_new(struct core *core)
{
    (void)core;
    struct replica *replica = base_alloc(sizeof *replica);
    pool_init(&replica->ops, sizeof(struct replica_op), REPLICA_OPS_MAX);
    pool_init(&replica->requests, sizeof(struct replica_request), RPC_INBOUND_MAX);
    list_init(&replica->refused);
    listing_index_init(&replica->listing);
    return replica;
}

static void replica_op_clear(struct replica_op *op)
{
    arena_free(&op->work.arena);
    batch_free(&op->work.batch);
    blob_unref(&op->stored);
}

static void refusal_free(struct refusal *refusal)
{
    arena_free(&refusal->work.arena);
    batch_free(&refusal->work.batch);
    blob_unref(&refusal->key);
    free(refusal);
}

void replica_free(struct replica *replica)
{
    if (replica == NULL)
        return;
    MAP_EACH(entry, &replica->keys)
    {
        struct replica_key *queue = entry->value;
        LIST_EACH(link, &queue->waiting)
        replica_op_clear(container_of(link, struct replica_op, link));
        LIST_EACH(link, &queue->aside)
        replica_op_clear(container_of(link, struct replica_op, link));
        blob_unref(&queue->name);
        free(queue);
    }
    struct replica_request *request;
    POOL_EACH(request, &replica->requests)
    {
        blob_unref(&request->frame);
        blob_unref(&request->head);
        free(request->items);
        free(request->durable_items);
        free(request->sync_slots);
        free(request->results);
    }
    LIST_EACH(link, &replica->refused)
    refusal_free(container_of(link, struct refusal, link));
    for (size_t i = 0; i < RECOUNT_IDS; i++)
        recount_end(&replica->recounts[i]);
    listing_index_free(&replica->listing);
    map_free(&replica->keys);
    map_free(&replica->undecodable);
    pool_free(&replica->ops);
    pool_free(&replica->requests);
    free(replica);
}

/* ---- the queue ---- */

static void replica_loaded(struct core *core, const struct core_event *event, struct resume resume);

void replica_load(struct core *core, struct replica_op *op)
{
    disk_load(core, TOYSTORE_RECORDS, blob_slice(op->queue->name),
              resume_to(replica_loaded, op->handle, 0));
}

static void queue_start(struct core *core, struct replica_key *queue)
{
    replica_load(core, container_of(queue->waiting.next, struct replica_op, link));
}

static struct replica_key *queue_new(struct replica *replica, struct slice key)
{
    struct replica_key *queue = base_alloc(sizeof *queue);
    queue->name = blob_copy(key);
    list_init(&queue->waiting);
    list_init(&queue->aside);
    map_put(&replica->keys, key, queue);
    return queue;
}

static void queue_add(struct core *core, struct replica_key *queue, struct replica_op *op)
{
    bool idle = list_empty(&queue->waiting);
    queue->count++;
    op->aside = queue->waits && op->depth == REPLICA_READ;
    list_push_back(op->aside ? &queue->aside : &queue->waiting, &op->link);
    if (op->aside || idle)
        replica_load(core, op);
}

static void refuse_all(struct core *core, struct timer *timer)
{
    (void)timer;
    struct list *link;
    while ((link = list_pop_front(&core->replica->refused)) != NULL) {
        struct refusal *refusal = container_of(link, struct refusal, link);
        refusal->done(core, &refusal->work);
        refusal_free(refusal);
    }
}

static void refuse(struct core *core, struct slice key, replica_work_fn *done, uint64_t handle,
                   uint64_t index)
{
    struct refusal *refusal = base_alloc(sizeof *refusal);
    refusal->key = blob_copy(key);
    refusal->work = (struct replica_work){
        .key = blob_slice(refusal->key), .status = -EBUSY, .handle = handle, .index = index};
    refusal->done = done;
    list_push_back(&core->replica->refused, &refusal->link);
    timer_set(core, &core->replica->refuse, core->now_us, refuse_all);
}

static struct replica_op *op_new(struct core *core, struct slice key, enum replica_depth depth)
{
    struct replica *replica = core->replica;
    struct replica_key *queue = map_get(&replica->keys, key);
    pool_handle handle;
    if (queue != NULL && queue->count >= KEY_QUEUE_MAX)
        return NULL;
    struct replica_op *op = pool_new(&replica->ops, &handle);
    if (op == NULL)
        return NULL;
    op->handle = handle;
    op->depth = depth;
    op->queue = queue != NULL ? queue : queue_new(replica, key);
    op->work.key = blob_slice(op->queue->name);
    return op;
}

static void op_begin(struct core *core, struct replica_op *op, replica_work_fn *work,
                     replica_work_fn *done, uint64_t handle, uint64_t index)
{
    op->work_fn = work;
    op->done_fn = done;
    op->work.handle = handle;
    op->work.index = index;
    queue_add(core, op->queue, op);
}

static void run(struct core *core, struct slice key, enum replica_depth depth,
                replica_work_fn *work, replica_work_fn *done, uint64_t handle, uint64_t index)
{
    struct replica_op *op = op_new(core, key, depth);
    if (op != NULL)
        op_begin(core, op, work, done, handle, index);
    else
        refuse(core, key, done, handle, index);
}

void replica_run(struct core *core, struct slice key, replica_work_fn *work, replica_work_fn *done,
                 uint64_t handle, uint64_t index)
{
    run(core, key, REPLICA_DECODED, work, done, handle, index);
}

void replica_run_raw(struct core *core, struct slice key, replica_work_fn *work,
                     replica_work_fn *done, uint64_t handle, uint64_t index)
{
    run(core, key, REPLICA_RAW, work, done, handle, index);
}

void replica_read(struct core *core, struct slice key, replica_work_fn *work, replica_work_fn *done,
                  uint64_t handle, uint64_t index)
{
    run(core, key, REPLICA_READ, work, done, handle, index);
}

void replica_run_immutable(struct core *core, struct slice key,
                           const struct replica_incoming *incoming, replica_work_fn *work,
                           replica_work_fn *done, uint64_t handle, uint64_t index)
{
    struct replica_op *op = op_new(core, key, REPLICA_RAW);
    if (op == NULL) {
        refuse(core, key, done, handle, index);
        return;
    }
    replica_body_init(op, incoming);
    op_begin(core, op, work, done, handle, index);
}

void replica_change(struct core *core, struct slice key, const struct op_id *writer,
                    replica_work_fn *work, replica_work_fn *done, uint64_t handle, uint64_t index)
{
    struct replica_op *op = op_new(core, key, REPLICA_DECODED);
    if (op == NULL) {
        refuse(core, key, done, handle, index);
        return;
    }
    op->changes = true;
    op->writer = *writer;
    op_begin(core, op, work, done, handle, index);
}

/* done may put more operations on the same key: they wait behind this one until it is gone. */
static void replica_finish(struct core *core, struct replica_op *op, int status)
{
    struct replica *replica = core->replica;
    struct replica_key *queue = op->queue;
    bool aside = op->aside;
    op->work.status = status;
    op->done_fn(core, &op->work);
    list_remove(&op->link);
    replica_op_clear(op);
    pool_delete(&replica->ops, op->handle);
    queue->count--;
    if (!aside && !list_empty(&queue->waiting))
        queue_start(core, queue);
    if (queue->count > 0)
        return;
    map_remove(&replica->keys, blob_slice(queue->name));
    blob_unref(&queue->name);
    free(queue);
}

/* ---- one operation: loaded, its token if the copy is damaged, worked, committed ---- */

/* Counts an error of the store, and returns true if it should be logged. A full or missing disk
 * fails thousands of operations, so only error number 1, 32, 1024 and so on is, and one an hour. */
static bool count_failure(struct core *core)
{
    struct replica *replica = core->replica;
    uint64_t rest = ++replica->failures;
    while (rest % FAILURE_GROWTH == 0)
        rest /= FAILURE_GROWTH;
    if (rest != 1 && core->now_us - replica->failure_told_us < FAILURE_EVERY_S * 1000000ULL)
        return false;
    replica->failure_told_us = core->now_us;
    return true;
}

static void log_failure(struct core *core, const struct core_event *event, bool written)
{
    if (count_failure(core))
        core_log(core, LOG_ERROR, "a write was not made%s: %s (error %llu since the start)",
                 written ? " durable" : "", strerror(-event->status),
                 (unsigned long long)core->replica->failures);
}

static void replica_synced(struct core *core, const struct core_event *event, struct resume resume)
{
    struct replica_op *op = pool_get(&core->replica->ops, resume.handle);
    op->queue->unsynced -= op->work.write;
    op->work.written = event->status != 0; /* its own commit was made */
    if (event->status != 0 && event->status != -ESHUTDOWN)
        log_failure(core, event, true);
    else if (event->status == 0 && op->work.write)
        retire_record_stored(core, op->work.key, &op->work.record);
    replica_finish(core, op, event->status);
}

/* Commits are made in order, so an empty one makes the operation's own durable. */
static void sync_aside(struct core *core, struct replica_op *op)
{
    struct replica_key *queue = op->queue;
    struct batch nothing = {0};
    bool first = !op->aside;
    list_remove(&op->link);
    list_push_back(&queue->aside, &op->link);
    op->aside = true;
    queue->unsynced += op->work.write; /* reads that counted would keep each other waiting */
    disk_commit(core, &nothing, true, resume_to(replica_synced, op->handle, 0));
    if (first && !list_empty(&queue->waiting))
        queue_start(core, queue);
}

static void replica_committed(struct core *core, const struct core_event *event,
                              struct resume resume)
{
    struct replica_op *op = pool_get(&core->replica->ops, resume.handle);
    op->queue->committing = NULL;
    op->work.written = event->written;
    if (event->status != 0) {
        if (!op->work.written)
            replica_tree_undo(core, op);
        if (event->status != -ESHUTDOWN && resume.index != BATCH_OPTIONAL) /* its job reports that */
            log_failure(core, event, event->written);
    } else if (op->work.write) {
        core->replica->conflicts += !op->conflicted && replica_conflicted(op);
        if (op->changes && op->writer.sequence != 0) /* nobody's: an older change, told by others */
            subscriptions_notify(core, op->work.key, op->before, &op->work.record);
    }
    if (event->status == 0 || event->written)
        retained_on_commit(core, op);
    if (op->digest_changed)
        name_log_note(core, op->work.key);
    if (event->status == 0 && op->body.wanted)
        core->hooks->body_wanted(core, slice_of(NULL, 0));
    if (event->status == 0 && op->was_damaged && (op->work.write || op->work.drop)) {
        core->replica->mended++;
        core_log(core, LOG_INFO, "the damaged copy of \"%.*s\" is replaced",
                 (int)min_size(op->work.key.size, 200), (const char *)op->work.key.data);
    }
    if (event->status == 0 && op->syncs)
        sync_aside(core, op);
    else
        replica_finish(core, op, event->status);
}

/* A register that is made of this may leave their covers out. */
static void leave_out_collected(struct core *core, struct replica_work *work)
{
    if (work->record.sloppy_count == 0 || view_partition_count(core) == 0)
        return;
    struct view view = view_of(core, view_partition_of(core, work->key));
    work->forgot = record_forget(&work->arena, &work->record, view.collected);
}

void replica_work(struct core *core, struct replica_op *op)
{
    struct replica_work *work = &op->work;
    op->before = work->entry.record;
    replica_grave_before(core, op);
    listing_before_work(op);
    leave_out_collected(core, work);
    op->work_fn(core, work);
    int status = key_is_immutable(work->key) ? replica_body_collect(core, op) : 0;
    if (status != 0) {
        replica_finish(core, op, status);
        return;
    }
    if (!op->aside)
        replica_collect(core, op);
    /* Of some keys nobody is shown what may be lost. */
    op->syncs =
        work->durable || (key_is_durable(work->key) && (work->write || op->queue->unsynced != 0));
    if (work->batch.count == 0) {
        if (op->syncs)
            sync_aside(core, op);
        else
            replica_finish(core, op, 0);
        return;
    }
    replica_tree_follow(core, op);
    assert(!op->aside);
    op->queue->committing = op;
    disk_commit(core, &work->batch, false, resume_to(replica_committed, op->handle, work->batch.need));
}

static void replica_prepare_work(struct core *core, struct replica_op *op)
{
    if (key_is_immutable(op->work.key))
        replica_body_prepare(core, op);
    else
        replica_tell(core, op);
}

static void replica_token_loaded(struct core *core, const struct core_event *event,
                                 struct resume resume)
{
    struct replica_op *op = pool_get(&core->replica->ops, resume.handle);
    struct slice key;
    if (event->status == 0 && token_decode(blob_slice(event->bytes), &op->digest_before, &key)) {
        struct hash128 mark = token_damaged(core, &op->token_id);
        op->had = true;
        op->marked = memcmp(&op->digest_before, &mark, sizeof mark) == 0;
    }
    core->replica->damaged += !op->marked;
    if (!op->marked)
        core_log(core, LOG_ERROR, "the stored copy of \"%.*s\" is damaged",
                 (int)min_size(op->work.key.size, 200), (const char *)op->work.key.data);
    core->hooks->damaged(core, op->work.key);
    if (!replica_ask_index(core, op))
        replica_prepare_work(core, op);
}

/* What the tree counts for this key is not known from the damaged copy: the token says it. */
static void replica_damaged(struct core *core, struct replica_op *op)
{
    op->was_damaged = op->work.damaged = true;
    op->work.entry = (struct entry){0};
    op->work.record = (struct record){0};
    op->token_id = key_token(op->work.key);
    disk_load(core, TOYSTORE_TOKENS, slice_of(op->token_id.bytes, sizeof op->token_id.bytes),
              resume_to(replica_token_loaded, op->handle, 0));
}

static void replica_loaded(struct core *core, const struct core_event *event, struct resume resume)
{
    struct replica_op *op = pool_get(&core->replica->ops, resume.handle);
    struct replica_work *work = &op->work;
    const struct replica_op *writer = op->queue->committing;
    struct blob *stored = event->bytes;
    int status = event->status;
    /* A get that passed a waiting change may load that change's open commit, which can still fail
     * or be unsynced (disk.h). The get takes the record that the change has loaded. */
    if (writer != NULL) {
        stored = writer->stored;
        status = writer->was_damaged ? -EUCLEAN : stored != NULL ? 0 : -ENOENT;
    }
    if (status == 0) {
        op->stored = blob_ref(stored);
        status = entry_decode(blob_slice(op->stored), &work->entry);
        if (status == 0 && key_is_immutable(work->key))
            replica_body_loaded(core, op);
        if (status == 0 && op->depth == REPLICA_DECODED)
            status = record_decode(&work->arena, work->entry.record, &work->record);
    }
    if (op->aside && (status == -EUCLEAN || status == -EBADMSG)) {
        replica_finish(core, op, -EIO); /* the operation that it runs beside deals with that */
    } else if (status == -EUCLEAN || status == -EBADMSG) {
        replica_damaged(core, op);
    } else if (status == 0 || status == -ENOENT) {
        replica_prepare_work(core, op);
    } else {
        if (count_failure(core))
            core_log(core, LOG_ERROR,
                     "the stored copy of \"%.*s\" could not be read: %s (error %llu since the start)",
                     (int)min_size(work->key.size, 200), (const char *)work->key.data,
                     strerror(-status), (unsigned long long)core->replica->failures);
        replica_finish(core, op, -EIO);
    }
}

void replica_no_change(struct core *core, struct replica_work *work)
{
    (void)core, (void)work;
}
