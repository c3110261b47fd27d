/* Finds a removed tree in its trash snapshot; see undelete_source.h. */
#include "client/trees/undelete_source.h"

#include "client/settings/snapshot_settings.h"
#include "client/settings/snapshots.h"
#include "client/wait_messages.h"
#include "fs/core/store/fs_priv.h"
#include "rules/directory_delegation.h"
#include "tree/trash_list.h"
#include "tree/trash_snapshot.h"
#include "vfs/vfs_trash.h"

#include <stdlib.h>

struct search {
    struct store_client *client;
    const char *path;
    size_t top_path_size;
    struct toystore_op top_file; /* FILEID of the removed tree in the undo snapshot */
    struct reply call;           /* result of the last vfs call */
    struct trash_snapshot_status status;
};

size_t undelete_removed_prefix(const struct history_settings *settings, uint64_t time_us,
                               const char *path)
{
    const struct snapshot *found = history_find_time(settings, time_us);
    struct slice above = slice_str(path);
    while (found != NULL && above.size > 0 && !history_is_undo_of(settings, found->at_us, above)) {
        const uint8_t *slash = memrchr(above.data, '/', above.size);
        above.size = slash != NULL ? (size_t)(slash - above.data) : 0;
    }
    return found != NULL ? above.size : 0;
}

struct vfs_path undelete_source_path(const struct undelete_source *source, const char *path)
{
    if (source->top == NULL || strlen(path) < source->top_path_size)
        return (struct vfs_path){.text = path};
    const char *below = path + source->top_path_size;
    return (struct vfs_path){.at = source->top, .text = below + (*below == '/')};
}

static int search_stat(struct search *search, struct store_io *io, struct vfs_path path)
{
    struct reply found = {0};
    vfs_stat(io->vfs, path, reply_store, &found);
    int error = store_io_wait(io, &found);
    reply_clear(&search->call); /* only now, because path.at may be its node */
    search->call = found;
    return error == -ENOTDIR ? -ENOENT : error;
}

/* Clears the last call, whose node belongs to `io`, and closes `io`. Returns an exit status. A
 * missing entry is no failure. */
static int search_close(struct search *search, struct store_io *io, int error)
{
    bool has_failed = error < 0 && error != -ENOENT;
    if (has_failed)
        report_path(search->path, search->call.why);
    int status = !has_failed ? EXIT_DONE : io->state == STORE_IO_EXPIRED ? EXIT_NO : EXIT_NO_QUORUM;
    reply_clear(&search->call);
    store_io_close(io);
    return status;
}

static int read_top_file(struct search *search, uint64_t time_us)
{
    struct store_io io;
    char *top_path = base_string(slice_of(search->path, search->top_path_size));
    store_io_open_at(&io, search->client->remote, time_us);
    int error = search_stat(search, &io, (struct vfs_path){.text = top_path});
    if (error == 0)
        search->top_file = vfs_node_identity(search->call.node).file;
    free(top_path);
    return search_close(search, &io, error);
}

static bool snapshot_goes_on(void *arg)
{
    (void)arg;
    return true;
}

static void snapshot_on_done(void *arg, int error, const char *why,
                             struct trash_snapshot_status status)
{
    struct search *search = arg;
    search->status = status;
    reply_store(&search->call, &(struct vfs_result){.error = error, .why = why});
}

/* Sets search->status, after taking the trash snapshot of the tree `id` if that is due. */
static int await_trash_snapshot(struct search *search, uint64_t id)
{
    struct store_io io;
    store_io_open_durable(&io, search->client->remote, VFS_QUOTAS_COUNT);
    remote_be_patient(io.remote, SNAPSHOT_TAKE_TIMEOUT_MS);
    waiting_for("a snapshot with the last changes of %s", quote_name(search->path));
    trash_snapshot_start(&(struct trash_snapshot_options){.vfs = io.vfs,
                                                          .id = id,
                                                          .goes_on = snapshot_goes_on,
                                                          .done = snapshot_on_done,
                                                          .arg = search});
    int error = store_io_wait(&io, &search->call);
    waiting_end();
    remote_be_patient(io.remote, 0);
    return search_close(search, &io, error);
}

/* Fills in *ret, and leaves `io` open, if the tree `id` in its trash snapshot is the removed one,
 * and has the path. Several removals can share an undo snapshot. */
static int try_tree(struct search *search, uint64_t id, struct store_io *io,
                    struct undelete_source *ret)
{
    struct undelete_source source = {.time_us = search->status.trash_time_us,
                                     .top_path_size = search->top_path_size};
    char name[TRASH_NAME_SIZE];
    trash_name_format(id, name);
    store_io_open_at(io, search->client->remote, source.time_us);
    vfs_find_trash(io->vfs, reply_store, &search->call);
    int error = store_io_wait(io, &search->call);
    if (error == 0)
        error = search_stat(search, io, (struct vfs_path){.at = search->call.node, .text = name});
    if (error == 0 && !same_op(vfs_node_identity(search->call.node).file, search->top_file))
        error = -ENOENT;
    if (error == 0) {
        source.top = vfs_node_ref(search->call.node);
        error = search_stat(search, io, undelete_source_path(&source, search->path));
    }
    if (error < 0)
        return search_close(search, io, error);
    reply_clear(&search->call);
    *ret = source;
    return EXIT_DONE;
}

int undelete_source_open(struct store_client *client, uint64_t time_us, const char *path,
                         struct store_io *io, struct undelete_source *ret)
{
    struct stored_settings *stored = settings_fetch(client);
    if (stored == NULL)
        return client->exit_status;
    const struct history_settings *settings = &stored->settings;
    const struct snapshot *undo = history_find_time(settings, time_us);
    struct search search = {.client = client,
                            .path = path,
                            .top_path_size = undelete_removed_prefix(settings, time_us, path)};
    size_t hold_count = search.top_path_size > 0 ? settings->hold_count : 0;
    int status = EXIT_DONE;
    *ret = (struct undelete_source){.time_us = time_us};
    for (size_t i = 0; i < hold_count && status == EXIT_DONE && ret->top == NULL; i++) {
        uint64_t id = history_trash_marked_id(&settings->holds[i]);
        if (id == 0 || settings->holds[i].at_us != undo->at_us)
            continue;
        if (op_none(&search.top_file))
            status = read_top_file(&search, time_us);
        if (status == EXIT_DONE)
            status = await_trash_snapshot(&search, id);
        ret->may_be_outdated |= search.status.state == TRASH_SNAPSHOT_MISSED;
        if (status == EXIT_DONE && search.status.trash_time_us != 0)
            status = try_tree(&search, id, io, ret);
    }
    if (status == EXIT_DONE && ret->top == NULL)
        store_io_open_at(io, client->remote, time_us);
    free(stored);
    return status;
}
