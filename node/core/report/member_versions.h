/* member_versions: the report "members" with the argument "versions", which adds the version of
 * each member's program. Gossip does not carry versions, so the node asks all members at once. */
#ifndef TOYSTORE_CORE_REPORT_MEMBER_VERSIONS_H
#define TOYSTORE_CORE_REPORT_MEMBER_VERSIONS_H

#include "base/pool.h"
#include "core/rpc/rpc.h"

void member_versions_init(struct pool *queries);
/* Releases what one query of the pool `queries` owns. `object` may be NULL. */
void member_versions_clear(void *object);

/* Replies within a second with the report "members", including each member's program version. */
void member_versions_handle(struct core *core, const struct rpc_origin *origin);

#endif
