/* The changes refused by object locks that restores have reported; see object_lock_refusals.h. The
 * record only grows, because a restore of another archive or path meets other refusals. */
#include "backup/restore/object_lock_refusals.h"

#include "client/client.h"
#include "rules/key.h"

#include <stdlib.h>

#define REFUSALS_DIRECTORY "refusals" /* for vfs_hidden() */

enum { PIECE_SIZE = 1 << 20 };

static struct reply *next_call(struct reply *call)
{
    reply_clear(call);
    return call;
}

static void close_file(const struct store_io *io, struct vfs_file *file)
{
    if (!store_io_is_stuck(io))
        vfs_close(file);
}

static void read_record(struct store_io *io, struct vfs_path path, struct buf *ret)
{
    struct reply call = {0};
    vfs_open(io->vfs, path, reply_store, &call);
    if (store_io_wait(io, &call) == 0) {
        struct vfs_file *file = call.file;
        size_t size = (size_t)call.attr.st_size;
        uint8_t *bytes = base_alloc(size + 1);
        vfs_read(file, 0, bytes, size, reply_store, next_call(&call));
        if (store_io_wait(io, &call) == 0)
            buf_append(ret, bytes, call.size);
        close_file(io, file);
        free(bytes);
    }
    reply_clear(&call);
}

/* Replaces the file at `path` with the bytes of `record`. Leaves the result in `call`. */
static void write_record(struct store_io *io, struct vfs_path path, struct slice record,
                         struct reply *call)
{
    vfs_create(io->vfs, path, VFS_OVERWRITE, NULL, reply_store, call);
    if (store_io_wait(io, call) < 0)
        return;
    struct vfs_file *file = call->file;
    for (size_t at = 0; at < record.size; at += PIECE_SIZE) {
        vfs_write(file, at, slice_of(record.data + at, min_size(record.size - at, PIECE_SIZE)),
                  reply_store, next_call(call));
        if (store_io_wait(io, call) < 0) {
            close_file(io, file);
            return;
        }
    }
    vfs_commit(file, NULL, reply_store, next_call(call));
    store_io_wait(io, call);
}

bool refusal_store_report(struct store_io *io, const struct vfs_node *target,
                          struct refusals *refusals)
{
    if (refusals->current.count == 0)
        return true;
    char name[OP_TEXT_SIZE + 1];
    struct op_id id = op_from_public(vfs_node_identity(target).file);
    struct reply directory = {0}, written = {0};
    struct buf record = {0};
    op_text(name, &id);
    if (!store_io_failed(io)) {
        vfs_hidden(io->vfs, REFUSALS_DIRECTORY, VFS_MISSING_IS_MADE, reply_store, &directory);
        store_io_wait(io, &directory);
    }
    struct vfs_path path = {.at = directory.node, .text = name};
    if (path.at != NULL)
        read_record(io, path, &record);
    refusals_recall(refusals, buf_slice(&record));
    size_t count = refusals_report(refusals, &record), repeated = refusals->current.count - count;
    if (repeated > 0)
        client_say("object locks still refuse %zu change%s that an earlier restore has reported",
                   repeated, repeated == 1 ? "" : "s");
    if (count > 0 && path.at != NULL && !store_io_failed(io))
        write_record(io, path, buf_slice(&record), &written);
    if (count > 0 && (directory.error < 0 || written.error < 0))
        client_say("cannot record that, so the next restore reports them too: %s",
                   directory.error < 0 ? directory.why : written.why);
    reply_clear(&directory);
    reply_clear(&written);
    buf_free(&record);
    return count == 0;
}
