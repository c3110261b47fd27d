/* toystore top: shows the load of each client and storage node. It asks one node for the counters
 * of all members, and prints how they have grown: on a terminal until it is interrupted, and
 * elsewhere once. It changes no mode of the terminal, so any signal may end it. */
#include "base/stdout_errors.h"
#include "cli/cli.h"
#include "client/wait_messages.h"
#include "cli/cmd/top_rates.h"
#include "cli/columns.h"
#include "cli/json_file_names.h"
#include "client/size_parser.h"

#include <jansson.h>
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
static struct member_load_info_list *ask_sample(struct remote *remote,
                                                enum toystore_status *ret_status)
{
    char *text = NULL;
    if (!remote_report(remote, "top", slice_str(""), ret_status, &text))
        *ret_status = TOYSTORE_UNAVAILABLE;
    return REPORT_TAKE(member_load_info_list, text);
}

/* An older node has no report "top", and a mount may be unable to reach other mounts. In both cases
 * this replaces cli->client.remote by the first storage node that gives a sample. */
static struct member_load_info_list *switch_to_storage_node(struct cli *cli)
{
    static char address[MEMBER_ADDRESS_SIZE];
    char error[300];
    struct member_info_list *members = CLIENT_FETCH(member_info_list, &cli->client, "members", "");
    struct member_load_info_list *sample = NULL;
    for (size_t i = 1; members != NULL && sample == NULL && i < members->count; i++) {
        const struct member_info *member = &members->items[i];
        enum toystore_status status;
        if (!member->storing || !field_is(member->state, "alive"))
            continue;
        member_info_address(member, address);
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
    report_free(members);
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

static struct member_load_info_list *first_sample(struct cli *cli, enum toystore_status *ret_status)
{
    struct member_load_info_list *sample = ask_sample(cli->client.remote, ret_status);
    bool is_client = sample != NULL && (sample->count == 0 || !sample->items[0].storing);
    struct member_load_info_list *better =
        is_client || *ret_status == TOYSTORE_INVALID ? switch_to_storage_node(cli) : NULL;
    if (better == NULL)
        return sample;
    report_free(sample);
    return better;
}

/* ---- the table ---- */

static const char *latency_text(struct optional_i64 us, char ret[CELL_SIZE])
{
    double ms = (double)field_or(us, 0) / 1000;
    if (!us.is_known)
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
static const char *row_name(const struct top_row *row, char *ret, size_t size)
{
    bool is_mount = field_is(row->kind, "mount");
    snprintf(ret, size, "%s%s%s", is_mount ? row->members.items[0] : "", is_mount ? " " : "",
             quote_name(row->name));
    return quote_text(ret);
}

static void print_row(const struct top_row *row, size_t width)
{
    char name[TOYSTORE_KEY_SIZE_MAX], cells[4][CELL_SIZE];
    double rate = row->rates[OPERATIONS];
    print_label(row->kind, row_name(row, name, sizeof name), width);
    printf(" %7.*f %10s %10s %8s %7s %6lld\n", rate > 0 && rate < 10, rate,
           size_format((uint64_t)row->rates[READ_BYTES], cells[0]),
           size_format((uint64_t)row->rates[WRITTEN_BYTES], cells[1]),
           latency_text(row->mean_us, cells[2]), latency_text(row->p99_us, cells[3]),
           row->counts[FAILURES]);
}

static void print_unknown(const struct top_row *row, size_t width)
{
    print_label(row->kind, row->name, width);
    printf(" unknown: %s\n", quote_text(row->reason));
}

/* Prints at most `lines` lines, at least one. */
static void print_rows(struct top_row_list rows, size_t lines, size_t width,
                       void (*print)(const struct top_row *row, size_t width))
{
    size_t count = rows.count, shown = count <= lines ? count : max_size(lines, 1) - 1;
    for (size_t i = 0; i < shown; i++)
        print(&rows.items[i], width);
    if (shown < count)
        printf("(%zu more)\n", count - shown);
}

static size_t longest_name(struct top_row_list rows, size_t longest)
{
    char name[TOYSTORE_KEY_SIZE_MAX];
    for (size_t i = 0; i < rows.count; i++)
        longest = max_size(longest, columns_width(row_name(&rows.items[i], name, sizeof name)));
    return longest;
}

/* A size of 0 in `screen` is no limit. */
static void print_table(const struct top_rates *rates, struct winsize screen)
{
    struct top_row_list clients = rates->clients, nodes = rates->nodes, unknown = rates->unknown;
    size_t width =
        longest_name(clients, longest_name(nodes, longest_name(unknown, NAME_WIDTH_MIN)));
    size_t others = strlen("command ") + NUMBERS_WIDTH + 1;
    if (screen.ws_col > 0)
        width = min_size(width, max_size(screen.ws_col, others + NAME_WIDTH_MIN) - others);
    size_t lines = screen.ws_row > 0 ? max_size(screen.ws_row, 8) - HEADING_LINES : SIZE_MAX;
    /* Each part may take what the others leave of their shares. */
    size_t unknown_lines = min_size(unknown.count, lines / 4);
    lines -= unknown_lines;
    size_t node_lines = min_size(nodes.count, lines - min_size(clients.count, lines / 2));
    print_heading("CLIENTS", width);
    print_rows(clients, lines - node_lines, width, print_row);
    putchar('\n');
    print_heading("NODES", width);
    print_rows(nodes, node_lines, width, print_row);
    print_rows(unknown, unknown_lines, width, print_unknown);
}

static void show(const struct cli *cli, const struct top_rates *rates, bool is_live)
{
    struct winsize screen = {0};
    if (cli->json) {
        json_t *json = top_rates_json(rates);
        json_names_print(json, JSON_REAL_PRECISION(12));
        json_decref(json);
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
    struct member_load_info_list *before = first_sample(cli, &status);
    remote_be_patient(cli->client.remote, PATIENCE_MS);
    while (before != NULL) {
        if (!is_live)
            waiting_for("the end of the measurement, which takes %u s", (unsigned)interval_s(cli));
        waiting_sleep((unsigned)interval_s(cli) * 1000);
        struct member_load_info_list *after = ask_sample(cli->client.remote, &status);
        if (after != NULL) {
            struct top_rates rates = top_rates(before, after);
            show(cli, &rates, is_live);
            arena_free(&rates.arena);
        }
        report_free(before);
        before = after;
        if (after != NULL && (!is_live || !output_flush())) {
            report_free(before);
            return EXIT_DONE;
        }
    }
    return explain_no_sample(cli, status);
}
