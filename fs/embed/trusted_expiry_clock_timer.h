/* Advances the cluster's trusted clock (vfs/trusted_expiry_clock.h) while an embedded node runs. */
#ifndef TOYSTORE_FS_EMBED_TRUSTED_EXPIRY_CLOCK_TIMER_H
#define TOYSTORE_FS_EMBED_TRUSTED_EXPIRY_CLOCK_TIMER_H

struct toystore;

/* Starts a timer that advances the cluster's trusted clock, by which S3 object locks expire. Call
 * it before the node runs, or on the node's thread. */
struct clock_keeper *clock_keeper_start(struct toystore *node);
/* Frees the keeper, which may be NULL. Call it after the node has been freed. */
void clock_keeper_free(struct clock_keeper *keeper);

#endif
