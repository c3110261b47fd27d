/* session_retirement_request: serves METHOD_ENDED. A node that waits for a process's resources,
 * such as its locks, uses it to learn whether the session is retired, so that none of its
 * operations is accepted.
 *
 * A dead client's session is always retired. A storage node may be restarted at any time, so its
 * session is retired only on this request, after it has been dead for as long as a client must
 * be. */
#include "core/members/members.h"
#include "core/retire/retire.h"
#include "core/retire/session_retirement_delay.h"
#include "core/retire/retire_priv.h"
#include "core/view/view.h"

uint64_t retire_delay_ms(uint64_t probe_interval_ms)
{
    return max_u64(probe_interval_ms, 10) * RETIRE_ASKED_PROBES;
}

static uint64_t retire_delay_us(const struct core *core)
{
    return retire_delay_ms(core->config.probe_interval_ms) * 1000;
}

/* Returns the member whose process has or had the session, or NULL if none is known. */
static const struct member *member_of_session(const struct core *core,
                                              const struct session *session)
{
    for (size_t i = 0; i < members_count(core); i++)
        if (session_compare(&members_at(core, i)->session, session) == 0)
            return members_at(core, i);
    return NULL;
}

/* Records a request about a session of no known member, and returns the time since which such
 * requests have arrived without a long gap. */
static uint64_t requested_since(struct core *core, const struct session *session)
{
    struct retire_asked *asked = core->retire->asked, *oldest = asked;
    for (size_t i = 0; i < RETIRE_ASKED_MAX; i++) {
        bool is_recent = core->now_us - asked[i].last_us < retire_delay_us(core) / 4;
        if (is_recent && session_compare(&asked[i].session, session) == 0) {
            asked[i].last_us = core->now_us;
            return asked[i].since_us;
        }
        if (asked[i].last_us < oldest->last_us)
            oldest = &asked[i];
    }
    *oldest = (struct retire_asked){*session, core->now_us, core->now_us};
    return core->now_us;
}

void retire_handle_ended(struct core *core, const struct rpc_request *request)
{
    struct ended_request in;
    if (!ended_request_decode(request->params, &in)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Ended");
        return;
    }
    bool ended = retire_in_force(core, &in.session);
    const struct member *owner = ended ? NULL : member_of_session(core, &in.session);
    bool alive = owner && members_alive(core, owner->id);
    if (!ended && !alive) {
        uint64_t since_us = owner ? owner->state_since_us : requested_since(core, &in.session);
        if (core->now_us - since_us >= retire_delay_us(core) &&
            view_connected_for(core, retire_delay_us(core)))
            core->hooks->session_over(core, &in.session, owner ? owner->name : "an earlier process",
                                      SESSION_SILENT);
    }
    RPC_REPLY(core, &request->origin, ended_reply,
              {.status = ended ? TOYSTORE_OK : TOYSTORE_NOT_FOUND});
}
