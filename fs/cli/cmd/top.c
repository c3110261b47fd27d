/* toystore top: shows the load of each client and storage node. It asks one node for the counters
 * of all members, and prints how they have grown: on a terminal until it is interrupted, and
 * elsewhere once. It changes no mode of the terminal, so any signal may end it. */
#include "base/output.h"
#include "cli/cli.h"
#include "client/waiting.h"
#include "cli/cmd/top_rates.h"
#include "cli/columns.h"
#include "cli/json_names.h"
#include "client/size.h"
#include "verdict/fields.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

enum {
    INTERVAL_DEFAULT_S = 2,
    INTERVAL_MAX_S = 30, /* well below the time after which members forget an idle client */
    PATIENCE_MS = 5000,
    OTHER_NODE_PATIENCE_MS = 2000,
    CELL_SIZE = 24,
    NUMBERS_WIDTH = 54,
    NAME_WIDTH_MIN = 17,
    HEADING_LINES = 4
};

static unsigned interval_s(const struct cli *cli)
{
    char *end;
    if (cli->argc < 2)
        return INTERVAL_DEFAULT_S;
    unsigned long seconds = strtoul(cli->argv[1], &end, 10);
    return *end == '\0' && seconds <= INTERVAL_MAX_S ? (unsigned)seconds : 0;
}

const char *top_usage_problem(const struct cli *cli)
{
    return interval_s(cli) == 0 ? "SECONDS must be a whole number from 1 to 30" : NULL;
}

/* ---- samples ---- */

/* Returns NULL, with the cause in *ret_status, if the node gives no sample. */
static json_t *ask_sample(struct remote *remote, enum toystore_status *ret_status)
{
    char *text = NULL;
    if (!remote_report(remote, "top", slice_str(""), ret_status, &text))
        *ret_status = TOYSTORE_UNAVAILABLE;
    json_t *sample = *ret_status == TOYSTORE_OK ? top_sample_parse(text) : NULL;
    free(text);
    return sample;
}

/* An older node has no report "top", and a mount may be unable to reach other mounts. In both cases
 * this replaces cli->client.remote by the first storage node that gives a sample. */
static json_t *switch_to_storage_node(struct cli *cli)
{
    static char address[300];
    char error[300];
    json_t *members = client_report(&cli->client, "members", ""), *sample = NULL;
    for (size_t i = 1; sample == NULL && i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        const char *host = field_text(member, "host");
        enum toystore_status status;
        if (!field_is_true(member, "storing") || !field_is(member, "state", "alive"))
            continue;
        snprintf(address, sizeof address, strchr(host, ':') ? "[%s]:%lld" : "%s:%lld", host,
                 field_number(member, "rpc_port"));
        struct remote *remote =
            remote_open_within(address, OTHER_NODE_PATIENCE_MS, error, sizeof error);
        sample = remote != NULL ? ask_sample(remote, &status) : NULL;
        if (sample != NULL) {
            remote_close(cli->client.remote);
            cli->client.remote = remote;
            cli->client.node = address;
        } else if (remote != NULL) {
            remote_close(remote);
        }
    }
    json_decref(members);
    return sample;
}

static int explain_no_sample(struct cli *cli, enum toystore_status status)
{
    if (*remote_error(cli->client.remote) != '\0')
        return client_finish(&cli->client, false);
    return client_complain(cli->client.node,
                           status == TOYSTORE_OK ? "the node's report is malformed"
                           : status == TOYSTORE_INVALID
                               ? "top needs a storage node of this release; upgrade one"
                               : toystore_status_meaning(status));
}

static json_t *first_sample(struct cli *cli, enum toystore_status *ret_status)
{
    json_t *sample = ask_sample(cli->client.remote, ret_status);
    bool is_client = sample != NULL && !field_is_true(json_array_get(sample, 0), "storing");
    json_t *better =
        is_client || *ret_status == TOYSTORE_INVALID ? switch_to_storage_node(cli) : NULL;
    if (better == NULL)
        return sample;
    json_decref(sample);
    return better;
}

/* ---- the table ---- */

static double field_real(const json_t *row, const char *name)
{
    return json_number_value(json_object_get(row, name));
}

static const char *latency_text(const json_t *row, const char *name, char ret[CELL_SIZE])
{
    double ms = field_real(row, name) / 1000;
    if (!json_is_integer(json_object_get(row, name)))
        snprintf(ret, CELL_SIZE, "-");
    else
        snprintf(ret, CELL_SIZE, "%.*f", ms < 10 ? 2 : ms < 100, ms);
    return ret;
}

/* Prints the kind and the name. A name that is too long keeps its end, where paths differ. */
static void print_label(const char *kind, const char *name, size_t width)
{
    columns_print(quote_text(kind), strlen("command "));
    name = quote_text(name);
    if (columns_width(name) > width) {
        fputs("...", stdout);
        width -= 3;
        name = columns_tail(name, width);
    }
    columns_print(name, width);
}

static void print_heading(const char *title, size_t width)
{
    print_label(title, "", width);
    printf(" %7s %10s %10s %8s %7s %6s\n", "OPS/s", "READ/s", "WRITE/s", "MEAN ms", "P99 ms",
           "FAILED");
}

/* A mount is named by its member and its mount point. */
static const char *row_name(const json_t *row, char *ret, size_t size)
{
    bool is_mount = field_is(row, "kind", "mount");
    snprintf(ret, size, "%s%s%s",
             is_mount ? text_of(json_array_get(json_object_get(row, "members"), 0)) : "",
             is_mount ? " " : "", quote_name_bytes(json_names_get(row, "name")));
    return quote_text(ret);
}

static void print_row(const json_t *row, size_t width)
{
    char name[TOYSTORE_KEY_SIZE_MAX], cells[4][CELL_SIZE];
    double rate = field_real(row, "operations_per_s");
    print_label(field_text(row, "kind"), row_name(row, name, sizeof name), width);
    printf(" %7.*f %10s %10s %8s %7s %6lld\n", rate > 0 && rate < 10, rate,
           size_format((uint64_t)field_real(row, "read_bytes_per_s"), cells[0]),
           size_format((uint64_t)field_real(row, "written_bytes_per_s"), cells[1]),
           latency_text(row, "latency_mean_us", cells[2]),
           latency_text(row, "latency_p99_us", cells[3]), field_number(row, "failures"));
}

static void print_unknown(const json_t *member, size_t width)
{
    print_label(field_is_true(member, "storing") ? "node" : "client", field_text(member, "name"),
                width);
    printf(" unknown: %s\n", quote_text(field_text(member, "reason")));
}

/* Prints at most `lines` lines, at least one. */
static void print_rows(const json_t *rows, size_t lines, size_t width,
                       void (*print)(const json_t *row, size_t width))
{
    size_t count = json_array_size(rows), shown = count <= lines ? count : max_size(lines, 1) - 1;
    for (size_t i = 0; i < shown; i++)
        print(json_array_get(rows, i), width);
    if (shown < count)
        printf("(%zu more)\n", count - shown);
}

static size_t longest_name(const json_t *rows, size_t longest)
{
    char name[TOYSTORE_KEY_SIZE_MAX];
    for (size_t i = 0; i < json_array_size(rows); i++)
        longest =
            max_size(longest, columns_width(row_name(json_array_get(rows, i), name, sizeof name)));
    return longest;
}

/* A size of 0 in `screen` is no limit. */
static void print_table(const json_t *rates, struct winsize screen)
{
    const json_t *clients = json_object_get(rates, "clients");
    const json_t *nodes = json_object_get(rates, "nodes");
    const json_t *unknown = json_object_get(rates, "unknown");
    size_t width =
        longest_name(clients, longest_name(nodes, longest_name(unknown, NAME_WIDTH_MIN)));
    size_t others = strlen("command ") + NUMBERS_WIDTH + 1;
    if (screen.ws_col > 0)
        width = min_size(width, max_size(screen.ws_col, others + NAME_WIDTH_MIN) - others);
    size_t lines = screen.ws_row > 0 ? max_size(screen.ws_row, 8) - HEADING_LINES : SIZE_MAX;
    /* Each part may take what the others leave of their shares. */
    size_t unknown_lines = min_size(json_array_size(unknown), lines / 4);
    lines -= unknown_lines;
    size_t node_lines =
        min_size(json_array_size(nodes), lines - min_size(json_array_size(clients), lines / 2));
    print_heading("CLIENTS", width);
    print_rows(clients, lines - node_lines, width, print_row);
    putchar('\n');
    print_heading("NODES", width);
    print_rows(nodes, node_lines, width, print_row);
    print_rows(unknown, unknown_lines, width, print_unknown);
}

static void show(const struct cli *cli, const json_t *rates, bool is_live)
{
    struct winsize screen = {0};
    if (cli->json) {
        json_names_print(rates, JSON_REAL_PRECISION(12));
        return;
    }
    if (is_live) {
        ioctl(STDOUT_FILENO, TIOCGWINSZ, &screen);
        fputs("\033[H\033[J", stdout);
    }
    print_table(rates, screen);
}

int run_top(struct cli *cli)
{
    bool is_live = !cli->json && isatty(STDOUT_FILENO);
    enum toystore_status status;
    setvbuf(stdout, NULL, _IOFBF, 0); /* one write for each screen */
    remote_be_patient(cli->client.remote, PATIENCE_MS);
    json_t *before = first_sample(cli, &status);
    remote_be_patient(cli->client.remote, PATIENCE_MS);
    while (before != NULL) {
        if (!is_live)
            waiting_for("the end of the measurement, which takes %u s", (unsigned)interval_s(cli));
        waiting_sleep((unsigned)interval_s(cli) * 1000);
        json_t *after = ask_sample(cli->client.remote, &status);
        json_t *rates = after != NULL ? top_rates(before, after) : NULL;
        json_decref(before);
        before = after;
        if (rates == NULL)
            break;
        show(cli, rates, is_live);
        json_decref(rates);
        if (!is_live || !output_flush()) {
            json_decref(before);
            return EXIT_DONE;
        }
    }
    return explain_no_sample(cli, status);
}
