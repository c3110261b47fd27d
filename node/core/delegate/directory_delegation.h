/* directory_delegation: the holder's side of delegations (protocol/delegations.md#guarantees). A
 * mount with -o delegate works below a directory that it has just made without waiting for the
 * replicas. Its node answers from a table and publishes the changes in batches. The visitor's side
 * is in ask/delegation_recall.c. */
#ifndef TOYSTORE_CORE_DELEGATE_DIRECTORY_DELEGATION_H
#define TOYSTORE_CORE_DELEGATE_DIRECTORY_DELEGATION_H

#include "core/coord/coord.h"
#include "rules/directory_delegation.h"

struct delegations;
struct delegations *delegations_new(void);
void delegations_free(struct delegations *all);

/* Like ask_any(), for a request of the mount that holds delegations (REQUEST_OF_HOLDER). It may
 * call `done` before it returns. */
void delegate_ask(struct core *core, const struct toystore_request *request, ask_done_fn *done,
                  uint64_t handle);
/* Serves a lease recall. The reply for a delegated directory waits until its cached changes have
 * reached the replicas. */
void delegate_handle_recall(struct core *core, const struct rpc_request *request);
/* Ends this node's delegation of the directory at `key`. Returns true if it has one. */
bool delegate_end(struct core *core, struct slice key);

/* Makes every mount of the cluster publish the changes that it has cached under delegations, and
 * then calls `done`, never before it returns. The status is STATUS_UNPUBLISHED, with a message that
 * names the mount, if one does not publish within a lease term. Only one flush may run at a
 * time. */
void delegate_flush_all(struct core *core, ask_done_fn *done, uint64_t handle);

/* Calls `each` with the path of every change that the mount has reported as done, and that is not
 * known to be published. Causes no action, and so may also be called after the last step. */
typedef void delegate_path_fn(void *arg, struct slice path, const char *reason);
void delegate_each_unpublished(const struct core *core, delegate_path_fn *each, void *arg);

/* Returns true if some change cached under a delegation has not reached the replicas yet. */
bool delegate_has_backlog(const struct core *core);

/* While an unmount waits for the write-back of delegated changes, returns the time of its last
 * progress; else 0. No delegation begins during that wait, so the write-back is finite. */
uint64_t delegate_unmount_progress_us(const struct core *core);

struct status_report;
/* Adds the number of delegations and of unpublished changes to the status report. */
void delegate_report(const struct core *core, struct status_report *status);
/* Describes this mount's conflict files in `text`, and returns true, if any still exists. */
bool delegate_describe_conflicts(const struct core *core, char *text, size_t size);
/* Writes a health warning and returns true if this mount cannot publish its backlog. */
struct warning_line;
bool delegate_describe_stall(const struct core *core, struct warning_line *ret);

#endif
