/* dispatch: see dispatch.h. */
#include "core/dispatch.h"

#include "core/admin_log/admin_log.h"
#include "core/ask/ask.h"
#include "core/check/check.h"
#include "core/client_traffic.h"
#include "core/collect/collect.h"
#include "core/coord/lead.h"
#include "core/coord/relay/relay_serve.h"
#include "core/delegate/delegate.h"
#include "core/history/audit.h"
#include "core/history/history.h"
#include "core/lease/name_log.h"
#include "core/lease/subscriptions.h"
#include "core/lease/grant.h"
#include "core/version/negotiate.h"
#include "core/move/initial_copy.h"
#include "core/move/move.h"
#include "core/quota/counter.h"
#include "core/repair/entropy.h"
#include "core/repair/sum_serve.h"
#include "core/repair/survey_serve.h"
#include "core/replica/unsettled.h"
#include "core/replica/tree.h"
#include "core/report/lost_data.h"
#include "core/retire/in_use.h"
#include "core/retire/retire.h"
#include "core/swim/swim.h"
#include "core/view/view.h"

/* Methods that read or write what a storing member keeps. */
static bool needs_store(enum wire_method method)
{
    switch (method) {
    case METHOD_GET:
    case METHOD_PART:
    case METHOD_LEASE:
    case METHOD_WATCH:
    case METHOD_FOLLOW:
    case METHOD_NAME_LOG:
    case METHOD_PREPARE:
    case METHOD_PUT:
    case METHOD_PUT_TELL:
    case METHOD_DELTA:
    case METHOD_SETTLED:
    case METHOD_HINT_PUT:
    case METHOD_TRANSFER:
    case METHOD_RELAY:
    case METHOD_LEAD:
    case METHOD_TREE:
    case METHOD_SUBTREE:
    case METHOD_COMPARE:
    case METHOD_ROOTS:
    case METHOD_AUDIT:
    case METHOD_AUDIT_ROOTS:
    case METHOD_FETCH:
    case METHOD_COPY:
    case METHOD_RAISE:
    case METHOD_COLLECT:
    case METHOD_REPAIR:
    case METHOD_SYNC:
    case METHOD_ROOM:
    case METHOD_FORWARD:
    case METHOD_LIST:
    case METHOD_LEASE_LIST:
    case METHOD_SUM:
    case METHOD_STORED:
    case METHOD_SCAN:
    case METHOD_WRITERS:
    case METHOD_USE:
    case METHOD_ROUND:
    case METHOD_DRAIN:
    case METHOD_MISSING:
    case METHOD_ENDED:
    case METHOD_LOOK:
    case METHOD_SIZES:
    case METHOD_SEAL:
    case METHOD_BARRIER:
    case METHOD_DURABLE:
    case METHOD_BODY:
    case METHOD_KEEPS:
    case METHOD_LINK:
    case METHOD_HEAD:
        return true;
    default:
        return false;
    }
}

/* A method without a handler is answered with NO_METHOD. */
typedef void handler(struct core *core, const struct rpc_request *request);
static handler *const handlers[METHOD_COUNT] = {
    [METHOD_EXCHANGE] = swim_handle_exchange,
    [METHOD_EMPTY] = move_handle_empty,
    [METHOD_GET] = replica_handle,
    [METHOD_PART] = replica_handle,
    [METHOD_LEASE] = replica_handle,
    [METHOD_WATCH] = replica_handle,
    [METHOD_RECALL] = delegate_handle_recall,
    [METHOD_RETURN_LEASES] = grant_handle_return,
    [METHOD_FOLLOW] = subscriptions_handle_follow,
    [METHOD_CHANGED] = subscriptions_handle_changed,
    [METHOD_NAME_LOG] = name_log_handle,
    [METHOD_PREPARE] = replica_handle,
    [METHOD_PUT] = replica_handle,
    [METHOD_PUT_TELL] = replica_handle,
    [METHOD_DELTA] = replica_handle_delta,
    [METHOD_TOLD] = ask_handle_told,
    [METHOD_SETTLED] = replica_handle,
    [METHOD_HINT_PUT] = replica_handle,
    [METHOD_TRANSFER] = replica_handle,
    [METHOD_RELAY] = relay_handle,
    [METHOD_SYNC] = replica_handle,
    [METHOD_BODY] = replica_handle,
    [METHOD_KEEPS] = replica_handle,
    [METHOD_LINK] = replica_handle,
    [METHOD_HEAD] = replica_handle,
    [METHOD_LEAD] = lead_handle,
    [METHOD_TREE] = tree_handle,
    [METHOD_SUBTREE] = tree_handle,
    [METHOD_COMPARE] = tree_handle,
    [METHOD_ROOTS] = entropy_handle_roots,
    [METHOD_AUDIT] = audit_handle,
    [METHOD_AUDIT_ROOTS] = audit_handle_roots,
    [METHOD_FETCH] = tree_handle,
    [METHOD_COPY] = initial_copy_handle,
    [METHOD_RAISE] = move_handle_raise,
    [METHOD_COLLECT] = collect_handle,
    [METHOD_REPAIR] = coord_repair_handle,
    [METHOD_ROOM] = room_handle,
    [METHOD_FORWARD] = coord_put_handle,
    [METHOD_LIST] = list_handle,
    [METHOD_LEASE_LIST] = list_handle,
    [METHOD_SUM] = sum_handle,
    [METHOD_STORED] = stored_handle,
    [METHOD_SCAN] = scan_handle,
    [METHOD_WRITERS] = writers_handle,
    [METHOD_CHECK] = check_handle,
    [METHOD_USE] = counter_handle,
    [METHOD_LAYOUT] = view_handle_layout,
    [METHOD_HOLDING] = move_handle_holding,
    [METHOD_RETIRED] = retire_handle,
    [METHOD_ENDED] = retire_handle_ended,
    [METHOD_IN_USE] = in_use_handle,
    [METHOD_PROTOCOL] = negotiate_handle,
    [METHOD_WANT] = negotiate_handle_want,
    [METHOD_SEAL] = history_handle_seal,
    [METHOD_BARRIER] = history_handle_barrier,
    [METHOD_DURABLE] = replica_handle,
    [METHOD_CHANGE] = move_handle_change,
    [METHOD_LOG] = admin_log_handle,
    [METHOD_CALL] = client_handle,
    [METHOD_COORDINATE_GET] = client_handle,
    [METHOD_COORDINATE_PUT] = client_handle,
    [METHOD_COORDINATE_DELETE] = client_handle,
    [METHOD_COORDINATE_LIST] = client_handle,
    [METHOD_LOOK] = report_look_handle,
    [METHOD_SIZES] = report_sizes_handle,
    [METHOD_REPORT] = report_handle,
    [METHOD_ROUND] = entropy_round_handle,
    [METHOD_DRAIN] = report_drain_handle,
    [METHOD_MISSING] = survey_handle,
};

/* Methods that read or write data, as opposed to the periodic ones of an idle cluster. */
static bool is_load(enum wire_method method)
{
    static const bool methods[METHOD_COUNT] = {
        [METHOD_GET] = true,      [METHOD_PART] = true,     [METHOD_LEASE] = true,
        [METHOD_WATCH] = true,    [METHOD_HEAD] = true,     [METHOD_BODY] = true,
        [METHOD_FETCH] = true,    [METHOD_LIST] = true,     [METHOD_LEASE_LIST] = true,
        [METHOD_SUM] = true,      [METHOD_SCAN] = true,     [METHOD_PREPARE] = true,
        [METHOD_PUT] = true,      [METHOD_PUT_TELL] = true, [METHOD_DELTA] = true,
        [METHOD_HINT_PUT] = true, [METHOD_TRANSFER] = true, [METHOD_LINK] = true,
        [METHOD_SYNC] = true,     [METHOD_COPY] = true};
    return method < METHOD_COUNT && methods[method];
}

void dispatch_request(struct core *core, const struct rpc_request *received)
{
    struct rpc_request timed = *received, *request = &timed;
    if (!timed.origin.is_load && !timed.origin.is_client) { /* not again if it was parked */
        timed.origin.is_load = is_load(timed.method);
        timed.origin.size = (uint32_t)timed.params.size;
        timed.origin.began_us = core->now_us;
        if (timed.method == METHOD_TRANSFER)
            relay_on_transfer(core, request);
    }
    timed.origin.is_client = is_client_traffic(request);
    if (timed.origin.is_client)
        pace_on_client_request(core);
    handler *serve = request->method < METHOD_COUNT ? handlers[request->method] : NULL;
    if (needs_store(request->method) && !core->config.storing)
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "this member stores nothing");
    else if (serve == NULL)
        rpc_fail(core, &request->origin, TOYSTORE_NO_METHOD, "no such method");
    else
        serve(core, request);
}
