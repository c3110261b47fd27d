/* status: `toystore status` prints the cluster's verdict and the report of one node, at once, after
 * a rebalance, or when the cluster is healthy. */
#include "cli/cmd/status.h"

#include "base/stdout_errors.h"
#include "cli/cli.h"
#include "cli/json_file_names.h"
#include "cli/disk_usage_requests.h"
#include "cli/rebalance_progress_line.h"
#include "cli/render.h"
#include "cli/watch.h"
#include "client/size_parser.h"
#include "client/wait_messages.h"
#include "base/clock.h"
#include "base/utf8.h"

#include <jansson.h>
#include <stdio.h>

enum { POLL_MS = 250, LAST_ASK_MS = 2000 };
/* A warning outlasts its cause until the next measurement, retry or gossip, and the space of a
 * deleted file returns after some seconds. So --wait gives every warning this long to end. */
enum { GRACE_MS = 15000 };

void status_render(struct status_report *status)
{
    json_t *report = report_source(status);
    json_object_del(report, FIELD_KEY(status_report, transfer));  /* see print_progress() */
    json_object_del(report, FIELD_KEY(status_report, collector)); /* see print_ages() */
    json_object_del(report, FIELD_KEY(status_report, observed));
    render_value(report);
}

/* The table of warnings keeps its released columns, whose text includes the remedy. */
static void print_report(const struct health *health)
{
    json_t *report = report_source(health->status);
    const json_t *troubles = json_object_get(report, FIELD_KEY(status_report, troubles));
    for (size_t i = 0; i < json_array_size(troubles); i++)
        json_object_del(json_array_get(troubles, i), FIELD_KEY(trouble_info, remedy));
    status_render(health->status);
}

/* Adds the quotas that do not hold yet to the report's JSON, or else prints a line for each. */
static void show_first_counts(const struct health *health, const struct cli *cli)
{
    struct uncounted_quota_list quotas =
        usage_first_counts(cli->client.remote, report_arena(health->status));
    if (cli->json) {
        json_object_set_new(report_source(health->status), "quotas_uncounted",
                            quotas.is_known ? REPORT_TO_JSON(uncounted_quota_list, &quotas)
                                            : json_pack("n"));
        return;
    }
    FOR_ITEMS (quota, quotas)
        printf("quota of %s/: %s\n",
               utf8_is_valid(quota->path) ? quote_text_bytes(quota->path)
                                          : quote_escaped(quota->path),
               quota->counting ? FIRST_COUNT_TEXT : "its usage is unknown; see toystore quota");
}

static void print_ages(const struct verdict_report *verdict)
{
    char size[SIZE_TEXT_SIZE];
    puts(quote_text(verdict->last_check.text));
    puts(quote_text(verdict->backup.job.text));
    if (!verdict->mirrors.is_known)
        puts("mirrors: unknown");
    FOR_ITEMS (mirror, verdict->mirrors)
        puts(quote_text(mirror->job.text));
    FOR_ITEMS (trash, verdict->trash)
        puts(quote_text(trash->text));
    if (field_or(verdict->open_bytes_kept, 0) > 0)
        printf("open files keep %s of deleted data; see toystore locks --open\n",
               size_format(verdict->open_bytes_kept.value, size));
    output_flush();
}

/* A terminal shows the summary first. Otherwise the summary is the first line of standard error,
 * where scripts expect it in its released wording, which lacks the fault tolerance. */
static void print_status(const struct health *health, const struct cli *cli)
{
    struct verdict_report *verdict = health->verdict.report;
    if (cli->json) {
        json_object_set_new(report_source(health->status), "health", verdict_for_status(verdict));
        json_names_print(report_source(health->status), 0);
    } else if (!isatty(STDOUT_FILENO)) {
        print_report(health);
        print_ages(verdict);
        fprintf(stderr, "toystore: %s\n", health->verdict.brief);
    } else if (cli->change.verbose) {
        print_report(health);
        print_ages(verdict);
        puts(quote_text(verdict->summary));
    } else {
        puts(quote_text(verdict->summary));
        print_ages(verdict);
        if (health->status != NULL && health->status->quorum.is_known)
            printf("quorum: %s\n", quote_text(health->status->quorum.value));
    }
}

static void print_progress(const struct health *health, const struct cli *cli)
{
    char line[REBALANCE_LINE_SIZE];
    if (!cli->json && rebalance_line_format(health->verdict.report->rebalance, line))
        puts(quote_text(line));
}

static void print_outages(const struct verdict_report *verdict)
{
    FOR_ITEMS (member, verdict->members)
        if (member->down != NULL)
            client_say("%s", member->down->text);
}

/* The summary on a terminal has the same number, unless coded data has another one. */
static void print_tolerance(const struct tolerance_info *tolerance, const struct cli *cli)
{
    bool has_summary = !cli->json && isatty(STDOUT_FILENO) && isatty(STDERR_FILENO);
    if (!tolerance->replicated.is_known || (has_summary && !tolerance->coded.is_known))
        return;
    fprintf(stderr, "toystore: replicated data can lose %llu more node%s",
            tolerance->replicated.value, tolerance->replicated.value == 1 ? "" : "s");
    if (tolerance->coded.is_known)
        fprintf(stderr, ", and coded data %llu", tolerance->coded.value);
    if (tolerance->can_stop.is_known &&
        tolerance->can_stop.value < field_or(tolerance->can_fail, 0))
        fputs(", but reads or writes then stop", stderr);
    fputc('\n', stderr);
}

/* Replaces the connection to a node that is starting or has stopped. Returns false if the time of
 * --wait ends first, or if the node refuses this command. */
static bool reconnect(struct cli *cli, uint64_t end_ms)
{
    char error[400];
    if (monotonic_ms() + POLL_MS >= end_ms)
        return false;
    waiting_sleep(POLL_MS);
    struct remote *remote = client_connect(&cli->client, error, sizeof error);
    if (remote == NULL)
        return false;
    if (cli->strict)
        remote_be_strict(remote);
    remote_close(cli->client.remote);
    cli->client.remote = remote;
    return true;
}

/* Returns true if waiting may still make the cluster healthy. `*grace_end_ms` is 0 at first. */
static bool is_worth_waiting(const struct verdict *verdict, uint64_t *grace_end_ms)
{
    if (verdict->may_recover || *grace_end_ms == 0)
        *grace_end_ms = monotonic_ms() + GRACE_MS;
    return verdict->may_recover ||
           (verdict->report != NULL && !verdict->healthy && monotonic_ms() < *grace_end_ms);
}

/* On a terminal, a rebalance is followed to its end below the status, and the summary is then
 * repeated. With --wait, the status comes after the progress. That option also waits for routine
 * work, and fails if some is left, because scripts take its success as leave to stop a node. */
int run_status(struct cli *cli)
{
    const struct change_options *options = &cli->change;
    uint64_t end_ms = monotonic_ms() + (options->wait ? remote_left_ms() : 0);
    uint64_t grace_end_ms = 0;
    struct watch watch = {.terminal = isatty(STDOUT_FILENO) != 0};
    bool follows = watch.terminal && !cli->json && !options->wait && !options->no_wait;
    bool is_printed = false;
    struct health health;
    for (;;) {
        if (options->wait && remote_left_ms() < LAST_ASK_MS)
            remote_give_up_after(LAST_ASK_MS); /* a healthy node gets to say so */
        health_ask(cli->client.remote, &health);
        if (health.status == NULL && reconnect(cli, end_ms))
            continue;
        bool waits = options->wait && is_worth_waiting(&health.verdict, &grace_end_ms) &&
                     monotonic_ms() < end_ms;
        if (!waits && !(follows && health.verdict.moves))
            break;
        if (follows && !is_printed && health.verdict.report != NULL) {
            print_status(&health, cli);
            output_flush();
            if (health.verdict.down[0] != '\0') /* the rebalance may wait for that node for ever */
                health_print_warnings(&health, ALL_WARNINGS);
        }
        is_printed = follows;
        if (!cli->json)
            watch_show(&watch, &health);
        health_free(&health);
        nanosleep(&(struct timespec){.tv_nsec = POLL_MS * 1000000L}, NULL);
    }
    watch_end(&watch);
    if (health.verdict.report == NULL) {
        health_free(&health);
        return client_complain(cli->client.node, health.why);
    }
    if (cli->json)
        show_first_counts(&health, cli);
    if (is_printed)
        puts(quote_text(health.verdict.report->summary));
    else
        print_status(&health, cli);
    if (!cli->json)
        show_first_counts(&health, cli);
    print_progress(&health, cli);
    output_flush();
    health_print_warnings(&health, ALL_WARNINGS);
    bool is_healthy = health.verdict.healthy;
    print_outages(health.verdict.report);
    if (!is_healthy)
        print_tolerance(&health.verdict.report->tolerance, cli);
    bool is_unfinished = options->wait && health.verdict.has_routine_work;
    if (is_unfinished)
        fputs("toystore: the time of --wait is up, and that work continues\n", stderr);
    health_free(&health);
    return is_healthy && !is_unfinished ? EXIT_DONE : EXIT_NO;
}
