/* Parses the command line against commands.def and options.def. Every usage error is found here,
 * before a node is contacted. An option that the command would ignore is such an error. */
#include "cli/command.h"

#include "client/connection/dial.h"
#include "cli/snapshot_time.h"
#include "cli/mistyped_argument_warnings.h"
#include "options/mistyped_values.h"
#include "system/release.h"

#include <getopt.h>
#include <limits.h>
#include <stdlib.h>

enum { WAIT_MAX_S = 1000000, LONG_OPTION = 256 /* getopt returns this plus the id */ };

const struct cli_option cli_options[CLI_OPTION_COUNT] = {
#define FLAG(member)                           CLI_FLAG, offsetof(struct cli, member)
#define TEXT(member)                           CLI_TEXT, offsetof(struct cli, member)
#define SECONDS(member)                        CLI_SECONDS, offsetof(struct cli, member)
#define CLI_OPTION(id, spelling, value, place) [CLI_OPTION_##id] = {spelling, value, place},
#include "cli/options.def"
};

const struct command commands[] = {
#define USES(option, text) {CLI_OPTION_##option, text}
#define COMMAND(word, ...) {.name = word, __VA_ARGS__},
#include "cli/commands.def"
    {.name = NULL}};

const struct command *command_find(const char *name)
{
    for (const struct command *command = commands; command->name != NULL; command++)
        if (strcmp(command->name, name) == 0)
            return command;
    return NULL;
}

bool command_accepts(const struct command *command, enum cli_option_id id)
{
    for (size_t i = 0; i < COMMAND_OPTIONS_MAX; i++)
        if (command->options[i].id == id)
            return true;
    return id <= CLI_OPTION_LAST_GLOBAL;
}

/* ---- options ---- */

static void *option_place(struct cli *cli, enum cli_option_id id)
{
    return (char *)cli + cli_options[id].offset;
}

const char **command_option_text(struct cli *cli, enum cli_option_id id)
{
    assert(cli_options[id].type == CLI_TEXT);
    return option_place(cli, id);
}

bool command_is_offline(const struct cli *cli, const struct command *command)
{
    const struct cli_option *flag = &cli_options[command->offline_with];
    if (command->offline_with == CLI_OPTION_NONE)
        return command->offline;
    assert(flag->type == CLI_FLAG);
    return *(const bool *)((const char *)cli + flag->offset);
}

static bool read_seconds(const char *spelling, const char *text, unsigned *ret)
{
    char *end;
    unsigned long seconds = strtoul(text, &end, 10);
    if (*end != '\0' || end == text || text[0] == '-' || seconds > WAIT_MAX_S) {
        client_say("invalid %s \"%s\": use a number of seconds from 0 to %d", spelling,
                   quote_escaped(slice_str(text)), WAIT_MAX_S);
        return false;
    }
    *ret = (unsigned)seconds;
    return true;
}

static bool store_option(struct cli *cli, enum cli_option_id id, const char *value)
{
    if (cli_options[id].type == CLI_SECONDS)
        return read_seconds(cli_options[id].spelling, value, option_place(cli, id));
    if (cli_options[id].type == CLI_FLAG) {
        *(bool *)option_place(cli, id) = true;
        return true;
    }
    if (cli->text_count == CLI_TEXTS_MAX) {
        fprintf(stderr, "toystore: a command takes at most %d options\n", CLI_TEXTS_MAX);
        return false;
    }
    cli->texts[cli->text_count].option = (int)id;
    cli->texts[cli->text_count++].value = *command_option_text(cli, id) = value;
    return true;
}

/* Returns the id of the option for a return value of getopt_long(), or CLI_OPTION_NONE. */
static enum cli_option_id option_of_code(int code)
{
    if (code >= LONG_OPTION)
        return (enum cli_option_id)(code - LONG_OPTION);
    for (enum cli_option_id id = 1; id < CLI_OPTION_COUNT; id++)
        if (cli_options[id].spelling[1] == code && cli_options[id].spelling[2] == '\0')
            return id;
    return CLI_OPTION_NONE;
}

/* Prints why getopt_long() has rejected the option `word`. */
static void explain_bad_option(const char *word)
{
    const struct cli_option *option = &cli_options[option_of_code(optopt)];
    if (option->value != NULL)
        client_say("%s needs a value: %s %s", option->spelling, option->spelling, option->value);
    else if (option->spelling != NULL)
        client_say("%s takes no value", option->spelling);
    else if (optopt != 0)
        fprintf(stderr, "toystore: no such option: -%c; put -- before operands that begin with -\n",
                optopt);
    else
        help_unknown_option(word);
}

/* After the name of such a command, -h means what it does in du(1). Elsewhere it asks for help. */
static bool has_human_sizes(const char *name)
{
    const struct command *command = name != NULL ? command_find(name) : NULL;
    return command != NULL && command_accepts(command, CLI_OPTION_HUMAN);
}

/* Parses the options into `cli`, marks them in `given`, and leaves the other words in cli->argv.
 * Returns false after printing a usage error; errors after --help or --version are ignored. */
static bool parse_options(struct cli *cli, int argc, char **argv, bool given[CLI_OPTION_COUNT])
{
    struct option longs[CLI_OPTION_COUNT] = {{0}};
    char shorts[CLI_OPTION_COUNT + 2] = "";
    size_t long_count = 0;
    for (enum cli_option_id id = 1; id < CLI_OPTION_COUNT; id++) {
        const struct cli_option *option = &cli_options[id];
        if (option->spelling[1] == '-')
            longs[long_count++] = (struct option){option->spelling + 2,
                                                  option->value ? required_argument : no_argument,
                                                  NULL, LONG_OPTION + (int)id};
        else
            shorts[strlen(shorts)] = option->spelling[1];
    }
    opterr = 0;
    /* getopt_long() has not moved the words from `optind` on, so they are in the user's order. */
    for (const char *name = NULL;;) {
        if (name == NULL && optind < argc && argv[optind][0] != '-')
            name = argv[optind];
        int code = getopt_long(argc, argv, shorts, longs, NULL);
        if (code == -1)
            break;
        enum cli_option_id id = option_of_code(code);
        if (cli->help || cli->version)
            continue;
        if (id == CLI_OPTION_HUMAN && !has_human_sizes(name))
            id = CLI_OPTION_HELP;
        if (id == CLI_OPTION_NONE)
            explain_bad_option(argv[optind - 1]);
        if (id == CLI_OPTION_NONE || !store_option(cli, id, optarg))
            return false;
        given[id] = true;
        bool is_long_flag = cli_options[id].type == CLI_FLAG && code >= LONG_OPTION;
        if (is_long_flag && optind < argc && is_switch_word(argv[optind])) {
            cli->stray_switch.flag = cli_options[id].spelling;
            cli->stray_switch.word = argv[optind];
        }
    }
    cli->change.wait = given[CLI_OPTION_WAIT];
    cli->argc = argc - optind;
    cli->argv = argv + optind;
    cli->typed_operand = cli->argc > 1 ? cli->argv[1] : NULL;
    return true;
}

/* ---- combinations ---- */

/* Checks the combinations of options and operands that commands.def cannot express. Returns the
 * error message of the first broken rule, or NULL. */
static const char *broken_rule(const struct cli *cli, const struct command *command)
{
    const struct secret_wanted *secret = &cli->secret;
    bool has_operand = cli->argc > 1;
    if (command->run == run_status && cli->change.wait && cli->change.no_wait)
        return "--wait and --no-wait exclude each other";
    if (cli->details && cli->json)
        return "-l and --json exclude each other";
    if (cli->live && cli->client.at != NULL)
        return "--live and --at exclude each other";
    if (cli->forget && !has_operand)
        return "--forget needs a KEY";
    if (command->run == run_rm && !cli->recursive && (cli->change.no_wait || cli->no_snapshot))
        return "--no-wait and --no-snapshot need -r";
    if (command->run == run_losses)
        return losses_usage_problem(cli);
    if (cli->acknowledge && has_operand)
        return "--acknowledge takes no KEY";
    if (command->run == run_ring && cli->plan != has_operand)
        return cli->plan ? "--plan needs a CHANGE" : "a CHANGE needs --plan";
    if (command->run == run_log)
        return log_usage_problem(cli);
    if (command->run == run_bug_report)
        return bug_report_usage_problem(cli);
    if (command->run == run_top)
        return top_usage_problem(cli);
    if (command->run == run_class)
        return class_usage_problem(cli);
    if (command->run == run_mirror)
        return mirror_usage_problem(cli);
    if (command->run == run_receive)
        return receive_usage_problem(cli);
    if (command->run == run_snapshot)
        return snapshot_usage_problem(cli);
    if (command->run == run_key)
        return key_usage_problem(cli);
    if (secret->metrics && (!secret->http || secret->client || secret->below || secret->reads_only))
        return "--metrics needs --http, and takes no other option";
    if ((secret->below != NULL || secret->reads_only) && secret->client == NULL && !secret->http)
        return "--below and --read-only limit a certificate or a password: add --client DIR or "
               "--http";
    return NULL;
}

static bool usage_is_valid(const struct cli *cli, const struct command *command,
                           const bool given[CLI_OPTION_COUNT])
{
    for (enum cli_option_id id = 1; id < CLI_OPTION_COUNT; id++) {
        if (given[id] && !command_accepts(command, id)) {
            client_say("%s has no option %s", command->name, cli_options[id].spelling);
            return false;
        }
    }
    int operands = cli->argc - 1;
    if (operands < command->operands.min || operands > command->operands.max) {
        client_say("%s: too %s arguments", command->name,
                   operands < command->operands.min ? "few" : "many");
        if (command->run == run_receive && operands > command->operands.max)
            fputs("toystore: ssh splits its command again, so quote a DIR with spaces twice: "
                  "\"'my photos'\"\n",
                  stderr);
        return false;
    }
    const char *rule = broken_rule(cli, command);
    if (rule != NULL)
        client_complain(command->name, rule);
    return rule == NULL;
}

const struct command *command_parse(struct cli *cli, int argc, char **argv)
{
    bool given[CLI_OPTION_COUNT] = {false};
    cli->client.exit_status = EXIT_USAGE;
    if (!parse_options(cli, argc, argv, given))
        return NULL;
    const struct command *command = cli->argc > 0 ? command_find(cli->argv[0]) : NULL;
    cli->help |= cli->human && command != NULL && command->run == run_ls && !cli->details;
    if (cli->help || cli->version) {
        if (cli->version)
            printf("toystore %s\n", release_version);
        else if (command != NULL)
            help_print_command(command);
        else
            help_print_all(stdout);
        cli->client.exit_status = EXIT_DONE;
    } else if (cli->argc == 0) {
        help_print_all(stderr);
    } else if (command == NULL) {
        help_unknown_command(cli->argv[0]);
    } else if (!usage_is_valid(cli, command, given)) {
        help_print_usage(stderr, command);
        fprintf(stderr, "See toystore help %s.\n", command->name);
    } else if (!dial_is_node(cli->client.node)) {
        client_say("invalid --node \"%s\": use HOST[:RPCPORT]",
                   quote_escaped(slice_str(cli->client.node)));
    } else {
        suspicious_warn(cli, command);
        cli->client.exit_status = EXIT_DONE;
        return command;
    }
    return NULL;
}
