/* repair: begins a round at every storage node that is alive, polls the nodes until each has
 * compared what it can and scrubbed its data, and prints the results; see repair_priv.h. */
#include "cli/cmd/repair.h"

#include "base/quote.h"
#include "client/waiting.h"
#include "cli/cmd/repair_priv.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static int end(struct round *round, bool json, bool terminal)
{
    int status = round->unreached > 0;
    if (terminal)
        fputc('\n', stderr);
    for (size_t i = 0; i < round->count; i++) {
        struct site *site = &round->sites[i];
        if (terminal && site->progress != NULL)
            repair_print_site(site, json);
        status |= field_number(site->progress, "left") > 0 || json_array_size(site->troubles) > 0;
        status |= !repair_print_sweep(site->progress);
        long long recovering = field_number(site->progress, "recovering");
        if (recovering > 0)
            fprintf(stderr,
                    "toystore: %s: %lld partition%s not compared, because a replica is still "
                    "recovering %s; repeat the command later\n",
                    field_text(site->progress, "name"), recovering,
                    recovering == 1 ? " was" : "s were", recovering == 1 ? "it" : "them");
        for (size_t j = 0; j < json_array_size(site->troubles); j++)
            fprintf(stderr, "toystore: %s\n",
                    quote_text(json_string_value(json_array_get(site->troubles, j))));
        json_decref(site->troubles);
        json_decref(site->progress);
        if (site->remote != NULL)
            remote_close(site->remote);
    }
    waiting_end();
    json_decref(round->broken);
    json_decref(round->unwritable);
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
    return end(&round, json, terminal);
}
