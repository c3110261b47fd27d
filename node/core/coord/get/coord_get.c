/* coord_get: a quorum get (protocol/get.md#quorum-get): r owners of every live layout, the others
 * after a while; what they show is answered when it is chosen, settled first when it is not.
 *
 * Enters from: ask.c. Leaves to: GET at the owners (replica.c), coord_get_settle.c,
 * coord_get_sloppy.c; coord_list.c for what stands beside the key. */
#include "core/coord/coord_own.h"
#include "core/lease/dir_cache.h"
#include "core/members/protocol_version.h"
#include "rules/request_flags.h"
#include "rules/read_result_snapshot_stamp.h"
#include "rules/sloppy_put_in_snapshot.h"

#define STATE(name) GET_##name
#define TO(name)    (1u << GET_##name)
#define AGAIN       (TO(PAUSE) | TO(STALE) | TO(SLOPPY) | TO(DONE))

static void get_known(struct core *core, struct operation *operation);
static void get_watch(struct core *core, struct operation *operation);
static void get_ask(struct core *core, struct operation *operation);
static void get_rest(struct core *core, struct operation *operation);

#define GET_STATES(S)                                                                              \
    S(NEW, NULL, TO(KNOWN) | TO(WATCH) | TO(ASK) | TO(DONE))                                       \
    S(KNOWN, get_known, TO(ASK) | TO(DONE))                                                        \
    S(WATCH, get_watch, TO(ASK) | TO(DONE))                                                        \
    S(ASK, get_ask, TO(REST) | TO(SETTLE) | TO(OWN) | TO(SPREAD) | AGAIN)                          \
    S(REST, get_rest, TO(SETTLE) | TO(OWN) | TO(SPREAD) | AGAIN)                                   \
    S(SETTLE, get_settle, TO(OWN) | TO(SPREAD) | AGAIN)                                            \
    S(OWN, get_own, TO(ASK) | AGAIN)                                                               \
    S(SPREAD, get_spread, TO(SETTLE) | AGAIN)                                                      \
    S(SLOPPY, get_sloppy, TO(PAUSE) | TO(DONE))                                                    \
    S(PAUSE, quorum_pause, TO(ASK) | TO(DONE))                                                     \
    S(STALE, quorum_stale, TO(ASK) | TO(DONE))                                                     \
    S(DONE, quorum_end, 0)

/* What a get settles, or gives to others, a quorum has shown. */
static bool get_holds(struct operation *operation)
{
    const struct tally *tally = &get_of(operation)->call.tally;
    bool settles = operation->state >= GET_SETTLE && operation->state <= GET_SPREAD;
    return !settles || electorate_has(&tally->electorate, tally->shown, QUORUM_READ);
}

OPERATION_TABLE_THAT(get_table, "get", GET_STATES, get_holds)

void get_move(struct core *core, struct coord_get *get, unsigned state)
{
    operation_move(core, &get->call.op, state);
}

/* ---- the answer ---- */

/* Who looks for one name may look for those beside it: they are read, too, if that is worth its
 * price. */
static void look_around(struct core *core, const struct coord_get *get, bool known)
{
    struct slice key = get->call.key;
    if (get->skips_prefetch || key.size == 0 || key_is_internal(key) ||
        !key_cache_may_lease(core, key))
        return;
    struct toystore_request request = {.type = TOYSTORE_LIST,
                                       .key = slice_to_public(key_parent(key)),
                                       .deadline_ms = REPLICA_TIMEOUT_MS};
    dir_cache_count_lookup(core, key, known);
    request.limit = (unsigned)dir_cache_prefetch_size(core, key, &request.after);
    if (request.limit > 0)
        coord_list_prefetch(core, &request);
}

/* Returns true if a quorum has shown the same record, without siblings, and granted a lease. */
static bool has_lease(const struct coord_get *get)
{
    const struct tally *tally = &get->call.tally;
    unsigned state = get->call.op.state;
    return get->leasing && (state == GET_ASK || state == GET_REST) &&
           tally->base.sloppy_count == 0 &&
           electorate_has(&tally->electorate, get->granted & tally_same(tally), QUORUM_READ);
}

/* Caches the record if the get has a lease on it. */
static void remember(struct core *core, const struct coord_get *get)
{
    const struct tally *tally = &get->call.tally;
    if (!has_lease(get))
        return;
    unsigned first = (unsigned)__builtin_ctz(get->granted & tally_same(tally));
    key_cache_insert(core, get->call.key, &get->lease, tally->votes[first].bytes,
                     tally->votes[first].frame);
}

static bool has_sought(const struct coord_get *get)
{
    return get->sought.sequence != 0 && record_has(&get->call.tally.base, &get->sought);
}

void get_answer(struct core *core, struct coord_get *get, bool sloppy)
{
    struct tally *tally = &get->call.tally;
    struct toystore_result result = {.sloppy = sloppy};
    if (get->at_us != 0) {
        struct old_version_rules rules = snapshot_rules(core, get->call.key);
        result_at(&tally->arena, &rules, &tally->base, get->at_us, &result);
        quorum_answer(core, &get->call, &result);
        get_move(core, get, GET_DONE);
        return;
    }
    result_versions(&tally->arena, &tally->base, &result);
    if (tally->base.has_register)
        result.op = op_to_public(tally->base.reg.version.op);
    result.status = result.version_count > 0 ? TOYSTORE_OK : TOYSTORE_NOT_FOUND;
    if (result.version_count == 0 &&
        (get->wants_tombstone || tally->base.reg.version.extra.size > 0))
        result_tombstone(&tally->arena, &tally->base, &result);
    if (!sloppy && tally->base.sloppy_count == 0 && key_has_prefix(get->call.key, KEY_FILES) &&
        protocol_allows(core, PROTOCOL_OPEN_FILES))
        result_set_stamp(&result,
                         tally->base.has_register ? tally->base.reg.since_us : STAMP_OF_ABSENCE);
    result.more = get->reports_lease ? has_lease(get) : has_sought(get);
    quorum_answer(core, &get->call, &result);
    if (!sloppy) {
        remember(core, get);
        get_repair(core, get);
        own_learn(core, get);
    }
    if (!sloppy && get->call.done && (get->brief || result.version_count == 0))
        look_around(core, get, get->call.op.state == GET_KNOWN);
    get_move(core, get, GET_DONE);
}

static void fail(struct core *core, struct coord_get *get, enum toystore_status status)
{
    struct toystore_result result = {.status = status,
                                     .message = status == TOYSTORE_IO
                                                    ? "the only copy is damaged"
                                                    : "too few replicas answered"};
    quorum_answer(core, &get->call, &result);
    get_move(core, get, GET_DONE);
}

static void on_deadline(struct core *core, struct timer *deadline)
{
    struct coord_get *get = container_of(deadline, struct coord_get, call.deadline);
    key_cache_unwatch(&get->watch);
    fail(core, get, TOYSTORE_UNAVAILABLE);
}

/* Its value cannot be read; who asks for attributes alone, to remove it or to put another in its
 * place, gets what its directory's index has of it. */
static void fail_damaged(struct core *core, struct coord_get *get, struct slice listed)
{
    struct arena arena = {0};
    struct record record;
    bool known = get->brief && listed.size > 0 && record_decode(&arena, listed, &record) == 0;
    if (known) {
        const struct version *version = &record.reg.version;
        struct toystore_version shown = {.op = op_to_public(version->op),
                                         .kind = (enum toystore_kind)version->kind,
                                         .attributes = version->attributes};
        struct toystore_result result = {.status = TOYSTORE_OK,
                                         .op = shown.op,
                                         .versions = &shown,
                                         .version_count = 1,
                                         .more = version->kind != TOYSTORE_REFERENCE};
        quorum_answer(core, &get->call, &result);
        get_move(core, get, GET_DONE);
    } else {
        fail(core, get, TOYSTORE_IO); /* nobody has another to mend it with */
    }
    arena_free(&arena);
}

/* ---- what the answers say ---- */

static uint32_t owners_reachable(const struct core *core, const struct coord_get *get)
{
    return electorate_reachable(core, get->call.partition, &get->call.tally.electorate);
}

void get_held(struct core *core, struct coord_get *get)
{
    /* The caller may delete the chunks of the version that a sloppy put has replaced, so snapshots
     * must stop showing that version first (protocol/snapshot-sealing.md#sloppy-puts). */
    if (get->call.done == NULL || get->at_us != 0 || get->admits ||
        !shown_sibling_is_due(&get->call.tally.base)) {
        get_answer(core, get, false);
        return;
    }
    get->admits = true;
    if (get->call.op.state == GET_SETTLE)
        get_settle(core, &get->call.op);
    else
        get_move(core, get, GET_SETTLE);
}

void get_chosen(struct core *core, struct coord_get *get)
{
    const struct tally *tally = &get->call.tally;
    get->settled = true;
    if (own_unshown(core, get))
        get_move(core, get, GET_OWN);
    else if (electorate_has(&tally->electorate, tally_sloppy_held(tally), QUORUM_SHOW))
        get_held(core, get);
    else
        get_move(core, get, GET_SPREAD);
}

/* Enough shown to answer, to settle, or is it time to ask others? */
static void check(struct core *core, struct coord_get *get)
{
    struct tally *tally = &get->call.tally;
    const struct electorate *electorate = &tally->electorate;
    uint32_t open = quorum_pending(&get->call);
    bool asking = get->call.op.state == GET_ASK;
    if (get->call.done == NULL && open != 0)
        return; /* a repair wants to see them all */
    if (electorate_has(electorate, tally->shown, QUORUM_READ)) {
        tally_merge(tally);
        if (tally_chosen(tally)) {
            bool held = electorate_has(electorate, tally_sloppy_held(tally), QUORUM_SHOW);
            if (held || open == 0 || get->hedged)
                get_chosen(core, get);
            else if (asking)
                get_move(core, get, GET_REST);
            return;
        }
        if (asking && !get->changes)
            get_move(core, get, GET_REST);
        else if (asking || open == 0 || get->hedged)
            get_move(core, get, GET_SETTLE);
        return;
    }
    if (electorate_can(electorate, tally->shown, open, QUORUM_READ))
        return;
    if (asking)
        get_move(core, get, GET_REST);
    else if (open == 0)
        get_no_quorum(core, get);
}

static void on_shown(struct core *core, uint64_t handle, uint64_t index,
                     const struct rpc_answer *answer)
{
    struct replica_reply reply;
    struct coord_get *get =
        quorum_on_reply(core, &core->coord->gets, handle, index, answer, &reply);
    if (!get)
        return;
    struct tally *tally = &get->call.tally;
    struct lease_reply lease;
    if (get->leasing && reply.status == TOYSTORE_OK && lease_reply_decode(answer->result, &lease) &&
        lease.granted)
        get->granted |= 1u << quorum_member(index);
    if (reply.status == TOYSTORE_OK &&
        !tally_show(tally, quorum_member(index), reply.record, reply.settled, answer->frame))
        quorum_unreadable(&get->call, index);
    if (reply.status == TOYSTORE_UNKNOWN && tally->electorate.member_count == 1)
        fail_damaged(core, get, reply.record);
    else
        check(core, get);
}

/* ---- asking ---- */

void get_question(struct coord_get *get, rpc_done_fn *answered)
{
    struct quorum_call *call = &get->call;
    struct blob *params =
        get->is_reduced ? RPC_PARAMS(get_reduced_request,
                                     {.view = call->view, .key = call->key, .at_us = get->at_us})
                        : RPC_PARAMS(get_request, {.view = call->view, .key = call->key});
    quorum_begin_request(call, METHOD_GET, params, answered);
}

/* The same, by who wants to answer it from memory afterwards. */
static void lease_question(struct core *core, struct coord_get *get, rpc_done_fn *answered)
{
    struct quorum_call *call = &get->call;
    struct op_id asker = {.session = core->session, .sequence = core->sequence};
    get->granted = 0;
    key_cache_request(core, call->key, &get->lease);
    get->lease.watches = get->watches;
    quorum_begin_request(
        call, get->watches ? METHOD_WATCH : METHOD_LEASE,
        RPC_PARAMS(
            lease_reduced_request,
            {.view = call->view, .key = call->key, .asker = asker, .is_reduced = get->is_reduced}),
        answered);
}

/* The fewest that make a quorum: this node first, then the nearest that can be reached. */
static uint32_t choose(const struct core *core, const struct coord_get *get)
{
    const struct electorate *electorate = &get->call.tally.electorate;
    uint32_t reachable = owners_reachable(core, get);
    int self = electorate_index(electorate, core->id);
    uint32_t mask = self >= 0 ? 1u << self : 0;
    uint32_t left = reachable & ~mask;
    while (left != 0 && !electorate_has(electorate, mask, QUORUM_READ)) {
        uint32_t next = electorate_nearest(core, electorate, left);
        left &= ~next;
        for (unsigned l = 0; l < electorate->layout_count; l++) {
            uint32_t in = electorate->layouts[l].mask;
            if ((next & in) && (unsigned)__builtin_popcount(mask & in) < electorate->layouts[l].r)
                mask |= next;
        }
    }
    return mask;
}

static void hedge(struct core *core, struct timer *timer)
{
    struct coord_get *get = container_of(timer, struct coord_get, call.timer);
    if (get->call.op.state == GET_ASK) {
        get_move(core, get, GET_REST);
        return;
    }
    get->hedged = true;
    check(core, get);
}

static void set_hedge(struct core *core, struct coord_get *get)
{
    timer_set_after_ms(core, &get->call.timer,
                       max_size(2 * quorum_expected_latency_ms(core, &get->call), HEDGE_MS_MIN),
                       hedge);
}

static void get_ask(struct core *core, struct operation *operation)
{
    struct coord_get *get = get_of(operation);
    struct electorate *electorate = &get->call.tally.electorate;
    get->admits = false;
    get->hedged = get->settled = false;
    quorum_begin(core, &get->call);
    /* A repair stores what it reads. An older replica would not reduce its reply, which would then
     * differ from the others and spoil the lease. */
    get->is_reduced = get->call.done != NULL && protocol_allows(core, PROTOCOL_CARRIED_VALUES);
    get->leasing = get->call.done && get->call.r == 0 && get->at_us == 0 &&
                   (get->watches || key_cache_may_lease(core, get->call.key));
    if (get->leasing)
        lease_question(core, get, on_shown);
    else
        get_question(get, on_shown);
    if (get->call.done == NULL) {
        quorum_send(core, &get->call, electorate_all(electorate));
        return;
    }
    uint32_t mask = choose(core, get);
    quorum_send(core, &get->call, mask);
    if (electorate_has(electorate, mask, QUORUM_READ))
        set_hedge(core, get);
    else
        get_move(core, get, GET_REST);
}

/* Those that can be reached, and the others only where these are too few. */
static void get_rest(struct core *core, struct operation *operation)
{
    struct coord_get *get = get_of(operation);
    const struct electorate *electorate = &get->call.tally.electorate;
    uint32_t mask = get->call.tally.shown | owners_reachable(core, get);
    quorum_send(core, &get->call, mask);
    if (!electorate_has(electorate, mask & ~get->call.failed, QUORUM_READ))
        quorum_send(core, &get->call, electorate_all(electorate));
    set_hedge(core, get);
    check(core, get);
}

void get_no_quorum(struct core *core, struct coord_get *get)
{
    uint64_t patience_us = 1000ull * COORD_PATIENCE_MS;
    uint32_t reachable = owners_reachable(core, get);
    bool lost = !electorate_has(&get->call.tally.electorate, reachable, QUORUM_READ);
    if (get->call.done == NULL)
        fail(core, get, TOYSTORE_UNAVAILABLE);
    else if (!get->strict && (lost || core->now_us - get->call.begun_us >= patience_us))
        get_move(core, get, GET_SLOPPY);
    else
        get_move(core, get, GET_PAUSE);
}

/* ---- from memory ---- */

static void view_taken(struct core *core, uint64_t handle)
{
    quorum_on_view_adopted(core, pool_get(&core->coord->gets, handle));
}

static const struct quorum_kind get_kind = {&get_table, GET_DEADLINE_MS, on_deadline, view_taken};

static bool listed(const struct core *core, const struct coord_get *get, struct listing *ret)
{
    return get->brief && dir_cache_get(core, get->call.key, ret) && !own_has(core, get->call.key);
}

/* This node is raising a directory's times, and nobody else changes it: who asks briefly need not
 * wait for that. */
static const struct key_cache_put *touched(const struct core *core, const struct coord_get *get)
{
    return get->brief && !own_has(core, get->call.key)
               ? key_cache_pending_touch(core, get->call.key)
               : NULL;
}

static bool certain(const struct core *core, const struct coord_get *get)
{
    struct slice key = get->call.key;
    struct listing listing;
    return get->call.r == 0 && !get->wants_tombstone &&
           (key_cache_contains(core, key) ||
            (dir_cache_is_absent(core, key) && !own_has(core, key)) ||
            listed(core, get, &listing) || touched(core, get));
}

static void renewed(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    (void)core, (void)handle, (void)result; /* lease/key_cache.h has been told */
}

static void note_answer(struct core *core, const struct coord_get *get)
{
    struct toystore_request request = {.type = TOYSTORE_GET,
                                       .key = slice_to_public(get->call.key),
                                       .deadline_ms = REPLICA_TIMEOUT_MS};
    if (!key_cache_count_hit(core, get->call.key))
        return;
    struct coord_get *renewal =
        quorum_new_for_request(core, &core->coord->gets, &get_kind, &request, renewed, 0);
    if (renewal)
        get_move(core, renewal, GET_ASK);
}

static void answer_listed(struct core *core, struct coord_get *get, const struct listing *listing)
{
    struct slice extra = listing->extra;
    if (extra.size > 0) /* the caller's callback may change the cache */
        extra = arena_copy(&get->call.tally.arena, extra);
    struct toystore_version version = {.op = op_to_public(listing->op),
                                       .kind = (enum toystore_kind)listing->kind,
                                       .attributes = listing->attributes,
                                       .extra = slice_to_public(extra)};
    struct toystore_result result = {.status = TOYSTORE_OK, .op = version.op};
    result.more = listing->kind != TOYSTORE_DIRECTORY && listing->kind != TOYSTORE_REFERENCE;
    result.versions = &version;
    result.version_count = 1;
    if (listing->kind == TOYSTORE_TOMBSTONE)
        result = (struct toystore_result){.status = TOYSTORE_NOT_FOUND, .op = version.op};
    note_answer(core, get);
    quorum_answer(core, &get->call, &result);
    look_around(core, get, true);
    get_move(core, get, GET_DONE);
}

/* What was certain when it was asked for may have changed in the same moment. */
static void answer_known(struct core *core, struct timer *timer)
{
    struct coord_get *get = container_of(timer, struct coord_get, call.timer);
    struct tally *tally = &get->call.tally;
    const struct key_cache_put *touch = touched(core, get);
    struct slice record = touch && touch->held ? touch->stood : slice_of(NULL, 0);
    struct listing listing;
    if (!certain(core, get)) {
        get_move(core, get, GET_ASK);
    } else if (touch
                   ? !touch->held &&
                         dir_cache_put_previous(core, touch->listing, get->call.key, &listing)
                   : !key_cache_get(core, get->call.key, &record) && listed(core, get, &listing)) {
        answer_listed(core, get, &listing);
    } else if ((record.size == 0 || record_decode(&tally->arena, record, &tally->base) == 0) &&
               (get->sought.sequence == 0 || has_sought(get))) {
        note_answer(core, get);
        get_answer(core, get, false);
    } else {
        get_move(core, get, GET_ASK);
    }
}

static void get_known(struct core *core, struct operation *operation)
{
    timer_set(core, &get_of(operation)->call.timer, core->now_us, answer_known);
}

/* ---- for who wants to hear of changes ---- */

static void watch_over(struct core *core, struct timer *timer)
{
    struct coord_get *get = container_of(timer, struct coord_get, call.timer);
    key_cache_unwatch(&get->watch);
    get->changes = true;
    get_move(core, get, GET_ASK);
}

static void get_watch(struct core *core, struct operation *operation)
{
    struct coord_get *get = get_of(operation);
    get->watch.timer = &get->call.timer;
    get->watch.fire = watch_over;
    key_cache_watch(core, get->call.key, &get->watch);
    timer_set(core, &get->call.timer, key_cache_valid_until(core, get->call.key), watch_over);
}

/* ---- the doors ---- */

void coord_get(struct core *core, const struct toystore_request *request, ask_done_fn *done,
               uint64_t handle)
{
    struct coord_get *get =
        quorum_new_for_request(core, &core->coord->gets, &get_kind, request, done, handle);
    if (!get)
        return;
    if (get->call.r == 0 && core->config.read_quorum_given)
        get->call.r = core->config.read_quorum;
    get->strict = request_strict(core, request);
    get->brief = request->type == TOYSTORE_STAT;
    get->wants_tombstone = request->attributes.flags & GET_TOMBSTONE;
    get->skips_prefetch = request->attributes.flags & GET_NO_PREFETCH;
    if (request->type == TOYSTORE_GET_AT) {
        get->at_us = max_u64(request->op.sequence, 1);
        get_move(core, get, GET_ASK);
        return;
    }
    get->watches = request->type == TOYSTORE_WATCH && key_cache_may_watch(core);
    if (request->type == TOYSTORE_WATCH)
        get_move(core, get, key_cache_valid_until(core, get->call.key) ? GET_WATCH : GET_ASK);
    else
        get_move(core, get, certain(core, get) ? GET_KNOWN : GET_ASK);
}

void coord_get_lease(struct core *core, struct slice key, unsigned deadline_ms, ask_done_fn *done,
                     uint64_t handle)
{
    struct toystore_request request = {.key = slice_to_public(key), .deadline_ms = deadline_ms};
    struct coord_get *get =
        quorum_new_for_request(core, &core->coord->gets, &get_kind, &request, done, handle);
    if (!get)
        return;
    get->strict = get->reports_lease = true;
    get_move(core, get, GET_ASK);
}

/* Returns a read quorum that overlaps every write quorum, or 0 if that of the layouts does. */
static unsigned overlapping_quorum(const struct core *core, struct slice key)
{
    struct electorate electorate;
    unsigned r = 0;
    bool overlaps = true;
    view_electorate_key(core, key, 0, 0, &electorate);
    for (unsigned l = 0; l < electorate.layout_count; l++) {
        unsigned n = electorate.layouts[l].n;
        overlaps = overlaps && electorate.layouts[l].r + electorate.layouts[l].q > n;
        r = (unsigned)max_size(r, electorate.layouts[l].maj);
    }
    return overlaps ? 0 : r;
}

void coord_get_find(struct core *core, struct slice key, const struct op_id *op,
                    unsigned deadline_ms, ask_done_fn *done, uint64_t handle)
{
    struct toystore_request request = {.key = slice_to_public(key), .deadline_ms = deadline_ms};
    request.r = overlapping_quorum(core, key);
    struct coord_get *get =
        quorum_new_for_request(core, &core->coord->gets, &get_kind, &request, done, handle);
    if (!get)
        return;
    get->strict = true;
    get->sought = *op;
    get_move(core, get, certain(core, get) ? GET_KNOWN : GET_ASK);
}

void coord_get_repair(struct core *core, struct slice key)
{
    struct coord_get *get =
        quorum_new(core, &core->coord->gets, &get_kind, key, REPLICA_TIMEOUT_MS);
    if (get)
        get_move(core, get, GET_ASK);
}

void coord_get_init(struct coord *coord)
{
    pool_init(&coord->gets, sizeof(struct coord_get), COORD_OPS_MAX);
}

void coord_get_free_all(struct coord *coord)
{
    quorum_free_all(&coord->gets);
}
