/* mount_priv: the state of the process mount.toystore, shared by its main file and node_startup.c.
 */
#ifndef TOYSTORE_FS_MOUNT_MOUNT_PRIV_H
#define TOYSTORE_FS_MOUNT_MOUNT_PRIV_H

#include "mount/background.h"
#include "mount/command_line.h"
#include "mount/handover/mount_handover.h"
#include "mount/port_selection.h"
#include "s3/graceful_shutdown.h"

#include <signal.h>
#include <stdatomic.h>

struct mount {
    struct mount_options options;
    struct background background;
    char *mountpoint, *fuse_options, *secret_file;
    int namespace;
    /* Descriptor of the file that the remount service watches (supervision_begin()); -1: none. */
    int marker;
    /* Descriptor of the mount point's lock, held until the file system is mounted; -1: none. */
    int point_lock;
    struct handover handover;
    /* True if a program has asked to move the mount to a new process (a handover). */
    atomic_bool is_asked;
    struct toystore *node;
    struct mount_ports ports;
    struct session *session;
    struct mount_losses *losses;
    struct http *http;
    struct s3_server *s3;
    struct clock_keeper *clock_keeper;
    /* Empties the trash in the background; only in a mount that stores data. */
    struct trash_keeper *trash_keeper;
    struct orderly_stop stop;
};

/* ---- mount.toystore.c ---- */

/* Logs to standard error or to syslog. `arg` is the mount, and `level` goes from 0 (error) to 3. */
void log_line(void *arg, int level, const char *line);

/* ---- node_startup.c ---- */

/* Starts the node and joins the cluster. Starts again on other ports if the chosen ones turn out to
 * belong to a storage node that is down. Returns 0, or a negative errno with a message in `error`.
 * Any of `signals` cancels the start. */
int mount_node_join(struct mount *mount, const sigset_t *signals, char *error, size_t error_size);
/* Stops and frees the node and its servers, also after a failed start. */
void mount_node_free(struct mount *mount);

#endif
