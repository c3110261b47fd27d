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
    const char *spelling; /* "--node" or "-l" */
    const char *value;    /* the name of its argument; NULL for a flag */
    enum { CLI_FLAG, CLI_TEXT, CLI_SECONDS } type;
    size_t offset; /* in struct cli */
};

struct option_use {
    enum cli_option_id id;
    const char *help;
};

/* What a command does with its path. This decides on trailing slashes and symbolic links. */
enum path_role {
    PATH_NONE,
    PATH_FILE,      /* reads or writes it: a trailing slash is refused */
    PATH_DIRECTORY, /* works below it: a symbolic link in a mount is followed */
    PATH_ENTRY,     /* works on the name, whatever its kind */
    PATH_COMPARED,  /* like PATH_ENTRY, but with a trailing slash like PATH_DIRECTORY */
    PATH_COPIED,    /* like PATH_COMPARED, but "f/" is refused for a file, and so is "" */
    PATH_REMOVED    /* like PATH_ENTRY, but "f/" or a local link to f must not delete the file f */
};

enum { COMMAND_OPTIONS_MAX = 6, COMMAND_EXAMPLES_MAX = 3 };

struct command {
    const char *name;
    int (*run)(struct cli *cli);     /* returns the exit status */
    bool offline;                    /* needs no node */
    enum cli_option_id offline_with; /* needs no node if this flag is given */
    bool changes_this_node;          /* so a mount must not stand in for the machine's node */
    struct {
        int min, max;
    } operands;
    struct {
        enum path_role role;
        int operand;               /* its index in cli->argv, */
        enum cli_option_id option; /* or the option that carries it */
    } path;
    int target_operand; /* the index of a second path, which the command creates; or 0 */
    struct option_use options[COMMAND_OPTIONS_MAX];
    const char *group; /* a heading in --help that begins with this command */
    const char *synopsis, *summary, *details;
    const char *examples[COMMAND_EXAMPLES_MAX];
};

extern const struct cli_option cli_options[CLI_OPTION_COUNT];
extern const struct command commands[]; /* ends with a NULL name */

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

/* Print the overview of all commands, the help of one command, and its usage line (help.c). */
void help_print_all(FILE *out);
void help_print_command(const struct command *command);
void help_print_usage(FILE *out, const struct command *command);
/* Both print that the command or option `word` does not exist, and suggest similar valid ones. */
void help_unknown_command(const char *word);
void help_unknown_option(const char *word);

#endif
