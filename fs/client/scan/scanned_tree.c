/* Access to the files of a scanned tree; see scanned_tree.h. */
#include "client/scan/scanned_tree.h"

#include "base/external_sorter.h"
#include "fs/core/store/keys.h"
#include "vfs/bucket_settings.h"

#include <stdlib.h>

static void init(struct scanned_tree *scanned, struct store_client *client, const char *directory)
{
    struct scratch *space = spill_space();
    assert(space->after_miss != NULL);
    *scanned = (struct scanned_tree){.client = client,
                                     .directory = directory,
                                     .path = directory,
                                     .corrupt.scratch = space,
                                     .corrupt_paths.scratch = space,
                                     .moves.scratch = space};
    tree_init(&scanned->tree, space);
}

void scanned_tree_open_snapshot(struct scanned_tree *scanned, struct store_client *client,
                                const char *directory, uint64_t time_us,
                                enum scanned_tree_damage damage)
{
    init(scanned, client, directory);
    scanned->damage = damage;
    store_io_open_at(&scanned->io, client->remote, time_us);
}

void scanned_tree_open_live(struct scanned_tree *scanned, struct store_client *client,
                            const char *directory, enum vfs_quotas quotas)
{
    struct vfs_config config = {
        .face = remote_face(client->remote), .quotas = quotas, .durable = true, .strict = 1};
    init(scanned, client, directory);
    scanned->io = (struct store_io){.remote = client->remote, .vfs = vfs_new(&config)};
}

void scanned_tree_close(struct scanned_tree *scanned)
{
    if (scanned->client == NULL)
        return;
    node_cache_clear(&scanned->nodes);
    vfs_node_unref(scanned->top);
    tree_free(&scanned->tree);
    scratch_map_free(&scanned->corrupt);
    scratch_buf_free(&scanned->corrupt_paths);
    scratch_map_free(&scanned->moves);
    if (!store_io_close(&scanned->io))
        run_stop_disconnected(scanned->client);
    scanned->client = NULL;
    scanned->top = NULL;
}

void scanned_tree_renumber(struct scanned_tree *scanned, const struct tree *tree)
{
    assert(scanned->moves.count == 0);
    node_cache_clear(&scanned->nodes);
    tree_free(&scanned->tree);
    scanned->tree = *tree;
}

/* ---- calls ---- */

void scanned_tree_stop_at_outage(const struct scanned_tree *scanned, const char *path,
                                 const struct reply *reply)
{
    if (scanned->io.state == STORE_IO_DISCONNECTED)
        run_stop_disconnected(scanned->client);
    if (reply->error < 0 && reply->status == TOYSTORE_EXPIRED)
        run_stop(EXIT_NO, scanned->path,
                 "a snapshot expired or was released while it was being read");
    if (reply->error < 0 && reply_is_outage(reply))
        run_stop(EXIT_NO_QUORUM, path, "%s", reply->why);
}

void scanned_tree_stop(struct scanned_tree *scanned, const char *path, const struct reply *reply)
{
    scanned_tree_stop_at_outage(scanned, path, reply);
    if (scanned->on_failure != NULL)
        scanned->on_failure(scanned, path, reply);
    if (reply->error == 0)
        run_stop(EXIT_NO, path, "cannot set the extended attribute %s: %s", quote_name(reply->text),
                 strerror(-reply->xattr_error));
    run_stop(EXIT_NO, path, "%s", reply->why);
}

int scanned_tree_try(struct scanned_tree *scanned, struct reply *reply)
{
    int error = store_io_wait(&scanned->io, reply);
    scanned_tree_stop_at_outage(scanned, scanned->path, reply);
    return error;
}

void scanned_tree_wait(struct scanned_tree *scanned, struct reply *reply, const struct tree *tree,
                       uint32_t entry)
{
    if (store_io_wait(&scanned->io, reply) < 0 || reply->xattr_error != 0)
        scanned_tree_stop(
            scanned,
            tree_path(tree, entry, tree == &scanned->tree ? scanned->path : scanned->directory),
            reply);
    scanned_tree_stop_at_outage(scanned, scanned->path, reply);
}

void scanned_tree_finish(struct scanned_tree *scanned, struct reply *reply, const struct tree *tree,
                         uint32_t entry)
{
    scanned_tree_wait(scanned, reply, tree, entry);
    reply_clear(reply);
}

char *scanned_tree_read_link(struct scanned_tree *scanned, uint32_t entry,
                             const struct reply *inspected)
{
    struct reply reply = {0};
    vfs_readlink(vfs_of(inspected->node), (struct vfs_path){.at = inspected->node}, reply_store,
                 &reply);
    scanned_tree_wait(scanned, &reply, &scanned->tree, entry);
    char *target = base_string(slice_str(reply.text));
    reply_clear(&reply);
    return target;
}

/* ---- the top ---- */

struct tree_entry scanned_entry_of(const struct stat *attr, struct vfs_identity identity,
                                   const struct vfs_node *directory)
{
    return (struct tree_entry){.is_stored = true,
                               .is_bucket = directory != NULL && bucket_is_marked(directory),
                               .may_have_transient_files =
                                   directory != NULL && vfs_may_have_transient_files(directory),
                               .identity = identity,
                               .attr = tree_attributes_of(attr)};
}

void scanned_tree_take_top(struct scanned_tree *scanned, struct reply *reply)
{
    assert(scanned->top == NULL);
    scanned_tree_wait(scanned, reply, &scanned->tree, TREE_TOP);
    struct tree_entry top = scanned_entry_of(&reply->attr, vfs_node_identity(reply->node),
                                             S_ISDIR(reply->attr.st_mode) ? reply->node : NULL);
    tree_set_top(&scanned->tree, &top);
    scanned->top = vfs_node_ref(reply->node);
}

int scanned_tree_find(struct scanned_tree *scanned, const char *path, unsigned flags)
{
    struct reply reply = {0};
    scanned->path = path;
    vfs_stat(scanned->io.vfs, (struct vfs_path){.text = path, .flags = flags}, reply_store, &reply);
    int error = scanned_tree_try(scanned, &reply);
    if (error != -ENOENT && error != -ENOTDIR && error != -EXDEV && error != -ELOOP)
        scanned_tree_take_top(scanned, &reply);
    reply_clear(&reply);
    return error;
}

/* ---- paths ---- */

struct location {
    uint32_t parent;
    struct tree_name name;
};

void scanned_tree_note_move(struct scanned_tree *scanned, uint32_t entry, uint32_t parent,
                            const char *name)
{
    struct buf value = {0};
    buf_append(&value, &parent, sizeof parent);
    buf_append(&value, name, strlen(name) + 1);
    assert(strlen(name) < sizeof(struct tree_name));
    scratch_map_put(&scanned->moves, BYTES_OF(entry), buf_slice(&value));
    buf_free(&value);
}

static struct location locate(struct scanned_tree *scanned, uint32_t entry)
{
    struct tree_entry row = tree_get(&scanned->tree, entry);
    struct location location;
    struct slice moved;
    if (!S_ISDIR(row.attr.mode) || !scratch_map_get(&scanned->moves, BYTES_OF(entry), &moved))
        return (struct location){row.parent, tree_name_of(&scanned->tree, entry)};
    struct slice name = sorter_value_take(moved, &location.parent, sizeof location.parent);
    memcpy(location.name.text, name.data, name.size);
    return location;
}

static uint32_t parent_of(void *arg, uint32_t entry)
{
    return locate(arg, entry).parent;
}

static struct vfs_node *look_up(void *arg, struct vfs_node *parent, uint32_t entry)
{
    struct scanned_tree *scanned = arg;
    struct tree_entry row = tree_get(&scanned->tree, entry);
    struct reply reply = {0};
    assert(parent != NULL && row.is_stored && S_ISDIR(row.attr.mode));
    if (row.is_redirect) {
        char *path = tree_path(&scanned->tree, entry, scanned->path);
        overlay_stat_path(&scanned->io, path, &reply);
        free(path);
    } else {
        struct location location = locate(scanned, entry);
        vfs_stat(vfs_of(parent), (struct vfs_path){.at = parent, .text = location.name.text},
                 reply_store, &reply);
    }
    bool is_same = store_io_wait(&scanned->io, &reply) != -ENOENT;
    if (is_same) {
        scanned_tree_wait(scanned, &reply, &scanned->tree, entry);
        struct vfs_identity found = vfs_node_identity(reply.node);
        is_same = S_ISDIR(reply.attr.st_mode) &&
                  (op_none(&row.identity.file) || op_equal(&found.file, &row.identity.file));
    }
    if (!is_same)
        run_stop(EXIT_NO, tree_path(&scanned->tree, entry, scanned->path),
                 "was moved or replaced during the run; stop the writer, and try again");
    struct vfs_node *node = vfs_node_ref(reply.node);
    reply_clear(&reply);
    return node;
}

struct vfs_node *scanned_tree_node(struct scanned_tree *scanned, uint32_t entry)
{
    return node_cache_get(&scanned->nodes,
                          (struct node_source){scanned->top, parent_of, look_up, scanned}, entry);
}

struct vfs_path scanned_tree_child(struct scanned_tree *scanned, uint32_t directory,
                                   const char *name)
{
    assert(scanned->top != NULL); /* or the path would begin at the root of the store */
    return (struct vfs_path){.at = scanned_tree_node(scanned, directory), .text = name};
}

struct vfs_path scanned_tree_path(struct scanned_tree *scanned, uint32_t entry)
{
    if (entry == TREE_TOP || tree_get(&scanned->tree, entry).is_redirect)
        return (struct vfs_path){.at = scanned_tree_node(scanned, entry)};
    struct location location = locate(scanned, entry);
    struct tree_name *name = &scanned->names[scanned->name_count++ % NODE_CACHE_RESULTS];
    *name = location.name;
    return scanned_tree_child(scanned, location.parent, name->text);
}
