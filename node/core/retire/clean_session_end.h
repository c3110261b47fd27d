/* clean_session_end: proves that a session has left no chunk or page that is unpublished or
 * unfreed, so that its retirement needs no sweep (protocol/orphaned-chunks.md#clean-ends).
 *
 * The core tracks each piece of its session from the store until a file record refers to it or it
 * is deleted. The file layer reports whether it has freed the versions that it replaced. Any
 * failure ends the proof for the rest of the process. A wrong proof delays a sweep, and deletes
 * nothing. */
#ifndef TOYSTORE_CORE_RETIRE_CLEAN_SESSION_END_H
#define TOYSTORE_CORE_RETIRE_CLEAN_SESSION_END_H

#include "core/state/state.h"

/* Tracks a chunk or extent page as unpublished. Call it before the key is stored or cloned. */
void clean_end_on_store(struct core *core, struct slice key, struct slice value);
/* Records the result of storing or deleting a chunk or page. A failure makes a sweep necessary. */
void clean_end_on_stored(struct core *core, struct slice key, bool deletes,
                         enum toystore_status status);
/* Marks the chunks and pages of a stored file record as published. Call it with the result of every
 * put that has entered the cluster at this node. */
void clean_end_on_put(struct core *core, const struct toystore_request *put,
                      const struct toystore_result *result);
/* Records that this session may leave orphaned chunks, so that its retirement needs a sweep. */
void clean_end_doubt(struct core *core);

/* Sets the callback that returns true while the file layer has chunks left to free. It runs inside
 * core_step(), and must not call into the node. Without one, any put of a file record is assumed to
 * leave orphaned chunks. */
void clean_end_set_cleanups(struct core *core, bool (*has_cleanups)(void *arg), void *arg);

/* Returns true if this session would leave no orphaned chunk or page if it ended now. */
bool clean_end_is_proven(const struct core *core);

#endif
