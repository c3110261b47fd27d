/* toystore restore: extracts tar archives into the store; see toystore-backup(7). Each function
 * prints the cause of a failure, and returns an exit status. */
#ifndef TOYSTORE_FS_BACKUP_RESTORE_RESTORE_H
#define TOYSTORE_FS_BACKUP_RESTORE_RESTORE_H

#include "client/client.h"

struct restore_request {
    const char *source;    /* a local archive, a directory of archives, or "-" for standard input */
    const char *directory; /* target directory in the store; created if it is missing */
    const char *only;      /* the one clean path to restore from the archives; NULL: all */
    bool settings;         /* true to restore quotas and storage classes too */
    bool activates_rules;  /* true to activate the archived lifecycle rules of S3 buckets */
    /* True to go on after a gap in the chain, a wrong checksum or a failed member. */
    bool accepts_loss;
};

int restore_run(struct store_client *client, const struct restore_request *request);
/* Verifies the chain and the checksums of the archives at `source`. Needs no cluster. */
int restore_check(const char *source);

#endif
