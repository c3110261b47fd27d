/* Finds the files for which a clone's data was first stored (protocol/chunks.md#clones). */
#ifndef TOYSTORE_FS_CLIENT_FILES_CLONE_SOURCE_FILES_H
#define TOYSTORE_FS_CLIENT_FILES_CLONE_SOURCE_FILES_H

#include "client/files/blocking_store_io.h"
#include "wire/types.h"

typedef void chunk_origin_fn(void *arg, struct op_id file);

/* Calls `each` for every chunk of `file`, which is open for reading, with the FILEID of the file
 * that first stored the chunk. Blocks. Returns the status of a request that has failed, or STOPPING
 * if the connection is lost. */
enum toystore_status chunk_origins_visit(struct store_io *io, struct vfs_file *file,
                                         chunk_origin_fn *each, void *arg);

#endif
