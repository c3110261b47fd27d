/* witness_space: measures the free space of a witness before a put that needs it for its quorum
 * (protocol/witnesses.md#a-full-witness). Gossip reports a full disk only after seconds. A put that
 * the witness refuses meanwhile is in doubt until it has space again. */
#ifndef TOYSTORE_CORE_COORD_PUT_WITNESS_SPACE_H
#define TOYSTORE_CORE_COORD_PUT_WITNESS_SPACE_H

#include "core/rpc/rpc.h"

struct electorate;

/* Returns true if the forwarded put `request` must wait until the witnesses have reported their
 * free space. It is passed to coord_put_handle() again once they have answered or timed out. */
bool witness_space_park(struct core *core, const struct rpc_request *request, uint32_t partition,
                        const struct electorate *electorate);

struct coord;
void witness_space_free(struct coord *coord);

#endif
