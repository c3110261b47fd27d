/* repair: begins a round at every storage node that is alive, polls the nodes until each has
 * compared what it can and scrubbed its data, and prints the results; see repair_priv.h. */
#include "cli/cmd/repair.h"

#include "base/name_quoting.h"
#include "client/wait_messages.h"
#include "cli/cmd/repair_priv.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Prints what the node has left undone. Returns true if its repair is complete. */
static bool conclude(const struct site *site, bool json, bool terminal)
{
    if (terminal)
        repair_print_site(site, json);
    bool is_swept = repair_print_sweep(site->progress);
    unsigned long long recovering = field_or(site->progress->recovering, 0);
    if (recovering > 0)
        fprintf(stderr,
                "toystore: %s: %llu partition%s not compared, because a replica is still "
                "recovering %s; repeat the command later\n",
                site->progress->name, recovering, recovering == 1 ? " was" : "s were",
                recovering == 1 ? "it" : "them");
    FOR_ITEMS (line, site->troubles)
        fprintf(stderr, "toystore: %s\n", quote_text(*line));
    return is_swept && site->progress->left == 0 && site->troubles.count == 0;
}

static int end(struct round *round, bool json, bool terminal)
{
    int status = round->unreached > 0;
    if (terminal)
        fputc('\n', stderr);
    for (size_t i = 0; i < round->count; i++) {
        struct site *site = &round->sites[i];
        if (site->progress != NULL && !conclude(site, json, terminal))
            status = 1;
        arena_free(&site->arena);
        report_free(site->progress);
        if (site->remote != NULL)
            remote_close(site->remote);
    }
    waiting_end();
    health_free(&round->health);
    free(round->sites);
    return status;
}

int repair_run(struct remote *remote, const char *node, bool json)
{
    struct round round = {.remote = remote};
    if (!repair_find_sites(&round, node))
        return 3;
    for (size_t i = 0; i < round.count; i++) {
        waiting_for("the node at %s to begin the repair", round.sites[i].address);
        repair_site_begin(&round, &round.sites[i]);
    }
    bool terminal = isatty(STDERR_FILENO) != 0;
    while (repair_poll(&round, json, terminal)) {
        if (terminal)
            repair_print_bar(&round);
        waiting_sleep(POLL_MS);
    }
    if (terminal)
        repair_print_bar(&round);
    int status = end(&round, json, terminal);
    /* What the nodes could not do needs a new round, unless one of them was missing. */
    if (status != 0 && round.unreached == 0)
        repair_close(remote);
    return status;
}
