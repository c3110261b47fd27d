/* The commands that print a node's reports, and the entry points of those that change the cluster's
 * membership (change.h) or repair it (repair.h). */
#include "cli/cli.h"
#include "client/trees/copy_tree.h"
#include "client/files/lookup.h"
#include "cli/cmd/members.h"
#include "cli/render.h"
#include "cli/cmd/repair.h"
#include "cli/cmd/status.h"
#include "wire/messages.h"
#include "fs/core/store/json_report_decode.h"

#include <stdio.h>
#include <stdlib.h>

enum { WORDS_SIZE = 1024 };

/* ---- reports ---- */

/* Derives the status of `toystore stat` from the report's field "found", because the report of a
 * missing key also succeeds, to show its tombstones. Older nodes omit that field, which counts as
 * found. A malformed report counts as no answer. */
static enum toystore_status status_of_stat(const char *report)
{
    struct stat_report *stat = REPORT_DECODE(stat_report, slice_str(report));
    struct optional_bool found =
        stat != NULL ? stat->found : (struct optional_bool){.is_null = true};
    report_free(stat);
    if (found.is_null)
        return TOYSTORE_UNAVAILABLE;
    return field_or(found, true) ? TOYSTORE_OK : TOYSTORE_NOT_FOUND;
}

/* Returns false if `text` is no status report. */
static bool print_status(const char *text)
{
    struct status_report *status = REPORT_DECODE(status_report, slice_str(text));
    bool is_valid = status != NULL;
    if (is_valid)
        status_render(status);
    report_free(status);
    return is_valid;
}

static int print_report(struct cli *cli, const char *what, const char *argument)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *text = NULL;
    bool alive = remote_report(cli->client.remote, what, slice_str(argument), &status, &text);
    bool answered = alive && status == TOYSTORE_OK;
    bool is_printed = answered && strcmp(what, "members") == 0 &&
                      members_print(cli->client.remote, text, cli->json);
    if (answered && !cli->json && strcmp(what, "collect") == 0)
        is_printed = print_status(text);
    if (answered && !is_printed && (cli->json || !render(text)))
        puts(quote_json(text));
    if (alive && status == TOYSTORE_OK && strcmp(what, "stat") == 0) {
        status = status_of_stat(text);
        client_explain(&cli->client, status, NULL);
    } else if (alive) {
        client_explain(&cli->client, status, text);
    }
    free(text);
    cli->client.exit_status = client_exit_of(status);
    return client_finish(&cli->client, alive);
}

int run_report(struct cli *cli)
{
    struct lookup found = {0};
    const char *path = cli->argc > 1 ? cli->argv[1] : "";
    if (strcmp(cli->argv[0], "members") == 0)
        return print_report(cli, "members", "versions");
    /* A top-level name is its own key. That includes .toystore, which holds the root's attributes.
     */
    if (strchr(path, '/') != NULL && !lookup_run(&cli->client, LOOKUP_KEY, path, &found))
        return lookup_fail(&cli->client, path, &found);
    int status = print_report(cli, cli->argv[0], found.key ? found.key : path);
    lookup_free(&found);
    return status;
}

/* Runs `toystore ring`: prints the ring, or with --plan the effect of a membership change. The
 * report "plan" takes the words of CHANGE as one argument. */
int run_ring(struct cli *cli)
{
    char change[WORDS_SIZE] = "";
    for (int i = 1; i < cli->argc; i++) {
        size_t used = strlen(change);
        snprintf(change + used, sizeof change - used, "%s%s", i > 1 ? " " : "", cli->argv[i]);
    }
    return print_report(cli, cli->plan ? "plan" : "ring", change);
}

/* Returns true only if the node says that its cluster's protocol version has no checks. */
static bool predates_checks(struct cli *cli)
{
    struct status_report *report = CLIENT_FETCH(status_report, &cli->client, "status", "");
    bool predates = report && report->ready && field_or(report->protocol, 0) < PROTOCOL_CHECKS;
    report_free(report);
    return predates;
}

/* The releases without checks exit with 0 after a scrub, and their scripts run during an upgrade.
 */
int run_repair(struct cli *cli)
{
    int scrubbed = repair_run(cli->client.remote, cli->client.node, cli->json);
    if (scrubbed == EXIT_NO_QUORUM)
        return scrubbed;
    if (predates_checks(cli)) {
        fputs(
            "toystore: the check of the files was skipped, because a member runs an older version "
            "of toystore; run toystore check after the upgrade\n",
            stderr);
        return scrubbed;
    }
    if (copies_withdraw_abandoned(&cli->client, NULL) != EXIT_DONE)
        scrubbed = EXIT_NO;
    return check_after_repair(cli, scrubbed == EXIT_DONE) == EXIT_DONE ? scrubbed : EXIT_NO;
}

/* ---- leave, remove ---- */

int run_leave(struct cli *cli)
{
    return change_leave(cli->client.remote, cli->client.node, &cli->change);
}

int run_join(struct cli *cli)
{
    return change_join(cli->client.remote, cli->client.node, &cli->change);
}

int run_remove(struct cli *cli)
{
    return change_remove(cli->client.remote, cli->client.node, cli->argv[1], &cli->change);
}

int run_replace(struct cli *cli)
{
    return change_replace(cli->client.remote, cli->client.node, cli->argv[1], cli->argv[2],
                          &cli->change);
}
