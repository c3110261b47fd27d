/* One snapshot in a mount; see mounted_snapshot.h. */
#include "mount/mounted_snapshot.h"
#include "fs/core/store/fs_priv.h"
#include "fs/core/store/snapshot_view_backend.h"
#include "fs/core/store/snapshot_requests.h"

#include "base/hash.h"

#include <stdlib.h>

/* The number of the view stands between the slot and the generation of a node (base/pool.h). */
enum { VIEW_SHIFT = 24 };
static_assert(INODES_MAX <= 1 << VIEW_SHIFT, "a node's slot ends where its view begins");

#define HOLD_RETRY_NS (5 * 1000000000ull)

enum hold_state {
    HOLD_NONE,
    HOLD_TAKING,
    HOLD_UNWANTED, /* the hold is being taken, and is to be released at once */
    HOLD_TAKEN
};

struct mounted_snapshot {
    struct mounted_snapshot_config config;
    struct backend_snapshot backend;
    struct store_face face; /* the interface of `backend` */
    struct fs *fs;
    size_t requests;
    bool gone;
    enum hold_state hold;
    uint64_t hold_failed_ns; /* when taking the hold last failed; 0: never */
    struct waitq hold_waiters;
};

/* ---- the end of the snapshot ---- */

static void mark_gone(struct mounted_snapshot *view)
{
    if (view->gone)
        return;
    view->gone = true;
    fs_snapshot_expired(view->config.present, view->config.top);
}

struct read {
    struct mounted_snapshot *view;
    toystore_done_fn *done;
    void *arg;
};

static void read_on_result(void *arg, const struct toystore_result *result)
{
    struct read read = *(struct read *)arg;
    free(arg);
    if (result->status == TOYSTORE_EXPIRED)
        mark_gone(read.view);
    read.done(read.arg, result);
}

static int view_submit(void *arg, const struct toystore_request *request, toystore_done_fn *done,
                       void *done_arg)
{
    struct mounted_snapshot *view = container_of(arg, struct mounted_snapshot, backend);
    struct read *read = base_alloc(sizeof *read);
    *read = (struct read){view, done, done_arg};
    int error = view->face.submit(arg, request, read_on_result, read);
    if (error < 0)
        free(read);
    return error;
}

/* ---- the file system ---- */

static void view_forget(void *arg, uint64_t parent, const char *name)
{
    const struct mounted_snapshot *view = arg;
    const struct fs_config *config = view->config.config;
    config->forget(config->arg, mounted_snapshot_kernel_node(view, parent), name);
}

static bool view_mounted(void *arg, struct slice name)
{
    const struct fs_config *config = ((const struct mounted_snapshot *)arg)->config.config;
    return config->mounted(config->arg, name);
}

static void view_log(void *arg, int level, const char *line)
{
    const struct fs_config *config = ((const struct mounted_snapshot *)arg)->config.config;
    config->log(config->arg, level, line);
}

struct mounted_snapshot *mounted_snapshot_new(const struct mounted_snapshot_config *config)
{
    const struct fs_config *present = config->config;
    struct mounted_snapshot *view = base_alloc(sizeof *view);
    view->config = *config;
    view->backend = (struct backend_snapshot){
        .now = present->face, .at_us = fs_snapshot_time(config->present, config->top)};
    view->face = backend_snapshot(&view->backend);
    /* Nothing in a snapshot changes, so the kernel's caches are never invalidated. */
    struct fs_config own = {.face = view->face,
                            .root_uid = present->root_uid,
                            .root_gid = present->root_gid,
                            .root_mode = present->root_mode,
                            .timeout_ms = present->timeout_ms,
                            .asks_always = present->asks_always,
                            .hides_acls = present->hides_acls,
                            .is_snapshot = true,
                            .forget = view_forget,
                            .mounted = view_mounted,
                            .log = view_log,
                            .arg = view};
    own.face.submit = view_submit;
    own.face.memory = config->memory;
    view->fs = fs_new(&own);
    return view;
}

void mounted_snapshot_free(struct mounted_snapshot *view)
{
    assert(mounted_snapshot_idle(view));
    fs_free(view->fs);
    free(view);
}

struct fs *mounted_snapshot_fs(const struct mounted_snapshot *view)
{
    return view->fs;
}

bool mounted_snapshot_gone(const struct mounted_snapshot *view)
{
    return view->gone;
}

static bool is_taking(const struct mounted_snapshot *view)
{
    return view->hold == HOLD_TAKING || view->hold == HOLD_UNWANTED;
}

bool mounted_snapshot_idle(const struct mounted_snapshot *view)
{
    return view->requests == 0 && !is_taking(view) && fs_idle(view->fs);
}

void mounted_snapshot_request_begin(struct mounted_snapshot *view)
{
    view->requests++;
}

void mounted_snapshot_request_end(struct mounted_snapshot *view)
{
    assert(view->requests > 0);
    view->requests--;
}

/* ---- the hold ---- */

static void hold_end(struct mounted_snapshot *view, enum toystore_status status)
{
    bool wanted = view->hold == HOLD_TAKING;
    view->hold = status == TOYSTORE_OK ? HOLD_TAKEN : HOLD_NONE;
    if (!wanted)
        mounted_snapshot_unhold(view);
    if (status == TOYSTORE_EXPIRED) {
        mark_gone(view);
    } else if (status != TOYSTORE_OK) {
        if (view->hold_failed_ns == 0)
            fs_log(view->fs, 1,
                   "cannot hold the snapshot %.*s, so it may expire while it is read: %s",
                   (int)view->config.name.size, (const char *)view->config.name.data,
                   status == TOYSTORE_CONFLICT
                       ? "too many snapshots are held; close some, see toystore history"
                       : "too few replicas answered; see toystore status");
        view->hold_failed_ns = fs_now_ns(view->fs);
    }
    waitq_wake(&view->hold_waiters, 0);
}

static void hold_on_result(void *arg, const struct toystore_result *result)
{
    hold_end(arg, result->status);
}

void mounted_snapshot_hold(struct mounted_snapshot *view)
{
    bool rests =
        view->hold_failed_ns != 0 && fs_now_ns(view->fs) - view->hold_failed_ns < HOLD_RETRY_NS;
    if (view->gone) {
        mounted_snapshot_unhold(view);
    } else if (view->hold == HOLD_UNWANTED) {
        view->hold = HOLD_TAKING;
    } else if (view->hold == HOLD_NONE && !rests) {
        view->hold = HOLD_TAKING;
        if (snapshot_hold(&view->backend.now, view->backend.at_us, hold_on_result, view) < 0)
            hold_end(view, TOYSTORE_BUSY);
    }
}

void mounted_snapshot_unhold(struct mounted_snapshot *view)
{
    if (view->hold == HOLD_TAKEN)
        snapshot_unhold(&view->backend.now, view->backend.at_us);
    view->hold = is_taking(view) ? HOLD_UNWANTED : HOLD_NONE;
}

/* Queues `done` and returns true while the snapshot's hold is being taken. After one failure it no
 * longer waits, or each open would take as long as that failure did. */
bool mounted_snapshot_wait_hold(struct mounted_snapshot *view, void (*done)(void *arg, int error),
                                void *arg)
{
    if (view->hold != HOLD_TAKING || view->hold_failed_ns != 0)
        return false;
    waitq_add(&view->hold_waiters, done, arg);
    return true;
}

/* ---- numbers ---- */

unsigned mounted_snapshot_number(uint64_t kernel_node)
{
    return kernel_node >> VIEW_SHIFT & MOUNTED_SNAPSHOTS_MAX;
}

uint64_t mounted_snapshot_inner_node(uint64_t kernel_node)
{
    return kernel_node & ~((uint64_t)MOUNTED_SNAPSHOTS_MAX << VIEW_SHIFT);
}

uint64_t mounted_snapshot_kernel_node(const struct mounted_snapshot *view, uint64_t node)
{
    return node == FS_ROOT ? view->config.top : node | (uint64_t)view->config.number << VIEW_SHIFT;
}

uint64_t mounted_snapshot_ino(const struct mounted_snapshot *view, uint64_t ino)
{
    if (ino == FS_ROOT) /* as in the listing of .toystore/at, where the kernel searches for it */
        return fs_inode_number(view->config.present, view->config.top);
    return ino ^ (hash64(slice_of(&view->backend.at_us, sizeof view->backend.at_us)) | 2);
}

uint32_t mounted_snapshot_generation(const struct mounted_snapshot *view, uint64_t node,
                                     uint32_t generation)
{
    return node == FS_ROOT ? generation : (generation + 2 * view->config.serial) & INT32_MAX;
}
