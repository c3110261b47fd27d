/* chunk_relay: a client sends a large chunk to one data replica, the *relay*, which passes it on to
 * the others (protocol/chunks.md#relays). This is the writer's side.
 *
 * A relay only carries messages. The writer sends it one Relay request for each other data replica,
 * and then the ordinary Transfer. The reply to a Relay is that replica's reply to the Transfer, so
 * the writer counts its quorum and leaves hints as if it had sent every copy itself.
 *
 * If the relay fails or is overdue, the writer *takes back* the copies, and sends them directly. */
#ifndef TOYSTORE_CORE_COORD_RELAY_CHUNK_RELAY_H
#define TOYSTORE_CORE_COORD_RELAY_CHUNK_RELAY_H

#include "core/coord/quorum_call.h"

/* Smallest chunk that is relayed, in bytes. Below that, the second hop costs more than it saves. */
enum { RELAY_SIZE_MIN = 128 << 10 };

enum relay_state {
    RELAY_UNUSED,     /* this attempt sends every copy directly */
    RELAY_WAITING,    /* the chunk is being relayed, and has no quorum yet */
    RELAY_TAKEN_BACK, /* no quorum yet; direct copies now race with the relayed ones */
    RELAY_FINISHING   /* the quorum is complete, and further copies may be under way */
};

/* The state of one relayed chunk, embedded in the operation that stores it. Masks are over the
 * members of `call`. */
struct relay {
    enum relay_state state;
    struct quorum_call *call;
    unsigned member; /* index of the relaying replica among the members of `call` */
    node_id node;
    size_t size;
    /* Mask of replicas that only the relay sends to, and that have not replied. */
    uint32_t entrusted;
    /* Mask of replicas that were sent the chunk directly after the relay was given up, except those
     * that confirmed the relayed copy first. */
    uint32_t taken_back;
    uint64_t begun_us, limit_us;
    struct timer timer;
    void (*on_overdue)(struct core *core, struct relay *relay);
};

struct relay_options {
    uint32_t replicas;  /* mask of the replicas that must get the chunk */
    uint32_t reachable; /* subset of `replicas` that may be chosen as the relay */
    /* Time at which the relay is overdue, however slow the writer's own link is. */
    uint64_t limit_us;
    rpc_done_fn *on_reply; /* callback for the relayed replies; must call relay_on_reply() */
    /* Called when the relay is overdue; must call relay_take_back(). */
    void (*on_overdue)(struct core *core, struct relay *relay);
};

/* If the current request of `call`, the Transfer of a chunk, should go through a relay, sends the
 * Relay requests, counts their replicas as asked, and returns true. The caller must send the
 * Transfer to the remaining replicas in the same step. */
bool relay_begin(struct core *core, struct relay *relay, struct quorum_call *call,
                 const struct relay_options *options);

enum relay_outcome {
    RELAY_REPLIED, /* `answer` is the replica's own reply */
    RELAY_FAILED,  /* the only copy sent to the replica has failed; `call` counts it as failed */
    RELAY_OBSOLETE /* the relayed copy has failed, and no longer matters */
};

/* Examines the answer to the Relay request for the replica `member`. A failure of the relay says
 * nothing about that replica. */
enum relay_outcome relay_on_reply(struct core *core, struct relay *relay, unsigned member,
                                  const struct rpc_answer *answer);
/* Stops relying on the relay to pass the chunk on. Returns a bit for each replica to which the
 * caller must now send the chunk itself, and marks those as not yet asked in relay->call. */
uint32_t relay_take_back(struct core *core, struct relay *relay);
/* Records the relay node's speed, for later choices. Call it when the chunk has its quorum. */
void relay_on_quorum(struct core *core, struct relay *relay);
/* Stops tracking the relayed chunk when a write attempt ends. Does nothing without a relay. */
void relay_end(struct core *core, struct relay *relay);

/* Like rpc_call() for a Sync, but first lets the relayed copies of its chunks arrive at `to`. A
 * replica that lacks one chunk confirms none, so a Sync that overtook them would be repeated. */
void relay_call_sync(struct core *core, node_id to, struct blob *params, unsigned timeout_ms,
                     rpc_done_fn *done, uint64_t handle, uint64_t index);

#endif
