/* Blocking access to the extents of a file that is open for reading (vfs/vfs_extents.h). After an
 * error, `reply` has the failed call; it must be zeroed or cleared before. */
#ifndef TOYSTORE_FS_CLIENT_FILES_FILE_EXTENTS_H
#define TOYSTORE_FS_CLIENT_FILES_FILE_EXTENTS_H

#include "client/files/blocking_store_io.h"
#include "vfs/vfs_extents.h"

/* Finds the first data at or after `offset`. Returns 1, 0 if only a hole follows, or an error. */
int file_extent_at(struct store_io *io, struct vfs_file *file, uint64_t offset, struct reply *reply,
                   struct vfs_extent *ret);

/* Calls `each` with the key of the chunk of every extent. Returns the bytes that are stored in the
 * file's entry or record instead. reply->error is 0 if all extents were visited. */
uint64_t file_each_chunk(struct store_io *io, struct vfs_file *file, struct reply *reply,
                         void (*each)(void *arg, struct slice key), void *arg);

#endif
