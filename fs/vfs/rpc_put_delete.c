/* Carries out a path-based put or delete with a temporary vfs, and translates the result into a
 * status; see rpc_put_delete.h. */
#include "vfs/rpc_put_delete.h"
#include "vfs/vfs_priv.h"

#include <stdlib.h>

struct simple {
    struct vfs *vfs;
    const struct toystore_request *request;
    char *path;
    struct vfs_condition condition;
    toystore_done_fn *done;
    void *arg;
};

static enum toystore_status status_of(const struct vfs_result *result)
{
    if (result->error == -ETIMEDOUT)
        return TOYSTORE_INDETERMINATE;
    if (result->status != TOYSTORE_OK)
        return result->status;
    switch (result->error) {
    case 0:
        return TOYSTORE_OK;
    case -EEXIST:
    case -ECANCELED:
        return TOYSTORE_CONFLICT;
    case -ENOENT:
        return TOYSTORE_NOT_FOUND;
    case -EISDIR:
        return TOYSTORE_IS_DIRECTORY;
    case -ENOTDIR:
        return TOYSTORE_NOT_DIRECTORY;
    case -EAGAIN:
    case -ESTALE:
        return TOYSTORE_BUSY;
    case -ENAMETOOLONG:
        return TOYSTORE_TOO_LARGE;
    default:
        return TOYSTORE_IO;
    }
}

static void simple_on_result(void *arg, const struct vfs_result *result)
{
    struct simple *simple = arg;
    simple->done(simple->arg, &(struct toystore_result){.status = status_of(result),
                                                        .message = result->why ? result->why : "",
                                                        .sloppy = result->sloppy,
                                                        .op = result->version,
                                                        .created = result->created});
    vfs_free(simple->vfs, NULL, NULL);
    free(simple->path);
    free(simple);
}

static void simple_start(struct simple *simple)
{
    const struct toystore_request *request = simple->request;
    struct vfs_path path = {.text = simple->path, .flags = VFS_MAKE_PARENTS};
    bool absent = request->condition == TOYSTORE_IF_ABSENT;
    if (request->change == TOYSTORE_DELETE)
        vfs_remove(simple->vfs, path, VFS_UNLINK_UNWRITTEN, &simple->condition, simple_on_result,
                   simple);
    else
        vfs_put(simple->vfs, path, absent ? VFS_EXCLUSIVE : VFS_OVERWRITE, &simple->condition,
                slice_from(request->value), simple_on_result, simple);
}

/* Checks an IF_MATCH condition against the file just read, and starts the change if a requested
 * version matches; otherwise reports a conflict, or the read's error. A client's context names the
 * version of the file record or, if it came from an older node, that of the directory entry. */
static void simple_on_stat(void *arg, const struct vfs_result *result)
{
    struct simple *simple = arg;
    if (result->error < 0 && result->error != -ENOENT) {
        simple_on_result(simple, result);
        return;
    }
    for (size_t i = 0; result->error == 0 && i < simple->request->match_count; i++) {
        const struct toystore_op *wanted = &simple->request->match[i];
        if (op_equal(wanted, &result->version) ||
            op_equal(wanted, &vfs_inode(result->node)->seen.op))
            simple->condition.if_version = result->version;
    }
    if (op_none(&simple->condition.if_version))
        simple_on_result(simple, &(struct vfs_result){.error = -ECANCELED});
    else
        simple_start(simple);
}

void simple_change(const struct store_face *face, const struct toystore_request *request,
                   toystore_done_fn *done, void *arg)
{
    struct vfs_config config = {.face = *face,
                                .quotas = VFS_QUOTAS_COUNT,
                                .timeout_ms = request->deadline_ms,
                                .durable = request->durable,
                                .strict = request->exclusive ? 1 : request->strict,
                                .w = request->w};
    struct simple *simple = base_alloc(sizeof *simple);
    *simple = (struct simple){.vfs = vfs_new(&config),
                              .request = request,
                              .path = base_string(slice_from(request->key)),
                              .done = done,
                              .arg = arg};
    if (request->condition == TOYSTORE_IF_MATCH)
        vfs_stat(simple->vfs, (struct vfs_path){.text = simple->path}, simple_on_stat, simple);
    else
        simple_start(simple);
}
