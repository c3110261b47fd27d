/* replica: what a member does with a key it keeps (protocol/replica-operations.md#operations): one
 * operation at a time per key, load, compare, commit, answer. */
#ifndef TOYSTORE_CORE_REPLICA_H
#define TOYSTORE_CORE_REPLICA_H

#include "core/rpc/rpc.h"
#include "wire/record.h"

/* Serves the methods that read or change the record of one key, such as Get, Prepare and Put. */
void replica_handle(struct core *core, const struct rpc_request *request);
/* Each serves the method in its name. */
void replica_transfer(struct core *core, const struct rpc_request *request);
void replica_sync(struct core *core, const struct rpc_request *request);
void replica_serve_durable(struct core *core, const struct rpc_request *request);
void replica_serve_body(struct core *core, const struct rpc_request *request);
void replica_serve_keeps(struct core *core, const struct rpc_request *request);
void replica_serve_head(struct core *core, const struct rpc_request *request);
void replica_serve_link(struct core *core, const struct rpc_request *request);

/* Rebuilds the request that a Delta stands for, and has it served like any other. */
void replica_handle_delta(struct core *core, const struct rpc_request *request);

/* Do others deliver now the many keys that this node has missed? Comparing waits for that, a minute at most: it
 * would bring the same keys, by two messages each. */
bool replica_hinted(const struct core *core);
/* Returns true if a writer has sent this node a large chunk in the last few seconds. */
bool replica_receives_chunks(const struct core *core);

/* Returns true if this node is a witness, and so stores no body of this immutable key. */
bool replica_discards_body(const struct core *core, struct slice key);

struct replica;
struct replica *replica_new(struct core *core);
void replica_free(struct replica *replica);

/* The same for a caller in this core, without a message: waits for its turn with the key, loads
 * its entry, lets `work` change it, commits what changed (record, promise, listing, token, tree),
 * calls `done`. work and done are never called from inside; done exactly once. */
struct replica_work {
    struct slice key;
    struct entry entry;   /* as stored; entry.record borrowed */
    struct record record; /* decoded, in `arena` */
    bool damaged; /* the stored copy does not fit its checksum: UNKNOWN. It then looks empty here;
                     work that writes in its place all that others show clears this */
    struct slice listed;    /* damaged, and nobody else has a copy: the record without its value, if
                               its directory's index has kept so much */
    struct blob *record_in; /* work may set: what its entry.record lies in, so that it is not
                               copied; borrowed, and kept by the caller until `done` */
    struct slice incoming;  /* of replica_run_immutable(): the record, as a head if it is large */
    struct blob *incoming_in; /* the blob that it arrived in, or NULL */
    bool has_body;            /* the record is a head, and its body is on a disk of this node */
    bool body_unreachable;    /* its body is on an absent disk, which may return */
    bool body_is_given_up;    /* that disk has failed, so nothing waits for it */
    bool unconverted;         /* for done: the record on the disk still contains that body */
    struct arena arena;
    bool write;  /* work sets: entry.promised, entry.settled, record are to be stored. When settled,
                    sloppy puts that the register covers leave the disk with it */
    bool forgot; /* of `record` sloppy puts were left out whose covers were collected */
    bool drop;   /* work sets: the key leaves the disk altogether */
    bool from_writer; /* work sets: a put of a chunk counts this node's acknowledgement */
    bool durable;
    struct batch batch; /* more writes that go with it (hints) */
    int status;   /* for done: 0; -EBUSY: work was never called, the queue was full; -EIO: nor here,
                     the entry could not be read; -ENOSPC, -EIO: the commit failed */
    bool written; /* for done, when the commit failed: it stands in the store all the same */
    uint64_t handle, index;
};
typedef void replica_work_fn(struct core *core, struct replica_work *work);
replica_work_fn replica_no_change; /* does nothing, so the operation only reads the entry */
void replica_run(struct core *core, struct slice key, replica_work_fn *work, replica_work_fn *done,
                 uint64_t handle, uint64_t index);
/* What the record shows is going to change, on behalf of `writer` (sequence 0: of nobody that is
 * known): first those are told who may answer it from memory (protocol/leases.md#key-leases). */
void replica_change(struct core *core, struct slice key, const struct op_id *writer,
                    replica_work_fn *work, replica_work_fn *done, uint64_t handle, uint64_t index);

/* What an operation brings to an immutable key. The slices are borrowed until `done`. */
struct replica_incoming {
    struct slice record; /* for the work function to store; may be empty */
    struct slice body;   /* a fetched body; `record` is then its head, and is not stored */
    struct blob *in;     /* the blob that contains them, or NULL */
    bool durable;        /* has_body counts only an fsynced body */
    bool background;     /* clients go first at the disk */
    bool is_urgent;      /* the body is a writer's, or has no spare copy; see below */
    bool listed;         /* the body store lists the key as missing, even if there is no head */
};

/* Like replica_run(), for an immutable key whose record may change. The record is not decoded. A
 * body that comes with the operation, or is still inside the stored record, goes to the body store
 * if the key ends with its head; if that fails, so does the operation.
 *
 * Only an urgent body may take so much space that snapshots expire. Any other is then left out: a
 * whole record is stored as a head, and a fetched body fails with -EDQUOT. */
void replica_run_immutable(struct core *core, struct slice key,
                           const struct replica_incoming *incoming, replica_work_fn *work,
                           replica_work_fn *done, uint64_t handle, uint64_t index);

/* The operation store() of protocol/replica-operations.md#store: merges `incoming` into
 * work->record as the promise allows. OK: taken or already there (work->write says which); REFUSED:
 * settle the key. */
enum toystore_status replica_store(struct replica_work *work, const struct ballot *promised,
                                   const struct record *incoming, bool settled, bool from_owner);

/* Returns true if this replica must not accept `incoming`, because a snapshot would change
 * (protocol/snapshot-sealing.md#late-puts). `known_fence_us` is the fence that its coordinator
 * knew. */
bool replica_refuses_late(struct core *core, const struct replica_work *work,
                          const struct record *incoming, uint64_t known_fence_us);

enum { IMMUTABLE_TOMBSTONE_MAX = 1024 }; /* a longer record of an immutable key is no tombstone */

/* Immutable keys (chunks, pages, rules/key.h): the record is a register with a zero ballot and no
 * siblings, stored by Transfer with reason TRANSFER_IMMUTABLE; OK also when it is already there. */

#endif
