/* hinted_handoff_batch: hinted handoff in batches (protocol/sloppy-quorum.md#hints). A parcel is a
 * batch of hints for one replica. The current records of their keys are read together and sent,
 * several per message, and each acknowledged hint is removed. A replica sends its whole record, and
 * a fallback node only the sloppy puts. A hint is removed unsent if anti-entropy has already found
 * the partition equal. */
#include "core/coord/coord.h"
#include "core/coord/lead.h"
#include "core/repair/entropy.h"
#include "core/replica/hint.h"
#include "core/replica/hint_priv.h"
#include "core/replica/replica_priv.h"
#include "core/view/view.h"
#include "rules/key.h"

enum { NO_MESSAGE = UINT16_MAX };

/* ---- finishing hints and parcels ---- */

static void parcel_unref(struct core *core, struct hint_parcel *parcel)
{
    struct hint_lane *lane = parcel->lane;
    if (--parcel->open > 0)
        return;
    pace_end(core, &parcel->step);
    list_remove(&parcel->link);
    pool_delete(&core->hints->parcels, parcel->handle);
    lane->open--;
    hint_pump(core, lane);
}

static void send_end(struct core *core, struct hint_parcel *parcel, struct hint_send *send)
{
    blob_unref(&send->key);
    blob_unref(&send->record);
    parcel_unref(core, parcel);
}

static void hint_parcel_free(struct hint_parcel *parcel)
{
    for (unsigned i = 0; i < parcel->count; i++) {
        blob_unref(&parcel->sends[i].key);
        blob_unref(&parcel->sends[i].record);
    }
}

static void remove_hint(struct core *core, struct hint_parcel *parcel, struct hint_send *send,
                        struct batch *batch)
{
    hint_remove(core, parcel->lane->owner, blob_slice(send->key), batch);
    parcel->lane->found--; /* after the pass, this counts the remaining hints */
}

static void remove_hint_now(struct core *core, struct hint_parcel *parcel, struct hint_send *send)
{
    struct batch batch = {0};
    remove_hint(core, parcel, send, &batch);
    disk_commit(core, &batch, false, (struct resume){0});
}

/* ---- results from the replica ---- */

/* Drops a fallback node's copy if it is unchanged and no other hint needs it. A hint delivers only
 * the head of a chunk, so a body stays until all replicas have theirs (partition_deletion.c). */
static void drop_work(struct core *core, struct replica_work *work)
{
    struct hint_parcel *parcel = pool_get(&core->hints->parcels, work->handle);
    work->drop = !work->damaged && work->entry.record.size > 0 && !work->has_body &&
                 !work->body_unreachable && !hint_kept(core, work->key) &&
                 slice_equal(work->entry.record, blob_slice(parcel->sends[work->index].record)) &&
                 !replica_from_owner(core, work->key, core->id);
}

static void drop_on_done(struct core *core, struct replica_work *work)
{
    struct hint_parcel *parcel = pool_get(&core->hints->parcels, work->handle);
    send_end(core, parcel, &parcel->sends[work->index]);
}

static void acknowledged(struct core *core, struct hint_parcel *parcel, struct hint_send *send,
                         struct batch *batch)
{
    if (!send->again)
        remove_hint(core, parcel, send, batch);
    if (!send->again && send->fallback)
        replica_run_raw(core, blob_slice(send->key), drop_work, drop_on_done, parcel->handle,
                        (uint64_t)(send - parcel->sends));
    else
        send_end(core, parcel, send);
}

static void refusal_on_settled(struct core *core, uint64_t handle, uint64_t index,
                               enum toystore_status status)
{
    (void)status; /* the hint stays in either case, and is sent again */
    struct hint_parcel *parcel = pool_get(&core->hints->parcels, handle);
    if (parcel != NULL)
        send_end(core, parcel, &parcel->sends[index]);
}

static void log_malformed(struct core *core, const struct hint_parcel *parcel,
                          const struct hint_send *send)
{
    core_log(core, LOG_WARNING, "%.*s: member %016llx rejected the hint as malformed",
             (int)min_size(blob_slice(send->key).size, 200),
             (const char *)blob_slice(send->key).data, (unsigned long long)parcel->lane->owner->id);
}

static void handle_result(struct core *core, struct hint_parcel *parcel, struct hint_send *send,
                          enum toystore_status status, struct batch *batch)
{
    switch (status) {
    case TOYSTORE_OK:
        acknowledged(core, parcel, send, batch);
        return;
    case TOYSTORE_REFUSED:
        coord_settle(core, blob_slice(send->key), refusal_on_settled, parcel->handle,
                     (uint64_t)(send - parcel->sends));
        return;
    case TOYSTORE_UNKNOWN: /* its copy is corrupt: it first repairs the key from other replicas */
        break;
    case TOYSTORE_INVALID:
        log_malformed(core, parcel, send);
        break;
    default: /* timeout, stale, busy, recovering or full: retry later */
        parcel->lane->stop = true;
        break;
    }
    send_end(core, parcel, send);
}

/* ---- messages ---- */

static void message_send(struct core *core, struct hint_parcel *parcel, unsigned first,
                         unsigned max_count);

/* Returns the index of the message's next hint at or after `i`, or parcel->count if there is
 * none. */
static unsigned next_in_message(const struct hint_parcel *parcel, unsigned i, uint64_t message)
{
    while (i < parcel->count &&
           (parcel->sends[i].key == NULL || parcel->sends[i].message != message))
        i++;
    return i;
}

/* Resends each hint of a message separately, because a receiver that cannot decode one record
 * rejects them all. Returns false if the message had only one. */
static bool resend_separately(struct core *core, struct hint_parcel *parcel, unsigned first)
{
    if (next_in_message(parcel, first + 1, first) == parcel->count)
        return false;
    for (unsigned i = first; i < parcel->count; i = next_in_message(parcel, i + 1, first))
        message_send(core, parcel, i, 1);
    return true;
}

static void view_on_adopted(struct core *core, uint64_t handle)
{
    (void)core;
    (void)handle;
}

/* Decodes the reply and returns the status of the whole message. With OK, each record has its own
 * result. */
static enum toystore_status decode_reply(struct core *core, const struct hint_parcel *parcel,
                                         unsigned first, const struct rpc_answer *answer,
                                         struct transfer_reply *ret)
{
    *ret = (struct transfer_reply){0};
    if (answer->status != TOYSTORE_OK)
        return answer->status;
    if (!transfer_reply_decode(answer->result, ret))
        return TOYSTORE_INVALID;
    if (ret->status == TOYSTORE_STALE)
        view_adopt(core, parcel->sends[first].partition, &ret->view, parcel->lane->owner->id,
                   REPLICA_TIMEOUT_MS, view_on_adopted, 0);
    return ret->status;
}

static void message_on_reply(struct core *core, uint64_t handle, uint64_t first,
                             const struct rpc_answer *answer)
{
    struct hint_parcel *parcel = pool_get(&core->hints->parcels, handle);
    struct transfer_reply reply;
    struct batch batch = {0};
    enum toystore_status status = decode_reply(core, parcel, (unsigned)first, answer, &reply);
    struct cursor results = cursor_of(reply.results.items);
    parcel->open++; /* keeps the parcel alive during the loop */
    if (status != TOYSTORE_INVALID || !resend_separately(core, parcel, (unsigned)first)) {
        for (unsigned i = (unsigned)first; i < parcel->count;
             i = next_in_message(parcel, i + 1, first)) {
            uint32_t result = status;
            if (status == TOYSTORE_OK && !wire_get_U32(&results, &result))
                result = TOYSTORE_INVALID;
            handle_result(core, parcel, &parcel->sends[i], result, &batch);
        }
    }
    if (batch.count > 0)
        disk_commit(core, &batch, false, (struct resume){0});
    parcel_unref(core, parcel);
}

/* Sends, in one message, up to `max_count` hints from `first` on that share its partition and
 * role. */
static void message_send(struct core *core, struct hint_parcel *parcel, unsigned first,
                         unsigned max_count)
{
    const struct hint_send *head = &parcel->sends[first];
    struct buf items = {0};
    uint32_t count = 0;
    for (unsigned i = first; i < parcel->count && count < max_count; i++) {
        struct hint_send *send = &parcel->sends[i];
        if (send->record == NULL || (i != first && send->message != NO_MESSAGE))
            continue;
        if (send->partition != head->partition || send->fallback != head->fallback)
            break;
        transfer_item_encode(&items,
                             &(struct transfer_item){blob_slice(send->key),
                                                     blob_slice(send->record), send->settled});
        send->message = (uint16_t)first;
        count++;
    }
    struct blob *params =
        RPC_PARAMS(transfer_request, {.view = view_of(core, head->partition),
                                      .partition = head->partition,
                                      .reason = TRANSFER_HINT,
                                      .durable = head->fallback, /* our copy is dropped next */
                                      .records = {count, buf_slice(&items)}});
    buf_free(&items);
    rpc_call(core, parcel->lane->owner->id, METHOD_TRANSFER, params, SYNC_TIMEOUT_MS,
             message_on_reply, parcel->handle, first);
}

/* ---- reading ---- */

static void send_all(struct core *core, struct hint_parcel *parcel)
{
    for (unsigned i = 0; i < parcel->count; i++)
        if (parcel->sends[i].record != NULL && parcel->sends[i].message == NO_MESSAGE)
            message_send(core, parcel, i, HINT_PARCEL_MAX);
}

/* Replaces the hint for a node that is no longer a replica with hints for the current replicas
 * (protocol/sloppy-quorum.md#hints). */
static void redirect_hint(struct core *core, struct hint_parcel *parcel, struct hint_send *send,
                          const struct electorate *owners)
{
    struct batch batch = {0};
    for (unsigned i = 0; i < owners->member_count; i++)
        hint_add(core, &batch, owners->members[i], blob_slice(send->key));
    remove_hint(core, parcel, send, &batch);
    disk_commit(core, &batch, false, (struct resume){0});
}

/* Returns the whole record if `whole` is set, and otherwise only its sloppy puts. Returns NULL if
 * there is nothing to send. */
static struct blob *payload_of(struct replica_work *work, bool whole)
{
    struct record record;
    struct buf sloppy = {0};
    if (whole)
        return work->entry.record.size > 0 ? blob_copy(work->entry.record) : NULL;
    if (record_decode(&work->arena, work->entry.record, &record) != 0)
        return NULL;
    record.has_register = false;
    record_encode(&sloppy, &record);
    return sloppy.size > 0 ? buf_take(&sloppy) : NULL;
}

/* Whether the register is known to be chosen. The receiver then accepts it even below its promise,
 * which it may have given to a leader that came after the put
 * (protocol/replica-operations.md#chosen-and-settled-registers). */
static bool known_chosen(struct core *core, struct replica_work *work)
{
    struct record record;
    if (work->entry.settled)
        return true;
    return record_decode(&work->arena, work->entry.record, &record) == 0 && record.has_register &&
           lead_knows_chosen(core, view_partition_of(core, work->key), work->key,
                             &record.reg.ballot);
}

/* Defers a hint whose record is large to the pass for large values, which reads it again. Returns
 * true if the hint was deferred. */
static bool defer_if_large(struct hint_lane *lane, const struct replica_work *work)
{
    if (lane->size == HINT_LARGE || work->entry.record.size <= HINT_SMALL_SIZE)
        return false;
    hint_set_add(&lane->owner->large, hint_hash(work->key));
    lane->owner->lanes[HINT_LARGE].added = true;
    return true;
}

/* Attaches the record to the hint and returns true if it is to be sent. Otherwise the hint has been
 * removed, redirected or left for later. */
static bool prepare_send(struct core *core, struct hint_parcel *parcel, struct hint_send *send,
                         struct replica_work *work)
{
    struct hint_lane *lane = parcel->lane;
    struct electorate electorate;
    uint32_t layout = view_layout_of_key(work->key);
    if (layout != 0 && layout <= view_of(core, send->partition).newest) {
        remove_hint_now(core, parcel, send); /* that layout's key is no longer needed */
        return false;
    }
    view_electorate_key(core, work->key, 0, 0, &electorate);
    bool own = electorate_index(&electorate, core->id) >= 0;
    bool target_is_replica = electorate_index(&electorate, lane->owner->id) >= 0;
    if (work->status != 0 || work->damaged) {
        if (work->damaged && !own) /* a non-replica never repairs it */
            remove_hint_now(core, parcel, send);
        return false;
    }
    if (own && target_is_replica && defer_if_large(lane, work))
        return false;
    struct blob *record = payload_of(work, own || key_is_immutable(work->key));
    if (record == NULL || (own && !target_is_replica)) {
        if (!send->again)
            remove_hint_now(core, parcel, send);
    } else if (!target_is_replica) {
        redirect_hint(core, parcel, send, &electorate);
    } else if (!rpc_reachable(core, lane->owner->id)) {
        lane->stop = !lane->sweep;
    } else {
        send->fallback = !own;
        send->settled = own && known_chosen(core, work);
        send->record = record;
        return true;
    }
    blob_unref(&record);
    return false;
}

static void read_on_done(struct core *core, struct replica_work *work)
{
    struct hint_parcel *parcel = pool_get(&core->hints->parcels, work->handle);
    struct hint_send *send = &parcel->sends[work->index];
    bool is_sent = prepare_send(core, parcel, send, work);
    if (--parcel->reading == 0)
        send_all(core, parcel);
    if (!is_sent)
        send_end(core, parcel, send);
}

/* ---- starting a parcel ---- */

/* Whether anti-entropy has found that the replica already has this node's data for the
 * partition. */
static bool known_equal(struct core *core, const struct hint_lane *lane,
                        const struct hint_send *send)
{
    return view_layout_of_key(blob_slice(send->key)) == 0 &&
           entropy_equal(core, send->partition, lane->owner->id);
}

static void parcel_fill(struct core *core, struct hint_parcel *parcel)
{
    struct hint_lane *lane = parcel->lane;
    unsigned max_count = lane->size == HINT_LARGE ? HINT_LARGE_PARCEL : HINT_PARCEL_MAX;
    struct batch batch = {0};
    while (lane->queue_first < lane->queue_count && parcel->count < max_count) {
        struct hint_key *next = &lane->queue[lane->queue_first++];
        struct hint_send *send = &parcel->sends[parcel->count];
        *send = (struct hint_send){next->name, next->partition, .message = NO_MESSAGE};
        next->name = NULL;
        if (known_equal(core, lane, send)) {
            remove_hint(core, parcel, send, &batch);
            blob_unref(&send->key);
        } else {
            parcel->count++;
        }
    }
    if (batch.count > 0)
        disk_commit(core, &batch, false, (struct resume){0});
}

static void parcel_on_turn(struct core *core, struct pace_step *step)
{
    struct hint_parcel *parcel = container_of(step, struct hint_parcel, step);
    for (unsigned i = 0; i < parcel->count; i++)
        replica_run_raw(core, blob_slice(parcel->sends[i].key), replica_no_change, read_on_done,
                        parcel->handle, i);
}

bool hint_parcel_start(struct core *core, struct hint_lane *lane)
{
    pool_handle handle;
    struct hint_parcel *parcel = pool_new(&core->hints->parcels, &handle);
    if (parcel == NULL)
        return false;
    parcel->handle = handle;
    parcel->lane = lane;
    parcel_fill(core, parcel);
    if (parcel->count == 0) {
        pool_delete(&core->hints->parcels, handle);
        return true;
    }
    list_push_back(&lane->parcels, &parcel->link);
    lane->open++;
    parcel->open = parcel->reading = parcel->count;
    pace_request(core, &parcel->step, PACE_NETWORK, PACE_DEGRADED, parcel_on_turn);
    return true;
}

void hints_end(struct hints *hints)
{
    for (size_t i = 0; i < hints->parcels.capacity; i++)
        if (hints->parcels.objects[i] != NULL)
            hint_parcel_free(hints->parcels.objects[i]);
    pool_free(&hints->parcels);
}
