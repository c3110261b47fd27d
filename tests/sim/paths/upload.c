/* upload: a multipart upload, as the S3 server makes it. The parts are edits of a file in a hidden
 * directory. That file then gathers them, gets the key as a second name, and loses its first. */
#include "sim/paths/paths.h"

#include <stdio.h>

enum { PARTS = 2, SLOT_SIZE = 1 << 20 };
#define UPLOAD_MARK "user.meta.colour"

static struct vfs_path upload_path(const struct server *server)
{
    return (struct vfs_path){.at = server->uploads, .text = server->upload};
}

/* Returns the range of a part in the object. */
static struct vfs_range part_range(const struct server *server, unsigned part)
{
    uint64_t size = paths_of(server->sim)->objects[server->object].size;
    uint64_t offset = size * part / PARTS;
    return (struct vfs_range){offset, size * (part + 1) / PARTS - offset};
}

static uint64_t slot_offset(unsigned part)
{
    return (uint64_t)(PARTS - part) * SLOT_SIZE;
}

static void upload_on_step(void *arg, const struct vfs_result *result);

static void upload_on_removed(void *arg, const struct vfs_result *result)
{
    if (!server_fails(arg, result))
        server_end(arg);
}

/* A client that has missed the reply completes the upload again. */
static void upload_on_installed(void *arg, const struct vfs_result *result)
{
    struct server *server = arg;
    change_end(server, result->error);
    vfs_close(server->file);
    server->file = NULL;
    server->condition = IF_ANY;
    if (server->installs == 1 && result->error == 0 && movers_between(server->sim, 0, 2) == 0)
        upload_on_step(server, result);
    else if (result->error == -EEXIST || !server_fails(server, result))
        vfs_remove(server->vfs, upload_path(server), VFS_UNLINK, NULL, upload_on_removed, server);
}

static void upload_complete(struct server *server)
{
    struct vfs_range ranges[PARTS];
    for (unsigned i = 0; i < PARTS; i++)
        ranges[i] = (struct vfs_range){slot_offset(i), part_range(server, i).size};
    if (server->installs++ == 0) {
        vfs_gather(server->file, ranges, PARTS);
        server->condition = movers_between(server->sim, 0, 3) == 0 ? IF_ABSENT : IF_ANY;
    } else { /* a condition that has replaced the first installation may meet the second */
        paths_of(server->sim)->objects[server->object].is_installed_twice = true;
    }
    change_begin(server, server->object);
    server_install(server, &(struct vfs_path){.text = server->path}, upload_on_installed);
}

static void part_on_written(void *arg, const struct vfs_result *result)
{
    struct server *server = arg;
    struct vfs_file *file = server->file;
    if (server_fails(server, result))
        return;
    server->file = NULL;
    server->parts++;
    vfs_edit_commit(file, UPLOAD_MARK, upload_on_step, server);
}

static void upload_on_opened(void *arg, const struct vfs_result *result)
{
    struct server *server = arg;
    if (server_fails(server, result))
        return;
    server->file = result->file;
    if (server->parts == PARTS) {
        upload_complete(server);
        return;
    }
    struct vfs_range range = part_range(server, server->parts);
    struct slice bytes = object_bytes(server->sim, server->object);
    vfs_punch(server->file, (struct vfs_range){slot_offset(server->parts), SLOT_SIZE});
    vfs_write(server->file, slot_offset(server->parts),
              slice_of(bytes.data + range.offset, range.size), part_on_written, server);
}

static void upload_on_step(void *arg, const struct vfs_result *result)
{
    struct server *server = arg;
    if (server_fails(server, result))
        return;
    vfs_close(server->file);
    server->file = NULL;
    vfs_edit(server->vfs, upload_path(server), upload_on_opened, server);
}

static void upload_on_directory(void *arg, const struct vfs_result *result)
{
    struct server *server = arg;
    struct sim *sim = server->sim;
    if (server_fails(server, result))
        return;
    server->uploads = vfs_node_ref(result->node);
    server->object = object_new(sim, (uint32_t)movers_between(sim, 100, OBJECT_SIZE_MAX));
    snprintf(server->upload, sizeof server->upload, "upload%u", server->object);
    server->file = vfs_stage(server->vfs);
    struct vfs_path path = upload_path(server);
    server_install(server, &path, upload_on_step);
}

void request_upload(struct server *server)
{
    vfs_hidden(server->vfs, "uploads", VFS_MISSING_IS_MADE, upload_on_directory, server);
}
