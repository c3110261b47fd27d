/* The stripe of erasure coding and the number of copies, as the cluster's newest layout has them.
 */
#ifndef TOYSTORE_FS_CLIENT_SETTINGS_ERASURE_STRIPE_H
#define TOYSTORE_FS_CLIENT_SETTINGS_ERASURE_STRIPE_H

#include "client/client.h"

struct stripe {
    unsigned data; /* data shards per stripe; 0 if no erasure coding is set */
    unsigned copies, write_quorum, members;
    unsigned places; /* replicas that each key really has; `copies`, if there are enough nodes */
    bool has_zones;
};

/* Reads the cluster's erasure coding stripe and replication factor. On failure, prints the cause,
 * sets client->exit_status and returns false. */
bool stripe_read(struct store_client *client, struct stripe *ret);

#endif
