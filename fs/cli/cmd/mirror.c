/* `toystore mirror` and `toystore receive`: checks their arguments, and calls mirror/mirror.h. */
#include "mirror/mirror.h"
#include "cli/cli.h"
#include "client/overlay/mirror_source_identity.h"
#include "client/size_parser.h"

#include <unistd.h>

enum { RATE_MIN = 1024 };

static const char *overwrite_usage_problem(const struct cli *cli)
{
    if (cli->mirror.overwrite != NULL && overwrite_code_parse(cli->mirror.overwrite) == 0)
        return "--overwrite takes the code of 8 digits that the refused run has printed";
    return NULL;
}

/* Parses the rate limit into *ret, in bytes per second or 0. Returns an error message, or NULL. */
static const char *read_rate(const struct cli *cli, uint64_t *ret)
{
    *ret = 0;
    if (cli->mirror.bwlimit && (size_parse(cli->mirror.bwlimit, ret) || (*ret && *ret < RATE_MIN)))
        return "--bwlimit takes bytes per second, such as 500K or 10M: at least 1K, or 0 for no "
               "limit";
    return NULL;
}

const char *mirror_usage_problem(const struct cli *cli)
{
    uint64_t rate;
    if (cli->mirror.state == NULL || *cli->mirror.state == '\0')
        return "--state FILE is required";
    /* getopt_long() leaves "--" before the operands. Without it, the command's options are ours. */
    if (strcmp(cli->argv[-1], "--") != 0)
        return "put -- before COMMAND";
    for (int i = 2; i < cli->argc; i++)
        if (strstr(cli->argv[i], "--promote") != NULL)
            return "--promote is for toystore receive without a sender; did you mean --demote?";
    const char *problem = overwrite_usage_problem(cli);
    return problem ? problem : read_rate(cli, &rate);
}

int run_mirror(struct cli *cli)
{
    struct send_options options = {.directory = cli->argv[1],
                                   .state_file = cli->mirror.state,
                                   .command = cli->argv + 2,
                                   .overwrite = overwrite_code_parse(cli->mirror.overwrite)};
    read_rate(cli, &options.rate);
    mirror_send(&cli->client, &options);
    return EXIT_DONE;
}

const char *receive_usage_problem(const struct cli *cli)
{
    if (cli->mirror.promote && cli->mirror.demote)
        return "--promote and --demote exclude each other";
    if (cli->change.force && !cli->mirror.demote)
        return "--force needs --demote";
    if (cli->lifecycle && !cli->mirror.promote)
        return "--lifecycle needs --promote; on a receiver, the rules would delete what the source "
               "keeps";
    if (!cli->mirror.promote && (isatty(STDIN_FILENO) || isatty(STDOUT_FILENO)))
        return "toystore mirror must start this command, and not on a terminal (ssh -T)";
    if (cli->mirror.promote && cli->mirror.overwrite)
        return "--promote and --overwrite exclude each other";
    return overwrite_usage_problem(cli);
}

int run_receive(struct cli *cli)
{
    const struct receive_options options = {.directory = cli->argv[1],
                                            .discard_changes = cli->mirror.discard_changes,
                                            .promote = cli->mirror.promote,
                                            .lifecycle = cli->lifecycle,
                                            .demote = cli->mirror.demote,
                                            .force = cli->change.force,
                                            .overwrite =
                                                overwrite_code_parse(cli->mirror.overwrite)};
    mirror_receive(&cli->client, &options);
    return EXIT_DONE;
}
