/* orphan_sweep_file: the part of the sweep for orphaned chunks that concerns one file, and the
 * state of the pass that it needs. */
#ifndef TOYSTORE_CORE_SWEEP_ORPHAN_SWEEP_FILE_H
#define TOYSTORE_CORE_SWEEP_ORPHAN_SWEEP_FILE_H

#include "core/retire/retire_priv.h"

/* Deletes the unreferenced ones among `pieces`, the chunks and pages of one file, and reorders the
 * array. Calls `done` exactly once, never before it returns. Fewer than SWEEP_FILES_MAX files may
 * be in progress. */
void sweep_file(struct core *core, struct sweep_piece *pieces, size_t count,
                void (*done)(struct core *core));
void sweep_file_free(struct sweep *sweep);

/* ---- the running pass (orphan_sweep_pass.c) ---- */

/* Returns true if every storage node refuses (has fenced) the session's writes, and its grace
 * period is over, so that its orphaned chunks may be freed. */
bool sweep_is_due(const struct core *core, const struct session *session);
/* Returns true if the session's writes were cut off (fenced) because its mount stopped responding,
 * and its grace period still runs. Only a pass of `toystore repair` sees this: periodic passes
 * begin after the grace period. */
bool sweep_is_in_grace(const struct core *core, const struct session *session);
bool sweep_any_in_grace(const struct core *core);
/* Returns true if the session was cut off from writing (fenced) after a pass of `toystore repair`
 * began, for whatever reason. */
bool sweep_is_newly_fenced(const struct core *core, const struct session *session);
/* Returns true if an earlier sweep has finished with the session's chunks. */
bool sweep_was_swept(const struct core *core, const struct session *session);
/* Records that an unreferenced chunk or page is kept for now, so that its session is swept
 * again. */
void sweep_keep(struct core *core, const struct sweep_piece *piece, enum sweep_reason reason);

#endif
