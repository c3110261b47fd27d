/* coord_sync: what these keys hold becomes durable at q owners of every live layout:
 * each owner of any of them is asked once, with its keys and the version of each that must be
 * there, and has until the deadline for it, since disks may be slow; who has failed is asked again
 * meanwhile. An owner that has missed it, and nothing that replaced it, does not count. Which one
 * that is the caller says, or a get: also where too few owners have what the caller said. The get
 * settles the key and mends who has missed it; and what it shows stands for the caller's version,
 * where that may have been replaced, and forgotten with a collection, since.
 *
 * No replica can have forgotten an op that this process has made since the last collection. If a
 * get finds neither that op nor a version that replaced it, it is lost: a majority of the replicas
 * lost power before it was durable. That is INDETERMINATE, never OK. The result's entries then have
 * the lost keys as their names. A replica that does not answer may still have such a write, so the
 * Sync waits until its deadline, or until all replicas have answered that they lack what is left.
 *
 * For a file chunk, a witness counts only in place of data replicas that are down
 * (witness_failover.h).
 *
 * Enters from: ask.c. Leaves to: coord_get.c, coord_sync_repair.c, SYNC (replica_transfer.c). */
#include "core/coord/coord_sync_priv.h"
#include "core/coord/get/coord_get.h"
#include "core/coord/relay/chunk_relay.h"
#include "core/coord/witness_failover.h"
#include "core/members/members.h"
#include "core/view/view.h"

#include <stdlib.h>

enum { MISSES_BEFORE_REPAIR = 2 }; /* after the first one, a get or the filler usually helps */

#define STATE(name) SYNC_##name
#define TO(name)    (1u << SYNC_##name)

static void sync_read(struct core *core, struct operation *operation);
static void sync_ask(struct core *core, struct operation *operation);
static void sync_pause(struct core *core, struct operation *operation);
static void sync_end(struct core *core, struct operation *operation);

#define SYNC_STATES(S)                                                                             \
    S(NEW, NULL, TO(READ))                                                                         \
    S(READ, sync_read, TO(READ) | TO(ASK) | TO(PAUSE) | TO(DONE))                                  \
    S(ASK, sync_ask, TO(PAUSE) | TO(DONE))                                                         \
    S(PAUSE, sync_pause, TO(READ) | TO(DONE))                                                      \
    S(DONE, sync_end, 0)

static bool needs_read(const struct sync_key *key)
{
    return !key->known && key->state != KEY_DURABLE;
}

/* Owners are asked once it is known what they must have. */
static bool sync_holds(struct operation *operation)
{
    const struct coord_sync *sync = container_of(operation, struct coord_sync, op);
    for (size_t k = 0; operation->state == SYNC_ASK && k < sync->request.key_count; k++)
        if (needs_read(&sync->keys[k]))
            return false;
    return true;
}

OPERATION_TABLE_THAT(sync_table, "sync", SYNC_STATES, sync_holds)

static struct coord_sync *sync_of(struct operation *operation)
{
    return container_of(operation, struct coord_sync, op);
}

static void sync_members_free(struct sync_member *members, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        buf_free(&members[i].keys);
        buf_free(&members[i].ops);
    }
    free(members);
}

static void sync_release(struct coord_sync *sync)
{
    sync_members_free(sync->members, sync->member_count);
    causes_free(&sync->causes);
    arena_free(&sync->arena);
}

static void sync_end(struct core *core, struct operation *operation)
{
    struct coord_sync *sync = sync_of(operation);
    timer_cancel(core, &sync->timer);
    timer_cancel(core, &sync->deadline);
    sync_release(sync);
    pool_delete(&core->coord->syncs, sync->op.handle);
}

void coord_sync_set_durable(struct coord_sync *sync, struct sync_key *key)
{
    sync->unconfirmed -= key->state != KEY_DURABLE;
    key->state = KEY_DURABLE;
    key->lost = false;
}

static void publish_causes(struct core *core, const struct coord_sync *sync)
{
    size_t k = 0;
    while (sync->keys[k].state == KEY_DURABLE)
        k++;
    causes_publish(core, &sync->causes, slice_public(sync->request.keys[k]), true);
}

void coord_sync_finish(struct core *core, struct coord_sync *sync, enum toystore_status status)
{
    bool lost = status == TOYSTORE_INDETERMINATE;
    struct toystore_result result = {
        .status = status,
        .message = lost ? "what was put last is not there, nor anything that replaced it" : ""};
    struct toystore_entry *entries = base_alloc((sync->request.key_count + 1) * sizeof *entries);
    for (size_t k = 0; lost && k < sync->request.key_count; k++)
        if (sync->keys[k].lost)
            entries[result.entry_count++].name = sync->request.keys[k];
    result.entries = entries;
    operation_answer(core, &sync->op, toystore_status_word(status));
    if (status != TOYSTORE_OK && sync->unconfirmed > 0)
        publish_causes(core, sync);
    if (sync->whole != 0)
        coord_sync_part_on_end(core, sync, status);
    else
        sync->done(core, sync->done_handle, &result);
    free(entries);
    operation_move(core, &sync->op, SYNC_DONE);
}

bool coord_sync_has_lost_key(const struct coord_sync *sync)
{
    for (size_t k = 0; k < sync->request.key_count; k++)
        if (sync->keys[k].lost)
            return true;
    return false;
}

static void on_deadline(struct core *core, struct timer *timer)
{
    struct coord_sync *sync = sync_find(core, timer->handle);
    bool lost = coord_sync_has_lost_key(sync);
    coord_sync_finish(core, sync, lost ? TOYSTORE_INDETERMINATE : TOYSTORE_UNAVAILABLE);
}

/* ---- what must be there ---- */

static void take_read(struct core *core, struct slice name, struct sync_key *key,
                      const struct toystore_result *result)
{
    bool found = result->more;
    key->lost = !found && view_uncollected(core, name, &key->op);
    if (found || key->lost)
        return;
    key->op = op_from_public(result->op);
    if (key->op.sequence == 0 && result->version_count > 0) /* sloppy puts alone */
        key->op = op_from_public(result->versions[0].op);
}

static void on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct coord_sync *sync = sync_find(core, handle);
    if (!sync || sync->op.state != SYNC_READ)
        return;
    struct sync_key *key = &sync->keys[sync->read];
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        causes_inherit(core, &sync->causes);
        operation_move(core, &sync->op, SYNC_PAUSE);
        return;
    }
    key->known = true;
    if (key->state != KEY_DURABLE)
        take_read(core, slice_public(sync->request.keys[sync->read]), key, result);
    operation_move(core, &sync->op, SYNC_READ);
}

static void sync_read(struct core *core, struct operation *operation)
{
    struct coord_sync *sync = sync_of(operation);
    for (sync->read = 0; sync->read < sync->request.key_count; sync->read++)
        if (needs_read(&sync->keys[sync->read]))
            break;
    if (sync->read == sync->request.key_count) {
        operation_move(core, &sync->op, SYNC_ASK);
        return;
    }
    /* The get ends first, so that its causes are known at the deadline. */
    coord_get_find(core, slice_public(sync->request.keys[sync->read]), &sync->keys[sync->read].op,
                   until_ms(core, sync->deadline_us - 1000, 60000), on_read, sync->op.handle);
}

static void read_again(struct coord_sync *sync)
{
    for (size_t k = 0; k < sync->request.key_count; k++)
        sync->keys[k].known = key_is_immutable(slice_public(sync->request.keys[k]));
}

/* ---- the owners ---- */

static struct sync_member *member_in(struct sync_member *members, size_t count, node_id id)
{
    for (size_t i = 0; i < count; i++)
        if (members[i].id == id)
            return &members[i];
    return NULL;
}

static struct sync_member *member_of(const struct coord_sync *sync, node_id id)
{
    return member_in(sync->members, sync->member_count, id);
}

static struct sync_member *member_asked(const struct coord_sync *sync, uint64_t question)
{
    for (size_t i = 0; i < sync->member_count; i++)
        if (sync->members[i].question == question)
            return &sync->members[i];
    return NULL;
}

static bool awaits_answer(const struct core *core, const struct coord_sync *sync)
{
    for (size_t i = 0; i < sync->member_count; i++)
        if (sync->members[i].open && rpc_reachable(core, sync->members[i].id))
            return true;
    return false;
}

/* Returns true if q replicas of the key, in every live layout, have confirmed it. */
static bool is_confirmed(struct core *core, const struct coord_sync *sync, struct slice key)
{
    struct electorate electorate;
    uint32_t mask = 0, down = core->now_us >= sync->stand_in_us ? UINT32_MAX : 0;
    view_electorate_key(core, key, 0, 0, &electorate);
    for (unsigned i = 0; i < electorate.member_count; i++) {
        const struct sync_member *member = member_of(sync, electorate.members[i]);
        if (member && member->synced)
            mask |= 1u << i;
        if (member && member->down)
            down |= 1u << i;
    }
    if (stand_in_witnesses(&electorate, key) == 0)
        return electorate_has(&electorate, mask, QUORUM_BODIES);
    down |= stand_in_down(core, view_partition_of(core, key), &electorate);
    return electorate_has_bodies(&electorate, mask, down);
}

/* Notes the keys that have become durable. Returns true if no other key is left. */
static bool all_synced(struct core *core, struct coord_sync *sync)
{
    /* In a newer layout, a member may be a replica of a key that it was not asked about. */
    bool is_current = sync->layout == view_newest(core)->number;
    for (size_t k = 0; is_current && k < sync->request.key_count; k++)
        if (sync->keys[k].state != KEY_DURABLE &&
            is_confirmed(core, sync, slice_public(sync->request.keys[k])))
            coord_sync_set_durable(sync, &sync->keys[k]);
    return sync->unconfirmed == 0;
}

/* A full replica that has missed a version, and has not got it from a repair soon, refuses it. */
static bool is_refusal(const struct core *core, const struct coord_sync *sync, node_id id,
                       uint32_t status)
{
    return status == TOYSTORE_NO_SPACE ||
           (status == TOYSTORE_UNKNOWN && members_condition(core, id)->disk_full &&
            core->now_us - sync->begun_us >= REPLICA_TIMEOUT_MS * 1000ULL);
}

/* Whether only full disks can still make the keys durable. */
static bool lacks_space(const struct core *core, const struct coord_sync *sync)
{
    bool any_full = false;
    for (size_t i = 0; i < sync->member_count; i++)
        any_full = any_full || sync->members[i].full;
    for (size_t i = 0; any_full && i < sync->member_count; i++) {
        const struct sync_member *member = &sync->members[i];
        if (!member->synced && !member->full && members_alive(core, member->id))
            return false;
    }
    return any_full && sync->layout == view_newest(core)->number;
}

/* Returns true if every replica of a Sync's only key lacks it, and waiting cannot make the request
 * succeed. A chunk may still be at a fallback, so it is given up only beside a lost write. */
static bool waits_in_vain(struct core *core, const struct coord_sync *sync)
{
    if (sync->request.key_count != 1 || sync->layout != view_newest(core)->number)
        return false;
    for (size_t i = 0; i < sync->member_count; i++)
        if (!sync->members[i].lacks)
            return false;
    if (!key_is_immutable(slice_public(sync->request.keys[0])))
        return sync->keys[0].lost;
    const struct coord_sync *whole = sync->whole != 0 ? sync_find(core, sync->whole) : NULL;
    return whole != NULL && sync->misses >= MISSES_BEFORE_REPAIR && sync->copies == 0 &&
           coord_sync_has_lost_key(whole);
}

static void again(struct core *core, struct timer *timer);

/* Soon where nobody is left to answer. */
static void look_again(struct core *core, struct coord_sync *sync)
{
    unsigned pause_ms = awaits_answer(core, sync) ? REPLICA_TIMEOUT_MS : COORD_PAUSE_MS;
    timer_set_after_ms(core, &sync->timer, sync->request.key_count ? pause_ms : 0, again);
}

static void on_synced(struct core *core, uint64_t handle, uint64_t index,
                      const struct rpc_answer *answer)
{
    struct coord_sync *sync = sync_find(core, handle);
    struct sync_member *member = sync ? member_asked(sync, index) : NULL;
    if (!member)
        return;
    struct sync_reply reply;
    bool good = answer->status == TOYSTORE_OK && sync_reply_decode(answer->result, &reply);
    causes_on_answer(&sync->causes, METHOD_SYNC, answer, good ? reply.status : TOYSTORE_INVALID);
    member->open = false;
    member->lacks = good && reply.status == TOYSTORE_UNKNOWN;
    member->synced = good && reply.status == TOYSTORE_OK;
    member->down = good ? stand_in_means_down(reply.status) : answer->status != TOYSTORE_BUSY;
    member->full = good && is_refusal(core, sync, member->id, reply.status);
    if (member->synced)
        stand_in_on_answer(core, member->id);
    sync->missed = sync->missed || member->lacks;
    if (all_synced(core, sync))
        coord_sync_finish(core, sync, TOYSTORE_OK);
    else if (lacks_space(core, sync))
        coord_sync_finish(core, sync, TOYSTORE_NO_SPACE);
    else if (waits_in_vain(core, sync))
        coord_sync_finish(core, sync, TOYSTORE_INDETERMINATE);
    else if (sync->op.state == SYNC_PAUSE)
        look_again(core, sync);
}

static void add_key(struct coord_sync *sync, node_id owner, size_t key)
{
    struct sync_member *member = member_of(sync, owner);
    if (!member) {
        sync->members = base_realloc(sync->members, (sync->member_count + 1) * sizeof *member);
        member = &sync->members[sync->member_count++];
        *member = (struct sync_member){.id = owner};
    }
    wire_put_BYTES(&member->keys, slice_public(sync->request.keys[key]));
    wire_put_OPID(&member->ops, sync->keys[key].op);
    member->count++;
}

/* Returns true if `asked` has all keys and versions of `wanted`. Both are in the same order. */
static bool includes_question(const struct sync_member *asked, const struct sync_member *wanted)
{
    struct cursor keys = cursor_of(buf_slice(&asked->keys));
    struct cursor ops = cursor_of(buf_slice(&asked->ops));
    struct cursor wanted_keys = cursor_of(buf_slice(&wanted->keys));
    struct cursor wanted_ops = cursor_of(buf_slice(&wanted->ops));
    struct slice key, wanted_key;
    struct op_id op, wanted_op;
    while (wire_get_BYTES(&wanted_keys, &wanted_key) && wire_get_OPID(&wanted_ops, &wanted_op)) {
        do {
            if (!wire_get_BYTES(&keys, &key) || !wire_get_OPID(&ops, &op))
                return false;
        } while (!slice_equal(key, wanted_key) || !op_id_equal(&op, &wanted_op));
    }
    return true;
}

static void ask_member(struct core *core, struct coord_sync *sync, struct sync_member *member)
{
    member->question = ++sync->questions;
    member->open = true;
    causes_on_request(core, &sync->causes, member->id, METHOD_SYNC);
    relay_call_sync(core, member->id,
                    RPC_PARAMS(sync_request, {.keys = {member->count, buf_slice(&member->keys)},
                                              .ops = {member->count, buf_slice(&member->ops)}}),
                    until_ms(core, sync->deadline_us, SYNC_TIMEOUT_MS), on_synced, sync->op.handle,
                    member->question);
}

/* All owners as they are now, but for those that still work on the same question, or have answered
 * it. */
static void sync_ask(struct core *core, struct operation *operation)
{
    struct coord_sync *sync = sync_of(operation);
    struct sync_member *before = sync->members;
    size_t before_count = sync->member_count;
    sync->layout = view_newest(core)->number;
    sync->missed = false;
    sync->members = NULL;
    sync->member_count = 0;
    for (size_t k = 0; k < sync->request.key_count; k++) {
        struct electorate electorate;
        if (sync->keys[k].state == KEY_DURABLE)
            continue;
        view_electorate_key(core, slice_public(sync->request.keys[k]), 0, 0, &electorate);
        for (unsigned i = 0; i < electorate.member_count; i++)
            add_key(sync, electorate.members[i], k);
    }
    for (size_t i = 0; i < sync->member_count; i++) {
        struct sync_member *member = &sync->members[i];
        const struct sync_member *asked = member_in(before, before_count, member->id);
        if (asked && (asked->open || asked->synced) && includes_question(asked, member)) {
            member->question = asked->question;
            member->open = asked->open;
            member->synced = asked->synced;
        } else {
            ask_member(core, sync, member);
        }
    }
    sync_members_free(before, before_count);
    if (sync->request.key_count != 0 &&
        all_synced(core, sync)) /* by now: the owners have changed */
        coord_sync_finish(core, sync, TOYSTORE_OK);
    else
        operation_move(core, &sync->op, SYNC_PAUSE);
}

/* ---- the next pass ---- */

static void again(struct core *core, struct timer *timer)
{
    struct coord_sync *sync = sync_find(core, timer->handle);
    if (sync->request.key_count == 0) {
        coord_sync_finish(core, sync, TOYSTORE_OK);
        return;
    }
    if (sync->whole != 0 && sync_find(core, sync->whole) == NULL) {
        operation_answer(core, &sync->op, "nothing");
        operation_move(core, &sync->op, SYNC_DONE);
        return;
    }
    if (sync->missed && ++sync->misses >= MISSES_BEFORE_REPAIR)
        coord_sync_repair(core, sync);
    if (sync->missed)
        read_again(sync);
    operation_move(core, &sync->op, SYNC_READ);
}

static void sync_pause(struct core *core, struct operation *operation)
{
    struct coord_sync *sync = sync_of(operation);
    sync->timer.handle = sync->op.handle;
    look_again(core, sync);
}

static void name_keys(struct coord_sync *sync)
{
    const struct toystore_request *request = &sync->request;
    sync->keys = arena_alloc(&sync->arena, request->key_count * sizeof *sync->keys + 1);
    for (size_t k = 0; k < request->key_count; k++) {
        struct sync_key *key = &sync->keys[k];
        if (request->key_ops)
            key->op = op_from_public(request->key_ops[k]);
        key->known = key->op.sequence != 0 || key_is_immutable(slice_public(request->keys[k]));
    }
}

struct coord_sync *coord_sync_new(struct core *core, const struct toystore_request *request)
{
    pool_handle own;
    struct coord_sync *sync = pool_new(&core->coord->syncs, &own);
    if (!sync)
        return NULL;
    sync->op = (struct operation){.table = &sync_table, .handle = own};
    request_copy(&sync->arena, request, &sync->request);
    name_keys(sync);
    sync->unconfirmed = request->key_count;
    unsigned deadline_ms = request->deadline_ms ? request->deadline_ms : PUT_DEADLINE_MS;
    sync->begun_us = core->now_us;
    sync->deadline_us = core->now_us + 1000ull * deadline_ms;
    sync->stand_in_us = stand_in_due_us(core->now_us, sync->deadline_us);
    sync->deadline.handle = own;
    timer_set(core, &sync->deadline, sync->deadline_us, on_deadline);
    return sync;
}

void coord_sync(struct core *core, const struct toystore_request *request, ask_done_fn *done,
                uint64_t handle)
{
    struct coord_sync *sync = coord_sync_new(core, request);
    if (!sync) {
        ask_refuse(core, done, handle, TOYSTORE_BUSY, "too many requests");
        return;
    }
    sync->done = done;
    sync->done_handle = handle;
    operation_move(core, &sync->op, SYNC_READ);
}

void coord_sync_init(struct coord *coord)
{
    pool_init(&coord->syncs, sizeof(struct coord_sync), COORD_OPS_MAX);
}

void coord_sync_free_all(struct coord *coord)
{
    for (size_t i = 0; i < coord->syncs.capacity; i++)
        if (coord->syncs.objects[i])
            sync_release(coord->syncs.objects[i]);
    pool_free(&coord->syncs);
}
