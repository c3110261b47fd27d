/* toystore config stripe: shows and sets the number of data shards of erasure coding. The node that
 * is asked keeps the request only in memory, so it is repeated until a layout has the stripe. */
#include "cli/cli.h"
#include "client/settings/admin_change_log.h"
#include "client/connection/cluster_version.h"
#include "client/health/health.h"
#include "client/settings/erasure_stripe.h"
#include "client/wait_messages.h"
#include "cli/cmd/storage_class.h"
#include "cli/watch.h"

#include "wire/messages.h"

#include <stdio.h>
#include <stdlib.h>

enum { ASK_EVERY_MS = 200, ASKS_PER_LOOK = 10 };

json_t *config_stripe_read(struct cli *cli)
{
    struct stripe stripe;
    if (!stripe_read(&cli->client, &stripe))
        return NULL;
    return stripe.data != 0 ? json_integer(stripe.data) : json_string("none");
}

static void print_tolerance(const char *when, unsigned nodes, const char *more)
{
    if (nodes == 0)
        printf("%s, coded data survives no lost node.\n", when);
    else
        printf("%s, coded data survives the loss of any %u node%s%s.\n", when, nodes,
               nodes == 1 ? "" : "s", more);
}

static void print_stripe(const struct cli *cli, const struct stripe *stripe)
{
    unsigned parity = stripe->copies - 1;
    double cost = (double)(stripe->data + parity) / stripe->data;
    if (cli->json) {
        printf("{\"stripe\": %u, \"parity\": %u, \"bytes_per_byte\": %.2f, \"survives\": %u, "
               "\"survives_after_fsync\": %u}\n",
               stripe->data, parity, cost, parity, stripe->write_quorum - 1);
        return;
    }
    printf("The stripe is %u+%u: a coded byte takes %.2f bytes of disk, instead of %u.\n",
           stripe->data, parity, cost, stripe->copies);
    print_tolerance("Once all shards are written", parity,
                    stripe->has_zones ? ", or of one zone" : "");
    print_tolerance("Right after fsync", stripe->write_quorum - 1, "");
    printf("Names and file records keep %u copies, and are available only while a majority of "
           "these is up.\n"
           "The stripe cannot be changed. To use it: toystore class DIR coded\n",
           stripe->copies);
}

/* Returns an exit status. */
static int stripe_ask(struct cli *cli, const char *word)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *message = NULL;
    if (!remote_change(cli->client.remote, "stripe", word, false, false, &status, &message))
        return client_finish_put(&cli->client, false);
    client_explain(&cli->client, status, message);
    free(message);
    return client_exit_of(status);
}

/* Shows a rebalance that delays the change, and updates the mark of its progress. */
static void follow_rebalance(struct cli *cli, struct watch *watch, uint64_t *mark)
{
    struct health health;
    health_ask(cli->client.remote, &health);
    if (health.verdict.report != NULL && health.verdict.report->rebalance != NULL) {
        *mark = health.work_mark;
        if (!cli->json)
            watch_show(watch, &health);
    }
    health_free(&health);
}

static int request_stripe(struct cli *cli, const char *word, struct watch *watch)
{
    struct stripe stripe;
    struct stall stall = {0};
    uint64_t mark = 0;
    struct logged_change logged = change_describe("setting", "asked for stripe %s", word);
    for (unsigned asks = 0; stall_ms(&stall, mark) < WAITING_BLOCKED_MS; asks++) {
        if (asks == 0) /* the later requests repeat this one */
            change_log_begin(cli->client.remote, &logged);
        int status = change_log_end(cli->client.remote, &logged, stripe_ask(cli, word));
        if (status != EXIT_DONE)
            return status;
        if (!stripe_read(&cli->client, &stripe))
            return EXIT_INDETERMINATE;
        if (stripe.data != 0 && stripe.data == strtoul(word, NULL, 10)) {
            print_stripe(cli, &stripe);
            return EXIT_DONE;
        }
        waiting_for("a layout with the stripe, which needs all nodes and no other rebalance");
        if ((asks + 1) % ASKS_PER_LOOK == 0)
            follow_rebalance(cli, watch, &mark);
        waiting_sleep(ASK_EVERY_MS);
    }
    client_complain(
        "stripe", "not set after a minute without progress, because a rebalance is stuck or nodes "
                  "are down; it may still be set. See toystore status, and repeat the command");
    return EXIT_INDETERMINATE;
}

int config_stripe_change(struct cli *cli, const char *word)
{
    if (!cluster_version_is_known(&cli->client))
        return cli->client.exit_status;
    if (!cluster_allows(&cli->client, PROTOCOL_FRAMES))
        return client_complain("stripe",
                               "a node or mount is too old for erasure coding, or the upgrade "
                               "is held; see toystore upgrade");
    struct watch watch = {.terminal = isatty(STDOUT_FILENO) != 0};
    int status = request_stripe(cli, word, &watch);
    watch_end(&watch);
    return status;
}
