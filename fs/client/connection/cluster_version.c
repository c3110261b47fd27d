/* Checks features against the cluster's protocol version; see cluster_version.h. */
#include "client/connection/cluster_version.h"

bool cluster_allows(struct store_client *client, enum protocol_allows feature)
{
    struct store_face face = remote_face(client->remote);
    return face.protocol(face.arg) >= (unsigned)feature;
}

/* A node reports version 1 until it has created or joined a cluster. */
bool cluster_version_is_known(struct store_client *client)
{
    struct store_face face = remote_face(client->remote);
    return face.protocol(face.arg) > 1 || client_is_ready(client);
}

bool cluster_must_allow(struct store_client *client, enum protocol_allows feature, const char *what)
{
    if (!cluster_version_is_known(client))
        return false;
    if (cluster_allows(client, feature))
        return true;
    client->exit_status = client_complain(
        what, "a member runs an older version of toystore, or the upgrade is held; see toystore "
              "upgrade");
    return false;
}
