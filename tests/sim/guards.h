/* guards: checks that no command or layout makes data unreadable, and that the fault tolerance
 * which nodes report is true (protocol/fault-tolerance.md#surveys). The checks look at the
 * disks. */
#ifndef TOYSTORE_SIM_GUARDS_H
#define TOYSTORE_SIM_GUARDS_H

#include "sim/sim.h"

/* Starts the checks of every step, and surveys at random times. */
void guards_start(struct sim *sim);
/* In a cluster at rest, also checks that a survey reports no less than the layout promises. */
void guards_survey_at_rest(struct sim *sim);

#endif
