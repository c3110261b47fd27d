/* toystore(1): parses the command line (command.h), connects to one node, and runs the command. */
#include "base/stdout_errors.h"
#include "cli/columns.h"
#include "cli/command.h"
#include "client/connection/unfinished_cleanups.h"
#include "cli/snapshot_time.h"
#include "client/wait_messages.h"
#include "cli/path_argument.h"
#include "cli/secret_permission_error.h"
#include "cli/working_directory.h"
#include "secret/credentials.h"

#include <stdio.h>
#include <unistd.h>

/* Loads the secret that is named, or this machine's if it is readable. */
static bool find_guard(const struct cli *cli, struct guard **ret, char *error, size_t error_size)
{
    struct secrets secrets;
    const char *file = cli->secret_file;
    if (file == NULL && !cli->without_secret && access(SECRET_FILE, R_OK) == 0)
        file = SECRET_FILE;
    if (file == NULL)
        return true;
    if (secrets_read(file, &secrets, error, error_size) < 0)
        return false;
    *ret = guard_new(&secrets, "toystore", error, error_size);
    return *ret != NULL;
}

static int explain_no_connection(const struct cli *cli, const struct command *command,
                                 const struct working_directory *here,
                                 const struct path_argument *path, const char *error)
{
    if (cli->client.node == client_default_node && command->changes_this_node && !remote_refused() &&
        !client_machine_has_node()) {
        client_say("%s: no node answers at %s, and this machine has no storage node; name one with "
                "--node. A mount needs no %s, because it stores nothing",
                command->name, cli->client.node, command->name);
        return EXIT_NO_QUORUM;
    }
    const char *denied = secret_denied_file(cli);
    if (denied == NULL || !remote_refused())
        client_complain("no connection", error);
    if (denied != NULL)
        secret_denied_explain(cli, command, denied, path, here->local.mount);
    if (path->selects_node)
        client_complain(path->typed, "that is the address of this mount's node; you can name another "
                                  "node of its cluster with --node");
    if (command->offline)
        client_say("%s: only a node can check this path; the key %s needs none",
                quote_name(path->typed), quote_shell(path->key));
    return EXIT_NO_QUORUM;
}

/* Replaces *guard by that of the secret that `cli` now names, for the connections that follow. */
static bool use_guard(const struct cli *cli, const struct command *command,
                      const struct path_argument *path, struct guard **guard)
{
    char error[400];
    guard_free(*guard);
    *guard = NULL;
    bool found = find_guard(cli, guard, error, sizeof error);
    const char *denied = found ? NULL : secret_denied_file(cli);
    if (denied != NULL)
        secret_denied_explain(cli, command, denied, path, NULL);
    else if (!found)
        client_say("%s", error);
    remote_guard(*guard);
    return found;
}

/* Returns how long a mount may take to name its cluster. A command with a deadline waits no longer
 * than that, except that a working mount always gets enough time. */
static unsigned mount_timeout_ms(bool has_deadline)
{
    enum { MOUNT_TIMEOUT_MIN_MS = 1000 };
    unsigned left_ms = has_deadline ? remote_left_ms() : LOCAL_CALL_TIMEOUT_MS;
    return (unsigned)min_u64(max_u64(left_ms, MOUNT_TIMEOUT_MIN_MS), LOCAL_CALL_TIMEOUT_MS);
}

/* Sets cli->client.remote, or returns an exit status. If no node answers on this machine, a mount may stand
 * in for it. The caller frees *guard. */
static int connect_to_node(struct cli *cli, const struct command *command,
                           const struct working_directory *here, struct path_argument *path,
                           struct guard **guard)
{
    char error[400];
    if (!use_guard(cli, command, path, guard))
        return EXIT_USAGE;
    bool has_deadline = command->run == run_status && cli->change.wait_s > 0;
    if (has_deadline) {
        remote_give_up_after(cli->change.wait_s * 1000);
        waiting_for("the cluster to become healthy");
    }
    if (cli->client.node == client_default_node && !command->changes_this_node) {
        cli->client.remote = client_connect_once(&cli->client, error, sizeof error);
        if (cli->client.remote != NULL)
            return EXIT_DONE;
        if (!remote_refused() &&
            !path_argument_use_default_mount(cli, "name a node with --node",
                                             mount_timeout_ms(has_deadline), path))
            return cli->client.exit_status;
        if (path->selects_node && !use_guard(cli, command, path, guard))
            return EXIT_USAGE;
    }
    cli->client.remote = client_connect(&cli->client, error, sizeof error);
    return cli->client.remote != NULL ? EXIT_DONE
                                      : explain_no_connection(cli, command, here, path, error);
}

/* Runs the command, and suggests ./NAME if it has not found a bare name. */
static int run_and_suggest(struct cli *cli, const struct command *command,
                           const struct working_directory *here, const struct path_argument *path,
                           const struct path_argument *target)
{
    uint64_t at_us = remote_at_us(cli->client.remote);
    if (command->run == run_mirror) /* which does not return after a failure */
        working_directory_suggest(cli, here, command, path, target, at_us);
    int status = command->run(cli);
    if (status == EXIT_NO)
        working_directory_suggest(cli, here, command, path, target, at_us);
    return status;
}

static int run_connected(struct cli *cli, const struct command *command,
                         struct working_directory *here, struct path_argument *path,
                         struct path_argument *target)
{
    struct guard *guard = NULL;
    int status = connect_to_node(cli, command, here, target->selects_node ? target : path, &guard);
    if (status != EXIT_DONE) {
        guard_free(guard);
        return status;
    }
    if (cli->strict)
        remote_be_strict(cli->client.remote);
    bool checked =
        path_argument_check_cluster(cli, path) && path_argument_check_cluster(cli, target);
    if (checked)
        working_directory_compare_cluster(cli, here, path, target);
    checked = checked && working_directory_check_names(cli, here, command, path, target) &&
              path_argument_check_store(cli, target) &&
              (cli->client.at == NULL || snapshot_switch_to(cli, cli->client.at)) &&
              path_argument_check_store(cli, path);
    struct command_leftovers *leftovers = command_leftovers_begin(cli->client.remote);
    if (checked && cli->client.at == NULL && (command->run == run_check || command->run == run_repair))
        command_leftovers_sweep(leftovers,
                                cli->client.remote); /* or deleted files would count as damage */
    status = checked ? run_and_suggest(cli, command, here, path, target) : cli->client.exit_status;
    command_leftovers_end(leftovers);
    remote_close(cli->client.remote);
    guard_free(guard);
    return status;
}

/* Credentials are derived from the secret without a connection. */
static bool needs_secret_of_mount(const struct cli *cli, const struct command *command)
{
    return command->run == run_secret && (cli->secret.client != NULL || cli->secret.http) &&
           cli->secret_file == NULL && access(SECRET_FILE, F_OK) != 0;
}

static int run(struct cli *cli, const struct command *command)
{
    struct path_argument path, target = {0};
    struct working_directory here;
    int status;
    working_directory_find(cli, &here);
    bool is_resolved = path_argument_resolve(cli, command, &path) &&
                       path_argument_resolve_target(cli, command, &path, &target);
    cli->client.command = cli->argv[0];
    cli->client.subject = cli->argv[cli->argc > 1];
    if (!is_resolved)
        status = cli->client.exit_status;
    else if (needs_secret_of_mount(cli, command) &&
             !path_argument_use_default_mount(cli, "name the secret with --secret-file",
                                              LOCAL_CALL_TIMEOUT_MS, &path))
        status = cli->client.exit_status;
    else if (command_is_offline(cli, command) && !path_argument_needs_node(&path))
        status = command->run(cli);
    else
        status = run_connected(cli, command, &here, &path, &target);
    working_directory_free(&here);
    path_argument_free(&path);
    path_argument_free(&target);
    return status;
}

int main(int argc, char **argv)
{
    struct cli cli = {.client.node = client_default_node};
    output_begin();
    const struct command *command = command_parse(&cli, argc, argv);
    if (cli.human)
        columns_force_units();
    return output_end("toystore", command != NULL ? run(&cli, command) : cli.client.exit_status);
}
