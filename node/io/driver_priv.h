/* driver_priv: the parts of the driver, for the files of this room only. */
#ifndef TOYSTORE_IO_DRIVER_PRIV_H
#define TOYSTORE_IO_DRIVER_PRIV_H

#include <pthread.h>
#include <stdatomic.h>
#include <uv.h>

#include "base/arena.h"
#include "base/map.h"
#include "base/pool.h"
#include "io/disks/shared_chunk_bodies.h"
#include "io/disks/body_store_backend.h"
#include "io/disks/write_health.h"
#include "io/driver.h"
#include "io/large_value_threads.h"
#include "io/recovery/reindex.h"
#include "io/recovery/startup_state_file.h"
#include "io/store/reader_threads.h"
#include "io/scratch_file_jobs.h"
#include "secret/credentials.h"

/* The named maximum of every queue here. */
enum {
    DRIVER_CALLS_MAX = 16384,      /* requests of the embedding API under way */
    DRIVER_TIMERS_MAX = 65536,     /* driver_after */
    DRIVER_POSTS_MAX = 65536,      /* driver_post not yet run */
    TURN_BUDGET_US = 10000,        /* then sockets are looked at again */
    CONNECTIONS_MAX = 4096,        /* inbound */
    CONNECT_TIMEOUT_MS = 3000,     /* the core hears that it failed */
    GREETING_MAX = 512,            /* inbound, that have not shown who they are: the oldest goes */
    UNACKED_TIMEOUT_MS = 6000,     /* a peer whose kernel is silent for so long is gone */
    UNREAD_TIMEOUT_MS = 300000,    /* and one whose program reads nothing for so long */
    FRAMES_PER_TURN = 256,         /* of one connection */
    ACTIONS_BACKLOG = 4096,        /* queued: an inbound peer gets only its share of a round */
    OUT_PAUSE_BYTES = 8 << 20,     /* answers unsent: an inbound peer is not read any more */
    OUT_BYTES_MAX = 96 << 20,      /* unsent: a connection whose peer does not read is closed */
    BATCH_BYTES_MAX = 8 << 20,     /* a store write that is this large does not grow */
    LEDGER_BYTES_MAX = 64 << 20,   /* not in the store yet: then the loop waits for the disk */
    SYNC_INTERVAL_MS = 1000,       /* the log of ordinary writes is fsynced so often */
    SYNC_VALUES_MS = 30000,        /* and with it what the store keeps beside its log */
    DISK_RESERVE_BYTES = 64 << 20, /* the least that a large disk keeps for metadata and compaction */
    STOP_TIMEOUT_MS = 8000,        /* for the core to say goodbye */
    LINGER_MS = 500,               /* for the last frames to leave */
};

/* ---- ledger.c: the store ---- */

struct ledger_waiter {
    struct resume resume;
    struct ledger_purge *purge; /* not NULL: no commit waits, but this purge */
    int status;
    bool durable;
    bool written; /* it is in the store, whatever the status says */
    bool confirms_bodies; /* it attaches a body, or is empty, like the last step of an fsync */
    uint64_t generation;  /* of the sync that has made it durable; see packs_serials_lag() */
};

/* Commits that become one write of the store: those of a turn, or of all turns in which large
 * values before them were still being written. Groups are written in order, each once its large
 * values are on the disk, and the rows that its write looks up are in memory. */
struct ledger_group {
    struct list link;
    struct ledger *ledger;
    enum {
        GROUP_OPEN,   /* takes more commits */
        GROUP_CLOSED, /* takes none, or whatever waits for it could wait for ever */
        GROUP_READ    /* its rows were in memory, but earlier groups may still change them */
    } state;
    bool may_share;        /* it has one batch, whose body change is not translated yet */
    struct attempt reads;  /* of its write */
    struct list followers; /* struct ledger_read: they begin once it is written */
    struct toystore_write *writes;
    struct batch *batches; /* that own what the writes point to */
    size_t write_count, write_capacity, batch_count, batch_capacity, bytes;
    struct body_change *changes; /* their keys belong to the batches */
    size_t change_count, change_capacity;
    struct map pending; /* space and key -> its last struct batch_write */
    unsigned indexed_spaces; /* a bit for each space whose writes are in `pending` */
    struct fifo waiters; /* struct ledger_waiter, like the queues of the ledger */
    struct list jobs; /* large values, written beforehand on the thread pool */
    unsigned open;    /* of them; guarded by the ledger's mutex */
};

/* The listing, while it is made anew. */
struct ledger_names {
    enum {
        NAMES_WHOLE,
        NAMES_MADE,     /* some are missing */
        NAMES_UNSYNCED, /* all are there, but a power loss could take some */
        NAMES_GIVEN_UP, /* too much is damaged: the next start repairs it */
    } state;
    bool syncing; /* all of them, by the sync that runs */
    struct reindex_names walk;
    struct attempt reads;
    uv_timer_t timer;
};

struct ledger_bodies {
    struct bodies *store; /* NULL: a client */
    struct bodies *packs; /* the same, if it uses pack files; else NULL */
    struct sharing sharing;
    uv_timer_t tick_timer, report_timer;
    uint64_t syncing, synced; /* see packs_sync_begins() */
    uint64_t lossy_until_ms;  /* see update_standing() */
    unsigned old_protocol_ticks;
};

/* The health of the data directory; see data_disk_health.c. */
struct ledger_device {
    struct write_health writes;
    bool tries;       /* the running sync also makes a trial write */
    int trial_status; /* which the sync's thread sets */
    uint64_t next_trial_ms, sync_began_ms;
};

struct ledger {
    struct driver *driver;
    struct toystore_store *store; /* NULL: a client */
    const char *data;             /* NULL: no check for room */
    struct workers *workers;      /* for reads and writes that must not delay syncs */
    struct readers *readers;      /* NULL: the store is read on the loop */
    struct list due_reads, waiting_reads; /* see async_store_reads.c */
    struct list groups;           /* not in the store yet, oldest first */
    struct ledger_group *spare;
    size_t sharing_groups; /* with `may_share` */
    size_t bytes; /* of all groups */
    bool slow;    /* the disk made the last writer of large values wait */
    pthread_mutex_t mutex;
    pthread_cond_t job_ended;
    struct buf name;                         /* room to build a key of it */
    struct start_file start;                 /* what must outlive the store */
    struct blob *start_bytes;                /* of it, for the sync that runs */
    struct fifo done;                        /* to be told */
    struct fifo unsynced, syncing;           /* durable: for the next sync, and the one that runs */
    struct fifo held;                        /* synced, but a disk's serial is not yet */
    uv_work_t work;
    uv_timer_t sync_timer;
    struct ledger_names names;
    struct ledger_bodies bodies;
    struct ledger_device device;
    struct list purges; /* unfinished ACTION_PURGE requests, oldest first */
    uint64_t table_bytes;    /* of the database, as last measured */
    uint64_t reclaim_at_ms;  /* the earliest time to look for garbage again */
    uint64_t markers_at_ms;  /* the same for deletion markers */
    bool garbage_is_counted; /* false: an earlier process, or a failed compaction, may have left some */
    bool dirty, values_dirty, sync_running;
    bool sync_log; /* the one that runs is of the log alone */
    uint64_t values_synced_ms;
    int sync_status;
    unsigned noted_protocol; /* the last version that note_protocol has recorded */
    uint64_t note_again_ms;  /* after it has failed */
    struct {
        uint64_t last_ms, logged_ms, pause_ms;
        uint64_t unlogged;
    } errors; /* of writes and syncs; see ledger_complain() */
    uint64_t room, reserve, unmeasured; /* bytes: on the disk, kept free, written since a look */
    uint64_t measured_ms;               /* the time of that look */
};

void ledger_init(struct ledger *ledger, struct driver *driver, struct toystore_store *store,
                 const char *data);
int ledger_bodies_open(struct ledger *ledger, char *error, size_t error_size);
void ledger_body_action(struct ledger *ledger, const struct action *action);
void ledger_commit_action(struct ledger *ledger, struct action *action);
void ledger_load_action(struct ledger *ledger, const struct action *action);
void ledger_scan_action(struct ledger *ledger, const struct action *action);
void ledger_room_action(struct ledger *ledger, const struct action *action);
void ledger_purge_action(struct ledger *ledger, struct action *action);
void ledger_flush(struct ledger *ledger);     /* writes the groups that need not wait */
void ledger_flush_all(struct ledger *ledger); /* blocks until all groups are written */
/* Delivers the results of commits, and begins the reads that waited for them. False: nothing. */
bool ledger_deliver(struct ledger *ledger);
bool ledger_busy(const struct ledger *ledger);
void ledger_close(struct ledger *ledger); /* the last sync */
void ledger_stop_workers(struct ledger *ledger); /* before the loop ends */
void ledger_free(struct ledger *ledger);  /* closes the store */

/* ---- tcp.c: connections ---- */

struct tcp {
    struct driver *driver;
    uv_tcp_t listeners[2];  /* rpc, gossip */
    uv_tcp_t here[2];       /* the same at host_here, where that could be done */
    bool listens_here[2];
    struct map conns;       /* id -> struct tcp_conn */
    struct list all, dirty; /* dirty: has frames to send in this turn */
    struct list waiting;    /* has more frames than a turn takes */
    uv_timer_t sweep;       /* ends attempts to connect that take too long */
    struct list sending;    /* connections whose peer may not have taken all yet */
    uv_timer_t look;        /* looks at them */
    uint64_t inbound_id;
    size_t inbound_count, connecting_count;
    struct list greeting;  /* inbound ones that have not shown who they are, oldest first */
    size_t greeting_count;
    struct map plain;      /* addresses that answer without a secret, while the guard is open */
    uint64_t refused_ms;   /* when a stranger was told of last */
    uint8_t *scratch;      /* what is read lands here first */
    struct blob *gather; /* to gather small pieces in, when nothing is in it; or NULL */
};

int tcp_init(struct tcp *tcp, struct driver *driver);
/* The driver has another guard: whom that one would not let in is sent away. */
void tcp_guard_changed(struct tcp *tcp);
/* Binds and listens; *port 0 is filled in with what the system chose. */
int tcp_listen(struct tcp *tcp, size_t listener, const char *host, uint16_t *port);
void tcp_unlisten(struct tcp *tcp, size_t listener);
void tcp_connect(struct tcp *tcp, uint64_t id, const struct address *to);
/* Takes the references. */
void tcp_send(struct tcp *tcp, uint64_t id, struct blob **head, struct blob **body);
void tcp_close(struct tcp *tcp, uint64_t id);
void tcp_flush(struct tcp *tcp);
/* After a turn: gives the core the waiting frames of each connection whose round has ended
 * (tcp_stream.c). Returns false if there were none. */
bool tcp_go_on(struct tcp *tcp);
bool tcp_unsent(const struct tcp *tcp);
void tcp_close_all(struct tcp *tcp);
void tcp_free(struct tcp *tcp); /* after the loop has ended */

/* ---- udp.c: datagrams ---- */

struct udp {
    struct driver *driver;
    uv_udp_t socket;
    uint8_t buffer[2048]; /* gossip keeps below 1400; more is not ours */
};

int udp_init(struct udp *udp, struct driver *driver);
int udp_bind(struct udp *udp, const char *host, uint16_t *port);
void udp_send(struct udp *udp, const struct address *to, struct slice bytes);

/* ---- resolve.c: names ---- */

enum { DEFAULT_GOSSIP_PORT = 7946 };

int address_to_socket(const struct address *address, struct sockaddr_storage *ret);
void address_from_socket(const struct sockaddr *socket, struct address *ret);
/* "HOST[:PORT]", "[V6]:PORT"; the port is the default one when there is none. */
int address_split(const char *text, uint16_t default_port, char *ret_host, size_t host_size,
                  uint16_t *ret_port);
void resolve_action(struct driver *driver, const struct action *action);

/* ---- loop.c: what programs run on the loop's thread ---- */

struct post {
    void (*call)(void *arg);
    void *arg;
};

struct embed {
    struct driver *driver;
    uv_async_t wake;
    pthread_mutex_t mutex; /* guards the posts */
    struct post *posts;
    size_t post_count, post_capacity;
    bool closed;
    struct pool timers, calls;
    size_t awaited; /* pending calls, without watches */
    struct list watch_list;
    uint64_t busy_us; /* when a descriptor was last ready, or a call answered */
    bool looking;     /* without sleeping, since then */
    unsigned vain, skipped;
    void (*lease_ended)(void *arg, uint64_t hash); /* io/lease_recall_callback.h; NULL: none */
    void *lease_arg;
};

int embed_init(struct embed *embed, struct driver *driver);
void embed_reply(struct embed *embed, const struct action *action);
/* Passes the leases that the core's last step has ended to the hook of io/lease_recall_callback.h.
 */
void embed_report_leases(struct embed *embed);
/* Is the next request on a watched descriptor worth looking out for, without going to sleep? */
bool embed_looks_out(struct embed *embed);
/* Runs what is posted for the last time; later posts are refused. Calls are answered STOPPING. */
void embed_close(struct embed *embed);
void embed_free(struct embed *embed);

/* ---- driver.c ---- */

struct driver {
    struct driver_options options;
    uv_loop_t loop;
    uv_prepare_t turn;   /* before the loop waits: all that the events of this round asked for */
    uv_idle_t more;      /* runs while a turn was cut short, so that the loop does not wait */
    uv_timer_t deadline; /* the core's next one */
    uv_timer_t stop_timer;
    struct guard *guard; /* NULL: everybody is let in */
    struct core *core;
    struct actions actions;
    uint64_t actions_done; /* carried out since the start */
    struct ledger ledger;
    struct tcp tcp;
    struct udp udp;
    struct embed embed;
    struct offload offload;
    struct scratch_jobs scratch;
    uint16_t rpc_port, gossip_port;
    atomic_bool stop_asked;
    uv_poll_t stop_poll; /* stop_fd is readable */
    int stop_fd;
    bool running;
    bool leaving, stopping, lingering, closing; /* one after the other, see stop_in_steps */
    int status;
    char reason[1000];
    atomic_bool reason_told; /* it is whole, and stays as it is: others may read it */
};

/* An event goes to the core; the time is filled in. */
void driver_event(struct driver *driver, struct core_event *event);
__attribute__((format(printf, 3, 4))) void driver_log(struct driver *driver, int level,
                                                      const char *format, ...);

/* ---- stop.c ---- */
int stop_init(struct driver *driver);
void stop_close(const struct driver *driver); /* the loop has been closed */

#endif
