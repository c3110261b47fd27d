/* hint_parcel: hints that are read together and sent with their keys' current records, several in a
 * message. What the owner acknowledges is taken out (PROTOCOL 6). An owner sends its record, a
 * fallback the sloppy puts alone. What hash trees have already found equal is taken out unsent.
 * Enters from hint_deliver.c; leaves to the key's queue (the record), rpc (TRANSFER), coord_settle
 * (what was refused), and back by hint_pump. */
#include "core/coord/coord.h"
#include "core/coord/lead.h"
#include "core/repair/entropy.h"
#include "core/replica/hint.h"
#include "core/replica/hint_priv.h"
#include "core/replica/replica_priv.h"
#include "core/view/view.h"
#include "rules/key.h"

enum {
    NO_MESSAGE = UINT16_MAX,
    PIECE_SIZE = 64 << 10 /* what the time of a parcel is measured by, beyond the first */
};

/* ---- the end of a hint, and of a parcel ---- */

static void parcel_unref(struct core *core, struct hint_parcel *parcel)
{
    struct hint_lane *lane = parcel->lane;
    if (--parcel->open > 0)
        return;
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

static void clear(struct core *core, struct hint_parcel *parcel, struct hint_send *send,
                  struct batch *batch)
{
    hint_remove(core, parcel->lane->owner, blob_slice(send->key), batch);
    parcel->lane->found--; /* at the end of the pass: what stays */
}

static void clear_now(struct core *core, struct hint_parcel *parcel, struct hint_send *send)
{
    struct batch batch = {0};
    clear(core, parcel, send, &batch);
    disk_commit(core, &batch, false, (struct resume){0});
}

/* ---- what the owner made of it ---- */

/* A fallback keeps its copy only as long as somebody misses it. */
static void drop_work(struct core *core, struct replica_work *work)
{
    struct hint_parcel *parcel = pool_get(&core->hints->parcels, work->handle);
    work->drop = !work->damaged && work->entry.record.size > 0 && !hint_kept(core, work->key) &&
                 slice_equal(work->entry.record, blob_slice(parcel->sends[work->index].record)) &&
                 !replica_from_owner(core, work->key, core->id);
}

static void drop_done(struct core *core, struct replica_work *work)
{
    struct hint_parcel *parcel = pool_get(&core->hints->parcels, work->handle);
    send_end(core, parcel, &parcel->sends[work->index]);
}

static void acknowledged(struct core *core, struct hint_parcel *parcel, struct hint_send *send,
                         struct batch *batch)
{
    if (!send->again)
        clear(core, parcel, send, batch);
    if (!send->again && send->fallback)
        replica_run_raw(core, blob_slice(send->key), drop_work, drop_done, parcel->handle,
                        (uint64_t)(send - parcel->sends));
    else
        send_end(core, parcel, send);
}

static void refused_settled(struct core *core, uint64_t handle, uint64_t index,
                            enum toystore_status status)
{
    (void)status; /* whether it was settled or not: the hint stays, and is sent again */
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

static void judge(struct core *core, struct hint_parcel *parcel, struct hint_send *send,
                  enum toystore_status status, struct batch *batch)
{
    switch (status) {
    case TOYSTORE_OK:
        acknowledged(core, parcel, send, batch);
        return;
    case TOYSTORE_REFUSED:
        coord_settle(core, blob_slice(send->key), refused_settled, parcel->handle,
                     (uint64_t)(send - parcel->sends));
        return;
    case TOYSTORE_UNKNOWN: /* its copy is damaged: it takes the key from others first */
        break;
    case TOYSTORE_INVALID:
        log_malformed(core, parcel, send);
        break;
    default: /* silent, stale, busy, mute, full: not now */
        parcel->lane->stop = true;
        break;
    }
    send_end(core, parcel, send);
}

/* ---- a message ---- */

static void message_send(struct core *core, struct hint_parcel *parcel, unsigned first,
                         unsigned most);

/* The next of the message's hints from `i` on, or the parcel's count. */
static unsigned next_of(const struct hint_parcel *parcel, unsigned i, uint64_t message)
{
    while (i < parcel->count &&
           (parcel->sends[i].key == NULL || parcel->sends[i].message != message))
        i++;
    return i;
}

/* Whoever cannot read one of several refuses them all: each by itself, then. */
static bool send_apart(struct core *core, struct hint_parcel *parcel, unsigned first)
{
    if (next_of(parcel, first + 1, first) == parcel->count)
        return false;
    for (unsigned i = first; i < parcel->count; i = next_of(parcel, i + 1, first))
        message_send(core, parcel, i, 1);
    return true;
}

static void adopted(struct core *core, uint64_t handle)
{
    (void)core;
    (void)handle;
}

/* What holds for all of them; OK: each has a result. */
static enum toystore_status read_answer(struct core *core, const struct hint_parcel *parcel,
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
                   REPLICA_TIMEOUT_MS, adopted, 0);
    return ret->status;
}

/* Times can be compared where as much was sent: of full parcels, by the piece. */
static void message_over(struct core *core, struct hint_parcel *parcel)
{
    struct hint_lane *lane = parcel->lane;
    if (--parcel->messages > 0 || (lane->size == HINT_SMALL && parcel->count < HINT_PARCEL_MAX))
        return;
    pace_took(&lane->pace, core->now_us,
              (core->now_us - parcel->sent_us) / (1 + parcel->bytes / PIECE_SIZE), HINT_WINDOW);
}

static void answered(struct core *core, uint64_t handle, uint64_t first,
                     const struct rpc_answer *answer)
{
    struct hint_parcel *parcel = pool_get(&core->hints->parcels, handle);
    struct transfer_reply reply;
    struct batch batch = {0};
    enum toystore_status status = read_answer(core, parcel, (unsigned)first, answer, &reply);
    struct cursor results = cursor_of(reply.results.items);
    parcel->open++; /* it stays until all are looked at */
    message_over(core, parcel);
    if (status != TOYSTORE_INVALID || !send_apart(core, parcel, (unsigned)first)) {
        for (unsigned i = (unsigned)first; i < parcel->count; i = next_of(parcel, i + 1, first)) {
            uint32_t result = status;
            if (status == TOYSTORE_OK && !wire_get_U32(&results, &result))
                result = TOYSTORE_INVALID;
            judge(core, parcel, &parcel->sends[i], result, &batch);
        }
    }
    if (batch.count > 0)
        disk_commit(core, &batch, false, (struct resume){0});
    parcel_unref(core, parcel);
}

/* The hints from `first` on that can go together, `most` of them. */
static void message_send(struct core *core, struct hint_parcel *parcel, unsigned first,
                         unsigned most)
{
    const struct hint_send *head = &parcel->sends[first];
    struct buf items = {0};
    uint32_t count = 0;
    for (unsigned i = first; i < parcel->count && count < most; i++) {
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
                                      .durable = head->fallback, /* ours goes for it */
                                      .records = {count, buf_slice(&items)}});
    buf_free(&items);
    parcel->messages++;
    rpc_call(core, parcel->lane->owner->id, METHOD_TRANSFER, params, SYNC_TIMEOUT_MS, answered,
             parcel->handle, first);
}

/* ---- reading ---- */

static void all_read(struct core *core, struct hint_parcel *parcel)
{
    parcel->sent_us = core->now_us;
    for (unsigned i = 0; i < parcel->count; i++)
        if (parcel->sends[i].record != NULL && parcel->sends[i].message == NO_MESSAGE)
            message_send(core, parcel, i, HINT_PARCEL_MAX);
}

/* A sloppy put whose owner is none any more goes to those that are (PROTOCOL 6). */
static void move_on(struct core *core, struct hint_parcel *parcel, struct hint_send *send,
                    const struct electorate *owners)
{
    struct batch batch = {0};
    for (unsigned i = 0; i < owners->member_count; i++)
        hint_add(core, &batch, owners->members[i], blob_slice(send->key));
    clear(core, parcel, send, &batch);
    disk_commit(core, &batch, false, (struct resume){0});
}

/* What this hint is worth sending: all that an owner has, the sloppy puts of a fallback. */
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

/* What is known to be chosen is taken below a promise: the owner may have promised a leader that
 * came after the put (PROTOCOL 3). */
static bool known_chosen(struct core *core, struct replica_work *work)
{
    struct record record;
    if (work->entry.settled)
        return true;
    return record_decode(&work->arena, work->entry.record, &record) == 0 && record.has_register &&
           lead_knows_chosen(core, view_partition_of(core, work->key), work->key,
                             &record.reg.ballot);
}

static void read_work(struct core *core, struct replica_work *work)
{
    (void)core;
    (void)work;
}

/* Large values wait for their own pass, and are read once more then. */
static bool is_misplaced(struct hint_lane *lane, const struct replica_work *work)
{
    if (lane->size == HINT_LARGE || work->entry.record.size <= HINT_SMALL_SIZE)
        return false;
    hint_set_add(&lane->owner->large, hint_hash(work->key));
    lane->owner->lanes[HINT_LARGE].added = true;
    return true;
}

/* Does it travel? Otherwise what is to be done about it was done. */
static bool take_record(struct core *core, struct hint_parcel *parcel, struct hint_send *send,
                        struct replica_work *work)
{
    struct hint_lane *lane = parcel->lane;
    struct electorate electorate;
    uint32_t layout = view_layout_of_key(work->key);
    if (layout != 0 && layout <= view_of(core, send->partition).newest) {
        clear_now(core, parcel, send); /* nobody asks for it any more */
        return false;
    }
    view_electorate_key(core, work->key, 0, 0, &electorate);
    bool own = electorate_index(&electorate, core->id) >= 0;
    bool theirs = electorate_index(&electorate, lane->owner->id) >= 0;
    if (work->status != 0 || work->damaged) {
        if (work->damaged && !own) /* and it will not be mended: this node owns it no more */
            clear_now(core, parcel, send);
        return false;
    }
    if (own && theirs && is_misplaced(lane, work))
        return false;
    struct blob *record = payload_of(work, own || key_is_immutable(work->key));
    if (record == NULL || (own && !theirs)) {
        if (!send->again)
            clear_now(core, parcel, send);
    } else if (!theirs) {
        move_on(core, parcel, send, &electorate);
    } else if (!rpc_reachable(core, lane->owner->id)) {
        lane->stop = !lane->sweep;
    } else {
        send->fallback = !own;
        send->settled = own && known_chosen(core, work);
        send->record = record;
        parcel->bytes += record->size;
        return true;
    }
    blob_unref(&record);
    return false;
}

static void read_done(struct core *core, struct replica_work *work)
{
    struct hint_parcel *parcel = pool_get(&core->hints->parcels, work->handle);
    struct hint_send *send = &parcel->sends[work->index];
    bool travels = take_record(core, parcel, send, work);
    if (--parcel->reading == 0)
        all_read(core, parcel);
    if (!travels)
        send_end(core, parcel, send);
}

/* ---- a parcel ---- */

/* The owner has had just what this node has now. */
static bool known_equal(struct core *core, const struct hint_lane *lane,
                        const struct hint_send *send)
{
    return view_layout_of_key(blob_slice(send->key)) == 0 &&
           entropy_equal(core, send->partition, lane->owner->id);
}

static void fill(struct core *core, struct hint_parcel *parcel)
{
    struct hint_lane *lane = parcel->lane;
    unsigned most = lane->size == HINT_LARGE ? HINT_LARGE_PARCEL : HINT_PARCEL_MAX;
    struct batch batch = {0};
    while (lane->queue_first < lane->queue_count && parcel->count < most) {
        struct hint_key *next = &lane->queue[lane->queue_first++];
        struct hint_send *send = &parcel->sends[parcel->count];
        *send = (struct hint_send){next->name, next->partition, .message = NO_MESSAGE};
        next->name = NULL;
        if (known_equal(core, lane, send)) {
            clear(core, parcel, send, &batch);
            blob_unref(&send->key);
        } else {
            parcel->count++;
        }
    }
    if (batch.count > 0)
        disk_commit(core, &batch, false, (struct resume){0});
}

bool hint_parcel_start(struct core *core, struct hint_lane *lane)
{
    pool_handle handle;
    struct hint_parcel *parcel = pool_new(&core->hints->parcels, &handle);
    if (parcel == NULL)
        return false;
    parcel->handle = handle;
    parcel->lane = lane;
    fill(core, parcel);
    if (parcel->count == 0) {
        pool_delete(&core->hints->parcels, handle);
        return true;
    }
    list_push_back(&lane->parcels, &parcel->link);
    lane->open++;
    parcel->open = parcel->reading = parcel->count;
    for (unsigned i = 0; i < parcel->count; i++)
        replica_run_raw(core, blob_slice(parcel->sends[i].key), read_work, read_done, handle, i);
    return true;
}

void hints_end(struct hints *hints)
{
    for (size_t i = 0; i < hints->parcels.capacity; i++)
        if (hints->parcels.objects[i] != NULL)
            hint_parcel_free(hints->parcels.objects[i]);
    pool_free(&hints->parcels);
}
