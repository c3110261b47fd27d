/* Snapshots on the command line: listing them, and selecting one by name, time or age. */
#ifndef TOYSTORE_CLI_SNAPSHOT_TIME_H
#define TOYSTORE_CLI_SNAPSHOT_TIME_H

#include "cli/cli.h"

#include <jansson.h>

/* The node's report: {"history", "now_us", "moments": [{"time", "us", "names"}]}, oldest snapshot
 * first. Returns NULL after printing the cause and setting cli->exit_status. */
json_t *moments_ask(struct cli *cli);
/* Prints why the report "moments" has failed, and returns the exit status. */
int moments_say_unreadable(enum toystore_status status, const char *text);
/* Switches the remote to the snapshot that `word` selects: a name, or a time or age as in
 * parse/when.h. Unless the word is that snapshot's name or exact time, standard error names the
 * choice. Returns false after printing the cause and setting cli->exit_status. */
bool moment_go_to(struct cli *cli, const char *word);
/* Prints that no snapshot exists yet. */
void moment_say_none(void);

/* Holds the snapshot with this "us" until the command ends, and switches the remote to it. Returns
 * false after printing the cause and setting cli->exit_status. moment_go_to() holds too. */
bool moment_hold(struct cli *cli, uint64_t time_us);
/* Takes an unnamed snapshot of now, holds it until the command ends, and switches the remote to it.
 * If a storage node does not answer, prints that and waits for the next full minute. Returns false
 * with the reason in `why`, which is empty if history is off. */
bool moment_take(struct cli *cli, char *why, size_t why_size);

/* The commands; they return the exit status. */
int run_history(struct cli *cli);
int run_snapshot(struct cli *cli);
int run_undelete(struct cli *cli);

#endif
