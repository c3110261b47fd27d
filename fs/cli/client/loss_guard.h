/* loss_guard: keeps a mirror or an incremental backup from passing on a loss as a deletion.
 *
 * A file whose data is lost is still listed, and fails the copy by being unreadable. A loss that
 * names no path may have taken the names themselves, which looks exactly like a deletion. */
#ifndef TOYSTORE_CLI_CLIENT_LOSS_GUARD_H
#define TOYSTORE_CLI_CLIENT_LOSS_GUARD_H

#include "cli/cli.h"

/* Returns EXIT_DONE if the current record of losses has no loss without paths. Otherwise prints the
 * reason, and returns EXIT_NO, or EXIT_NO_QUORUM if the record cannot be read. `copy` is "mirror"
 * or "backup". Call it again after listing the files: a loss can also happen during the listing. */
int loss_guard_check(struct cli *cli, const char *copy);
/* Reads the current record of losses, and prints nothing. With TOYSTORE_OK, *ret_number is the last
 * loss without paths, or 0 if there is none. */
enum toystore_status loss_guard_find(struct cli *cli, unsigned long long *ret_number);

#endif
