/* merge_discarded_versions: reports the versions that a merge of two histories could not keep
 * (protocol/forks.md#merging-registers). */
#ifndef TOYSTORE_CORE_REPORT_MERGE_DISCARDED_VERSIONS_H
#define TOYSTORE_CORE_REPORT_MERGE_DISCARDED_VERSIONS_H

#include "core/state/state.h"

struct displaced *displaced_new(void);
void displaced_free(struct displaced *displaced);

/* Records as a data loss that a merge discards a version of `key`; call it before that happens. The
 * key's path is added later, because finding it can take a walk of the whole tree. */
void displaced_add(struct core *core, struct slice key);
/* Returns true while loss reports are delayed by the search for the paths of discarded versions. */
bool displaced_is_searching(const struct core *core);

#endif
