/* retire_step: looks, every so often and when something has changed, at which sessions are to be
 * retired, whom to tell, and what can be swept. Enters from boot and retire_wake; leaves to
 * retire_propose.c, retire_tell.c, retired_session_pruning.c and retire_sweep.c. */
#include "core/retire/non_member_client_sessions.h"
#include "core/retire/retire.h"
#include "core/retire/retire_priv.h"
#include "core/view/view.h"

static void retire_command(struct core *core, const struct session *session)
{
    retire_now(core, session, "an interrupted command", SESSION_ENDED);
}

/* A client has work only while commands are connected to it. */
static void step(struct core *core, struct timer *timer)
{
    timer_set_poll(core, timer, RETIRE_STEP_MS, step);
    if (core->stopping || !view_newest(core))
        return;
    bool has_commands = commands_check(core, retire_command);
    retire_propose(core);
    if (core->config.storing) {
        session_leave_ranges(core);
        retire_tell(core);
        retire_forget(core);
        retire_sweep(core);
    } else if (!has_commands) {
        timer_cancel(core, timer);
    }
}

void retiring_init(struct retire *retire)
{
    retire->step = step;
}

void retiring_free(struct retire *retire)
{
    commands_free(retire);
    retire_propose_free(retire);
    retire_sweep_free(retire);
}

void retire_start(struct core *core)
{
    core->retire->started_us = core->now_us;
    session_leave_ranges(core);
    session_retire_past(core);
    if (core->config.storing)
        timer_set_after_ms(core, &core->retire->due_timer, RETIRE_STEP_MS, step);
}
