/* unfinished_cleanups: the unfinished cleanups of a command
 * (fs/core/store/pending_file_cleanups.h). If its node stops right after a removal, the command
 * leaves the rest in the spool of this machine.
 */
#ifndef TOYSTORE_FS_CLIENT_CONNECTION_UNFINISHED_CLEANUPS_H
#define TOYSTORE_FS_CLIENT_CONNECTION_UNFINISHED_CLEANUPS_H

#include "client/connection/remote.h"

struct command_leftovers;

/* Starts tracking the unfinished cleanups of deleted files in all file systems on `remote`. */
struct command_leftovers *command_leftovers_begin(struct remote *remote);
/* Tries once to finish the cleanups of deleted files that this user's earlier processes saved on
 * this machine. */
void command_leftovers_sweep(struct command_leftovers *own, struct remote *remote);
/* Saves the unfinished cleanups of deleted files locally for a later process, and frees `own`.
 * Sends no request. */
void command_leftovers_end(struct command_leftovers *own);

#endif
