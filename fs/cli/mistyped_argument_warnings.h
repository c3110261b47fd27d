/* Warnings about arguments of toystore(1) that are valid, but probably mistyped
 * (mistyped_values.h). The command still runs with the literal value, because a script may mean it.
 */
#ifndef TOYSTORE_FS_CLI_MISTYPED_ARGUMENT_WARNINGS_H
#define TOYSTORE_FS_CLI_MISTYPED_ARGUMENT_WARNINGS_H

#include "cli/command.h"

/* Prints a warning for each argument of the parsed command line that is probably mistyped. */
void suspicious_warn(const struct cli *cli, const struct command *command);

#endif
