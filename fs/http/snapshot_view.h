/* snapshot_view: a read-only vfs that shows one snapshot to one HTTP request. */
#ifndef TOYSTORE_FS_HTTP_SNAPSHOT_VIEW_H
#define TOYSTORE_FS_HTTP_SNAPSHOT_VIEW_H

#include "http/vfs_pool.h"

struct snapshot_view;

/* Returns a view of the snapshot with the time `time_us`, on the node and the memory budget of
 * `pool`. If no such snapshot exists, calls fail with the status TOYSTORE_EXPIRED. */
struct snapshot_view *snapshot_view_new(const struct vfs_pool *pool, uint64_t time_us);
struct vfs *snapshot_view_vfs(const struct snapshot_view *view);
/* Asks the cluster to keep the snapshot until the view is freed. If the cluster refuses and the
 * snapshot expires, reads fail. Call it at most once. */
void snapshot_view_hold(struct snapshot_view *view);
/* Frees the view and its vfs, on which no call may be in progress and no file open. Accepts
 * NULL. */
void snapshot_view_free(struct snapshot_view *view);

#endif
