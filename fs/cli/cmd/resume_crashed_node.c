/* toystore resume: lets a node that has crashed recover without the nodes that are down, and waits
 * until it has. The node refuses if that could lose an fsynced write
 * (protocol/recovery.md#ways-to-recover). */
#include "cli/cli.h"
#include "client/settings/admin_change_log.h"
#include "client/health/health.h"
#include "client/wait_messages.h"

#include <stdio.h>
#include <stdlib.h>

enum { POLL_MS = 200 };

/* Returns an exit status. */
static int request_resume(struct cli *cli)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *message = NULL;
    if (!remote_change(cli->client.remote, "resume", "", false, false, &status, &message))
        return client_finish_put(&cli->client, false);
    client_explain(&cli->client, status,
                   status == TOYSTORE_INVALID
                       ? "this node runs an older release, which cannot resume"
                       : message);
    free(message);
    return client_exit_of(status);
}

/* Returns the number of partitions that are recovering, or -1 after an error message. */
static long long count_recovering(struct cli *cli)
{
    struct status_report *report = CLIENT_FETCH(status_report, &cli->client, "status", "");
    long long recovering = report != NULL ? (long long)report->partitions_recovering : -1;
    report_free(report);
    return recovering;
}

/* Returns an exit status. */
static int await_recovery(struct cli *cli)
{
    struct stall stall = {0};
    long long recovering;
    while ((recovering = count_recovering(cli)) > 0) {
        uint64_t stalled_ms = stall_ms(&stall, (uint64_t)recovering);
        if (stalled_ms > WAITING_STALLED_MS ||
            (stalled_ms > WAITING_BLOCKED_MS &&
             health_ask_for(cli->client.remote, "recovery_waits"))) {
            client_say("%lld partitions have not recovered; see toystore status", recovering);
            return EXIT_NO;
        }
        waiting_for("the recovery of %lld partitions", recovering);
        waiting_sleep(POLL_MS);
    }
    waiting_end();
    return recovering == 0 ? EXIT_DONE : EXIT_INDETERMINATE;
}

int run_resume(struct cli *cli)
{
    struct logged_change logged = change_describe(
        "membership", "asked %s to resume without the nodes that are down", cli->client.node);
    change_log_begin(cli->client.remote, &logged);
    int requested = request_resume(cli);
    int recovered = requested == EXIT_DONE ? await_recovery(cli) : requested;
    change_log_end(cli->client.remote, &logged, requested); /* the log needs a quorum */
    if (recovered == EXIT_DONE)
        puts(cli->json ? "{\"resumed\": true}" : "The node has recovered, and serves again.");
    return recovered;
}
