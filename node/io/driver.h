/* driver: carries out a core's actions on libuv (sockets, datagrams, timers, the store) and feeds
 * the results back as events. The simulator is the other driver of the same core.
 *
 * One loop, one thread: whoever calls driver_run. All commits of a turn become one store write;
 * durable ones wait for a sync on the thread pool, one sync serving many. All frames of a turn to
 * one peer leave in one write. */
#ifndef TOYSTORE_IO_DRIVER_H
#define TOYSTORE_IO_DRIVER_H

#include "core/core.h"

struct driver;
struct guard;

struct driver_options {
    struct core_config core;      /* rpc and gossip are filled in from what was bound */
    struct toystore_store *store; /* NULL: a client; closed by driver_free */
    const char *data;             /* the data directory for the full-disk check; NULL: none */
    const char *const *disks;     /* the paths of --disk, then NULL; NULL: none. Only driver_new()
                                     reads them */
    bool (*disk_is_unmounted)(const char *path); /* see struct mount_notes; may be NULL */
    void (*disk_note_mount)(const char *path);
    /* Records the active protocol version in `data`, once the store has it durably. Called again
     * after a negative errno. May be NULL. */
    int (*note_protocol)(const char *data, unsigned version);
    /* Records in `data` that the core has stopped as a duplicate (-ESTALE), and appends the remedy
     * to `reason`. May be NULL. */
    void (*note_duplicate)(const char *data, char *reason, size_t reason_size);
    char host[HOST_SIZE_MAX];     /* numeric address to bind; may be a wildcard */
    char host_here[HOST_SIZE_MAX]; /* to listen on as well, where that can be done; "": none */
    const char *host_given;       /* as in the seeds, perhaps: a name; may be NULL */
    uint16_t rpc_port, gossip_port;
    /* Where others connect. "" and 0: where the node listens. */
    char advertised[HOST_SIZE_MAX];
    uint16_t advertised_rpc_port, advertised_gossip_port;
    const char *advertise_given; /* like host_given */
    bool pick_rpc_port, pick_gossip_port; /* when taken, take a free one instead */
    /* On the loop's thread. */
    void (*log)(void *arg, int level, const char *line);
    void (*member)(void *arg, enum toystore_event_type type, const struct toystore_member *member);
    void (*ready)(void *arg);
    /* A client's request has taken `name` from a file in chunks. */
    void (*unnamed)(void *arg, const struct toystore_op *file, struct slice name);
    /* Carries out a simple put or delete with the file layer; `done` once, never from inside. */
    void (*file_request)(void *arg, const struct toystore_request *request, toystore_done_fn *done,
                         void *done_arg);
    /* Publishes the changes that the file layer has deferred; `done` once, never from inside. */
    void (*publish)(void *arg, void (*done)(void *done_arg), void *done_arg);
    /* Like `publish`, for the file layer's reports to the counters of quotas. */
    void (*report_usage)(void *arg, void (*done)(void *done_arg), void *done_arg);
    /* Somebody else has changed something in a directory that is followed. */
    void (*changed)(void *arg, const struct toystore_changed *changed);
    void *arg;
};

/* Binds the ports (TCP rpc; UDP and TCP gossip); nothing runs yet. Takes the store over, also when
 * it fails. -EADDRINUSE and others with a message that names the option. */
int driver_new(const struct driver_options *options, struct driver **ret_driver, char *error,
               size_t error_size);
/* From now on nobody gets in without the secret. Before driver_run, or on the loop's thread in the
 * place of another guard; takes it over. */
void driver_guard(struct driver *driver, struct guard *guard);
/* Starts the core and runs until driver_stop or until the core stops itself; 0, or the core's
 * reason (negative errno; driver_stop_reason has the words). Requests still under way at the end
 * are answered STOPPING; before that, the core has said goodbye and the store is synced. */
int driver_run(struct driver *driver);
void driver_stop(struct driver *driver); /* any thread, any signal handler */
const char *driver_stop_reason(const struct driver *driver);
void driver_free(struct driver *driver); /* not while it runs */

struct core *driver_core(struct driver *driver); /* for reports, on the loop's thread */
/* The core hears what its disk is like now; on the loop's thread. */
void driver_measure(struct driver *driver);
const char *driver_host(const struct driver *driver); /* the advertised address */
uint16_t driver_rpc_port(const struct driver *driver);
uint16_t driver_gossip_port(const struct driver *driver);

/* Runs `call` on the loop's thread, soon; any thread. -ESHUTDOWN once it has stopped: then `call`
 * is not called. What was accepted is called, at the latest while driver_run ends. */
int driver_post(struct driver *driver, void (*call)(void *arg), void *arg);

/* The rest only on the loop's thread, or before driver_run. */
int driver_submit(struct driver *driver, const struct toystore_request *request,
                  toystore_done_fn *done, void *arg);
int driver_watch(struct driver *driver, int fd, void (*ready)(void *arg, int fd), void *arg);
uint64_t driver_after(struct driver *driver, unsigned ms, void (*fire)(void *arg), void *arg);
void driver_cancel(struct driver *driver, uint64_t timer);

#endif
