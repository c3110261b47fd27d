/* relay: a client sends a large chunk to one data replica, the *relay*, which passes it on to the
 * others (PROTOCOL 8, "Relays"). This is the writer's side.
 *
 * A relay only carries messages. The writer sends it one Relay request for each other data replica,
 * and then the ordinary Transfer. The reply to a Relay is that replica's reply to the Transfer, so
 * the writer counts its quorum and leaves hints as if it had sent every copy itself.
 *
 * If the relay fails or is overdue, the writer *takes back* the copies, and sends them directly. */
#ifndef TOYSTORE_CORE_COORD_RELAY_H
#define TOYSTORE_CORE_COORD_RELAY_H

#include "core/coord/quorum_call.h"

enum { RELAY_SIZE_MIN = 128 << 10 }; /* below that, the second hop costs more than it saves */

enum relay_state {
    RELAY_UNUSED,     /* this attempt sends every copy directly */
    RELAY_WAITING,    /* for the quorum */
    RELAY_TAKEN_BACK, /* the same, while direct copies race with the relayed ones */
    RELAY_FINISHING   /* the quorum is complete, and further copies may be under way */
};

/* A member of the operation that stores a chunk. Masks are over the members of `call`. */
struct relay {
    enum relay_state state;
    struct quorum_call *call;
    unsigned member; /* the relay */
    node_id node;
    size_t size;
    uint32_t entrusted;  /* replicas that only the relay sends to, and that have not replied */
    uint32_t taken_back; /* replicas that were sent a direct copy, unless the relayed one won */
    uint64_t begun_us, limit_us;
    struct timer timer;
    void (*on_overdue)(struct core *core, struct relay *relay);
};

struct relay_options {
    uint32_t replicas;     /* that are to get the current request */
    uint32_t reachable;    /* those of them that may be the relay */
    uint64_t limit_us;     /* then the relay is overdue, however slow the writer's own link is */
    rpc_done_fn *on_reply; /* like the callback of the request; must call relay_on_reply() */
    void (*on_overdue)(struct core *core, struct relay *relay); /* must call relay_take_back() */
};

/* If the current request of `call`, the Transfer of a chunk, should go through a relay, sends the
 * Relay requests, counts their replicas as asked, and returns true. The caller must send the
 * Transfer to the remaining replicas in the same step. */
bool relay_begin(struct core *core, struct relay *relay, struct quorum_call *call,
                 const struct relay_options *options);

enum relay_outcome {
    RELAY_REPLIED, /* `answer` is the replica's own reply */
    RELAY_FAILED,  /* the replica's only copy has failed, and now counts so in `call` */
    RELAY_OBSOLETE /* the relayed copy has failed, and no longer matters */
};

/* Examines the answer to the Relay request for the replica `member`. A failure of the relay says
 * nothing about that replica. */
enum relay_outcome relay_on_reply(struct core *core, struct relay *relay, unsigned member,
                                  const struct rpc_answer *answer);
/* Stops relying on the relay. Returns the replicas that the caller must send the Transfer to; they
 * count as not asked. */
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
