/* A snapshot for one HTTP request; see snapshot_view.h. */
#include "http/snapshot_view.h"

#include "fs/core/store/snapshot_view_backend.h"
#include "fs/core/store/snapshot_requests.h"

#include <stdlib.h>

struct snapshot_view {
    /* References: one for the vfs until it is freed, and one for an unanswered request to hold the
     * snapshot. */
    unsigned refs;
    struct toystore **node;
    struct backend_snapshot backend;
    struct vfs *vfs;
    bool held;
};

static void view_unref(void *arg)
{
    struct snapshot_view *view = arg;
    if (--view->refs > 0)
        return;
    if (view->held && *view->node != NULL)
        snapshot_unhold(&view->backend.now, view->backend.at_us);
    free(view);
}

struct snapshot_view *snapshot_view_new(const struct vfs_pool *pool, uint64_t time_us)
{
    struct snapshot_view *view = base_alloc(sizeof *view);
    *view = (struct snapshot_view){
        .refs = 1, .node = pool->node, .backend = {.now = pool->config.face, .at_us = time_us}};
    struct vfs_config config = {.face = backend_snapshot(&view->backend),
                                .snapshot = true,
                                .timeout_ms = pool->config.timeout_ms};
    config.face.memory = pool->config.face.memory;
    view->vfs = vfs_new(&config);
    return view;
}

struct vfs *snapshot_view_vfs(const struct snapshot_view *view)
{
    return view->vfs;
}

static void view_on_held(void *arg, const struct toystore_result *result)
{
    struct snapshot_view *view = arg;
    view->held = result->status == TOYSTORE_OK;
    view_unref(view);
}

void snapshot_view_hold(struct snapshot_view *view)
{
    if (snapshot_hold(&view->backend.now, view->backend.at_us, view_on_held, view) == 0)
        view->refs++;
}

void snapshot_view_free(struct snapshot_view *view)
{
    if (view == NULL)
        return;
    if (*view->node != NULL) {
        vfs_free(view->vfs, view_unref, view);
        return;
    }
    vfs_abandon(view->vfs);
    view_unref(view);
}
