/* status: `toystore status` prints the cluster's verdict and the report of one node, at once, after
 * a rebalance, or when the cluster is healthy. */
#include "base/output.h"
#include "cli/cli.h"
#include "cli/usage.h"
#include "cli/rebalance_line.h"
#include "cli/render.h"
#include "cli/watch.h"
#include "client/waiting.h"
#include "verdict/fields.h"

#include <stdio.h>
#include <stdlib.h>

enum { POLL_MS = 250, LAST_ASK_MS = 2000 };

/* The table of warnings keeps its released columns, whose text includes the remedy. */
static void print_report(const struct health *health, bool as_json)
{
    json_t *report = json_deep_copy(health->status);
    const json_t *troubles = json_object_get(report, "troubles");
    for (size_t i = 0; !as_json && i < json_array_size(troubles); i++)
        json_object_del(json_array_get(troubles, i), "remedy");
    if (as_json)
        json_object_set_new(report, "health", verdict_for_status(health->verdict.json));
    else
        json_object_del(report, "transfer"); /* print_progress() shows the result */
    char *text = json_dumps(report, 0);      /* with the spaces of the node's own text */
    if (text != NULL && (as_json || !render(text)))
        puts(quote_json(text));
    free(text);
    json_decref(report);
    output_flush();
}

/* Adds the quotas that do not hold yet to the report's JSON, or else prints a line for each. */
static void show_first_counts(const struct health *health, const struct cli *cli)
{
    json_t *quotas = usage_first_counts(cli->client.remote);
    if (cli->json)
        json_object_set_new(health->status, "quotas_uncounted", json_pack("O?", quotas));
    for (size_t i = 0; !cli->json && i < json_array_size(quotas); i++) {
        const json_t *quota = json_array_get(quotas, i);
        printf("quota of %s/: %s\n", quote_text(field_text(quota, "path")),
               field_is_true(quota, "counting") ? FIRST_COUNT_TEXT
                                                : "its usage is unknown; see toystore quota");
    }
    json_decref(quotas);
}

static void print_ages(const json_t *verdict)
{
    const json_t *mirrors = json_object_get(verdict, "mirrors");
    const json_t *trash = json_object_get(verdict, "trash");
    puts(quote_text(field_text(json_object_get(verdict, "last_check"), "text")));
    puts(quote_text(field_text(json_object_get(verdict, "backup"), "text")));
    if (!json_is_array(mirrors))
        puts("mirrors: unknown");
    for (size_t i = 0; i < json_array_size(mirrors); i++)
        puts(quote_text(field_text(json_array_get(mirrors, i), "text")));
    for (size_t i = 0; i < json_array_size(trash); i++)
        puts(quote_text(field_text(json_array_get(trash, i), "text")));
    output_flush();
}

/* A terminal shows the summary first. Otherwise the summary is the first line of standard error,
 * where scripts expect it in its released wording, which lacks the fault tolerance. */
static void print_status(const struct health *health, const struct cli *cli)
{
    const json_t *verdict = health->verdict.json;
    if (cli->json) {
        print_report(health, true);
    } else if (!isatty(STDOUT_FILENO)) {
        print_report(health, false);
        print_ages(verdict);
        fprintf(stderr, "toystore: %s\n", health->verdict.brief);
    } else if (cli->change.verbose) {
        print_report(health, false);
        print_ages(verdict);
        puts(quote_text(field_text(verdict, "summary")));
    } else {
        puts(quote_text(field_text(verdict, "summary")));
        print_ages(verdict);
    }
}

static void print_progress(const struct health *health, const struct cli *cli)
{
    char line[REBALANCE_LINE_SIZE];
    if (!cli->json && rebalance_line_format(health->verdict.json, line))
        puts(quote_text(line));
}

static void print_tolerance(const json_t *tolerance)
{
    long long replicated = field_number(tolerance, "replicated");
    if (!json_is_integer(json_object_get(tolerance, "replicated")))
        return;
    fprintf(stderr, "toystore: replicated data can lose %lld more node%s", replicated,
            replicated == 1 ? "" : "s");
    if (json_object_get(tolerance, "coded") != NULL)
        fprintf(stderr, ", and coded data %lld", field_number(tolerance, "coded"));
    if (field_number(tolerance, "can_stop") < field_number(tolerance, "can_fail"))
        fputs(", but reads or writes then stop", stderr);
    fputc('\n', stderr);
}

/* Replaces the connection to a node that is starting or has stopped. Returns false if the time of
 * --wait ends first, or if the node refuses this command. */
static bool reconnect(struct cli *cli, uint64_t end_ms)
{
    char error[400];
    if (watch_now_ms() + POLL_MS >= end_ms)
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

/* On a terminal, a rebalance is followed to its end below the status, and the summary is then
 * repeated. With --wait, the status comes after the progress. That option also waits for routine
 * work, and fails if some is left, because scripts take its success as leave to stop a node. */
int run_status(struct cli *cli)
{
    const struct change_options *options = &cli->change;
    uint64_t end_ms = watch_now_ms() + (options->wait ? remote_left_ms() : 0);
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
        bool waits = options->wait && health.verdict.may_recover && watch_now_ms() < end_ms;
        if (!waits && !(follows && health.verdict.moves))
            break;
        if (follows && !is_printed) {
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
    if (health.status == NULL)
        return client_complain(cli->client.node, health.why);
    if (cli->json)
        show_first_counts(&health, cli);
    if (is_printed)
        puts(quote_text(field_text(health.verdict.json, "summary")));
    else
        print_status(&health, cli);
    if (!cli->json)
        show_first_counts(&health, cli);
    print_progress(&health, cli);
    output_flush();
    health_print_warnings(&health, ALL_WARNINGS);
    bool is_healthy = health.verdict.healthy;
    if (!is_healthy)
        print_tolerance(json_object_get(health.verdict.json, "tolerance"));
    bool is_unfinished = options->wait && health.verdict.has_routine_work;
    if (is_unfinished)
        fputs("toystore: the time of --wait is up, and that work continues\n", stderr);
    health_free(&health);
    return is_healthy && !is_unfinished ? EXIT_DONE : EXIT_NO;
}
