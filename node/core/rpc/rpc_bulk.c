/* rpc_bulk: chooses the connection for a request, so that small ones do not queue behind chunks.
 *
 * Once a large message has passed between this node and a member, chunks use connections of their
 * own: one for writes, and two for reads. Each is a struct peer, and to the member an ordinary
 * inbound connection. A request uses the main connection until its own is ready, and only the main
 * connection decides whether the member is reachable. */
#include "core/rpc/rpc_priv.h"

#include "base/bulk.h"
#include "rules/key.h"

static bool writes_large_chunk(enum wire_method method, struct slice params)
{
    struct transfer_request transfer;
    return method == METHOD_TRANSFER && is_bulk(params.size) &&
           transfer_request_decode(params, &transfer) && transfer.reason == TRANSFER_IMMUTABLE;
}

static bool reads_chunk(enum wire_method method, struct slice params)
{
    struct get_request get;
    return method == METHOD_BODY ||
           (method == METHOD_GET && get_request_decode(params, &get) && key_is_chunk(get.key));
}

/* Returns the connection of `lane` if it is ready. Otherwise begins to open it, and returns NULL.
 */
static struct peer *ready_lane(struct core *core, const struct peer *main, enum peer_lane lane)
{
    struct peer *peer = peer_of_lane(core, main->id, lane);
    if (peer != NULL && peer->state == PEER_IDLE && main->state == PEER_READY)
        peer_connect(core, peer);
    return peer != NULL && peer->state == PEER_READY && !peer->silent ? peer : NULL;
}

static struct peer *least_busy_reader(struct core *core, const struct peer *main)
{
    struct peer *first = ready_lane(core, main, LANE_READS_1);
    if (first == NULL || first->open_count == 0)
        return first;
    struct peer *second = ready_lane(core, main, LANE_READS_2);
    return second != NULL && second->open_count < first->open_count ? second : first;
}

/* A Sync or a Link must not overtake the chunks that it names: a replica that a quorum has not
 * waited for would lack them. */
static struct peer *busy_writer(struct core *core, const struct peer *main)
{
    struct peer *writer = peer_of_lane(core, main->id, LANE_WRITES);
    return writer != NULL && writer->state == PEER_READY && writer->open_count > 0 ? writer : NULL;
}

struct peer *peer_for_request(struct core *core, struct peer *main, enum wire_method method,
                              struct slice params)
{
    struct peer *peer = NULL;
    if (writes_large_chunk(method, params)) {
        main->carries_bulk = true;
        peer = ready_lane(core, main, LANE_WRITES);
    } else if (main->carries_bulk && reads_chunk(method, params)) {
        peer = least_busy_reader(core, main);
    } else if (main->carries_bulk && (method == METHOD_SYNC || method == METHOD_LINK)) {
        peer = busy_writer(core, main);
    }
    return peer != NULL ? peer : main;
}
