/* Lists all data files of a versioned S3 object, so that they can be erased from a snapshot. The
 * rules of versions.h apply. */
#ifndef TOYSTORE_FS_VFS_VERSIONS_DATA_FILES_H
#define TOYSTORE_FS_VFS_VERSIONS_DATA_FILES_H

#include "vfs/versions/versions.h"

/* Like versions_read_stored(), but gives every entry of the key's list, also those that a change is
 * adding or deleting. Their data files may be missing. The result's `version` is the identity of
 * the version of which the file at the key's path is a copy, or none. */
void versions_read_entries(struct vfs_node *bucket, const char *key, struct version_history *ret,
                           vfs_done_fn *done, void *arg);

#endif
