/* sweep_repair: the passes of the sweep that `toystore repair` asks for. They look at the chunks of
 * every session, not only of those that are known to be retired. */
#ifndef TOYSTORE_CORE_SWEEP_SWEEP_REPAIR_H
#define TOYSTORE_CORE_SWEEP_SWEEP_REPAIR_H

#include "core/state/state.h"
#include "rules/interruption.h"

/* Starts a repair's passes, or starts them anew. Does nothing before protocol version 6. */
void sweep_repair_request(struct core *core);
/* Goes on with the passes of the last request, from the stored position if there is one. */
void sweep_repair_continue(struct core *core);
/* Stores a new request, so that no restart continues at the position of an earlier one. */
void sweep_repair_store(struct core *core);
bool sweep_repair_is_running(const struct core *core);
/* Read and store the open round, which is in one record with the position of its sweep. */
struct open_round sweep_repair_round(const struct core *core);
void sweep_repair_set_round(struct core *core, struct open_round round);
struct repair_report;
/* Adds the progress and the result of the last request to the reply to Round. The progress includes
 * `other_pages`, which other jobs have read for the repair. */
void sweep_repair_report(struct core *core, uint64_t other_pages, struct arena *arena,
                         struct repair_report *ret);

/* Advances the repair between two passes. `can_run` says that every storage node answers and no
 * layout changes. Returns true if a pass over all sessions must begin now. */
bool sweep_repair_step(struct core *core, bool can_run);
/* Call this when that pass has ended; `complete` says that it saw every key. */
void sweep_repair_on_pass(struct core *core, bool complete);
/* Returns true if the session's process is known to have ended, so that it cannot return. */
bool sweep_repair_has_ended(const struct core *core, const struct session *session);

#endif
