/* history: snapshots (PROTOCOL 12). This folder reads and changes the cluster's history settings,
 * seals minutes, takes and holds snapshots, checks reads of them, and expires them. The versions
 * themselves are kept by the replicas: see rules/old_versions.h and core/replica/retained.h. */
#ifndef TOYSTORE_CORE_HISTORY_H
#define TOYSTORE_CORE_HISTORY_H

#include "base/json.h"
#include "core/coord/coord.h"

struct history;
struct history *history_new(void);
void history_free(struct history *history);
/* Reads back a pair of TOYSTORE_META whose key begins with "history". */
void history_restore(struct core *core, struct slice key, struct slice value);
void history_start(struct core *core);
/* This node has founded a cluster, which starts with history on. */
void history_found(struct core *core);

/* Must run before each event: a process that was stopped may no longer believe that history is off.
 */
void history_on_step(struct core *core);
void history_on_view_changed(struct core *core);
/* A connection has closed: its holds end. */
void history_on_closed(struct core *core);

/* Serves TOYSTORE_SNAPSHOT, TOYSTORE_GET_AT and TOYSTORE_LIST_AT. `conn` is the client's
 * connection, or 0 for this process. Calls `done` exactly once, never before it returns. */
void history_ask(struct core *core, const struct toystore_request *request, uint64_t conn,
                 ask_done_fn *done, uint64_t handle);
/* Serves METHOD_SEAL. */
void history_handle_seal(struct core *core, const struct rpc_request *request);
/* Answers the report "moments" from settings that are read first. */
void history_handle_report(struct core *core, const struct rpc_request *request);

/* From local memory: parts of "status", and the report "moments". */
void history_report(const struct core *core, struct json *json);
void history_moments(struct core *core, struct json *json);
/* Each writes a sentence for `status` and returns true, or has nothing to say: the named snapshots
 * that take much of the disk, and the snapshots that were expired for lack of space. */
bool history_describe_named_space(const struct core *core, char *ret, size_t size);
bool history_describe_expiry(const struct core *core, char *ret, size_t size);

#endif
