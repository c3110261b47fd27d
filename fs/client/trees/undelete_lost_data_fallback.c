/* Restores the files whose data is lost in the chosen snapshot from the newest earlier snapshot
 * that can read them; see undelete_priv.h. */
#include "client/trees/undelete_priv.h"

#include "fs/core/store/fs_priv.h"
#include "rules/lost_chunk.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum data_state { DATA_READABLE, DATA_LOST, DATA_UNKNOWN };

/* Reads all data of a file. Prints the cause unless it is readable. */
static enum data_state read_through(struct store_io *io, const struct reply *opened,
                                    const char *path, const char *snapshot_time)
{
    enum { PIECE_SIZE = 4 << 20 };
    void *buffer = base_alloc(PIECE_SIZE);
    struct reply reply = {0};
    int error = 0;
    for (uint64_t at = 0; error == 0 && at < (uint64_t)opened->attr.st_size; at += PIECE_SIZE) {
        reply_clear(&reply);
        vfs_seek(opened->file, at, SEEK_DATA, reply_store, &reply);
        if ((error = store_io_wait(io, &reply)) < 0)
            break;
        at = reply.size;
        reply_clear(&reply);
        vfs_read(opened->file, at, buffer, PIECE_SIZE, reply_store, &reply);
        error = store_io_wait(io, &reply);
    }
    enum data_state state = DATA_READABLE;
    if (error < 0 && error != -ENXIO) {
        state = strstr(reply.why, LOST_CHUNK_MESSAGE) != NULL ? DATA_LOST : DATA_UNKNOWN;
        fprintf(stderr, "toystore: %s as of %s: %s\n", quote_name(path), snapshot_time,
                quote_text(reply.why));
    }
    reply_clear(&reply);
    free(buffer);
    return state;
}

/* Looks up the directory that lacks a casualty. Returns false if another one has its path now. */
static bool find_directory(struct revival *revival, const char *below,
                           const struct casualty *casualty, struct reply *ret)
{
    char *text = base_string(path_parent(below));
    struct vfs_node *from =
        *below != '\0' ? revival->top : revival->ancestors[revival->ancestor_count - 1].node;
    vfs_stat(revival->present.vfs, (struct vfs_path){.at = from, .text = text}, reply_store, ret);
    free(text);
    if (store_io_wait(&revival->present, ret) < 0)
        return false;
    struct toystore_op found = vfs_node_identity(ret->node).file;
    return op_equal(&found, &casualty->directory);
}

/* Clones a casualty from the snapshot `io`, and keeps the restored times of its directory. */
static void restore_version(struct revival *revival, struct store_io *io, const char *snapshot_time,
                            const char *below, const struct casualty *casualty)
{
    struct reply directory = {0}, reply = {0};
    char *path = path_join(revival->wanted->path, below);
    bool is_found = find_directory(revival, below, casualty, &directory);
    if (is_found) {
        client_say("%s comes back as of %s instead, which is an older version", quote_name(path),
                   snapshot_time);
        revival->failures--; /* the new attempt counts in its place */
        revival->left_out.files--;
        revival_clone(revival, io, below, directory.node);
    } else {
        client_say("%s: the snapshot of %s has a readable version, but its directory was renamed "
                   "meanwhile or cannot be read",
                   quote_name(path), snapshot_time);
    }
    if (is_found && *below != '\0' && !revival_has_failed(revival)) {
        struct vfs_attributes times = {.set = VFS_SET_ATIME | VFS_SET_MTIME,
                                       .attr = directory.attr};
        vfs_set(revival->present.vfs, (struct vfs_path){.at = directory.node}, &times, reply_store,
                &reply);
        if (store_io_wait(&revival->present, &reply) < 0)
            revival_fail(revival, path, &reply);
    }
    reply_clear(&reply);
    reply_clear(&directory);
    free(path);
}

/* Tries the version that the snapshot `io` has, and returns true if an earlier one is to be tried.
 * The search goes on only past versions that are known to be lost: during an outage, an older
 * version must not take the name. */
static bool try_version(struct revival *revival, struct store_io *io, const char *snapshot_time,
                        const char *below, struct casualty *casualty)
{
    struct toystore_op *lost_version = &casualty->lost_version;
    struct reply opened = {0};
    char *path = path_join(revival->wanted->path, below);
    enum data_state state = DATA_UNKNOWN;
    bool is_first = lost_version->sequence == 0;
    vfs_open(io->vfs, revival_source(revival, io, path), reply_store, &opened);
    if (store_io_wait(io, &opened) == 0)
        state = !is_first && op_equal(&opened.version, lost_version)
                    ? DATA_LOST
                    : read_through(io, &opened, path, snapshot_time);
    if (state == DATA_LOST)
        *lost_version = opened.version;
    if (io->state != STORE_IO_DISCONNECTED)
        vfs_close(opened.file);
    reply_clear(&opened);
    if (state == DATA_READABLE && !is_first)
        restore_version(revival, io, snapshot_time, below, casualty);
    free(path);
    return state == DATA_LOST || io->state == STORE_IO_EXPIRED;
}

/* Moves the casualties that need an earlier snapshot than `io` from `now` to `later`. Returns true
 * if there are any. */
static bool try_snapshot(struct revival *revival, struct store_io *io, const char *snapshot_time,
                         struct sorter *now, struct sorter *later)
{
    struct sorter_record record;
    bool goes_on = false;
    sorter_seal(now);
    while ((!store_io_failed(io) || io->state == STORE_IO_EXPIRED) &&
           !revival_has_failed(revival) && sorter_next(now, &record)) {
        struct casualty casualty;
        char *below = base_string(record.key);
        sorter_value_take(record.value, &casualty, sizeof casualty);
        if (io->state == STORE_IO_EXPIRED ||
            try_version(revival, io, snapshot_time, below, &casualty)) {
            SORTER_ADD(later, slice_str(below), BYTES_OF(casualty));
            goes_on = true;
        }
        free(below);
    }
    sorter_clear(now);
    return goes_on && (!store_io_failed(io) || io->state == STORE_IO_EXPIRED);
}

void revival_retry_lost_files(struct revival *revival)
{
    const struct snapshot_info_list *snapshots = revival->wanted->snapshots;
    bool goes_on = revival->failures > 0;
    unsigned turn = 0;
    revival->is_retry = true;
    for (size_t i = snapshots ? snapshots->count : 0;
         i-- > 0 && goes_on && !revival_has_failed(revival);) {
        const struct snapshot_info *snapshot = &snapshots->items[i];
        bool is_trash = revival->source.top != NULL && snapshot->us == revival->source.time_us;
        if (snapshot->us > revival->wanted->at_us && !is_trash)
            continue;
        struct store_io own, *io = is_trash ? &revival->snapshot : &own;
        if (!is_trash)
            store_io_open_at(io, revival->snapshot.remote, snapshot->us);
        goes_on = try_snapshot(revival, io, snapshot->time, &revival->casualties[turn],
                               &revival->casualties[1 - turn]);
        if (!is_trash && !store_io_close(io))
            revival->snapshot.state = revival->present.state = STORE_IO_DISCONNECTED;
        turn = 1 - turn;
    }
}
