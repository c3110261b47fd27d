/* rpc_priv: what the files of the rpc module share.
 *
 * rpc.c       the table of calls under way, local calls, answers
 * rpc_peer.c  who is called: connections out, Hello, back-off, silence
 * rpc_bulk.c  which connection a request uses
 * rpc_serve.c who calls: connections in, Hello, gates, dispatch */
#ifndef TOYSTORE_CORE_RPC_PRIV_H
#define TOYSTORE_CORE_RPC_PRIV_H

#include "core/rpc/rpc.h"
#include "core/state/state.h"
#include "wire/frame.h"

enum {
    PENDING_CHUNK = 256,
    INBOUND_CONNS_MAX = 4096,
    INBOUND_PER_CONN_MAX = 16384, /* requests of one connection being served */
    CONNECT_TIMEOUT_MS = 1000,
    GIVE_UP_AFTER_MS = 2000, /* a silent connection is given up for a new one */
    PATIENCE_MS = 16000,     /* with who is slow */
    IDLE_CLOSE_MS = 30000,   /* a seed's connection, without a call */
    BACKOFF_MS_MIN = 20,
    BACKOFF_MS_MAX = 1000,
    MISMATCH_BACKOFF_MS = 5000,
    USED_LATELY_MS = 60000, /* a peer that was called so lately is connected to again */
    OUTDATED_CLIENTS_MAX = 16,
    PEERS_MAX = 4 * MEMBERS_MAX,
    RPC_LARGE_SIZE = 32 << 10,  /* a message of this size may carry a chunk, and wait for a disk */
    PEER_BYTES_MAX = 64 << 20,  /* in requests to one peer without an answer, beyond the first */
    PEER_SMALL_BYTES = 16 << 20 /* more for small requests, so that chunks cannot crowd them out */
};

enum pending_state {
    PENDING_FREE,
    PENDING_QUEUED,        /* waits for its peer's connection; `params` held */
    PENDING_SENT,          /* on the wire */
    PENDING_LOCAL_REQUEST, /* in the local queue, to be dispatched; `params` held */
    PENDING_LOCAL_SERVED,  /* a handler of this node has it */
    PENDING_LOCAL_ANSWER   /* in the local queue, to be delivered; `params` holds the result */
};

/* One call under way. Its id on the wire is generation << 16 | slot, so that a late answer cannot
 * reach a reused slot. */
struct pending {
    struct list link; /* in a peer's queue or open list, or in the local queue */
    struct timer timer;
    rpc_done_fn *done;
    uint64_t handle, index;
    uint64_t sent_us;
    struct peer *peer; /* NULL: a local call */
    struct blob *params;
    struct blob *whole; /* if the call is sent as a Delta: the parameters that it stands for */
    size_t size; /* of the params, as they count for its peer */
    uint64_t chunk_hash; /* on LANE_WRITES: of the key of the chunk that it writes, or 0 */
    uint32_t id;
    uint16_t generation, slot;
    uint8_t state, method;
    uint8_t status; /* of a local answer */
};

enum peer_state {
    PEER_IDLE,       /* no connection, none wanted */
    PEER_CONNECTING, /* ACTION_CONNECT is out */
    PEER_HELLO,      /* connected; the Hello is out */
    PEER_READY,
    PEER_BACKOFF /* refused or broken just now; the next try comes with the timer */
};

/* The connections to one member; see rpc_bulk.c. */
enum peer_lane { LANE_MAIN, LANE_WRITES, LANE_READS_1, LANE_READS_2 };

struct peer {
    struct list link; /* in rpc->peers */
    node_id id;       /* 0: known by address only */
    node_id heard;    /* who its Hello said it is; else id */
    enum peer_lane lane;
    struct address address;
    enum peer_state state;
    uint64_t conn;        /* 0: none */
    struct timer timer;   /* connect timeout, back-off, idle close */
    struct timer silence; /* runs while a request is open */
    struct list queued, open;
    size_t queued_count, open_count;
    size_t bytes;              /* of what is queued and open */
    unsigned failures;         /* in a row; 0 once a Hello has passed */
    uint64_t slow_us;          /* so long it was without a word lately, and was there */
    uint64_t waiting_since_us; /* the later of: a request became open; the last word from it */
    uint64_t used_us;          /* the last call */
    uint64_t p95_us;           /* see rpc_p95_ms */
    uint64_t whole_until_us;   /* it has lacked a base, and gets no Delta before this time */
    bool pinged, silent;
    unsigned unshown; /* connections in a row that it closed instead of showing a secret */
    bool told;        /* a refusal was logged; once per row of failures */
};

struct inbound {
    uint64_t conn;
    struct address from;
    bool greeted, client_only;
    struct access_scope *right;    /* owned; NULL: all that a client may do */
    node_id node;           /* 0: a client without gossip */
    uint32_t member;        /* hello_request */
    struct session session; /* of its Hello, else of this node */
    uint32_t speaks;        /* the highest protocol version */
    uint32_t lets_in;       /* a member: nobody who speaks less */
    size_t open_count;
};

struct rpc {
    struct pending *chunks[RPC_PENDING_MAX / PENDING_CHUNK];
    size_t chunk_count;
    uint16_t *free_slots;
    size_t free_first, free_count, open_count;
    struct list local;    /* pendings: LOCAL_REQUEST and LOCAL_ANSWER, in order */
    struct list refusals; /* calls that found no slot or no peer */

    struct pool members_calls;
    struct list peers;
    struct map peers_by_id, peers_by_address, peers_by_lane, peers_by_conn;
    uint64_t conns; /* outbound connections so far: their ids */

    struct map inbounds; /* conn -> struct inbound */
    size_t inbound_open; /* requests of others being served */

    struct address refused_by; /* port 0: nobody, since it answered or could not be reached */
    char refusal[256];         /* and why */
    uint64_t refused_us;       /* and when, last */

    struct outdated_client {
        node_id id;
        uint64_t until_us; /* from then on, the slot is free */
        char host[HOST_SIZE_MAX + 1];
    } outdated_clients[OUTDATED_CLIENTS_MAX];

    uint64_t p95_us; /* of all peers */
    uint64_t calls, answers, timeouts, served, refused;
    uint64_t late_reply_us; /* see rpc_late_reply_us() */
};

static inline struct slice slice_u64(const uint64_t *value)
{
    return slice_of(value, sizeof *value);
}

/* ---- rpc.c ---- */
/* A call for the peer's own business (Hello); NULL: the table is full. Takes `params`. */
struct pending *pending_begin(struct core *core, enum wire_method method, struct blob *params,
                              unsigned timeout_ms, rpc_done_fn *done, uint64_t handle);
struct pending *pending_find(struct rpc *rpc, uint32_t id);
/* Ends the call: its slot is free and done has been called when this returns. */
void pending_finish(struct core *core, struct pending *pending, const struct rpc_answer *answer);
void pending_answered(struct core *core, struct pending *pending, const struct frame *frame,
                      struct blob *bytes);

/* ---- rpc_peer.c ---- */
struct peer *peer_of_id(struct core *core, node_id id); /* NULL: nobody knows this member */
/* Like peer_of_id(), for another connection than the main one. */
struct peer *peer_of_lane(struct core *core, node_id id, enum peer_lane lane);
void peer_connect(struct core *core, struct peer *peer); /* it is PEER_IDLE */
struct peer *peer_of_address(struct core *core, const struct address *address);
/* Sends the call or queues it; else UNAVAILABLE (refused just now) or BUSY. */
enum toystore_status peer_send(struct core *core, struct peer *peer, struct pending *pending);
void peer_unlink(struct core *core, struct pending *pending); /* out of its peer's lists */
void peer_opened(struct core *core, struct peer *peer);
/* `status`: of EVENT_CLOSED. */
void peer_closed(struct core *core, struct peer *peer, int status);
void peer_frame(struct core *core, struct peer *peer, struct blob *bytes);
/* What this node lets in has changed: its peers hear that before the next request. */
void peers_greet_again(struct core *core);
void peers_free(struct rpc *rpc);

/* ---- rpc_bulk.c ---- */
/* Returns `main`, or another connection to its member, for a call that has not been sent. */
struct peer *peer_for_request(struct core *core, struct peer *main, struct pending *pending);

/* ---- rpc_hello.c ---- */
struct blob *hello_params(const struct core *core, node_id callee); /* 0: not known */
/* Takes the history and the counters from the reply to any Hello, before its caller sees it. */
void hello_hear_reply(struct core *core, const char *host, struct slice result);
void hello_serve(struct core *core, struct inbound *inbound, const struct rpc_origin *origin,
                 struct slice params);
/* Has the cluster left this caller behind? Then nothing is taken from it. */
bool hello_outdated(const struct core *core, const struct inbound *inbound);
/* OK, or why the peer must not be talked to, in `error`. BUSY: one side keeps the other out. */
enum toystore_status hello_check_reply(const struct core *core, node_id expected,
                                       struct slice result, struct hello_reply *ret, char *error,
                                       size_t error_size);

/* ---- rpc_serve.c ---- */
void inbound_opened(struct core *core, const struct core_event *event);
bool inbound_closed(struct core *core, uint64_t conn);
void inbound_frame(struct core *core, struct inbound *inbound, struct blob *bytes);
void inbounds_free(struct rpc *rpc);

/* ---- members_call.c ---- */
void members_calls_init(struct rpc *rpc);
void members_calls_free(struct rpc *rpc);

#endif
