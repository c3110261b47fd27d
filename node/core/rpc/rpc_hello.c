/* rpc_hello: both sides of the first words on a connection: which protocol, which cluster, who.
 * Nodes of different clusters never talk, whatever addresses they were given. */
#include "core/members/rollback_fork_detection.h"
#include "core/members/identity.h"
#include "core/members/members.h"
#include "core/members/rollback_detection.h"
#include "core/members/protocol_version.h"
#include "core/members/quorum_setting.h"
#include "core/rpc/rpc_priv.h"

#include <stdio.h>

static bool is_zero(struct slice bytes)
{
    for (size_t i = 0; i < bytes.size; i++)
        if (bytes.data[i] != 0)
            return false;
    return true;
}

/* Who is in no cluster yet can still come into this one. */
static bool same_cluster(const struct core *core, struct slice theirs)
{
    struct slice ours = slice_of(core->self.cluster, CLUSTER_ID_SIZE);
    return is_zero(theirs) || is_zero(ours) || slice_equal(ours, theirs);
}

struct blob *hello_params(const struct core *core, node_id callee)
{
    struct buf lineage = {0}, ancestries = {0};
    core->hooks->describe_lineage(core, callee, &lineage);
    struct blob *params = RPC_PARAMS(hello_ancestry_request,
                                     {.version_low = core->protocol.lets_in,
                                      .version_high = core->protocol.speaks,
                                      .cluster_name = slice_str(core->config.cluster_name),
                                      .cluster_id = slice_of(core->self.cluster, CLUSTER_ID_SIZE),
                                      .node = core->id,
                                      .session = core->session,
                                      .member = core->config.storing ? 2 : 1,
                                      .callee = callee,
                                      .remembered = progress_of(core, callee),
                                      .layout = core->self.layout_newest,
                                      .lineage = buf_slice(&lineage),
                                      .ancestries = forks_describe(core, callee, &ancestries)});
    buf_free(&lineage);
    buf_free(&ancestries);
    return params;
}

/* Returns false if the caller is no other member, or too old to describe its history. */
static bool read_greeting(const struct core *core, const struct inbound *inbound,
                          struct slice params, struct rpc_greeting *ret)
{
    struct hello_progress_request hello;
    struct hello_lineage_request full;
    if (!hello_progress_request_decode(params, &hello) || hello.member == 0 || hello.node == 0 ||
        hello.node == core->id)
        return false;
    *ret = (struct rpc_greeting){.node = hello.node,
                                 .session = hello.session,
                                 .stores = hello.member == 2,
                                 .has_memory = hello.callee == core->id,
                                 .layout = hello.layout,
                                 .host = inbound->from.host};
    if (ret->has_memory)
        ret->remembered = hello.remembered;
    if (hello_lineage_request_decode(params, &full))
        ret->lineage = full.lineage;
    return true;
}

/* Returns false if the sender of a reply is a member that is kept out
 * (core/view/abandoned_history_peers.h). */
static bool admits_callee(struct core *core, const char *host, struct slice result,
                          const struct hello_progress_reply *reply)
{
    struct hello_lineage_reply full;
    if (reply->node == 0 || reply->node == core->id)
        return true;
    const struct member *member = members_find(core, reply->node);
    struct rpc_greeting greeting = {.node = reply->node,
                                    .session = reply->session,
                                    .is_reply = true,
                                    .stores = member != NULL ? member->storing : reply->own.start != 0,
                                    .says_removed = reply->status == TOYSTORE_REMOVED,
                                    .has_memory = true,
                                    .remembered = reply->remembered,
                                    .layout = reply->layout,
                                    .host = host};
    if (hello_lineage_reply_decode(result, &full))
        greeting.lineage = full.lineage;
    return core->hooks->hear_lineage(core, &greeting);
}

/* Returns the counters of this node that a member's Hello reports, if this node confirms them. */
static struct node_progress confirm_progress(struct core *core, struct slice params)
{
    struct hello_progress_request hello;
    struct hello_ancestry_request full;
    if (!hello_progress_request_decode(params, &hello) || hello.member == 0)
        return (struct node_progress){0};
    struct fork_greeting greeting = {.from = hello.node};
    if (hello.callee == core->id)
        greeting.remembered = hello.remembered;
    if (hello_ancestry_request_decode(params, &full))
        greeting.ancestries = full.ancestries;
    forks_hear(core, &greeting);
    forks_remember(core, &greeting);
    if (hello.callee != core->id ||
        !progress_hear_of_self(core, hello.node, hello.remembered, hello.layout))
        return (struct node_progress){0};
    return hello.remembered;
}

/* Stops a node that is still starting, if its directory is behind a process that runs elsewhere. It
 * has then served nothing, and must not report a loss either. */
static bool stops_as_duplicate(struct core *core, const struct hello_progress_reply *reply)
{
    struct address other = {.port = (uint16_t)reply->port};
    snprintf(other.host, sizeof other.host, "%.*s", (int)min_size(reply->host.size, HOST_SIZE_MAX),
             (const char *)reply->host.data);
    if (core->started || other.port == 0 || address_equal(&other, &core->self.rpc) ||
        progress_has_reached(core, reply->remembered))
        return false;
    identity_stop_duplicate(core, &other);
    return true;
}

void hello_hear_reply(struct core *core, const char *host, struct slice result)
{
    struct hello_progress_reply reply;
    if (!hello_progress_reply_decode(result, &reply) || reply.status == TOYSTORE_MISMATCH ||
        !same_cluster(core, reply.cluster_id) || stops_as_duplicate(core, &reply) ||
        !admits_callee(core, host, result, &reply) || reply.status == TOYSTORE_REMOVED)
        return;
    struct fork_greeting greeting = {.from = reply.node, .remembered = reply.remembered};
    struct hello_ancestry_reply full;
    if (hello_ancestry_reply_decode(result, &full))
        greeting.ancestries = full.ancestries;
    forks_hear(core, &greeting);
    if (reply.status == TOYSTORE_OK) /* else this member's memory may be evidence of a restore */
        progress_hear(core, reply.node, reply.own, reply.confirmed);
    forks_remember(core, &greeting);
    progress_hear_of_self(core, reply.node, reply.remembered, reply.layout);
    struct hello_quorum_reply quorum;
    if (hello_quorum_reply_decode(result, &quorum))
        quorum_setting_hear(core, quorum.cluster_id, quorum.quorum_revision);
}

/* False: no word in common, or one that the cluster has left behind; `error` says the way out. */
static bool judge_versions(const struct core *core, const struct hello_request *hello, char *error,
                           size_t error_size)
{
    const struct protocol *protocol = &core->protocol;
    if (hello->version_low <= protocol->speaks && hello->version_high >= protocol->lets_in)
        return true;
    if (hello->version_high >= PROTOCOL_VERSION_LOW && hello->version_high < protocol->lets_in)
        snprintf(error, error_size,
                 "this cluster has moved to protocol version %u, but the connecting toystore "
                 "supports only up to %u; upgrade it to the cluster's version",
                 protocol->lets_in, hello->version_high);
    else
        snprintf(error, error_size,
                 "this node supports protocol versions %u to %u, but the connecting toystore %u to "
                 "%u; first upgrade %s to a version that supports both",
                 protocol->lets_in, protocol->speaks, hello->version_low, hello->version_high,
                 hello->version_low > protocol->speaks ? "this node" : "the connecting toystore");
    return false;
}

static enum toystore_status judge_request(const struct core *core,
                                          const struct hello_request *hello, char *error,
                                          size_t error_size)
{
    *error = 0;
    if (!judge_versions(core, hello, error, error_size))
        return TOYSTORE_MISMATCH;
    if (!slice_equal(hello->cluster_name, slice_str(core->config.cluster_name)) &&
        hello->cluster_name.size > 0)
        snprintf(error, error_size, "this is cluster \"%s\", not \"%.*s\"",
                 core->config.cluster_name, (int)min_size(hello->cluster_name.size, NAME_SIZE_MAX),
                 (const char *)hello->cluster_name.data);
    else if (!same_cluster(core, hello->cluster_id))
        snprintf(error, error_size,
                 "this is a different cluster that is also named \"%s\"; to join it, start the "
                 "node with an empty data directory",
                 core->config.cluster_name);
    if (*error)
        return TOYSTORE_MISMATCH;
    if (hello->node == 0 && core->hooks->covers_session(core, &hello->session)) {
        snprintf(error, error_size, "the caller's clock is more than a week behind; correct it");
        return TOYSTORE_RETIRED;
    }
    if (hello->node == 0 || !gone_is(core, hello->node))
        return TOYSTORE_OK;
    snprintf(error, error_size, CORE_GONE_MESSAGE);
    return TOYSTORE_REMOVED;
}

void hello_serve(struct core *core, struct inbound *inbound, const struct rpc_origin *origin,
                 struct slice params)
{
    struct hello_request hello;
    struct node_progress confirmed = {0};
    char error[256];
    if (!hello_request_decode(params, &hello)) {
        rpc_fail(core, origin, TOYSTORE_INVALID, "malformed Hello");
        return;
    }
    enum toystore_status status = judge_request(core, &hello, error, sizeof error);
    struct rpc_greeting greeting;
    bool has_greeting = read_greeting(core, inbound, params, &greeting);
    if (status == TOYSTORE_REMOVED && has_greeting && greeting.has_memory)
        core->hooks->hear_removed(core, &greeting);
    if (status == TOYSTORE_OK && has_greeting && !core->hooks->hear_lineage(core, &greeting)) {
        status = TOYSTORE_BUSY;
        snprintf(error, sizeof error,
                 "the caller knows changes of the cluster that a restore may have abandoned; see "
                 "toystore status on this node");
    } else if (status == TOYSTORE_OK) {
        /* Who calls for the first time sends nothing before it has read what holds here. */
        uint64_t told = inbound->greeted ? inbound->lets_in : core->protocol.agreed;
        inbound->lets_in = (uint32_t)max_u64(hello.version_low, told);
        inbound->speaks = hello.version_high;
        inbound->greeted = true;
        inbound->member = hello.node != 0 ? hello.member : 0;
        inbound->node = inbound->member > 0 ? hello.node : 0;
        inbound->session = hello.session;
        confirmed = confirm_progress(core, params);
    } else {
        /* A supervisor may start a removed member again and again. */
        bool again = status == TOYSTORE_REMOVED && !gone_refuse(core, hello.node);
        core_log(core, again ? LOG_DEBUG : LOG_WARNING, "refused a Hello from %s:%u: %s",
                 inbound->from.host, inbound->from.port, error);
    }
    const struct member *caller = hello.node != core->id ? members_find(core, hello.node) : NULL;
    struct address runs_at =
        caller != NULL && caller->state == TOYSTORE_ALIVE ? caller->rpc : (struct address){0};
    struct buf lineage = {0}, items = {0};
    struct wire_list ancestries = {0};
    if (hello.member != 0 && status != TOYSTORE_MISMATCH) {
        core->hooks->describe_lineage(core, hello.node, &lineage);
        ancestries = forks_describe(core, hello.node, &items);
    }
    RPC_REPLY(core, origin, hello_quorum_reply,
              {.status = (uint32_t)status,
               .message = slice_str(error),
               .version = core->protocol.agreed,
               .cluster_id = slice_of(core->self.cluster, CLUSTER_ID_SIZE),
               .node = core->id,
               .session = core->session,
               .partitions = core->partitions,
               .replicas = core->replicas,
               .wall_us = core->wall_us > 0 ? (uint64_t)core->wall_us : 0,
               .cluster_us = core_cluster_us(core),
               .own = progress_own(core),
               .confirmed = confirmed,
               .remembered = progress_of(core, hello.node),
               .layout = core->self.layout_newest,
               .host = slice_str(runs_at.host),
               .port = runs_at.port,
               .lineage = buf_slice(&lineage),
               .ancestries = ancestries,
               .quorum_revision = quorum_setting_revision(core)});
    buf_free(&lineage);
    buf_free(&items);
}

/* Has the cluster left this process behind, or something that it lets in? An asleep member that is
 * back may not know yet what was agreed on: the Hello of its next connection tells it. */
bool hello_outdated(const struct core *core, const struct inbound *inbound)
{
    return inbound->greeted && (inbound->speaks < core->protocol.lets_in ||
                                (inbound->member > 0 && inbound->lets_in < core->protocol.agreed));
}

enum toystore_status hello_check_reply(const struct core *core, node_id expected,
                                       struct slice result, struct hello_reply *ret, char *error,
                                       size_t error_size)
{
    if (!hello_reply_decode(result, ret)) {
        snprintf(error, error_size, "malformed reply to Hello");
        return TOYSTORE_INVALID;
    }
    if (ret->status == TOYSTORE_BUSY ||
        (ret->status != TOYSTORE_MISMATCH && core->hooks->keeps_out(core, ret->node))) {
        snprintf(error, error_size, "it may have another history of this cluster");
        return TOYSTORE_BUSY;
    }
    if (ret->status == TOYSTORE_REMOVED) { /* an older member's text advises erasing the data */
        snprintf(error, error_size, CORE_GONE_MESSAGE);
        return TOYSTORE_REMOVED;
    }
    if (ret->status != TOYSTORE_OK) {
        snprintf(error, error_size, "%.*s", (int)min_size(ret->message.size, error_size - 1),
                 (const char *)ret->message.data);
        return TOYSTORE_MISMATCH;
    }
    if (ret->version < PROTOCOL_VERSION_LOW || ret->version > core->protocol.speaks) {
        snprintf(error, error_size,
                 "it uses protocol version %u, but this process supports only %u to %u",
                 ret->version, PROTOCOL_VERSION_LOW, core->protocol.speaks);
        return TOYSTORE_MISMATCH;
    }
    if (!same_cluster(core, ret->cluster_id)) {
        snprintf(error, error_size, "it belongs to a different cluster that is also named \"%s\"",
                 core->config.cluster_name);
        return TOYSTORE_MISMATCH;
    }
    if (expected != 0 && ret->node != expected) {
        snprintf(error, error_size, "a different node now has this address");
        return TOYSTORE_UNAVAILABLE;
    }
    if (core->partitions != 0 && ret->partitions != 0 && ret->partitions != core->partitions) {
        snprintf(error, error_size, "it has %u partitions, not %u", ret->partitions,
                 core->partitions);
        return TOYSTORE_MISMATCH;
    }
    return TOYSTORE_OK;
}
