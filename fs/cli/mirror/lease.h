/* Excludes other receivers from a directory, on whichever machine they run.
 *
 * The holder rewrites a record in the cluster every 2 s, and changes nothing once its last renewal
 * began more than 10 s ago. Another receiver takes the record over after it has seen no renewal for
 * 15 s, or at once if the holder ran on the same machine and has ended. Only intervals are
 * measured, so wrong clocks do no harm. */
#ifndef TOYSTORE_CLI_MIRROR_LEASE_H
#define TOYSTORE_CLI_MIRROR_LEASE_H

#include "cli/mirror/run.h"

enum lease_manner {
    LEASE_YIELDS,  /* stops the run if another receiver is at work */
    LEASE_PREEMPTS /* takes the lease from that receiver, and waits until it has stopped */
};

struct lease *lease_acquire(const struct run *run, enum lease_manner manner);
/* Returns when the lease is known to be held. Call it before each change. Accepts NULL. */
void lease_require(struct lease *lease);
/* Gives the lease up, and frees it. */
void lease_release(struct lease *lease);

#endif
