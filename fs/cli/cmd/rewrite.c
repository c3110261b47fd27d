/* toystore class DIR --rewrite: converts the files of a tree to their storage classes, one after
 * the other (vfs/vfs_rewrite.h). It keeps no state: another run skips what is converted.
 *
 * A file that has left its listed name may have been renamed within the tree, so the tree is
 * scanned again until no file that is still to be converted vanishes.
 *
 * No sweep cleans up after a command. A signal therefore lets the current step finish and the
 * replaced chunks be deleted, before it ends the process. A second signal ends it at once. */
#include "base/output.h"
#include "cli/cli.h"
#include "cli/cmd/class.h"

#include "client/progress.h"
#include "backup/scan.h"
#include "client/version_walk.h"
#include "client/waiting.h"
#include "vfs/vfs_rewrite.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

enum { SCANS_MAX = 5 };

struct rewriter {
    struct store_io io;
    const char *directory;
    struct map visited; /* a set of inode numbers */
    struct progress progress;
    struct reply reply; /* of the current file */
    uint64_t files, bytes;
    unsigned failures; /* each was printed */
    bool stopped;      /* all further files would fail too */
};

static volatile sig_atomic_t pending_signal;

static void note_signal(int number)
{
    pending_signal = number;
}

static void defer_signals(void)
{
    static const int numbers[] = {SIGHUP, SIGINT, SIGTERM};
    const struct sigaction note = {.sa_handler = note_signal,
                                   .sa_flags = (int)(SA_RESETHAND | SA_RESTART)};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
        struct sigaction before;
        if (sigaction(numbers[i], NULL, &before) == 0 && before.sa_handler != SIG_IGN)
            sigaction(numbers[i], &note, NULL);
    }
}

static bool file_on_progress(void *arg, uint64_t bytes)
{
    struct rewriter *rewriter = arg;
    rewriter->bytes += bytes;
    rewriter->progress.done_bytes =
        min_u64(rewriter->progress.done_bytes + bytes, rewriter->progress.total_bytes);
    progress_update(&rewriter->progress);
    return pending_signal == 0;
}

static void file_on_ended(void *arg, const struct vfs_result *result)
{
    reply_store(&((struct rewriter *)arg)->reply, result);
}

static struct slice inode_of(const struct scan_entry *entry)
{
    return slice_of(&entry->stamp.inode, sizeof entry->stamp.inode);
}

static bool is_due(const struct rewriter *rewriter, const struct scan_entry *entry)
{
    return S_ISREG(entry->stamp.mode) && entry->stamp.size > 0 &&
           map_get(&rewriter->visited, inode_of(entry)) == NULL;
}

static void note_failure(struct rewriter *rewriter, const char *path, int error, const char *why)
{
    progress_end(&rewriter->progress);
    if (!store_io_failed(&rewriter->io) && why != NULL && pending_signal == 0)
        report_path(path, error == -ENODEV
                              ? "too few nodes are up to store its shards; see toystore status"
                              : why);
    rewriter->failures++;
    rewriter->stopped = error == -ENODEV || error == -ENOSPC || pending_signal != 0;
}

static void report_failure(struct rewriter *rewriter, const struct scan_entry *entry, int error)
{
    char *path = path_join(rewriter->directory, entry->path);
    note_failure(rewriter, path, error, rewriter->reply.why);
    free(path);
}

/* Returns false if the file is no longer at its listed name. */
static bool rewrite_file(struct rewriter *rewriter, const struct scan *scan,
                         const struct scan_entry *entry)
{
    struct progress *progress = &rewriter->progress;
    struct vfs_path path = {.at = scan->entries[entry->parent].directory->node,
                            .text = scan_entry_name(entry)};
    uint64_t done_bytes = progress->done_bytes + entry->stamp.size;
    vfs_rewrite(rewriter->io.vfs, path, file_on_progress, file_on_ended, rewriter);
    int error = store_io_wait(&rewriter->io, &rewriter->reply);
    if (pending_signal != 0) {
        rewriter->failures++;
        rewriter->stopped = true;
    } else if (error == 0) {
        store_io_note_progress(&rewriter->io);
    } else if (error != -ENOENT) {
        report_failure(rewriter, entry, error);
    }
    if (error != -ENOENT)
        map_put(&rewriter->visited, inode_of(entry), rewriter);
    rewriter->files += rewriter->reply.size > 0;
    reply_clear(&rewriter->reply);
    progress->files++;
    progress->done_bytes = min_u64(done_bytes, progress->total_bytes);
    progress_update(progress);
    return error != -ENOENT;
}

/* Returns false if another scan is needed. */
static bool rewrite_scan(struct rewriter *rewriter, struct vfs_node *top)
{
    struct scan scan;
    bool complete = true;
    scan_tree(&scan, &rewriter->io, top, "", VFS_LIST_STAT, false);
    rewriter->failures += scan.errors;
    if (pending_signal == 0)
        defer_signals(); /* a scan leaves nothing behind, and may take long */
    for (size_t i = 0; i < scan.count; i++)
        if (is_due(rewriter, &scan.entries[i]))
            rewriter->progress.total_bytes += scan.entries[i].stamp.size;
    for (size_t i = 0; i < scan.count && !rewriter->stopped && !store_io_failed(&rewriter->io); i++)
        if (scan.entries[i].mark == SCAN_VANISHED ||
            (is_due(rewriter, &scan.entries[i]) &&
             !rewrite_file(rewriter, &scan, &scan.entries[i])))
            complete = false;
    scan_free(&scan);
    return complete || rewriter->failures > 0;
}

/* ---- object versions: each gets the class of the deepest directory that its key has now ---- */

static int find_class_directory(const struct version_walk *walk, struct reply *ret)
{
    char *path = base_string(slice_str(walk->key));
    int error;
    do {
        char *slash = strrchr(path, '/');
        *(slash ? slash : path) = '\0';
        reply_clear(ret);
        vfs_stat(walk->io->vfs, (struct vfs_path){.at = walk->bucket, .text = path}, reply_store,
                 ret);
        error = store_io_wait(walk->io, ret);
    } while (path[0] != '\0' &&
             (error == 0 ? !S_ISDIR(ret->attr.st_mode) : error == -ENOENT || error == -ENOTDIR));
    free(path);
    return error;
}

/* Leaves the outcome in rewriter->reply. A NULL `progress` only asks whether anything is due. */
static int rewrite_data(const struct version_walk *walk, const struct object_version *version,
                        const struct vfs_node *directory, vfs_progress_fn *progress)
{
    struct rewriter *rewriter = walk->arg;
    reply_clear(&rewriter->reply);
    int error = version_walk_open(walk, version, &rewriter->reply);
    if (error < 0)
        return error;
    vfs_close(rewriter->reply.file);
    vfs_rewrite_as(walk->io->vfs, (struct vfs_path){.at = rewriter->reply.node}, directory,
                   progress, file_on_ended, rewriter);
    reply_clear(&rewriter->reply);
    return store_io_wait(walk->io, &rewriter->reply);
}

/* The visible file has been converted. Its version shares those chunks, or would double them. */
static int share_current(const struct version_walk *walk, const struct vfs_node *directory)
{
    struct rewriter *rewriter = walk->arg;
    int error = rewrite_data(walk, walk->history.versions, directory, NULL);
    if (error < 0 || rewriter->reply.size == 0)
        return error;
    reply_clear(&rewriter->reply);
    versions_change(walk->bucket, walk->key, &(struct versions_change){.action = VERSIONS_SHARE},
                    NULL, file_on_ended, rewriter);
    return store_io_wait(walk->io, &rewriter->reply);
}

static void rewrite_versions(struct version_walk *walk, const struct reply *read)
{
    struct rewriter *rewriter = walk->arg;
    struct reply directory = {0};
    int error = read->error < 0 ? read->error : find_class_directory(walk, &directory);
    const char *why = read->error < 0 ? read->why : directory.why;
    const struct object_version *version;
    for (size_t at = 0; error == 0 && pending_signal == 0 &&
                        (version = version_walk_next_data(walk, &at)) != NULL;) {
        error = version == walk->history.versions ? share_current(walk, directory.node) : 0;
        if (error == 0)
            error = rewrite_data(walk, version, directory.node, file_on_progress);
        rewriter->files += error == 0 && rewriter->reply.size > 0;
        error = error == -ENOENT ? 0 : error;
        why = rewriter->reply.why;
    }
    char *path = version_walk_path(walk->bucket_name, walk->key, NULL);
    if (error < 0 || pending_signal != 0)
        note_failure(rewriter, path, error, why);
    else
        store_io_note_progress(walk->io);
    walk->is_stopped = rewriter->stopped;
    free(path);
    reply_clear(&rewriter->reply);
    reply_clear(&directory);
}

/* `rewriter->io` is not durable, as versions_change() needs it. */
static void rewrite_all_versions(struct rewriter *rewriter)
{
    struct store_io io;
    struct version_walk walk = {.io = &io, .on_key = rewrite_versions, .arg = rewriter};
    struct reply top = {0};
    version_walk_open_io(&io, rewriter->io.remote);
    vfs_stat(io.vfs, (struct vfs_path){.text = rewriter->directory, .flags = VFS_FOLLOW},
             reply_store, &top);
    int error = store_io_wait(&io, &top);
    if (error == 0)
        version_walk_run(&walk, top.node);
    else
        note_failure(rewriter, rewriter->directory, error, top.why);
    rewriter->failures += walk.errors;
    reply_clear(&top);
    store_io_close(&io);
    rewriter->io.state = io.state;
}

static int rewrite_all(struct rewriter *rewriter, struct vfs_node *top)
{
    bool complete = false;
    for (unsigned scans = 0; !complete && scans < SCANS_MAX; scans++)
        complete = rewrite_scan(rewriter, top);
    if (!rewriter->stopped && !store_io_failed(&rewriter->io))
        rewrite_all_versions(rewriter);
    rewriter->progress.done_bytes =
        rewriter->failures == 0 ? rewriter->progress.total_bytes : rewriter->progress.done_bytes;
    progress_end(&rewriter->progress);
    if (store_io_failed(&rewriter->io))
        return store_io_explain(&rewriter->io, "class");
    if (!complete)
        report_path(rewriter->directory, "files kept being renamed or removed");
    if (rewriter->stopped)
        return EXIT_NO_QUORUM;
    return complete && rewriter->failures == 0 ? EXIT_DONE : EXIT_NO;
}

int rewrite_tree(struct cli *cli, const char *directory)
{
    struct rewriter rewriter = {.directory = directory, .progress.verb = "rewritten"};
    struct reply top = {0};
    remote_be_strict(cli->client.remote);
    waiting_for("the files below /%s to be converted", directory);
    store_io_open(&rewriter.io, cli->client.remote);
    vfs_stat(rewriter.io.vfs, (struct vfs_path){.text = directory, .flags = VFS_FOLLOW},
             reply_store, &top);
    int error = store_io_wait(&rewriter.io, &top);
    if (error < 0)
        report_path(directory, top.why);
    int status = error < 0 ? client_exit_of_errno(error) : rewrite_all(&rewriter, top.node);
    reply_clear(&top);
    store_io_close(&rewriter.io);
    map_free(&rewriter.visited);
    if (status != EXIT_DONE)
        fputs("toystore: not everything was converted; the same command continues\n", stderr);
    else if (cli->json)
        printf("{\"files\": %" PRIu64 ", \"bytes\": %" PRIu64 "}\n", rewriter.files,
               rewriter.bytes);
    else
        printf("converted %" PRIu64 " bytes in %" PRIu64 " files\n", rewriter.bytes,
               rewriter.files);
    if (pending_signal != 0 && output_flush())
        raise(pending_signal);
    return status;
}
