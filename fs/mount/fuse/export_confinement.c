/* Confines an exported --root mount to its directory; see export_confinement.h. */
#include "mount/fuse/export_confinement.h"

#include "fs/core/confine/export_confinement.h"
#include "mount/calling_process.h"
#include "mount/notify/inotify_for_remote_changes.h"
#include "mount/notify/remote_change_replay.h"
#include "mount/mounted_snapshot.h"
#include "mount/snapshot_request_routing.h"

#include <stdlib.h>

struct boundary {
    struct ops *ops;
    uint64_t top;
    struct fs *fs; /* the file system that contains `top`: the live one, or a snapshot's */
    struct confinement *confinement;
    struct list waiting; /* requests being checked; at most one for each thread in a system call */
    boundary_verdict_fn *verdict;
    void *arg;
};

struct waiting_request {
    struct list link;
    struct boundary *boundary;
    struct protocol_access access;
    size_t checked; /* number of the request's nodes whose check has begun */
    uint64_t begun_ns;
    void *bytes; /* an owned copy of the raw request; NULL once the request has its verdict */
    size_t size;
};

/* ---- the exported directory ---- */

/* Splits `path` into `names`, without "." and "..". Returns their number. */
static size_t split_path(const char *path, struct slice *names)
{
    size_t count = 0;
    while (*path != '\0') {
        struct slice name = slice_of(path, strcspn(path, "/"));
        if (slice_equal(name, slice_str("..")))
            count -= count > 0;
        else if (name.size > 0 && !slice_equal(name, slice_str(".")))
            names[count++] = name;
        path += max_size(name.size, 1);
    }
    return count;
}

uint64_t boundary_find_top(const struct ops *ops, const char *path)
{
    struct slice *names = base_alloc((strlen(path) + 1) * sizeof *names);
    size_t count = split_path(path, names);
    uint64_t node = FS_ROOT;
    for (size_t i = 0; i < count && node != 0; i++) {
        const struct mounted_snapshot *view = snapshot_fs_view_of(ops->snapshots, node);
        if (view == NULL) {
            node = confine_find_directory(snapshot_fs_present(ops->snapshots), node, names[i]);
            continue;
        }
        node = mounted_snapshot_number(node) != 0 ? mounted_snapshot_inner_node(node) : FS_ROOT;
        node = confine_find_directory(mounted_snapshot_fs(view), node, names[i]);
        node = node != 0 ? mounted_snapshot_kernel_node(view, node) : 0;
    }
    free(names);
    return node;
}

struct boundary *boundary_new(struct ops *ops, uint64_t top, boundary_verdict_fn *verdict,
                              void *arg)
{
    const struct mounted_snapshot *view =
        mounted_snapshot_number(top) != 0 ? snapshot_fs_view_of(ops->snapshots, top) : NULL;
    struct fs *fs = view ? mounted_snapshot_fs(view) : snapshot_fs_present(ops->snapshots);
    struct confinement *confinement =
        confine_new(fs, view ? mounted_snapshot_inner_node(top) : top);
    if (confinement == NULL)
        return NULL;
    struct boundary *boundary = base_alloc(sizeof *boundary);
    *boundary = (struct boundary){.ops = ops,
                                  .top = top,
                                  .fs = fs,
                                  .confinement = confinement,
                                  .verdict = verdict,
                                  .arg = arg};
    list_init(&boundary->waiting);
    return boundary;
}

void boundary_free(struct boundary *boundary)
{
    if (!boundary_is_idle(boundary)) /* the node has ended first, and the process is exiting */
        return;
    confine_free(boundary->confinement);
    free(boundary);
}

/* ---- requests ---- */

/* Translates a kernel node id into one of the exported file system. If that is the live one, all
 * nodes of a snapshot map to its entry in .toystore/at. Returns 0 if there is no such node. */
static uint64_t translate_node(const struct boundary *boundary, uint64_t node)
{
    const struct snapshot_fs *snapshots = boundary->ops->snapshots;
    bool is_live = boundary->fs == snapshot_fs_present(snapshots);
    if (mounted_snapshot_number(node) == 0)
        return is_live ? node : 0;
    const struct mounted_snapshot *view = snapshot_fs_view_of(snapshots, node);
    if (view && is_live)
        return mounted_snapshot_kernel_node(view, FS_ROOT);
    return view && mounted_snapshot_fs(view) == boundary->fs ? mounted_snapshot_inner_node(node)
                                                             : 0;
}

static void waiting_decide(struct waiting_request *request, int error)
{
    void *bytes = request->bytes;
    request->bytes = NULL;
    if (bytes)
        request->boundary->verdict(request->boundary->arg, bytes, request->size, error);
    free(bytes);
}

/* Checks the request's remaining nodes, after the previous one has given `error`. */
static void waiting_continue(void *arg, int error)
{
    struct waiting_request *request = arg;
    struct boundary *boundary = request->boundary;
    while (error == 0 && request->checked < request->access.node_count) {
        uint64_t node = translate_node(boundary, request->access.nodes[request->checked++]);
        error = node != 0 ? confine_check(boundary->confinement, node, waiting_continue, request)
                          : -ESTALE;
    }
    if (error == CONFINE_PENDING)
        return;
    list_remove(&request->link);
    waiting_decide(request, error);
    free(request);
}

/* Returns true for the mount's inotify and writeback threads. They are exempt from the check,
 * because they replay changes on removed entries and write back open files. */
static bool is_own_thread(const struct ops *ops, pid_t thread)
{
    return thread != 0 && (thread == ops->writer_back ||
                           (ops->notify && replay_is_thread(notify_replay(ops->notify), thread)));
}

void boundary_check(struct boundary *boundary, void *request, size_t size)
{
    const struct ops *ops = boundary->ops;
    struct protocol_access access = protocol_access(request, size);
    if (access.node_count == 0 || is_own_thread(ops, (pid_t)access.thread) ||
        (access.may_use_descriptor &&
         confine_is_open(boundary->confinement, translate_node(boundary, access.nodes[0])))) {
        boundary->verdict(boundary->arg, request, size, 0);
        return;
    }
    struct waiting_request *waiting = base_alloc(sizeof *waiting);
    *waiting = (struct waiting_request){.boundary = boundary,
                                        .access = access,
                                        .begun_ns = ops->face.now_ns(ops->face.arg),
                                        .bytes = base_copy(request, size),
                                        .size = size};
    list_push_back(&boundary->waiting, &waiting->link);
    waiting_continue(waiting,
                     access.wants_parent && access.nodes[0] == boundary->top ? -ESTALE : 0);
}

bool boundary_is_idle(const struct boundary *boundary)
{
    return list_empty(&boundary->waiting);
}

void boundary_sweep(struct boundary *boundary)
{
    const struct ops *ops = boundary->ops;
    uint64_t now_ns = ops->face.now_ns(ops->face.arg);
    LIST_ITEMS (struct waiting_request, request, &boundary->waiting, link) {
        if (now_ns - request->begun_ns >= ops->timeout_ms * 1000000ULL)
            waiting_decide(request, -EIO);
        else if (caller_state(request->access.thread) == CALLER_KILLED)
            waiting_decide(request, -EINTR);
    }
}

void boundary_refuse_all(struct boundary *boundary)
{
    LIST_EACH(link, &boundary->waiting)
    waiting_decide(container_of(link, struct waiting_request, link), -EIO);
}
