/* member_versions: the report "members" with the argument "versions", which adds the version of
 * each member's program. Gossip does not carry versions, so the node asks all members at once. */
#ifndef TOYSTORE_CORE_REPORT_MEMBER_VERSIONS_H
#define TOYSTORE_CORE_REPORT_MEMBER_VERSIONS_H

#include "base/pool.h"
#include "core/rpc/rpc.h"

void member_versions_init(struct pool *queries);
void member_versions_clear(void *object); /* of that pool; may be NULL */

/* Serves the report, within a second. */
void member_versions_handle(struct core *core, const struct rpc_origin *origin);

#endif
