/* rpc_serve: who calls: connections in, what they may ask, and the dispatch of what they do.
 *
 * enters from: core.c; leaves to: the handlers, by the hook `request`. */
#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/rpc/outdated_clients.h"
#include "core/rpc/rpc_priv.h"
#include "rules/credential_access_scope.h"
#include "wire/methods.h"

#include <stdio.h>
#include <stdlib.h>

/* One that this node does not understand allows nothing. */
static struct access_scope *right_of(const char *name)
{
    struct access_scope *right = name ? base_alloc(sizeof *right) : NULL;
    if (right && !access_scope_parse(slice_str(name), right))
        *right = (struct access_scope){.size = ACCESS_SCOPE_KEY_MAX};
    return right;
}

static void inbound_free(struct inbound *inbound)
{
    if (inbound)
        free(inbound->right);
    free(inbound);
}

void inbound_opened(struct core *core, const struct core_event *event)
{
    struct rpc *rpc = core->rpc;
    uint64_t conn = event->conn;
    const struct address *from = &event->from;
    if (rpc->inbounds.count >= INBOUND_CONNS_MAX) {
        core_log(core, LOG_WARNING, "refused a connection from %s:%u: too many are open",
                 from->host, from->port);
        core_act(core, ACTION_CLOSE)->conn = conn;
        return;
    }
    struct inbound *inbound = base_alloc(sizeof *inbound);
    *inbound = (struct inbound){.conn = conn,
                                .from = *from,
                                .client_only = event->client_only,
                                .right = right_of(event->right),
                                .session = core->session};
    map_put(&rpc->inbounds, slice_u64(&conn), inbound);
}

bool inbound_closed(struct core *core, uint64_t conn)
{
    struct inbound *inbound = map_remove(&core->rpc->inbounds, slice_u64(&conn));
    inbound_free(inbound);
    return inbound != NULL;
}

static void close_garbage(struct core *core, struct inbound *inbound)
{
    core_log(core, LOG_WARNING, "%s:%u sent a malformed request; connection closed",
             inbound->from.host, inbound->from.port);
    core_act(core, ACTION_CLOSE)->conn = inbound->conn;
    inbound_closed(core, inbound->conn);
}

/* OK, or why this request is not served, in *ret_why. */
static enum toystore_status admit(const struct core *core, const struct inbound *inbound,
                                  enum wire_method method, const char **ret_why)
{
    const struct rpc *rpc = core->rpc;
    enum method_gate gate = wire_methods[method].gate;
    if (method == METHOD_NONE) {
        *ret_why = "no such method";
        return TOYSTORE_NO_METHOD;
    }
    if (!core->started && !(core->greets && method == METHOD_HELLO)) {
        *ret_why = "this node is still reading its data directory";
        return TOYSTORE_UNAVAILABLE;
    }
    if (core->clean_marked || (core->stopping && wire_methods[method].server == SERVER_UNSTOPPED)) {
        *ret_why = "this node is shutting down";
        return TOYSTORE_STOPPING;
    }
    if (inbound->client_only && gate > GATE_CLIENT_CERT) {
        *ret_why = "a client certificate permits only Report and the Coordinate methods";
        return TOYSTORE_INVALID;
    }
    if (inbound->right && gate == GATE_CLIENT_CERT) {
        *ret_why = "a limited certificate permits only the Coordinate methods";
        return TOYSTORE_INVALID;
    }
    if (gate > GATE_ANY && (!inbound->greeted || (gate == GATE_MEMBER && inbound->member == 0))) {
        *ret_why = gate == GATE_MEMBER ? "only members may call this method"
                                       : "this method needs a Hello first";
        return TOYSTORE_INVALID;
    }
    if (hello_outdated(core, inbound) && method != METHOD_HELLO) {
        *ret_why = "this cluster has moved to a newer protocol version; upgrade this program";
        return TOYSTORE_MISMATCH;
    }
    if (rpc->inbound_open > RPC_INBOUND_MAX || inbound->open_count > INBOUND_PER_CONN_MAX) {
        *ret_why = "too many requests are in progress; try again";
        return TOYSTORE_BUSY;
    }
    return TOYSTORE_OK;
}

void inbound_frame(struct core *core, struct inbound *inbound, struct blob *bytes)
{
    struct frame frame;
    if (!frame_decode(blob_slice(bytes), &frame) || frame.type == FRAME_ANSWER) {
        close_garbage(core, inbound);
        return;
    }
    bool outdated = hello_outdated(core, inbound) && frame.method != METHOD_HELLO;
    bool kept_out = frame.method != METHOD_HELLO && core->hooks->keeps_out(core, inbound->node);
    if ((inbound->node != 0 && gone_is(core, inbound->node)) || kept_out ||
        (outdated && inbound->open_count == 0)) {
        core_act(core, ACTION_CLOSE)->conn = inbound->conn; /* the next Hello tells it why */
        inbound_closed(core, inbound->conn);
        return;
    }
    if (frame.method == METHOD_HELLO)
        outdated_clients_on_hello(core, inbound->from.host, frame.params);
    const char *why = "";
    struct rpc_request request = {
        .origin = {.conn = inbound->conn, .id = frame.id, .notify = frame.type == FRAME_NOTIFY},
        .from = inbound->node,
        .session = inbound->session,
        .right = inbound->right,
        .method = frame.method,
        .params = frame.params,
        .frame = bytes};
    core->rpc->inbound_open++;
    core->rpc->served++;
    inbound->open_count++;
    enum toystore_status status = admit(core, inbound, frame.method, &why);
    if (status != TOYSTORE_OK)
        rpc_fail(core, &request.origin, status, why);
    else if (frame.method == METHOD_HELLO)
        hello_serve(core, inbound, &request.origin, frame.params);
    else
        core->hooks->request(core, &request);
}

/* ---- protocol versions ---- */

void rpc_let_in(struct core *core, uint32_t version)
{
    if (protocol_raise_minimum(core, version))
        peers_greet_again(core);
}

bool rpc_agreed(struct core *core, uint32_t version)
{
    uint32_t before = core->protocol.lets_in;
    bool news = protocol_activate(core, version);
    if (core->protocol.lets_in != before)
        peers_greet_again(core);
    return news;
}

/* What outdated callers have begun here ends first. */
uint32_t rpc_lets_in(const struct core *core)
{
    const struct protocol *protocol = &core->protocol;
    MAP_EACH(entry, &core->rpc->inbounds)
    {
        const struct inbound *inbound = entry->value;
        if (inbound->greeted && inbound->speaks < protocol->lets_in && inbound->open_count != 0)
            return protocol->agreed;
    }
    return protocol->lets_in_noted;
}

uint32_t rpc_guest(const struct core *core, char *ret_name, size_t name_size)
{
    const struct inbound *oldest = NULL;
    *ret_name = '\0';
    MAP_EACH(entry, &core->rpc->inbounds)
    {
        const struct inbound *inbound = entry->value;
        if (inbound->greeted && inbound->speaks < core->protocol.speaks &&
            (oldest == NULL || inbound->speaks < oldest->speaks))
            oldest = inbound;
    }
    if (oldest == NULL)
        return core->protocol.speaks;
    const struct member *member = members_find(core, oldest->node);
    const char *name = members_name(core, oldest->node);
    if (member != NULL)
        snprintf(ret_name, name_size, "%s", name);
    else if (name != NULL) /* a frozen process keeps its connections; its name may be reused */
        snprintf(ret_name, name_size, "the silent client %s", name);
    else
        snprintf(ret_name, name_size, "toystore at %s:%u", oldest->from.host, oldest->from.port);
    return oldest->speaks;
}

void inbounds_free(struct rpc *rpc)
{
    MAP_EACH(entry, &rpc->inbounds)
    inbound_free(entry->value);
    map_free(&rpc->inbounds);
}

bool rpc_conn_is_open(const struct core *core, uint64_t conn)
{
    return map_get(&core->rpc->inbounds, slice_u64(&conn)) != NULL;
}

const char *rpc_conn_host(const struct core *core, uint64_t conn)
{
    const struct inbound *inbound = map_get(&core->rpc->inbounds, slice_u64(&conn));
    return inbound != NULL ? inbound->from.host : "";
}

bool rpc_session_is_connected(const struct core *core, const struct session *session)
{
    MAP_EACH(entry, &core->rpc->inbounds)
    {
        const struct inbound *inbound = entry->value;
        if (inbound->greeted && session_compare(&inbound->session, session) == 0)
            return true;
    }
    return false;
}
