/* node_pending_cleanups: the unfinished cleanups of a process with a node
 * (fs/core/store/pending_file_cleanups.h), at its start and its end. Those that remain at the end
 * go into a spool (undelivered_data_spool.h), from which a later node or command on this machine
 * takes them.
 *
 * Except for the first two, these functions block. Call them on one thread, not the node's. */
#ifndef TOYSTORE_FS_EMBED_NODE_PENDING_CLEANUPS_H
#define TOYSTORE_FS_EMBED_NODE_PENDING_CLEANUPS_H

#include "system/undelivered_data_spool.h"

struct leftovers;
struct toystore;

static inline struct spool_place leftovers_spool_place(const char *cluster, const char *data)
{
    return (struct spool_place){".leftovers", cluster, data, (size_t)1 << 30};
}

/* Returns the node's list of unfinished cleanups of deleted or replaced files, which its file
 * systems share. */
struct leftovers *node_leftovers(struct toystore *node);

/* Makes the node report the chunks of all files open in this process as in use, when the sweep for
 * orphaned chunks asks (InUse requests). Call it before the node runs, and only if the process
 * stores no chunks by other means. */
void node_report_open_files(struct toystore *node);

/* Takes over the unfinished cleanups of deleted files that exited processes have saved locally.
 * Call it about once a second. */
void node_leftovers_update(struct toystore *node);

enum node_ending { NODE_STOPS, NODE_HANDS_OVER };
/* Prepares the node to stop: refuses further path-based RPC (Coordinate) requests, and waits until
 * the file systems have done their background work. Gives up after `limit_ms`, or when the cluster
 * does not answer. */
void node_leftovers_finish(struct toystore *node, enum node_ending ending, unsigned limit_ms);
/* Undoes the preparation to stop (node_leftovers_finish()), after a new process has failed to take
 * over from this one. */
void node_leftovers_resume(struct toystore *node);
/* Saves the unfinished cleanups of deleted files locally, for a later process to finish. */
void node_leftovers_save(struct toystore *node);

#endif
