/* emptied: the last check of a seed, that a store without files has no chunks. */
#ifndef TOYSTORE_SIM_EMPTIED_H
#define TOYSTORE_SIM_EMPTIED_H

#include "sim/sim.h"

/* Deletes all files of a healthy cluster whose history is off, and repairs it. Fails the seed if a
 * node then still has a chunk, an extent page or a body. Not to be called from an event. */
void emptied_check(struct sim *sim);

#endif
