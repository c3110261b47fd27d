/* toystore class DIR --rewrite: converts the files of a tree to their storage classes, one after
 * the other (vfs/vfs_storage_class_conversion.h). It keeps no state: another run skips what is
 * converted.
 *
 * A file that has left its listed name may have been renamed within the tree, so the tree is
 * scanned again until no file that is still to be converted vanishes.
 *
 * No sweep cleans up after a command. A signal therefore lets the current step finish and the
 * replaced chunks be deleted, before it ends the process. A second signal ends it at once. */
#include "base/scratch_map.h"
#include "cli/cli.h"
#include "cli/cmd/storage_class.h"
#include "cli/columns.h"

#include "client/interrupt.h"
#include "client/progress.h"
#include "client/spill_file.h"
#include "client/walks/object_version_walk.h"
#include "client/wait_messages.h"
#include "client/walks/blocking_tree_walk.h"
#include "vfs/vfs_storage_class_conversion.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { SCANS_MAX = 5 };

struct rewriter {
    struct store_io io;
    const char *directory;
    struct scratch_map visited; /* the set of inode numbers already visited */
    struct progress progress;
    struct reply reply; /* the reply to the latest request on the current file */
    uint64_t files, bytes;
    unsigned failures; /* number of errors printed */
    bool stopped;      /* true after an error with which all further files would fail too */
};

static bool file_on_progress(void *arg, uint64_t bytes)
{
    struct rewriter *rewriter = arg;
    rewriter->bytes += bytes;
    rewriter->progress.done_bytes += bytes;
    progress_update(&rewriter->progress);
    return !interrupt_is_pending();
}

static void file_on_ended(void *arg, const struct vfs_result *result)
{
    reply_store(&((struct rewriter *)arg)->reply, result);
}

static void note_failure(struct rewriter *rewriter, const char *path, int error, const char *why)
{
    progress_end(&rewriter->progress);
    if (!store_io_failed(&rewriter->io) && why != NULL && !interrupt_is_pending())
        report_path(path, error == -ENODEV
                              ? "too few nodes are up to store its shards; see toystore status"
                              : why);
    rewriter->failures++;
    rewriter->stopped = error == -ENODEV || error == -ENOSPC || interrupt_is_pending();
}

static void report_failure(struct rewriter *rewriter, const char *below,
                           const struct reply *failure)
{
    char *path = path_join(rewriter->directory, below);
    note_failure(rewriter, path, failure->error, failure->why);
    free(path);
}

/* Returns false if the file is no longer at its listed name. */
static bool rewrite_file(struct rewriter *rewriter, const struct walk_step *step)
{
    const struct stat *attr = &step->entry->attr;
    struct slice inode = slice_of(&attr->st_ino, sizeof attr->st_ino);
    if (!S_ISREG(attr->st_mode) || attr->st_size == 0 ||
        scratch_map_get(&rewriter->visited, inode, NULL))
        return true;
    vfs_rewrite(rewriter->io.vfs, walk_path_of(step), file_on_progress, file_on_ended, rewriter);
    int error = store_io_wait(&rewriter->io, &rewriter->reply);
    if (error == 0)
        store_io_note_progress(&rewriter->io);
    else if (error != -ENOENT && !interrupt_is_pending())
        report_failure(rewriter, step->path, &rewriter->reply);
    if (error != -ENOENT)
        scratch_map_put(&rewriter->visited, inode, slice_str(""));
    rewriter->files += rewriter->reply.size > 0;
    reply_clear(&rewriter->reply);
    rewriter->progress.files = rewriter->files;
    progress_update(&rewriter->progress);
    return error != -ENOENT;
}

/* Returns false if another scan is needed. */
static bool rewrite_scan(struct rewriter *rewriter, struct vfs_node *top)
{
    struct walk walk;
    const struct walk_step *step;
    bool complete = true;
    walk_begin(&walk, &rewriter->io, (struct vfs_path){.at = top},
               (struct walk_options){.detail = VFS_LIST_BRIEF});
    while (!rewriter->stopped && (step = walk_next(&walk)) != NULL) {
        if (step->failure != NULL && step->failure->error != -ENOENT)
            report_failure(rewriter, step->path, step->failure);
        else if (step->failure != NULL ||
                 (step->event == WALK_FILE && !rewrite_file(rewriter, step)))
            complete = false;
        if (interrupt_is_pending()) {
            rewriter->failures++;
            rewriter->stopped = true;
        }
    }
    walk_end(&walk);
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
    for (size_t at = 0; error == 0 && !interrupt_is_pending() &&
                        (version = version_walk_next_data(walk, &at)) != NULL;) {
        error = version == walk->history.versions ? share_current(walk, directory.node) : 0;
        if (error == 0)
            error = rewrite_data(walk, version, directory.node, file_on_progress);
        rewriter->files += error == 0 && rewriter->reply.size > 0;
        error = error == -ENOENT ? 0 : error;
        why = rewriter->reply.why;
    }
    rewriter->progress.files = rewriter->files;
    char *path = version_walk_path(walk->bucket_name, walk->key, NULL);
    if (error < 0 || interrupt_is_pending())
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
    store_io_open_durable(&io, rewriter->io.remote, VFS_QUOTAS_COUNT);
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
    interrupt_defer();
    for (unsigned scans = 0; !complete && scans < SCANS_MAX; scans++)
        complete = rewrite_scan(rewriter, top);
    if (!rewriter->stopped && !store_io_failed(&rewriter->io))
        rewrite_all_versions(rewriter);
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
    struct rewriter rewriter = {.directory = directory,
                                .visited.scratch = spill_space(),
                                .progress = {.verb = "rewritten"}};
    struct reply top = {0};
    char size[COLUMNS_SIZE_TEXT_SIZE];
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
    scratch_map_free(&rewriter.visited);
    if (status != EXIT_DONE)
        fputs("toystore: not everything was converted; the same command continues\n", stderr);
    else if (cli->json)
        printf("{\"files\": %" PRIu64 ", \"bytes\": %" PRIu64 "}\n", rewriter.files,
               rewriter.bytes);
    else if (columns_have_units())
        printf("converted %s in %" PRIu64 " file%s\n", columns_size(rewriter.bytes, size),
               rewriter.files, rewriter.files == 1 ? "" : "s");
    else
        printf("converted %" PRIu64 " bytes in %" PRIu64 " files\n", rewriter.bytes,
               rewriter.files);
    interrupt_deliver();
    return status;
}
