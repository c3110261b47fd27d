/* disks: `toystore disks` lists the disks and data directories of all storage nodes, each of which
 * it asks directly. `toystore disks drain NODE PATH` empties a disk, and follows the progress. */
#include "base/output.h"
#include "client/progress.h"
#include "cli/cli.h"
#include "cli/json_names.h"
#include "client/size.h"
#include "client/change_log.h"
#include "client/waiting.h"
#include "cli/render.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { ADDRESS_SIZE = 300, ERROR_SIZE = 400, CELL_SIZE = 40, POLL_MS = 250, ANSWER_MS = 5000 };

static json_int_t number(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

static const char *text(const json_t *object, const char *name)
{
    const char *value = json_string_value(json_object_get(object, name));
    return value != NULL ? value : "";
}

/* The path lasts like a result of quote.h. */
static const char *path_of(const json_t *disk)
{
    return (const char *)json_names_get(disk, "path").data;
}

static bool is(const json_t *object, const char *name, const char *value)
{
    return strcmp(text(object, name), value) == 0;
}

static bool is_running(const json_t *member)
{
    return is(member, "state", "alive") || is(member, "state", "suspect");
}

/* Returns true if the member is a storage node whose disks are listed: it is running, or stopped
 * but still in the ring. */
static bool has_disks(const json_t *member)
{
    return json_is_true(json_object_get(member, "storing")) &&
           (is_running(member) || json_is_true(json_object_get(member, "in_ring")));
}

static void format_address(const json_t *member, char ret[ADDRESS_SIZE])
{
    const char *host = text(member, "host");
    snprintf(ret, ADDRESS_SIZE, strchr(host, ':') != NULL ? "[%s]:%lld" : "%s:%lld", host,
             number(member, "rpc_port"));
}

/* Opens an RPC connection to the member. Returns NULL after printing the cause. */
static struct remote *connect_to(const json_t *member)
{
    char address[ADDRESS_SIZE];
    char error[ERROR_SIZE] = "the node is not running";
    format_address(member, address);
    struct remote *remote = is_running(member) ? remote_open(address, error, sizeof error) : NULL;
    if (remote == NULL)
        client_complain(text(member, "name"), error);
    return remote;
}

/* Returns the node's report "disks", or NULL after printing the cause. */
static json_t *ask_disks(struct remote *remote, const json_t *member)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *body = NULL;
    bool alive = remote_report(remote, "disks", slice_str(""), &status, &body);
    json_t *report = alive && status == TOYSTORE_OK ? json_loads(body, 0, NULL) : NULL;
    free(body);
    if (report == NULL)
        client_complain(text(member, "name"),
                        alive ? "the node does not report its disks; it may need an upgrade"
                              : remote_error(remote));
    return report;
}

/* ---- the list ---- */

static json_t *size_cell(json_int_t bytes)
{
    char text[SIZE_TEXT_SIZE];
    return json_string(size_format((uint64_t)bytes, text));
}

static json_t *scrub_cell(const json_t *disk)
{
    time_t seconds = (time_t)number(disk, "last_scrub_s");
    struct tm parts;
    char cell[CELL_SIZE] = "never";
    if (seconds != 0 && gmtime_r(&seconds, &parts) != NULL)
        strftime(cell, sizeof cell, "%Y-%m-%dT%H:%MZ", &parts);
    return json_string(cell);
}

/* Appends a row to the table of disks, and returns it. The cells other than node, path and state
 * start as null, which is shown as "-". */
static json_t *add_row(json_t *rows, const json_t *node, const char *path, const char *state)
{
    json_t *row = json_pack("{ss sn sn sn sn ss sn sn}", "node", text(node, "name"), "path", "size",
                            "use", "data", "state", state, "missing", "last_scrub");
    json_names_set(row, "path", slice_str(path));
    json_array_append_new(rows, row);
    return row;
}

static void add_disk(json_t *rows, const json_t *node, const json_t *disk)
{
    json_t *row = add_row(rows, node, path_of(disk), text(disk, "state"));
    json_int_t size = number(disk, "size_bytes");
    if (size > 0) {
        double used = (double)(size - number(disk, "free_bytes"));
        json_object_set_new(row, "size", size_cell(size));
        json_object_set_new(row, "use", json_sprintf("%d%%", (int)(100 * (used / (double)size))));
    }
    if (is(disk, "role", "metadata")) {
        json_object_set_new(row, "data", json_string("metadata"));
        return;
    }
    /* Until they are converted, chunks are files of the database, which the node does not count. */
    bool is_counted = !is(disk, "role", "both") || is(node, "conversion", "done") ||
                      number(disk, "chunk_bytes") > 0;
    json_object_set_new(
        row, "data", is_counted ? size_cell(number(disk, "chunk_bytes")) : json_string("unknown"));
    json_object_set_new(row, "missing", json_integer(number(disk, "missing_chunks")));
    json_object_set_new(row, "last_scrub", scrub_cell(disk));
}

/* An older node does not say which disk is its data directory, and may not list it at all. */
static bool is_older(const json_t *node)
{
    const json_t *first = json_array_get(json_object_get(node, "disks"), 0);
    return first != NULL && json_object_get(first, "role") == NULL;
}

/* Appends a table row for each disk of the node. Missing chunks that were never on one of the
 * node's disks, or were corrupt, get their own row. */
static void add_node(json_t *rows, const json_t *node)
{
    const json_t *disks = json_object_get(node, "disks");
    json_int_t missing = number(node, "chunks_missing");
    if (!json_is_array(disks))
        add_row(rows, node, "-", "unknown");
    for (size_t i = 0; i < json_array_size(disks); i++) {
        add_disk(rows, node, json_array_get(disks, i));
        missing -= number(json_array_get(disks, i), "missing_chunks");
    }
    if (is_older(node))
        json_object_set_new(add_row(rows, node, "-", "unknown"), "data", json_string("metadata"));
    if (missing > 0) {
        const char *state = number(node, "chunks_lost") > 0      ? "lost"
                            : number(node, "chunks_blocked") > 0 ? "waiting"
                                                                 : "fetching";
        json_object_set_new(add_row(rows, node, "-", state), "missing", json_integer(missing));
    }
}

static void print_notes(const json_t *node)
{
    const json_t *disks = json_object_get(node, "disks");
    for (size_t i = 0; i < json_array_size(disks); i++) {
        const json_t *disk = json_array_get(disks, i);
        if (text(disk, "problem")[0] != 0)
            client_say("%s: %s: %s", text(node, "name"), quote_name(path_of(disk)),
                       text(disk, "problem"));
        if (text(disk, "file_system")[0] != 0 && !is(disk, "file_system", text(disk, "path")))
            client_say("%s: %s shares its file system with %s, which counts once",
                       text(node, "name"), quote_name(path_of(disk)),
                       quote_name_bytes(json_names_get(disk, "file_system")));
    }
    if (is_older(node))
        client_say("%s does not report its data directory; upgrade the node", text(node, "name"));
}

static void print_nodes(const struct cli *cli, const json_t *nodes)
{
    json_t *rows = json_array();
    for (size_t i = 0; i < json_array_size(nodes); i++)
        add_node(rows, json_array_get(nodes, i));
    char *out = json_dumps(cli->json ? nodes : rows, 0);
    if (cli->json)
        puts(quote_json(out));
    else if (json_array_size(rows) > 0)
        render(out);
    output_flush();
    for (size_t i = 0; !cli->json && i < json_array_size(nodes); i++)
        print_notes(json_array_get(nodes, i));
    free(out);
    json_decref(rows);
}

static int list_disks(const struct cli *cli, const json_t *members)
{
    json_t *nodes = json_array();
    int status = EXIT_DONE;
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        if (!has_disks(member))
            continue;
        remote_give_up_after(ANSWER_MS);
        struct remote *remote = connect_to(member);
        json_t *node = remote != NULL ? ask_disks(remote, member) : NULL;
        if (remote != NULL)
            remote_close(remote);
        if (node == NULL) {
            node = json_pack("{ss ss sn}", "name", text(member, "name"), "id", text(member, "id"),
                             "disks");
            status = EXIT_NO;
        }
        size_t at = 0;
        while (at < json_array_size(nodes) &&
               strverscmp(text(json_array_get(nodes, at), "name"), text(node, "name")) <= 0)
            at++;
        json_array_insert_new(nodes, at, node);
    }
    print_nodes(cli, nodes);
    json_decref(nodes);
    return status;
}

/* ---- drain ---- */

/* Returns the storage node with this name, id or address, or NULL after printing the cause. A
 * running node is preferred to a stopped one of the same name. */
static const json_t *find_node(const json_t *members, const char *word)
{
    const json_t *found = NULL;
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        char address[ADDRESS_SIZE];
        format_address(member, address);
        bool matches = is(member, "name", word) || is(member, "id", word) ||
                       is(member, "host", word) || strcmp(address, word) == 0;
        if (!matches || !has_disks(member) || (found != NULL && !is_running(member)))
            continue;
        if (found != NULL && is_running(found)) {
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
static const json_t *find_disk(const json_t *report, const char *path)
{
    const json_t *disks = json_object_get(report, "disks");
    const json_t *found = NULL;
    for (size_t i = 0; i < json_array_size(disks); i++) {
        const json_t *disk = json_array_get(disks, i);
        if (strcmp(path_of(disk), path) == 0 && (found == NULL || is(found, "state", "failed")))
            found = disk;
    }
    return found;
}

/* Checks in the node's report how far the drain of the disk at `path` is, and updates the progress
 * display. Returns -1 while the drain goes on; otherwise an exit status, after printing the cause
 * if it is stuck. Unreadable chunks come from other nodes. The node stops listing a disk that is no
 * longer configured once it needs nothing from it. */
static int judge_drain(const json_t *report, const char *path, struct progress *progress,
                       struct stall *stall)
{
    const json_t *disk = find_disk(report, path);
    uint64_t left = (uint64_t)number(disk, "chunk_bytes");
    progress->total_bytes = max_u64(progress->total_bytes, left);
    progress->done_bytes = progress->total_bytes - left;
    if (disk == NULL || is(disk, "state", "drained") || is(disk, "role", "metadata"))
        return EXIT_DONE;
    const char *problem = text(disk, "problem");
    if (is(disk, "state", "failed"))
        problem = left > 0 ? "it has failed, and no running node supplies the rest" : "";
    bool is_fetching = number(report, "chunks_to_fetch") > number(report, "chunks_blocked");
    uint64_t fetched = (uint64_t)number(report, "chunks_fetched");
    if (stall_ms(stall, left - fetched) > WAITING_STALLED_MS) {
        problem = problem[0] != 0 ? problem : "the drain has stopped making progress";
    } else if ((is(disk, "state", "draining") || is(disk, "state", "failed")) &&
               (problem[0] == 0 || is_fetching)) {
        progress_update(progress);
        waiting_for("%s to move %llu MiB off %s", text(report, "name"),
                    (unsigned long long)(left >> 20), quote_name(path));
        waiting_because(problem);
        return -1;
    }
    progress_end(progress);
    client_say("%s is not drained: %s; the node continues when it can (see toystore "
               "status)",
               quote_name(path), problem[0] != 0 ? problem : text(disk, "state"));
    return EXIT_NO;
}

static int follow_drain(struct remote *remote, const json_t *member, const char *path)
{
    struct progress progress = {.verb = "draining", .bytes_only = true};
    struct stall stall = {0};
    int status = -1;
    while (status < 0) {
        json_t *report = ask_disks(remote, member);
        status = report != NULL ? judge_drain(report, path, &progress, &stall) : EXIT_NO_QUORUM;
        json_decref(report);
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
               quote_name(path), quote_name(text(member, "name")));
    return status;
}

static int start_drain(struct remote *remote, const json_t *member, const char *path)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *body = NULL;
    struct logged_change logged =
        change_describe("disk", "began to drain %s on %s", path, text(member, "name"));
    change_log_begin(remote, &logged);
    bool alive = remote_drain(remote, path, &status, &body);
    change_log_end(remote, &logged, alive ? client_exit_of(status) : EXIT_INDETERMINATE);
    json_t *report = alive && status == TOYSTORE_OK ? json_loads(body, 0, NULL) : NULL;
    const char *why = NULL;
    if (!alive)
        why = remote_error(remote);
    else if (status == TOYSTORE_NO_METHOD)
        why = "the node cannot drain disks; it needs an upgrade";
    else if (status != TOYSTORE_OK)
        why = body != NULL && body[0] != 0 ? body : toystore_status_meaning(status);
    else if (find_disk(report, path) == NULL)
        why = "cannot follow the drain under this path; use the one from toystore disks";
    if (why != NULL)
        client_say("%s: %s: %s", text(member, "name"), quote_name(path), why);
    json_decref(report);
    free(body);
    if (!alive)
        return EXIT_INDETERMINATE;
    return why == NULL ? EXIT_DONE : status == TOYSTORE_INVALID ? EXIT_USAGE : EXIT_NO;
}

static int drain_disk(const struct cli *cli, const json_t *members, const char *word, char *path)
{
    for (size_t size = strlen(path); size > 1 && path[size - 1] == '/'; size--)
        path[size - 1] = 0;
    const json_t *member = find_node(members, word);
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
    json_t *members = client_report(&cli->client, "members", "");
    if (members == NULL)
        return cli->client.exit_status;
    int status =
        drains ? drain_disk(cli, members, cli->argv[2], cli->argv[3]) : list_disks(cli, members);
    json_decref(members);
    return status;
}
