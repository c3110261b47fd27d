/* rpc_bulk: chooses the connection for a request, so that small ones do not queue behind chunks.
 *
 * Chunks use connections of their own to each member: one for writes, and two for reads. Each is a
 * struct peer, and to the member an ordinary inbound connection. A request waits while its
 * connection is being opened, and uses the main one only if that fails. Only the main connection
 * decides whether the member is reachable. */
#include "core/rpc/rpc_priv.h"

#include "base/bulk_buffer.h"
#include "base/hash.h"
#include "rules/key.h"
#include "wire/methods.h"

/* Returns true if the request stores a large chunk, and sets `*ret_key`. */
static bool writes_large_chunk(enum wire_method method, struct slice params, struct slice *ret_key)
{
    struct hint_put_request hint;
    struct transfer_request transfer;
    struct transfer_item item;
    assert(method == METHOD_HINT_PUT || method == METHOD_TRANSFER);
    if (!is_bulk(params.size))
        return false;
    if (method == METHOD_HINT_PUT && hint_put_request_decode(params, &hint)) {
        *ret_key = hint.key;
        return key_is_chunk(hint.key);
    }
    if (method != METHOD_TRANSFER || !transfer_request_decode(params, &transfer))
        return false;
    struct cursor records = cursor_of(transfer.records.items);
    if (!transfer_item_read(&records, &item))
        return false;
    *ret_key = item.key;
    return transfer.reason == TRANSFER_IMMUTABLE || key_is_chunk(item.key);
}

/* Returns the connection of `lane`, or NULL if it is not open and is unlikely to open. */
static struct peer *usable_lane(struct core *core, const struct peer *main, enum peer_lane lane)
{
    struct peer *peer = peer_of_lane(core, main->id, lane);
    if (peer == NULL || peer->state == PEER_BACKOFF)
        return NULL;
    return peer->state == PEER_READY || main->failures == 0 ? peer : NULL;
}

static size_t load_of(const struct peer *peer)
{
    return peer->queued_count + peer->open_count + peer->silent;
}

static struct peer *least_busy_reader(struct core *core, const struct peer *main)
{
    struct peer *first = usable_lane(core, main, LANE_READS_1);
    if (first == NULL || load_of(first) == 0)
        return first;
    struct peer *second = usable_lane(core, main, LANE_READS_2);
    return second != NULL && load_of(second) < load_of(first) ? second : first;
}

static bool has_chunk(struct list *calls, uint64_t hash)
{
    LIST_ITEMS (struct pending, pending, calls, link)
        if (pending->chunk_hash == hash)
            return true;
    return false;
}

static bool is_writing(struct peer *writer, struct slice key)
{
    uint64_t hash = hash64(key);
    return has_chunk(&writer->open, hash) || has_chunk(&writer->queued, hash);
}

/* A Sync or a Link must not overtake a chunk that it names: a replica that a quorum has not waited
 * for would lack it. Returns the connection on which such a chunk is under way, or NULL. */
static struct peer *writer_to_follow(struct core *core, const struct peer *main,
                                     enum wire_method method, struct slice params)
{
    struct peer *writer = peer_of_lane(core, main->id, LANE_WRITES);
    struct link_request link;
    struct sync_request sync;
    assert(method == METHOD_LINK || method == METHOD_SYNC);
    if (writer == NULL || writer->queued_count + writer->open_count == 0)
        return NULL;
    if (method == METHOD_LINK)
        return link_request_decode(params, &link) && is_writing(writer, link.source) ? writer
                                                                                     : NULL;
    if (!sync_request_decode(params, &sync))
        return NULL;
    struct cursor keys = cursor_of(sync.keys.items);
    struct slice key;
    for (size_t i = 0; i < sync.keys.count && wire_get_BYTES(&keys, &key); i++)
        if (is_writing(writer, key))
            return writer;
    return NULL;
}

struct peer *peer_for_request(struct core *core, struct peer *main, struct pending *pending)
{
    enum wire_method method = (enum wire_method)pending->method;
    struct slice params = blob_slice(pending->params), key;
    struct peer *peer = NULL;
    struct get_request get;
    struct relay_request relay;
    switch (wire_methods[method].conn) {
    case CONN_MAIN:
        break;
    case CONN_BULK_READ:
        peer = least_busy_reader(core, main);
        break;
    case CONN_CHUNK_GET:
        if (get_request_decode(params, &get) && key_is_chunk(get.key))
            peer = least_busy_reader(core, main);
        break;
    case CONN_CHUNK_WRITE:
        if (writes_large_chunk(method, params, &key)) {
            pending->chunk_hash = hash64(key);
            peer = usable_lane(core, main, LANE_WRITES);
        }
        break;
    case CONN_BEFORE_CHUNK:
        if (relay_request_decode(params, &relay) && is_bulk(relay.size))
            peer = usable_lane(core, main, LANE_WRITES);
        break;
    case CONN_AFTER_CHUNK:
        peer = writer_to_follow(core, main, method, params);
        break;
    }
    if (peer != NULL && main->state == PEER_IDLE)
        peer_connect(core, main);
    return peer != NULL ? peer : main;
}
