/* Blocking access to a file's extents; see file_extents.h. */
#include "client/files/file_extents.h"

#include "fs/core/store/keys.h"

int file_extent_at(struct store_io *io, struct vfs_file *file, uint64_t offset, struct reply *reply,
                   struct vfs_extent *ret)
{
    int found;
    while ((found = vfs_extent_at(file, offset, ret)) == -EAGAIN) {
        vfs_fetch_extents(file, reply_store, reply);
        if (store_io_wait(io, reply) < 0)
            return reply->error;
        reply_clear(reply);
    }
    return found;
}

uint64_t file_each_chunk(struct store_io *io, struct vfs_file *file, struct reply *reply,
                         void (*each)(void *arg, struct slice key), void *arg)
{
    uint64_t others = 0;
    struct file_key key;
    for (struct vfs_extent extent = {0};
         file_extent_at(io, file, extent.offset + extent.size, reply, &extent) > 0;) {
        if (op_none(&extent.chunk)) {
            others += extent.size;
            continue;
        }
        chunk_key(&key, vfs_file_id(file), &extent.chunk);
        each(arg, file_key_slice(&key));
    }
    return others;
}
