/* Local files (undelivered_data_spool.h) with the reports of lost data that a mount could not
 * deliver to its cluster (protocol/losses.md#recording-a-loss). Any later mount or command delivers
 * them. */
#ifndef TOYSTORE_FS_EMBED_DATA_LOSS_SPOOL_H
#define TOYSTORE_FS_EMBED_DATA_LOSS_SPOOL_H

#include "system/undelivered_data_spool.h"

/* Returns where undelivered reports of lost data are saved. `cluster` is the cluster's id in
 * hex. */
static inline struct spool_place loss_spool_place(const char *cluster)
{
    return (struct spool_place){.name = ".losses", .cluster = cluster, .size_max = 64 << 10};
}

static inline int loss_spool_write(struct spool *spool, const char *cluster, struct slice bytes)
{
    struct spool_place place = loss_spool_place(cluster);
    return spool_write(spool, &place, bytes);
}

static inline void loss_spool_take_all(const char *cluster, spool_take_fn *take, void *arg)
{
    struct spool_place place = loss_spool_place(cluster);
    spool_take_all(&place, take, arg);
}

#endif
