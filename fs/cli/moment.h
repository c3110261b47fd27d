/* Snapshots on the command line: listing them, and selecting one by name, time or age. */
#ifndef TOYSTORE_CLI_MOMENT_H
#define TOYSTORE_CLI_MOMENT_H

#include "cli/cli.h"

#include <jansson.h>

/* The node's report: {"history", "now_us", "moments": [{"time", "us", "names"}]}, oldest snapshot
 * first. Returns NULL after printing the cause and setting cli->exit_status. */
json_t *moments_ask(struct cli *cli);
/* Switches the remote to the snapshot that `word` selects: a name, or a time or age as in
 * parse/when.h. Unless the word is that snapshot's name or exact time, standard error names the
 * choice. Returns false after printing the cause and setting cli->exit_status. */
bool moment_go_to(struct cli *cli, const char *word);
/* Prints that no snapshot exists yet. */
void moment_say_none(void);

/* The setting `history` (config.c). False: it was said why it is not known. */
bool history_is_on(struct cli *cli, bool *ret_on);
int history_turn(struct cli *cli, const char *word);
/* history, snapshot, undelete. */
int run_history(struct cli *cli);
int run_snapshot(struct cli *cli);
int run_undelete(struct cli *cli);

#endif
