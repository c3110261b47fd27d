/* put_withdrawal: undoes a put that the coordinator has accepted, and that full replicas keep from
 * being chosen (PROTOCOL 4, "Full replicas"). The put then fails with NO-SPACE, instead of staying
 * in doubt.
 *
 * This takes one more Paxos round, whose base comes only from the replicas that have refused. They
 * overlap every majority, so if they lack the put, it was not chosen. Once their base is chosen at
 * the new ballot, it never will be. */
#ifndef TOYSTORE_CORE_COORD_PUT_PUT_WITHDRAWAL_H
#define TOYSTORE_CORE_COORD_PUT_PUT_WITHDRAWAL_H

#include "core/coord/put/coord_put.h"

/* For an accept that has reached no quorum. Returns true if the next round is a withdrawal. */
bool withdrawal_begin(struct coord_put *put);

/* Accepts the merged promises unchanged. If they may hold the put, an ordinary round follows. */
void withdrawal_on_promises(struct core *core, struct coord_put *put);

#endif
