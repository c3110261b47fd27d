/* merge_tasks: the repairs that span several keys, after a merge of two diverged histories
 * (protocol/forks.md#merge-tasks).
 *
 * A merge sees one key at a time, and runs while no replica serves. It therefore stores a *task*
 * before it replaces a version, and the node carries the tasks out by ordinary requests once it
 * serves again. A task can be repeated, and is deleted when it is done. A task that cannot be done
 * is recorded as a data loss. */
#ifndef TOYSTORE_CORE_MERGE_MERGE_TASKS_H
#define TOYSTORE_CORE_MERGE_MERGE_TASKS_H

#include "core/state/state.h"

struct merge_tasks *merge_tasks_new(void);
void merge_tasks_free(struct merge_tasks *tasks);
/* Resumes the stored tasks that finish a merge of diverged replicas, after a restart. */
void merge_tasks_start(struct core *core);
bool merge_tasks_are_pending(const struct core *core);
/* Returns the node whose merge tasks this node is waiting for, or 0. */
node_id merge_tasks_awaited(const struct core *core);

/* Stores the tasks that preserve the data and names of the version `loser`, or else records a data
 * loss. Call it before a merge replaces `loser` with `winner` at `key`.
 *
 * If `winner` is NULL, the replica `loser->node` has already replaced the version. `loser` then has
 * only its op, and one cover (version vector entry) with the era (layout and epoch) of the
 * merge. */
void merge_tasks_on_displaced(struct core *core, struct slice key, const struct version *winner,
                              const struct version *loser);
/* Stores a task that checks whether a merge has made a directory its own ancestor. `key` is that of
 * the directory's location record. */
void merge_tasks_on_relocated(struct core *core, struct slice key);

#endif
