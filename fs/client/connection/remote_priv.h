/* The private state of a command's connection to a node (remote.h), and its internal functions. */
#ifndef TOYSTORE_FS_CLIENT_CONNECTION_REMOTE_PRIV_H
#define TOYSTORE_FS_CLIENT_CONNECTION_REMOTE_PRIV_H

#include "client/connection/remote.h"

#include "base/list.h"
#include "base/map.h"
#include "rules/layout.h"
#include "wire/frame.h"

/* A request in flight, and the callback for its reply. */
struct pending {
    struct list link;
    uint32_t id;
    void (*answered)(struct pending *pending, const struct frame *frame);
    toystore_done_fn *done;
    void *done_arg;
    bool is_change; /* true if the request writes, so a lost reply leaves its outcome unknown */
};

/* An estimate of the cluster's wall clock, from the replies to Hello requests (remote_clock.c). */
struct remote_clock {
    bool is_known, is_asking;
    int64_t boot_ns;  /* the cluster's time when this machine's CLOCK_BOOTTIME was 0 */
    int64_t asked_ns; /* CLOCK_BOOTTIME when the last Hello request was sent */
};

struct remote {
    int fd;
    struct tls *tls;   /* TLS state; NULL if the cluster has no shared secret */
    struct buf sealed; /* outgoing bytes after TLS encryption */
    uint64_t connected_ms;
    struct session session;
    uint64_t sequence, timers;
    uint32_t ids;
    uint32_t protocol; /* the cluster's active protocol version, as the node last reported it */
    char cluster[2 * CLUSTER_ID_SIZE + 1]; /* the cluster's id, in hexadecimal */
    struct open_census *census;
    struct leftovers *leftovers; /* unfinished cleanups of deleted files; NULL: not tracked */
    struct remote_clock clock;
    struct buf in, out;
    size_t sent; /* bytes of the output buffer already written to the socket */
    bool strict;
    unsigned patience_ms;   /* how long the node may take to answer; 0: the default */
    uint64_t silent_ns;     /* time spent waiting for the node since its last progress */
    uint64_t written_bytes; /* total bytes written to the socket */
    /* Total bytes delivered to the node when their growth last restarted the reply timeout. */
    uint64_t delivered_bytes;
    /* True if a lost connection fails all pending requests, so that their operations complete; see
     * remote_unwind_when_lost(). */
    bool unwinds;
    /* Time added to the clock to fire timers early after the connection was lost. */
    uint64_t skipped_ns;
    uint64_t at_us; /* time of the snapshot that requests read; 0: the current data */
    struct frame_scanner scanner;
    struct list pending, timers_set;
    /* Queued gets that identical ones can share: encoded parameters -> struct shared_get. */
    struct map unsent_gets;
    char node[300]; /* the node's address, as the caller gave it */
    char error[200];
};

/* Queues a request, which remote_run() sends. The caller sets the callback in the result. */
struct pending *remote_send(struct remote *remote, enum wire_method method, struct slice params);
/* Marks the connection as unusable, with `why` as its error message, and returns false. */
bool remote_lost(struct remote *remote, const char *why);
/* Ignores the late reply to a request whose callback argument `done_arg` is about to be freed. */
void remote_forget(struct remote *remote, const void *done_arg);
/* Like remote_run() for one request, but forgets the request if the wait fails. */
bool remote_await_reply(struct remote *remote, const bool *finished, const void *done_arg);
/* Marks the connection unusable because a request could not be submitted. Returns false. */
bool remote_submit_failed(struct remote *remote, int error);
/* Like remote_lost(), for a refusal by the node, which no retry can overcome. */
bool remote_turned_away(struct remote *remote, const char *why);

/* Returns the socket and the poll(2) events that the connection waits for. */
struct pollfd remote_poller(struct remote *remote);
/* Reads and writes the socket, and calls the callbacks of replies. Returns false if the connection
 * is lost. */
bool remote_on_events(struct remote *remote, short events);
/* Fails the oldest request in flight. Returns false if there is none. */
bool remote_fail_oldest(struct remote *remote);

/* Returns the time for the connection's timers. This and the next two functions implement struct
 * store_face; `arg` is the struct remote. */
uint64_t remote_now_ns(void *arg);
uint64_t remote_after(void *arg, unsigned ms, void (*fire)(void *fire_arg), void *fire_arg);
void remote_cancel(void *arg, uint64_t timer);
void remote_free_timers(struct remote *remote);

bool remote_say_hello(struct remote *remote);
/* Requests the cluster's time with a Hello if our estimate is stale. Does not await the reply. */
void remote_refresh_clock(struct remote *remote);

int64_t remote_clock_wall_ns(const struct remote_clock *clock);
bool remote_clock_is_stale(const struct remote_clock *clock);
/* Records when a Hello request is sent, so that its reply can give the cluster's time. */
void remote_clock_on_request(struct remote_clock *clock);
/* Updates the estimate of the cluster's clock from the reply to a Hello request. */
void remote_clock_on_reply(struct remote_clock *clock, const struct frame *frame);

#endif
