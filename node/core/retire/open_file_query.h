/* open_file_query: asks every member, mounts included, whether it has a file open and whether some
 * sessions still live there. The sweep needs both before it deletes chunks
 * (protocol/orphaned-chunks.md#deleting-a-chunk). */
#ifndef TOYSTORE_CORE_RETIRE_OPEN_FILE_QUERY_H
#define TOYSTORE_CORE_RETIRE_OPEN_FILE_QUERY_H

#include "core/rpc/rpc.h"

enum { IN_USE_SESSIONS_MAX = 64 };

struct in_use {
    bool answered; /* true if every member replied; otherwise the other fields are invalid */
    /* True if no mount can have been missed: some storage node has run for so long that every mount
     * has found it or would have been retired, or the cluster has never restarted. Mounts are not
     * stored on disk. */
    bool knows_mounts;
    bool open;
    uint64_t alive; /* bit i: the i-th session belongs to a running member or a connected command */
    uint64_t finished; /* bit i: the i-th session is a mount with nothing to publish in the file */
};

/* Returns the storage nodes, and the clients that have neither left nor been cut off (fenced). The
 * caller frees the array. */
node_id *in_use_members(const struct core *core, size_t *ret_count);

/* Asks all members whether they have `file` open, and which of `sessions` are alive. Calls `done`
 * exactly once, never before it returns; pass its answers to in_use_evaluate(). */
void in_use_ask(struct core *core, const struct op_id *file, const struct session *sessions,
                size_t count, members_done_fn *done, uint64_t handle);
struct in_use in_use_evaluate(const struct rpc_answer *answers, size_t count);

/* Serves METHOD_IN_USE: replies whether the file is open here, and which sessions are alive
 * here. */
void in_use_handle(struct core *core, const struct rpc_request *request);

/* Sets the callback that returns whether this process has a file open. `is_open` runs inside
 * core_step(), and must not call into the node. NULL: the process has no open files. */
typedef bool in_use_open_fn(void *arg, const struct toystore_op *file);
void in_use_set_open_files(struct core *core, in_use_open_fn *is_open, void *arg);

#endif
