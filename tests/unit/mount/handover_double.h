/* A mount's worker without a kernel or a node, on the double of the store: its file system, its
 * snapshots and its change feed, as a handover writes and reads them. */
#ifndef TOYSTORE_TEST_HANDOVER_DOUBLE_H
#define TOYSTORE_TEST_HANDOVER_DOUBLE_H

#include "store_double.h"

#include "fs/core/changes/changes_during_mount_handover.h"
#include "fs/core/handover/mount_handover.h"
#include "fs/core/listing/readdir.h"
#include "mount/handover/saved_mount_state.h"
#include "mount/snapshot_request_routing.h"

struct worker {
    struct fs_config config;
    struct fs *fs;
    struct snapshot_fs *snapshots;
    struct change_feed *feed;
    struct feed_watch *watches;
    size_t watch_count;
};

static inline void worker_ignore(void *arg, int level, const char *line)
{
    (void)arg;
    (void)level;
    (void)line;
}

static inline struct worker worker_new(bool checks_invariants)
{
    struct worker worker = {
        .config = {.face = double_face,
                   .locks = true,
                   .log = worker_ignore,
                   .thresholds = {.patches = 1, .record_extents = 4, .top_extents = 4}}};
    worker.config.face.checks_invariants = checks_invariants;
    worker.fs = fs_new(&worker.config);
    worker.snapshots = snapshot_fs_new(worker.fs, &worker.config, false);
    worker.feed = change_feed_new(&(struct change_feed_config){.fs = worker.fs});
    return worker;
}

/* Returns false if some part is malformed. */
static inline bool worker_read(struct worker *worker, const struct handover_session *session)
{
    struct state_io files = {.in = session->files}, views = {.in = session->views};
    struct state_io watches = {.in = session->watches};
    fs_handover_state(&files, worker->fs);
    if (!files.has_failed)
        snapshot_fs_state(&views, worker->snapshots);
    change_feed_state(&watches, worker->feed, &worker->watches, &worker->watch_count);
    return !files.has_failed && !views.has_failed && !watches.has_failed;
}

static inline void worker_write(struct worker *worker, struct buf *out)
{
    static char path[] = "/path";
    struct buf files = {0}, views = {0}, watches = {0};
    fs_handover_state(&(struct state_io){.out = &files}, worker->fs);
    snapshot_fs_state(&(struct state_io){.out = &views}, worker->snapshots);
    change_feed_state(&(struct state_io){.out = &watches}, worker->feed, &worker->watches,
                      &worker->watch_count);
    struct handover_state state = {.launch = {.executable = path, .mountpoint = path},
                                   .member = {.seeds = {path}, .seed_count = 1},
                                   .session = {.files = buf_slice(&files),
                                               .views = buf_slice(&views),
                                               .watches = buf_slice(&watches)}};
    handover_state_encode(&state, out);
    buf_free(&files);
    buf_free(&views);
    buf_free(&watches);
}

/* Frees the worker. Like a process that exits, it deletes no chunk if it has written a state. */
static inline void worker_free(struct worker *worker)
{
    struct handle *handle;
    POOL_EACH(handle, &worker->fs->inodes->handles)
    {
        handle_free_dir(handle);
        handle_free(worker->fs, handle);
    }
    do
        pass_ms(1);
    while (!fs_idle(worker->fs) || !snapshot_fs_is_idle(worker->snapshots));
    change_feed_free(worker->feed);
    snapshot_fs_free(worker->snapshots);
    fs_free(worker->fs);
    free(worker->watches);
}

#endif
