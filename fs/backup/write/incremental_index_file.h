/* The index on the local disk. It advances only after the archive is complete and durable.
 *
 * The archive and the index cannot be renamed in one step, so there are three:
 *   1. index_file_prepare() stores the new index as INDEX.pending;
 *   2. the archive gets its name;
 *   3. index_file_commit() renames INDEX.pending to INDEX.
 * If INDEX.pending exists when a backup starts, it is unknown whether step 2 happened. That backup
 * merges both indexes, so its archive is correct with or without the previous one in the chain.
 *
 * A backup cannot know whether the reader of a pipe has kept the archive. It therefore ends after
 * step 1, and leaves step 3 to index_file_confirm().
 *
 * Functions that fail have printed the reason. */
#ifndef TOYSTORE_FS_BACKUP_WRITE_INCREMENTAL_INDEX_FILE_H
#define TOYSTORE_FS_BACKUP_WRITE_INCREMENTAL_INDEX_FILE_H

#include "backup/write/incremental_index_cluster_check.h"
#include "client/local_file_fsync.h"
#include "system/trusted_path.h"

struct index_file {
    const char *name, *directory; /* the index file's name, and the backed-up directory; borrowed */
    /* The cluster that the index must be from; borrowed. NULL: not checked. */
    const struct index_cluster *cluster;
    struct trusted_entry path;
    char *draft_name, *pending_name; /* names of INDEX.new and INDEX.pending in path.directory */
    FILE *draft; /* the open INDEX.new, locked against other backups; NULL once renamed */
};

/* Locks and reads the index of backups of `directory` in `cluster`; *ret has no stamps if the file
 * does not exist. Returns an exit status. The caller closes `file` and frees *ret in any case. */
int index_file_open(struct index_file *file, const char *name, const struct index_cluster *cluster,
                    const char *directory, struct index *ret);
/* Checks that the index file `name` is missing, or is valid and from `cluster`. Changes nothing,
 * and returns an exit status. */
int index_file_check(const char *name, const struct index_cluster *cluster);
/* True if `name` is another spelling of the index's own name, whether or not it exists. */
bool index_file_is_named(const struct index_file *file, const char *name);
bool index_file_prepare(struct index_file *file, struct index *index);
bool index_file_commit(struct index_file *file);
/* Renames `name`.pending to `name`, once the user knows that the last archive is safe. *ret is the
 * confirmed index without its entries; the caller frees it whatever the result. */
bool index_file_confirm(const char *name, struct index *ret);
/* Unlocks and removes INDEX.new if it is still open, and frees the struct's contents. Accepts a
 * zeroed struct. */
void index_file_close(struct index_file *file);

#endif
