/* full_disk_put_withdrawal: undoes a put that the coordinator has accepted, and that full replicas
 * keep from being chosen (protocol/exclusive-put.md#withdrawals). The put then fails with NO-SPACE,
 * instead of staying in doubt.
 *
 * This takes one more Paxos round, whose base comes only from the replicas that have refused. They
 * overlap every majority, so if they lack the put, it was not chosen. Once their base is chosen at
 * the new ballot, it never will be. */
#ifndef TOYSTORE_CORE_COORD_PUT_FULL_DISK_PUT_WITHDRAWAL_H
#define TOYSTORE_CORE_COORD_PUT_FULL_DISK_PUT_WITHDRAWAL_H

#include "core/coord/put/coord_put.h"

/* Call this when a put's accept has reached no quorum. Returns true if the next Paxos round will
 * undo (withdraw) the put, because full replicas keep it from being chosen. */
bool withdrawal_begin(struct coord_put *put);

/* Continues to undo a put that full replicas have refused, after the Paxos prepare phase: proposes
 * the merged promises unchanged. If they may contain the put, an ordinary round follows. */
void withdrawal_on_promises(struct core *core, struct coord_put *put);

#endif
