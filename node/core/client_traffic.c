/* client_traffic: decides which RPC requests serve clients; see client_traffic.h. */
#include "core/client_traffic.h"

#include "core/state/pace.h"
#include "rules/key.h"
#include "wire/methods.h"

/* Returns true for the keys that nodes, mounts and waiting commands poll in an idle cluster. */
static bool is_housekeeping(struct slice key)
{
    return key_has_prefix(key, KEY_RESERVED "/config/") || key_has_prefix(key, KEY_LAYOUTS) ||
           key_has_prefix(key, KEY_SESSIONS) || key_has_prefix(key, KEY_QUOTA_USE) ||
           key_has_prefix(key, KEY_RECLAIM) || slice_equal(key, slice_str(KEY_BACKUP));
}

/* Returns true for file records and extent pages. The sweep for orphaned chunks reads them, and
 * must not yield to its own reads. A client that reads them also reads a name, or chunks. */
static bool describes_file(struct slice key)
{
    return key_has_prefix(key, KEY_FILES) || key_has_prefix(key, KEY_PAGES);
}

bool is_client_traffic(const struct rpc_request *request)
{
    struct get_request get; /* the first fields of several requests */
    struct put_request put;
    struct forward_request forward;
    struct transfer_request transfer;
    struct paced_sum_request sum;
    switch (wire_methods[request->method].traffic) {
    case TRAFFIC_BY_GET:
        return get_request_decode(request->params, &get) && !is_housekeeping(get.key) &&
               !describes_file(get.key);
    case TRAFFIC_BY_LEASE:
        return get_request_decode(request->params, &get) && !is_housekeeping(get.key);
    case TRAFFIC_BY_PUT: /* a round that only settles a key, as in a catch-up, serves no client */
        return put_request_decode(request->params, &put) && put.on_behalf.sequence != 0 &&
               !is_housekeeping(put.key);
    case TRAFFIC_BY_FORWARD:
        return forward_request_decode(request->params, &forward) && !is_housekeeping(forward.key);
    case TRAFFIC_BY_TRANSFER:
        return transfer_request_decode(request->params, &transfer) &&
               transfer.reason == TRANSFER_IMMUTABLE;
    case TRAFFIC_BY_SUM:
        return !paced_sum_request_decode(request->params, &sum) || sum.priority == PACE_FOREGROUND;
    case TRAFFIC_FOREGROUND:
        return true;
    case TRAFFIC_INTERNAL: /* includes a Delta, which is dispatched again as the whole request */
        break;
    }
    return false;
}
