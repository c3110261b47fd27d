/* toystore: the command line. One connection to one node.
 *
 * Enters from the shell; leaves to the file of the command, and to a node by cli/remote.h. */
#include "cli/backup.h"
#include "cli/cli.h"
#include "cli/dial.h"
#include "cli/moment.h"
#include "cli/render.h"
#include "cli/repair.h"
#include "cli/secret.h"
#include "secret/guard.h"

#include <getopt.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { WORDS_SIZE = 1024 };

/* ---- reports ---- */

/* A report about a key that does not exist is one all the same, and tells of its tombstones. An
 * older node does not say whether the key exists. */
static enum toystore_status status_of_stat(const char *report)
{
    json_t *root = json_loads(report, JSON_ALLOW_NUL, NULL);
    json_t *found = json_object_get(root, "found");
    enum toystore_status status = json_is_false(found)  ? TOYSTORE_NOT_FOUND
                                  : json_is_null(found) ? TOYSTORE_UNAVAILABLE
                                                        : TOYSTORE_OK;
    json_decref(root);
    return status;
}

/* `left` is what a member says when it stops, in the ring or out of it. */
static void print_members(const char *report)
{
    json_t *members = json_loads(report, 0, NULL), *member;
    size_t index;
    json_array_foreach(members, index, member)
    {
        const char *state = json_string_value(json_object_get(member, "state"));
        if (state && strcmp(state, "left") == 0)
            json_object_set_new(member, "state", json_string("stopped"));
    }
    char *text = members ? json_dumps(members, 0) : NULL;
    if (text == NULL || !render(text))
        puts(report);
    free(text);
    json_decref(members);
}

static int run_report(struct cli *cli)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *text = NULL, *key;
    if (!cli_find(cli, cli->argc > 1 ? cli->argv[1] : "", &key))
        return cli->exit_status;
    bool alive = remote_report(cli->remote, cli->argv[0], slice_str(key), &status, &text);
    free(key);
    bool told = alive && status == TOYSTORE_OK;
    if (told && !cli->json && strcmp(cli->argv[0], "members") == 0)
        print_members(text);
    else if (told && (cli->json || !render(text)))
        puts(text);
    if (alive && status == TOYSTORE_OK && strcmp(cli->argv[0], "stat") == 0) {
        status = status_of_stat(text);
        cli_explain(cli, status, NULL);
    } else if (alive) {
        cli_explain(cli, status, text);
    }
    free(text);
    cli->exit_status = cli_exit_of(status);
    return cli_finish(cli, alive);
}

/* What a change would move: its words are one argument of the report. */
static int run_ring(struct cli *cli)
{
    char change[WORDS_SIZE] = "";
    for (int i = 1; i < cli->argc; i++) {
        size_t used = strlen(change);
        snprintf(change + used, sizeof change - used, "%s%s", i > 1 ? " " : "", cli->argv[i]);
    }
    char plan[] = "plan", *argv[] = {plan, change};
    if (cli->plan) {
        cli->argc = 2;
        cli->argv = argv;
    }
    int status = run_report(cli);
    cli->argv = NULL; /* it goes with this call */
    return status;
}

static int run_repair(struct cli *cli)
{
    return repair_run(cli->remote, cli->node, cli->json);
}

/* ---- status, leave, remove ---- */

static int run_status(struct cli *cli)
{
    cli->change.json = cli->json;
    return change_status(cli->remote, cli->node, &cli->change);
}

static int run_leave(struct cli *cli)
{
    return change_leave(cli->remote, cli->node, &cli->change);
}

static int run_join(struct cli *cli)
{
    return change_join(cli->remote, cli->node, &cli->change);
}

static int run_remove(struct cli *cli)
{
    return change_remove(cli->remote, cli->node, cli->argv[1], &cli->change);
}

static int run_replace(struct cli *cli)
{
    return change_replace(cli->remote, cli->node, cli->argv[1], cli->argv[2], &cli->change);
}

/* The many requests for a tree have an errno alone to say why they fail. */
static bool is_ready(const struct cli *cli)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *text = NULL;
    if (!remote_report(cli->remote, "status", slice_str(""), &status, &text))
        return true; /* the connection broke, as the command will find */
    json_t *report = status == TOYSTORE_OK && text ? json_loads(text, 0, NULL) : NULL;
    bool ready = !json_is_false(json_object_get(report, "ready"));
    json_decref(report);
    free(text);
    if (!ready)
        cli_complain(cli->argv[0], "this node is not in a cluster yet");
    return ready;
}

static int run_backup(struct cli *cli)
{
    if (!is_ready(cli))
        return EXIT_NO_QUORUM;
    return backup_run(cli->remote, cli->argv[1], cli->argc > 2 ? cli->argv[2] : "", cli->index);
}

static int run_restore(struct cli *cli)
{
    if (!is_ready(cli))
        return EXIT_NO_QUORUM;
    return restore_run(cli->remote, cli->argv[1], cli->argc > 2 ? cli->argv[2] : "");
}

static int run_secret(struct cli *cli)
{
    return secret_run(cli->secret_file, &cli->secret);
}

/* ---- the words ---- */

static const struct command {
    const char *name;
    int (*run)(struct cli *cli);
    int words_min, words_max; /* after the command */
    const char *words, *help;
} commands[] = {
    {"put", run_put, 1, 2, "KEY [VALUE]", "store a value (default: standard input)"},
    {"get", run_get, 1, 1, "[--at TIME] KEY", "print a value"},
    {"rm", run_rm, 1, 1, "KEY", "delete a key, or an empty directory"},
    {"ls", run_ls, 0, 1, "[-l] [--at TIME] [DIR]",
     "list a directory; with owners, sizes and dates"},
    {"du", run_du, 0, 1, "[DIR]", "how much stands below a directory, and in each one in it"},
    {"quota", run_quota, 0, 3, "[DIR [SIZE [FILES] | none]]",
     "how much may stand below a directory"},
    {"stat", run_report, 1, 1, "KEY", "what each replica of a key holds"},
    {"locate", run_report, 1, 1, "KEY", "where a key lives"},
    {"members", run_report, 0, 0, "", "who is there"},
    {"ring", run_ring, 0, 4, "[--plan CHANGE]", "who owns what, or what a change would move"},
    {"status", run_status, 0, 0, "[-v] [--wait SECONDS | --no-wait]",
     "how this node and its cluster are"},
    {"leave", run_leave, 0, 0, "[--no-wait]", "the node gives all it has to others"},
    {"join", run_join, 0, 0, "[--no-wait]", "a node that has left stores its share again"},
    {"remove", run_remove, 1, 1, "NODE [--force] [--accept-loss] [--no-wait]",
     "others take what a member had"},
    {"replace", run_replace, 2, 2, "NODE NEW [--wait SECONDS] [--force]...",
     "remove a member once another one has joined"},
    {"repair", run_repair, 0, 0, "", "compare all replicas, read all copies, mend what differs"},
    {"collect", run_report, 0, 0, "", "collect all tombstones now"},
    {"history", run_history, 0, 1, "[[--forget] KEY]",
     "the moments of the past that are kept, or a file's versions"},
    {"undelete", run_undelete, 1, 1, "[--at TIME] KEY",
     "make again what stood there last, with all below it"},
    {"snapshot", run_snapshot, 1, 1, "[--release] NAME", "keep the next full minute under a name"},
    {"config", run_config, 0, 2, "[history [on | off] | copies [N] [--no-wait]]",
     "settings of the cluster"},
    {"backup", run_backup, 1, 2, "[--at TIME] FILE [DIR] [--index INDEX]",
     "write all files, or those below DIR, as a tar file"},
    {"restore", run_restore, 1, 2, "FILE [DIR]", "make them again"},
    {"secret", run_secret, 0, 0, "[--client DIR | --http] [--below DIR] [--read-only]",
     "print a new secret, or what follows from the one there is"},
};

static void usage(FILE *out)
{
    fprintf(out, "usage: toystore [--node HOST[:RPCPORT]] [--secret-file FILE] [--json] [--strict] "
                 "COMMAND\n\n");
    for (size_t i = 0; i < ARRAY_COUNT(commands); i++)
        fprintf(out, "  %-8s %-43s %s\n", commands[i].name, commands[i].words, commands[i].help);
    fprintf(out,
            "\n--node defaults to this machine's. Exit status: 0 done, 1 not found or refused,\n"
            "2 usage, 3 no quorum or no node (nothing happened), 4 indeterminate; of status:\n"
            "0 all is well, 1 something moves, waits or is missing. See toystore(1).\n");
}

static bool secret_fits(const struct secret_wanted *wanted, bool of_secret)
{
    bool gives = wanted->client != NULL || wanted->http;
    bool limits = wanted->below != NULL || wanted->reads_only;
    return (of_secret || !gives) && (gives || !limits);
}

/* An option that would do nothing is a mistake. */
static bool options_fit(const struct cli *cli, const struct command *command)
{
    const struct change_options *change = &cli->change;
    bool replaces = command->run == run_replace;
    bool removes = command->run == run_remove || replaces;
    bool fits =
        (!change->wait || command->run == run_status || replaces) &&
        (removes || (!change->force && !change->accept_loss)) &&
        (!change->no_wait || removes || command->run == run_leave || command->run == run_join ||
         command->run == run_config || (command->run == run_status && !change->wait)) &&
        secret_fits(&cli->secret, command->run == run_secret) &&
        (cli->index == NULL || command->run == run_backup) &&
        (!cli->details || (command->run == run_ls && !cli->json)) &&
        (!change->verbose || command->run == run_status) &&
        (cli->at == NULL || command->run == run_get || command->run == run_ls ||
         command->run == run_backup || command->run == run_undelete) &&
        (!cli->release || command->run == run_snapshot) &&
        (!cli->forget || (command->run == run_history && cli->argc > 1)) &&
        (command->run == run_ring ? cli->plan == (cli->argc > 1) : !cli->plan);
    if (command->run == run_secret && !secret_fits(&cli->secret, true))
        fprintf(stderr, "toystore: --below and --read-only limit a certificate or a password: "
                        "add --client DIR or --http\n");
    else if (!fits)
        fprintf(stderr, "toystore: %s wants: %s %s\n", command->name, command->name,
                command->words);
    return fits;
}

static const struct command *command_find(const struct cli *cli)
{
    for (size_t i = 0; i < ARRAY_COUNT(commands); i++) {
        const struct command *command = &commands[i];
        if (strcmp(command->name, cli->argv[0]) != 0)
            continue;
        if (cli->argc - 1 >= command->words_min && cli->argc - 1 <= command->words_max)
            return command;
        fprintf(stderr, "toystore: %s wants: %s %s\n", command->name, command->name,
                command->words[0] ? command->words : "(nothing more)");
        return NULL;
    }
    fprintf(stderr, "toystore: no such command: %s; see toystore --help\n", cli->argv[0]);
    return NULL;
}

static const struct option options[] = {
    {"node", required_argument, NULL, 'n'},   {"json", no_argument, NULL, 'j'},
    {"strict", no_argument, NULL, 's'},       {"secret-file", required_argument, NULL, 'S'},
    {"client", required_argument, NULL, 'c'}, {"http", no_argument, NULL, 'H'},
    {"below", required_argument, NULL, 'b'},  {"read-only", no_argument, NULL, 'R'},
    {"index", required_argument, NULL, 'i'},  {"help", no_argument, NULL, 'h'},
    {"version", no_argument, NULL, 'V'},      {"wait", required_argument, NULL, 'w'},
    {"no-wait", no_argument, NULL, 'W'},      {"force", no_argument, NULL, 'f'},
    {"accept-loss", no_argument, NULL, 'a'},  {"plan", no_argument, NULL, 'p'},
    {"at", required_argument, NULL, 'A'},     {"release", no_argument, NULL, 'r'},
    {"forget", no_argument, NULL, 'F'},       {NULL, 0, NULL, 0},
};

static bool take_wait(struct change_options *change, const char *text)
{
    char *end;
    unsigned long seconds = strtoul(text, &end, 10);
    if (*end != 0 || end == text || text[0] == '-' || seconds > 1000000) {
        fprintf(stderr, "toystore: --wait wants seconds, not \"%s\"\n", text);
        return false;
    }
    change->wait = true;
    change->wait_s = (unsigned)seconds;
    return true;
}

/* False: it is none, or its value is no good, and that was said. */
static bool take_option(struct cli *cli, int letter, const char *value)
{
    const struct {
        int letter;
        bool *flag;
        const char **text;
    } places[] = {
        {'n', .text = &cli->node},
        {'S', .text = &cli->secret_file},
        {'c', .text = &cli->secret.client},
        {'b', .text = &cli->secret.below},
        {'i', .text = &cli->index},
        {'A', .text = &cli->at},
        {'j', .flag = &cli->json},
        {'s', .flag = &cli->strict},
        {'H', .flag = &cli->secret.http},
        {'R', .flag = &cli->secret.reads_only},
        {'W', .flag = &cli->change.no_wait},
        {'f', .flag = &cli->change.force},
        {'a', .flag = &cli->change.accept_loss},
        {'v', .flag = &cli->change.verbose},
        {'p', .flag = &cli->plan},
        {'r', .flag = &cli->release},
        {'F', .flag = &cli->forget},
        {'l', .flag = &cli->details},
    };
    for (size_t i = 0; i < ARRAY_COUNT(places); i++) {
        if (places[i].letter != letter)
            continue;
        if (places[i].flag)
            *places[i].flag = true;
        else
            *places[i].text = value;
        return true;
    }
    return letter == 'w' && take_wait(&cli->change, value);
}

/* -1: go on; else how the program ends. */
static int parse(struct cli *cli, int argc, char **argv)
{
    int letter;
    while ((letter = getopt_long(argc, argv, "hlv", options, NULL)) != -1) {
        if (letter == 'h')
            usage(stdout);
        else if (letter == 'V')
            puts("toystore " TOYSTORE_VERSION);
        if (letter == 'h' || letter == 'V')
            return EXIT_DONE;
        if (!take_option(cli, letter, optarg))
            return EXIT_USAGE;
    }
    cli->argc = argc - optind;
    cli->argv = argv + optind;
    return -1;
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

int main(int argc, char **argv)
{
    struct cli cli = {.node = cli_node};
    int status = parse(&cli, argc, argv);
    if (status >= 0)
        return status;
    if (cli.argc == 0) {
        usage(stderr);
        return EXIT_USAGE;
    }
    const struct command *command = command_find(&cli);
    if (command == NULL || !options_fit(&cli, command))
        return EXIT_USAGE;
    if (!dial_is_node(cli.node)) {
        fprintf(stderr, "toystore: --node %s: want HOST[:RPCPORT]\n", cli.node);
        return EXIT_USAGE;
    }
    if (command->run == run_secret)
        return run_secret(&cli);
    char error[400];
    struct guard *guard = NULL;
    if (!find_guard(&cli, &guard, error, sizeof error)) {
        fprintf(stderr, "toystore: %s\n", error);
        return EXIT_USAGE;
    }
    remote_guard(guard);
    if (command->run == run_status && cli.change.wait_s > 0)
        remote_give_up_after(cli.change.wait_s * 1000);
    cli.remote = cli_connect(&cli, error, sizeof error);
    if (cli.remote == NULL) {
        guard_free(guard);
        return cli_complain("no connection", error);
    }
    if (cli.strict)
        remote_be_strict(cli.remote);
    status = cli.at && !moment_go_to(&cli, cli.at) ? cli.exit_status : command->run(&cli);
    if (fflush(stdout) != 0 && status == EXIT_DONE)
        status = cli_complain_of_file("-", -errno);
    remote_close(cli.remote);
    guard_free(guard);
    return status;
}
