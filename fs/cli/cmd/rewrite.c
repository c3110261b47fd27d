/* toystore class DIR --rewrite: converts the files of a tree to their storage classes, one after
 * the other (vfs/vfs_rewrite.h). It keeps no state: another run skips what is converted.
 *
 * A file that has left its listed name may have been renamed within the tree, so the tree is
 * scanned again until no file that is still to be converted vanishes.
 *
 * No sweep cleans up after a command. A signal therefore lets the current step finish and the
 * replaced chunks be deleted, before it ends the process. A second signal ends it at once. */
#include "cli/cmd/class.h"

#include "cli/backup/progress.h"
#include "cli/backup/scan.h"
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

static void report_failure(struct rewriter *rewriter, const struct scan_entry *entry, int error)
{
    char *path = path_join(rewriter->directory, entry->path);
    progress_end(&rewriter->progress);
    if (!store_io_failed(&rewriter->io))
        report_path(path, error == -ENODEV
                              ? "too few nodes are up to store its shards; see toystore status"
                              : rewriter->reply.why);
    rewriter->failures++;
    rewriter->stopped = error == -ENODEV || error == -ENOSPC;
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

static int rewrite_all(struct rewriter *rewriter, struct vfs_node *top)
{
    bool complete = false;
    for (unsigned scans = 0; !complete && scans < SCANS_MAX; scans++)
        complete = rewrite_scan(rewriter, top);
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
    remote_be_strict(cli->remote);
    store_io_open(&rewriter.io, cli->remote);
    vfs_stat(rewriter.io.vfs, (struct vfs_path){.text = directory, .flags = VFS_FOLLOW},
             reply_store, &top);
    int error = store_io_wait(&rewriter.io, &top);
    if (error < 0)
        report_path(directory, top.why);
    int status = error < 0 ? cli_exit_of_errno(error) : rewrite_all(&rewriter, top.node);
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
    if (pending_signal != 0 && fflush(stdout) == 0)
        raise(pending_signal);
    return status;
}
