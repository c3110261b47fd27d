/* The off-site mirror: its sender and its receiver (toystore-mirror(7)).
 *
 * Each function returns only after a complete success. After a failure, it prints the cause and
 * ends the process with the command's exit status (run.h). */
#ifndef TOYSTORE_FS_MIRROR_MIRROR_H
#define TOYSTORE_FS_MIRROR_MIRROR_H

#include "client/client.h"

struct send_options {
    const char *directory; /* a clean path in the store */
    const char *state_file;
    char **command;     /* starts the receiver; ends with NULL */
    uint64_t rate;      /* the limit in bytes per second, or 0 */
    uint32_t overwrite; /* see overwrite_code_parse(); 0: none */
};

struct receive_options {
    const char *directory; /* a clean path in the store */
    bool discard_changes;
    bool promote;   /* fails over, and needs no sender */
    bool lifecycle; /* with `promote`: activates the lifecycle rules of buckets */
    bool demote;
    bool force;         /* with `demote`: even if this side was promoted last */
    uint32_t overwrite; /* as for the sender */
};

/* Mirrors the directory's current state, after finishing any interrupted transfer. */
void mirror_send(struct store_client *client, const struct send_options *options);
/* Runs `toystore receive`: updates a mirror from the sender on standard input and output, or with
 * options->promote, promotes the mirror for a failover. */
void mirror_receive(struct store_client *client, const struct receive_options *options);

#endif
