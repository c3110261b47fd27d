/* node_state_accessors: parts of the core's state, for files that include the file layer and
 * therefore cannot include the core. Call these functions on the node's thread. */
#ifndef TOYSTORE_FS_EMBED_NODE_STATE_ACCESSORS_H
#define TOYSTORE_FS_EMBED_NODE_STATE_ACCESSORS_H

#include "rules/layout.h"

struct toystore;

struct node_facts {
    /* The cluster's id in hex; "" until the node has joined. */
    char cluster[2 * CLUSTER_ID_SIZE + 1];
    bool is_storing;
    /* True while a path-based RPC request, such as CoordinateDelete, is in progress. */
    bool has_simple;
};

struct node_facts node_facts(struct toystore *node);
/* Returns true if this is the first live storage node, which runs the cluster-wide background
 * jobs. */
bool node_is_first(struct toystore *node);
/* Returns true if `session` belongs to a cluster member that is not known to be dead. */
bool node_knows_session(struct toystore *node, const struct session *session);
/* Sets whether the node refuses the path-based RPC requests, such as CoordinateDelete. */
void node_refuse_simple(struct toystore *node, bool refuses);
/* Sets the callback that returns true while the file layer has chunks left to free; see
 * clean_end_set_cleanups(). May be called before the node runs. */
void node_set_cleanups(struct toystore *node, bool (*has_cleanups)(void *arg), void *arg);
/* Sets the callback that reports this process's file locks; see report_set_locks(). */
void node_set_lock_report(struct toystore *node,
                          void (*write)(void *arg, struct slice from, struct buf *out), void *arg);
/* Sets the callback that reports the bytes of deleted data that stay on disk only for open files;
 * see report_set_kept_bytes(). */
void node_set_kept_bytes(struct toystore *node, bool (*read)(void *arg, uint64_t *ret), void *arg);

#endif
