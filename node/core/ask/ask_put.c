/* ask_put: a put as seen by who asks (protocol/exclusive-put.md#the-coordinator): names the op,
 * gives it to the first reachable owner, to the next one when that is silent or fails, and tells
 * "has not happened" from "may yet appear" (ask_answer.c). What reached no majority becomes a
 * sloppy put where that is allowed (protocol/sloppy-quorum.md#sloppy-puts).
 *
 * Enters from: ask.c. Leaves to: FORWARD at an owner (coord_put.c), coord_sloppy.c. */
#include "core/ask/ask_put.h"
#include "core/coord/coord_own.h"
#include "core/coord/put/delta_base_cache.h"
#include "core/lease/dir_cache.h"
#include "core/coord/witness_failover.h"
#include "core/members/protocol_version.h"
#include "core/retire/clean_session_end.h"
#include "core/retire/retire.h"
#include "core/view/view.h"
#include "rules/open_files.h"
#include "rules/judge.h"
#include "rules/listing.h"

#include <stdlib.h>

enum { REPLY_MS = 100 }; /* for a coordinator's reply to arrive after its deadline */

#define STATE(name) ASK_##name
#define TO(name)    (1u << ASK_##name)
#define ON          (TO(WAITING) | TO(ROUTE) | TO(PAUSE) | TO(STALE) | TO(SLOPPY) | TO(DONE))

static void ask_waiting(struct core *core, struct operation *operation);
static void ask_route(struct core *core, struct operation *operation);
static void ask_given(struct core *core, struct operation *operation);
static void ask_pause(struct core *core, struct operation *operation);
static void ask_stale(struct core *core, struct operation *operation);
static void ask_sloppy(struct core *core, struct operation *operation);
static void ask_end(struct core *core, struct operation *operation);

#define ASK_STATES(S)                                                                              \
    S(NEW, NULL, TO(WAITING))                                                                      \
    S(WAITING, ask_waiting, TO(ROUTE) | TO(DONE))                                                  \
    S(ROUTE, ask_route, TO(GIVEN) | ON)                                                            \
    S(GIVEN, ask_given, ON)                                                                        \
    S(PAUSE, ask_pause, ON)                                                                        \
    S(STALE, ask_stale, ON)                                                                        \
    S(SLOPPY, ask_sloppy, TO(WAITING) | TO(PAUSE) | TO(DONE))                                      \
    S(DONE, ask_end, 0)

static struct ask_put *ask_of(struct operation *operation)
{
    return container_of(operation, struct ask_put, op);
}

/* Invariant: of one session's puts to a key, only the first in the queue is running. */
static bool ask_holds(struct operation *operation)
{
    const struct ask_put *put = ask_of(operation);
    if (operation->state == ASK_WAITING || operation->state == ASK_DONE)
        return operation->answered == (operation->state == ASK_DONE);
    return !operation->answered && put->line && put->line->waiting.next == &put->link;
}

OPERATION_TABLE_THAT(ask_table, "ask", ASK_STATES, ask_holds)

struct ask_put *ask_find(struct core *core, uint64_t handle)
{
    return pool_get(&core->asks->puts, handle);
}

void ask_move(struct core *core, struct ask_put *put, unsigned state)
{
    operation_move(core, &put->op, state);
}

bool ask_any_open(const struct ask_put *put)
{
    for (unsigned i = 0; i < put->given_count; i++)
        if (put->given[i].state == GIVEN_OPEN)
            return true;
    return false;
}

bool ask_in_doubt(const struct ask_put *put)
{
    for (unsigned i = 0; i < put->given_count; i++)
        if (put->given[i].state != GIVEN_IDLE)
            return true;
    return put->maybe || put->stored;
}

/* ---- the end ---- */

static struct slice line_name(const struct ask_put *put)
{
    return slice_of(put->line->name, put->line->name_size);
}

void ask_leave_line(struct core *core, struct ask_put *put)
{
    struct ask_line *line = put->line;
    put->line = NULL;
    if (!line)
        return;
    bool first = line->waiting.next == &put->link;
    list_remove(&put->link);
    if (--line->count == 0) {
        map_remove(&core->asks->lines, slice_of(line->name, line->name_size));
        free(line);
    } else if (first) {
        ask_move(core, container_of(line->waiting.next, struct ask_put, link), ASK_ROUTE);
    }
}

/* Does what it makes follow from what was there? Who puts a directory says nothing of where its
 * entries stand. */
static bool follows(const struct toystore_request *request)
{
    return request->change == TOYSTORE_TOUCH || request->change == TOYSTORE_SET_ATTRIBUTES ||
           (request->kind == TOYSTORE_DIRECTORY && request->condition != TOYSTORE_IF_ABSENT);
}

/* What its key's record shows when it is done; false: nobody knows here. */
static bool shows(const struct core *core, struct ask_put *put, struct record *ret)
{
    const struct toystore_request *request = &put->request;
    struct record base = {0};
    struct op_id first =
        request->match_count > 0 ? op_from_public(request->match[0]) : (struct op_id){0};
    struct judge_put judged = {.op = put->name,
                               .condition = request->condition,
                               .match = &first,
                               .match_count = request->match_count > 0,
                               .node = put->coordinator,
                               .change = request->change,
                               .kind = request->kind,
                               .attributes = request->attributes,
                               .value = slice_public(request->value),
                               .extra = slice_public(request->extra)};
    if (request->change == TOYSTORE_SET_VALUE ||
        (follows(request) && !key_cache_put_previous(core, &put->put, &put->arena, &base)))
        return false;
    if (put->knows)
        judged.attributes.flags |= TOYSTORE_FLAG_KNOWS;
    *ret = (struct record){.has_register = true};
    return judge_change(&base, &judged, &ret->reg.version) == TOYSTORE_OK;
}

/* Whether `record`, the result of shows(), has a value that the directory cache should keep. A put
 * that depends on the previous record yields the value only if that record had it. */
static bool has_own_value(const struct ask_put *put, const struct record *record)
{
    enum toystore_kind kind = (enum toystore_kind)record->reg.version.kind;
    return (kind == TOYSTORE_FILE || kind == TOYSTORE_SYMLINK) && !put->is_sloppy &&
           (!follows(&put->request) || put->put.stood.size > 0);
}

/* Updates the caches with the put's result, so that a get of the key need not ask the replicas. */
static void tell_memory(struct core *core, struct ask_put *put)
{
    struct record record;
    struct listing listing = {0};
    struct buf bytes = {0};
    bool known = put->sure && !put->absent && (put->put.held || put->put.listing != 0) &&
                 shows(core, put, &record);
    if (known) {
        listing_of(&record, &listing);
        listing.extra = arena_copy(&put->arena, listing.extra); /* it may be in put->put.frame */
    }
    /* A previous record that was made from a listing has the size, but not the value. */
    if (known && follows(&put->request) && put->put.stood.size == 0)
        listing.attributes.size = record.reg.version.attributes.size;
    bool has_value = known && listing_is_complete(&listing) && has_own_value(put, &record);
    if (known && (put->put.held || has_value))
        record_encode(&bytes, &record);
    bool still_absent = put->sure && put->absent && put->put.stood.size == 0;
    struct blob *encoded = bytes.size > 0 || still_absent ? buf_take(&bytes) : NULL;
    /* A put with an unknown outcome and a later op id may still replace this one, without a
     * recall. */
    bool is_only_version = put->request.condition == TOYSTORE_IF_ABSENT &&
                           !key_cache_unsure_after(core, put->name.id.sequence);
    key_cache_put_end(core, &put->put, put->sure, encoded);
    dir_cache_put_end(core, put->put.listing, put->key, known ? &listing : NULL,
                      has_value ? encoded : NULL, is_only_version);
    blob_unref(&encoded);
}

static void ask_free(struct core *core, struct ask_put *put)
{
    tell_memory(core, put);
    timer_cancel(core, &put->timer);
    timer_cancel(core, &put->overdue);
    timer_cancel(core, &put->deadline);
    arena_free(&put->arena);
    causes_free(&put->causes);
    pool_delete(&core->asks->puts, put->op.handle);
}

static void ask_end(struct core *core, struct operation *operation)
{
    struct ask_put *put = ask_of(operation);
    assert(put->op.answered);
    ask_leave_line(core, put);
    ask_free(core, put);
}

static struct retry retry_of(const struct ask_put *put)
{
    return (struct retry){.op = put->name,
                          .stored = put->stored,
                          .refused = put->refused,
                          .unsure = put->unsure,
                          .asks_only = put->asks_only,
                          .before = put->before};
}

/* A put that is still queued waits for the first one of its session to the key. */
static void publish_causes(struct core *core, const struct ask_put *put)
{
    if (put->line != NULL)
        put = container_of(put->line->waiting.next, struct ask_put, link);
    causes_publish(core, &put->causes, put->key, true);
}

void ask_finish(struct core *core, struct ask_put *put, struct toystore_result *result)
{
    operation_answer(core, &put->op, toystore_status_word(result->status));
    if (put->caller_op.sequence &&
        (result->status == TOYSTORE_INDETERMINATE || result->status == TOYSTORE_NOT_APPLIED)) {
        struct retry retry = retry_of(put);
        retry_remember(core->coord, &put->caller_op, &retry);
        if (!op_id_equal(&put->caller_op, &put->name.id))
            retry_remember(core->coord, &put->name.id, &retry);
    }
    put->absent = result->status == TOYSTORE_NOT_FOUND && put->request.change == TOYSTORE_TOUCH;
    put->sure = (result->status == TOYSTORE_OK || (put->absent && !put->maybe)) &&
                !put->repeated && !put->stored;
    put->is_sloppy = put->op.state == ASK_SLOPPY;
    core->asks->unsure_puts += result->status == TOYSTORE_OK && !put->sure;
    if (put->line && (result->status == TOYSTORE_OK || result->status == TOYSTORE_INDETERMINATE))
        last_put_note(core, line_name(put), put->name.id.sequence);
    if (result->status == TOYSTORE_OK)
        sent_values_note(core, &put->request, put->name.id);
    result->op = op_to_public(put->name.id);
    result->more = result->more || put->knows;
    result->message = "";
    if (causes_apply_to(result->status))
        publish_causes(core, put);
    clean_end_on_put(core, &put->request, result);
    put->done(core, put->done_handle, result);
    ask_move(core, put, ASK_DONE);
}

void ask_finish_status(struct core *core, struct ask_put *put, enum toystore_status status)
{
    ask_finish(core, put, &(struct toystore_result){.status = status});
}

/* Nobody has applied it, or somebody may. */
void ask_finish_failed(struct core *core, struct ask_put *put)
{
    if (put->op.state == ASK_SLOPPY) /* a sloppy put is under way */
        put->stored = true;
    if (ask_in_doubt(put))
        ask_finish_status(core, put, TOYSTORE_INDETERMINATE);
    else if (put->last == TOYSTORE_NO_SPACE || put->last == TOYSTORE_IO)
        ask_finish_status(core, put, put->last);
    else
        ask_finish_status(core, put, TOYSTORE_NOT_APPLIED);
}

static void on_deadline(struct core *core, struct timer *timer)
{
    ask_finish_failed(core, ask_find(core, timer->handle));
}

/* ---- the line of one session and key ---- */

static void ask_waiting(struct core *core, struct operation *operation)
{
    struct ask_put *put = ask_of(operation);
    put->deadline.handle = put->op.handle;
    timer_set(core, &put->deadline, put->deadline_us, on_deadline);
    size_t size = SESSION_SIZE + put->key.size;
    uint8_t name[SESSION_SIZE + TOYSTORE_KEY_SIZE_MAX];
    memcpy(name, put->name.id.session.bytes, SESSION_SIZE);
    if (put->key.size > 0)
        memcpy(name + SESSION_SIZE, put->key.data, put->key.size);
    struct ask_line *line = map_get(&core->asks->lines, slice_of(name, size));
    if (!line) {
        line = base_alloc(sizeof *line + size);
        list_init(&line->waiting);
        line->name_size = size;
        memcpy(line->name, name, size);
        map_put(&core->asks->lines, slice_of(name, size), line);
    }
    put->line = line;
    line->count++;
    list_push_back(&line->waiting, &put->link);
    if (line->count == 1)
        ask_move(core, put, ASK_ROUTE);
}

/* ---- routing ---- */

static void name_op(struct core *core, struct ask_put *put)
{
    if (!put->foreign_op) /* of the session in which it was asked for, also when that has changed */
        put->name.id.sequence = core_op_new(core).sequence;
    put->name.time_us = core_hybrid_us(core);
    /* Where a clock far ahead has written, this put follows it there, but not this node's clock. */
    if (put->floor_us != 0 && put->name.time_us <= put->floor_us)
        put->name.time_us = put->floor_us < UINT64_MAX ? put->floor_us + 1 : UINT64_MAX;
    put->name.era = view_era(view_of(core, put->partition));
    put->before = last_put(core, line_name(put));
}

/* The view has changed, and nobody has seen the op: named anew, no member refuses it for its era.
 */
static bool is_outdated(const struct core *core, const struct ask_put *put)
{
    return !ask_in_doubt(put) &&
           era_compare(put->name.era, view_era(view_of(core, put->partition))) < 0;
}

static struct given *given_of(struct ask_put *put, node_id id)
{
    for (unsigned i = 0; i < put->given_count; i++)
        if (put->given[i].id == id)
            return &put->given[i];
    if (put->given_count == ARRAY_COUNT(put->given))
        return NULL;
    struct given *given = &put->given[put->given_count++];
    *given = (struct given){.id = id};
    return given;
}

static struct given *next_owner(struct core *core, struct ask_put *put,
                                const struct electorate *electorate)
{
    uint32_t left = electorate_reachable(core, put->partition, electorate);
    while (left != 0) {
        uint32_t first = view_first(core, electorate, left);
        struct given *given = given_of(put, electorate->members[__builtin_ctz(first)]);
        if (given && given->state == GIVEN_IDLE && !given->tried)
            return given;
        left &= ~first;
    }
    return NULL;
}

/* Half of the time, and of an ordinary put no more than `ms`: owners may need long to sync. */
static unsigned half_ms(const struct ask_put *put, unsigned left_ms, unsigned ms)
{
    unsigned half = left_ms / 2 + 1;
    return put->request.durable ? half : (unsigned)min_u64(half, ms);
}

/* How long a coordinator may try: all that is left, but where the put may go on without a
 * majority, that must have its time too. */
static unsigned forward_ms(struct core *core, const struct ask_put *put,
                           const struct electorate *electorate)
{
    unsigned left = until_ms(core, put->deadline_us, 60000);
    uint32_t mask = electorate_reachable(core, put->partition, electorate);
    if (put->sloppy_may && !electorate_has(electorate, mask, QUORUM_ACCEPT))
        return (unsigned)min_u64(left, COORD_LOST_FORWARD_MS);
    if (put->sloppy_may)
        return half_ms(put, left, COORD_SLOPPY_AFTER_MS);
    return left > 400 ? left - 100 : left;
}

/* Of a directory: does the asker know that others may have been renamed? If not, no value says yet
 * where its entries are: below its own key. */
static struct toystore_attributes attributes_of(const struct core *core, struct ask_put *put,
                                                struct slice *ret_value)
{
    struct toystore_attributes attributes = put->request.attributes;
    *ret_value = slice_public(put->request.value);
    if (put->request.kind == TOYSTORE_DIRECTORY && !protocol_may_have_dir_renames(core) &&
        (attributes.flags & TOYSTORE_FLAG_PREFIX)) {
        attributes.flags &= ~(uint32_t)TOYSTORE_FLAG_PREFIX;
        *ret_value = slice_of(NULL, 0);
    }
    put->knows = put->knows || (protocol_may_have_dir_renames(core) && put->request.change == TOYSTORE_SET &&
                                put->request.kind == TOYSTORE_DIRECTORY);
    if (put->knows)
        attributes.flags |= TOYSTORE_FLAG_KNOWS;
    return attributes;
}

static struct blob *pack_forward(struct core *core, struct ask_put *put, bool again,
                                 unsigned deadline_ms)
{
    const struct toystore_request *request = &put->request;
    struct buf match = {0}, own = {0};
    struct slice value;
    struct toystore_attributes attributes = attributes_of(core, put, &value);
    for (size_t i = 0; i < request->match_count; i++)
        wire_put_OPID(&match, op_from_public(request->match[i]));
    struct blob *params =
        RPC_PARAMS(forward_request, {.view = view_of(core, put->partition),
                                     .op = put->name,
                                     .key = put->key,
                                     .condition = request->condition,
                                     .match = {(uint32_t)request->match_count, buf_slice(&match)},
                                     .change = request->change,
                                     .kind = request->kind,
                                     .attributes = attributes,
                                     .value = value,
                                     .extra = slice_public(request->extra),
                                     .w = request->w,
                                     .durable = request->durable,
                                     .deadline_ms = deadline_ms,
                                     .again = again,
                                     .own = own_pack(core, put->key, &own)});
    buf_free(&own);
    buf_free(&match);
    return params;
}

/* None can be asked, for as long as one may take that reaches no majority: others stand in for them
 * where that is allowed (protocol/sloppy-quorum.md#sloppy-puts). */
static bool no_owner_left(struct core *core, struct ask_put *put,
                          const struct electorate *electorate)
{
    if (electorate_reachable(core, put->partition, electorate) != 0) {
        put->alone_us = 0;
        return false;
    }
    if (put->alone_us == 0)
        put->alone_us = core->now_us;
    return put->sloppy_may && !ask_any_open(put) &&
           core->now_us - put->alone_us >= COORD_LOST_FORWARD_MS * 1000ull;
}

/* Returns true if the reachable replicas are a quorum only with this one. If it is slow as the
 * coordinator, another coordinator would wait for it too, and the two would pre-empt each other. */
static bool is_in_every_quorum(const struct core *core, const struct ask_put *put,
                               const struct electorate *electorate, node_id id)
{
    uint32_t reachable = electorate_reachable(core, put->partition, electorate);
    uint32_t others = reachable & ~(1u << electorate_index(electorate, id));
    return !electorate_has(electorate, others, QUORUM_MAJORITY);
}

static void on_overdue(struct core *core, struct timer *timer);

static void set_overdue_timer(struct core *core, struct ask_put *put)
{
    uint64_t first_us = UINT64_MAX;
    for (unsigned i = 0; i < put->given_count; i++)
        if (put->given[i].state == GIVEN_OPEN)
            first_us = min_u64(first_us, put->given[i].due_us);
    put->overdue.handle = put->op.handle;
    if (first_us != UINT64_MAX)
        timer_set(core, &put->overdue, first_us, on_overdue);
}

static void on_overdue(struct core *core, struct timer *timer)
{
    struct ask_put *put = ask_find(core, timer->handle);
    for (unsigned i = 0; i < put->given_count; i++)
        if (put->given[i].state == GIVEN_OPEN && put->given[i].due_us <= core->now_us)
            put->given[i].state = GIVEN_OVERDUE;
    set_overdue_timer(core, put);
    if (put->op.state == ASK_GIVEN && !ask_any_open(put))
        ask_move(core, put, ASK_ROUTE);
}

static void ask_route(struct core *core, struct operation *operation)
{
    struct ask_put *put = ask_of(operation);
    /* Asked for before directories moved: it could stay behind as a sibling at an old name. */
    if (put->request.kind == TOYSTORE_DIRECTORY && protocol_may_have_dir_renames(core))
        put->sloppy_may = false;
    if (!put->asks_only && (put->name.era.layout == 0 || is_outdated(core, put)))
        name_op(core, put);
    struct electorate electorate;
    view_electorate_key(core, put->key, 0, 0, &electorate);
    enum witness_need need =
        ask_in_doubt(put) || put->asks_only
            ? WITNESS_NO_OBSTACLE
            : stand_in_needs_full_witness(core, put->key, put->request.kind,
                                          put->request.value.size, &electorate);
    if (need == WITNESS_NEEDED)
        ask_finish_status(core, put, TOYSTORE_NO_SPACE);
    else if (need == WITNESS_MAY_BE_NEEDED)
        ask_move(core, put, ASK_PAUSE);
    if (need != WITNESS_NO_OBSTACLE)
        return;
    struct given *given = next_owner(core, put, &electorate);
    if (!given && no_owner_left(core, put, &electorate)) {
        ask_move(core, put, ASK_SLOPPY);
        return;
    }
    if (!given) {
        ask_move(core, put, ask_any_open(put) ? ASK_GIVEN : ASK_PAUSE);
        return;
    }
    unsigned ms = forward_ms(core, put, &electorate);
    given->again = ask_in_doubt(put);
    given->state = GIVEN_OPEN;
    given->tried = true;
    given->due_us = core->now_us + 1000ULL * (ms + REPLY_MS);
    put->repeated = put->repeated || given->again;
    struct blob *params = pack_forward(core, put, given->again, ms);
    struct blob *delta =
        given->id != core->id ? sent_values_forward_delta(core, &put->request, params) : NULL;
    causes_on_request(core, &put->causes, given->id, METHOD_FORWARD);
    rpc_call_delta(core, given->id, METHOD_FORWARD, params, delta,
                   until_ms(core, put->deadline_us, 60000) + REPLY_MS, ask_answer, put->op.handle,
                   (uint64_t)(given - put->given));
    blob_unref(&delta);
    set_overdue_timer(core, put);
    put->coordinator = given->id;
    bool is_needed = is_in_every_quorum(core, put, &electorate, given->id);
    put->slow_us = core->now_us + 1000ull * half_ms(put, ms, is_needed ? ms : REPLICA_TIMEOUT_MS);
    ask_move(core, put, ASK_GIVEN);
}

/* A second coordinator gets in the way of the first, so it is asked at once only where that one is
 * silent. One that is alive may be slow. */
static void on_silence(struct core *core, struct timer *timer)
{
    struct ask_put *put = ask_find(core, timer->handle);
    if (put->op.state != ASK_GIVEN)
        return;
    if (view_reachable(core, put->partition, put->coordinator) && core->now_us < put->slow_us)
        timer_set_after_ms(core, timer, SILENT_MS / 4, on_silence);
    else
        ask_move(core, put, ASK_ROUTE);
}

static void ask_given(struct core *core, struct operation *operation)
{
    struct ask_put *put = ask_of(operation);
    timer_cancel(core, &put->timer);
    if (put->coordinator == core->id) /* is not silent, and asks for as long as there is time */
        return;
    put->timer.handle = put->op.handle;
    timer_set_after_ms(core, &put->timer, SILENT_MS, on_silence);
}

/* ---- when this pass over the owners is over ---- */

static void next_pass(struct core *core, struct timer *timer)
{
    struct ask_put *put = ask_find(core, timer->handle);
    for (unsigned i = 0; i < put->given_count; i++)
        put->given[i].tried = false;
    ask_move(core, put, ASK_ROUTE);
}

static void ask_pause(struct core *core, struct operation *operation)
{
    struct ask_put *put = ask_of(operation);
    if (!ask_in_doubt(put) && (put->last == TOYSTORE_NO_SPACE || put->last == TOYSTORE_IO)) {
        ask_finish_status(core, put, put->last);
        return;
    }
    put->timer.handle = put->op.handle;
    timer_set_after_ms(core, &put->timer, COORD_PAUSE_MS, next_pass);
}

static void view_taken(struct core *core, uint64_t handle)
{
    struct ask_put *put = ask_find(core, handle);
    if (put && put->op.state == ASK_STALE)
        ask_move(core, put, ASK_ROUTE);
}

static void ask_stale(struct core *core, struct operation *operation)
{
    struct ask_put *put = ask_of(operation);
    timer_cancel(core, &put->timer);
    view_adopt(core, put->partition, &put->stale_view, put->stale_from,
               until_ms(core, put->deadline_us, REPLICA_TIMEOUT_MS), view_taken, put->op.handle);
}

/* No majority yet: a sloppy put, or another pass while there is time for one. */
void ask_without_majority(struct core *core, struct ask_put *put)
{
    if (ask_any_open(put))
        return;
    if (!put->sloppy_may && until_ms(core, put->deadline_us, SILENT_MS) < SILENT_MS) {
        ask_finish_failed(core, put);
        return;
    }
    ask_move(core, put, put->sloppy_may ? ASK_SLOPPY : ASK_PAUSE);
}

static void sloppy_done(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct ask_put *put = ask_find(core, handle);
    if (!put || put->op.state != ASK_SLOPPY)
        return;
    if (result->status == TOYSTORE_INDETERMINATE) {
        put->maybe = put->stored = true;
        causes_inherit(core, &put->causes);
    }
    /* A coordinator that is gone may have applied the put, which then stands in its own way here:
     * a majority will know. */
    bool earlier = result->status != TOYSTORE_OK && ask_in_doubt(put);
    if (earlier || result->status == TOYSTORE_NOT_APPLIED) {
        ask_move(core, put, ASK_PAUSE);
    } else if (result->status == TOYSTORE_RETIRED) {
        ask_retired(core, put);
    } else {
        struct toystore_result copy = *result;
        ask_finish(core, put, &copy);
    }
}

static void ask_sloppy(struct core *core, struct operation *operation)
{
    struct ask_put *put = ask_of(operation);
    timer_cancel(core, &put->timer);
    uint64_t last = last_put(core, line_name(put));
    if (last != LAST_UNKNOWN && last > put->name.id.sequence && !put->stored) {
        /* Its caller names ops, and has asked for a later one first: that would hide this one. */
        ask_retired(core, put);
        return;
    }
    struct retry retry = retry_of(put);
    coord_sloppy(core, &put->request, &retry, until_ms(core, put->deadline_us, 60000), sloppy_done,
                 put->op.handle);
}

/* ---- the door ---- */

/* An op of another process was asked of that one before: it may be anywhere. */
static bool first_try(const struct core *core, const struct ask_put *put,
                      const struct session *session)
{
    static const struct session none;
    if (!session || session_compare(session, &none) == 0)
        session = &core->session;
    return session_compare(&put->name.id.session, session) == 0;
}

/* An op keeps the time and the era with which it was first asked for
 * (protocol/terms.md#sessions-and-op-ids): with later ones it could be applied a second time, to a
 * chain that has forgotten it. Where they are not known it is older than every chain, and stays so:
 * to have asked once what became of it makes no first try of the next one. */
static void find_earlier_try(struct core *core, struct ask_put *put)
{
    const struct retry *tried = retry_find(core->coord, &put->name.id);
    put->maybe = true;
    if (tried) {
        put->name = tried->op;
        put->stored = tried->stored;
        put->refused = tried->refused;
        put->unsure = tried->unsure;
        put->asks_only = tried->asks_only;
        put->before = tried->before;
    } else {
        put->unsure = put->sloppy_may;
        put->asks_only = put->request.retry;
    }
    put->sloppy_may = put->sloppy_may && !put->asks_only;
}

void ask_put(struct core *core, const struct toystore_request *request,
             const struct session *session, ask_done_fn *done, uint64_t handle)
{
    pool_handle own;
    static const struct session none;
    struct op_id asked = op_from_public(request->op);
    /* Of others' sessions, which no member has, nothing is known here. */
    bool api = !session || session_compare(session, &none) == 0;
    bool bound = api && asked.sequence == 0 && session_compare(&asked.session, &none) != 0;
    if (bound && session_compare(&asked.session, &core->session) != 0) {
        ask_refuse(core, done, handle, TOYSTORE_RETIRED, "this node has another session now");
        return;
    }
    struct ask_put *put = pool_new(&core->asks->puts, &own);
    if (!put) {
        ask_refuse(core, done, handle, TOYSTORE_BUSY, "too many requests");
        return;
    }
    put->op = (struct operation){.table = &ask_table, .handle = own};
    put->done = done;
    put->done_handle = handle;
    put->bound = bound;
    request_copy(&put->arena, request, &put->request);
    put->key = slice_public(put->request.key);
    put->partition = view_partition_of(core, put->key);
    unsigned usual_ms = key_is_durable(put->key) ? DURABLE_DEADLINE_MS : PUT_DEADLINE_MS;
    unsigned deadline_ms = request->deadline_ms ? request->deadline_ms : usual_ms;
    put->deadline_us = core->now_us + 1000ull * deadline_ms;
    if (put->request.w == 0 && core->config.write_quorum_given)
        put->request.w = core->config.write_quorum;
    put->sloppy_may = !request->exclusive && request->condition != TOYSTORE_IF_ABSENT &&
                      !request_strict(core, request) && !key_is_durable(put->key);
    put->name.id.session = core->session;
    if (request->op.sequence) {
        put->foreign_op = true;
        put->name.id = put->caller_op = op_from_public(request->op);
        if (request->retry || retry_find(core->coord, &put->name.id) ||
            !first_try(core, put, session))
            find_earlier_try(core, put);
    }
    /* Locks end with the process; and who else changes a small file asks whether its maker lives.
     */
    bool makes = memcmp(request->attributes.file.session, core->session.bytes, SESSION_SIZE) == 0;
    if (makes || key_has_prefix(put->key, KEY_LOCKS) || key_has_prefix(put->key, KEY_OPEN_LISTS))
        session_stores(core, &put->name.id.session);
    put->put.touches = request->change == TOYSTORE_TOUCH;
    key_cache_put_begin(core, &put->put, put->key,
                      put->foreign_op ? min_u64(core->sequence, put->name.id.sequence - 1)
                                      : core->sequence);
    ask_move(core, put, ASK_WAITING);
}

void ask_puts_free(struct asks *asks)
{
    for (size_t i = 0; i < asks->puts.capacity; i++) {
        struct ask_put *put = asks->puts.objects[i];
        if (put == NULL)
            continue;
        blob_unref(&put->put.frame);
        arena_free(&put->arena);
        causes_free(&put->causes);
    }
    map_free_with_values(&asks->lines);
    pool_free(&asks->puts);
}

void ask_puts_init(struct asks *asks)
{
    pool_init(&asks->puts, sizeof(struct ask_put), COORD_OPS_MAX);
}
