/* The command backup: checks its arguments, and calls backup/write/backup.h. */
#include "backup/write/backup.h"
#include "cli/cli.h"

#include <stdio.h>

/* Checks a backup index, and prints the cluster's id, even if the index is from another cluster. */
static int check_index(struct cli *cli)
{
    char cluster[BACKUP_CLUSTER_SIZE];
    int status = backup_check_index(&cli->client, cli->argv[1], cluster);
    if (*cluster != '\0' && cli->json)
        printf("{\"cluster\": \"%s\"}\n", cluster);
    else if (*cluster != '\0')
        puts(cluster);
    return status;
}

int run_backup(struct cli *cli)
{
    struct backup_options options = {.file = cli->argv[1],
                                     .directory = cli->argc > 2 ? cli->argv[2] : "",
                                     .index = cli->index,
                                     .is_live = cli->live};
    if (cli->live && cli->client.at) {
        fprintf(stderr, "toystore: backup takes either --at or --live, not both\n");
        return EXIT_USAGE;
    }
    if ((cli->confirm || cli->check) && (cli->live || cli->client.at || cli->index ||
                                         cli->argc > 2 || cli->confirm == cli->check)) {
        fprintf(stderr, "toystore: backup %s takes only the INDEX\n",
                cli->confirm ? "--confirm" : "--check");
        return EXIT_USAGE;
    }
    if (cli->confirm)
        return backup_confirm(&cli->client, cli->argv[1]);
    if (!client_is_ready(&cli->client))
        return EXIT_NO_QUORUM;
    return cli->check ? check_index(cli) : backup_run(&cli->client, &options);
}
