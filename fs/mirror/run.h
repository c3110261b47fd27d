/* What all parts of a run of `toystore mirror` or `toystore receive` share.
 *
 * Either side may be killed at any point, and the next run continues. An error therefore takes the
 * same path as a kill: run_stop() prints the cause and ends the process. The functions of this
 * directory that do I/O return only if they have succeeded, unless they say otherwise. */
#ifndef TOYSTORE_FS_MIRROR_RUN_H
#define TOYSTORE_FS_MIRROR_RUN_H

#include "client/progress.h"
#include "cli/cli.h"
#include "vfs/mirror_name.h"

#include <stdio.h>

struct run {
    struct cli *cli;
    const char *directory;   /* a normalized key */
    struct mirror_name name; /* of this side's snapshots; `mirror` is 0 until it is known */
    char cluster[65];
    struct receiver_lock *lock; /* the receiver's; NULL on the sender */
};

/* Fills in `run` for the directory in cli->argv[1], and checks that the cluster can mirror. */
void run_begin(struct run *run, struct cli *cli);

/* From now on, the end of the process is recorded as that of a run of the sender whose mirror has
 * the id *mirror by then. With NULL, nothing is recorded. */
void run_record_end_of(const struct cli *cli, const uint32_t *mirror);
/* Records the end now, for a caller that does not end with run_exit(). */
void run_record_end(int status);

/* Prints "toystore: OBJECT: MESSAGE" and ends the process with `status`. */
_Noreturn void run_stop(int status, const char *object, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Ends the process after a failure that has been printed. */
_Noreturn void run_exit(int status);
_Noreturn void run_stop_disconnected(const struct run *run);

/* The progress bar of this process. run_stop() ends its line. */
extern struct progress run_progress;

uint32_t run_random_id(void); /* never 0 */
uint64_t run_now_ms(void);    /* monotonic */
/* Serves the connection to the node, and all timers, until *done. */
void run_until(const struct run *run, const bool *done);
void run_sleep(const struct run *run, unsigned ms);

/* Run `toystore mirror` and `toystore receive`. Each returns the exit status. */
int run_mirror(struct cli *cli);
int run_receive(struct cli *cli);
/* Returns the message for a wrong combination of their options, or NULL. */
const char *mirror_usage_problem(const struct cli *cli);
const char *receive_usage_problem(const struct cli *cli);

#endif
