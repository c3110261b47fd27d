/* repair: a round of repair at every storing member that can be reached, with its progress. */
#ifndef TOYSTORE_FS_REPAIR_H
#define TOYSTORE_FS_REPAIR_H

#include "client/connection/remote.h"

/* How long a repair waits for a storage node that is listed as dead, or that fails its check. */
enum { REPAIR_RETURN_S = 10 };

/* Finds the members by `remote`, whose address is `node`. Returns an exit status: 0 all is compared
 * and read, 1 something could not be, 3 no answer. */
int repair_run(struct remote *remote, const char *node, bool json);
/* Tells the storage nodes that the repair has been reported, so that the next one starts anew. */
void repair_close(struct remote *remote);

#endif
