/* listing_build: completes the listing index once protocol version 8 is active, and again after a
 * repair. It walks the records in key order, and runs an operation on each key that writes its
 * rows, so it needs no care for concurrent writes. Each page ends with a commit of the next key,
 * which a restart reads. A page that fails is repeated. */
#include "core/members/protocol_version.h"
#include "core/replica/replica_priv.h"
#include "core/view/view.h"
#include "rules/key.h"

enum { PAGE_KEYS = 256, SLOW_PAGE_KEYS = 2, WAIT_MS = 100, RETRY_MS = 2000 };

static struct listing_index *index_of(const struct core *core)
{
    return &core->replica->listing;
}

void listing_build_restore(struct core *core, struct slice value)
{
    blob_unref(&index_of(core)->next);
    index_of(core)->next = blob_copy(value);
}

static void page_on_timer(struct core *core, struct timer *timer);

static void log_progress(struct core *core, struct listing_index *index)
{
    if (index->error != 0 && !index->is_stalled)
        core_log(core, LOG_WARNING,
                 "cannot build the sorted index of names: %s; the node keeps trying. Large "
                 "directories are listed slowly until then",
                 strerror(-index->error));
    else if (index->error == 0 && !index->is_announced && !listing_is_built(core))
        core_log(core, LOG_INFO, "building the sorted index of names in the background");
    else if (index->is_announced && listing_is_built(core))
        core_log(core, LOG_INFO, "the sorted index of names is complete");
    index->is_stalled = index->error != 0;
    index->is_announced = !listing_is_built(core);
}

static void page_end(struct core *core, uint64_t generation)
{
    struct listing_index *index = index_of(core);
    pace_end(core, &index->step);
    if (index->error == 0 && generation == index->generation) {
        blob_unref(&index->next);
        index->next = blob_ref(index->page_next);
    }
    if (core->stopping)
        return;
    log_progress(core, index);
    if (index->error != 0 || core->config.slow_recount_ms != 0)
        timer_set_after_ms(core, &index->timer,
                           index->error != 0 ? RETRY_MS : core->config.slow_recount_ms,
                           page_on_timer);
    else
        page_on_timer(core, &index->timer);
}

static void page_on_committed(struct core *core, const struct core_event *event,
                              struct resume resume)
{
    index_of(core)->error = event->status;
    page_end(core, resume.index);
}

static void page_continue(struct core *core, uint64_t generation)
{
    struct listing_index *index = index_of(core);
    struct batch batch = {0};
    if (--index->open > 0)
        return;
    if (index->error != 0 || generation != index->generation) {
        page_end(core, generation);
        return;
    }
    batch_put(&batch, TOYSTORE_META, slice_str(META_LISTING_BUILD), blob_slice(index->page_next));
    disk_commit(core, &batch, false, resume_to(page_on_committed, 0, generation));
}

static void key_on_turn(struct core *core, struct replica_work *work)
{
    (void)core;
    listing_complete_key(replica_op_of(work));
}

static void key_on_done(struct core *core, struct replica_work *work)
{
    if (work->status != 0)
        index_of(core)->error = work->status;
    page_continue(core, work->index);
}

/* Returns the least key after `key` that may need listing rows. Chunks and pages have none. */
static struct blob *key_behind(struct slice key)
{
    struct buf next = {0};
    if (key_is_immutable(key)) {
        const char *prefix = key_has_prefix(key, KEY_CHUNKS) ? KEY_CHUNKS : KEY_PAGES;
        buf_append(&next, prefix, strlen(prefix));
        next.blob->data[next.size - 1]++;
    } else {
        buf_append(&next, key.data, key.size);
        buf_append(&next, "", 1);
    }
    return buf_take(&next);
}

static void page_on_scanned(struct core *core, const struct core_event *event, struct resume resume)
{
    struct listing_index *index = index_of(core);
    size_t count = event->status == 0 ? event->pair_count : 0;
    index->error = event->status;
    index->open = 1;
    blob_unref(&index->page_next);
    index->page_next = event->more && count > 0 ? key_behind(event->pairs[count - 1].key)
                                                : blob_copy(slice_str(LISTING_BUILT));
    for (size_t i = 0; i < count; i++) {
        if (!listing_wanted(event->pairs[i].key))
            continue;
        index->open++;
        replica_run(core, event->pairs[i].key, key_on_turn, key_on_done, 0, resume.index);
    }
    page_continue(core, resume.index);
}

static void page_on_turn(struct core *core, struct pace_step *step)
{
    const struct listing_index *index = container_of(step, struct listing_index, step);
    disk_scan_keys(core, TOYSTORE_RECORDS, blob_slice(index->next), slice_of(NULL, 0),
                   core->config.slow_recount_ms != 0 ? SLOW_PAGE_KEYS : PAGE_KEYS,
                   resume_to(page_on_scanned, 0, index->generation));
}

static void page_on_timer(struct core *core, struct timer *timer)
{
    struct listing_index *index = index_of(core);
    if (core->stopping || listing_is_built(core) || index->step.state != STEP_IDLE)
        return;
    if (protocol_allows(core, PROTOCOL_SORTED_LISTINGS) && view_partition_count(core) > 0)
        pace_request(core, &index->step, PACE_LOOP, PACE_NORMAL, page_on_turn);
    else
        timer_set_poll(core, timer, WAIT_MS, page_on_timer);
}

void listing_build_start(struct core *core)
{
    if (core->config.storing)
        page_on_timer(core, &index_of(core)->timer);
}

void listing_build_restart(struct core *core)
{
    struct listing_index *index = index_of(core);
    struct batch batch = {0};
    index->generation++;
    blob_unref(&index->next);
    batch_remove(&batch, TOYSTORE_META, slice_str(META_LISTING_BUILD));
    disk_commit(core, &batch, false, (struct resume){0});
    if (core->started)
        listing_build_start(core);
}
