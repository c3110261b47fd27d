/* toystore upgrade: shows the state of an upgrade, or with --finish activates the newest protocol
 * version despite the holds (protocol/versions.md#holds).
 *
 * --finish changes nothing unless all members answer and support that version. Once one storage
 * node has accepted the request, the cluster completes the activation without this command. */
#include "cli/cli.h"
#include "cli/cmd/upgrade_print.h"
#include "client/settings/admin_change_log.h"
#include "client/wait_messages.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    POLL_MS = 300,
    /* Nodes poll each other once per probe interval, so their reports of a member lag behind. */
    STALE_PROBES = 3,
    STALE_MS = 1000,
    ACTIVATION_PROBES = 20
};

/* Replaces *upgrade. Returns false after an error message. */
static bool refresh(struct cli *cli, struct upgrade *upgrade)
{
    struct cluster_report *cluster = CLIENT_FETCH(cluster_report, &cli->client, "cluster", "");
    if (cluster == NULL)
        return false;
    upgrade_free(upgrade);
    *upgrade = upgrade_evaluate(cluster);
    report_free(cluster);
    return true;
}

static uint64_t activation_limit_ms(const struct upgrade *upgrade)
{
    return max_u64(WAITING_BLOCKED_MS, (uint64_t)ACTIVATION_PROBES * upgrade->probe_interval_ms);
}

static void explain_blockers(const struct upgrade *upgrade)
{
    FOR_ITEMS (blocker, upgrade->waits_for)
        client_say("%s %s; %s", quote_name(blocker->name), blocker->why, blocker->remedy);
}

enum { REQUEST_AGAIN = -1 };

/* Returns an exit status, or with `may_repeat` REQUEST_AGAIN if the node is not ready for it. */
static int send_request(struct cli *cli, bool may_repeat)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *message = NULL;
    if (!remote_change(cli->client.remote, "upgrade", "", false, false, &status, &message))
        return client_finish_put(&cli->client, false);
    bool repeats = status == TOYSTORE_BUSY && may_repeat;
    if (repeats)
        waiting_because(message);
    else
        client_explain(&cli->client, status, message);
    free(message);
    if (status == TOYSTORE_BUSY)
        return repeats ? REQUEST_AGAIN : EXIT_NO;
    /* After any other failure, a storage node may have accepted the request. */
    return status == TOYSTORE_OK ? EXIT_DONE : EXIT_INDETERMINATE;
}

/* Returns an exit status: EXIT_DONE once the point of no return has passed. */
static int begin_activation(struct cli *cli, struct upgrade *upgrade, struct logged_change *logged)
{
    struct stall stall = {0};
    while (upgrade->state != UPGRADE_COMPLETE && upgrade->state != UPGRADE_ACTIVATING) {
        uint64_t waited_ms = stall_ms(&stall, 1);
        if (upgrade->waits_for.count == 0) {
            change_log_begin(cli->client.remote, logged);
            int status = send_request(cli, waited_ms < activation_limit_ms(upgrade));
            if (status != REQUEST_AGAIN)
                return status;
        } else if (waited_ms > STALE_MS + (uint64_t)STALE_PROBES * upgrade->probe_interval_ms) {
            explain_blockers(upgrade);
            client_say("protocol version %u cannot be activated yet; nothing was changed",
                       upgrade->newest);
            return EXIT_NO;
        }
        waiting_sleep(POLL_MS);
        if (!refresh(cli, upgrade))
            return cli->client.exit_status;
    }
    return EXIT_DONE;
}

/* Returns an exit status. */
static int await_activation(struct cli *cli, struct upgrade *upgrade)
{
    struct stall stall = {0};
    while (upgrade->state != UPGRADE_COMPLETE || upgrade->has_lagging_member) {
        waiting_sleep(POLL_MS);
        if (stall_ms(&stall, 1) > activation_limit_ms(upgrade) || !refresh(cli, upgrade)) {
            explain_blockers(upgrade);
            client_say("the activation of protocol version %u cannot be undone, and continues once "
                       "all members answer and can write to their disks; see toystore status",
                       upgrade->newest);
            return EXIT_INDETERMINATE;
        }
    }
    return EXIT_DONE;
}

static int finish(struct cli *cli, struct upgrade *upgrade)
{
    struct logged_change logged =
        change_describe("setting", "finished the upgrade from protocol version %u to %u",
                        upgrade->active, upgrade->newest);
    waiting_for("the activation of protocol version %u", upgrade->newest);
    int status = begin_activation(cli, upgrade, &logged);
    change_log_end(cli->client.remote, &logged, status);
    waiting_because("");
    if (status == EXIT_DONE)
        status = await_activation(cli, upgrade);
    waiting_end();
    return status;
}

int run_upgrade(struct cli *cli)
{
    struct upgrade upgrade = {0};
    if (!client_is_ready(&cli->client) || !refresh(cli, &upgrade))
        return cli->client.exit_status;
    int status = cli->finish ? finish(cli, &upgrade) : EXIT_DONE;
    if (status == EXIT_DONE && cli->json)
        upgrade_print_json(&upgrade);
    else if (status == EXIT_DONE)
        upgrade_print_text(&upgrade);
    if (!cli->finish && upgrade.has_silent_node)
        status = client_complain("upgrade", "a storage node does not answer, so its version and "
                                            "hold are unknown; see toystore status");
    upgrade_free(&upgrade);
    return status;
}
