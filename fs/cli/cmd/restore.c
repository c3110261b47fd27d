/* The command restore: checks its arguments, and calls backup/restore/restore.h. */
#include "backup/restore/restore.h"
#include "cli/cli.h"
#include "tree/paths.h"

#include <stdio.h>
#include <stdlib.h>

int run_restore(struct cli *cli)
{
    char *only = cli->only ? path_clean(cli->only) : NULL;
    struct restore_request request = {.source = cli->argv[1],
                                      .directory = cli->argc > 2 ? cli->argv[2] : "",
                                      .only = only,
                                      .settings = cli->settings,
                                      .activates_rules = cli->lifecycle,
                                      .accepts_loss = cli->change.accept_loss};
    int status = EXIT_USAGE;
    if (cli->only && (only == NULL || *only == '\0'))
        fprintf(stderr,
                "toystore: --only \"%s\": give a path as `tar -t` lists it, without \"..\"\n",
                quote_escaped(slice_str(cli->only)));
    else if (cli->check &&
             (only || request.settings || request.accepts_loss || cli->lifecycle || cli->argc > 2))
        fputs("toystore: restore --check takes only the FILE\n", stderr);
    else if (cli->check)
        status = restore_check(request.source);
    else
        status =
            client_is_ready(&cli->client) ? restore_run(&cli->client, &request) : EXIT_NO_QUORUM;
    free(only);
    return status;
}
