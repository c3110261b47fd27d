/* Reads and changes the cluster's history settings (protocol/snapshots.md#settings) from the
 * command line. Functions that fail print the cause and set client->exit_status. */
#ifndef TOYSTORE_FS_CLIENT_SETTINGS_SNAPSHOT_SETTINGS_H
#define TOYSTORE_FS_CLIENT_SETTINGS_SNAPSHOT_SETTINGS_H

#include "client/client.h"
#include "client/settings/admin_change_log.h"
#include "client/connection/cluster_version.h"
#include "rules/snapshot_settings_edit.h"

struct purge_info_list;

struct stored_settings {
    /* The snapshot (history) settings, with the list of snapshots filled in even under protocol
     * version 4. */
    struct history_settings settings;
    struct toystore_op version; /* version of the settings record; zero if the cluster has none */
    uint64_t wall_us, clock_us; /* the cluster's wall clock and logical clock */
    /* Why the last minute's snapshot is not yet in the list of snapshots, and the remedy; or
     * empty. */
    char delay[600];
};

/* Reads the history settings with a quorum, together with the cluster's clocks. Returns them
 * malloc()ed, or NULL after printing the cause. */
struct stored_settings *settings_fetch(struct store_client *client);
/* Edits the history settings in `stored`, or returns false after setting client->exit_status. May
 * be called several times. */
typedef bool settings_change_fn(struct store_client *client, struct stored_settings *stored,
                                void *arg);
/* Reads the history settings, applies `change`, writes them back and notifies the storage nodes.
 * Starts again after a conflict. Returns the exit status. */
int settings_change(struct store_client *client, settings_change_fn *change, void *arg);
/* Like settings_change(), and adds `logged` to the log of administrative changes. */
int settings_change_logged(struct store_client *client, struct logged_change *logged,
                           settings_change_fn *change, void *arg);
/* Makes all storage nodes read the history settings again. Returns an entry for each node, or NULL
 * without a message. The caller frees the list with report_free(). */
struct purge_info_list *settings_announce(struct store_client *client);

#endif
