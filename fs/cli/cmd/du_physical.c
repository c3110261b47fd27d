/* toystore du --physical: the logical and physical size of a directory and of each subdirectory.
 *
 * The nodes keep no sums of physical sizes, so this opens every large file and asks for the size of
 * each chunk. A file with several names, or a body that chunks share, counts once in each line. */
#include "cli/cmd/class.h"

#include "cli/backup/scan.h"
#include "cli/client/cluster_version.h"
#include "cli/client/version_walk.h"
#include "cli/columns.h"
#include "cli/json_names.h"
#include "fs/core/store/keys.h"
#include "vfs/vfs_rewrite.h"
#include "wire/messages.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { ASKING_MAX = 64 };

struct line {
    const char *name; /* borrowed from the scan */
    uint64_t logical, physical;
};

struct meter {
    struct store_io io;
    unsigned copies;
    struct line *lines; /* the total, then the subdirectories */
    size_t line_count;
    struct line *line; /* of the current file; the total for one that is in no subdirectory */
    /* Each maps what has been counted to the last line that has it. Lines are visited in turn. */
    struct map inodes, bodies;
    struct map by_name; /* of the lines, while object versions are measured */
    size_t top_size;    /* of the path of the measured directory */
    size_t asking;
    bool answered;
    enum toystore_status failure; /* of a chunk of the current file */
    unsigned failures;            /* each was printed */
};

static void count_once(struct meter *meter, struct map *counted, struct slice key, struct line size)
{
    struct line *last = map_get(counted, key);
    struct line *lines[] = {last == NULL ? meter->lines : NULL,
                            last != meter->line && meter->line != meter->lines ? meter->line
                                                                               : NULL};
    for (size_t i = 0; i < ARRAY_COUNT(lines); i++) {
        if (lines[i] == NULL)
            continue;
        lines[i]->logical += size.logical;
        lines[i]->physical += size.physical;
    }
    map_remove(counted, key);
    map_put(counted, key, meter->line);
}

static void chunk_on_measured(void *arg, const struct toystore_result *result)
{
    struct meter *meter = arg;
    meter->asking--;
    meter->answered = true;
    if (result->status == TOYSTORE_OK && result->version_count > 0)
        count_once(meter, &meter->bodies, slice_public(result->versions[0].value),
                   (struct line){.physical = result->versions[0].attributes.size});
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

static void measure_file(struct meter *meter, const struct scan *scan,
                         const struct scan_entry *entry)
{
    struct vfs_path path = {.at = scan->entries[entry->parent].directory->node,
                            .text = scan_entry_name(entry)};
    struct reply opened = {0};
    uint64_t replicated = entry->stamp.size;
    meter->failure = TOYSTORE_OK;
    if (entry->stamp.size > VFS_SMALL_MAX) {
        vfs_open(meter->io.vfs, path, reply_store, &opened);
        replicated = store_io_wait(&meter->io, &opened) == 0
                         ? vfs_each_chunk(opened.file, measure_chunk, meter)
                         : 0;
        wait_for_chunks(meter, 0);
    }
    if ((opened.error < 0 && opened.error != -ENOENT) || meter->failure != TOYSTORE_OK) {
        meter->failures++;
        report_path(entry->path, opened.why ? opened.why : toystore_status_meaning(meter->failure));
    } else if (opened.error == 0) {
        store_io_note_progress(&meter->io);
        count_once(meter, &meter->inodes, slice_of(&entry->stamp.inode, sizeof entry->stamp.inode),
                   (struct line){NULL, entry->stamp.size, replicated * meter->copies});
    }
    if (meter->io.state != STORE_IO_DISCONNECTED)
        vfs_close(opened.file);
    reply_clear(&opened);
}

static void measure_scan(struct meter *meter, const struct scan *scan)
{
    size_t count = 1;
    for (size_t i = 1; i < scan->count; i++)
        count += scan->entries[i].parent == 0 && scan->entries[i].directory != NULL;
    meter->lines = base_alloc(count * sizeof *meter->lines);
    meter->lines[meter->line_count++].name = "";
    for (size_t i = 1; i < scan->count && !store_io_failed(&meter->io); i++) {
        const struct scan_entry *entry = &scan->entries[i];
        if (entry->parent == 0)
            meter->line = entry->directory ? &meter->lines[meter->line_count++] : meter->lines;
        if (entry->parent == 0 && entry->directory)
            meter->line->name = entry->path;
        if (S_ISREG(entry->stamp.mode) && entry->mark != SCAN_VANISHED)
            measure_file(meter, scan, entry);
    }
}

/* ---- object versions ---- */

/* Returns the line of the subdirectory that has the walk's key, or else the total. */
static struct line *line_of_key(struct meter *meter, const struct version_walk *walk)
{
    char *path = version_walk_path(walk->bucket_name, walk->key, NULL);
    const char *rest = path + meter->top_size + (meter->top_size > 0);
    struct slice name = slice_of(rest, strcspn(rest, "/"));
    struct line *line = rest[name.size] != '\0' ? map_get(&meter->by_name, name) : NULL;
    free(path);
    return line ? line : meter->lines;
}

static void measure_versions(struct version_walk *walk, const struct reply *read)
{
    struct meter *meter = walk->arg;
    const struct version_history *history = &walk->history;
    struct reply opened = {0};
    const char *why = read->why;
    meter->line = line_of_key(meter, walk);
    meter->failure = TOYSTORE_OK;
    const struct object_version *version;
    for (size_t at = 0; why == NULL && !store_io_failed(&meter->io) &&
                        (version = version_walk_next_data(walk, &at)) != NULL;) {
        reply_clear(&opened);
        int error = version_walk_open(walk, version, &opened);
        why = error == -ENOENT ? NULL : opened.why;
        if (error < 0)
            continue;
        uint64_t replicated = vfs_each_chunk(opened.file, measure_chunk, meter);
        wait_for_chunks(meter, 0);
        why = meter->failure != TOYSTORE_OK ? toystore_status_meaning(meter->failure) : NULL;
        store_io_note_progress(&meter->io);
        /* The scan has counted the size of the current version, as the visible file. */
        count_once(meter, &meter->inodes, slice_of(&opened.attr.st_ino, sizeof opened.attr.st_ino),
                   (struct line){NULL, version != history->versions ? version->size : 0,
                                 replicated * meter->copies});
        if (meter->io.state != STORE_IO_DISCONNECTED)
            vfs_close(opened.file);
    }
    if (why != NULL) {
        char *path = version_walk_path(walk->bucket_name, walk->key, NULL);
        meter->failures++;
        report_path(path, why);
        free(path);
    }
    reply_clear(&opened);
}

static void measure_all_versions(struct meter *meter, struct vfs_node *top)
{
    struct version_walk walk = {.io = &meter->io, .on_key = measure_versions, .arg = meter};
    char *path = versions_path_between(NULL, top);
    meter->top_size = strlen(path);
    free(path);
    for (size_t i = 1; i < meter->line_count; i++)
        map_put(&meter->by_name, slice_str(meter->lines[i].name), &meter->lines[i]);
    version_walk_run(&walk, top);
    meter->failures += walk.errors;
    map_free(&meter->by_name);
}

static int compare_lines(const void *left, const void *right)
{
    const struct line *a = left;
    const struct line *b = right;
    return a->physical == b->physical ? strcmp(a->name, b->name)
                                      : (a->physical < b->physical) - (a->physical > b->physical);
}

static json_t *line_json(const struct line *line)
{
    return json_pack("{s:I, s:I}", "logical_bytes", (json_int_t)line->logical, "physical_bytes",
                     (json_int_t)line->physical);
}

static void print_json(const struct meter *meter)
{
    json_t *total = line_json(meter->lines);
    json_t *below = json_array();
    for (size_t i = 1; i < meter->line_count; i++) {
        json_t *one = line_json(&meter->lines[i]);
        json_names_set(one, "name", slice_str(meter->lines[i].name));
        json_array_append_new(below, one);
    }
    json_object_set_new(total, "below", below);
    json_names_print(total, 0);
    json_decref(total);
}

static void print_table(const struct meter *meter, const char *directory)
{
    printf("%15s %15s\n", "logical", "physical");
    for (size_t i = 0; i < meter->line_count; i++) {
        const struct line *line = &meter->lines[i];
        printf("%15" PRIu64 " %15" PRIu64 "  %s\n", line->logical, line->physical,
               columns_listed_path(directory, slice_str(line->name)));
    }
}

static int measure_tree(struct meter *meter, const struct cli *cli, struct vfs_node *top)
{
    struct scan scan;
    scan_tree(&scan, &meter->io, top, "", VFS_LIST_STAT, false);
    measure_scan(meter, &scan);
    measure_all_versions(meter, top);
    qsort(meter->lines + 1, meter->line_count - 1, sizeof *meter->lines, compare_lines);
    int status = store_io_failed(&meter->io)         ? store_io_explain(&meter->io, "du")
                 : scan.errors + meter->failures > 0 ? EXIT_NO_QUORUM
                                                     : EXIT_DONE;
    if (status == EXIT_DONE && cli->json)
        print_json(meter);
    else if (status == EXIT_DONE)
        print_table(meter, cli->argc > 1 ? cli->argv[1] : "");
    scan_free(&scan);
    free(meter->lines);
    map_free(&meter->inodes);
    map_free(&meter->bodies);
    return status;
}

int du_physical(struct cli *cli, const char *directory)
{
    struct meter meter = {0};
    struct reply top = {0};
    if (!cluster_version_is_known(cli))
        return cli->exit_status;
    if (!cluster_allows(cli, PROTOCOL_FRAMES))
        return cli_complain("du", "a node or mount is too old for --physical; upgrade the members "
                                  "that toystore status -v lists under protocol_waits_for");
    if (!copies_get(cli, &meter.copies))
        return cli->exit_status;
    store_io_open(&meter.io, cli->remote);
    vfs_stat(meter.io.vfs, (struct vfs_path){.text = directory, .flags = VFS_FOLLOW}, reply_store,
             &top);
    int error = store_io_wait(&meter.io, &top);
    if (error < 0)
        report_path(directory, top.why);
    int status = error < 0 ? cli_exit_of_errno(error) : measure_tree(&meter, cli, top.node);
    reply_clear(&top);
    store_io_close(&meter.io);
    return status;
}
