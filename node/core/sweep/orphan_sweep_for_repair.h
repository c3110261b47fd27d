/* orphan_sweep_for_repair: the passes of the sweep that `toystore repair` asks for. They examine
 * the chunks of every session, not only of those that are known to be retired. */
#ifndef TOYSTORE_CORE_SWEEP_ORPHAN_SWEEP_FOR_REPAIR_H
#define TOYSTORE_CORE_SWEEP_ORPHAN_SWEEP_FOR_REPAIR_H

#include "core/state/state.h"
#include "rules/check_resume_limit.h"

/* Starts, or restarts, the sweep for orphaned chunks that `toystore repair` asks for. Does nothing
 * before protocol version 6. */
void sweep_repair_request(struct core *core);
/* Resumes the sweep of the last repair request, from the stored position if there is one. */
void sweep_repair_continue(struct core *core);
/* Stores that a new repair was requested, so that a restart does not resume an earlier one's
 * sweep. */
void sweep_repair_store(struct core *core);
bool sweep_repair_is_running(const struct core *core);
/* These get and store the state of a `toystore repair` whose result is not reported yet. It shares
 * a record with the position of the repair's sweep. */
struct open_round sweep_repair_round(const struct core *core);
void sweep_repair_set_round(struct core *core, struct open_round round);
struct repair_report;
/* Adds the progress and the result of the last repair's sweep for orphaned chunks to `ret`, for the
 * reply to the RPC method Round. The progress includes `other_pages`, which other jobs have read
 * for the repair. */
void sweep_repair_report(struct core *core, uint64_t other_pages, struct arena *arena,
                         struct repair_report *ret);

/* Advances a repair's sweep between two passes. `can_run` is true if every storage node answers and
 * no layout changes. Returns true if a pass over all sessions must begin now. */
bool sweep_repair_step(struct core *core, bool can_run);
/* Ends a repair's sweep for orphaned chunks, or schedules another pass. Call this when its pass
 * over all sessions has ended. `complete` is true if the pass saw every key. */
void sweep_repair_on_pass(struct core *core, bool complete);
/* Returns true if the session's process is known to have ended, so that it cannot return. */
bool sweep_repair_has_ended(const struct core *core, const struct session *session);

#endif
