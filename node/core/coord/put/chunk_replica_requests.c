/* chunk_replica_requests: see chunk_replica_requests.h. */
#include "core/coord/put/chunk_replica_requests.h"

#include "base/bulk_buffer.h"
#include "core/coord/witness_failover.h"
#include "core/members/protocol_version.h"
#include "core/rpc/send_record_to_member.h"
#include "rules/chunk.h"
#include "rules/key.h"
#include "rules/request_flags.h"
#include "rules/reed_solomon_shards.h"
#include "wire/pack.h"

static struct transfer_request transfer_head(const struct quorum_call *call)
{
    return (struct transfer_request){.view = call->view,
                                     .partition = call->partition,
                                     .reason = TRANSFER_IMMUTABLE,
                                     .durable = call->durable};
}

/* Encodes a Transfer around the record's value; its item has the fields of transfer_item. A large
 * value thus goes from the writer's buffer to the sockets, and to this node's own disk. */
static struct blob *pack_transfer(const struct quorum_call *call, const struct record *record,
                                  size_t *ret_item_offset, struct slice *ret_record)
{
    struct slice value = record->reg.version.value;
    struct buf out = {0};
    buf_reserve(&out, 1024);
    transfer_pack_head(&out, transfer_head(call));
    *ret_item_offset = out.size;
    pack_array(&out, 3);
    pack_bytes(&out, call->key);
    size_t begun = pack_bytes_begin(&out);
    size_t gap = record_encode_around(&out, record);
    pack_bytes_end_around(&out, begun, value.size);
    size_t size = out.size - begun + value.size;
    pack_bool(&out, false);
    struct blob *packed = bulk_insert(buf_slice(&out), gap, value);
    buf_free(&out);
    *ret_record = slice_of(packed->data + begun, size);
    return packed;
}

static void set_record(struct store_payload *payload, const struct quorum_call *call,
                       const struct record *record)
{
    blob_unref(&payload->packed);
    payload->packed = pack_transfer(call, record, &payload->item_offset, &payload->record);
}

/* It has the era of its attempt: the replicas may have collected the partition since the last one,
 * and an older tombstone would be dropped by one of them while the others have the value. */
static void pack_tombstone(struct store_payload *payload, const struct quorum_call *call)
{
    struct record record = {.has_register = true, .reg.born = view_era(call->view)};
    record.reg.version.kind = TOYSTORE_TOMBSTONE;
    record.reg.version.time_us = payload->time_us;
    record.reg.version.checksum = version_checksum(&record.reg.version);
    set_record(payload, call, &record);
}

static void pack_value(const struct core *core, struct store_payload *payload,
                       const struct quorum_call *call, const struct toystore_request *request,
                       const struct encoded_value *value)
{
    struct record record = {.has_register = true, .chunk.frames = value->table};
    struct version *version = &record.reg.version;
    *version = (struct version){.op = payload->name,
                                .kind = TOYSTORE_INTERNAL,
                                .attributes = request->attributes,
                                .value = value->stored,
                                .extra = slice_public(request->extra),
                                .time_us = payload->time_us,
                                .node = core->id};
    version->attributes.flags &= ~STORE_REWRITES;
    version->checksum = version_checksum(version);
    if (record.chunk.frames.size > 0 || payload->kind == PAYLOAD_SHARDS)
        chunk_set_identity(&record);
    if (payload->kind == PAYLOAD_SHARDS) {
        record.chunk.stripe = view_newest(core)->stripe;
        record.chunk.body_size = version->value.size;
    }
    for (size_t i = 0; i < ELECTORATE_MAX && value->stripe == record.chunk.stripe; i++)
        payload->shards[i] = blob_ref(value->shards[i]);
    set_record(payload, call, &record);
}

static uint64_t time_of(struct core *core, const struct toystore_request *request)
{
    if (!protocol_allows(core, PROTOCOL_SNAPSHOTS))
        return 0;
    if (request->after != 0)
        return request->after;
    /* The clock is below the stamp of any later put of this node, which may name the chunk, and not
     * below that of the version that was seen to do without it. */
    if (protocol_allows(core, PROTOCOL_SEALS))
        return core->snapshot_clock.marks.clock_us;
    /* A chunk is never later than the put that names it, and its deletion follows the put that
     * stops naming it. */
    return request->change == TOYSTORE_DELETE ? core_hybrid_us(core) : core_cluster_us(core);
}

void payload_init(struct core *core, struct store_payload *payload, const struct quorum_call *call,
                  const struct toystore_request *request, struct op_id name,
                  const struct encoded_value *value)
{
    *payload = (struct store_payload){.name = name, .time_us = time_of(core, request)};
    if (request->type == TOYSTORE_LINK) {
        payload->kind = PAYLOAD_LINK;
        payload->source = blob_copy(slice_public(request->value));
    } else if (request->change != TOYSTORE_DELETE) {
        payload->kind = key_is_coded(call->key) ? PAYLOAD_SHARDS : PAYLOAD_VALUE;
        pack_value(core, payload, call, request, value);
    }
}

void payload_free(struct store_payload *payload)
{
    blob_unref(&payload->packed);
    blob_unref(&payload->source);
    blob_unref(&payload->head);
    for (size_t i = 0; i < ELECTORATE_MAX; i++)
        blob_unref(&payload->shards[i]);
}

void payload_drop(struct store_payload *payload, struct quorum_call *call)
{
    payload_free(payload);
    payload->record = slice_of(NULL, 0);
    blob_unref(&call->params);
}

/* Copies the value only if its message names another view than this attempt. A copy for each retry
 * would pile up behind a replica that does not read. */
static void update_view(struct store_payload *payload, const struct quorum_call *call)
{
    struct buf head = {0};
    struct blob *old = payload->packed;
    transfer_pack_head(&head, transfer_head(call));
    if (!slice_equal(buf_slice(&head), slice_of(old->data, payload->item_offset))) {
        struct slice item =
            slice_of(old->data + payload->item_offset, old->size - payload->item_offset);
        payload->packed = bulk_insert(buf_slice(&head), head.size, item);
        payload->item_offset = head.size;
        payload->record.data =
            payload->packed->data + head.size + (payload->record.data - item.data);
        blob_unref(&old);
    }
    buf_free(&head);
}

void payload_begin(struct store_payload *payload, struct quorum_call *call, rpc_done_fn *answered)
{
    struct blob *params = NULL;
    switch (payload->kind) {
    case PAYLOAD_TOMBSTONE:
        pack_tombstone(payload, call);
        params = blob_ref(payload->packed);
        break;
    case PAYLOAD_VALUE:
        update_view(payload, call);
        params = blob_ref(payload->packed);
        break;
    case PAYLOAD_LINK:
        params = RPC_PARAMS(link_request, {.view = call->view,
                                           .key = call->key,
                                           .source = blob_slice(payload->source),
                                           .op = payload->name,
                                           .time_us = payload->time_us,
                                           .durable = call->durable});
        break;
    case PAYLOAD_SHARDS:
        break;
    }
    quorum_begin_request(call, payload->kind == PAYLOAD_LINK ? METHOD_LINK : METHOD_TRANSFER,
                         params, answered);
}

/* Returns the shard at `point`, and makes it if the replicas have changed since the encoding. */
static struct blob *shard_at(const struct store_payload *payload, const struct record *whole,
                             uint8_t point)
{
    struct buf shard = {0};
    for (size_t i = 0; i < ELECTORATE_MAX; i++)
        if (payload->shards[i] != NULL && payload->shards[i]->data[0] == point)
            return blob_ref(payload->shards[i]);
    shard_encode(&shard, whole->reg.version.value, whole->chunk.stripe, point);
    return buf_take(&shard);
}

static void send_shard(struct core *core, const struct store_payload *payload,
                       struct quorum_call *call, const struct record *whole, unsigned member)
{
    struct record record = *whole;
    struct slice encoded;
    size_t item_offset;
    int point = view_point(core, call->tally.electorate.members[member]);
    if (point < 0) /* it has left since this attempt began, which will end as stale */
        return;
    struct blob *shard = shard_at(payload, whole, (uint8_t)point);
    record.reg.version.value = blob_slice(shard);
    quorum_send_one(core, call, member, pack_transfer(call, &record, &item_offset, &encoded));
    blob_unref(&shard);
}

/* Sends nothing if the value is too small to be a body. */
static void send_heads(struct core *core, struct store_payload *payload, struct quorum_call *call,
                       uint32_t witnesses)
{
    struct arena arena = {0};
    struct slice head, body;
    size_t body_min = core->config.body_min != 0 ? core->config.body_min : BODY_SIZE_MIN;
    if (payload->head == NULL && chunk_split(&arena, payload->record, body_min, &head, &body))
        payload->head = blob_copy(head);
    arena_free(&arena);
    for (; payload->head != NULL && witnesses != 0; witnesses &= witnesses - 1) {
        struct transfer_item item = {.key = call->key, .record = blob_slice(payload->head)};
        quorum_send_one(core, call, (unsigned)__builtin_ctz(witnesses),
                        transfer_pack(transfer_head(call), &item));
    }
}

void payload_send(struct core *core, struct store_payload *payload, struct quorum_call *call,
                  uint32_t members)
{
    struct arena arena = {0};
    uint32_t witnesses =
        stand_in_witnesses(&call->tally.electorate, call->key) & members & ~call->asked;
    if (payload->kind == PAYLOAD_VALUE && witnesses != 0)
        send_heads(core, payload, call, witnesses);
    if (payload->kind != PAYLOAD_SHARDS) {
        quorum_send(core, call, members);
        return;
    }
    const struct record *whole = chunk_decode(&arena, payload->record);
    for (members &= ~call->asked; members != 0; members &= members - 1)
        send_shard(core, payload, call, whole, (unsigned)__builtin_ctz(members));
    arena_free(&arena);
}

bool payload_name_link(const struct core *core, struct slice source, struct op_id *name, char *text,
                       size_t size)
{
    uint32_t partition = view_partition_of(core, source);
    uint64_t base = (name->sequence & CHUNK_COUNTER_MASK) | key_chunk_format(source);
    for (uint64_t salt = 0; salt < CHUNK_SALTS; salt++) {
        name->sequence = base | salt << CHUNK_SALT_SHIFT;
        for (size_t digit = 0; digit < 16; digit++)
            text[size - 1 - digit] = "0123456789abcdef"[name->sequence >> (4 * digit) & 15];
        if (view_partition_of(core, slice_of(text, size)) == partition)
            return true;
    }
    return false;
}
