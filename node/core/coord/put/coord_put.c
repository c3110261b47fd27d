/* coord_put: a coordinator's tasks on one key (protocol/exclusive-put.md#the-coordinator): the
 * door, the queue, the answer.
 *
 * Enters from: FORWARD and REPAIR (dispatch.c), coord_settle.
 * Leaves to: coord_leader.c and coord_round.c, which run it; then rpc_reply or the caller's done.
 */
#include "core/coord/put/coord_put.h"
#include "core/coord/put/witness_space.h"
#include "core/coord/witness_failover.h"
#include "core/coord/coord_own.h"
#include "core/coord/lead.h"
#include "core/lease/key_lease_grant.h"
#include "core/members/protocol_version.h"

#include <stdlib.h>

#define STATE(name) PUT_##name
#define TO(name)    (1u << PUT_##name)
#define RUN         (TO(LEAD) | TO(PROMISE))
#define END         (TO(BEHIND) | TO(DONE))

static void put_queued(struct core *core, struct operation *operation);
static void put_pause(struct core *core, struct operation *operation);
static void put_done(struct core *core, struct operation *operation);

#define PUT_STATES(S)                                                                              \
    S(NEW, NULL, TO(QUEUED) | TO(DONE))                                                            \
    S(QUEUED, put_queued, RUN | TO(PAUSE) | END)                                                   \
    S(LEAD, put_lead, TO(ACCEPT) | TO(PROMISE) | TO(COPY) | TO(STALE) | END)                       \
    S(PROMISE, put_promise, TO(PREPARE) | TO(PAUSE) | TO(STALE) | END)                             \
    S(PREPARE, put_prepare, TO(ADOPT) | TO(COPY) | TO(PAUSE) | TO(STALE) | END)                    \
    S(ADOPT, put_adopt, TO(ACCEPT) | TO(PAUSE) | TO(STALE) | END)                                  \
    S(ACCEPT, put_accept, TO(PROMISE) | TO(PAUSE) | TO(STALE) | END)                               \
    S(COPY, put_copy, RUN | TO(STALE) | END)                                                       \
    S(PAUSE, put_pause, TO(PROMISE) | END)                                                         \
    S(STALE, quorum_stale, TO(PROMISE) | END)                                                      \
    S(BEHIND, put_behind, TO(DONE))                                                                \
    S(DONE, put_done, 0)

/* Of the tasks on one key the first of its queue runs, and no other; and one that is not in the
 * queue has its answer, or has not begun. */
static bool put_holds(struct operation *operation)
{
    const struct coord_put *put = put_of(operation);
    uint32_t state = 1u << operation->state;
    if (state & (TO(QUEUED) | END))
        return !put->at && operation->answered == !(state & TO(QUEUED));
    return !operation->answered && put->at && put->at->queue.next == &put->link;
}

OPERATION_TABLE_THAT(put_table, "put", PUT_STATES, put_holds)

struct coord_put *put_find(struct core *core, uint64_t handle)
{
    return pool_get(&core->coord->puts, handle);
}

void put_move(struct core *core, struct coord_put *put, unsigned state)
{
    if (state == PUT_LEAD || state == PUT_PROMISE || state == PUT_ADOPT)
        causes_on_request(core, &put->call.causes, core->id, METHOD_NONE);
    else
        causes_on_status(&put->call.causes, core->id, METHOD_NONE, TOYSTORE_OK);
    operation_move(core, &put->call.op, state);
}

static void put_release(struct coord_put *put)
{
    arena_free(&put->request_arena);
    blob_unref(&put->frame);
    blob_unref(&put->record);
    blob_unref(&put->accept);
    blob_unref(&put->accept_delta);
}

static void put_done(struct core *core, struct operation *operation)
{
    struct coord_put *put = put_of(operation);
    assert(!put->at);
    put_release(put);
    quorum_end(core, operation);
}

/* ---- the queue of a key ---- */

static void run_first(struct core *core, struct coord_key *at)
{
    struct coord_put *put = container_of(at->queue.next, struct coord_put, link);
    if (put->call.op.state != PUT_QUEUED)
        return;
    if (put->kind != TASK_PUT && put->call.durable && at->lost_rounds > 0)
        put_move(core, put, PUT_PAUSE); /* the previous task has timed out in a contest */
    else
        put_move(core, put, put_may_lead(core, put) ? PUT_LEAD : PUT_PROMISE);
}

static bool enqueue(struct core *core, struct coord_put *put)
{
    struct coord_key *at = map_get(&core->coord->keys, put->call.key);
    if (!at) {
        at = base_alloc(sizeof *at + put->call.key.size);
        list_init(&at->queue);
        at->name_size = put->call.key.size;
        memcpy(at->name, put->call.key.data, put->call.key.size);
        map_put(&core->coord->keys, put->call.key, at);
    }
    if (at->count >= KEY_QUEUE_MAX)
        return false;
    at->count++;
    list_push_back(&at->queue, &put->link);
    put->at = at;
    put->queued_us = core->now_us;
    return true;
}

/* The task leaves its key's queue, and the next one runs when it was the first. */
static void leave_queue(struct core *core, struct coord_put *put)
{
    struct coord_key *at = put->at;
    put->at = NULL;
    bool first = at->queue.next == &put->link;
    list_remove(&put->link);
    at->count--;
    if (at->count == 0) {
        map_remove(&core->coord->keys, slice_of(at->name, at->name_size));
        free(at);
    } else if (first) {
        run_first(core, at);
    }
}

static void on_deadline(struct core *core, struct timer *deadline)
{
    struct coord_put *put = container_of(deadline, struct coord_put, call.deadline);
    if (put->kind != TASK_PUT)
        put_answer(core, put, TOYSTORE_TIMEOUT);
    else
        put_answer(core, put, put->sent ? TOYSTORE_INDETERMINATE : TOYSTORE_NOT_APPLIED);
}

static void put_queued(struct core *core, struct operation *operation)
{
    struct coord_put *put = put_of(operation);
    if (!enqueue(core, put))
        put_answer(core, put, TOYSTORE_BUSY);
    else if (put->at->count == 1)
        run_first(core, put->at);
}

/* ---- the answer ---- */

/* The version that the put replaced, as the record of a key that has nothing else. */
static void encode_replaced(const struct coord_put *put, struct buf *out)
{
    struct record record = {.has_register = true, .reg.version = put->judgement.replaced};
    record_encode(out, &record);
}

void put_done_encode(struct core *core, const struct coord_put *put, struct buf *out)
{
    struct buf replaced = {0};
    if (put->judgement.replaced.kind != TOYSTORE_TOMBSTONE)
        encode_replaced(put, &replaced);
    forward_reply_encode(out, &(struct forward_reply){.status = TOYSTORE_OK,
                                                      .view = view_of(core, put->call.partition),
                                                      .floor_us = put->judgement.floor_us,
                                                      .era = put->judgement.born,
                                                      .record = buf_slice(&replaced),
                                                      .created = put->created});
    buf_free(&replaced);
}

/* Describes why the task has failed. One that is still queued waits for the key's running task. */
static struct slice describe_failure(const struct core *core, const struct coord_put *put,
                                     enum toystore_status status, char text[CAUSES_TEXT_SIZE])
{
    if (!causes_apply_to(status) && status != TOYSTORE_IO)
        return slice_of(NULL, 0);
    if (put->at != NULL)
        put = container_of(put->at->queue.next, struct coord_put, link);
    causes_describe(core, &put->call.causes, &put->call.key, text);
    return slice_str(text);
}

static void reply_forward(struct core *core, struct coord_put *put, enum toystore_status status)
{
    struct buf done = {0};
    if (status == TOYSTORE_OK) {
        put_done_encode(core, put, &done);
        rpc_reply(core, &put->origin, &done);
        return;
    }
    char text[CAUSES_TEXT_SIZE];
    RPC_REPLY(core, &put->origin, forward_failure_reply,
              {.status = status,
               .view = view_of(core, put->call.partition),
               .floor_us = put->judgement.floor_us,
               .era = put->judgement.born,
               .record = put->record ? blob_slice(put->record) : slice_of(NULL, 0),
               .causes = describe_failure(core, put, status, text)});
}

static void reply_repair(struct core *core, struct coord_put *put, enum toystore_status status)
{
    char text[CAUSES_TEXT_SIZE];
    RPC_REPLY(core, &put->origin, repair_failure_reply,
              {.status = status,
               .view = view_of(core, put->call.partition),
               .promised = put->ballot,
               .settled = status == TOYSTORE_OK,
               .record = status == TOYSTORE_OK ? blob_slice(put->record) : slice_of(NULL, 0),
               .causes = describe_failure(core, put, status, text)});
}

/* A round that has settled the key answers the tasks that asked for that before it began. Rounds of
 * their own would make the replicas differ again, and so cause further tasks. */
static void answer_settled(struct core *core, const struct coord_put *round)
{
    for (struct list *link = round->link.next, *next; link != &round->at->queue; link = next) {
        struct coord_put *task = container_of(link, struct coord_put, link);
        next = link->next;
        if (task->kind == TASK_PUT || task->queued_us >= round->call.begun_us ||
            ballot_compare(&round->ballot, &task->seen) < 0)
            continue;
        task->ballot = round->ballot;
        task->record = blob_ref(round->record);
        put_answer(core, task, TOYSTORE_OK);
    }
}

void put_answer(struct core *core, struct coord_put *put, enum toystore_status status)
{
    /* A node that stops refuses commits. The asker must try again, and IO would end its put. */
    if (status == TOYSTORE_IO && core->clean_marked)
        status = TOYSTORE_BUSY;
    operation_answer(core, &put->call.op, toystore_status_word(status));
    timer_cancel(core, &put->call.deadline);
    timer_cancel(core, &put->call.timer);
    if (put->kind == TASK_PUT)
        reply_forward(core, put, status);
    else if (put->kind == TASK_REPAIR)
        reply_repair(core, put, status);
    else if (put->done)
        put->done(core, put->done_handle, put->done_index, status);
    put_end_past(core, put, status);
    bool accepting = put->call.op.state == PUT_ACCEPT;
    if (accepting && put->chosen) {
        put->at->lost_rounds = 0;
        if (put->kind != TASK_PUT && !put->leading)
            answer_settled(core, put);
    }
    if (put->at)
        leave_queue(core, put);
    put_move(core, put, accepting ? PUT_BEHIND : PUT_DONE);
}

/* ---- attempts ---- */

static void no_owner(struct core *core, struct timer *timer)
{
    struct coord_put *put = container_of(timer, struct coord_put, call.timer);
    put_answer(core, put, put->sent ? TOYSTORE_INDETERMINATE : TOYSTORE_NOT_LEADER);
}

bool put_begin(struct core *core, struct coord_put *put)
{
    quorum_end_request(&put->call);
    quorum_begin(core, &put->call);
    put->call.begun_us = core->now_us;
    put->leading = put->holds_op = put->chosen = put->proving = false;
    put->sent_before = put->sent; /* what a failed commit of this attempt goes back to */
    put->put.era = view_era(put->call.view);
    put->put.collected = put->call.view.collected;
    /* Some of it may have been collected since the last attempt. */
    if (put->own_items.count > 0)
        own_read(core, put->call.partition, &put->own_items, &put->request_arena, &put->own);
    if (electorate_index(&put->call.tally.electorate, core->id) >= 0)
        return true;
    /* Not at once: a whole queue may answer so, in turn. */
    timer_set(core, &put->call.timer, core->now_us, no_owner);
    return false;
}

/* A round without a majority in reach would only raise the own promise, commit by commit. */
static void again(struct core *core, struct timer *timer)
{
    struct coord_put *put = container_of(timer, struct coord_put, call.timer);
    if (quorum_is_reachable(core, put->call.key))
        put_move(core, put, PUT_PROMISE);
    else
        timer_set_after_ms(core, timer, COORD_PAUSE_MS, again);
}

/* A round that waits for slow disks or late replies takes seconds. Two such rounds with short
 * pauses would pre-empt each other for ever. */
static uint64_t slow_pause_ms(const struct core *core, const struct coord_put *put)
{
    const struct coord_key *at = put->at;
    bool is_slow = put->call.durable || rpc_late_reply_us(core) > put->call.created_us;
    return is_slow ? min_u64(at->lost_rounds * at->lost_round_ms, SLOW_PAUSE_MS_MAX) : 0;
}

static void put_pause(struct core *core, struct operation *operation)
{
    struct coord_put *put = put_of(operation);
    uint64_t most = (uint64_t)NACK_PAUSE_MS << (put->tries < 6 ? put->tries : 6);
    if (put->tries == 0)
        most = COORD_PAUSE_MS;
    most = min_u64(most, COORD_PAUSE_MS_MAX);
    uint64_t least = most / 2;
    put->withdraws = false;
    most = max_u64(most, slow_pause_ms(core, put));
    quorum_end_request(&put->call);
    timer_set(core, &put->call.timer,
              core->now_us + 1000 * least + prng_below(&core->prng, 1000 * (most - least) + 1),
              again);
}

void put_nacked(struct core *core, struct coord_put *put, const struct ballot *promised)
{
    struct ballot led;
    put->counter_seen = max_u64(put->counter_seen, promised->counter);
    if (lead_leads(core, put->call.partition, &led))
        lead_on_nack(core, put->call.partition, put->call.key, promised, false);
    if (put->leading) {
        put_move(core, put, PUT_PROMISE);
        return;
    }
    put->at->lost_rounds++;
    put->at->lost_round_ms = (core->now_us - put->call.begun_us) / 1000;
    if (++put->tries >= ROUNDS_MAX)
        on_deadline(core, &put->call.deadline);
    else
        put_move(core, put, PUT_PAUSE);
}

void put_short(struct core *core, struct coord_put *put)
{
    put_move(core, put, PUT_PAUSE);
}

/* What this node has accepted already, or another one that had the op before, may be finished: a
 * round without the op's name accepts the base unchanged, and if the op is in its chain, that is
 * its answer. Any other put has certainly not happened. */
void put_retired(struct core *core, struct coord_put *put)
{
    if (put->finishing || (!put->sent && !put->put.again)) {
        put_answer(core, put, put->sent ? TOYSTORE_INDETERMINATE : TOYSTORE_RETIRED);
        return;
    }
    put->finishing = true;
    put_move(core, put, PUT_PAUSE);
}

static void view_taken(struct core *core, uint64_t handle)
{
    quorum_on_view_adopted(core, pool_get(&core->coord->puts, handle));
}

/* ---- the doors ---- */

static const struct quorum_kind put_kind = {&put_table, PUT_DEADLINE_MS, on_deadline, view_taken};

static struct coord_put *put_new(struct core *core, enum task_kind kind, struct slice key,
                                 unsigned deadline_ms)
{
    bool durable = key_is_durable(key);
    if (deadline_ms == 0 && durable)
        deadline_ms = DURABLE_DEADLINE_MS;
    struct coord_put *put = quorum_new(core, &core->coord->puts, &put_kind, key, deadline_ms);
    if (!put)
        return NULL;
    put->kind = kind;
    put->call.durable = durable;
    return put;
}

/* Is this node the one to ask? OK, or why not. */
static enum toystore_status can_coordinate(struct core *core, struct slice key, uint32_t partition)
{
    struct electorate electorate;
    view_electorate_key(core, key, 0, 0, &electorate);
    if (electorate_index(&electorate, core->id) < 0)
        return TOYSTORE_NOT_LEADER;
    if (grants_barred(core)) /* for a moment after a restart others are quicker */
        return TOYSTORE_NOT_LEADER;
    return view_mute(core, partition) ? TOYSTORE_MUTE : TOYSTORE_OK;
}

static bool read_match(struct coord_put *put, const struct wire_list *list)
{
    struct cursor cursor = cursor_of(list->items);
    if (list->count > MATCH_MAX)
        return false;
    struct op_id *match = arena_alloc(&put->request_arena, list->count * sizeof *match + 1);
    for (uint32_t i = 0; i < list->count; i++)
        if (!wire_get_OPID(&cursor, &match[i]))
            return false;
    put->put.match = match;
    put->put.match_count = list->count;
    return true;
}

static void forward_fail(struct core *core, const struct rpc_request *request, uint32_t partition,
                         enum toystore_status status)
{
    RPC_REPLY(core, &request->origin, forward_reply,
              {.status = status, .view = view_of(core, partition)});
}

static bool known_words(const struct forward_request *forward)
{
    return forward->condition <= TOYSTORE_IF_MATCH && forward->change <= TOYSTORE_SET_ATTRIBUTES &&
           forward->kind <= TOYSTORE_INTERNAL && forward->op.id.sequence != 0;
}

static void forward_start(struct core *core, const struct rpc_request *request,
                          const struct forward_request *forward, uint32_t partition)
{
    struct coord_put *put = put_new(core, TASK_PUT, forward->key, forward->deadline_ms);
    if (!put) {
        forward_fail(core, request, partition, TOYSTORE_BUSY);
        return;
    }
    put->origin = request->origin;
    put->frame = blob_ref(request->frame);
    put->w = forward->w;
    put->asker = request->origin.conn == 0 ? 0 : request->from;
    put->durable = forward->durable;
    put->call.durable = put->call.durable || put->durable;
    put->put = (struct judge_put){.op = forward->op,
                                  .again = forward->again,
                                  .condition = (enum toystore_condition)forward->condition,
                                  .change = (enum toystore_change)forward->change,
                                  .kind = (enum toystore_kind)forward->kind,
                                  .attributes = forward->attributes,
                                  .value = forward->value,
                                  .extra = forward->extra,
                                  .node = core->id};
    if (!read_match(put, &forward->match) ||
        !own_read(core, partition, &forward->own, &put->request_arena, &put->own)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "match or own");
        put_release(put);
        quorum_free(core, &put->call);
        return;
    }
    put->own_items = forward->own;
    put_move(core, put, PUT_QUEUED);
}

/* Its asker has not heard yet that directories may have been renamed: it will, and asks again. */
static bool is_ignorant(const struct core *core, const struct forward_request *forward)
{
    return protocol_may_have_dir_renames(core) && forward->change == TOYSTORE_SET &&
           forward->kind == TOYSTORE_DIRECTORY &&
           !(forward->attributes.flags & TOYSTORE_FLAG_KNOWS);
}

/* A repeated put may be in a register already, and has to be finished. */
static bool witness_may_refuse(const struct core *core, const struct forward_request *forward)
{
    return !forward->again && (view_oldest(core)->witnessed || view_newest(core)->witnessed);
}

static bool awaits_witness_space(struct core *core, const struct rpc_request *request,
                                 const struct forward_request *forward, uint32_t partition)
{
    struct electorate electorate;
    if (!witness_may_refuse(core, forward) || key_is_durable(forward->key))
        return false;
    view_electorate_key(core, forward->key, 0, 0, &electorate);
    return witness_space_park(core, request, partition, &electorate);
}

/* Returns OK unless the put needs a full witness. */
static enum toystore_status check_witness_space(const struct core *core,
                                                const struct forward_request *forward)
{
    struct electorate electorate;
    if (!witness_may_refuse(core, forward))
        return TOYSTORE_OK;
    view_electorate_key(core, forward->key, 0, 0, &electorate);
    enum witness_need need = stand_in_needs_full_witness(
        core, forward->key, (enum toystore_kind)forward->kind, forward->value.size, &electorate);
    if (need == WITNESS_NO_OBSTACLE) /* after BUSY, the asker tries the next replica */
        return stand_in_must_coordinate(core, forward->key, &electorate) ? TOYSTORE_BUSY : TOYSTORE_OK;
    return need == WITNESS_NEEDED ? TOYSTORE_NO_SPACE : TOYSTORE_BUSY;
}

void coord_put_handle(struct core *core, const struct rpc_request *request)
{
    struct forward_request forward;
    if (!forward_request_decode(request->params, &forward) || !known_words(&forward)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "Forward");
        return;
    }
    if (view_partition_count(core) == 0) {
        rpc_fail(core, &request->origin, TOYSTORE_UNAVAILABLE, "not in a cluster yet");
        return;
    }
    uint32_t partition = view_partition_of(core, forward.key);
    enum admit admit = view_admit(core, partition, &forward.view, request);
    if (admit == ADMIT_PARKED)
        return;
    enum toystore_status status =
        admit == ADMIT_STALE ? TOYSTORE_STALE : can_coordinate(core, forward.key, partition);
    if (status == TOYSTORE_OK && is_ignorant(core, &forward))
        status = TOYSTORE_BUSY;
    if (status == TOYSTORE_OK)
        status = check_witness_space(core, &forward);
    if (status == TOYSTORE_OK && awaits_witness_space(core, request, &forward, partition))
        return;
    if (status != TOYSTORE_OK)
        forward_fail(core, request, partition, status);
    else
        forward_start(core, request, &forward, partition);
}

static void repair_fail(struct core *core, const struct rpc_request *request, uint32_t partition,
                        enum toystore_status status)
{
    RPC_REPLY(core, &request->origin, replica_reply,
              {.status = status, .view = view_of(core, partition)});
}

void coord_repair_handle(struct core *core, const struct rpc_request *request)
{
    struct repair_request repair;
    if (!repair_request_decode(request->params, &repair)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "Repair");
        return;
    }
    if (view_partition_count(core) == 0) {
        rpc_fail(core, &request->origin, TOYSTORE_UNAVAILABLE, "not in a cluster yet");
        return;
    }
    uint32_t partition = view_partition_of(core, repair.key);
    enum admit admit = view_admit(core, partition, &repair.view, request);
    if (admit == ADMIT_PARKED)
        return;
    enum toystore_status status =
        admit == ADMIT_STALE ? TOYSTORE_STALE : can_coordinate(core, repair.key, partition);
    if (status == TOYSTORE_OK && repair.behind) {
        if (!map_get(&core->coord->keys, repair.key)) /* a put under way brings it to all */
            coord_get_repair(core, repair.key);
        repair_fail(core, request, partition, TOYSTORE_OK);
        return;
    }
    struct coord_put *put =
        status == TOYSTORE_OK ? put_new(core, TASK_REPAIR, repair.key, 0) : NULL;
    if (!put) {
        repair_fail(core, request, partition, status == TOYSTORE_OK ? TOYSTORE_BUSY : status);
        return;
    }
    put->origin = request->origin;
    put->frame = blob_ref(request->frame);
    put->seen = repair.seen;
    put_move(core, put, PUT_QUEUED);
}

/* ---- for this node's other modules: they are called back from outside ---- */

static void start_task(struct core *core, struct timer *timer)
{
    put_move(core, container_of(timer, struct coord_put, call.timer), PUT_QUEUED);
}

void coord_settle(struct core *core, struct slice key, settle_done_fn *done, uint64_t handle,
                  uint64_t index)
{
    struct coord_put *put = put_new(core, TASK_SETTLE, key, 0);
    if (!put) {
        settle_refuse(core, done, handle, index, TOYSTORE_BUSY);
        return;
    }
    put->done = done;
    put->done_handle = handle;
    put->done_index = index;
    timer_set(core, &put->call.timer, core->now_us, start_task);
}

void coord_put_free_all(struct coord *coord)
{
    for (size_t i = 0; i < coord->puts.capacity; i++)
        if (coord->puts.objects[i])
            put_release(coord->puts.objects[i]);
    map_free_with_values(&coord->keys);
    quorum_free_all(&coord->puts);
    witness_space_free(coord);
}

void coord_put_init(struct coord *coord)
{
    pool_init(&coord->puts, sizeof(struct coord_put), COORD_OPS_MAX);
    coord->led.slab = &coord->lasting;
}
