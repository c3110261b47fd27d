/* Keeps a chain of backups from continuing in another cluster. There, every file of the chain would
 * be recorded as deleted. */
#ifndef TOYSTORE_FS_BACKUP_WRITE_INCREMENTAL_INDEX_CLUSTER_CHECK_H
#define TOYSTORE_FS_BACKUP_WRITE_INCREMENTAL_INDEX_CLUSTER_CHECK_H

#include "backup/write/incremental_index.h"
#include "client/client.h"

/* The cluster that a backup reads from. */
struct index_cluster {
    struct store_client *client; /* the connection to the cluster; borrowed */
    char id[INDEX_CLUSTER_SIZE];
    /* Index format that releases at the cluster's protocol version can read. */
    enum index_format format;
};

/* Reads the cluster's id and backup index format. Prints any failure; returns an exit status. */
int index_cluster_read(struct store_client *client, struct index_cluster *ret);
/* Returns EXIT_DONE if `index`, which is the local file `name` and describes `directory`, is known
 * to be from this cluster. Otherwise prints the reason. */
int index_cluster_check(const struct index_cluster *cluster, const char *name,
                        const char *directory, struct index *index);

#endif
