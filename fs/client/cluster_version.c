/* See cluster_version.h. */
#include "client/cluster_version.h"

bool cluster_allows(struct cli *cli, enum protocol_allows feature)
{
    struct store_face face = remote_face(cli->remote);
    return face.protocol(face.arg) >= (unsigned)feature;
}

/* A node reports version 1 until it has created or joined a cluster. */
bool cluster_version_is_known(struct cli *cli)
{
    struct store_face face = remote_face(cli->remote);
    return face.protocol(face.arg) > 1 || cli_is_ready(cli);
}

bool cluster_must_allow(struct cli *cli, enum protocol_allows feature, const char *what)
{
    if (!cluster_version_is_known(cli))
        return false;
    if (cluster_allows(cli, feature))
        return true;
    cli->exit_status =
        cli_complain(what, "a member runs an older version of toystore; upgrade the members that "
                           "toystore status -v lists under protocol_waits_for");
    return false;
}
