/* coord_sloppy: a put without a majority (protocol/sloppy-quorum.md#sloppy-puts): reads what owners
 * and fallbacks show, makes a sibling that covers what it read, and stores it with the same op at
 * reachable owners, then fallbacks in rank order, which keep a hint for the owner they stand for. W
 * distinct storing members make it OK.
 *
 * Enters from: ask_put.c. Leaves to: GET and HINT_PUT (replica_request.c). */
#include "core/coord/coord_own.h"

#include <sys/stat.h>

struct coord_sloppy {
    struct quorum_call call;            /* its members are the storing members that take the put: */
    node_id stands_for[ELECTORATE_MAX]; /* an owner, for which one keeps a hint; 0: it is one */
    struct toystore_request request;
    struct op name;
    unsigned w;
    uint64_t before; /* see struct retry */
    bool insists; /* it was refused where its copies are siblings already: only these are spread */
    struct blob *record;
};

enum { QUORUM_STATES(SLOPPY), SLOPPY_READ = SLOPPY_ASK, SLOPPY_STORE = SLOPPY_DONE + 1 };

#define STATE(name) SLOPPY_##name
#define TO(name)    (1u << SLOPPY_##name)

static void sloppy_read(struct core *core, struct operation *operation);
static void sloppy_store(struct core *core, struct operation *operation);
static void sloppy_end(struct core *core, struct operation *operation);

#define SLOPPY_ROWS(S)                                                                             \
    S(NEW, NULL, TO(READ))                                                                         \
    S(READ, sloppy_read, TO(STORE) | TO(DONE))                                                     \
    S(STORE, sloppy_store, TO(DONE))                                                               \
    S(DONE, sloppy_end, 0)

/* What is put beside others covers what somebody has shown. */
static bool sloppy_holds(struct operation *operation)
{
    const struct coord_sloppy *put = container_of(operation, struct coord_sloppy, call.op);
    return operation->state != SLOPPY_STORE || put->call.tally.shown != 0;
}

OPERATION_TABLE_THAT(sloppy_table, "sloppy put", SLOPPY_ROWS, sloppy_holds)

static struct coord_sloppy *sloppy_of(struct operation *operation)
{
    return container_of(operation, struct coord_sloppy, call.op);
}

static void sloppy_end(struct core *core, struct operation *operation)
{
    blob_unref(&sloppy_of(operation)->record);
    quorum_end(core, operation);
}

static void finish(struct core *core, struct coord_sloppy *put, enum toystore_status status)
{
    struct tally *tally = &put->call.tally;
    if (status == TOYSTORE_OK && !own_remember(core, put->call.key, &put->name, put->record))
        status = TOYSTORE_INDETERMINATE;
    struct toystore_result result = {
        .status = status, .sloppy = true, .op = op_to_public(put->name.id)};
    if (status == TOYSTORE_CONFLICT)
        result_versions(&tally->arena, &tally->base, &result);
    quorum_answer(core, &put->call, &result);
    operation_move(core, &put->call.op, SLOPPY_DONE);
}

/* ---- who takes it ---- */

static bool cannot(void *arg, node_id id)
{
    return !rpc_reachable(arg, id);
}

/* Each owner of a live layout, or the next fallback for it: distinct storing members. */
static void choose_members(struct core *core, struct coord_sloppy *put)
{
    struct electorate *electorate = &put->call.tally.electorate;
    uint32_t partition = put->call.partition;
    const struct layout *layouts[2] = {view_newest(core), view_oldest(core)};
    for (unsigned l = 0; l < (layouts[0] == layouts[1] ? 1u : 2u); l++) {
        struct layout_target targets[REPLICAS_MAX];
        size_t count = layout_targets(layouts[l], partition, cannot, core, targets);
        for (size_t i = 0; i < count && electorate->member_count < ELECTORATE_MAX; i++) {
            node_id id = targets[i].target;
            if (id == 0 || electorate_index(electorate, id) >= 0)
                continue;
            put->stands_for[electorate->member_count] =
                view_owner(core, partition, id) ? 0 : targets[i].owner;
            electorate->members[electorate->member_count++] = id;
        }
    }
}

/* ---- what is there ---- */

static void read_done(struct core *core, struct coord_sloppy *put)
{
    struct tally *tally = &put->call.tally;
    for (unsigned i = 0; i < tally->electorate.member_count; i++) {
        if (!tally->votes[i].record)
            continue;
        struct record record = *tally->votes[i].record;
        if (put->stands_for[i]) /* a register counts only from an owner */
            record.has_register = false;
        record_merge(&tally->arena, &tally->base, &record, &tally->base);
    }
    own_merge(core, put->call.key, &tally->arena, &tally->base);
    if (tally->shown)
        operation_move(core, &put->call.op, SLOPPY_STORE);
    else
        finish(core, put, TOYSTORE_NOT_APPLIED);
}

static void on_read(struct core *core, uint64_t handle, uint64_t index,
                    const struct rpc_answer *answer)
{
    struct replica_reply reply;
    struct coord_sloppy *put =
        quorum_on_reply(core, &core->coord->sloppies, handle, index, answer, &reply);
    if (!put)
        return;
    if (reply.status == TOYSTORE_OK)
        tally_show(&put->call.tally, quorum_member(index), reply.record, false, answer->frame);
    else if (reply.status == TOYSTORE_STALE) /* perhaps no owner is there to tell it */
        view_adopt(core, put->call.partition, &reply.view, answer->from, REPLICA_TIMEOUT_MS, NULL,
                   0);
    if (!quorum_pending(&put->call))
        read_done(core, put);
}

/* Who is silent is not waited for. */
static void on_silence(struct core *core, struct timer *timer)
{
    read_done(core, container_of(timer, struct coord_sloppy, call.timer));
}

static void sloppy_read(struct core *core, struct operation *operation)
{
    struct coord_sloppy *put = sloppy_of(operation);
    struct quorum_call *call = &put->call;
    choose_members(core, put);
    if (call->tally.electorate.member_count < put->w || !own_room(core, call->key, &put->name.id)) {
        finish(core, put, TOYSTORE_NOT_APPLIED);
        return;
    }
    call->tally.collected = view_collected(core, call->key);
    quorum_begin_request(call, METHOD_GET,
                    RPC_PARAMS(get_request, {.view = call->view, .key = call->key}), on_read);
    quorum_send(core, call, electorate_all(&call->tally.electorate));
    timer_set_after_ms(core, &call->timer, 2 * SILENT_MS, on_silence);
}

/* ---- the sibling ---- */

static bool named(const struct coord_sloppy *put, const struct op_id *op)
{
    if (put->request.condition == TOYSTORE_ALWAYS)
        return true; /* replaces all that its writer could see */
    for (size_t i = 0; i < put->request.match_count; i++) {
        struct op_id match = op_from_public(put->request.match[i]);
        if (op_id_equal(&match, op))
            return true;
    }
    return false;
}

/* protocol/records.md#fields: covers of a sloppy put are the sloppy puts that its writer read and
 * replaces, their covers, and covers and recent of the register it read; `sees` is that register's
 * ballot. */
static void cover_read(struct coord_sloppy *put, struct sloppy *sloppy)
{
    const struct record *base = &put->call.tally.base;
    struct era era = view_era(put->call.view);
    for (size_t i = 0; i < base->sloppy_count; i++) {
        const struct sloppy *other = &base->sloppy[i];
        if (op_id_equal(&other->version.op, &sloppy->version.op))
            continue; /* its own copy of an earlier try */
        bool buried = other->version.kind == TOYSTORE_TOMBSTONE && sloppy_visible(base, i);
        if (sloppy_visible(base, i) && !buried && !named(put, &other->version.op))
            continue;
        covers_add_one(&put->call.tally.arena, &sloppy->version, &other->version.op, era);
        covers_add(&put->call.tally.arena, &sloppy->version, other->version.covers,
                   other->version.cover_count);
        if (ballot_compare(&other->sees, &sloppy->sees) > 0)
            sloppy->sees = other->sees;
    }
    if (!base->has_register)
        return;
    const struct reg *reg = &base->reg;
    covers_add(&put->call.tally.arena, &sloppy->version, reg->version.covers,
               reg->version.cover_count);
    for (size_t i = 0; i < reg->recent_count; i++) {
        if (reg->recent[i].answer != TOYSTORE_OK)
            continue; /* what was refused has replaced nothing */
        struct op_id op = {reg->recent[i].session, reg->recent[i].sequence};
        covers_add_one(&put->call.tally.arena, &sloppy->version, &op, reg->recent[i].era);
    }
    if (ballot_compare(&reg->ballot, &sloppy->sees) > 0)
        sloppy->sees = reg->ballot;
}

static void judge_words(const struct core *core, const struct coord_sloppy *put,
                        struct op_id *match, struct judge_put *ret)
{
    const struct toystore_request *request = &put->request;
    for (size_t i = 0; i < request->match_count; i++)
        match[i] = op_from_public(request->match[i]);
    *ret = (struct judge_put){.op = put->name,
                              .condition = request->condition,
                              .match = match,
                              .match_count = request->match_count,
                              .change = request->change,
                              .kind = request->kind,
                              .attributes = request->attributes,
                              .value = slice_public(request->value),
                              .extra = slice_public(request->extra),
                              .node = core->id,
                              .era = view_era(put->call.view)};
}

static bool too_many(const struct coord_sloppy *put)
{
    size_t left = 0;
    for (size_t i = 0; i < put->call.tally.base.sloppy_count; i++)
        left += !named(put, &put->call.tally.base.sloppy[i].version.op);
    return left >= SIBLINGS_MAX;
}

static void pack_sibling(struct coord_sloppy *put, struct sloppy *sloppy)
{
    struct record record = {.sloppy = sloppy, .sloppy_count = 1};
    struct buf bytes = {0};
    record_encode(&bytes, &record);
    put->record = buf_take(&bytes);
}

/* As its first try made it: what stands there now it has not seen, and does not replace. */
static enum toystore_status find_sibling(struct coord_sloppy *put)
{
    for (size_t i = 0; i < put->call.tally.base.sloppy_count; i++) {
        if (!op_id_equal(&put->call.tally.base.sloppy[i].version.op, &put->name.id))
            continue;
        pack_sibling(put, &put->call.tally.base.sloppy[i]);
        return TOYSTORE_OK;
    }
    return TOYSTORE_NOT_APPLIED;
}

/* Would it stand for a put of its own session that those who answer do not show, and that its
 * writer so has not read? One that went through a quorum is not remembered as sloppy ones are. */
static bool last_unread(const struct core *core, const struct coord_sloppy *put,
                        const struct judge_put *words)
{
    struct op_id last = {put->name.id.session, put->before};
    (void)core;
    return put->before != 0 && !judge_whole(words) && !record_has(&put->call.tally.base, &last);
}

/* A later op of its session is there, which stands for it: nobody would see it. */
static bool overtaken(const struct coord_sloppy *put)
{
    struct op_id later = put->name.id;
    later.sequence++;
    return record_has(&put->call.tally.base, &later);
}

/* Somebody has read it already, as a coordinator's accept or an earlier copy, and put something
 * over it: made now, it would replace that in turn, which it has caused. */
static bool was_replaced(const struct coord_sloppy *put)
{
    const struct record *base = &put->call.tally.base;
    const struct op_id *op = &put->name.id;
    bool covered = base->has_register && !op_id_equal(&base->reg.version.op, op) &&
                   version_covers(&base->reg.version, op);
    for (size_t i = 0; i < base->sloppy_count; i++)
        covered |= !op_id_equal(&base->sloppy[i].version.op, op) &&
                   version_covers(&base->sloppy[i].version, op);
    return covered;
}

/* Returns true if the put knows nothing of the file that it may replace: no replica has answered,
 * and no fallback node has a version. */
static bool is_blind(const struct coord_sloppy *put)
{
    const struct tally *tally = &put->call.tally;
    for (unsigned i = 0; i < tally->electorate.member_count; i++)
        if (put->stands_for[i] == 0 && (tally->shown >> i & 1))
            return false;
    return !tally->base.has_register && tally->base.sloppy_count == 0;
}

/* OK: put->record is the sibling alone. */
static enum toystore_status make_sibling(struct core *core, struct coord_sloppy *put)
{
    struct judge_put words;
    struct sloppy sloppy = {0};
    judge_words(
        core, put,
        arena_alloc(&put->call.tally.arena, (put->request.match_count + 1) * sizeof(struct op_id)),
        &words);
    if (words.condition == TOYSTORE_IF_MATCH &&
        !record_matches(&put->call.tally.base, words.match, words.match_count))
        return TOYSTORE_CONFLICT;
    enum toystore_status status = judge_change(&put->call.tally.base, &words, &sloppy.version);
    if (status != TOYSTORE_OK)
        return status;
    if (words.change == TOYSTORE_SET_VALUE && is_blind(put)) /* that file may be private */
        sloppy.version.attributes.mode &= ~(uint32_t)(S_IRWXG | S_IRWXO);
    if (too_many(put))
        return TOYSTORE_CONFLICT;
    if (overtaken(put) || judge_own_sibling(&put->call.tally.base, &words) ||
        last_unread(core, put, &words))
        return TOYSTORE_RETIRED;
    if (was_replaced(put))
        return TOYSTORE_INDETERMINATE;
    cover_read(put, &sloppy);
    struct old_version_rules rules = snapshot_rules(core, put->call.key);
    old_versions_stamp_sloppy(&rules, &put->call.tally.base, &sloppy);
    if (!sloppy_is_unstamped(&sloppy))
        snapshot_clock_observe(core, (struct snapshot_marks){.clock_us = sloppy.since_us});
    pack_sibling(put, &sloppy);
    return TOYSTORE_OK;
}

/* ---- storing ---- */

static void on_stored(struct core *core, uint64_t handle, uint64_t index,
                      const struct rpc_answer *answer)
{
    struct replica_reply reply;
    struct coord_sloppy *put =
        quorum_on_reply(core, &core->coord->sloppies, handle, index, answer, &reply);
    if (!put)
        return;
    if ((unsigned)__builtin_popcount(put->call.good) >= put->w)
        finish(core, put, TOYSTORE_OK);
    else if (!quorum_pending(&put->call))
        finish(core, put, TOYSTORE_INDETERMINATE);
}

static void sloppy_store(struct core *core, struct operation *operation)
{
    struct coord_sloppy *put = sloppy_of(operation);
    struct quorum_call *call = &put->call;
    enum toystore_status status = put->insists ? find_sibling(put) : make_sibling(core, put);
    if (status != TOYSTORE_OK) {
        finish(core, put, status);
        return;
    }
    timer_cancel(core, &call->timer);
    call->durable = put->request.durable;
    quorum_begin_request(call, METHOD_HINT_PUT, NULL, on_stored);
    for (unsigned i = 0; i < call->tally.electorate.member_count; i++)
        quorum_send_one(core, call, i,
                       RPC_PARAMS(hint_put_request, {.view = call->view,
                                                     .owner = put->stands_for[i],
                                                     .key = call->key,
                                                     .record = blob_slice(put->record),
                                                     .op = put->name,
                                                     .first = true,
                                                     .durable = put->request.durable}));
}

/* ---- the door ---- */

static void on_deadline(struct core *core, struct timer *deadline)
{
    struct coord_sloppy *put = container_of(deadline, struct coord_sloppy, call.deadline);
    bool sent = put->call.op.state == SLOPPY_STORE;
    finish(core, put, sent ? TOYSTORE_INDETERMINATE : TOYSTORE_NOT_APPLIED);
}

static const struct quorum_kind sloppy_kind = {.table = &sloppy_table, .late = on_deadline};

static void start(struct core *core, struct timer *timer)
{
    operation_move(core, &container_of(timer, struct coord_sloppy, call.timer)->call.op,
                   SLOPPY_READ);
}

void coord_sloppy(struct core *core, const struct toystore_request *request,
                  const struct retry *retry, unsigned deadline_ms, ask_done_fn *done,
                  uint64_t handle)
{
    struct coord_sloppy *put = quorum_new(core, &core->coord->sloppies, &sloppy_kind,
                                          slice_public(request->key), deadline_ms);
    if (!put) {
        ask_refuse(core, done, handle, TOYSTORE_NOT_APPLIED, "too many requests");
        return;
    }
    put->call.done = done;
    put->call.done_handle = handle;
    request_copy(&put->call.tally.arena, request, &put->request);
    put->name = retry->op;
    put->insists = retry->refused;
    put->before = retry->before;
    struct electorate electorate;
    view_electorate_key(core, put->call.key, request->w, 0, &electorate);
    put->w = electorate.layouts[electorate.layout_count - 1].w;
    timer_set(core, &put->call.timer, core->now_us, start);
}

void coord_sloppy_init(struct coord *coord)
{
    pool_init(&coord->sloppies, sizeof(struct coord_sloppy), COORD_OPS_MAX);
}

void coord_sloppy_free_all(struct coord *coord)
{
    struct coord_sloppy *put;
    POOL_EACH(put, &coord->sloppies)
    blob_unref(&put->record);
    quorum_free_all(&coord->sloppies);
}
