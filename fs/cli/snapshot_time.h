/* Selects a snapshot on the command line, by name, time or age. */
#ifndef TOYSTORE_FS_CLI_SNAPSHOT_TIME_H
#define TOYSTORE_FS_CLI_SNAPSHOT_TIME_H

#include "cli/cli.h"
#include "client/settings/snapshots.h"

/* Makes the command's connection read from the snapshot that `word` selects: a name, or a time or
 * age as in parse/time_and_duration.h. Unless the word is that snapshot's name or exact time,
 * prints the choice to standard error. Returns false after printing the cause and setting
 * cli->client.exit_status. */
bool snapshot_switch_to(struct cli *cli, const char *word);
/* Returns true if `word` is the name of a snapshot, a time or an age. */
bool snapshot_may_be_meant(struct cli *cli, const char *word);
/* Prints that no snapshot exists yet. */
void snapshots_print_none(void);

/* Run `toystore history`, `snapshot` and `undelete`. Each returns the exit status. */
int run_history(struct cli *cli);
int run_snapshot(struct cli *cli);
/* Why the arguments of `toystore snapshot` are invalid, or NULL. */
const char *snapshot_usage_problem(const struct cli *cli);
int run_undelete(struct cli *cli);

#endif
