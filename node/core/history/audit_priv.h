/* audit_priv: what the files of the audit share (PROTOCOL 12). Before a snapshot is listed, a
 * majority of every partition's replicas makes sure that it has exactly the puts that the snapshot
 * shows. */
#ifndef TOYSTORE_CORE_AUDIT_PRIV_H
#define TOYSTORE_CORE_AUDIT_PRIV_H

#include "core/history/audit.h"
#include "core/history/history_priv.h"
#include "core/state/operation.h"

enum { AUDIT_SYNCS_MAX = 32, AUDIT_TIMEOUT_MS = 2000, SETTLER_ROUNDS_MAX = 16 };

/* A byte of the reply to AuditRoots. */
enum audit_peer {
    AUDIT_PEER_UNFIT,  /* no replica, or recovering */
    AUDIT_PEER_BEHIND, /* has another root, and is catching up */
    AUDIT_PEER_DIFFERS,
    AUDIT_PEER_EQUAL,
    AUDIT_PEER_COPYING /* has another root, and audited_is_copying(); before protocol 8: BEHIND */
};

/* The states of a partition. audit.c has their table. */
enum audit_state { AUDIT_IDLE, AUDIT_PROBED, AUDIT_COMPARING, AUDIT_COMPARED, AUDIT_FINISHED };

/* One partition in a pass. The masks are over its electorate. */
struct audit_partition {
    struct operation operation; /* its handle is the number of the partition */
    struct view view;
    uint32_t fenced;   /* have the fence, and the same layouts */
    uint32_t behind;   /* of these, the ones that are catching up */
    uint32_t copying;  /* of these, the ones that may lack most of the partition */
    uint32_t compared; /* of these, the ones that have nothing that this node lacks */
    uint32_t tried;    /* a comparison of the trees has begun */
    uint64_t sync;     /* the running comparison */
    bool is_long;      /* that comparison involves a replica in `copying` */
    bool is_learner;   /* see audited_is_learner() */
    bool failed;       /* a key of the running comparison could not be settled */
};

struct audit {
    /* audit.c */
    uint64_t target_us; /* of the running pass; 0: none runs */
    uint64_t pass;      /* counts the passes */
    bool urgent;
    struct audit_partition *partitions;
    size_t probes, syncs; /* under way */
    struct timer step;
    struct pool calls;

    /* audit_compare.c */
    struct pool keys;
    struct obstacle failure; /* of the last probe or comparison that has failed */
    uint64_t failed_us;      /* monotonic */

    /* audit_round.c */
    struct pool rounds;
    uint64_t covered_us;      /* the newest time that a round of this node has found audited */
    struct obstacle obstacle; /* see audit_obstacle() */

    /* settler.c */
    struct settler_round {
        struct blob *key; /* NULL: the slot is free */
        uint64_t accepts;
    } settling[SETTLER_ROUNDS_MAX];
    uint64_t hurry_until_us;  /* monotonic: until then, sloppy puts are admitted without delay */
    uint64_t paused_until_us; /* monotonic: a round has failed */
    uint64_t stuck_at_us; /* monotonic: from then on, minutes wait for no admission; 0: none due */
    struct timer settle;
};

/* ---- audit.c ---- */
/* Lets the running pass go on, from outside the caller. */
void audit_wake(struct core *core);
/* Takes the sender's fence. Returns false if the request is answered, or waits for its layouts. */
bool audit_admit(struct core *core, const struct rpc_request *request, const struct view *view);

/* ---- audit_compare.c ---- */
void audit_compare_init(struct audit *audit);
void audit_compare_free(struct audit *audit);
/* Sends the roots of the partitions that are not compared yet to the replicas that have not
 * answered for them. */
void audit_probe(struct core *core);
/* Compares the partition with one more replica. Returns false if there is none to compare with. */
bool audit_compare(struct core *core, uint32_t number, const struct electorate *electorate);
/* Returns what this node's own audit is waiting for. */
struct obstacle audit_own_obstacle(const struct core *core);
/* Ends the partition's running comparison without a result. */
void audit_compare_cancel(struct core *core, uint32_t number);
/* Returns true if a majority can audit the partition only with a replica that is copying it. */
bool audit_needs_copying(const struct core *core, const struct audit_partition *partition,
                         const struct electorate *electorate);

/* ---- audit_round.c ---- */
void audit_rounds_init(struct audit *audit);
/* Returns true if the answer has a byte for each partition, under this node's layouts. */
bool audit_reply_take(struct core *core, const struct rpc_answer *answer, node_id from,
                      struct audit_reply *ret);
/* Returns why audit_reply_take() has returned false. */
enum toystore_status audit_reply_status(const struct rpc_answer *answer,
                                        const struct audit_reply *reply);

/* ---- settler.c ---- */
/* Sets blocked[p] for each partition with a key that must be settled before an audit up to `at_us`
 * can end. Returns true if rounds for such keys are running. */
bool settler_blocks(struct core *core, uint64_t at_us, bool *blocked);

#endif
