/* unlink_sync_batch: see unlink_sync_batch.h. */
#include "fs/core/chunks/unlink_sync_batch.h"
#include "fs/core/chunks/reclaim.h"
#include "fs/core/chunks/segments.h"

#include <stdlib.h>

#define MS 1000000ull

struct sync_caller {
    waitq_fn *done;
    void *arg;
};

struct name_batch {
    struct fs *fs;
    size_t count;
    /* the removed names to sync; their keys are borrowed */
    struct file_name names[NAME_SYNC_BATCH_MAX];
    struct sync_caller callers[NAME_SYNC_BATCH_MAX];
};

static void sync_on_result(void *arg, const struct toystore_result *result)
{
    struct sync_caller caller = *(struct sync_caller *)arg;
    free(arg);
    caller.done(caller.arg, error_of(result));
}

static void submit_sync(struct fs *fs, const struct file_name *names, size_t count,
                        toystore_done_fn *done, void *arg)
{
    assert(count > 0);
    struct toystore_bytes *keys = base_alloc(count * sizeof *keys);
    struct toystore_op *ops = base_alloc(count * sizeof *ops);
    for (size_t i = 0; i < count; i++) {
        keys[i] = bytes_of(names[i].key);
        ops[i] = names[i].shown;
    }
    struct toystore_request request = {
        .type = TOYSTORE_SYNC, .key = keys[0], .keys = keys, .key_count = count, .key_ops = ops};
    fs_submit(fs, &request, done, arg);
    free(keys);
    free(ops);
}

void name_sync_now(struct fs *fs, const struct file_name *names, size_t count, waitq_fn *done,
                   void *arg)
{
    struct sync_caller caller = {done, arg};
    submit_sync(fs, names, count, sync_on_result, base_copy(&caller, sizeof caller));
}

bool sync_reports_lost(const struct toystore_result *result, struct slice key)
{
    for (size_t i = 0; i < result->entry_count; i++)
        if (slice_equal(slice_from(result->entries[i].name), key))
            return true;
    return false;
}

/* Completes a batched SYNC. If it failed, retries each name that is not known to be lost alone,
 * except at shutdown. */
static void batch_on_synced(void *arg, const struct toystore_result *result)
{
    struct name_batch *batch = arg;
    int error = error_of(result);
    bool retries = error < 0 && batch->count > 1 && !reclaim_is_hurried(batch->fs);
    for (size_t i = 0; i < batch->count; i++) {
        struct sync_caller caller = batch->callers[i];
        if (retries && !sync_reports_lost(result, batch->names[i].key))
            name_sync_now(batch->fs, &batch->names[i], 1, caller.done, caller.arg);
        else
            caller.done(caller.arg, error);
    }
    free(batch);
}

void name_sync_flush(struct fs *fs)
{
    struct name_sync *state = &fs->chunks->name_sync;
    struct name_batch *batch = state->waiting;
    if (batch == NULL)
        return;
    fs_cancel_timer(fs, &state->timer);
    state->waiting = NULL;
    state->next_ns = fs_clock_ns(fs) + NAME_SYNC_INTERVAL_MS * MS;
    submit_sync(fs, batch->names, batch->count, batch_on_synced, batch);
}

static void batch_on_timer(void *arg)
{
    struct fs *fs = arg;
    fs->chunks->name_sync.timer = 0;
    name_sync_flush(fs);
}

void name_sync_batched(struct fs *fs, const struct file_name *name, waitq_fn *done, void *arg)
{
    struct name_sync *state = &fs->chunks->name_sync;
    if (state->waiting == NULL)
        state->waiting = base_alloc(sizeof *state->waiting);
    struct name_batch *batch = state->waiting;
    batch->fs = fs;
    batch->names[batch->count] = *name;
    batch->callers[batch->count++] = (struct sync_caller){done, arg};
    uint64_t now_ns = fs_clock_ns(fs);
    if (batch->count == NAME_SYNC_BATCH_MAX || now_ns >= state->next_ns ||
        reclaim_is_coming_to_rest(fs))
        name_sync_flush(fs);
    else if (state->timer == 0)
        state->timer = fs->face.after(
            fs->face.arg, (unsigned)((state->next_ns - now_ns + MS - 1) / MS), batch_on_timer, fs);
}

bool name_sync_is_waiting(const struct fs *fs)
{
    return fs->chunks->name_sync.waiting != NULL;
}
