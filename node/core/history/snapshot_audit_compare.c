/* snapshot_audit_compare: how an audit compares a partition with its other replicas
 * (protocol/snapshot-sealing.md#audit).
 *
 * One AuditRoots request per peer carries the fence and the Merkle roots of all shared partitions.
 * Where too few roots are equal, the trees are compared. A key whose two records may differ up to
 * the fence is settled by a Paxos round, which leaves the chosen record on this node. */
#include "core/coord/coord.h"
#include "core/history/snapshot_audit_priv.h"
#include "core/members/members.h"
#include "core/replica/snapshot_audit_progress.h"
#include "core/replica/hint.h"
#include "core/replica/sync.h"
#include "core/replica/tree.h"
#include "core/view/view.h"
#include "rules/key.h"

#include <stdlib.h>

/* A key that differs. It may outlive a comparison that is cancelled. */
struct audit_key {
    uint64_t sync;
    uint32_t partition;
    struct slice theirs;
    struct blob *records; /* buffer that `theirs`, the peer's record, points into */
    bool agrees;
};

void audit_compare_init(struct audit *audit)
{
    pool_init(&audit->keys, sizeof(struct audit_key), (size_t)AUDIT_SYNCS_MAX * SYNC_OPEN_MAX);
}

void audit_compare_free(struct audit *audit)
{
    struct audit_key *key;
    POOL_EACH(key, &audit->keys)
    {
        blob_unref(&key->records);
    }
    pool_free(&audit->keys);
}

/* Returns the bit of `peer` in the partition's electorate; 0 if it is no replica, or if the view is
 * no longer that of the pass. */
static uint32_t peer_bit(struct core *core, uint32_t number, node_id peer)
{
    struct electorate electorate;
    struct view view = view_of(core, number);
    view_electorate(core, number, 0, 0, &electorate);
    int index = electorate_index(&electorate, peer);
    bool same = view_at_least(&core->history->audit->partitions[number].view, &view);
    return same && index >= 0 ? 1U << index : 0;
}

/* ---- failures ---- */

static void note_failure(struct core *core, node_id peer, enum toystore_status status)
{
    core->history->audit->failure = obstacle_of_status(core, peer, status);
    core->history->audit->failed_us = core->now_us;
}

/* A failure that goes on is seen again within one timeout. */
struct obstacle audit_own_obstacle(const struct core *core)
{
    const struct audit *audit = core->history->audit;
    struct obstacle found = {audit->syncs > 0 ? CAUSE_COMPARING : CAUSE_UNKNOWN, core->id};
    if (trees_unknown_count(core) > 0)
        found.cause = CAUSE_RECOVERING;
    if (core->now_us < audit->failed_us + 2 * AUDIT_TIMEOUT_MS * 1000ULL)
        obstacle_prefer(&found, audit->failure);
    return found;
}

/* ---- roots ---- */

static bool is_uncompared(const struct audit_partition *partition)
{
    return partition->operation.state == AUDIT_PROBED ||
           partition->operation.state == AUDIT_COMPARING;
}

static void probe_on_reply(struct core *core, uint64_t pass, uint64_t peer,
                           const struct rpc_answer *answer)
{
    struct audit *audit = core->history->audit;
    struct audit_reply reply = {.status = TOYSTORE_UNKNOWN};
    if (pass != audit->pass)
        return;
    audit->probes--;
    audit_wake(core);
    if (!audit_reply_take(core, answer, peer, &reply)) {
        note_failure(core, peer, audit_reply_status(answer, &reply));
        return;
    }
    for (uint32_t i = 0; i < view_ring_size(core); i++) {
        struct audit_partition *partition = &audit->partitions[i];
        uint8_t says = reply.done.data[i];
        if (!is_uncompared(partition) || says == AUDIT_PEER_UNFIT)
            continue;
        uint32_t bit = peer_bit(core, i, peer);
        partition->fenced |= bit;
        partition->behind |= says == AUDIT_PEER_BEHIND ? bit : 0;
        partition->copying |= says == AUDIT_PEER_COPYING ? bit : 0;
        partition->compared |= says == AUDIT_PEER_EQUAL ? bit : 0;
    }
}

struct probe {
    uint32_t count;
    struct buf items;
};

static void probe_add(struct core *core, struct map *probes, node_id peer, uint32_t number)
{
    struct slice name = slice_of(&peer, sizeof peer);
    struct probe *probe = map_get(probes, name);
    struct view view = view_of(core, number);
    if (probe == NULL) {
        probe = base_alloc(sizeof *probe);
        map_put(probes, name, probe);
    }
    probe->count++;
    roots_item_encode(&probe->items, &(struct roots_item){.partition = number,
                                                          .epoch = view.epoch,
                                                          .collected = view.collected,
                                                          .root = tree_root(core, number)});
}

void audit_probe(struct core *core)
{
    struct audit *audit = core->history->audit;
    struct map probes = {0};
    for (uint32_t i = 0; i < view_ring_size(core); i++) {
        struct electorate electorate;
        if (!is_uncompared(&audit->partitions[i]))
            continue;
        view_electorate(core, i, 0, 0, &electorate);
        for (unsigned at = 0; at < electorate.member_count; at++)
            if ((audit->partitions[i].fenced >> at & 1) == 0 &&
                electorate.members[at] != core->id && rpc_reachable(core, electorate.members[at]))
                probe_add(core, &probes, electorate.members[at], i);
    }
    audit->probes = probes.count;
    MAP_EACH(entry, &probes)
    {
        struct probe *probe = entry->value;
        node_id peer;
        memcpy(&peer, entry->key, sizeof peer);
        rpc_call(
            core, peer, METHOD_AUDIT_ROOTS,
            RPC_PARAMS(audit_roots_request, {.view = view_of(core, 0),
                                             .items = {probe->count, buf_slice(&probe->items)}}),
            AUDIT_TIMEOUT_MS, probe_on_reply, audit->pass, peer);
        buf_free(&probe->items);
        free(probe);
    }
    map_free(&probes);
}

static enum audit_peer standing_of(struct core *core, const struct roots_item *item)
{
    uint32_t number = item->partition;
    struct hash128 root = tree_root(core, number);
    if (!view_owner(core, number, core->id) || view_mute(core, number) ||
        !tree_is_known(core, number))
        return AUDIT_PEER_UNFIT;
    if (view_of(core, number).epoch == item->epoch && memcmp(&root, &item->root, sizeof root) == 0)
        return AUDIT_PEER_EQUAL;
    if (audited_is_copying(core, number) && protocol_allows(core, PROTOCOL_COPYING_REPLICAS))
        return AUDIT_PEER_COPYING;
    return view_holds(core, number) && !replica_hinted(core) ? AUDIT_PEER_DIFFERS
                                                             : AUDIT_PEER_BEHIND;
}

static void roots_on_committed(struct core *core, const struct core_event *event,
                               struct resume resume)
{
    struct history_call *call = history_call_find(core, resume.handle);
    RPC_REPLY(core, &call->origin, audit_reply,
              {.status = event->status == 0 ? TOYSTORE_OK : TOYSTORE_IO,
               .view = view_of(core, 0),
               .done = slice_public(call->request.value)});
    history_call_free(core, call);
}

void audit_handle_roots(struct core *core, const struct rpc_request *request)
{
    struct audit_roots_request in;
    struct roots_item item;
    if (!audit_roots_request_decode(request->params, &in)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed AuditRoots");
        return;
    }
    if (!audit_admit(core, request, &in.view))
        return;
    struct history_call *call = history_call_accept(core, request);
    if (call == NULL)
        return;
    uint32_t count = view_ring_size(core);
    uint8_t *says = arena_alloc(&call->arena, count);
    memset(says, AUDIT_PEER_UNFIT, count);
    struct cursor items = cursor_of(in.items.items);
    for (uint32_t i = 0; i < in.items.count && roots_item_read(&items, &item); i++)
        if (item.partition < count)
            says[item.partition] = (uint8_t)standing_of(core, &item);
    call->request.value = slice_to_public(slice_of(says, count));
    struct batch batch = {.need = BATCH_ESSENTIAL}; /* the fence must outlive a restart */
    snapshot_clock_save(core, &batch);
    disk_commit(core, &batch, false, resume_to(roots_on_committed, call->handle, 0));
}

/* ---- keys ---- */

static void key_on_settled(struct core *core, uint64_t handle, uint64_t index,
                           enum toystore_status status)
{
    struct audit *audit = core->history->audit;
    struct audit_key *key = pool_get(&audit->keys, handle);
    uint64_t sync = key->sync;
    (void)index;
    if (status != TOYSTORE_OK && audit->partitions[key->partition].sync == sync)
        audit->partitions[key->partition].failed = true;
    blob_unref(&key->records);
    pool_delete(&audit->keys, handle);
    sync_next(core, sync);
}

static void key_work(struct core *core, struct replica_work *work)
{
    struct audit *audit = core->history->audit;
    struct audit_key *key = pool_get(&audit->keys, work->handle);
    struct record theirs;
    if (work->damaged || sync_unknown(key->theirs) ||
        record_decode(&work->arena, key->theirs, &theirs) != 0)
        return;
    bool chosen = work->entry.settled ||
                  work->record.reg.since_us < audited_progress(core, key->partition).audited_us;
    key->agrees = late_put_agrees(&work->record, chosen, &theirs, audit->target_us);
}

static void key_done(struct core *core, struct replica_work *work)
{
    const struct audit_key *key = pool_get(&core->history->audit->keys, work->handle);
    if (key->agrees)
        key_on_settled(core, work->handle, 0, TOYSTORE_OK);
    else
        coord_settle(core, work->key, key_on_settled, work->handle, 0);
}

static void sync_on_differs(struct core *core, uint64_t sync, uint64_t number, struct slice name,
                            struct slice theirs, bool theirs_settled)
{
    struct audit *audit = core->history->audit;
    pool_handle handle;
    (void)theirs_settled;
    if (key_is_immutable(name) || !snapshot_covers_key(name) || audit->partitions[number].failed) {
        sync_next(core, sync);
        return;
    }
    struct audit_key *key = pool_new(&audit->keys, &handle);
    if (key == NULL) { /* keys of cancelled comparisons are still open */
        audit->partitions[number].failed = true;
        sync_next(core, sync);
        return;
    }
    *key = (struct audit_key){.sync = sync,
                              .partition = (uint32_t)number,
                              .theirs = theirs,
                              .records = blob_ref(sync_records(core, sync))};
    replica_run(core, name, key_work, key_done, handle, 0);
}

static void sync_on_done(struct core *core, uint64_t number, node_id peer,
                         enum toystore_status status)
{
    struct audit *audit = core->history->audit;
    struct audit_partition *partition = &audit->partitions[number];
    if (status != TOYSTORE_OK)
        note_failure(core, peer, status);
    else if (!partition->failed)
        partition->compared |= peer_bit(core, (uint32_t)number, peer);
    operation_move(core, &partition->operation, partition->failed ? AUDIT_IDLE : AUDIT_PROBED);
    audit->syncs--;
    audit_wake(core);
}

void audit_compare_cancel(struct core *core, uint32_t number)
{
    struct audit *audit = core->history->audit;
    sync_cancel(core, audit->partitions[number].sync);
    audit->partitions[number].sync = 0;
    audit->syncs--;
}

/* A full replica may be unable to store the keys that its audit settles. */
bool audit_needs_copying(const struct core *core, const struct audit_partition *partition,
                         const struct electorate *electorate)
{
    uint32_t others = partition->fenced & ~partition->copying;
    for (unsigned i = 0; partition->copying != 0 && i < electorate->member_count; i++)
        if (members_condition(core, electorate->members[i])->disk_full)
            others &= ~(1U << i);
    return electorate_has(electorate, partition->fenced, QUORUM_MAJORITY) &&
           !electorate_has(electorate, others, QUORUM_MAJORITY);
}

bool audit_compare(struct core *core, uint32_t number, const struct electorate *electorate)
{
    struct audit *audit = core->history->audit;
    struct audit_partition *partition = &audit->partitions[number];
    uint32_t left =
        partition->fenced & electorate->layouts[0].mask & ~partition->compared & ~partition->tried;
    uint32_t self = peer_bit(core, number, core->id);
    bool needs_copying = audit_needs_copying(core, partition, electorate);
    if (!needs_copying && (partition->copying & self) != 0)
        return false;
    if (!needs_copying || (left & ~partition->copying) != 0)
        left &= ~partition->copying;
    if ((left & ~partition->behind) != 0)
        left &= ~partition->behind;
    if (left == 0)
        return false;
    /* The peer that has missed the fewest writes has the fewest differences. */
    unsigned best = (unsigned)__builtin_ctz(left);
    assert(best < electorate->member_count);
    for (unsigned i = best + 1; i < electorate->member_count; i++)
        if ((left & 1U << i) != 0 && hints_count(core, electorate->members[i]) <
                                         hints_count(core, electorate->members[best]))
            best = i;
    partition->tried |= 1U << best;
    partition->is_long = (partition->copying & (self | 1U << best)) != 0;
    partition->sync = sync_start(core, number, electorate->members[best], TREE_COMPARE,
                                 partition->is_long ? PACE_DEGRADED : PACE_FOREGROUND,
                                 sync_on_differs, sync_on_done, number);
    audit->syncs += partition->sync != 0;
    return partition->sync != 0;
}
