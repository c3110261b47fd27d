/* Runs functions in parallel child processes, under one deadline. A child may block on anything: a
 * paused member, a name server, or a mount that hangs (see syscall_timeout.c). */
#ifndef TOYSTORE_FS_CLI_CHILD_PROCESS_JOBS_H
#define TOYSTORE_FS_CLI_CHILD_PROCESS_JOBS_H

#include "base/buf.h"

/* The body of a job. It runs in a child process that has only standard output and standard error
 * open, and returns that process's exit status. */
typedef int job_fn(const void *arg);

struct job {
    char *name;
    job_fn *run;
    const void *arg;
    /* The child's standard output and error so far, even if it timed out. */
    struct buf output, errors;
    int status; /* the child's exit status, or a negative errno: -ETIME at the deadline */
};

struct jobs {
    struct job *items;
    size_t count;
};

/* Adds a job that will call run(arg) in a child process. Copies `name`, and borrows `arg`. */
void jobs_add(struct jobs *jobs, const char *name, job_fn *run, const void *arg);
/* Starts the jobs in order, in parallel child processes, and returns when all have ended, or after
 * `timeout_ms`. The caller must have no other threads. */
void jobs_run(struct jobs *jobs, unsigned timeout_ms);
void jobs_free(struct jobs *jobs);
/* Returns why a job has failed, usually its last message, as a temporary string (name_quoting.h).
 */
const char *job_failure(const struct job *job);
/* Prints `cause` from within a failing job, and returns the exit status for the job to return. */
int job_fail(const char *cause);

#endif
