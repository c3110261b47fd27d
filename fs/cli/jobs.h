/* Runs functions in parallel child processes, under one deadline. A child may block on anything: a
 * paused member, a name server, or a mount that hangs (see local_call.c). */
#ifndef TOYSTORE_CLI_JOBS_H
#define TOYSTORE_CLI_JOBS_H

#include "base/buf.h"

/* Runs in the child, which has only standard output and standard error. Returns its exit status. */
typedef int job_fn(const void *arg);

struct job {
    char *name;
    job_fn *run;
    const void *arg;
    struct buf output, errors; /* what it has printed, also if it did not end */
    int status;                /* its exit status, or a negative errno: -ETIME at the deadline */
};

struct jobs {
    struct job *items;
    size_t count;
};

/* Adds a job that will call run(arg) in a child process. Copies `name`, and borrows `arg`. */
void jobs_add(struct jobs *jobs, const char *name, job_fn *run, const void *arg);
/* Starts the jobs in their order, and returns when all have ended, or after `timeout_ms`. The
 * caller must have no other threads. */
void jobs_run(struct jobs *jobs, unsigned timeout_ms);
void jobs_free(struct jobs *jobs);
/* Returns why a job has failed, usually its last message. The result lasts like those of quote.h.
 */
const char *job_failure(const struct job *job);
/* For a job_fn: prints the cause of its failure, and returns an exit status. */
int job_fail(const char *cause);

#endif
