/* coord_put: one task of a coordinator on one key: a put, a settling, a re-accepting. Shared by
 * coord_put.c (the door, the key's queue, the answer), coord_leader.c (one round) and
 * coord_round.c (two). */
#ifndef TOYSTORE_CORE_COORD_PUT_H
#define TOYSTORE_CORE_COORD_PUT_H

#include "core/coord/quorum_call.h"
#include "core/replica/replica.h"
#include "core/retire/retire.h"
#include "rules/snapshot_late_put.h"

enum task_kind {
    TASK_PUT,    /* FORWARD */
    TASK_REPAIR, /* REPAIR: settle, reply with the record */
    TASK_SETTLE  /* coord_settle: always by a round */
};

/* A key with tasks at this coordinator: they run one at a time, in order. */
struct coord_key {
    struct list queue; /* of struct coord_put, the first one runs */
    size_t count;
    struct ballot chosen;  /* the last register that is known to be chosen from here, */
    struct view chosen_in; /* in this view */
    unsigned lost_rounds;  /* of all its tasks, since a task last succeeded */
    uint64_t lost_round_ms; /* how long the last of them took */
    size_t name_size;
    uint8_t name[];
};

/* A key whose last round was this node's: it leads the key in that view
 * (protocol/exclusive-put.md#a-put-by-the-leader). */
struct key_led {
    struct ballot ballot; /* turn 0 */
    struct view view;
};

struct coord_put {
    struct quorum_call call;
    struct list link; /* in its key's queue, while it waits or runs */
    struct coord_key *at;
    enum task_kind kind;
    uint64_t queued_us;

    /* where the answer goes */
    struct rpc_origin origin;
    settle_done_fn *done;
    uint64_t done_handle, done_index;

    /* what is asked */
    struct blob *frame; /* the request lies in it */
    struct judge_put put;
    struct record own; /* what its asker has put sloppily and not read in a register yet: */
    struct wire_list own_items; /* the same as it came, in the frame */
    struct ballot seen;         /* REPAIR: what the answer must be at or above */
    unsigned w;
    node_id asker; /* the member that asked; 0: none */
    bool durable;
    struct arena request_arena;
    struct old_version_rules past;
    struct old_version_copy *copies; /* of old versions: past.copy_count, then the wanted ones */
    size_t wanted_copies;            /* that PUT_COPY stores (coord_old_versions.c) */
    size_t pending_copies;           /* of those, the ones without a result */
    bool admitted; /* an accept was made that admits a sloppy put, and may refer to the copies */
    struct audit_progress progress[ELECTORATE_MAX]; /* of the promises */
    bool proving;         /* this attempt only has the base chosen; another one follows */
    struct ballot proven; /* of the last such attempt */

    /* how it goes */
    struct ballot ballot;
    uint64_t counter_seen;
    unsigned tries;
    bool leading;     /* this attempt is the leader's one round */
    bool finishing;   /* its session is retired: only what was begun before is finished */
    bool sent;        /* an accept that holds the op was made ... */
    bool sent_before; /* ... by an earlier attempt */
    struct judgement judgement;
    bool created; /* as last applied: a later round only finds that the op is done */
    enum toystore_status answer; /* once what is accepted is chosen */
    bool holds_op;               /* what is accepted has the op in its chain */
    struct blob *record;         /* encoded: what is accepted, or was judged on */
    struct blob *accept;         /* packed put_request for the others, */
    bool tells;                  /* or a put_tell_request: */
    struct blob *accept_delta;   /* `accept` as a Delta against the replaced record, or NULL */
    uint32_t others;             /* those that are asked to accept */
    uint32_t refused_by;         /* those that have refused the last accept for lack of space */
    struct era held_in;          /* of the last own accept that had the op in its chain */
    bool withdraws;              /* this round undoes that accept (full_disk_put_withdrawal.h) */
    bool chosen;                 /* q accepted */
    bool unknown;                /* the own copy is damaged */
    bool unread;   /* it is the only one: judged by what the directory's index says of it */
    bool siblings; /* there are sloppy puts that may be dropped once settled */
};

enum {
    QUORUM_STATES(PUT),    /* PAUSE: after a NACK or a lack of owners */
    PUT_PROMISE = PUT_ASK, /* own promise of a new ballot */
    PUT_QUEUED = PUT_DONE + 1,
    PUT_LEAD,    /* own record judged and accepted at once, as leader */
    PUT_PREPARE, /* the others' promises */
    PUT_ADOPT,   /* own accept of what was judged */
    PUT_ACCEPT,  /* the others' accepts */
    PUT_COPY,    /* copies of old versions are stored */
    PUT_BEHIND   /* answered; stragglers are open */
};

static inline struct coord_put *put_of(struct operation *operation)
{
    return container_of(operation, struct coord_put, call.op);
}

struct coord_put *put_find(struct core *core, uint64_t handle);
void put_move(struct core *core, struct coord_put *put, unsigned state);

/* Entry functions of the states, one file each. */
void put_lead(struct core *core, struct operation *operation);
void put_promise(struct core *core, struct operation *operation);
void put_prepare(struct core *core, struct operation *operation);
void put_adopt(struct core *core, struct operation *operation);

/* May the leader's round be tried (coord_leader.c)? */
bool put_may_lead(struct core *core, const struct coord_put *put);
/* Begins an attempt under the present view: false when this node does not own the key any more
 * (the task is answered then). */
bool put_begin(struct core *core, struct coord_put *put);
/* Goes on after a NACK, or when too few owners answer. */
void put_nacked(struct core *core, struct coord_put *put, const struct ballot *promised);
void put_short(struct core *core, struct coord_put *put);
/* The op's session is retired: nothing is begun any more in its name. */
void put_retired(struct core *core, struct coord_put *put);
static inline bool put_is_retired(const struct core *core, const struct coord_put *put)
{
    return put->kind == TASK_PUT && !put->finishing && retire_refuses(core, &put->put.op.id);
}
/* What FORWARD is answered once the put is done. */
void put_done_encode(struct core *core, const struct coord_put *put, struct buf *out);
/* The one answer; the key's next task runs. The put itself goes on to PUT_BEHIND or is done. */
void put_answer(struct core *core, struct coord_put *put, enum toystore_status status);

/* ---- accepting, shared by the leader and by rounds (coord_accept.c) ---- */

/* In the work of replica_run: the own accept of `record` (with put->ballot), and what the others
 * get. False: the promise forbids it. */
bool put_own_accept(struct core *core, struct coord_put *put, struct replica_work *work,
                    const struct record *record);
/* It was not written, or not durable: answers with the reason. */
void put_own_failed(struct core *core, struct coord_put *put, const struct replica_work *work);
void put_accept(struct core *core, struct operation *operation);
/* Stragglers have answered or will not: hints for those that miss it, then the end. */
void put_behind(struct core *core, struct operation *operation);
bool put_alone(const struct coord_put *put); /* the key's only owner, in one live layout */
/* Returns true if the round completes another writer's recall of a delegation. The asker may be the
 * holder, so the replicas must not exempt it from the Recall (protocol/delegations.md#rules). */
bool put_adopts_recall(const struct coord_put *put, const struct record *record);
uint32_t put_self(const struct core *core, const struct coord_put *put);
const struct ballot *put_promised(struct core *core, const struct coord_put *put,
                                  const struct replica_work *work);
/* The members to ask: those that can be reached, or all when they are too few. */
uint32_t put_targets(struct core *core, struct coord_put *put, enum quorum quorum);

/* ---- what is replaced, and kept (coord_old_versions.c) ---- */

/* Sets put->past, the stamp and the plan that a judgement uses. Must directly precede it. */
void put_follow_past(struct core *core, struct coord_put *put);
/* Must directly follow the judgement. If that asks for copies, PUT_COPY stores them, and the put
 * starts again. */
void put_judged(struct core *core, struct coord_put *put);
void put_copy(struct core *core, struct operation *operation);
/* Applies the rule for late puts to the merged promises. LATE_UNDECIDED: the round waits for more
 * promises, or has been given up. */
enum late_verdict put_check_late(struct core *core, struct coord_put *put);
/* The put is answered: deletes its copies, which their replicas keep while a snapshot shows them.
 */
void put_end_past(struct core *core, struct coord_put *put, enum toystore_status status);

/* ---- the key's own leadership (coord_leader.c) ---- */
void put_remember_round(struct core *core, struct coord_put *put);
/* Makes the next put of the key take a round. */
void put_stop_leading_key(struct core *core, const struct coord_put *put);

/* In the work of replica_run, whose index is the question of that time: the put, or NULL when it
 * has gone on since. */
static inline struct coord_put *put_working(struct core *core, const struct replica_work *work)
{
    struct coord_put *put = put_find(core, work->handle);
    return put && work->index == put->call.question ? put : NULL;
}

#endif
