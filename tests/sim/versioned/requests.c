/* requests: the changes and reads of the versioned workload, with the calls of the S3 server. */
#include "sim/versioned/versioned.h"
#include "vfs/vfs_rename_and_update.h"

#include <stdio.h>

static const struct version_lock for_ever = {RETENTION_COMPLIANCE, INT64_MAX, false};

static bool one_in(const struct version_server *server, uint64_t count)
{
    return movers_between(server->sim, 1, count) == 1;
}

static struct tracked *tracked_of(const struct version_server *server)
{
    return &versioned_of(server->sim)->tracked[server->number];
}

static void on_last_result(void *arg, const struct vfs_result *result)
{
    if (!version_server_fails(arg, result))
        version_server_end(arg);
}

/* ---- changes ---- */

static void change_on_done(void *arg, const struct vfs_result *result)
{
    struct version_server *server = arg;
    oracle_on_change(server, result->error);
    if (result->error == 0 && server->action == VERSIONS_MARK)
        vfs_prune(server->vfs,
                  (struct vfs_path){.at = server->bucket, .text = versioned_keys[server->key]},
                  VERSIONS_IMPLICIT, 0, on_last_result, server);
    else
        on_last_result(server, result);
}

static void change_begin(struct version_server *server, enum versions_action action, bool locks)
{
    struct sim *sim = server->sim;
    const struct store_face *face = &server->mount->face;
    struct tracked *tracked = tracked_of(server);
    struct versions_change change = {
        .action = action,
        .version = {.id = tracked_id(server->number), .created_ns = face->wall_ns(face->arg)},
        .file = &server->file,
        .now_ns = face->wall_ns(face->arg),
        .bypass_governance = true};
    server->action = action;
    server->began = ++versioned_of(sim)->tick;
    tracked->may_be_locked = tracked->may_be_locked || locks;
    if (locks)
        change.version.lock = for_ever;
    if (action == VERSIONS_DELETE && tracked->deletion_began == 0)
        tracked->deletion_began = server->began;
    trace_say(sim, &sim->nodes[server->mount->node], "versioned: action %u of version %u of %s",
              action, server->number, versioned_keys[server->key]);
    versions_change(server->bucket, versioned_keys[server->key], &change, &server->version,
                    change_on_done, server);
}

static void use_new_version(struct version_server *server, uint32_t size)
{
    struct versioned *versioned = versioned_of(server->sim);
    server->number = ++versioned->count;
    *tracked_of(server) = (struct tracked){server->key, size, .began = ++versioned->tick};
}

/* Picks one of the newest versions, which may still be being written. */
static bool use_recent_version(struct version_server *server)
{
    uint32_t count = versioned_of(server->sim)->count;
    if (count == 0) {
        version_server_end(server);
        return false;
    }
    server->number = (uint32_t)movers_between(server->sim, count > 6 ? count - 6 : 1, count);
    server->key = tracked_of(server)->key;
    return true;
}

static void put_on_written(void *arg, const struct vfs_result *result)
{
    if (!version_server_fails(arg, result))
        change_begin(arg, VERSIONS_PUT, one_in(arg, 8));
}

void versioned_put(struct version_server *server)
{
    struct sim *sim = server->sim;
    use_new_version(server, (uint32_t)(one_in(server, 4) ? movers_between(sim, VFS_SMALL_MAX + 1,
                                                                          TRACKED_SIZE_MAX)
                                                         : movers_between(sim, 4, 200)));
    server->file = vfs_stage(server->vfs);
    vfs_write(server->file, 0, tracked_bytes(sim, server->number), put_on_written, server);
}

void versioned_mark(struct version_server *server)
{
    use_new_version(server, 0);
    change_begin(server, VERSIONS_MARK, false);
}

void versioned_lock(struct version_server *server)
{
    if (use_recent_version(server))
        change_begin(server, VERSIONS_RETAIN, true);
}

void versioned_delete(struct version_server *server)
{
    if (use_recent_version(server))
        change_begin(server, VERSIONS_DELETE, false);
}

/* ---- reads: the history, and then the bytes of some of its versions ---- */

static void read_next(struct version_server *server);

static void read_on_bytes(void *arg, const struct vfs_result *result)
{
    struct version_server *server = arg;
    vfs_close(server->file);
    server->file = NULL;
    if (version_server_fails(server, result))
        return;
    if (!slice_equal(slice_of(server->bytes, result->size),
                     tracked_bytes(server->sim, server->number)))
        sim_fail(server->sim, "version %u has other bytes than were written", server->number);
    read_next(server);
}

static void read_on_opened(void *arg, const struct vfs_result *result)
{
    struct version_server *server = arg;
    bool is_gone = result->error == -ENOENT || result->status == TOYSTORE_NOT_FOUND;
    if (is_gone && tracked_must_exist(tracked_of(server), server->began))
        sim_fail(server->sim, "version %u was acknowledged, and its data is lost", server->number);
    server->file = result->file;
    if (result->error == -ENOENT)
        read_next(server);
    else if (!version_server_fails(server, result))
        vfs_read(server->file, 0, server->bytes, sizeof server->bytes, read_on_bytes, server);
}

static void read_next(struct version_server *server)
{
    const struct versioned *versioned = versioned_of(server->sim);
    while (++server->number <= versioned->count) {
        const struct tracked *tracked = tracked_of(server);
        struct version_id id = tracked_id(server->number);
        if (tracked->key != server->key || tracked->size == 0 ||
            !(versioned->is_verifying || one_in(server, 5)))
            continue;
        versions_open(server->bucket, versioned_keys[server->key], &id, VERSIONS_OPEN,
                      &server->version, read_on_opened, server);
        return;
    }
    version_server_end(server);
}

static void read_on_history(void *arg, const struct vfs_result *result)
{
    struct version_server *server = arg;
    if (version_server_fails(server, result))
        return;
    oracle_on_history(server);
    read_next(server);
}

void versioned_read(struct version_server *server)
{
    server->began = ++versioned_of(server->sim)->tick;
    versions_read(server->bucket, versioned_keys[server->key], &server->history, read_on_history,
                  server);
}

/* ---- programs on a mount. Their results do not matter. ---- */

static void meddle_on_done(void *arg, const struct vfs_result *result)
{
    (void)result;
    version_server_end(arg);
}

/* Like rm -rf: each key, its directory, and last the bucket. */
static void meddle_remove_all(void *arg, const struct vfs_result *result)
{
    struct version_server *server = arg;
    (void)result;
    if (server->number++ < VERSIONED_KEYS)
        vfs_remove(server->vfs,
                   (struct vfs_path){.at = server->bucket,
                                     .text = versioned_keys[VERSIONED_KEYS - server->number]},
                   VFS_REMOVE, NULL, meddle_remove_all, server);
    else
        vfs_remove(server->vfs, (struct vfs_path){.text = VERSIONED_BUCKET}, VFS_RMDIR, NULL,
                   meddle_on_done, server);
}

void versioned_meddle(struct version_server *server)
{
    struct sim *sim = server->sim;
    struct vfs_path path = {.at = server->bucket, .text = versioned_keys[server->key]};
    char name[32];
    uint64_t dice = movers_between(sim, 0, 5);
    trace_say(sim, &sim->nodes[server->mount->node], "versioned: a mount does %u to %s",
              (unsigned)dice, path.text);
    snprintf(name, sizeof name, "renamed%u", ++versioned_of(sim)->renames);
    if (dice <= 1)
        vfs_put(server->vfs, path, VFS_OVERWRITE, NULL, slice_str(name), meddle_on_done, server);
    else if (dice == 2)
        vfs_remove(server->vfs, path, VFS_REMOVE, NULL, meddle_on_done, server);
    else if (dice == 3)
        vfs_rename(server->vfs, path, (struct vfs_path){.text = name}, meddle_on_done, server);
    else
        meddle_remove_all(server, NULL);
}

static void move_on_renamed(void *arg, const struct fs_answer *answer)
{
    struct version_server *server = arg;
    (void)answer;
    fs_forget(server->mount->fs, server->new_parent, 1);
    version_server_end(server);
}

static void move_on_parent_made(void *arg, const struct fs_answer *answer)
{
    struct version_server *server = arg;
    server->new_parent = answer->node;
    if (answer->error < 0)
        version_server_end(server);
    else
        fs_rename(server->mount->fs, FS_ROOT, VERSIONED_BUCKET, answer->node, VERSIONED_BUCKET, 0,
                  move_on_renamed, server);
}

void versioned_move_bucket(struct version_server *server)
{
    char name[32];
    snprintf(name, sizeof name, "away%u", ++versioned_of(server->sim)->bucket_moves);
    fs_mkdir(server->mount->fs, FS_ROOT, name, 0755, (struct fs_caller){.pid = 1},
             move_on_parent_made, server);
}
