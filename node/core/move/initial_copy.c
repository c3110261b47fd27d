/* The receiver of an initial copy, the bulk transfer of the partitions that are new to a replica.
 * It copies many partitions at once from one source, a page at a time, and then turns to the source
 * of the next ones. Its position is committed after each page.
 *
 * The copy proves nothing, and only saves the catch-up its work. It therefore never replaces a
 * record, and leaves whatever is difficult to the catch-up, which also reports the errors. */
#include "core/move/initial_copy.h"

#include "core/members/members.h"
#include "core/move/move_priv.h"
#include "core/replica/snapshot_audit_progress.h"
#include "core/replica/replica_priv.h"
#include "core/replica/snapshot_only_data.h"
#include "core/replica/tree.h"
#include "core/view/holders.h"
#include "rules/key.h"

#include <stdlib.h>

enum {
    BATCH_RECORDS = 48, /* that are stored in one step */
    FAILURES_MAX = 5    /* in a row, by a source that is running */
};

struct initial_copy {
    enum { COPY_IDLE, COPY_RUNNING } state;
    uint32_t layout; /* number of the layout in which the partitions are new to this node */
    /* Partitions whose bulk copy has ended; the catch-up does the rest. */
    struct partition_set ended;
    struct partition_set partitions; /* partitions that are being copied from the current source */
    /* The source's scan position to resume at; NULL: no page is stored yet. */
    struct blob *position;
    node_id source;
    enum pace_priority priority;
    struct pace_step step;
    unsigned failures;
    uint64_t retry_us;

    struct blob *frame; /* received message that `page` points into */
    struct copy_reply page;
    struct cursor records; /* cursor over the page's records that are still to be stored */
    struct transfer_item batch[BATCH_RECORDS];
    unsigned open; /* number of records of the batch that are being stored */
    bool has_failed;
};

struct initial_copy *initial_copy_new(void)
{
    return base_alloc(sizeof(struct initial_copy));
}

void initial_copy_free(struct initial_copy *copy)
{
    blob_unref(&copy->position);
    blob_unref(&copy->frame);
    free(copy);
}

/* ---- which partitions, and from which node ---- */

static const struct layout *previous_layout(const struct core *core)
{
    return view_layout(core, view_newest(core)->number - 1);
}

/* Returns true if the partition is new to this node, and still needs its bulk copy. Once its
 * catch-up has begun it gets none, because the catch-up would not compare the copied records. */
static bool is_wanted(struct core *core, uint32_t partition)
{
    const struct initial_copy *copy = core->move->initial_copy;
    const struct layout *newest = view_newest(core), *previous = previous_layout(core);
    const struct partition *own = view_partition(core, partition);
    bool has_ended = copy->layout == newest->number && partition_set_has(&copy->ended, partition);
    return own->held.layout != newest->number && !own->mute && !has_ended && previous != NULL &&
           !move_is_catching_up(core, partition) && partition < layout_partition_count(previous) &&
           layout_owns(newest, partition, core->id) && !layout_owns(previous, partition, core->id);
}

static bool can_supply(const struct core *core, node_id id, uint32_t partition)
{
    return layout_owns(previous_layout(core), partition, id) && !view_is_witness(core, id) &&
           view_reachable(core, partition, id);
}

bool initial_copy_is_pending(struct core *core, uint32_t partition)
{
    const struct initial_copy *copy = core->move->initial_copy;
    node_id replicas[REPLICAS_MAX];
    if (copy->state == COPY_RUNNING && partition_set_has(&copy->partitions, partition))
        return true;
    size_t count =
        is_wanted(core, partition) ? layout_owners(previous_layout(core), partition, replicas) : 0;
    for (size_t i = 0; i < count; i++)
        if (can_supply(core, replicas[i], partition))
            return true;
    return false;
}

/* Finds the partitions of `among` (NULL: all) that need a bulk copy. Returns false if none does. */
static bool find_wanted(struct core *core, const struct partition_set *among,
                        struct partition_set *ret_set)
{
    bool any = false;
    *ret_set = (struct partition_set){{0}};
    for (uint32_t i = 0; i < view_partition_count(core); i++) {
        if ((among == NULL || partition_set_has(among, i)) && is_wanted(core, i)) {
            partition_set_put(ret_set, i, true);
            any = true;
        }
    }
    return any;
}

/* Returns the node that can supply most of `wanted`, or 0. A source reads its whole database for a
 * large share of it, so few sources are cheaper than many. Receivers break ties differently. */
static node_id best_source(const struct core *core, const struct partition_set *wanted,
                           node_id last_resort)
{
    const struct layout *previous = previous_layout(core);
    size_t first = core->id % previous->member_count;
    node_id best = 0;
    uint32_t best_count = 0;
    for (size_t i = 0; i < previous->member_count; i++) {
        node_id id = previous->members[(first + i) % previous->member_count].id;
        uint32_t count = 0;
        for (uint32_t p = 0; p < view_partition_count(core) && rpc_reachable(core, id); p++)
            count += partition_set_has(wanted, p) && can_supply(core, id, p);
        if (id == last_resort && count > 0 && best == 0) {
            best = id;
        } else if (id != last_resort && count > best_count) {
            best = id;
            best_count = count;
        }
    }
    return best;
}

/* ---- the position ---- */

static struct copy_request request_of(const struct core *core, const struct initial_copy *copy)
{
    return (struct copy_request){
        .layout_oldest = view_oldest(core)->number,
        .layout_newest = copy->layout,
        .partitions = partition_set_bytes(&copy->partitions, view_partition_count(core)),
        .position = blob_slice(copy->position),
        .priority = copy->priority};
}

/* Stores the copy's position. Commits are ordered, so it never gets ahead of the copied records. */
static void save_position(struct core *core, const struct initial_copy *copy)
{
    struct batch batch = {0};
    struct copy_request request = request_of(core, copy);
    if (copy->position != NULL)
        batch_put_blob(&batch, TOYSTORE_META, slice_str(META_INITIAL_COPY),
                       rpc_pack_copy_request(&request));
    else
        batch_remove(&batch, TOYSTORE_META, slice_str(META_INITIAL_COPY));
    disk_commit(core, &batch, false, (struct resume){0});
}

void initial_copy_restore(struct core *core, struct slice value)
{
    struct initial_copy *copy = core->move->initial_copy;
    struct copy_request saved;
    if (!copy_request_decode(value, &saved) || saved.position.size == 0 ||
        !partition_set_decode(saved.partitions, &copy->partitions))
        return;
    copy->layout = saved.layout_newest;
    blob_unref(&copy->position);
    copy->position = blob_copy(saved.position);
}

static void forget_position(struct core *core, struct initial_copy *copy)
{
    if (copy->position == NULL)
        return;
    blob_unref(&copy->position);
    save_position(core, copy);
}

/* ---- ending ---- */

static void interrupt(struct core *core, struct initial_copy *copy, unsigned pause_ms)
{
    pace_end(core, &copy->step);
    blob_unref(&copy->frame);
    copy->state = COPY_IDLE;
    copy->retry_us = core->now_us + pause_ms * 1000ULL;
    move_wake(core);
}

/* Ends the bulk copy of all partitions but `remaining`. The ordinary catch-up completes them. */
static void end_partitions(struct initial_copy *copy, const struct partition_set *remaining)
{
    for (size_t i = 0; i < sizeof remaining->bits; i++) {
        copy->ended.bits[i] |= (uint8_t)(copy->partitions.bits[i] & ~remaining->bits[i]);
        copy->partitions.bits[i] &= remaining->bits[i];
    }
}

static void finish(struct core *core, struct initial_copy *copy)
{
    end_partitions(copy, &(struct partition_set){{0}});
    forget_position(core, copy);
    copy->failures = 0;
    interrupt(core, copy, 0);
}

/* ---- storing a page ---- */

static bool is_current(const struct core *core, const struct initial_copy *copy)
{
    return copy->layout == view_newest(core)->number && !core->stopping;
}

static void record_work(struct core *core, struct replica_work *work)
{
    struct initial_copy *copy = core->move->initial_copy;
    const struct transfer_item *item = &copy->batch[work->index];
    uint32_t partition = view_partition_of(core, work->key);
    struct record theirs = {0};
    if (work->damaged || work->entry.record.size > 0 || !is_current(core, copy) ||
        !is_wanted(core, partition) ||
        record_take(&work->arena, item->record, view_collected(core, work->key), &theirs) != 0 ||
        replica_gone(core, partition, work, &theirs))
        return;
    struct ballot promised = holder_promised(core, partition);
    audited_forget(core, partition);
    if (key_is_immutable(work->key))
        retained_immutable(core, work);
    else
        replica_store(work, &promised, &theirs, item->settled, true);
}

static void batch_continue(struct core *core, struct initial_copy *copy);

static void record_on_done(struct core *core, struct replica_work *work)
{
    struct initial_copy *copy = core->move->initial_copy;
    copy->has_failed = copy->has_failed || work->status != 0;
    core->move->records_taken += work->status == 0 && work->write;
    batch_continue(core, copy);
}

static bool read_record(struct core *core, struct initial_copy *copy, struct transfer_item *ret)
{
    char error[160];
    return transfer_item_read(&copy->records, ret) && ret->record.size > 0 &&
           key_check(ret->key, error, sizeof error) == TOYSTORE_OK && !key_is_durable(ret->key) &&
           partition_set_has(&copy->partitions, view_partition_of(core, ret->key));
}

static void batch_on_turn(struct core *core, struct pace_step *step)
{
    static const struct op_id nobody;
    struct initial_copy *copy = container_of(step, struct initial_copy, step);
    copy->open = 1;
    for (size_t i = 0; i < BATCH_RECORDS && copy->page.records.count > 0; i++) {
        struct transfer_item *item = &copy->batch[i];
        copy->page.records.count--;
        if (!read_record(core, copy, item)) {
            copy->has_failed = true;
            break;
        }
        copy->open++;
        if (key_is_immutable(item->key))
            replica_run_immutable(core, item->key,
                                  &(struct replica_incoming){.record = item->record}, record_work,
                                  record_on_done, 0, i);
        else
            replica_change(core, item->key, &nobody, record_work, record_on_done, 0, i);
    }
    batch_continue(core, copy);
}

static void request_on_turn(struct core *core, struct pace_step *step);

static void page_end(struct core *core, struct initial_copy *copy)
{
    struct partition_set remaining;
    if (copy->page.position.size == 0 || !partition_set_decode(copy->page.partitions, &remaining)) {
        finish(core, copy);
        return;
    }
    end_partitions(copy, &remaining);
    blob_unref(&copy->position);
    copy->position = blob_copy(copy->page.position);
    blob_unref(&copy->frame);
    save_position(core, copy);
    pace_request(core, &copy->step, PACE_NETWORK, copy->priority, request_on_turn);
}

/* Retries the copy's current page after a pause, or ends the copy after FAILURES_MAX failures. */
static void fail(struct core *core, struct initial_copy *copy)
{
    copy->failures += rpc_reachable(core, copy->source);
    if (copy->failures >= FAILURES_MAX)
        finish(core, copy);
    else
        interrupt(core, copy, HOLD_RETRY_MS);
}

static void batch_continue(struct core *core, struct initial_copy *copy)
{
    if (--copy->open > 0)
        return;
    if (!is_current(core, copy)) {
        interrupt(core, copy, 0);
    } else if (copy->has_failed) {
        fail(core, copy);
    } else if (copy->page.records.count > 0) {
        pace_request(core, &copy->step, PACE_LOOP, copy->priority, batch_on_turn);
    } else {
        copy->failures = 0;
        page_end(core, copy);
    }
}

/* ---- requesting a page ---- */

static void request_on_reply(struct core *core, uint64_t handle, uint64_t index,
                             const struct rpc_answer *answer)
{
    struct initial_copy *copy = core->move->initial_copy;
    enum toystore_status status = answer->status;
    (void)handle, (void)index;
    if (status == TOYSTORE_OK)
        status =
            copy_reply_decode(answer->result, &copy->page) ? copy->page.status : TOYSTORE_INVALID;
    if (status == TOYSTORE_STALE)
        view_fetch(core, copy->source);
    if (status == TOYSTORE_NO_METHOD || status == TOYSTORE_IO) {
        finish(core, copy);
    } else if (status != TOYSTORE_OK) {
        fail(core, copy);
    } else {
        copy->frame = blob_ref(answer->frame);
        copy->records = cursor_of(copy->page.records.items);
        copy->has_failed = false;
        pace_request(core, &copy->step, PACE_LOOP, copy->priority, batch_on_turn);
    }
}

static void request_on_turn(struct core *core, struct pace_step *step)
{
    struct initial_copy *copy = container_of(step, struct initial_copy, step);
    struct buf counts = {0};
    if (!is_current(core, copy)) {
        interrupt(core, copy, 0);
        return;
    }
    struct copy_request request = request_of(core, copy);
    copy->priority = PACE_NORMAL;
    for (uint32_t i = 0; i < view_partition_count(core); i++) {
        if (!partition_set_has(&copy->partitions, i))
            continue;
        if (copy->priority == PACE_NORMAL)
            copy->priority = move_priority(core, i);
        if (copy->position == NULL) {
            wire_put_U64(&counts, tree_key_count(core, i));
            request.key_counts.count++;
        }
    }
    request.priority = copy->priority;
    request.key_counts.items = buf_slice(&counts);
    rpc_call(core, copy->source, METHOD_COPY, rpc_pack_copy_request(&request), TELL_TIMEOUT_MS,
             request_on_reply, 0, 0);
    buf_free(&counts);
}

/* All sources read in the same order, so any of them can continue from a position. */
void initial_copy_step(struct core *core)
{
    struct initial_copy *copy = core->move->initial_copy;
    struct partition_set wanted;
    if (copy->state == COPY_RUNNING || core->now_us < copy->retry_us || core->stopping)
        return;
    if (copy->layout != view_newest(core)->number) {
        copy->layout = view_newest(core)->number;
        copy->ended = copy->partitions = (struct partition_set){{0}};
    }
    if (copy->position == NULL || !find_wanted(core, &copy->partitions, &wanted)) {
        forget_position(core, copy);
        if (!find_wanted(core, NULL, &wanted))
            return;
    }
    copy->source = best_source(core, &wanted, copy->failures > 0 ? copy->source : 0);
    if (copy->source == 0)
        return;
    for (uint32_t i = 0; i < view_partition_count(core); i++)
        partition_set_put(&copy->partitions, i,
                          partition_set_has(&wanted, i) && can_supply(core, copy->source, i));
    copy->state = COPY_RUNNING;
    pace_request(core, &copy->step, PACE_NETWORK, PACE_NORMAL, request_on_turn);
}
