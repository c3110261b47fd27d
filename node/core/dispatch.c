/* dispatch: see dispatch.h. */
#include "core/dispatch.h"

#include "core/admin_log/admin_log.h"
#include "core/ask/ask.h"
#include "core/check/check.h"
#include "core/client_traffic.h"
#include "core/collect/collect.h"
#include "core/coord/lead.h"
#include "core/coord/relay/chunk_relay_serve.h"
#include "core/delegate/directory_delegation.h"
#include "core/history/snapshot_audit.h"
#include "core/history/cluster_snapshots.h"
#include "core/lease/dir_change_log.h"
#include "core/lease/directory_change_subscriptions.h"
#include "core/lease/key_lease_grant.h"
#include "core/version/negotiate.h"
#include "core/move/initial_copy.h"
#include "core/move/move.h"
#include "core/coord/usage/directory_usage_and_quotas.h"
#include "core/move/quorum_change.h"
#include "core/quota/counter.h"
#include "core/repair/entropy.h"
#include "core/repair/directory_usage_serve.h"
#include "core/repair/fault_tolerance_survey_serve.h"
#include "core/replica/keys_awaiting_consensus.h"
#include "core/replica/tree.h"
#include "core/report/lost_data.h"
#include "core/retire/open_file_query.h"
#include "core/retire/retire.h"
#include "core/swim/swim.h"
#include "core/view/view.h"
#include "wire/methods.h"

/* Also the handler of Hello, which belongs to a connection and is served by rpc/rpc_serve.c. */
static void refuse_method(struct core *core, const struct rpc_request *request)
{
    rpc_fail(core, &request->origin, TOYSTORE_NO_METHOD, "no such method");
}

/* The & keeps a row with a NULL handler from compiling. */
#define M(constant, name, request, reply, handler, ...) [METHOD_##constant] = &(handler),
typedef void handler_fn(struct core *core, const struct rpc_request *request);
static handler_fn *const handlers[METHOD_COUNT] = {[METHOD_NONE] = refuse_method, METHODS(M)};
#undef M

void dispatch_request(struct core *core, const struct rpc_request *received)
{
    assert(received->method < METHOD_COUNT);
    const struct method_properties *method = &wire_methods[received->method];
    struct rpc_request timed = *received, *request = &timed;
    if (!timed.origin.is_load && !timed.origin.is_client) { /* not again if it was parked */
        timed.origin.is_load = method->top == TOP_COUNTED;
        timed.origin.size = (uint32_t)timed.params.size;
        timed.origin.began_us = core->now_us;
        if (timed.method == METHOD_TRANSFER)
            relay_on_transfer(core, request);
    }
    timed.origin.is_client = is_client_traffic(request);
    if (timed.origin.is_client)
        pace_on_client_request(core);
    bool needs_store = method->server == SERVER_STORAGE || method->server == SERVER_REPLICA;
    if (needs_store && !core->config.storing)
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "this member stores nothing");
    else if (method->server == SERVER_REPLICA && view_partition_count(core) == 0)
        rpc_fail(core, &request->origin, TOYSTORE_UNAVAILABLE, "this member stores nothing");
    else
        handlers[request->method](core, request);
}
