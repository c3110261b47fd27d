/* requests: gets, puts, copies and deletes of one key, with the same calls as the S3 server. */
#include "sim/paths/paths.h"

static struct vfs_path path_of(const struct server *server)
{
    return (struct vfs_path){.text = server->path};
}

static void on_last_result(void *arg, const struct vfs_result *result)
{
    if (!server_fails(arg, result))
        server_end(arg);
}

/* ---- get ---- */

static void get_end(struct server *server, uint32_t object)
{
    struct sim *sim = server->sim;
    trace_say(sim, &sim->nodes[server->mount->node], "paths: %s has object %u", server->path,
              object);
    key_check_read(sim, server->key, object, server->began);
    server->found = object;
    server->next(server);
}

static void get_on_read(void *arg, const struct vfs_result *result)
{
    struct server *server = arg;
    if (!server_fails(server, result))
        get_end(server,
                object_identify(server->sim, server->path, slice_of(server->bytes, result->size)));
}

static void get_on_opened(void *arg, const struct vfs_result *result)
{
    struct server *server = arg;
    if (object_is_absent(result->error)) {
        get_end(server, 0);
    } else if (!server_fails(server, result)) {
        server->source = result->file;
        server->version = result->version;
        vfs_read(server->source, 0, server->bytes, sizeof server->bytes, get_on_read, server);
    }
}

/* Reads the key into server->found, leaves it open as server->source, and calls `next`. */
static void server_get(struct server *server, server_step_fn *next)
{
    server->next = next;
    server->began = ++paths_of(server->sim)->tick;
    vfs_open(server->vfs, path_of(server), get_on_opened, server);
}

void request_get(struct server *server)
{
    server_get(server, server_end);
}

/* ---- put ---- */

static void stage_on_written(void *arg, const struct vfs_result *result)
{
    struct server *server = arg;
    if (!server_fails(server, result))
        server->next(server);
}

void server_stage(struct server *server, server_step_fn *next)
{
    struct sim *sim = server->sim;
    bool is_large = movers_between(sim, 0, 3) == 0;
    uint64_t size = is_large ? movers_between(sim, VFS_SMALL_MAX + 1, OBJECT_SIZE_MAX)
                             : movers_between(sim, 4, 200);
    server->object = object_new(sim, server->is_kept ? KEPT_SIZE : (uint32_t)size);
    server->next = next;
    server->file = vfs_stage(server->vfs);
    vfs_set_destination(server->file, path_of(server));
    vfs_write(server->file, 0, object_bytes(sim, server->object), stage_on_written, server);
}

void server_install(struct server *server, const struct vfs_path *path, vfs_done_fn *done)
{
    /* An extended attribute gives even a small object a file record. */
    const struct vfs_xattr metadata = {"user.meta.colour", slice_str("red")};
    struct vfs_placement placement = {
        .mark = IMPLICIT_MARK,
        .exclusive = server->condition == IF_ABSENT,
        .attributes = {.set = VFS_SET_XATTRS_BELOW,
                       .xattrs = &metadata,
                       .xattr_count = server->object % 4 == 0 || server->uploads != NULL,
                       .xattr_prefix = "user.meta."}};
    if (server->condition == IF_FOUND)
        placement.if_version = server->version;
    vfs_install(server->file, *path, &placement, done, server);
}

static void cut_power(struct sim *sim, struct sim_event *event)
{
    (void)event;
    if (sim->healed)
        return;
    for (unsigned i = 0; i < sim->node_count; i++)
        body_model_lose_unsynced(&sim->nodes[i].bodies);
    paths_of(sim)->power_cuts++;
    fault_power_all(sim);
}

static void put_install(struct server *server);

static void put_on_installed(void *arg, const struct vfs_result *result)
{
    struct server *server = arg;
    bool may_repeat = result->error == -EEXIST || result->error == -ECANCELED;
    change_end(server, result->error);
    if (result->error == 0 && server->is_kept)
        sim_at(server->sim, server->sim->now_us + 1, cut_power);
    if (may_repeat && movers_between(server->sim, 0, 1) == 0) {
        server->condition = IF_ANY;
        put_install(server);
    } else {
        on_last_result(server, result);
    }
}

static void put_install(struct server *server)
{
    struct vfs_path path = path_of(server);
    change_begin(server, server->object);
    server_install(server, &path, put_on_installed);
}

void server_put(struct server *server)
{
    server_stage(server, put_install);
}

static void put_if_unchanged(struct server *server)
{
    server->condition = server->found != 0 ? IF_FOUND : IF_ABSENT;
    server_put(server);
}

void request_put(struct server *server)
{
    server->condition = (enum server_condition)movers_between(server->sim, IF_ANY, IF_FOUND);
    if (server->condition == IF_FOUND)
        server_get(server, put_if_unchanged);
    else
        server_put(server);
}

/* ---- copy ---- */

static void copy_on_copied(void *arg, const struct vfs_result *result)
{
    struct server *server = arg;
    if (server_fails(server, result))
        return;
    server->copied += result->size;
    if (result->size > 0) {
        vfs_copy(server->file, server->copied, server->source, server->copied, OBJECT_SIZE_MAX,
                 copy_on_copied, server);
        return;
    }
    server->next = put_install;
    vfs_write(server->file, 0, slice_of(&server->object, sizeof server->object), stage_on_written,
              server);
}

static void copy_found(struct server *server)
{
    struct paths *paths = paths_of(server->sim);
    if (server->found == 0) {
        server_end(server);
        return;
    }
    server->object = object_new(server->sim, paths->objects[server->found].size);
    paths->objects[server->object].origin = paths->objects[server->found].origin;
    server_use_key(server, paths_shared_key(server->sim));
    server->file = vfs_stage(server->vfs);
    vfs_copy(server->file, 0, server->source, 0, OBJECT_SIZE_MAX, copy_on_copied, server);
}

void request_copy_object(struct server *server)
{
    server_get(server, copy_found);
}

/* ---- delete and prune ---- */

void request_prune(struct server *server)
{
    vfs_prune(server->vfs, path_of(server), IMPLICIT_MARK, 0, on_last_result, server);
}

static void delete_on_removed(void *arg, const struct vfs_result *result)
{
    struct server *server = arg;
    change_end(server, result->error);
    if (server_fails(server, result))
        return;
    if (movers_between(server->sim, 0, 2) > 0)
        request_prune(server);
    else
        server_end(server);
}

static void delete_found(struct server *server)
{
    struct vfs_condition condition = {0};
    if (server->found != 0) {
        server->condition = IF_FOUND;
        condition.if_version = server->version;
    }
    change_begin(server, 0);
    vfs_remove(server->vfs, path_of(server), VFS_UNLINK, &condition, delete_on_removed, server);
}

void request_delete(struct server *server)
{
    if (movers_between(server->sim, 0, 2) == 0)
        server_get(server, delete_found);
    else
        delete_found(server);
}
