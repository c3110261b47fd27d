/* options: node options from one table (toystore/options.def), for command lines, --config files
 * and the embedding API. */
#ifndef TOYSTORE_OPTIONS_H
#define TOYSTORE_OPTIONS_H

#include <toystore/toystore.h>

/* Which line of options.def an option is: its bit in toystore_config.given. */
enum option_index {
#define OPTION(field, name, type, default, low, high, argument, help) OPTION_##field,
#include <toystore/options.def>
#undef OPTION
    OPTION_COUNT
};

static inline bool option_given(const struct toystore_config *config, enum option_index option)
{
    return (config->given >> option & 1u) != 0;
}

enum { OPTIONS_NOTES_MAX = 16 };

/* What struct toystore_config, which keeps its size, has no room for. Beside --config FILE. */
struct options_more {
    const char *file; /* --config, of the command line */
    char *secret_file, *http_cert, *s3_cert;
    char *http, *s3; /* [ADDR:]PORT */
    char *s3_domain;
    char *advertise;
    char **disks; /* absolute paths, then NULL; NULL: none */
    unsigned advertise_rpc_port, advertise_gossip_port, expect; /* 0: not given */
    unsigned cache_mib;                                         /* 0: not given */
    enum { FLAG_NOT_GIVEN, FLAG_NO, FLAG_YES } witness;
    char *notes[OPTIONS_NOTES_MAX]; /* warnings of the parser, such as of a repeated option */
    size_t note_count;
};

void options_more_free(struct options_more *more);

/* Takes one node option from argv at *at (`--name value`, `--name=value` or `--flag`), and moves
 * *at to its last word. 1: taken; 0: not a node option; -EINVAL: wrong, `error` names it.
 * `--config FILE` is noted: options_finish reads it. */
int options_take(struct toystore_config *config, struct options_more *more, int argc, char **argv,
                 int *at, char *error, size_t error_size);
/* Reads the file, if there is one, below what the command line gave, then checks the whole. */
int options_finish(struct toystore_config *config, struct options_more *more, char *error,
                   size_t error_size);
/* Like toystore_new(), and also applies the options in `more` that concern the node (libtoystore.c). */
int node_new(const struct toystore_config *config, const struct options_more *more,
             struct toystore **ret_node, char *error, size_t error_size);
/* Calls `warn` with a line for each value that is valid, but probably not what the user meant. Call
 * it right after options_finish(), before the working directory or a path in `config` changes. */
typedef void options_warning_fn(void *arg, const char *line);
void options_warn(const struct toystore_config *config, const struct options_more *more,
                  options_warning_fn *warn, void *arg);
/* The table as lines of --help. */
void options_help(void (*line)(const char *text));

#endif
