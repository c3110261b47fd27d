/* Maps the offsets of an open file to the chunks that store them. The rules of vfs.h apply. */
#ifndef TOYSTORE_FS_VFS_VFS_EXTENTS_H
#define TOYSTORE_FS_VFS_VFS_EXTENTS_H

#include "vfs/vfs.h"

/* A range of a file that is stored contiguously. The same range of a chunk has the same bytes. */
struct vfs_extent {
    uint64_t offset, size;
    /* Id of the chunk; zero if the bytes are inline in the file's record or entry. */
    struct toystore_op chunk;
    uint64_t start;    /* offset of the extent's first byte within the chunk */
    uint64_t checksum; /* checksum of the whole chunk */
};

/* Returns the FILEID under which the file's chunks are stored. */
const struct toystore_op *vfs_file_id(const struct vfs_file *file);
/* Finds the first data at or after `offset`, without a request. Returns 1, or 0 if only a hole
 * follows. After -EAGAIN, call vfs_fetch_extents() and try again. */
int vfs_extent_at(struct vfs_file *file, uint64_t offset, struct vfs_extent *ret);
/* Fetches the extent pages that vfs_extent_at() lacked. -ESTALE: the file has changed. */
void vfs_fetch_extents(struct vfs_file *file, vfs_done_fn *done, void *arg);
/* Loads all extent pages, and keeps them until the file is closed. -ESTALE: it has changed. */
void vfs_load_extents(struct vfs_file *file, vfs_done_fn *done, void *arg);

#endif
