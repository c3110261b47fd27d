/* open_file_query: both sides of the InUse request; see open_file_query.h. */
#include "core/retire/open_file_query.h"

#include "core/members/members.h"
#include "core/retire/retire.h"
#include "core/retire/retire_priv.h"
#include "core/view/view.h"

#include <stdlib.h>

void in_use_set_open_files(struct core *core, in_use_open_fn *is_open, void *arg)
{
    core->retire->is_open = is_open;
    core->retire->is_open_arg = arg;
}

static bool is_alive_here(const struct core *core, const struct session *session)
{
    return session_is_own(core, session) || rpc_session_is_connected(core, session);
}

void in_use_handle(struct core *core, const struct rpc_request *request)
{
    const struct retire *retire = core->retire;
    struct in_use_request in;
    struct session_item item;
    uint64_t alive = 0, own = 0;
    bool valid =
        in_use_request_decode(request->params, &in) && in.sessions.count <= IN_USE_SESSIONS_MAX;
    struct cursor cursor = cursor_of(valid ? in.sessions.items : slice_of(NULL, 0));
    for (uint32_t i = 0; valid && i < in.sessions.count; i++) {
        valid = session_item_read(&cursor, &item);
        if (valid && is_alive_here(core, &item.session))
            alive |= (uint64_t)1 << i;
        if (valid && session_is_own(core, &item.session))
            own |= (uint64_t)1 << i;
    }
    if (!valid) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed InUse");
        return;
    }
    struct toystore_op file = op_to_public(in.file);
    bool has_run_long = core->now_us - retire->started_us >= retire_probes_us(core, SWEEP_PROBES);
    bool is_open = retire->is_open != NULL && retire->is_open(retire->is_open_arg, &file);
    /* A mount publishes chunks only from an open file, or from the backlog of a delegation. */
    bool has_finished = retire->is_open != NULL && !is_open && !core->hooks->has_backlog(core);
    RPC_REPLY(core, &request->origin, in_use_finished_reply,
              {.status = TOYSTORE_OK,
               .open = is_open,
               .alive = alive,
               .restarted = core->config.storing && core->nonce_count > 1,
               .has_run_long = core->config.storing && has_run_long,
               .finished = has_finished ? own : 0});
}

node_id *in_use_members(const struct core *core, size_t *ret_count)
{
    size_t member_count;
    node_id *members = view_everybody(core, &member_count);
    members = base_realloc(members, (member_count + members_count(core)) * sizeof *members);
    for (size_t i = 0; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        bool is_fenced = !members_alive(core, member->id) && retire_noted(core, &member->session);
        if (!member->storing && member->state != TOYSTORE_LEFT && !is_fenced)
            members[member_count++] = member->id;
    }
    *ret_count = member_count;
    return members;
}

void in_use_ask(struct core *core, const struct op_id *file, const struct session *sessions,
                size_t count, members_done_fn *done, uint64_t handle)
{
    size_t member_count;
    struct buf items = {0};
    assert(count <= IN_USE_SESSIONS_MAX);
    node_id *members = in_use_members(core, &member_count);
    for (size_t i = 0; i < count; i++)
        session_item_encode(&items, &(struct session_item){.session = sessions[i]});
    members_call(core, members, member_count, METHOD_IN_USE,
                 RPC_PARAMS(in_use_request,
                            {.file = *file, .sessions = {(uint32_t)count, buf_slice(&items)}}),
                 REPLICA_TIMEOUT_MS, done, handle);
    buf_free(&items);
    free(members);
}

struct in_use in_use_evaluate(const struct rpc_answer *answers, size_t count)
{
    struct in_use found = {.answered = true};
    bool restarted = false, has_run_long = false;
    for (size_t i = 0; i < count; i++) {
        struct in_use_reply reply;
        if (answers[i].status != TOYSTORE_OK || !in_use_reply_decode(answers[i].result, &reply) ||
            reply.status != TOYSTORE_OK) {
            found.answered = false;
            continue;
        }
        struct in_use_finished_reply longer;
        if (in_use_finished_reply_decode(answers[i].result, &longer))
            found.finished |= longer.finished;
        found.open = found.open || reply.open;
        found.alive |= reply.alive;
        restarted = restarted || reply.restarted;
        has_run_long = has_run_long || reply.has_run_long;
    }
    found.knows_mounts = has_run_long || !restarted;
    return found;
}
