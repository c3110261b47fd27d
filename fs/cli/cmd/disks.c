/* disks: `toystore disks` lists the disks and data directories of all storage nodes, each of which
 * it asks directly. `toystore disks drain NODE PATH` empties a disk, and follows the progress. */
#include "base/stdout_errors.h"
#include "client/progress.h"
#include "cli/cli.h"
#include "cli/json_file_names.h"
#include "client/size_parser.h"
#include "client/settings/admin_change_log.h"
#include "client/wait_messages.h"
#include "cli/render.h"
#include "fs/core/store/json_report_decode.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { ERROR_SIZE = 400, CELL_SIZE = 40, POLL_MS = 250, ANSWER_MS = 5000 };

/* Returns true if the member is a storage node whose disks are listed: it is running, or stopped
 * and not known to have left the ring. */
static bool has_disks(const struct member_info *member)
{
    return member->storing && (member_info_is_up(member) || field_or(member->in_ring, true));
}

/* Opens an RPC connection to the member. Returns NULL after printing the cause. */
static struct remote *connect_to(const struct member_info *member)
{
    char address[MEMBER_ADDRESS_SIZE];
    char error[ERROR_SIZE] = "the node is not running";
    member_info_address(member, address);
    struct remote *remote =
        member_info_is_up(member) ? remote_open(address, error, sizeof error) : NULL;
    if (remote == NULL)
        client_complain(member->name, error);
    return remote;
}

static void complain_of_no_report(const struct remote *remote, const struct member_info *member)
{
    const char *why = remote_error(remote);
    client_complain(member->name,
                    *why ? why : "the node does not report its disks; it may need an upgrade");
}

/* ---- the list ---- */

static json_t *size_cell(uint64_t bytes)
{
    char text[SIZE_TEXT_SIZE];
    return json_string(size_format(bytes, text));
}

static json_t *scrub_cell(const struct disk_info *disk)
{
    time_t seconds = (time_t)disk->last_scrub_s;
    struct tm parts;
    char cell[CELL_SIZE] = "never";
    if (seconds != 0 && gmtime_r(&seconds, &parts) != NULL)
        strftime(cell, sizeof cell, "%Y-%m-%dT%H:%MZ", &parts);
    return json_string(cell);
}

/* Appends a row to the table of disks, and returns it. The cells other than node, path and state
 * start as null, which is shown as "-". */
static json_t *add_row(json_t *rows, const struct disks_report *node, struct slice path,
                       const char *state)
{
    json_t *row = json_pack("{ss sn sn sn sn ss sn sn}", "node", node->name, "path", "size", "use",
                            "data", "state", state, "missing", "last_scrub");
    json_names_set(row, "path", path);
    json_array_append_new(rows, row);
    return row;
}

static void add_disk(json_t *rows, const struct disks_report *node, const struct disk_info *disk)
{
    json_t *row = add_row(rows, node, disk->path, disk->state);
    uint64_t size = disk->size_bytes;
    if (size > 0) {
        double used = (double)size - (double)disk->free_bytes;
        json_object_set_new(row, "size", size_cell(size));
        json_object_set_new(row, "use", json_sprintf("%d%%", (int)(100 * (used / (double)size))));
    }
    if (field_is(disk->role, "metadata")) {
        json_object_set_new(row, "data", json_string("metadata"));
        return;
    }
    /* Until they are converted, chunks are files of the database, which the node does not count. */
    bool is_counted = !field_is(disk->role, "both") || field_is(node->storage.conversion, "done") ||
                      disk->chunk_bytes > 0;
    json_object_set_new(row, "data",
                        is_counted ? size_cell(disk->chunk_bytes) : json_string("unknown"));
    json_object_set_new(row, "missing", json_integer((json_int_t)disk->missing_chunks));
    json_object_set_new(row, "last_scrub", scrub_cell(disk));
}

/* An older node does not say which disk is its data directory, and may not list it at all. */
static bool is_older(const struct disks_report *node)
{
    return node->storage.disks.count > 0 && !node->storage.disks.items[0].role.is_known;
}

/* Appends a table row for each disk of the node. Missing chunks that were never on one of the
 * node's disks, or were corrupt, get their own row. */
static void add_node(json_t *rows, const struct disks_report *node)
{
    uint64_t missing = field_or(node->storage.chunks_missing, 0);
    if (!node->storage.disks.is_known)
        add_row(rows, node, slice_str("-"), "unknown");
    FOR_ITEMS (disk, node->storage.disks) {
        add_disk(rows, node, disk);
        missing -= min_u64(missing, disk->missing_chunks);
    }
    if (is_older(node))
        json_object_set_new(add_row(rows, node, slice_str("-"), "unknown"), "data",
                            json_string("metadata"));
    if (missing > 0) {
        const char *state = field_or(node->storage.chunks_lost, 0) > 0      ? "lost"
                            : field_or(node->storage.chunks_blocked, 0) > 0 ? "waiting"
                                                                            : "fetching";
        json_object_set_new(add_row(rows, node, slice_str("-"), state), "missing",
                            json_integer((json_int_t)missing));
    }
}

static void print_notes(const struct disks_report *node)
{
    FOR_ITEMS (disk, node->storage.disks) {
        if (disk->problem[0] != 0)
            client_say("%s: %s: %s", node->name, quote_name_bytes(disk->path), disk->problem);
        struct slice shared = field_or(disk->file_system, disk->path);
        if (shared.size > 0 && !slice_equal(shared, disk->path))
            client_say("%s: %s shares its file system with %s, which counts once", node->name,
                       quote_name_bytes(disk->path), quote_name_bytes(shared));
    }
    if (is_older(node))
        client_say("%s does not report its data directory; upgrade the node", node->name);
}

static void print_nodes(const struct cli *cli, struct disks_report **nodes, size_t count)
{
    json_t *rows = json_array();
    for (size_t i = 0; i < count; i++)
        if (cli->json)
            json_array_append(rows, report_source(nodes[i]));
        else
            add_node(rows, nodes[i]);
    if (cli->json)
        json_names_print(rows, 0);
    else if (json_array_size(rows) > 0)
        render_value(rows);
    output_flush();
    for (size_t i = 0; !cli->json && i < count; i++)
        print_notes(nodes[i]);
    json_decref(rows);
}

/* Returns the report that stands for a node that has sent none. */
static struct disks_report *unknown_disks(const struct member_info *member)
{
    struct disks_report blank = {member->name, member->id, {.disks.is_null = true}};
    struct buf text = {0};
    REPORT_ENCODE(disks_report, &text, &blank);
    struct disks_report *node = REPORT_DECODE(disks_report, buf_slice(&text));
    buf_free(&text);
    return node;
}

static int list_disks(const struct cli *cli, const struct member_info_list *members)
{
    struct disks_report **nodes = base_alloc((members->count + 1) * sizeof(struct disks_report *));
    size_t count = 0;
    int status = EXIT_DONE;
    FOR_ITEMS (member, *members) {
        if (!has_disks(member))
            continue;
        remote_give_up_after(ANSWER_MS);
        struct remote *remote = connect_to(member);
        struct disks_report *node = remote ? REMOTE_FETCH(disks_report, remote, "disks", "") : NULL;
        if (remote != NULL && node == NULL)
            complain_of_no_report(remote, member);
        if (remote != NULL)
            remote_close(remote);
        if (node == NULL) {
            node = unknown_disks(member);
            status = EXIT_NO;
        }
        size_t at = count++;
        for (; at > 0 && strverscmp(nodes[at - 1]->name, node->name) > 0; at--)
            nodes[at] = nodes[at - 1];
        nodes[at] = node;
    }
    print_nodes(cli, nodes, count);
    for (size_t i = 0; i < count; i++)
        report_free(nodes[i]);
    free(nodes);
    return status;
}

/* ---- drain ---- */

/* Returns the storage node with this name, id or address, or NULL after printing the cause. A
 * running node is preferred to a stopped one of the same name. */
static const struct member_info *find_node(const struct member_info_list *members, const char *word)
{
    const struct member_info *found = NULL;
    FOR_ITEMS (member, *members) {
        char address[MEMBER_ADDRESS_SIZE];
        member_info_address(member, address);
        bool matches = field_is(member->name, word) || field_is(member->id, word) ||
                       field_is(member->host, word) || strcmp(address, word) == 0;
        if (!matches || !has_disks(member) || (found != NULL && !member_info_is_up(member)))
            continue;
        if (found != NULL && member_info_is_up(found)) {
            client_complain(word,
                            "several nodes have this name or address; use an id from toystore "
                            "members");
            return NULL;
        }
        found = member;
    }
    if (found == NULL)
        client_complain(word,
                        "no such storage node; use a name, id or address from toystore members");
    return found;
}

/* Returns the report's disk with this path, or NULL. Prefers one that has not failed, because a
 * failed disk is still listed for a while after a new one has taken its path. */
static const struct disk_info *find_disk(const struct disks_report *report, const char *path)
{
    const struct disk_info *found = NULL;
    FOR_ITEMS (disk, report->storage.disks)
        if (slice_equal(disk->path, slice_str(path)) &&
            (found == NULL || field_is(found->state, "failed")))
            found = disk;
    return found;
}

/* Checks in the node's report how far the drain of the disk at `path` is, and updates the progress
 * display. Returns -1 while the drain goes on; otherwise an exit status, after printing the cause
 * if it is stuck. Unreadable chunks come from other nodes. The node stops listing a disk that is no
 * longer configured once it needs nothing from it. */
static int judge_drain(const struct disks_report *report, const char *path,
                       struct progress *progress, struct stall *stall)
{
    const struct disk_info *disk = find_disk(report, path);
    uint64_t left = disk != NULL ? disk->chunk_bytes : 0;
    progress->total_bytes = max_u64(progress->total_bytes, left);
    progress->done_bytes = progress->total_bytes - left;
    if (disk == NULL || field_is(disk->state, "drained") || field_is(disk->role, "metadata"))
        return EXIT_DONE;
    const char *problem = disk->problem;
    if (field_is(disk->state, "failed"))
        problem = left > 0 ? "it has failed, and no running node supplies the rest" : "";
    bool is_fetching =
        field_or(report->storage.chunks_to_fetch, 0) > field_or(report->storage.chunks_blocked, 0);
    uint64_t fetched = field_or(report->storage.chunks_fetched, 0);
    if (stall_ms(stall, left - fetched) > WAITING_STALLED_MS) {
        problem = problem[0] != 0 ? problem : "the drain has stopped making progress";
    } else if ((field_is(disk->state, "draining") || field_is(disk->state, "failed")) &&
               (problem[0] == 0 || is_fetching)) {
        progress_update(progress);
        waiting_for("%s to move %llu MiB off %s", report->name, (unsigned long long)(left >> 20),
                    quote_name(path));
        waiting_because(problem);
        return -1;
    }
    progress_end(progress);
    client_say("%s is not drained: %s; the node continues when it can (see toystore "
               "status)",
               quote_name(path), problem[0] != 0 ? problem : disk->state);
    return EXIT_NO;
}

static int follow_drain(struct remote *remote, const struct member_info *member, const char *path)
{
    struct progress progress = {.verb = "draining", .unit = PROGRESS_BYTES};
    struct stall stall = {0};
    int status = -1;
    while (status < 0) {
        struct disks_report *report = REMOTE_FETCH(disks_report, remote, "disks", "");
        bool is_known = report != NULL && report->storage.disks.is_known;
        if (!is_known)
            complain_of_no_report(remote, member);
        status = is_known ? judge_drain(report, path, &progress, &stall) : EXIT_NO_QUORUM;
        report_free(report);
        if (status < 0)
            waiting_sleep(POLL_MS);
    }
    progress_end(&progress);
    if (status == EXIT_NO_QUORUM)
        fputs("toystore: the drain continues, also after a restart; repeat the command to follow "
              "it\n",
              stderr);
    if (status == EXIT_DONE)
        printf("%s on %s is drained. Unless it is the data directory, you can remove it.\n",
               quote_name(path), quote_name(member->name));
    return status;
}

static int start_drain(struct remote *remote, const struct member_info *member, const char *path)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *body = NULL;
    struct logged_change logged =
        change_describe("disk", "began to drain %s on %s", path, member->name);
    change_log_begin(remote, &logged);
    bool alive = remote_drain(remote, path, &status, &body);
    change_log_end(remote, &logged, alive ? client_exit_of(status) : EXIT_INDETERMINATE);
    struct disks_report *report =
        alive && status == TOYSTORE_OK ? REPORT_DECODE(disks_report, slice_str(body)) : NULL;
    const char *why = NULL;
    if (!alive)
        why = remote_error(remote);
    else if (status == TOYSTORE_NO_METHOD)
        why = "the node cannot drain disks; it needs an upgrade";
    else if (status != TOYSTORE_OK)
        why = body != NULL && body[0] != 0 ? body : toystore_status_meaning(status);
    else if (report == NULL || find_disk(report, path) == NULL)
        why = "cannot follow the drain under this path; use the one from toystore disks";
    if (why != NULL)
        client_say("%s: %s: %s", member->name, quote_name(path), why);
    report_free(report);
    free(body);
    if (!alive)
        return EXIT_INDETERMINATE;
    return why == NULL ? EXIT_DONE : status == TOYSTORE_INVALID ? EXIT_USAGE : EXIT_NO;
}

static int drain_disk(const struct cli *cli, const struct member_info_list *members,
                      const char *word, char *path)
{
    for (size_t size = strlen(path); size > 1 && path[size - 1] == '/'; size--)
        path[size - 1] = 0;
    const struct member_info *member = find_node(members, word);
    if (member == NULL)
        return EXIT_NO;
    struct remote *remote = connect_to(member);
    if (remote == NULL)
        return EXIT_NO_QUORUM;
    int status = start_drain(remote, member, path);
    if (status == EXIT_DONE && !cli->change.no_wait)
        status = follow_drain(remote, member, path);
    remote_close(remote);
    return status;
}

int run_disks(struct cli *cli)
{
    bool drains = cli->argc == 4 && strcmp(cli->argv[1], "drain") == 0;
    if (!drains && (cli->argc > 1 || cli->change.no_wait)) {
        fputs("usage: toystore disks [drain NODE PATH [--no-wait]]\n", stderr);
        return EXIT_USAGE;
    }
    struct member_info_list *members = CLIENT_FETCH(member_info_list, &cli->client, "members", "");
    if (members == NULL)
        return cli->client.exit_status;
    remote_find_in_ring(cli->client.remote, members);
    int status =
        drains ? drain_disk(cli, members, cli->argv[2], cli->argv[3]) : list_disks(cli, members);
    report_free(members);
    return status;
}
