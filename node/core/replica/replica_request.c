/* Requests of members about one key: GET LEASE WATCH PREPARE PUT SETTLED HINT_PUT
 * (protocol/replica-operations.md#operations, protocol/sloppy-quorum.md#sloppy-puts). Enters from
 * core.c; leaves to the key's queue (replica.c), and from its commit to the reply, and to who had
 * asked for the put (core/ask). TRANSFER and SYNC are next door (replica_transfer.c). */
#include "core/lease/key_lease_grant.h"
#include "core/members/protocol_version.h"
#include "core/replica/full_disk_deletes.h"
#include "core/replica/snapshot_audit_progress.h"
#include "core/replica/hint.h"
#include "core/replica/snapshot_only_data.h"
#include "core/replica/replica_priv.h"
#include "core/replica/tree.h"
#include "core/replica/keys_awaiting_consensus.h"
#include "core/retire/retire.h"
#include "core/view/view.h"
#include "rules/chunk.h"
#include "rules/key.h"
#include "rules/snapshot_late_put.h"
#include "rules/version.h"

#include <stdlib.h>

enum toystore_status replica_status(int error)
{
    switch (error) {
    case 0:
        return TOYSTORE_OK;
    case -EBUSY:
    case -ESHUTDOWN: /* the disk has not failed, and the node may soon be back */
        return TOYSTORE_BUSY;
    case -ENOSPC:
        return TOYSTORE_NO_SPACE;
    default:
        return TOYSTORE_IO;
    }
}

/* ---- before everything ---- */

static void reply_status(struct core *core, const struct rpc_request *request, uint32_t partition,
                         enum toystore_status status)
{
    struct view view = view_of(core, partition);
    if (request->method == METHOD_TRANSFER)
        RPC_REPLY(core, &request->origin, transfer_reply, {.status = status, .view = view});
    else if (request->method == METHOD_KEEPS)
        RPC_REPLY(core, &request->origin, keeps_reply, {.status = status, .view = view});
    else
        RPC_REPLY(core, &request->origin, replica_reply, {.status = status, .view = view});
}

static bool admit_view(struct core *core, const struct rpc_request *request, uint32_t partition,
                       const struct view *view)
{
    switch (view_admit(core, partition, view, request)) {
    case ADMIT_PARKED:
        return false;
    case ADMIT_STALE:
        reply_status(core, request, partition, TOYSTORE_STALE);
        return false;
    case ADMIT_OK:
        break;
    }
    return true;
}

bool replica_admit(struct core *core, const struct rpc_request *request, uint32_t partition,
                   const struct view *view)
{
    if (!admit_view(core, request, partition, view))
        return false;
    if (view_mute(core, partition)) {
        tree_hurry(core, partition); /* its recovery needs the tree */
        reply_status(core, request, partition, TOYSTORE_MUTE);
        return false;
    }
    return true;
}

/* The era may have changed while the request waited for its turn: what it then did would be in
 * nobody's copy of the partition. */
enum toystore_status replica_still(struct core *core, const struct replica_request *request)
{
    struct view now = view_of(core, request->partition);
    if (!view_at_least(&request->view, &now))
        return TOYSTORE_STALE;
    return view_mute(core, request->partition) ? TOYSTORE_MUTE : TOYSTORE_OK;
}

bool replica_from_owner(struct core *core, struct slice key, node_id from)
{
    struct electorate electorate;
    view_electorate_key(core, key, 0, 0, &electorate);
    return electorate_index(&electorate, from) >= 0;
}

bool replica_is_late(struct core *core, node_id from, const struct replica_work *work,
                     const struct record *incoming)
{
    struct electorate electorate;
    view_electorate_key(core, work->key, 0, 0, &electorate);
    struct old_version_rules rules = snapshot_rules(core, work->key);
    struct record stamped = *incoming;
    /* A put from before history was switched on is older than every snapshot. */
    if (rules.audited && rules.now_us != 0 && incoming->reg.since_us == 0 &&
        !op_id_equal(&incoming->reg.version.op, &work->record.reg.version.op))
        stamped.reg.since_us = 1;
    return late_put_needs_round(&electorate, from, &stamped, &work->record,
                                core->snapshot_clock.marks.fence_us);
}

bool replica_refuses_late(struct core *core, const struct replica_work *work,
                          const struct record *incoming, uint64_t known_fence_us)
{
    uint64_t fence_us = core->snapshot_clock.marks.fence_us;
    if (incoming->reg.since_us > fence_us)
        return false;
    struct audit_progress own = audited_progress(core, view_partition_of(core, work->key));
    return late_put_is_fenced(incoming, &work->record, fence_us, known_fence_us) ||
           late_put_is_audited_out(incoming, &work->record, own.audited_us);
}

struct replica_request *replica_request_new(struct core *core, const struct rpc_request *request)
{
    pool_handle handle;
    struct replica_request *own = pool_new(&core->replica->requests, &handle);
    if (own == NULL) {
        rpc_fail(core, &request->origin, TOYSTORE_BUSY, "too many requests are being served");
        return NULL;
    }
    own->handle = handle;
    own->origin = request->origin;
    own->from = request->origin.conn == 0 ? core->id : request->from;
    own->method = request->method;
    own->frame = blob_ref(request->frame);
    return own;
}

void replica_request_free(struct core *core, struct replica_request *request)
{
    pace_end(core, &request->step);
    blob_unref(&request->frame);
    blob_unref(&request->head);
    free(request->items);
    free(request->durable_items);
    free(request->sync_slots);
    free(request->results);
    request->items = NULL;
    request->results = NULL;
    pool_delete(&core->replica->requests, request->handle);
}

/* ---- when the key's turn has come ---- */

/* While one layout is live and the ballot's node is an owner: with one owner its own accept makes
 * the register chosen; with two the other's does, since the coordinator commits its own first. */
static enum replica_accept decides(const struct core *core, const struct electorate *electorate,
                                   const struct ballot *ballot)
{
    if (electorate->layout_count != 1)
        return ACCEPT_ONE_OF_MANY;
    if (electorate_index(electorate, ballot->node) < 0)
        return ACCEPT_ONE_OF_MANY;
    unsigned n = electorate->layouts[0].n;
    return n == 1 || (n == 2 && ballot->node != core->id) ? ACCEPT_DECIDES : ACCEPT_ONE_OF_MANY;
}

/* An attempt under an old era is never gone on with, one under a future era was never begun. */
static enum toystore_status check_era(const struct core *core,
                                      const struct replica_request *request,
                                      const struct ballot *ballot)
{
    int order = era_compare(ballot->era, view_era(view_of(core, request->partition)));
    if (order == 0)
        return TOYSTORE_OK;
    return order < 0 ? TOYSTORE_STALE : TOYSTORE_INVALID;
}

static enum toystore_status work_prepare(struct core *core, struct replica_request *request,
                                         struct replica_work *work)
{
    const struct prepare_request *prepare = &request->prepare;
    enum toystore_status status = check_era(core, request, &prepare->ballot);
    if (status != TOYSTORE_OK)
        return status;
    if (retire_refuses(core, &prepare->on_behalf))
        return TOYSTORE_RETIRED;
    if (work->damaged)
        return TOYSTORE_UNKNOWN;
    return replica_prepare(work, &view_partition(core, request->partition)->promised,
                           &prepare->ballot);
}

/* Returns true if this node is a witness, and the reachable data replicas are no quorum. */
static bool stands_in(const struct core *core, uint32_t partition,
                      const struct electorate *electorate)
{
    uint32_t reachable = 0;
    if (!core->config.witness)
        return false;
    for (unsigned i = 0; i < electorate->member_count; i++)
        if (view_reachable(core, partition, electorate->members[i]))
            reachable |= 1U << i;
    return !electorate_has(electorate, reachable & ~electorate->witnesses, QUORUM_ACCEPT);
}

static enum toystore_status work_put(struct core *core, struct replica_request *request,
                                     struct replica_work *work)
{
    const struct put_request *put = &request->put;
    struct record incoming;
    if (record_take(&work->arena, put->record, view_collected(core, put->key), &incoming) != 0 ||
        !incoming.has_register || ballot_none(&incoming.reg.ballot))
        return TOYSTORE_INVALID;
    enum toystore_status status = check_era(core, request, &incoming.reg.ballot);
    if (status != TOYSTORE_OK)
        return status;
    if (put->leader && retire_refuses(core, &put->on_behalf))
        return TOYSTORE_RETIRED;
    if (replica_refuses_late(core, work, &incoming, put->view.marks.fence_us))
        return TOYSTORE_TOO_LATE;
    request->accepted = incoming.reg.ballot;
    struct electorate electorate;
    view_electorate_key(core, put->key, 0, 0, &electorate);
    if (work->damaged && !replica_sole_owner(core, put->key))
        return TOYSTORE_UNKNOWN;
    if (stands_in(core, request->partition, &electorate))
        work->batch.need = BATCH_DECIDES;
    else if (full_replica_must_accept(core, &(struct accept_facts){.partition = request->partition,
                                                                   .electorate = &electorate,
                                                                   .version = &incoming.reg.version,
                                                                   .on_behalf = put->on_behalf}))
        work->batch.need = BATCH_UNBLOCKS;
    work->damaged = false;
    work->durable = put->durable;
    bool plain = incoming.sloppy_count == 0 && work->record.sloppy_count == 0;
    status = replica_accept(work, &view_partition(core, request->partition)->promised, &incoming,
                            decides(core, &electorate, &incoming.reg.ballot));
    if (work->write)
        unsettled_on_accept(core, work);
    if (plain && work->write)
        replica_op_of(work)->encoded = put->record;
    return status;
}

static enum toystore_status work_settled(struct core *core, struct replica_request *request,
                                         struct replica_work *work)
{
    if (work->damaged)
        return TOYSTORE_UNKNOWN;
    replica_settled(work, &request->settled.ballot);
    if (work->write)
        unsettled_on_chosen(core, work);
    return TOYSTORE_OK;
}

/* protocol/sloppy-quorum.md#sloppy-puts: a sloppy put, at an owner or at a fallback that keeps a
 * hint for one. */
static enum toystore_status work_hint_put(struct core *core, struct replica_request *request,
                                          struct replica_work *work)
{
    const struct hint_put_request *put = &request->hint_put;
    if (put->first && retire_refuses(core, &put->op.id))
        return TOYSTORE_RETIRED;
    if (put->first && era_compare(put->op.era, view_era(view_of(core, request->partition))) < 0)
        return TOYSTORE_TOO_LATE;
    /* An asker's, once more: it was at all owners, and was replaced, before it was collected. */
    const struct partition *partition = view_partition(core, request->partition);
    if (!put->first && !key_is_immutable(put->key) &&
        era_compare(put->op.era, partition->collected) < 0)
        return TOYSTORE_TOO_LATE;
    enum toystore_status status;
    if (key_is_immutable(put->key) && put->record.size == 0) {
        bool here = !work->damaged && work->entry.record.size > 0;
        status = here ? TOYSTORE_OK : TOYSTORE_UNKNOWN;
    } else if (key_is_immutable(put->key)) {
        work->from_writer = true;
        status = retained_immutable(core, work);
    } else {
        struct record incoming;
        if (record_decode(&work->arena, put->record, &incoming) != 0)
            return TOYSTORE_INVALID;
        if (work->damaged)
            return TOYSTORE_UNKNOWN;
        static const struct ballot none;
        status = replica_store(work, &none, &incoming, false, false);
    }
    work->durable = put->durable;
    if (status == TOYSTORE_OK && put->owner != 0 && put->owner != core->id) {
        hint_add(core, &work->batch, put->owner, put->key);
        if (!key_is_immutable(put->key))
            hint_note_sloppy(core, put->owner);
    }
    return status;
}

static bool reads_chunk(const struct replica_request *request, struct slice key)
{
    return (request->method == METHOD_GET || request->method == METHOD_PART) &&
           key_is_immutable(key);
}

/* A chunk cannot be stale, so a recovering replica serves one that it has. */
static bool has_chunk(struct replica_work *work)
{
    const struct record *record = chunk_decode(&work->arena, work->entry.record);
    return record != NULL && record->reg.version.kind != TOYSTORE_TOMBSTONE;
}

static void request_work(struct core *core, struct replica_work *work)
{
    struct replica_request *request = pool_get(&core->replica->requests, work->handle);
    request->status = replica_still(core, request);
    if (request->status == TOYSTORE_MUTE && reads_chunk(request, work->key) && has_chunk(work))
        request->status = TOYSTORE_OK;
    if (request->status != TOYSTORE_OK)
        return;
    switch (request->method) {
    case METHOD_GET:
    case METHOD_PART:
        request->status = work->damaged ? TOYSTORE_UNKNOWN : TOYSTORE_OK;
        break;
    case METHOD_LEASE:
        request->status = work->damaged ? TOYSTORE_UNKNOWN : TOYSTORE_OK;
        request->granted = request->status == TOYSTORE_OK && !replica_op_of(work)->aside &&
                           grant_lease(core, work->key, request->from, &request->lease.asker);
        break;
    case METHOD_WATCH:
        request->status = work->damaged ? TOYSTORE_UNKNOWN : TOYSTORE_OK;
        request->granted = request->status == TOYSTORE_OK && !replica_op_of(work)->aside &&
                           grant_watch(core, work->key, request->from, &request->lease.asker);
        break;
    case METHOD_PREPARE:
        request->status = work_prepare(core, request, work);
        break;
    case METHOD_PUT:
        request->status = work_put(core, request, work);
        break;
    case METHOD_SETTLED:
        request->status = work_settled(core, request, work);
        break;
    default:
        request->status = work_hint_put(core, request, work);
        break;
    }
}

static bool leases(const struct replica_request *request)
{
    return request->method == METHOD_LEASE || request->method == METHOD_WATCH;
}

/* If this replica had the register when it caught up in a later era, encodes the record into `out`
 * with a final stamp, because the catch-up saw that register at a majority
 * (protocol/snapshot-sealing.md#late-puts). A coordinator without a copy cannot know that while
 * other replicas are silent, and would leave a gap in the snapshots. */
static void mark_outlived_stamp_final(struct core *core, uint32_t partition, struct slice stored,
                               struct buf *out)
{
    struct arena arena = {0};
    struct record record;
    if (protocol_allows(core, PROTOCOL_SEALS) && record_decode(&arena, stored, &record) == 0 &&
        record.has_register && record.reg.since_us != 0 && !record.reg.has_final_stamp &&
        era_compare(record.reg.ballot.era, view_partition(core, partition)->held) < 0) {
        record.reg.has_final_stamp = true;
        record_encode(out, &record);
    }
    arena_free(&arena);
}

/* Encodes into `out` the record without the values that a read at `at_us` does not need, or nothing
 * if it has no large old value. The reader verifies the checksums of the values that it gets. */
static void reduce_record(struct slice stored, uint64_t at_us, struct buf *out)
{
    struct arena arena = {0};
    struct record record;
    if (stored.size > OLD_VERSION_INLINE_MAX && record_parse(&arena, stored, &record) == 0 &&
        old_versions_reduce(&arena, at_us, &record.reg))
        record_encode(out, &record);
    arena_free(&arena);
}

static void promise_encode(struct buf *out, const struct lease_reply *reply, struct audit_progress progress)
{
    promise_reply_encode(out, &(struct promise_reply){reply->status, reply->view, reply->promised,
                                                      reply->settled, reply->record,
                                                      progress.audited_us, progress.unaudited_us,
                                                      progress.caught_up});
}

/* READ and PROMISE show the record as it was stored, unless the reader has asked for a reduced one.
 * An accept's answer needs none. */
static void request_reply(struct core *core, const struct replica_request *request,
                          const struct replica_work *work, enum toystore_status status)
{
    bool shows = status == TOYSTORE_OK &&
                 (request->method == METHOD_GET || request->method == METHOD_PART ||
                  leases(request) || request->method == METHOD_PREPARE);
    const struct ballot *partition = &view_partition(core, request->partition)->promised;
    struct lease_reply reply = {.status = status,
                                .view = view_of(core, request->partition),
                                .promised = replica_promised(work, partition),
                                .settled = work->entry.settled,
                                .record = shows ? work->entry.record : work->listed,
                                .granted = request->granted};
    struct buf out = {0}, rewritten = {0};
    bool promises = shows && request->method == METHOD_PREPARE;
    bool audits = protocol_allows(core, PROTOCOL_AUDITS);
    if (promises && !audits)
        mark_outlived_stamp_final(core, request->partition, reply.record, &rewritten);
    else if (shows && request->is_reduced)
        reduce_record(reply.record, request->at_us, &rewritten);
    if (rewritten.size > 0)
        reply.record = buf_slice(&rewritten);
    if (leases(request))
        lease_reply_encode(&out, &reply);
    else if (promises && audits)
        promise_encode(&out, &reply, audited_progress(core, request->partition));
    else
        replica_reply_encode(&out, &(struct replica_reply){reply.status, reply.view, reply.promised,
                                                           reply.settled, reply.record});
    rpc_reply(core, &request->origin, &out);
    buf_free(&rewritten);
}

/* He counts who has accepted. An owner has the leader's accept, which stands before any other, and
 * his own; a sync may still be under way at the leader. */
static void tell_asker(struct core *core, const struct replica_request *request,
                       const struct replica_work *work)
{
    const struct put_request *put = &request->put;
    if (request->asker != core->id && !put->durable &&
        replica_from_owner(core, work->key, request->asker))
        return;
    rpc_call(core, request->asker, METHOD_TOLD,
             RPC_PARAMS(told_request, {.view = put->view,
                                       .key = work->key,
                                       .op = put->on_behalf,
                                       .ballot = request->accepted,
                                       .answer = request->answer}),
             REPLICA_TIMEOUT_MS, NULL, 0, 0);
}

static void request_done(struct core *core, struct replica_work *work)
{
    struct replica_request *request = pool_get(&core->replica->requests, work->handle);
    enum toystore_status status = request->status;
    if (work->status != 0)
        status = replica_status(work->status);
    if (status == TOYSTORE_OK && reads_chunk(request, work->key) &&
        (chunk_body_size(work->entry.record) > 0 ||
         (request->method == METHOD_PART && has_chunk(work)))) {
        replica_reply_with_body(core, request, work);
        return;
    }
    if (status == TOYSTORE_BUSY) {
        rpc_fail(core, &request->origin, status, "too many operations wait for this key");
    } else {
        request_reply(core, request, work, status);
    }
    if (request->asker != 0 && status == TOYSTORE_OK)
        tell_asker(core, request, work);
    replica_request_free(core, request);
}

/* ---- arrival ---- */

/* It is a put, and somebody is told of it. */
static bool decode_put_tell(const struct rpc_request *request, struct replica_request *own)
{
    struct put_tell_request in;
    if (!put_tell_request_decode(request->params, &in))
        return false;
    own->method = METHOD_PUT;
    own->put = (struct put_request){.view = in.view,
                                    .key = in.key,
                                    .record = in.record,
                                    .on_behalf = in.on_behalf,
                                    .durable = in.durable,
                                    .leader = in.leader};
    own->asker = in.asker;
    own->answer = in.answer;
    return true;
}

static bool decode_get(const struct rpc_request *request, struct replica_request *own)
{
    struct get_reduced_request in;
    if (!get_reduced_request_decode(request->params, &in))
        return get_request_decode(request->params, &own->get);
    own->get = (struct get_request){.view = in.view, .key = in.key};
    own->is_reduced = true;
    own->at_us = in.at_us;
    return true;
}

static bool decode_lease(const struct rpc_request *request, struct replica_request *own)
{
    struct lease_reduced_request in;
    if (!lease_reduced_request_decode(request->params, &in))
        return lease_request_decode(request->params, &own->lease);
    own->lease = (struct lease_request){.view = in.view, .key = in.key, .asker = in.asker};
    own->is_reduced = in.is_reduced;
    return true;
}

static bool decode(const struct rpc_request *request, struct replica_request *own,
                   struct slice *ret_key)
{
    switch (request->method) {
    case METHOD_GET:
        if (!decode_get(request, own))
            return false;
        own->view = own->get.view;
        *ret_key = own->get.key;
        return true;
    case METHOD_PART:
        if (!part_request_decode(request->params, &own->part))
            return false;
        own->view = own->part.view;
        *ret_key = own->part.key;
        return key_is_immutable(*ret_key);
    case METHOD_LEASE:
    case METHOD_WATCH:
        if (!decode_lease(request, own))
            return false;
        own->view = own->lease.view;
        *ret_key = own->lease.key;
        return !key_is_immutable(*ret_key);
    case METHOD_PREPARE:
        if (!prepare_request_decode(request->params, &own->prepare))
            return false;
        own->view = own->prepare.view;
        *ret_key = own->prepare.key;
        return !key_is_immutable(*ret_key);
    case METHOD_PUT:
    case METHOD_PUT_TELL:
        if (request->method == METHOD_PUT ? !put_request_decode(request->params, &own->put)
                                          : !decode_put_tell(request, own))
            return false;
        own->view = own->put.view;
        *ret_key = own->put.key;
        return !key_is_immutable(*ret_key);
    case METHOD_SETTLED:
        if (!settled_request_decode(request->params, &own->settled))
            return false;
        own->view = own->settled.view;
        *ret_key = own->settled.key;
        return !key_is_immutable(*ret_key);
    case METHOD_HINT_PUT:
        if (!hint_put_request_decode(request->params, &own->hint_put))
            return false;
        own->view = own->hint_put.view;
        *ret_key = own->hint_put.key;
        return true;
    default:
        return false;
    }
}

/* Reads, promises and immutable keys leave the record's bytes as they are; what `settled` says is
 * not seen by who reads. */
static void run_request(struct core *core, const struct replica_request *own, struct slice key)
{
    if (own->method == METHOD_GET || own->method == METHOD_PART || leases(own))
        replica_read(core, key, request_work, request_done, own->handle, 0);
    else if (key_is_immutable(key))
        replica_run_immutable(core, key,
                              &(struct replica_incoming){.record = own->hint_put.record,
                                                         .in = own->frame,
                                                         .durable = own->hint_put.durable,
                                                         .is_urgent = true},
                              request_work, request_done, own->handle, 0);
    else if (own->method == METHOD_PREPARE)
        replica_run_raw(core, key, request_work, request_done, own->handle, 0);
    else if (own->method == METHOD_SETTLED)
        replica_run(core, key, request_work, request_done, own->handle, 0);
    else
        replica_change(core, key,
                       own->method == METHOD_PUT ? &own->put.on_behalf : &own->hint_put.op.id,
                       request_work, request_done, own->handle, 0);
}

void replica_handle(struct core *core, const struct rpc_request *request)
{
    struct replica_request *own = replica_request_new(core, request);
    if (own == NULL)
        return;
    struct slice key;
    char error[160];
    if (!decode(request, own, &key) || key_check(key, error, sizeof error) != TOYSTORE_OK) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed request to a replica");
        replica_request_free(core, own);
        return;
    }
    own->key = key;
    own->partition = view_partition_of(core, key);
    bool admitted = reads_chunk(own, key) ? admit_view(core, request, own->partition, &own->view)
                                          : replica_admit(core, request, own->partition, &own->view);
    if (admitted)
        run_request(core, own, key);
    else
        replica_request_free(core, own);
}
