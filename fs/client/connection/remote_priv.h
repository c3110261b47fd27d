/* remote_priv: the connection state that client/connection/remote.c shares with
 * client/connection/remote_methods.c and client/connection/remote_wait.c. */
#ifndef TOYSTORE_FS_CLIENT_REMOTE_PRIV_H
#define TOYSTORE_FS_CLIENT_REMOTE_PRIV_H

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
    bool is_change; /* without a reply, its outcome is unknown */
};

/* The cluster's time, as the replies to Hello have shown it; see remote_clock.c. */
struct remote_clock {
    bool is_known, is_asking;
    int64_t boot_ns;  /* the cluster's time when this machine's CLOCK_BOOTTIME was 0 */
    int64_t asked_ns; /* CLOCK_BOOTTIME of the last Hello */
};

struct remote {
    int fd;
    struct tls *tls;   /* NULL: the cluster has no secret */
    struct buf sealed; /* `out` after encryption */
    uint64_t connected_ms;
    struct session session;
    uint64_t sequence, timers;
    uint32_t ids;
    uint32_t protocol;                     /* the cluster's protocol version as of Hello */
    char cluster[2 * CLUSTER_ID_SIZE + 1]; /* its id, in hexadecimal */
    struct open_census *census;
    struct leftovers *leftovers; /* see client/connection/leftovers.h; may be NULL */
    struct remote_clock clock;
    struct buf in, out;
    size_t sent; /* bytes of `out` that the socket has taken */
    bool strict;
    unsigned patience_ms;     /* see remote_be_patient(); 0: the default */
    uint64_t silent_ns;       /* spent waiting for the node since its last progress */
    uint64_t written_bytes;   /* all that the socket has taken */
    uint64_t delivered_bytes; /* those that had arrived when they last counted as progress */
    bool unwinds;             /* see remote_unwind_when_lost() */
    uint64_t skipped_ns;      /* by which the unwinding has advanced the timers */
    uint64_t at_us;           /* see remote_be_at() */
    struct frame_scanner scanner;
    struct list pending, timers_set;
    struct map unsent_gets; /* encoded parameters -> struct shared_get; see remote.c */
    char node[300];         /* its address, as it was given */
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
bool remote_turned_away(struct remote *remote, const char *why); /* likewise; no retry helps */

/* Returns the events that the connection waits for. */
struct pollfd remote_poller(struct remote *remote);
/* Moves bytes, and calls the callbacks of replies. Returns false if the connection is lost. */
bool remote_on_events(struct remote *remote, short events);
/* Fails the oldest request in flight. Returns false if there is none. */
bool remote_fail_oldest(struct remote *remote);

/* The clock and the timers of the store face; `arg` is the remote. */
uint64_t remote_now_ns(void *arg);
uint64_t remote_after(void *arg, unsigned ms, void (*fire)(void *fire_arg), void *fire_arg);
void remote_cancel(void *arg, uint64_t timer);
void remote_free_timers(struct remote *remote);

bool remote_say_hello(struct remote *remote);
/* Requests the cluster's time with a Hello if our estimate is stale. Does not await the reply. */
void remote_refresh_clock(struct remote *remote);

int64_t remote_clock_wall_ns(const struct remote_clock *clock);
bool remote_clock_is_stale(const struct remote_clock *clock);
/* These time each Hello request and its reply, to estimate the cluster's clock. */
void remote_clock_on_request(struct remote_clock *clock);
void remote_clock_on_reply(struct remote_clock *clock, const struct frame *frame);

#endif
