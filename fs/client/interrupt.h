/* Defers SIGINT, SIGTERM and SIGHUP, so that a command can finish its current step and clean up. A
 * second signal of the same kind ends the process at once. */
#ifndef TOYSTORE_FS_CLIENT_INTERRUPT_H
#define TOYSTORE_FS_CLIENT_INTERRUPT_H

#include "base/base.h"

void interrupt_defer(void);
bool interrupt_is_pending(void);
/* Ends the process by the signal that is pending, if any. */
void interrupt_deliver(void);

#endif
