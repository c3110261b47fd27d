/* Help texts, generated from commands.def, and suggestions for mistyped words.
 *
 * The bash completion parses this output: a command is a line "  NAME  summary" of the overview,
 * and an option is a line "  --NAME [VALUE]  help". */
#include "cli/command.h"

#include "cli/parse/typo.h"

static const struct option_use global_options[] = {
    {CLI_OPTION_NODE, "contact this node (default: the local one)"},
    {CLI_OPTION_SECRET_FILE, "read the cluster secret from FILE"},
    {CLI_OPTION_JSON, "print reports and listings as JSON"},
    {CLI_OPTION_STRICT, "fail without a quorum; never use a sloppy quorum"},
    {CLI_OPTION_HELP, "show help"},
    {CLI_OPTION_VERSION, "show the version"},
};

static void print_options(FILE *out, const struct option_use *uses, size_t count)
{
    for (size_t i = 0; i < count && uses[i].id != CLI_OPTION_NONE; i++) {
        const struct cli_option *option = &cli_options[uses[i].id];
        char text[40];
        snprintf(text, sizeof text, "%s %s", option->spelling, option->value ? option->value : "");
        fprintf(out, "  %-22s %s\n", text, uses[i].help);
    }
}

void help_print_all(FILE *out)
{
    fputs("usage: toystore [OPTIONS] COMMAND [ARGUMENTS]\n", out);
    for (const struct command *command = commands; command->name != NULL; command++) {
        if (command->group != NULL)
            fprintf(out, "\n%s:\n", command->group);
        fprintf(out, "  %-9s %s\n", command->name, command->summary);
    }
    fputs("\nOptions for all commands:\n", out);
    print_options(out, global_options, ARRAY_COUNT(global_options));
    fputs("\nExit status: 0 success, 1 not found or refused, 2 usage error, 3 no quorum or no\n"
          "node (nothing was changed), 4 outcome unknown. See toystore(1).\n",
          out);
}

void help_print_usage(FILE *out, const struct command *command)
{
    fprintf(out, "usage: toystore %s%s%s\n", command->name, command->synopsis ? " " : "",
            command->synopsis ? command->synopsis : "");
}

void help_print_command(const struct command *command)
{
    help_print_usage(stdout, command);
    printf("\n%c%s.\n", command->summary[0] - 'a' + 'A', command->summary + 1);
    if (command->details != NULL)
        puts(command->details);
    if (command->path.role != PATH_NONE)
        puts("\nName a file in the store by its key (docs/a) or by its path in a local mount\n"
             "(/mnt/toy/docs/a, ./a).");
    if (command_accepts(command, CLI_OPTION_AT))
        puts("TIME is a snapshot name, an age (90s, 5m, 2h, 3d) or an ISO 8601 time, which is\n"
             "in UTC unless it has a zone. toystore history lists the snapshots.");
    if (command->options[0].id != CLI_OPTION_NONE) {
        puts("\nOptions:");
        print_options(stdout, command->options, COMMAND_OPTIONS_MAX);
    }
    puts(command->examples[1] != NULL ? "\nExamples:" : "\nExample:");
    for (size_t i = 0; i < COMMAND_EXAMPLES_MAX && command->examples[i] != NULL; i++)
        printf("  toystore %s\n", command->examples[i]);
    puts("\nSee toystore --help for the options of all commands, and toystore(1).");
}

int run_help(struct cli *cli)
{
    const struct command *command = cli->argc > 1 ? command_find(cli->argv[1]) : NULL;
    if (command != NULL) {
        help_print_command(command);
    } else if (cli->argc > 1) {
        help_unknown_command(cli->argv[1]);
        return EXIT_USAGE;
    } else {
        help_print_all(stdout);
    }
    return EXIT_DONE;
}

/* ---- suggestions ---- */

/* Words of other tools, and our commands for them. */
static const char *const synonyms[][2] = {
    {"cat", "get"},
    {"decommission", "leave"},
    {"del", "rm"},
    {"delete", "rm"},
    {"df", "du"},
    {"download", "get"},
    {"drain", "leave"},
    {"export", "backup"},
    {"fsck", "repair"},
    {"gc", "collect"},
    {"health", "status"},
    {"import", "restore"},
    {"list", "ls"},
    {"log", "history"},
    {"nodes", "members"},
    {"recover", "undelete"},
    {"rmdir", "rm"},
    {"scrub", "repair"},
    {"set", "put"},
    {"snapshots", "history"},
    {"upload", "put"},
    {"version", "--version"},
    {"versions", "history"},
};

static void print_suggestions(const struct typo *typo)
{
    for (size_t i = 0; i < typo->count; i++)
        fprintf(stderr, "%s\"%s\"", i == 0 ? "Did you mean " : " or ", typo->closest[i]);
    if (typo->count > 0)
        fputs("?\n", stderr);
}

void help_unknown_command(const char *word)
{
    struct typo typo = {.word = slice_str(word)};
    client_say("no such command: %s; see toystore --help", quote_name(word));
    for (const struct command *command = commands; command->name != NULL; command++)
        typo_consider(&typo, command->name, command->name);
    for (size_t i = 0; i < ARRAY_COUNT(synonyms); i++)
        if (strcmp(word, synonyms[i][0]) == 0)
            typo_consider(&typo, synonyms[i][0], synonyms[i][1]);
    print_suggestions(&typo);
}

void help_unknown_option(const char *word)
{
    size_t dashes = strspn(word, "-");
    struct typo typo = {.word = slice_of(word + dashes, strcspn(word + dashes, "="))};
    client_say("no such option: %s; see toystore help COMMAND", quote_name(word));
    for (enum cli_option_id id = 1; id < CLI_OPTION_COUNT; id++)
        if (cli_options[id].spelling[1] == '-')
            typo_consider(&typo, cli_options[id].spelling + 2, cli_options[id].spelling);
    print_suggestions(&typo);
}
