/* Blocking lookups. Each has a vfs of its own, so that nothing cached for one snapshot is used for
 * another. */
#include "client/files/lookup.h"

#include <stdio.h>
#include <stdlib.h>

enum { QUORUM_TIMEOUT_MS = 5000 };

struct vfs *lookup_vfs_open(struct store_client *client)
{
    return vfs_new(&(struct vfs_config){.face = remote_face(client->remote),
                                        .snapshot = remote_is_past(client->remote),
                                        .quotas = VFS_QUOTAS_COUNT,
                                        .timeout_ms = QUORUM_TIMEOUT_MS});
}

void lookup_vfs_close(struct store_client *client, struct vfs *vfs)
{
    bool freed = false;
    vfs_free(vfs, remote_set_flag, &freed);
    remote_run(client->remote, &freed); /* only directory times and cleanup depend on it */
}

void lookup_take_error(struct lookup *lookup, const struct vfs_result *result)
{
    static const struct {
        int error;
        const char *why; /* NULL: the layer's own text */
    } refusals[] = {
        {-ENOENT, "no such file or directory"},
        {-ENOTDIR, "not a directory"},
        {-EXDEV, "a symbolic link in this path is absolute or leads out of the store; use a mount"},
        {-ENXIO, "this is a FIFO, socket or device, which has no stored contents"},
        {-EPERM, NULL},
        {-ELOOP, NULL},
        {-EAGAIN, NULL},
        {-ESTALE, NULL},
        {-EROFS, NULL},
    };
    const char *why = result->error < 0 ? result->why : "";
    lookup->error = result->error;
    lookup->exit_status = result->status != TOYSTORE_OK ? client_exit_of(result->status)
                                                        : client_exit_of_errno(result->error);
    for (size_t i = 0; i < ARRAY_COUNT(refusals) && result->status == TOYSTORE_OK; i++) {
        if (refusals[i].error == result->error) {
            lookup->exit_status = EXIT_NO;
            why = refusals[i].why ? refusals[i].why : why;
        }
    }
    snprintf(lookup->why, sizeof lookup->why, "%s", why);
}

struct lookup_call {
    enum lookup_kind kind;
    struct lookup *lookup;
    bool finished;
};

static void lookup_on_result(void *arg, const struct vfs_result *result)
{
    struct lookup_call *call = arg;
    struct lookup *lookup = call->lookup;
    call->finished = true;
    if (result->error == 0 && call->kind == LOOKUP_DIRECTORY && !S_ISDIR(result->attr.st_mode))
        lookup_take_error(lookup, &(struct vfs_result){.error = -ENOTDIR, .why = ""});
    else
        lookup_take_error(lookup, result);
    if (lookup->error < 0)
        return;
    lookup->attr = result->attr;
    if (call->kind == LOOKUP_KEY || call->kind == LOOKUP_TARGET)
        lookup->key = base_string(result->bytes);
    if (call->kind == LOOKUP_DIRECTORY)
        lookup->prefix = base_string(vfs_node_prefix(result->node));
}

bool lookup_run(struct store_client *client, enum lookup_kind kind, const char *path,
                struct lookup *ret)
{
    struct lookup_call call = {.kind = kind, .lookup = ret};
    bool follows_last = kind == LOOKUP_TARGET || kind == LOOKUP_DIRECTORY;
    struct vfs_path where = {.text = path, .flags = follows_last ? VFS_FOLLOW : VFS_FOLLOW_PARENTS};
    struct vfs *vfs = lookup_vfs_open(client);
    *ret = (struct lookup){0};
    if (kind == LOOKUP_KEY || kind == LOOKUP_TARGET)
        vfs_resolve(vfs, where, lookup_on_result, &call);
    else
        vfs_stat(vfs, where, lookup_on_result, &call);
    if (remote_run(client->remote, &call.finished))
        lookup_vfs_close(client, vfs);
    else
        *ret = (struct lookup){.error = -EPIPE, .exit_status = EXIT_NO_QUORUM};
    return ret->error == 0;
}

bool lookup_is_absent(const struct lookup *lookup)
{
    return lookup->error == -ENOENT || lookup->error == -ENOTDIR;
}

int lookup_fail(struct store_client *client, const char *path, const struct lookup *lookup)
{
    if (lookup->error == -EPIPE)
        client_finish(client, false);
    else if (lookup_is_absent(lookup) && client->at != NULL)
        client_say("%s: %s in the snapshot (--at %s)", quote_name(path), lookup->why,
                   quote_name(client->at));
    else
        client_complain(path, lookup->why);
    client->exit_status = lookup->exit_status;
    return client->exit_status;
}

void lookup_free(struct lookup *lookup)
{
    free(lookup->key);
    free(lookup->prefix);
}
