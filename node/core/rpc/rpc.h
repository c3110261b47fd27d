/* rpc: requests to members and their answers, over connections that stay open; also to oneself,
 * by the same road (the coordinator treats itself as one more replica).
 *
 * A callback is never called from inside rpc_call, and exactly once afterwards. The Hello, the
 * waiting for a connection, deadlines and silence are kept here; callers see one answer. */
#ifndef TOYSTORE_CORE_RPC_H
#define TOYSTORE_CORE_RPC_H

#include "core/state/event.h"
#include "wire/messages.h"

struct rpc_answer {
    /* OK: `result` is the packed reply struct. Else nothing is known of what the peer did:
     * TIMEOUT no answer in time, UNAVAILABLE no connection or it broke, BUSY a queue was full
     * (never sent), INVALID, MISMATCH ... as the peer's error said. */
    enum toystore_status status;
    bool sent; /* false: the request certainly never left this node */
    struct slice result;
    struct blob *frame;   /* what `result` lies in; blob_ref it to keep */
    struct slice message; /* of an error */
    node_id from;
};

typedef void rpc_done_fn(struct core *core, uint64_t handle, uint64_t index,
                         const struct rpc_answer *answer);

/* Takes the reference of `params` (a packed request struct); share one blob among many calls with
 * blob_ref. done may be NULL. */
void rpc_call(struct core *core, node_id to, enum wire_method method, struct blob *params,
              unsigned timeout_ms, rpc_done_fn *done, uint64_t handle, uint64_t index);
/* Like rpc_call(), but sends `delta` (rpc/rpc_delta.h) in place of `params`. If the member lacks the
 * base, the same call goes on with `params`. `delta` is borrowed, and may be NULL. */
void rpc_call_delta(struct core *core, node_id to, enum wire_method method, struct blob *params,
                    struct blob *delta, unsigned timeout_ms, rpc_done_fn *done, uint64_t handle,
                    uint64_t index);
/* Like rpc_call(), to `count` members, at least one. `done` is called once, when each has answered
 * or timed out. `answers` are in their order, with `from` filled in, and borrowed until it returns.
 */
typedef void members_done_fn(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                             size_t count);
void members_call(struct core *core, const node_id *members, size_t count, enum wire_method method,
                  struct blob *params, unsigned timeout_ms, members_done_fn *done, uint64_t handle);
/* To an address instead of a member (a seed). */
void rpc_call_address(struct core *core, const struct address *to, enum wire_method method,
                      struct blob *params, unsigned timeout_ms, rpc_done_fn *done, uint64_t handle,
                      uint64_t index);

/* A word from the member over TCP: OK when it answers. */
void rpc_ping(struct core *core, node_id to, unsigned timeout_ms, rpc_done_fn *done,
              uint64_t handle);
/* The same for the member at an address. */
void rpc_ping_address(struct core *core, const struct address *to, unsigned timeout_ms,
                      rpc_done_fn *done, uint64_t handle);

/* What a member's Hello, or the reply to one, says about its sender's history. It is borrowed. */
struct rpc_greeting {
    node_id node;
    struct session session;
    bool is_reply, stores;
    bool says_removed; /* the reply refuses this member as permanently removed */
    bool has_memory;   /* false: the sender did not know which member it was calling */
    struct node_progress remembered; /* of this node */
    uint32_t layout;                 /* the sender's newest */
    struct slice lineage;            /* a lineage_item; empty from an older member */
    const char *host;
};

/* Can this node be asked now: known, not dead in gossip, its connection not refused just now and
 * not silent for SILENT_MS with a request open. This node itself: yes. Muteness is known per
 * partition, see view.h. */
bool rpc_reachable(const struct core *core, node_id id);
/* Returns true if the member is unreachable only because its replies are late: it is alive, and its
 * connection for writing chunks is still open. On a congested link that is normal. */
bool rpc_is_late(const struct core *core, node_id id);
/* Within so many milliseconds this member answers all but a twentieth of the small requests. */
unsigned rpc_p95_ms(const struct core *core, node_id id);
/* Returns when a reply last arrived for a call that had already ended; 0 if none has. */
uint64_t rpc_late_reply_us(const struct core *core);
/* Returns the age of the oldest request that the member has not answered, and sets its method.
 * Returns 0 if there is none. */
uint64_t rpc_longest_wait_us(const struct core *core, node_id id, enum wire_method *ret_method);

/* ---- protocol versions: core/version/negotiate.h has the rule ---- */

/* Refuses from now on who speaks less than `version`. */
void rpc_let_in(struct core *core, uint32_t version);
/* `version` holds for the whole cluster. False: that was known. */
bool rpc_agreed(struct core *core, uint32_t version);
/* Nothing is under way here of any process that speaks less than this, and none comes in. */
uint32_t rpc_lets_in(const struct core *core);
/* The lowest version that a process speaks which is connected to this node now, its own included.
 * Its name where it is less than this node's, else "". */
uint32_t rpc_guest(const struct core *core, char *ret_name, size_t name_size);

/* A request of somebody else (or of oneself), being served. */
struct rpc_origin {
    uint64_t conn; /* 0: this node itself, id names the pending call */
    uint32_t id;
    bool notify; /* no answer is wanted; rpc_reply then drops it */
    bool is_load;   /* it reads or writes data, and its reply is counted
                       (state/request_load_counters.h) */
    bool is_client; /* background work yields to it (state/pace.h) */
    uint32_t size;
    uint64_t began_us;
};

struct rpc_request {
    struct rpc_origin origin;
    node_id from;              /* 0: a client without a member's Hello */
    struct session session;    /* of the Hello, else of this node */
    const struct access_scope *right; /* of a client's certificate, until the call returns; NULL: all */
    enum wire_method method;
    struct slice params;
    struct blob *frame; /* what `params` lies in */
};

/* Returns true if the inbound connection of an rpc_origin is still open. */
bool rpc_conn_is_open(const struct core *core, uint64_t conn);
/* Returns the address of the connection's caller, or "" if the connection is closed. */
const char *rpc_conn_host(const struct core *core, uint64_t conn);
/* Returns true if an open inbound connection has named this session in its Hello. */
bool rpc_session_is_connected(const struct core *core, const struct session *session);

/* Exactly one of these per request. rpc_reply takes the buf's contents. */
void rpc_reply(struct core *core, const struct rpc_origin *origin, struct buf *result);
void rpc_fail(struct core *core, const struct rpc_origin *origin, enum toystore_status status,
              const char *message);

/* Encodes a struct of messages.def straight into params or a reply. */
#define RPC_PARAMS(name, ...) rpc_pack_##name(&(struct name)__VA_ARGS__)
#define WIRE_STRUCT(name)                                                                          \
    static inline struct blob *rpc_pack_##name(const struct name *message)                         \
    {                                                                                              \
        struct buf out = {0};                                                                      \
        name##_encode(&out, message);                                                              \
        return buf_take(&out);                                                                     \
    }
STRUCTS(WIRE_STRUCT)
#undef WIRE_STRUCT

/* Answers with a struct of messages.def. */
#define RPC_REPLY(core, origin, name, ...)                                                         \
    do {                                                                                           \
        struct buf rpc_out_ = {0};                                                                 \
        name##_encode(&rpc_out_, &(struct name)__VA_ARGS__);                                       \
        rpc_reply((core), (origin), &rpc_out_);                                                    \
    } while (0)

/* ---- for core.c ---- */
struct rpc;
struct rpc *rpc_new(struct core *core);
void rpc_free(struct rpc *rpc);
void rpc_on_opened(struct core *core, const struct core_event *event);
/* Who has refused this node last and still does, and why: "HOST:PORT: ..."; else "". */
void rpc_refusal(const struct core *core, char *ret, size_t size);
void rpc_on_closed(struct core *core, uint64_t conn, int status); /* of EVENT_CLOSED */
void rpc_on_frame(struct core *core, uint64_t conn, struct blob *bytes);
/* Gossip says something new of a member: one that is back is connected to without a pause. */
void rpc_on_member(struct core *core, node_id id);
/* Calls that this node made to itself and answers it gave itself wait in a queue; core_step runs
 * it empty before it returns. False: nothing was waiting. */
bool rpc_run_local(struct core *core);

#endif
