/* toystore backup: writes a directory tree to a tar archive while the cluster is in use; see
 * toystore-backup(7). Each function prints the cause of a failure, and returns an exit status. */
#ifndef TOYSTORE_FS_BACKUP_WRITE_BACKUP_H
#define TOYSTORE_FS_BACKUP_WRITE_BACKUP_H

#include "client/client.h"

enum { BACKUP_CLUSTER_SIZE = 65 };

struct backup_options {
    const char *file;      /* the local archive to write; "-" is standard output */
    const char *directory; /* the directory in the store to back up */
    const char *index; /* local index file for incremental backups; NULL for a standalone archive */
    bool is_live;      /* true to read the current files instead of taking a snapshot */
};

/* Writes a tar backup of options->directory, and returns an exit status. Reads the client's
 * selected snapshot, or else a new snapshot, or the live files if none can be taken. */
int backup_run(struct store_client *client, const struct backup_options *options);
/* Checks that the backup index file `index` is missing or is from this cluster; returns an exit
 * status. Sets `ret_cluster` to the connected cluster's id, or to "" if that is unknown. */
int backup_check_index(struct store_client *client, const char *index,
                       char ret_cluster[BACKUP_CLUSTER_SIZE]);
/* Commits the pending backup index `name` after a backup into a pipe, so that the next backup
 * builds on that one. The client must not be connected yet. Returns an exit status. */
int backup_confirm(struct store_client *client, const char *name);

#endif
