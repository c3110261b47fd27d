/* toystore snapshot: takes or releases a named snapshot. */
#include "cli/snapshot_time.h"
#include "client/settings/snapshot_settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

static bool release_name(struct store_client *client, struct stored_settings *stored, void *name)
{
    if (history_release(&stored->settings, name) == HISTORY_DONE ||
        history_release_held(&stored->settings, name) == HISTORY_DONE)
        return true;
    client_complain(name, "no snapshot has this name; toystore history lists them");
    client->exit_status = EXIT_NO;
    return false;
}

const char *snapshot_usage_problem(const struct cli *cli)
{
    static const char lists[] =
        "this word is no snapshot name; toystore history lists the snapshots";
    static const char releases[] =
        "this word is no snapshot name; toystore snapshot --release NAME removes a snapshot";
    static const char creates[] =
        "this word is no snapshot name; toystore snapshot NAME creates a snapshot";
    /* Subcommands of other tools. As names, they would keep deleted data for ever, unnoticed. */
    static const char *const verbs[][2] = {
        {"list", lists},       {"ls", lists},        {"show", lists},   {"status", lists},
        {"info", lists},       {"rm", releases},     {"del", releases}, {"delete", releases},
        {"destroy", releases}, {"remove", releases}, {"add", creates},  {"create", creates},
        {"help", creates}};
    for (size_t i = 0; i < ARRAY_COUNT(verbs) && !cli->release; i++)
        if (strcasecmp(cli->argv[1], verbs[i][0]) == 0)
            return verbs[i][1];
    return NULL;
}

int run_snapshot(struct cli *cli)
{
    char text[SNAPSHOT_TEXT_SIZE];
    uint64_t time_us;
    struct logged_change logged = change_describe("snapshot", "%s the snapshot %s",
                                                  cli->release ? "released" : "took", cli->argv[1]);
    if (cli->release)
        return settings_change_logged(&cli->client, &logged, release_name, cli->argv[1]);
    if (!history_name_is_valid(slice_str(cli->argv[1]))) {
        fputs("toystore: invalid name: " HISTORY_NAME_RULE "\n", stderr);
        return EXIT_USAGE;
    }
    change_log_begin(cli->client.remote, &logged);
    int status = change_log_end(cli->client.remote, &logged,
                                snapshot_take_named(&cli->client, cli->argv[1], &time_us, text));
    if (status == EXIT_DONE)
        printf("%s%s\n", text, isatty(STDOUT_FILENO) ? " UTC" : "");
    return status;
}
