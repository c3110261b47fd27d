/* snapshot_durability_journal_page: makes one page of the journal's keys as durable as an fsync
 * would; see snapshot_durability_check.h.
 *
 * Normal path: the node reads its own records, and asks each replica with one Durable request which
 * of them it has fsynced. A key is verified once a quorum of every live layout has, or
 * a quorum of the layout in which it was written: a rebalance copies it like all older data.
 * The other keys are repaired and asked for again, in passes: a chunk's head is sent to the
 * replicas that lack it, which fetch the body, and a register is read by quorum and synced. A key
 * is given up if it cannot be repaired: see snapshot_durability_quorum.c. */
#include "core/history/snapshot_durability_journal_page.h"

#include "core/coord/coord.h"
#include "core/history/cluster_snapshots_priv.h"
#include "core/members/members.h"
#include "core/replica/replica_priv.h"
#include "core/rpc/send_record_to_member.h"
#include "core/view/view.h"
#include "rules/chunk.h"
#include "rules/key.h"

#include <stdlib.h>

enum {
    PAUSE_MIN_MS = 20,
    PAUSE_MAX_MS = 1000,
    REPAIRS_MAX = 32,
    PACED_MS = 120000 /* see priority_of() */
};

void verify_page_free(struct verify_page *page)
{
    if (page != NULL)
        arena_free(&page->arena);
    free(page);
}

/* A walk that yields to its clients could fall behind their writes for ever. */
static enum pace_priority priority_of(const struct core *core)
{
    bool is_late = core->now_us - core->history->verify.began_us > PACED_MS * 1000ULL;
    return is_late ? PACE_FOREGROUND : PACE_DEGRADED;
}

static struct verify_page *page_find(struct core *core, uint64_t number)
{
    struct verify_page *page = core->history->verify.page;
    return page != NULL && page->number == number ? page : NULL;
}

static void page_end(struct core *core, struct verify_page *page, const struct obstacle *failure)
{
    struct verify *verify = &core->history->verify;
    struct batch batch = {0};
    for (size_t i = 0; i < page->key_count; i++) {
        verify->given_up += page->keys[i].state == KEY_GIVEN_UP;
        if (page->keys[i].state == KEY_VERIFIED)
            batch_remove(&batch, TOYSTORE_META, page->keys[i].row);
    }
    if (batch.count > 0)
        disk_commit(core, &batch, false, (struct resume){0});
    timer_cancel(core, &page->pass);
    pace_end(core, &page->step);
    verify_page_free(page);
    verify->page = NULL;
    verify_on_page(core, failure);
}

/* Judges the open keys. Returns true if none is left; the page is then gone. */
static bool page_check(struct core *core, struct verify_page *page)
{
    size_t open = 0;
    for (size_t i = 0; i < page->key_count; i++) {
        if (page->keys[i].state == KEY_OPEN)
            verify_judge_key(core, page, &page->keys[i]);
        open += page->keys[i].state == KEY_OPEN;
    }
    if (open == 0)
        page_end(core, page, NULL);
    return open == 0;
}

/* ---- asking ---- */

static void page_on_pass(struct core *core, struct timer *timer);

static void page_on_reply(struct core *core, uint64_t number, uint64_t n,
                          const struct rpc_answer *answer)
{
    struct verify_page *page = page_find(core, number);
    struct durable_reply reply = {0};
    if (page == NULL)
        return;
    struct page_node *node = &page->nodes[n];
    bool good = answer->status == TOYSTORE_OK && durable_reply_decode(answer->result, &reply) &&
                reply.status == TOYSTORE_OK && reply.results.count == node->asked_count;
    struct cursor cursor = cursor_of(reply.results.items);
    for (uint32_t i = 0; i < node->asked_count; i++) {
        uint32_t result;
        good = good && wire_get_U32(&cursor, &result) && result <= DURABLE_ON_ABSENT_DISK;
        struct copy *copy = &page->keys[node->asked[i]].copies[n];
        if (good && reply.short_of_space && result == DURABLE_HAS &&
            copy->result == DURABLE_LACKS_BODY)
            core->history->verify.squeezed_us = core->now_us;
        copy->result = good ? result : DURABLE_UNKNOWN;
    }
    node->short_of_space = good && reply.short_of_space;
    node->status =
        answer->status != TOYSTORE_OK ? answer->status : (enum toystore_status)reply.status;
    node->asked_count = 0;
    page_check(core, page);
}

/* Other nodes than the replicas are asked only for the bodies of chunks that need a repair. */
static bool concerns(const struct core *core, const struct verify_page *page,
                     const struct page_key *key, node_id id)
{
    return (page->passes > 0 && key->sources > 0) ||
           view_owner(core, view_partition_of(core, key->entry.key), id);
}

/* A body that the others fail to fetch may have been lost since its node confirmed it. */
static bool is_answered(const struct verify_page *page, const struct page_key *key,
                        const struct copy *copy)
{
    return verify_copy_counts(key, copy) &&
           (key->sources == 0 || copy->result != DURABLE_HAS || page->passes <= FETCH_AFTER_PASSES);
}

static void page_ask(struct core *core, struct verify_page *page, size_t n)
{
    struct page_node *node = &page->nodes[n];
    struct buf items = {0};
    if (node->asked_count > 0 || !members_alive(core, node->id))
        return;
    for (uint32_t i = 0; i < page->key_count; i++) {
        struct page_key *key = &page->keys[i];
        struct copy *copy = &key->copies[n];
        if (key->state != KEY_OPEN || is_answered(page, key, copy) ||
            !concerns(core, page, key, node->id))
            continue;
        bool has_counted = verify_copy_counts(key, copy);
        copy->sent_before_question = copy->record == SENT;
        if (verify_copy_counts(key, copy) &&
            !has_counted) /* that answer is from before the repair */
            copy->result = DURABLE_UNKNOWN;
        durable_item_encode(&items, &(struct durable_item){key->entry.key, key->ballot});
        node->asked[node->asked_count++] = i;
    }
    if (node->asked_count > 0)
        rpc_call(core, node->id, METHOD_DURABLE,
                 RPC_PARAMS(paced_durable_request, {.items = {node->asked_count, buf_slice(&items)},
                                                    .fetches = page->passes >= FETCH_AFTER_PASSES,
                                                    .priority = priority_of(core)}),
                 SYNC_TIMEOUT_MS, page_on_reply, page->number, n);
    buf_free(&items);
}

/* ---- repairing ---- */

static void page_repair(struct core *core, struct verify_page *page);

static void repair_end(struct core *core, struct verify_page *page, bool helped)
{
    page->repairs--;
    if (helped) /* a failure is retried at the next pass */
        page_repair(core, page);
}

/* The index of a repair is that of the key times the number of nodes, plus that of the node. */
static void send_on_reply(struct core *core, uint64_t number, uint64_t index,
                          const struct rpc_answer *answer)
{
    struct verify_page *page = page_find(core, number);
    struct replica_reply reply = {.status = TOYSTORE_UNAVAILABLE};
    if (page == NULL)
        return;
    struct page_key *key = &page->keys[index / page->node_count];
    if (answer->status == TOYSTORE_OK && transfer_result(answer->result, &reply) &&
        reply.status == TOYSTORE_STALE)
        view_adopt(core, view_partition_of(core, key->entry.key), &reply.view, answer->from,
                   REPLICA_TIMEOUT_MS, NULL, 0);
    /* A replica that refuses the register takes the sloppy puts all the same. */
    bool taken = reply.status == TOYSTORE_OK || reply.status == TOYSTORE_REFUSED;
    key->copies[index % page->node_count].record = taken ? SENT : NOT_SENT;
    repair_end(core, page, taken);
}

/* Returns true if this node has nothing that a snapshot could need: the key was deleted or has
 * moved, or its copy is corrupt and can only be repaired from other replicas. */
static bool has_nothing(struct replica_work *work)
{
    if (work->damaged || work->entry.record.size == 0)
        return true;
    const struct record *chunk =
        key_is_immutable(work->key) ? chunk_decode(&work->arena, work->entry.record) : NULL;
    return chunk != NULL && chunk->reg.version.kind == TOYSTORE_TOMBSTONE;
}

/* The record goes out with the view of the moment when it is read, as for every store(). */
static void send_on_loaded(struct core *core, struct replica_work *work)
{
    struct verify_page *page = page_find(core, work->handle);
    if (page == NULL)
        return;
    struct page_key *key = &page->keys[work->index / page->node_count];
    size_t n = work->index % page->node_count;
    uint32_t partition = view_partition_of(core, work->key);
    if (work->status == 0 && has_nothing(work))
        key->state = KEY_VERIFIED;
    if (work->status != 0 || key->state != KEY_OPEN || view_mute(core, partition)) {
        key->copies[n].record = NOT_SENT;
        repair_end(core, page, false);
        return;
    }
    struct transfer_request head = {
        .view = view_of(core, partition), .partition = partition, .reason = TRANSFER_REPAIR};
    rpc_call(core, page->nodes[n].id, METHOD_TRANSFER,
             transfer_pack(head, &(struct transfer_item){work->key, work->entry.record, false}),
             SYNC_TIMEOUT_MS, send_on_reply, page->number, work->index);
}

static void sync_on_done(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct verify_page *page = page_find(core, handle >> 32);
    if (page == NULL)
        return;
    struct page_key *key = &page->keys[(uint32_t)handle];
    key->syncing = false;
    if (result->status == TOYSTORE_OK && key->has_sloppy)
        key->ballot = (struct ballot){0};
    else if (result->status == TOYSTORE_OK)
        key->state = KEY_VERIFIED;
    repair_end(core, page, result->status == TOYSTORE_OK);
}

/* This node's register may never have been chosen. The sync finds out which one was. */
static void repair_register(struct core *core, struct verify_page *page, size_t i)
{
    struct page_key *key = &page->keys[i];
    struct toystore_bytes name = slice_to_public(key->entry.key);
    struct toystore_request sync = {
        .type = TOYSTORE_SYNC, .keys = &name, .key_count = 1, .deadline_ms = SYNC_TIMEOUT_MS};
    key->syncing = true;
    page->repairs++;
    coord_sync(core, &sync, sync_on_done, (uint64_t)page->number << 32 | i);
}

/* A head is sent only if its body can be fetched, since the replica would else report a loss. */
static bool needs_record(const struct verify_page *page, const struct page_key *key,
                         const struct copy *copy)
{
    if (copy->record != NOT_SENT || copy->result == DURABLE_UNKNOWN)
        return false;
    if (!key_is_immutable(key->entry.key))
        return key->has_sloppy;
    return (copy->result == DURABLE_LACKS || copy->result == DURABLE_TOMBSTONE) &&
           verify_count_sources(page, key) >= key->sources;
}

static void page_repair(struct core *core, struct verify_page *page)
{
    for (size_t i = 0; i < page->key_count && page->repairs < REPAIRS_MAX; i++) {
        struct page_key *key = &page->keys[i];
        bool lacking = false;
        for (size_t n = 0; key->state == KEY_OPEN && n < page->node_count; n++) {
            lacking = lacking || key->copies[n].result == DURABLE_LACKS;
            if (!needs_record(page, key, &key->copies[n]) ||
                !view_owner(core, view_partition_of(core, key->entry.key), page->nodes[n].id))
                continue;
            key->copies[n].record = SENDING;
            page->repairs++;
            replica_read(core, key->entry.key, replica_no_change, send_on_loaded, page->number,
                         i * page->node_count + n);
        }
        if (lacking && !key->syncing && !ballot_none(&key->ballot))
            repair_register(core, page, i);
    }
}

/* ---- passes ---- */

/* Lists the nodes of the present layouts, and forgets all answers. */
static void page_set_nodes(struct core *core, struct verify_page *page)
{
    node_id *ids = barrier_members(core, &page->node_count);
    page->number = ++core->history->verify.pages;
    page->layout = view_newest(core)->number;
    page->repairs = 0;
    page->nodes = arena_alloc(&page->arena, page->node_count * sizeof *page->nodes);
    for (size_t n = 0; n < page->node_count; n++)
        page->nodes[n] = (struct page_node){
            .id = ids[n], .asked = arena_alloc(&page->arena, page->key_count * sizeof(uint32_t))};
    for (size_t i = 0; i < page->key_count; i++) {
        size_t size = page->node_count * sizeof(struct copy);
        page->keys[i].copies = memset(arena_alloc(&page->arena, size), 0, size);
        page->keys[i].syncing = false;
    }
    free(ids);
}

/* The nodes also change without a new layout: when an old one ends, or a node is removed. */
static bool has_current_nodes(const struct core *core, const struct verify_page *page)
{
    size_t count;
    node_id *ids = barrier_members(core, &count);
    bool is_current = page->layout == view_newest(core)->number && count == page->node_count;
    for (size_t n = 0; is_current && n < count; n++)
        is_current = ids[n] == page->nodes[n].id;
    free(ids);
    return is_current;
}

/* A new replica says at once that it lacks the keys. Those that make up the quorum take longer. */
static bool awaits_answers(const struct core *core, const struct verify_page *page)
{
    for (size_t n = 0; n < page->node_count && page->passes < FETCH_AFTER_PASSES; n++)
        if (page->nodes[n].asked_count > 0 && rpc_reachable(core, page->nodes[n].id))
            return true;
    return false;
}

static void page_on_pass(struct core *core, struct timer *timer)
{
    struct verify_page *page = container_of(timer, struct verify_page, pass);
    if (!has_current_nodes(core, page))
        page_set_nodes(core, page);
    if (page_check(core, page))
        return;
    if (core->now_us > page->deadline_us || core->stopping) {
        struct obstacle obstacle = verify_page_obstacle(core, page);
        page_end(core, page, &obstacle);
        return;
    }
    if (!awaits_answers(core, page)) {
        page_repair(core, page);
        for (size_t n = 0; n < page->node_count; n++)
            page_ask(core, page, n);
    }
    timer_set_after_ms(core, timer, min_u64(PAUSE_MIN_MS * ++page->passes, PAUSE_MAX_MS),
                       page_on_pass);
}

/* ---- this node's own records ---- */

static void take_record(struct core *core, struct page_key *key, struct replica_work *work)
{
    struct record record;
    if (has_nothing(work) || record_decode(&work->arena, work->entry.record, &record) != 0) {
        key->state = KEY_VERIFIED;
    } else if (key_is_immutable(work->key)) {
        key->sources = record.chunk.body_size > 0 ? (unsigned)max_u64(record.chunk.stripe, 1) : 0;
    } else {
        /* A fallback node's sloppy puts are in no snapshot until replicas have them. */
        key->has_sloppy = record.sloppy_count > 0 &&
                          view_owner(core, view_partition_of(core, work->key), core->id);
        if (record.has_register)
            key->ballot = record.reg.ballot;
        else if (!key->has_sloppy)
            key->state = KEY_VERIFIED;
        key->entry.layout = key->has_sloppy ? 0 : key->ballot.era.layout;
    }
}

static void page_on_loaded(struct core *core, struct replica_work *work);

static void page_load_next(struct core *core, struct verify_page *page)
{
    if (page->loads_begun == page->key_count)
        return;
    size_t i = page->loads_begun++;
    replica_read(core, page->keys[i].entry.key, replica_no_change, page_on_loaded, page->number, i);
}

static void page_on_turn(struct core *core, struct pace_step *step)
{
    for (unsigned i = 0; i < DURABLE_LOADS_MAX; i++)
        page_load_next(core, container_of(step, struct verify_page, step));
}

static void page_on_loaded(struct core *core, struct replica_work *work)
{
    struct verify_page *page = page_find(core, work->handle);
    if (page == NULL)
        return;
    if (work->status != 0) {
        struct obstacle obstacle = obstacle_of_status(core, core->id, replica_status(work->status));
        page_end(core, page, &obstacle);
        return;
    }
    take_record(core, &page->keys[work->index], work);
    if (!pace_should_yield(core, &page->step))
        page_load_next(core, page);
    if (++page->loaded < page->key_count) {
        if (page->loaded == page->loads_begun)
            pace_request(core, &page->step, PACE_LOOP, priority_of(core), page_on_turn);
        return;
    }
    pace_end(core, &page->step);
    page->deadline_us = core->now_us + SYNC_TIMEOUT_MS * 1000ull;
    timer_set(core, &page->pass, core->now_us, page_on_pass);
}

void verify_page_begin(struct core *core, const struct core_event *rows)
{
    struct verify *verify = &core->history->verify;
    struct verify_page *page = verify->page = base_alloc(sizeof *page);
    page->keys = arena_alloc(&page->arena, (rows->pair_count + 1) * sizeof *page->keys);
    for (size_t i = 0; i < rows->pair_count; i++) {
        struct page_key key = {.row = arena_copy(&page->arena, rows->pairs[i].key)};
        char error[160];
        if (!journal_decode(core, verify->mark, key.row, rows->pairs[i].value, &key.entry) ||
            key_check(key.entry.key, error, sizeof error) != TOYSTORE_OK)
            continue;
        if (view_mute(core, view_partition_of(core, key.entry.key)))
            verify->skipped++;
        else
            page->keys[page->key_count++] = key;
    }
    if (page->key_count == 0) {
        page_end(core, page, NULL);
        return;
    }
    page_set_nodes(core, page);
    pace_request(core, &page->step, PACE_LOOP, priority_of(core), page_on_turn);
}
