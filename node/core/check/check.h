/* check: the store's consistency check (fsck). It follows the live tree and every snapshot from
 * names to file records, pages and chunks, and reports what is lost, has too few copies, or is not
 * referenced (protocol/checks.md#invariants). A check changes no file. It stores its result, and
 * adds lost files to the record of losses. */
#ifndef TOYSTORE_CORE_CHECK_H
#define TOYSTORE_CORE_CHECK_H

#include "core/rpc/rpc.h"

struct checker *checker_new(void);
void checker_free(struct checker *checker);
/* Starts the schedule of automatic checks. Does nothing on a client. */
void checker_start(struct core *core);

void check_handle(struct core *core, const struct rpc_request *request);
void scan_handle(struct core *core, const struct rpc_request *request);
void writers_handle(struct core *core, const struct rpc_request *request);

/* Starts a check of the directory at `path`, whose entries are below `prefix`; both are empty for
 * the whole store. Returns its id, or 0 if too many checks are running. The check is abandoned
 * unless check_result() is called for it once a minute; a long check waits up to ten. */
uint64_t check_begin(struct core *core, struct slice path, struct slice prefix);

struct check_options {
    bool is_automatic;
    bool continues; /* true to resume from an interrupted check's checkpoint, if still valid */
    /* Reconnect token of the first check that this command started and then lost contact with, or
     * 0. */
    uint64_t earlier_token;
};
/* Like check_begin(), but the check stores checkpoints, unless another of its kind (automatic,
 * whole store, one directory) is running. */
uint64_t check_begin_lasting(struct core *core, struct slice path, struct slice prefix,
                             struct check_options options);

struct check_result {
    struct check_summary summary;
    /* Problems found, sorted by kind and path; incomplete if summary.truncated. */
    const struct check_finding *findings;
    size_t finding_count;
};
/* Returns the result of check `id`, borrowed until check_end(), or NULL while the check is
 * running. */
const struct check_result *check_result(struct core *core, uint64_t id);
/* Ends a check, and keeps its checkpoint for the next one. */
void check_end(struct core *core, uint64_t id);
/* Ends a check whose result has been reported. If the check was complete, the next check starts
 * anew. */
void check_end_reported(struct core *core, uint64_t id);

/* The stored result of the last check of the whole store, as this node has last read it. */
struct last_check {
    bool known;                   /* true once this node has read the stored result */
    struct check_summary summary; /* result of the last complete check; time_s 0: there was none */
    uint64_t removed;             /* number of members removed by force before that check */
    uint64_t failed_s; /* time at which a later check failed with `problem`; 0: none has */
    char problem[300];
};
const struct last_check *last_check(const struct core *core);
struct status_report;
/* Writes the fields of the report "status" about the last check. */
void last_check_report(const struct core *core, struct status_report *status);
/* Returns true if an automatic check should have been completed by now. */
bool check_is_overdue(const struct core *core);

#endif
