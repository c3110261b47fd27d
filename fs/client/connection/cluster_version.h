/* Checks whether the cluster's active protocol version allows a feature. Functions that fail print
 * the cause and set client->exit_status. */
#ifndef TOYSTORE_FS_CLIENT_CONNECTION_CLUSTER_VERSION_H
#define TOYSTORE_FS_CLIENT_CONNECTION_CLUSTER_VERSION_H

#include "client/client.h"
#include "wire/messages.h"

/* Returns true if the cluster's protocol version is known. Otherwise prints that the node is not in
 * a cluster yet, and returns false. */
bool cluster_version_is_known(struct store_client *client);
/* Returns true if the cluster's protocol version allows a feature. A result of false proves an
 * older member only after cluster_version_is_known() or client_is_ready(). */
bool cluster_allows(struct store_client *client, enum protocol_allows feature);
/* Returns true if the cluster's protocol version allows a feature. Otherwise prints that `what`
 * must wait for an upgrade, or that the node is not in a cluster yet, and returns false. */
bool cluster_must_allow(struct store_client *client, enum protocol_allows feature,
                        const char *what);

#endif
