/* Carries out the path-based puts and deletes (CoordinatePut, CoordinateDelete and the embedding
 * API's simple calls) that a node hands to the file layer (core/ask/path_writes_via_fs.c). */
#ifndef TOYSTORE_FS_VFS_RPC_PUT_DELETE_H
#define TOYSTORE_FS_VFS_RPC_PUT_DELETE_H

#include "fs/core/store/store_interface.h"

/* Writes or deletes a file through the file layer. `request` is a PUT of SET_VALUE or DELETE, whose
 * key is the file's path; it must last until `done`. Follows no symbolic links, and is not refused
 * by quotas. Calls `done` exactly once, never before returning. */
void simple_change(const struct store_face *face, const struct toystore_request *request,
                   toystore_done_fn *done, void *arg);

#endif
