/* Snapshots on the command line: listing them, and selecting one by name, time or age. */
#ifndef TOYSTORE_FS_CLI_SNAPSHOT_TIME_H
#define TOYSTORE_FS_CLI_SNAPSHOT_TIME_H

#include "cli/cli.h"

#include <jansson.h>

/* Fetches the list of snapshots from the node: {"history", "now_us", "moments": [{"time", "us",
 * "names"}]}, oldest snapshot first. On failure, or if history is off, returns NULL after printing
 * the cause and setting cli->exit_status. */
json_t *snapshots_fetch(struct cli *cli);
/* Prints why the list of snapshots (the report "moments") could not be fetched, and returns the
 * exit status. */
int snapshots_print_failure(enum toystore_status status, const char *text);
/* Switches the remote to the snapshot that `word` selects: a name, or a time or age as in
 * parse/when.h. Unless the word is that snapshot's name or exact time, standard error names the
 * choice. Returns false after printing the cause and setting cli->exit_status. */
bool snapshot_switch_to(struct cli *cli, const char *word);
/* Returns true if `word` is the name of a snapshot, a time or an age. */
bool snapshot_may_be_meant(struct cli *cli, const char *word);
/* Prints that no snapshot exists yet. */
void snapshots_print_none(void);

/* Keeps the snapshot at `time_us` from expiring until the command ends, and makes the connection
 * read from it. Returns false after printing the cause and setting cli->exit_status. */
bool snapshot_hold_and_switch(struct cli *cli, uint64_t time_us);
/* Takes an unnamed snapshot of now, holds it until the command ends, and switches the remote to it.
 * If a storage node does not answer, prints that and waits for the next full minute. Returns false
 * with the reason in `why`, which is empty if history is off. */
bool snapshot_take_and_switch(struct cli *cli, char *why, size_t why_size);

/* Takes a named snapshot as `toystore snapshot` does, but prints only failures and delays. Returns
 * the exit status. */
int snapshot_take_named(const struct cli *cli, char *name, uint64_t *ret_time_us);

/* Run `toystore history`, `snapshot` and `undelete`. Each returns the exit status. */
int run_history(struct cli *cli);
int run_snapshot(struct cli *cli);
const char *snapshot_usage_problem(const struct cli *cli); /* or NULL */
int run_undelete(struct cli *cli);

#endif
