/* node_thread: the embedding API's node object, and calls into the node's thread. */
#ifndef TOYSTORE_NODE_THREAD_H
#define TOYSTORE_NODE_THREAD_H

#include "startup/node.h"

#include "base/base.h"
#include "base/text.h"
#include "fs/core/chunks/transfer_queue.h"
#include "system/spool.h"

#include <pthread.h>

struct hold_watch;
struct announcer;
struct garbage_collector;
struct leftover_sweep;
struct open_census;

struct toystore {
    struct toystore *self; /* for the file layer's store_face */
    struct driver *driver;
    /* Its file system also deletes a file whose last name a client has removed. */
    struct leftover_sweep *sweep;
    struct announcer *announcer;
    struct open_census *census;
    struct garbage_collector *collector; /* NULL on a client */
    struct transfer_queues transfers;
    struct spool spool;                /* see node_leftovers.h */
    char *data;                        /* the data directory, or NULL */
    struct hold_watch *hold_watch;     /* NULL on a client */
    struct toystore_config log_config; /* only log and log_arg are set */
    pthread_t thread, runner;
    bool threaded;
    unsigned join_timeout_ms;
    char *secret_file; /* absolute path; NULL: authentication is off */
    struct text_stamp secret_seen;
    bool secret_is_polled; /* a timer is set to check the file for changes */
    unsigned keys_ms;      /* the age of this node's own keys */

    pthread_mutex_t mutex; /* guards what follows */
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
/* Whether the caller runs on the node's thread. */
bool node_on_own_thread(struct toystore *node);
/* Runs `call` on the node's thread and waits for it. While the node is not running, `call` runs on
 * the caller's thread. */
void node_call_on_thread(struct toystore *node, void (*call)(void *arg), void *arg);

#endif
