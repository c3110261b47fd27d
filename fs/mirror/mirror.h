/* The off-site mirror: its sender and its receiver (toystore-mirror(7)).
 *
 * Each function returns only after a complete success. After a failure, it prints the cause and
 * ends the process with the command's exit status (run_context.h). */
#ifndef TOYSTORE_FS_MIRROR_MIRROR_H
#define TOYSTORE_FS_MIRROR_MIRROR_H

#include "client/client.h"

struct send_options {
    const char *directory; /* clean path of the source directory in the store */
    const char *state_file;
    char **command;     /* argv of the command that starts the receiver; ends with NULL */
    uint64_t rate;      /* bandwidth limit in bytes per second; 0: none */
    uint32_t overwrite; /* --overwrite code, to replace another source's mirror; 0: none */
};

struct receive_options {
    const char *directory; /* clean path of the target directory in the store */
    bool discard_changes;
    bool promote;   /* true to fail over to this side, which needs no sender */
    bool lifecycle; /* with `promote`: true to activate the lifecycle rules of S3 buckets */
    bool demote;
    bool force;         /* with `demote`: true to demote even if this side was promoted last */
    uint32_t overwrite; /* --overwrite code, to replace another source's mirror; 0: none */
};

/* Mirrors the directory's current state, after finishing any interrupted transfer. */
void mirror_send(struct store_client *client, const struct send_options *options);
/* Runs `toystore receive`: updates a mirror from the sender on standard input and output, or with
 * options->promote, promotes the mirror for a failover. */
void mirror_receive(struct store_client *client, const struct receive_options *options);

#endif
