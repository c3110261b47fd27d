/* The tables of commands and options (commands.def, options.def), and the parsing of a command line
 * against them. */
#ifndef TOYSTORE_CLI_COMMAND_H
#define TOYSTORE_CLI_COMMAND_H

#include "cli/cli.h"

#include <stdio.h>

enum cli_option_id {
    CLI_OPTION_NONE,
#define CLI_OPTION(id, spelling, value, place) CLI_OPTION_##id,
#include "cli/options.def"
#undef CLI_OPTION
    CLI_OPTION_COUNT,
    CLI_OPTION_LAST_GLOBAL = CLI_OPTION_VERSION
};

struct cli_option {
    const char *spelling; /* the option as it is typed, such as "--node" or "-l" */
    const char *value;    /* name of the option's argument in the help; NULL for a flag */
    enum { CLI_FLAG, CLI_TEXT, CLI_SECONDS } type;
    size_t offset; /* offset of the member of struct cli that receives the option's value */
};

struct option_use {
    enum cli_option_id id;
    const char *help;
};

/* How a command uses its path argument, which decides how trailing slashes and symbolic links are
 * treated. */
enum path_role {
    PATH_NONE,
    PATH_FILE,      /* the command reads or writes the file; a trailing slash is refused */
    PATH_DIRECTORY, /* the command works below the path; a symlink in a mount is followed */
    PATH_ENTRY,     /* the command works on the directory entry itself, whatever its type */
    PATH_COMPARED,  /* the path means the entry itself, or with a trailing slash the directory */
    /* The source of a copy: like PATH_COMPARED, but "f/" is refused for a file, and so is "". */
    PATH_COPIED,
    PATH_REMOVED /* the entry is removed; "f/" or a local symlink to f must not delete the file f */
};

enum { COMMAND_OPTIONS_MAX = 6, COMMAND_EXAMPLES_MAX = 3 };

struct command {
    const char *name;
    int (*run)(struct cli *cli); /* runs the command, and returns the exit status */
    bool offline;                /* true if the command needs no connection to a node */
    /* A flag with which the command needs no connection to a node. */
    enum cli_option_id offline_with;
    /* True if the command acts on this machine's storage node, so it must not fall back to a
     * mount's node. */
    bool changes_this_node;
    struct {
        int min, max;
    } operands;
    struct {
        enum path_role role;
        int operand;               /* index of the path in cli->argv, if it is an operand */
        enum cli_option_id option; /* the option whose value is the path, if it is no operand */
    } path;
    int target_operand; /* index in cli->argv of a second path, which the command creates; or 0 */
    struct option_use options[COMMAND_OPTIONS_MAX];
    const char *group; /* heading of the --help section that begins with this command, or NULL */
    const char *synopsis, *summary, *details;
    const char *examples[COMMAND_EXAMPLES_MAX];
};

extern const struct cli_option cli_options[CLI_OPTION_COUNT];
extern const struct command commands[]; /* all commands; the last entry has a NULL name */

/* Returns the command with this name, or NULL if there is none. */
const struct command *command_find(const char *name);
bool command_accepts(const struct command *command, enum cli_option_id id);
/* Returns true if the command, with the options in `cli`, needs no node. */
bool command_is_offline(const struct cli *cli, const struct command *command);
/* Returns a pointer to the member of `cli` that holds the value of a text option. */
const char **command_option_text(struct cli *cli, enum cli_option_id id);
/* Parses the command line into `cli`, and returns the command to run. Returns NULL if the program
 * is to end with cli->client.exit_status, after printing help, the version or a usage error. */
const struct command *command_parse(struct cli *cli, int argc, char **argv);

/* Prints the overview of all commands (help.c). */
void help_print_all(FILE *out);
/* Prints the help of one command. */
void help_print_command(const struct command *command);
/* Prints the usage line of one command. */
void help_print_usage(FILE *out, const struct command *command);
/* Prints that the command `word` does not exist, and suggests similar valid ones. */
void help_unknown_command(const char *word);
/* Prints that the option `word` does not exist, and suggests similar valid ones. */
void help_unknown_option(const char *word);

#endif
