#include "core/client_traffic.h"

#include "core/state/pace.h"
#include "rules/key.h"

/* Nodes, mounts and commands that wait read these keys periodically, even when nobody uses files.
 */
static bool is_housekeeping(struct slice key)
{
    return key_has_prefix(key, KEY_RESERVED "/config/") || key_has_prefix(key, KEY_LAYOUTS) ||
           key_has_prefix(key, KEY_SESSIONS) || key_has_prefix(key, KEY_QUOTA_USE) ||
           slice_equal(key, slice_str(KEY_BACKUP));
}

/* The sweep reads one of these for each large file, and must not take itself for a client. A client
 * that reads them also reads a name, or chunks. */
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
    switch (request->method) {
    case METHOD_GET:
        return get_request_decode(request->params, &get) && !is_housekeeping(get.key) &&
               !describes_file(get.key);
    case METHOD_LEASE:
    case METHOD_WATCH:
        return get_request_decode(request->params, &get) && !is_housekeeping(get.key);
    case METHOD_PUT: /* a round that only settles a key, as in a catch-up, is on nobody's behalf */
    case METHOD_PUT_TELL:
        return put_request_decode(request->params, &put) && put.on_behalf.sequence != 0 &&
               !is_housekeeping(put.key);
    case METHOD_FORWARD:
        return forward_request_decode(request->params, &forward) && !is_housekeeping(forward.key);
    case METHOD_TRANSFER:
        return transfer_request_decode(request->params, &transfer) &&
               transfer.reason == TRANSFER_IMMUTABLE;
    case METHOD_SUM:
        return !paced_sum_request_decode(request->params, &sum) || sum.priority == PACE_FOREGROUND;
    case METHOD_PART:
    case METHOD_HEAD:
    case METHOD_LINK:
    case METHOD_HINT_PUT:
    case METHOD_SYNC:
    case METHOD_LIST:
    case METHOD_LEASE_LIST:
        return true;
    default: /* a Delta is served again as the request that it stands for */
        return false;
    }
}
