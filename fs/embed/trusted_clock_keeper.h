/* Advances the cluster's trusted clock (vfs/trusted_clock.h) while an embedded node runs. */
#ifndef TOYSTORE_FS_EMBED_TRUSTED_CLOCK_KEEPER_H
#define TOYSTORE_FS_EMBED_TRUSTED_CLOCK_KEEPER_H

struct toystore;

/* Starts a timer that advances the trusted clock. Call before the node runs, or on its thread. */
struct clock_keeper *clock_keeper_start(struct toystore *node);
void clock_keeper_free(struct clock_keeper *keeper); /* after the node was freed; accepts NULL */

#endif
