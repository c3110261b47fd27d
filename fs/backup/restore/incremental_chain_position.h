/* Keeps the chain_record of a restore's target directory in the cluster, so that a chain can be
 * checked when several commands restore it. The key has the directory's FILEID, so the record
 * follows a rename, and a new directory of the same name has none. */
#ifndef TOYSTORE_FS_BACKUP_RESTORE_INCREMENTAL_CHAIN_POSITION_H
#define TOYSTORE_FS_BACKUP_RESTORE_INCREMENTAL_CHAIN_POSITION_H

#include "backup/format/incremental_chain.h"
#include "client/files/blocking_store_io.h"

/* Reads which archive was last restored into `directory`, which need not exist. Prints the cause of
 * a failure, and returns an exit status. */
int chain_record_read(struct store_io *io, const char *directory, struct chain_record *ret);
/* Records which archive was last restored into `directory`. Prints the cause of a failure, and
 * returns an exit status. */
int chain_record_write(struct store_io *io, const struct vfs_node *directory,
                       const struct chain_record *record);

#endif
