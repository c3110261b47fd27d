/* toystore du --physical: the logical and physical size of a directory and of each subdirectory.
 *
 * The nodes keep no sums of physical sizes, so this opens every large file and asks for the size of
 * each chunk. A file with several names, or a body that chunks share, counts once in each line. */
#include "base/scratch_map.h"
#include "cli/cli.h"
#include "cli/disk_usage_requests.h"
#include "client/files/file_extents.h"
#include "client/settings/erasure_stripe.h"

#include "client/connection/cluster_version.h"
#include "client/walks/object_version_walk.h"
#include "client/walks/blocking_tree_walk.h"
#include "cli/cmd/du_sums.h"
#include "cli/columns.h"
#include "cli/json_file_names.h"
#include "fs/core/store/keys.h"
#include "wire/messages.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

enum { ASKING_MAX = 64, WALKS_MAX = 8 };

struct meter {
    struct store_io io;
    unsigned copies;
    struct du_sums sums;
    struct slice line; /* name of the subdirectory that contains the current file; empty if none */
    size_t top_size;   /* length of the path of the measured directory */
    struct scratch_map entered; /* a set: the inode numbers of the directories that were walked */
    /* For each depth, whether the walk is in that directory for the first time. */
    struct buf are_new;
    size_t asking;
    bool answered;
    enum toystore_status failure; /* error from the size request for a chunk of the current file */
    unsigned failures;            /* number of errors printed */
};

static bool has_stopped(const struct meter *meter)
{
    return store_io_failed(&meter->io) || meter->sums.scratch.error != 0;
}

/* An inode number is shorter than the key of any body. */
static void count_inode(struct meter *meter, uint64_t inode, uint64_t logical, uint64_t replicated)
{
    du_sums_add(&meter->sums, meter->line, BYTES_OF(inode),
                (struct du_sizes){logical, replicated * meter->copies});
}

static void chunk_on_measured(void *arg, const struct toystore_result *result)
{
    struct meter *meter = arg;
    meter->asking--;
    meter->answered = true;
    if (result->status == TOYSTORE_OK && result->version_count > 0)
        du_sums_add(&meter->sums, meter->line, slice_public(result->versions[0].value),
                    (struct du_sizes){.physical = result->versions[0].attributes.size});
    else if (result->status != TOYSTORE_NOT_FOUND) /* that chunk has just been overwritten */
        meter->failure = result->status;
}

static void wait_for_chunks(struct meter *meter, size_t most)
{
    while (meter->asking > most && meter->io.state != STORE_IO_DISCONNECTED) {
        meter->answered = false;
        if (!remote_run(meter->io.remote, &meter->answered))
            meter->io.state = STORE_IO_DISCONNECTED;
    }
}

static void measure_chunk(void *arg, struct slice key)
{
    struct meter *meter = arg;
    struct store_face face = remote_face(meter->io.remote);
    struct toystore_request request = {.type = TOYSTORE_FOOTPRINT, .key = bytes_of(key)};
    wait_for_chunks(meter, ASKING_MAX - 1);
    if (store_io_failed(&meter->io) || meter->failure != TOYSTORE_OK)
        return;
    if (face.submit(face.arg, &request, chunk_on_measured, meter) == 0)
        meter->asking++;
    else
        meter->failure = TOYSTORE_INVALID;
}

/* ---- the tree ---- */

static void note_failure(struct meter *meter, const char *path, const char *why)
{
    meter->failures++;
    if (!store_io_failed(&meter->io))
        report_path(path, why);
}

/* Measures the chunks of an open file, and returns its other bytes. */
static uint64_t measure_chunks(struct meter *meter, struct vfs_file *file)
{
    struct reply failed = {0};
    uint64_t others = file_each_chunk(&meter->io, file, &failed, measure_chunk, meter);
    wait_for_chunks(meter, 0);
    if (failed.error < 0)
        meter->failure = failed.status != TOYSTORE_OK ? failed.status : TOYSTORE_CONFLICT;
    reply_clear(&failed);
    return others;
}

static void measure_file(struct meter *meter, struct vfs_path at, const char *path,
                         const struct stat *attr)
{
    struct reply opened = {0};
    uint64_t size = (uint64_t)attr->st_size, replicated = size;
    meter->failure = TOYSTORE_OK;
    if (size > VFS_SMALL_MAX) {
        vfs_open(meter->io.vfs, at, reply_store, &opened);
        replicated =
            store_io_wait(&meter->io, &opened) == 0 ? measure_chunks(meter, opened.file) : 0;
    }
    if ((opened.error < 0 && opened.error != -ENOENT) || meter->failure != TOYSTORE_OK) {
        meter->failures++;
        report_path(path, opened.why ? opened.why : toystore_status_meaning(meter->failure));
    } else if (opened.error == 0) {
        store_io_note_progress(&meter->io);
        count_inode(meter, attr->st_ino, size, replicated);
    }
    if (meter->io.state != STORE_IO_DISCONNECTED)
        vfs_close(opened.file);
    reply_clear(&opened);
}

/* Returns true if no walk has entered the step's directory before. */
static bool enter_directory(struct meter *meter, const struct walk_step *step)
{
    uint64_t inode = step->entry->attr.st_ino;
    bool is_new = !scratch_map_get(&meter->entered, BYTES_OF(inode), NULL);
    scratch_map_put(&meter->entered, BYTES_OF(inode), slice_str(""));
    meter->are_new.size = step->depth;
    buf_append(&meter->are_new, &is_new, 1);
    return is_new;
}

static void measure_step(struct meter *meter, const struct walk_step *step)
{
    const struct reply *failure = step->failure;
    if (step->depth == 1 && step->event != WALK_LEAVE)
        meter->line = slice_str(step->event == WALK_ENTER ? step->entry->name : "");
    if (step->event == WALK_ENTER && enter_directory(meter, step) && step->depth == 1)
        du_sums_add_line(&meter->sums, meter->line);
    if (failure != NULL && failure->error != -ENOENT) /* a removed directory is empty */
        note_failure(meter, step->path, failure->why);
    if (failure != NULL && step->depth == 0 && reply_is_outage(failure))
        store_io_give_up(&meter->io); /* nothing at all can be read */
    if (step->event == WALK_FILE && S_ISREG(step->entry->attr.st_mode) &&
        (step->depth == 0 || buf_slice(&meter->are_new).data[step->depth - 1]))
        measure_file(meter, walk_path_of(step), step->path, &step->entry->attr);
}

static void measure_files(struct meter *meter, struct vfs_node *top)
{
    struct walk walk;
    const struct walk_step *step;
    walk_begin(&walk, &meter->io, (struct vfs_path){.at = top},
               (struct walk_options){.detail = VFS_LIST_STAT});
    while (!has_stopped(meter) && (step = walk_next(&walk)) != NULL)
        measure_step(meter, step);
    walk_end(&walk);
    meter->line = slice_str("");
}

static void directories_on_counted(void *arg, const struct toystore_result *result)
{
    struct sums sums;
    if (result->status == TOYSTORE_OK && result->version_count > 0 &&
        sums_decode(slice_public(result->versions[0].value), &sums))
        *(uint64_t *)arg = sums.directories + 1;
}

/* A walk misses a directory that moves into the part that it has passed. The nodes' count does not
 * (protocol/directory-usage.md#concurrent-renames), so the walk is repeated until it has entered as
 * many. */
static void measure_all_files(struct meter *meter, struct vfs_node *top)
{
    uint64_t directories = 0;
    meter->entered.scratch = &meter->sums.scratch;
    if (!usage_count(meter->io.remote, vfs_node_prefix(top), 0, directories_on_counted,
                     &directories))
        meter->io.state = STORE_IO_DISCONNECTED;
    for (unsigned walks = 0; walks < WALKS_MAX && !has_stopped(meter); walks++) {
        measure_files(meter, top);
        if (meter->failures > 0 || meter->entered.count >= directories)
            break;
    }
    scratch_map_free(&meter->entered);
    buf_free(&meter->are_new);
}

/* ---- object versions ---- */

/* Returns the subdirectory that has the key at `path`, or an empty name. */
static struct slice line_of_key(const struct meter *meter, const char *path)
{
    const char *rest = path + meter->top_size + (meter->top_size > 0);
    size_t size = strcspn(rest, "/");
    return slice_of(rest, rest[size] != '\0' ? size : 0);
}

static void measure_versions(struct version_walk *walk, const struct reply *read)
{
    struct meter *meter = walk->arg;
    const struct version_history *history = &walk->history;
    struct reply opened = {0};
    const char *why = read->why;
    char *path = version_walk_path(walk->bucket_name, walk->key, NULL);
    meter->line = line_of_key(meter, path);
    meter->failure = TOYSTORE_OK;
    const struct object_version *version;
    for (size_t at = 0; why == NULL && !store_io_failed(&meter->io) &&
                        (version = version_walk_next_data(walk, &at)) != NULL;) {
        reply_clear(&opened);
        int error = version_walk_open(walk, version, &opened);
        why = error == -ENOENT ? NULL : opened.why;
        if (error < 0)
            continue;
        uint64_t replicated = measure_chunks(meter, opened.file);
        why = meter->failure != TOYSTORE_OK ? toystore_status_meaning(meter->failure) : NULL;
        store_io_note_progress(&meter->io);
        /* The size of the current version has been counted, as the visible file. */
        count_inode(meter, opened.attr.st_ino, version != history->versions ? version->size : 0,
                    replicated);
        if (meter->io.state != STORE_IO_DISCONNECTED)
            vfs_close(opened.file);
    }
    if (why != NULL) {
        meter->failures++;
        report_path(path, why);
    }
    walk->is_stopped = meter->sums.scratch.error != 0;
    free(path);
    reply_clear(&opened);
}

static void measure_all_versions(struct meter *meter, struct vfs_node *top)
{
    struct version_walk walk = {.io = &meter->io, .on_key = measure_versions, .arg = meter};
    char *path = versions_path_between(NULL, top);
    meter->top_size = strlen(path);
    free(path);
    version_walk_run(&walk, top);
    meter->failures += walk.errors;
}

/* ---- the output, a line at a time ---- */

static void print_json(struct du_sums *sums)
{
    struct slice name;
    struct du_sizes sizes;
    printf("{\"logical_bytes\": %" PRIu64 ", \"physical_bytes\": %" PRIu64 ", \"below\": [",
           sums->total.logical, sums->total.physical);
    for (const char *comma = ""; du_sums_next(sums, &name, &sizes); comma = ", ") {
        json_t *one = json_pack("{s:I, s:I}", "logical_bytes", (json_int_t)sizes.logical,
                                "physical_bytes", (json_int_t)sizes.physical);
        json_names_set(one, "name", name);
        char *text = json_dumps(one, 0);
        if (text == NULL)
            base_out_of_memory(0);
        printf("%s%s", comma, quote_json(text));
        free(text);
        json_decref(one);
    }
    puts("]}");
}

static void print_table(struct du_sums *sums, const char *directory)
{
    struct slice name = slice_str("");
    struct du_sizes sizes = sums->total;
    char logical[COLUMNS_SIZE_TEXT_SIZE], physical[COLUMNS_SIZE_TEXT_SIZE];
    printf("%15s %15s\n", "logical", "physical");
    do
        printf("%15s %15s  %s\n", columns_size(sizes.logical, logical),
               columns_size(sizes.physical, physical), columns_listed_path(directory, name));
    while (du_sums_next(sums, &name, &sizes));
}

static int measure_tree(struct meter *meter, const struct cli *cli, struct vfs_node *top)
{
    struct du_sums *sums = &meter->sums;
    char problem[300];
    du_sums_init(sums);
    measure_all_files(meter, top);
    if (!has_stopped(meter))
        measure_all_versions(meter, top);
    du_sums_finish(sums);
    int status = store_io_failed(&meter->io) ? store_io_explain(&meter->io, "du")
                 : meter->failures > 0       ? EXIT_NO_QUORUM
                                             : EXIT_DONE;
    bool prints = status == EXIT_DONE && sums->scratch.error == 0;
    if (prints && cli->json)
        print_json(sums);
    else if (prints)
        print_table(sums, cli->argc > 1 ? cli->argv[1] : "");
    if (sums->scratch.error != 0) {
        scratch_explain(&sums->scratch, problem, sizeof problem);
        client_say("du: %s, or set TMPDIR", problem);
        status = EXIT_NO_QUORUM;
    }
    du_sums_free(sums);
    return status;
}

int du_physical(struct cli *cli, const char *directory)
{
    struct meter meter = {0};
    struct reply top = {0};
    if (!cluster_version_is_known(&cli->client))
        return cli->client.exit_status;
    if (!cluster_allows(&cli->client, PROTOCOL_FRAMES))
        return client_complain("du", "a node or mount is too old for --physical, or the upgrade is "
                                     "held; see toystore upgrade");
    struct stripe stripe;
    if (!stripe_read(&cli->client, &stripe))
        return cli->client.exit_status;
    meter.copies = stripe.places;
    store_io_open(&meter.io, cli->client.remote);
    vfs_stat(meter.io.vfs, (struct vfs_path){.text = directory, .flags = VFS_FOLLOW}, reply_store,
             &top);
    int error = store_io_wait(&meter.io, &top);
    if (error < 0)
        report_path(directory, top.why);
    int status = error < 0 ? client_exit_of_errno(error) : measure_tree(&meter, cli, top.node);
    reply_clear(&top);
    store_io_close(&meter.io);
    return status;
}
