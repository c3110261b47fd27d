/* move_force: the check of chunk bodies before a forced removal (PROTOCOL 8). A replica that has
 * caught up on a partition has its heads, but the only body of a chunk may still be on the dead
 * member. The removal is therefore safe only if no remaining node lacks a body. */
#include "core/members/members.h"
#include "core/move/move_priv.h"

#include <stdio.h>
#include <stdlib.h>

static const char *name_of(const struct core *core, node_id id)
{
    const struct member *member = members_find(core, id);
    return member != NULL ? member->name : "a storage node";
}

enum toystore_status move_force_judge(const struct core *core, const struct rpc_answer *answers,
                                      size_t count, char *message, size_t size)
{
    enum toystore_status status = TOYSTORE_OK;
    for (size_t i = 0; i < count && status != TOYSTORE_CONFLICT; i++) {
        const char *name = name_of(core, answers[i].from);
        struct missing_reply reply;
        if (answers[i].status != TOYSTORE_OK || !missing_reply_decode(answers[i].result, &reply) ||
            reply.status != TOYSTORE_OK) {
            status = TOYSTORE_BUSY;
            snprintf(message, size,
                     "cannot check that %s has all its chunks, because it does not answer; repeat "
                     "the command, or add --accept-loss",
                     name);
        } else if (reply.blocked > 0) {
            status = TOYSTORE_CONFLICT;
            snprintf(message, size,
                     "%s cannot get %llu of its chunks from the running nodes, so this member may "
                     "have their last copy; if it cannot be brought back, add --accept-loss",
                     name, (unsigned long long)reply.blocked);
        } else if (reply.untried > 0) {
            status = TOYSTORE_BUSY;
            snprintf(message, size,
                     "%s has yet to fetch %llu chunks, and this member may have the last copy of "
                     "some; wait until toystore disks shows none missing, or add --accept-loss",
                     name, (unsigned long long)reply.untried);
        }
    }
    return status;
}

void move_force_ask(struct core *core, members_done_fn *done, uint64_t handle)
{
    size_t count, alive = 0;
    node_id *nodes = layout_ids(view_newest(core), &count);
    nodes = base_realloc(nodes, (count + 1) * sizeof *nodes);
    for (size_t i = 0; i < count; i++)
        if (nodes[i] != core->id && members_alive(core, nodes[i]) && rpc_reachable(core, nodes[i]))
            nodes[alive++] = nodes[i];
    nodes[alive++] = core->id;
    members_call(core, nodes, alive, METHOD_MISSING,
                 RPC_PARAMS(missing_request, {.asker = core->id}), REPLICA_TIMEOUT_MS, done,
                 handle);
    free(nodes);
}
