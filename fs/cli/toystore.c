/* toystore(1): parses the command line (command.h), connects to one node, and runs the command. */
#include "cli/backup.h"
#include "cli/command.h"
#include "cli/moment.h"
#include "secret/guard.h"

#include <stdio.h>
#include <unistd.h>

int run_backup(struct cli *cli)
{
    if (!cli_is_ready(cli))
        return EXIT_NO_QUORUM;
    return backup_run(cli->remote, cli->argv[1], cli->argc > 2 ? cli->argv[2] : "", cli->index);
}

int run_restore(struct cli *cli)
{
    if (!cli_is_ready(cli))
        return EXIT_NO_QUORUM;
    return restore_run(cli->remote, cli->argv[1], cli->argc > 2 ? cli->argv[2] : "");
}

/* The secret that is named, or that of this machine if it can be read. False: it is no good. */
static bool find_guard(const struct cli *cli, struct guard **ret, char *error, size_t error_size)
{
    struct secrets secrets;
    const char *file = cli->secret_file;
    if (file == NULL && access(SECRET_FILE, R_OK) == 0)
        file = SECRET_FILE;
    if (file == NULL)
        return true;
    if (secrets_read(file, &secrets, error, error_size) < 0)
        return false;
    *ret = guard_new(&secrets, "toystore", error, error_size);
    return *ret != NULL;
}

static int run_connected(struct cli *cli, const struct command *command)
{
    char error[400];
    struct guard *guard = NULL;
    if (!find_guard(cli, &guard, error, sizeof error)) {
        fprintf(stderr, "toystore: %s\n", error);
        return EXIT_USAGE;
    }
    remote_guard(guard);
    if (command->run == run_status && cli->change.wait_s > 0)
        remote_give_up_after(cli->change.wait_s * 1000);
    cli->remote = cli_connect(cli, error, sizeof error);
    if (cli->remote == NULL) {
        guard_free(guard);
        return cli_complain("no connection", error);
    }
    if (cli->strict)
        remote_be_strict(cli->remote);
    int status = cli->at && !moment_go_to(cli, cli->at) ? cli->exit_status : command->run(cli);
    remote_close(cli->remote);
    guard_free(guard);
    return status;
}

int main(int argc, char **argv)
{
    struct cli cli = {.node = cli_node};
    const struct command *command = command_parse(&cli, argc, argv);
    int status = command == NULL    ? cli.exit_status
                 : command->offline ? command->run(&cli)
                                    : run_connected(&cli, command);
    /* An earlier write may have failed, and left nothing to flush. */
    int error = fflush(stdout) != 0 ? -errno : ferror(stdout) ? -EIO : 0;
    return error < 0 && status == EXIT_DONE ? cli_complain_of_file("-", error) : status;
}
