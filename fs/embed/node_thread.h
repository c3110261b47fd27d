/* node_thread: the embedding API's node object, and calls into the node's thread. */
#ifndef TOYSTORE_FS_EMBED_NODE_THREAD_H
#define TOYSTORE_FS_EMBED_NODE_THREAD_H

#include "startup/node.h"

#include "base/base.h"
#include "base/text_file.h"
#include "fs/core/chunks/transfer_queue.h"
#include "system/undelivered_data_spool.h"

#include <pthread.h>

struct hold_watch;
struct announcer;
struct garbage_collector;
struct leftover_sweep;
struct open_census;

struct toystore {
    /* Points to this struct; the file layer's backend (store_face) keeps its address. */
    struct toystore *self;
    struct driver *driver;
    /* Retries unfinished cleanups of deleted files in the background. Its own file system instance
     * also deletes a file whose last name a client has removed. */
    struct leftover_sweep *sweep;
    struct announcer *announcer;
    struct open_census *census;
    /* Deletes unused chunks; NULL on a node that stores no data. */
    struct garbage_collector *collector;
    struct transfer_queues transfers;
    struct spool spool; /* local file that saves unfinished cleanups; see node_pending_cleanups.h */
    char *data;         /* path of the node's data directory, or NULL */
    /* Watches the file that holds back upgrades; NULL on a node that stores no data. */
    struct hold_watch *hold_watch;
    struct toystore_config log_config; /* the logging callback; only `log` and `log_arg` are set */
    pthread_t thread, runner;
    bool threaded;
    unsigned join_timeout_ms;
    char *secret_file; /* absolute path of the cluster secret; NULL: authentication is off */
    struct text_stamp secret_seen;
    bool secret_is_polled; /* true if a timer checks the secret file for changes */
    unsigned keys_ms;      /* time since this node last generated its authentication keys */

    pthread_mutex_t mutex; /* guards all fields below it */
    pthread_cond_t changed;
    bool running, ready, stopped;
    int stop_status;
    toystore_event_fn *event;
    void *event_arg;
    toystore_change_fn *change;
    void *change_arg;
};

/* Writes one line to the node's log. */
void node_log(struct toystore *node, int level, const char *line);
/* Returns true if the caller runs on the node's thread. */
bool node_on_own_thread(struct toystore *node);
/* Runs `call` on the node's thread and waits for it. While the node is not running, `call` runs on
 * the caller's thread. */
void node_call_on_thread(struct toystore *node, void (*call)(void *arg), void *arg);

#endif
