/* quorum_call: the common part of all operations that send requests to the replicas of a key
 * (protocol/replica-operations.md#operations). Each operation's own file decides which members get
 * which request, and when the replies suffice. coord_get.c is an example.
 *
 * An operation makes *attempts*, each under the view that this node has when the attempt begins. An
 * attempt sends a sequence of requests (*questions* in the identifiers). Each request goes to some
 * members first, and to others if those are too few or too slow.
 *   - A reply to an earlier request is dropped.
 *   - A member that replies MUTE is recovering, and is skipped for a while.
 *   - A member that replies STALE has a newer view, which is adopted for the next attempt.
 *   - If no member is left to try, the next attempt begins after a pause.
 *   - At the deadline, the kind's `late` callback ends the operation. */
#ifndef TOYSTORE_CORE_QUORUM_CALL_H
#define TOYSTORE_CORE_QUORUM_CALL_H

#include "core/coord/coord_priv.h"
#include "core/view/view.h"

enum {
    QUORUM_FALLBACKS_MAX = 16,
    QUORUM_OUTSIDER = 0xff /* quorum_member() of a reply to quorum_send_outsider() */
};

/* The first states of every operation; its own states follow. An attempt begins with ASK. */
#define QUORUM_STATES(name) name##_NEW, name##_ASK, name##_PAUSE, name##_STALE, name##_DONE

enum { QUORUM_STATES(QUORUM) };

/* The constants and callbacks of one kind of quorum operation, such as a get or a put. */
struct quorum_kind {
    const struct operation_table *table;
    unsigned deadline_ms; /* deadline of an operation whose caller sets none */
    void (*late)(struct core *core, struct timer *deadline);
    view_done_fn *view_taken; /* finds the operation and calls quorum_on_view_adopted() */
};

/* State common to all quorum operations. It must be the first member of each operation's struct. */
struct quorum_call {
    struct operation op;
    const struct quorum_kind *kind;
    struct pool *pool; /* pool from which this operation was allocated */
    /* Caller's callback, set by quorum_new_for_request(); NULL if no caller waits. */
    ask_done_fn *done;
    uint64_t done_handle;
    struct blob *key_bytes;
    struct slice key;
    uint32_t partition;
    unsigned r;   /* read quorum that the caller asked for; 0: the layout's default */
    bool durable; /* true if replicas fsync before they reply; they then have until the deadline */
    /* True if replicas have until the deadline even without an fsync, because a repeated request
     * would only lengthen their disk queues. */
    bool waits_for_disk;
    struct timer timer, deadline;
    uint64_t begun_us, deadline_us;
    /* Creation time; unlike `begun_us`, a put's new attempt does not reset it. */
    uint64_t created_us;
    struct causes causes;

    /* the current attempt */
    struct view view;   /* this node's view of the key's partition when the attempt began */
    struct tally tally; /* the attempt's replicas, and the records that they returned */

    /* the current request; sets are masks over the tally's members */
    uint32_t question; /* sequence number of the current request, to detect late replies */
    enum wire_method method;
    struct blob *params;
    struct blob *delta; /* delta-encoded form of the request, or NULL; see quorum_use_delta() */
    uint32_t delta_members;
    rpc_done_fn *answered;
    /* Masks of the replicas that were asked, answered OK, and failed. */
    uint32_t asked, good, failed;
    /* Sequence number of the last request for which quorum_wait() started its resend timer. */
    uint32_t waiting;

    struct view newer; /* in state STALE, the newer cluster view that is being adopted */
    node_id newer_from;
};

/* Allocates an operation from `pool` and copies the key. Returns NULL if the pool is full. */
void *quorum_new(struct core *core, struct pool *pool, const struct quorum_kind *kind,
                 struct slice key, unsigned deadline_ms);
/* Like quorum_new(), for a local request whose `done` is called exactly once. If the pool is full,
 * returns NULL and `done` gets BUSY. */
void *quorum_new_for_request(struct core *core, struct pool *pool, const struct quorum_kind *kind,
                             const struct toystore_request *request, ask_done_fn *done,
                             uint64_t handle);
void quorum_answer(struct core *core, struct quorum_call *call, struct toystore_result *result);
/* Frees an operation without answering, such as one that was never started. */
void quorum_free(struct core *core, struct quorum_call *call);
/* Frees the pool and its pending operations at shutdown. */
void quorum_free_all(struct pool *pool);

/* Begins a new attempt of the operation under the current cluster view, with no replies counted. */
void quorum_begin(struct core *core, struct quorum_call *call);
/* Makes `method` with `params` the operation's current request, without sending it yet, and clears
 * the masks of replies. Takes the reference of `params`. */
void quorum_begin_request(struct quorum_call *call, enum wire_method method, struct blob *params,
                          rpc_done_fn *answered);
/* Makes quorum_send() send `delta` (rpc/rpc_delta.h) to `members` in place of the full request.
 * Takes the reference of `delta`, which may be NULL. */
void quorum_use_delta(struct quorum_call *call, struct blob *delta, uint32_t members);
/* Ends the current request, so that further replies to it are dropped. */
static inline void quorum_end_request(struct quorum_call *call)
{
    call->question++;
}
/* Sends the current request to those of `members` that have not been sent it. */
void quorum_send(struct core *core, struct quorum_call *call, uint32_t members);
/* Sends the current request to one member, with its own `params`. Takes their reference. */
void quorum_send_one(struct core *core, struct quorum_call *call, unsigned member,
                     struct blob *params);
/* Asks `relay` to pass the current request, a Transfer, on to `member`. The Transfer to `relay`
 * must follow. `answered` gets the reply, with the same handle and index as for a direct
 * request. */
void quorum_send_relay(struct core *core, struct quorum_call *call, unsigned member, node_id relay,
                       rpc_done_fn *answered);
/* Sends the current request to a node that is not a member of the attempt. Its reply is counted in
 * none of the masks. */
void quorum_send_outsider(struct core *core, struct quorum_call *call, node_id id);
/* Returns how long to wait for the pending members: the largest of their 95th-percentile latencies
 * and round-trip times. */
unsigned quorum_expected_latency_ms(const struct core *core, const struct quorum_call *call);
/* For a durable request, starts a timer that resends it to the replicas that have failed or were
 * unreachable, once they are reachable. Call this when the pending replicas suffice, since those
 * may take long to sync. Does nothing for other requests. */
void quorum_wait(struct core *core, struct quorum_call *call);
/* Sends a message to `members` and ignores their replies. Takes the reference of `params`. */
void quorum_notify(struct core *core, const struct quorum_call *call, uint32_t members,
                   enum wire_method method, struct blob *params);
/* Decodes a reply in an rpc_done_fn, counts it as good or failed, and returns the operation. The
 * reply to a Transfer of one record is decoded as that record's result. Returns NULL if the reply
 * is late, or was STALE and has ended the attempt. */
void *quorum_on_reply(struct core *core, struct pool *pool, uint64_t handle, uint64_t index,
                      const struct rpc_answer *answer, struct replica_reply *ret_reply);
static inline unsigned quorum_member(uint64_t index)
{
    return index & 0xff;
}
/* Returns true if the reply with this RPC index belongs to the current request. */
static inline bool quorum_is_current(const struct quorum_call *call, uint64_t index)
{
    return index >> 16 == call->question;
}
/* Counts a reply as failed whose status was OK but whose content cannot be decoded. */
void quorum_unreadable(struct quorum_call *call, uint64_t index);
/* Returns the mask of the replicas whose replies are pending. */
static inline uint32_t quorum_pending(const struct quorum_call *call)
{
    return call->asked & ~call->good & ~call->failed;
}
/* Adds reachable fallback nodes to the attempt's members, in rank order, and returns their mask.
 * They may have writes that the replicas missed, but count in no quorum. */
uint32_t quorum_fallbacks(struct core *core, struct quorum_call *call);

/* Stores a hint for each of `members`, which missed a write to the key that this node has. */
void quorum_hint(struct core *core, const struct quorum_call *call, uint32_t members);

/* Returns the mask of the partition's replicas (`electorate`) that are reachable now. */
uint32_t electorate_reachable(const struct core *core, uint32_t partition,
                              const struct electorate *electorate);
/* Returns the members of `mask` that are about as near as the nearest one. A witness counts as
 * farther than every data node. */
uint32_t electorate_equally_near(const struct core *core, const struct electorate *electorate,
                                 uint32_t mask);
/* Returns the bit of the nearest member in `mask`. Rank decides between similar distances. */
uint32_t electorate_nearest(const struct core *core, const struct electorate *electorate,
                            uint32_t mask);
/* Returns true if a majority of the key's replicas is reachable now. */
bool quorum_is_reachable(const struct core *core, struct slice key);

/* quorum_pause() enters state PAUSE: ends the current request, and begins a new attempt after
 * COORD_PAUSE_MS. Likewise, quorum_stale() enters STALE and adopts the newer view, and quorum_end()
 * enters DONE and frees the operation. */
void quorum_pause(struct core *core, struct operation *operation);
void quorum_stale(struct core *core, struct operation *operation);
void quorum_end(struct core *core, struct operation *operation);
/* Retries the operation after a newer view was adopted. Does nothing if `call` is NULL. */
void quorum_on_view_adopted(struct core *core, struct quorum_call *call);

#endif
