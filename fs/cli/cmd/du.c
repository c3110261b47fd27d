/* The command du: disk usage of a directory and of each subdirectory, counted by the nodes. */
#include "base/json.h"
#include "cli/cli.h"
#include "client/files/lookup.h"
#include "cli/disk_usage_requests.h"

#include "cli/columns.h"
#include "wire/messages.h"

#include <stdio.h>
#include <stdlib.h>

enum { DU_LINES_MAX = 8192 };

struct du {
    struct cli *cli;
    const char *path;
};

static void print_line(uint64_t bytes, uint64_t files, uint64_t directories, const char *path,
                       struct slice name)
{
    char size[COLUMNS_SIZE_TEXT_SIZE];
    printf("%15s %10llu %10llu  %s\n", columns_size(bytes, size), (unsigned long long)files,
           (unsigned long long)directories, columns_listed_path(path, name));
}

static void print_table(const struct du *du, const struct sums *sums)
{
    struct cursor cursor = cursor_of(sums->lines.items);
    struct sums_line line;
    printf("%15s %10s %10s\n", columns_have_units() ? "size" : "bytes", "files", "dirs");
    print_line(sums->bytes, sums->files, sums->directories, du->path, slice_of(NULL, 0));
    for (uint32_t i = 0; i < sums->lines.count && sums_line_read(&cursor, &line); i++)
        print_line(line.bytes, line.files, line.directories, du->path, line.name);
    if (sums->more)
        printf("and %llu smaller directories\n", (unsigned long long)sums->more);
}

static void put_counts(struct json *json, uint64_t bytes, uint64_t files, uint64_t directories)
{
    json_u64(json, "bytes", bytes);
    json_u64(json, "files", files);
    json_u64(json, "directories", directories);
}

static void print_json(const struct sums *sums)
{
    struct buf out = {0};
    struct json json = {.out = &out};
    struct cursor cursor = cursor_of(sums->lines.items);
    struct sums_line line;
    json_open(&json, NULL, '{');
    put_counts(&json, sums->bytes, sums->files, sums->directories);
    json_open(&json, "below", '[');
    for (uint32_t i = 0; i < sums->lines.count && sums_line_read(&cursor, &line); i++) {
        json_open(&json, NULL, '{');
        json_bytes(&json, "name", line.name);
        put_counts(&json, line.bytes, line.files, line.directories);
        json_close(&json, '}');
    }
    json_close(&json, ']');
    json_u64(&json, "more", sums->more);
    json_close(&json, '}');
    printf("%.*s\n", (int)out.size, (const char *)buf_slice(&out).data);
    buf_free(&out);
}

static void du_on_sums(void *arg, const struct toystore_result *result)
{
    const struct du *du = arg;
    struct cli *cli = du->cli;
    struct sums sums;
    cli->client.exit_status = client_exit_of(result->status);
    if (result->status == TOYSTORE_INVALID) /* an older node */
        cli->client.exit_status =
            client_complain(cli->client.node, "this node does not support du; upgrade it");
    else if (result->status != TOYSTORE_OK)
        client_explain(&cli->client, result->status, result->message);
    else if (result->version_count == 0 ||
             !sums_decode(slice_public(result->versions[0].value), &sums))
        cli->client.exit_status =
            client_complain(cli->client.node, "the node's reply is malformed");
    else if (cli->json)
        print_json(&sums);
    else
        print_table(du, &sums);
}

int run_du(struct cli *cli)
{
    struct du du = {.cli = cli, .path = cli->argc > 1 ? cli->argv[1] : ""};
    struct lookup directory = {0};
    if (du.path[0] != '\0' && !lookup_run(&cli->client, LOOKUP_DIRECTORY, du.path, &directory))
        return lookup_fail(&cli->client, du.path, &directory);
    if (cli->physical) {
        lookup_free(&directory);
        return du_physical(cli, du.path);
    }
    bool alive =
        usage_count(cli->client.remote, slice_str(directory.prefix ? directory.prefix : ""),
                    DU_LINES_MAX, du_on_sums, &du);
    lookup_free(&directory);
    return client_finish(&cli->client, alive);
}
