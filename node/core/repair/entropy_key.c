/* One key that differs between this owner and another: what they have is stored here, then what
 * they lack is sent to them, both by store() (protocol/replica-operations.md#store). What a promise
 * refuses is looked at once more later, since a put may be on its way to one of the two.
 * Enters from sync; leaves to the key's queue, rpc (TRANSFER), entropy_recheck.c, and sync_next. */
#include "core/coord/lead.h"
#include "core/repair/entropy_priv.h"
#include "core/replica/snapshot_only_data.h"
#include "core/replica/replica_priv.h"
#include "core/replica/sync.h"
#include "core/rpc/send_record_to_member.h"
#include "core/view/holders.h"
#include "core/view/view.h"
#include "rules/chunk.h"
#include "rules/key.h"
#include "rules/version.h"

struct entropy_key {
    pool_handle handle;
    uint64_t sync;
    node_id peer;
    uint32_t partition;
    struct slice name, theirs; /* they live until sync_next */
    bool theirs_settled;
    enum toystore_status status; /* of storing here */
    struct blob *ours;           /* to be sent; NULL: they have all that we have */
    bool ours_settled;
};

const size_t entropy_key_size = sizeof(struct entropy_key);

void entropy_key_clear(struct entropy_key *key)
{
    if (key != NULL)
        blob_unref(&key->ours);
}

static void key_end(struct core *core, struct entropy_key *key)
{
    struct entropy *entropy = core->entropy;
    uint64_t sync = key->sync;
    entropy_key_clear(key);
    pool_delete(&entropy->keys, key->handle);
    sync_next(core, sync);
}

/* ---- here ---- */

/* Returns true if one replica lacks a new chunk that its writer is probably still sending.
 * Repairing it would send it twice over a slow link, so a later comparison does that, if it is
 * still needed. A comparison that was asked for repairs everything, and so does the first after a
 * start. */
static bool is_in_transit(const struct core *core, struct replica_work *work,
                          const struct entropy_key *key)
{
    struct slice ours = work->entry.record;
    const struct entropy_partition *partition = &core->entropy->partitions[key->partition];
    if (!replica_receives_chunks(core) || partition->asked != 0 || !partition->caught_up ||
        work->damaged || (ours.size > 0) == (key->theirs.size > 0))
        return false;
    const struct record *head = chunk_decode(&work->arena, ours.size > 0 ? ours : key->theirs);
    if (head == NULL || head->chunk.body_size == 0)
        return false;
    uint64_t made_us = head->reg.version.time_us, now_us = core_cluster_us(core);
    return max_u64(made_us, now_us) - min_u64(made_us, now_us) < ENTROPY_TRANSIT_MS * 1000ull;
}

static void take_immutable(struct core *core, struct replica_work *work, struct entropy_key *key)
{
    if (is_in_transit(core, work, key))
        return;
    if (key->theirs.size > 0 && !replica_gone_immutable(core, key->partition, work, work->incoming))
        key->status = retained_immutable(core, work);
    if (!work->damaged && work->entry.record.size > 0 &&
        !slice_equal(work->entry.record, work->incoming))
        key->ours = blob_copy(work->entry.record);
}

static void take_record(struct core *core, struct replica_work *work, struct entropy_key *key)
{
    struct record theirs = {0};
    if (work->damaged)
        return; /* the key recovers by a move */
    if (key->theirs.size > 0 &&
        record_take(&work->arena, key->theirs, view_collected(core, work->key), &theirs) != 0)
        return;
    if (replica_gone(core, key->partition, work, &theirs))
        return;
    bool doubt =
        !key->theirs_settled && (holder_unheld(core, key->name, key->peer, &theirs, &work->record) ||
                                 replica_is_late(core, key->peer, work, &theirs));
    key->status = replica_store(work, &view_partition(core, key->partition)->promised, &theirs,
                                key->theirs_settled, !doubt);
    if (doubt)
        key->status = TOYSTORE_REFUSED;
    if (work->entry.settled)
        record_prune(&work->arena, &work->record);
    struct buf ours = {0};
    record_encode(&ours, &work->record);
    if (ours.size == 0 || slice_equal(buf_slice(&ours), key->theirs)) {
        buf_free(&ours);
        return;
    }
    key->ours = buf_take(&ours);
    const struct reg *reg = &work->record.reg;
    key->ours_settled =
        work->entry.settled || (work->record.has_register &&
                                lead_knows_chosen(core, key->partition, work->key, &reg->ballot));
}

static void key_work(struct core *core, struct replica_work *work)
{
    struct entropy_key *key = pool_get(&core->entropy->keys, work->handle);
    if (view_partition(core, key->partition)->mute || !view_holds(core, key->partition))
        return;
    if (key_is_immutable(work->key))
        take_immutable(core, work, key);
    else if (replica_from_owner(core, work->key, key->peer)) /* its reply may be of an old layout */
        take_record(core, work, key);
    if (work->write)
        received_note(core);
}

/* ---- there ---- */

static void sent(struct core *core, uint64_t handle, uint64_t index,
                 const struct rpc_answer *answer)
{
    (void)index;
    struct entropy_key *key = pool_get(&core->entropy->keys, handle);
    if (transfer_status(answer) == TOYSTORE_REFUSED)
        entropy_recheck(core, key->name, key->peer);
    key_end(core, key);
}

static void key_done(struct core *core, struct replica_work *work)
{
    struct entropy_key *key = pool_get(&core->entropy->keys, work->handle);
    if (work->status == 0 && key->status == TOYSTORE_REFUSED)
        entropy_recheck(core, key->name, key->peer);
    if (work->status != 0 || key->ours == NULL) {
        key_end(core, key);
        return;
    }
    struct blob *params =
        transfer_pack((struct transfer_request){.view = view_of(core, key->partition),
                                                .partition = key->partition,
                                                .reason = TRANSFER_REPAIR},
                      &(struct transfer_item){key->name, blob_slice(key->ours), key->ours_settled});
    rpc_call(core, key->peer, METHOD_TRANSFER, params, SYNC_TIMEOUT_MS, sent, key->handle, 0);
}

void entropy_differs(struct core *core, uint64_t sync_handle, uint64_t handle, struct slice name,
                     struct slice theirs, bool theirs_settled)
{
    struct entropy_sync *sync = pool_get(&core->entropy->syncs, handle);
    pool_handle own;
    struct entropy_key *key = pool_new(&core->entropy->keys, &own);
    sync->differed = true;
    if (key != NULL && sync_unknown(theirs)) { /* it recovers that by a move */
        pool_delete(&core->entropy->keys, own);
        key = NULL;
    }
    if (key == NULL) {
        sync_next(core, sync_handle);
        return;
    }
    *key = (struct entropy_key){.handle = own,
                                .sync = sync_handle,
                                .peer = sync->peer,
                                .partition = sync->partition,
                                .name = name,
                                .theirs = theirs,
                                .theirs_settled = theirs_settled};
    if (key_is_immutable(name))
        replica_run_immutable(core, name,
                              &(struct replica_incoming){.record = theirs, .background = true},
                              key_work, key_done, own, 0);
    else
        replica_change(core, name, &(struct op_id){.sequence = 0}, key_work, key_done, own, 0);
}
