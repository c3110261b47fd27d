/* The choice of a mount's RPC and gossip ports, where the options name none.
 *
 * A mount must not take the ports of a storage node that is down, or that node cannot start. After
 * a kill it must take its former ports again, because the cluster releases the old process's locks
 * early only if its address answers with another id
 * (protocol/sessions.md#retirement-on-request). */
#ifndef TOYSTORE_FS_MOUNT_PORT_SELECTION_H
#define TOYSTORE_FS_MOUNT_PORT_SELECTION_H

#include <limits.h>

#include "startup/host.h"

enum port_kind { PORT_RPC, PORT_GOSSIP, PORT_KINDS };

/* The ports that a mount has chosen for itself. Starts zeroed. */
struct mount_ports {
    char host[HOST_SIZE_MAX];
    /* The automatically chosen RPC and gossip ports; 0 where the options decide. */
    unsigned chosen[PORT_KINDS];
    bool avoids_defaults;
    char note[PATH_MAX]; /* the file that records the ports while the mount runs; "": none */
    bool has_written_note;
};

/* Sets the ports in `config`. Each is the first of these that is free and that no node of this
 * machine is configured to use: the port of a killed mount at this mount point, the default port,
 * and one from 21000 to 21199 that depends on the mount point. */
void mount_ports_choose(struct mount_ports *ports, const char *mountpoint,
                        const struct host_found *address, struct toystore_config *config,
                        const struct options_more *more);
/* Replaces the chosen ports with those of the process whose mount this process takes over. */
void mount_ports_inherit(struct mount_ports *ports, unsigned rpc_port, unsigned gossip_port,
                         struct toystore_config *config);
/* Returns true if the cluster that `node` has joined has another storage node at a chosen port.
 * The next mount_ports_choose() then avoids the default ports. */
bool mount_ports_must_yield(struct mount_ports *ports, struct toystore *node);
/* Records the chosen ports in a file, if that can be written. */
void mount_ports_remember(struct mount_ports *ports);
/* Deletes the file that records the chosen ports. Call it at a clean unmount. */
void mount_ports_forget(struct mount_ports *ports);

#endif
