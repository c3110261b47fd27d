/* toystore restore: makes files from archives. */
#ifndef TOYSTORE_CLI_BACKUP_RESTORE_H
#define TOYSTORE_CLI_BACKUP_RESTORE_H

#include "cli/client/remote.h"
#include "transfer/vfs.h"

struct restore_request {
    const char *command;   /* for messages */
    const char *source;    /* a local archive, a directory of archives, or "-" */
    const char *directory; /* in the store; created if it is missing */
    const char *only;      /* a clean path in the archives (selection.h); NULL: all */
    enum vfs_existing existing;
};

/* Restores the archive, or directory of archives, request->source into request->directory in the
 * store. Returns an exit status. EXIT_INDETERMINATE: the cluster stopped answering after a part had
 * been restored. */
int restore_archives(struct remote *remote, const struct restore_request *request);

#endif
