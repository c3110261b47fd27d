/* replica_priv: what the files of the replica share. */
#ifndef TOYSTORE_CORE_REPLICA_PRIV_H
#define TOYSTORE_CORE_REPLICA_PRIV_H

#include "core/replica/grave.h"
#include "core/replica/recent_writes_journal.h"
#include "core/replica/listing_index.h"
#include "core/replica/repair_data_flush.h"
#include "core/replica/index_counter_rebuild.h"
#include "core/replica/replica.h"
#include "core/rpc/rpc.h"
#include "core/state/state.h"

/* Everything that waits for one key; exists while there is anything. */
struct replica_key {
    struct blob *name;
    struct list waiting; /* replica_op.link; the first is the one that runs */
    struct list aside;   /* gets that run beside it, while it waits (lease_recall_wait.c), and who
                            waits   for a sync */
    bool waits;
    const struct replica_op *committing; /* the first one, while its commit is open */
    size_t unsynced; /* of those aside, who have written and wait for a sync */
    size_t count;    /* of both */
};

/* RAW: the record is neither decoded nor encoded; entry.record goes to the disk as work leaves it.
 * READ: the same, and work only looks. */
enum replica_depth { REPLICA_DECODED, REPLICA_RAW, REPLICA_READ };

/* What an operation on an immutable key knows of the body (chunk_body_commit.c). */
struct op_body {
    enum {
        BODY_NONE,             /* the stored record is no head */
        BODY_IN_RECORD,        /* the stored record is not yet converted; work sees it as a head */
        BODY_UNKNOWN_TO_STORE, /* neither stored nor listed as missing */
        BODY_UNCHECKED,        /* the body store was not asked, since the body is left alone */
        BODY_MISSING,
        BODY_STORED
    } state;
    struct slice bytes, head; /* a body that is at hand, and the head that it belongs to */
    struct blob *in;          /* contains `bytes`; borrowed, or NULL */
    unsigned flags;           /* enum body_flag */
    bool may_stage, staged;
    bool wanted; /* the commit lists the body as missing */
    uint64_t ticket;
    int stage_status;
};

struct replica_op {
    struct list link;
    struct replica_key *queue;
    pool_handle handle;
    enum replica_depth depth;
    bool aside; /* in queue->aside */
    bool syncs; /* it is answered once all that it has written and seen is durable */
    replica_work_fn *work_fn, *done_fn;
    struct replica_work work;
    bool changes;        /* what the record shows: who may answer it from memory must know first */
    struct op_id writer; /* on whose behalf */
    size_t untold;       /* of them, who have not said so yet */
    bool unheard;        /* somebody cannot be told */
    uint64_t until_us;   /* so long they may go on */
    struct timer wait;
    struct slice encoded;     /* work may give the record's canonical bytes, to save encoding */
    struct slice before;      /* the record as stored */
    struct blob *stored;      /* what was loaded */
    bool was_damaged, marked; /* marked: TOKENS says so already */
    bool restored;            /* from the directory's index; is to be written */
    bool had, has;            /* a digest before, after */
    bool digest_changed;      /* or the mark of damage was made or taken back */
    struct hash128 token_id, digest_before, digest_after;
    struct ballot promised_before;
    struct op_id version_before;
    size_t payload_before;
    const struct past *past_before; /* in work.arena */
    size_t past_count_before;
    struct retained_change *retained; /* the notes in work.batch */
    struct grave grave_before, grave_after; /* what the index of graves says of the key */
    struct listing_state listed_before;
    struct op_body body;
    bool conflicted;                        /* the record had several versions before */
};

struct replica {
    struct pool ops;          /* struct replica_op */
    struct map keys;          /* key -> struct replica_key */
    struct list refused;      /* struct refusal */
    struct timer refuse;      /* to refuse them from outside */
    struct pool requests;     /* struct replica_request */
    uint64_t damaged, mended; /* copies found damaged since the start; others' in their place */
    uint64_t conflicts;       /* records that have got a second version since the start */
    uint64_t failure_told_us; /* when the log has said that a write failed */
    uint64_t failures;        /* since then */
    uint64_t hinted_from_us;  /* hints have come since then without a pause, but few of them */
    uint64_t hinted_us;       /* the last of them */
    uint64_t hinted;          /* how many */
    uint64_t chunks_until_us; /* see replica_receives_chunks() */
    struct map undecodable;   /* a set of keys; see replica_note_undecodable() */
    uint64_t undecodable_until_us;
    struct journal journal;
    struct received received;
    struct listing_index listing;
    struct recount recounts[RECOUNT_IDS];
};

static inline struct replica_op *replica_op_of(struct replica_work *work)
{
    return container_of(work, struct replica_op, work);
}

void replica_run_raw(struct core *core, struct slice key, replica_work_fn *work,
                     replica_work_fn *done, uint64_t handle, uint64_t index);
/* A get: only looks, so it need not wait where the key's first operation waits for others. */
void replica_read(struct core *core, struct slice key, replica_work_fn *work, replica_work_fn *done,
                  uint64_t handle, uint64_t index);

/* replica.c, lease_recall_wait.c: an operation whose entry is loaded goes on: tells those who
 * answer the key from memory, then works. */
void replica_load(struct core *core, struct replica_op *op);
void replica_work(struct core *core, struct replica_op *op);
void replica_tell(struct core *core, struct replica_op *op);

/* chunk_body_commit.c, for immutable keys, in the order of their use. */
void replica_body_init(struct replica_op *op, const struct replica_incoming *incoming);
/* Shows a stored record with a large value as a head. */
void replica_body_loaded(struct core *core, struct replica_op *op);
/* Checks and stages the body, and continues in replica_work(). */
void replica_body_prepare(struct core *core, struct replica_op *op);
/* Adds the body change to the batch. After an error, nothing may be committed. */
int replica_body_collect(struct core *core, struct replica_op *op);

/* corrupt_record_recovery.c: what the index says of a damaged key. False: it goes on at once. */
bool replica_ask_index(struct core *core, struct replica_op *op);
/* With one owner a damaged record has no other copy: a put takes its place
 * (protocol/recovery.md#corrupt-keys). */
bool replica_sole_owner(const struct core *core, struct slice key);

/* replica_commit.c: the writes that belong to what work has decided. */
void replica_grave_before(const struct core *core, struct replica_op *op);
bool replica_conflicted(const struct replica_op *op); /* has the record several versions now? */
void replica_collect(struct core *core, struct replica_op *op);
void replica_tree_follow(struct core *core, const struct replica_op *op);
void replica_tree_undo(struct core *core, const struct replica_op *op);

/* recent_writes_journal.c: adds an entry to the batch of the operation, if its write needs one. */
void journal_note(struct core *core, struct replica_op *op);

/* replica_rules.c: protocol/replica-operations.md#operations, on one key's entry. `promised` in:
 * the partition's. */
struct ballot replica_promised(const struct replica_work *work, const struct ballot *partition);
enum toystore_status replica_prepare(struct replica_work *work, const struct ballot *partition,
                                     const struct ballot *ballot);
/* What an accept says of itself: whether it makes its register chosen (n = 1, n = 2). */
enum replica_accept { ACCEPT_ONE_OF_MANY, ACCEPT_DECIDES };
enum toystore_status replica_accept(struct replica_work *work, const struct ballot *partition,
                                    const struct record *incoming, enum replica_accept decides);
void replica_settled(struct replica_work *work, const struct ballot *ballot);
/* Makes `bytes` the record of an immutable key. They live until the operation ends. */
void replica_set_immutable(struct replica_work *work, struct slice bytes,
                           const struct record *record);

/* What others show was collected, and nothing is here: it is not taken any more
 * (protocol/tombstones.md#covered-sloppy-puts). */
static inline bool replica_gone(struct core *core, uint32_t partition,
                                const struct replica_work *work, const struct record *incoming)
{
    return !work->damaged && work->entry.record.size == 0 &&
           grave_collected(core, partition, incoming);
}

/* The same of an immutable key. */
static inline bool replica_gone_immutable(struct core *core, uint32_t partition,
                                          struct replica_work *work, struct slice bytes)
{
    struct record record;
    return bytes.size <= 1024 && record_decode(&work->arena, bytes, &record) == 0 &&
           replica_gone(core, partition, work, &record);
}

/* replica_request.c: a member's request, from its arrival to its one reply. */
struct replica_request {
    pool_handle handle;
    struct rpc_origin origin;
    node_id from;
    enum wire_method method;
    struct blob *frame; /* what the decoded message borrows from */
    uint32_t partition;
    struct view view;
    union {
        struct get_request get;
        struct part_request part;
        struct lease_request lease;
        struct prepare_request prepare;
        struct put_request put;
        struct settled_request settled;
        struct hint_put_request hint_put;
        struct transfer_request transfer;
        struct keeps_request keeps;
        struct link_request link;
        struct durable_request durable;
        struct {
            struct delta_request delta;
            struct session session;
        };
    };
    enum toystore_status status;
    node_id asker; /* of a put: who is told that it was accepted, */
    struct ballot accepted;
    struct slice answer;
    bool granted;                /* of a lease */
    bool is_reduced;             /* of a read that needs only one version: */
    uint64_t at_us;              /* that of this snapshot; 0: the current one */
    struct transfer_item *items; /* of a transfer */
    struct durable_item *durable_items; /* of a Durable; `begun` of them are being looked up */
    uint32_t begun;
    uint32_t *results;
    struct blob *head;       /* of a get, while the body is read; of a link, the new one */
    struct slice key;        /* of a get */
    struct cursor keys, ops; /* of a sync: not looked at yet */
    struct sync_slot {
        struct slice key;
        struct op_id op; /* that the key must have */
    } *sync_slots;           /* of a sync: the keys that are being looked up */
    size_t busy_slots;
    uint32_t open;           /* records or keys to come */
    struct pace_step step;   /* of hints, and of a Body */
};

/* The view check, and mute, before everything. False: it was answered, or is parked. */
bool replica_admit(struct core *core, const struct rpc_request *request, uint32_t partition,
                   const struct view *view);
/* The same once more when the key's turn has come. */
enum toystore_status replica_still(struct core *core, const struct replica_request *request);
struct replica_request *replica_request_new(struct core *core, const struct rpc_request *request);
void replica_request_free(struct core *core, struct replica_request *request);
/* Notes, for up to ten minutes, that a coded chunk has been deleted and that all storage nodes
 * together have too few shards to decode it. Keeps then confirms the chunk without a shard. */
void replica_note_undecodable(struct core *core, struct slice key);
bool replica_is_undecodable(const struct core *core, struct slice key);
/* Answers a Part, or a Get whose record is a head, and frees the request. */
void replica_reply_with_body(struct core *core, struct replica_request *request,
                             const struct replica_work *work);
/* Returns true if `incoming`, which `from` does not know to be chosen, has a sealed stamp and must
 * be settled by a round instead of being stored. */
bool replica_is_late(struct core *core, node_id from, const struct replica_work *work,
                     const struct record *incoming);
bool replica_from_owner(struct core *core, struct slice key, node_id from);
enum toystore_status replica_status(int error); /* of a load or commit */

#endif
