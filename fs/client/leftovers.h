/* leftovers: the unfinished cleanups of a command (fs/core/store/leftovers.h). If its node stops
 * right after a removal, the command leaves the rest in the spool of this machine. */
#ifndef TOYSTORE_FS_CLIENT_LEFTOVERS_H
#define TOYSTORE_FS_CLIENT_LEFTOVERS_H

#include "client/remote.h"

struct command_leftovers;

/* Makes the file systems on `remote` note their cleanups. */
struct command_leftovers *command_leftovers_begin(struct remote *remote);
/* Tries once to finish what earlier processes of this user have left in the spool. */
void command_leftovers_sweep(struct command_leftovers *own, struct remote *remote);
/* Spools what is unfinished, and frees `own`. Sends no request. */
void command_leftovers_end(struct command_leftovers *own);

#endif
