/* displaced: reports the versions that a merge of two histories could not keep (PROTOCOL 7,
 * "Forks"). */
#ifndef TOYSTORE_CORE_REPORT_DISPLACED_H
#define TOYSTORE_CORE_REPORT_DISPLACED_H

#include "core/state/state.h"

struct displaced *displaced_new(void);
void displaced_free(struct displaced *displaced);

/* Commits a loss at once, and adds the path of `key` to it later, since finding that can take a
 * walk of the whole tree. Call this before the version is replaced. */
void displaced_add(struct core *core, struct slice key);
/* Returns true while the node's pending losses are held for that search. */
bool displaced_is_searching(const struct core *core);

#endif
