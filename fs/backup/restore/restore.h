/* toystore restore: extracts tar archives into the store; see toystore-backup(7). Each function
 * prints the cause of a failure, and returns an exit status. */
#ifndef TOYSTORE_FS_BACKUP_RESTORE_H
#define TOYSTORE_FS_BACKUP_RESTORE_H

#include "client/client.h"

struct restore_request {
    const char *source;    /* a local archive, a directory of archives, or "-" */
    const char *directory; /* in the store; created if it is missing */
    const char *only;      /* a clean path in the archives (selection.h); NULL: all */
    bool settings;         /* also restores quotas and classes */
    bool activates_rules;  /* the archived lifecycle rules of buckets */
    bool accepts_loss;     /* a gap, a wrong checksum or a failed member does not end the chain */
};

int restore_run(struct store_client *client, const struct restore_request *request);
/* Verifies the chain and the checksums of the archives at `source`. Needs no cluster. */
int restore_check(const char *source);

#endif
