/* What all parts of a run of `toystore mirror` or `toystore receive` share.
 *
 * Either side may be killed at any point, and the next run continues. An error therefore takes the
 * same path as a kill: run_stop() (client/fatal_exit.h) prints the cause and ends the process. The
 * functions of this directory that do I/O return only if they have succeeded, unless they say
 * otherwise. */
#ifndef TOYSTORE_FS_MIRROR_RUN_CONTEXT_H
#define TOYSTORE_FS_MIRROR_RUN_CONTEXT_H

#include "client/fatal_exit.h"
#include "mirror/mirror.h"
#include "vfs/mirror_snapshot_name.h"

#include <stdio.h>

struct run {
    struct store_client *client;
    const char *directory; /* normalized path of the mirrored directory in the store */
    /* Template for this side's snapshot names; the mirror's id, name.mirror, is 0 until known. */
    struct mirror_name name;
    char cluster[65];
    /* The options of `toystore receive`. Like `lock`, this is NULL on the sender. */
    const struct receive_options *options;
    struct receiver_lock *lock;
};

/* Initializes a mirror send or receive of `directory`. Exits if the cluster cannot mirror. */
void run_begin(struct run *run, struct store_client *client, const char *directory);

/* Arranges for the sender's exit status to be recorded in the cluster, for `toystore status`.
 * *mirror is read at the exit. NULL arguments turn the recording off. */
void run_record_end_of(const struct store_client *client, const struct send_options *options,
                       const uint32_t *mirror);
/* Records the sender's exit status in the cluster now, for a caller that skips run_exit(). */
void run_record_end(int status);

uint32_t run_random_id(void); /* returns a random id, which is never 0 */
uint64_t run_now_ms(void);    /* reads the monotonic clock */
/* Serves the connection to the node, and all timers, until *done. */
void run_until(const struct run *run, const bool *done);
void run_sleep(const struct run *run, unsigned ms);

#endif
