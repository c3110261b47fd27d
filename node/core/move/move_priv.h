/* move_priv: what move*.c share. */
#ifndef TOYSTORE_CORE_MOVE_PRIV_H
#define TOYSTORE_CORE_MOVE_PRIV_H

#include "core/coord/coord.h"
#include "core/move/move.h"
#include "core/move/fault_tolerance_survey.h"
#include "core/state/state.h"
#include "core/view/holders.h"
#include "core/view/view.h"
#include "rules/partition_recovery_sources.h"

enum {
    MOVE_STEP_MS = 100,      /* how often what is due is looked at, besides events */
    MOVE_SAY_MS = 5000,      /* "waiting for seeds" is said again after */
    CHOOSE_PAUSE_MS = 300,   /* newcomers wait for others that come at the same time */
    CHOOSE_OTHERS_MS = 2000, /* members that are not the lowest wait so much longer, jittered */
    COPIES_LOOK_PROBES = 5,  /* probe intervals after which the wanted copies are asked for again */
    CHOOSE_DOUBLINGS_MAX = 4, /* of both, after proposals in vain: many at once are all in vain */
    HOLDS_LARGE_MAX = 32,     /* partitions being taken at once, ... */
    HOLDS_MAX = 512,          /* ... and small ones, which cost only round trips */
    HOLD_RETRY_MS = 300,      /* a taking that failed is tried again after */
    TAKES_MAX = 16384,        /* records being taken at once, of all partitions */
    GIVE_RETRY_MS = 1000,     /* partitions to give up are looked for again after */
    RAISES_MAX = 1024,        /* Raise requests of others being served */
    RECOVER_RETRY_MS = 300    /* owners that were not ready are asked again after */
};

/* How a partition is taken. */
enum hold_mode {
    HOLD_TAKE,    /* from F owners, this one among them */
    HOLD_RECOVER, /* mute: from F others or more; its own copy is a base only */
    HOLD_FOLLOW,  /* mute: from one sound replica that is ahead, keeping its own registers */
    HOLD_SALVAGE, /* mute with maj of them: from all that answer, keeping all that survived */
    HOLD_FORKED   /* the same, merging two histories; a chunk outlives its deletion */
};

/* What a recovery may lose. */
enum hold_risk {
    RISK_USUAL,    /* no more than a power cut of most replicas does */
    RISK_UNSYNCED, /* the same, but only because an administrator has agreed */
    RISK_SYNCED    /* fsynced writes, so it records a loss */
};

/* A mute partition may hold now: its sources have noted the epoch of that view. */
struct approval {
    struct view view;
    enum hold_mode mode;
    uint32_t sources; /* bits of the view's electorate */
    unsigned met;     /* bits of its layouts: the sources have every write that was chosen in it */
    struct era reached; /* the era in which the replica has caught up afterwards */
    uint32_t current;   /* the sources that were not set back */
    enum hold_risk risk;
};

struct recover;
struct gives;

/* Does this node want to own anything? Kept over restarts. */
enum place {
    PLACE_IN,
    PLACE_LEAVING, /* asked to leave */
    PLACE_REMOVED  /* others have taken it out of the layout */
};

struct wish {
    enum wish_kind kind;
    node_id node;
    uint32_t weight;
    char zone[ZONE_SIZE_MAX + 1];
    bool witness; /* with WISH_BE */
};

struct move {
    struct timer step;
    uint64_t say_at_us; /* the next "waiting" */
    bool founding;
    /* partition_state_loss.c */
    struct {
        uint32_t lacks_layout;  /* the newest that the lost state may have known; 0: none is lost */
        uint32_t marked_layout; /* the newest one whose partitions were made to recover */
    } set_back;
    bool has_recorded_loss;
    /* diverged_partition_merge.c */
    uint64_t merges; /* begun since the start */
    bool is_merging; /* until no partition is recovering */
    struct expect *expect; /* cluster_bootstrap.c; NULL until its first round */
    /* move_choose.c */
    bool proposing;
    struct blob *proposal;
    uint64_t propose_at_us; /* 0: nobody is new */
    unsigned vain;          /* proposals in a row */
    struct pool quorum_changes; /* see quorum_change.c */

    /* replication_factor_change.c */
    bool asking;            /* for the setting */
    uint64_t copies_at_us;  /* it is asked for again */
    uint32_t copies;        /* that are wanted; 0: as many as there are */
    uint32_t copies_layout; /* the newest when that was asked: it counts for the next one alone */
    /* move_wish.c */
    enum place place;
    bool was_in;       /* it has been in a layout */
    bool rejoins;      /* it was out, and has been asked to be in again */
    bool came_outside; /* it was out already when this process started */
    bool shrunk;       /* members have gone since there were as many as copies, or before that */
    node_id *removals; /* that this node was asked for */
    size_t removal_count;
    struct pool changes; /* of move_change.c: answered once they are durable */
    /* move_tell.c, move_finish.c */
    uint64_t version; /* of what this node holds; counts from 1 */
    bool finishing;
    /* move_hold.c */
    uint64_t *not_before_us; /* a partition: taken no sooner; UINT64_MAX while it is */
    uint32_t cursor;         /* where the search for what is due goes on */
    struct pool holds, takes;
    uint64_t records_taken; /* since the start, by holds that had not failed */
    uint64_t failed_takes;  /* since the last warning about them */
    uint64_t warn_at_us;    /* the earliest time for the next one */
    size_t holds_window;    /* how many may run now: from HOLDS_LARGE_MAX to HOLDS_MAX */
    struct view_held *held; /* taken, to be fsynced with the next commit */
    size_t held_count, held_capacity;
    struct view_held *noting; /* being fsynced */
    size_t noting_count;
    bool committing;
    struct initial_copy *initial_copy;
    struct pool copy_serves; /* initial_copy_serve.c */
    /* move_recover.c */
    struct recover *recover; /* the round under way */
    uint32_t *targets;       /* a partition: the epoch that it recovers under; 0: not asked yet */
    struct approval *approvals; /* a partition */
    uint64_t recover_at_us;
    struct recovery_wait {
        uint32_t partitions; /* that the last round could not recover, because a replica is down */
        node_id absent;      /* one such replica */
        uint32_t resumable;  /* those of them that can do without it, if unsynced writes may be lost */
        enum { WAITS_CRASHED, WAITS_FORKED, WAITS_SET_BACK } cause; /* the worst */
        uint32_t merging; /* other partitions, which wait for the merge of a replica that runs */
        node_id merger;
    } recovery_wait;
    uint64_t merge_advanced_us; /* when `merging` last changed */
    bool gives_up_unsynced; /* until no partition is recovering: see move_resume() */
    /* raise_epoch_before_shutdown.c */
    struct fence {
        void (*done)(struct core *core); /* NULL: it has not begun */
        bool is_raised;
        uint64_t until_us;
        struct timer timer;
    } fence;
    struct map damaged; /* keys whose own copy was found damaged and is not replaced yet */
    struct pool raises; /* of move_raise.c */
    uint32_t stripe;    /* that this node was asked for; 0: none */
    struct surveys *surveys; /* fault_tolerance_survey.c */
    /* move_give.c */
    struct gives *gives;
    struct hash128 *kept; /* a partition: its tree when all owners in reach had what it has */
};

/* cluster_bootstrap.c */
/* Polls the seeds, with --expect. Returns true when this node must create the cluster now. */
bool expect_step(struct core *core);
const char *expect_reason(const struct core *core); /* why it waits; NULL without --expect */
/* diverged_partition_merge.c */
/* Has this replica stop serving the partition for the merge `fork`, and adds that to `batch`.
 * Returns true if it has not awaited a merge until now; the caller then restarts its recoveries. */
bool move_fork_join(struct core *core, uint32_t partition, struct partition_fork fork,
                    struct batch *batch);
/* The other replicas have merged. Returns true if they may have done so without this one, which
 * then awaits a new merge. */
bool move_fork_needs_own_merge(struct core *core, uint32_t partition);
/* Records a loss for each partition that awaits a merge, and has moved to other replicas. */
void move_fork_on_view_changed(struct core *core);
/* move_recover.c */
/* Lets the partitions that wait for an absent replica recover without it, where that can lose only
 * unsynced writes. Returns false, with the reason, if there are none. */
bool move_resume(struct core *core, char *reason, size_t reason_size);
/* move.c */
bool move_in_cluster(const struct core *core); /* or it is creating one */
/* move_choose.c */
struct copies {
    uint32_t n, w, r;
};
/* The members and quorums of a layout that may be proposed. Members of the newest layout come
 * first, in its order, and newcomers after them. */
struct draft {
    struct layout_member *members; /* owned */
    size_t count;
    struct copies copies;
};
/* Returns the layout that has every change that is requested. */
struct draft move_draft(const struct core *core);
const struct layout_member *draft_find(const struct draft *draft, node_id id); /* or NULL */
/* Returns the successor of the newest layout that has the draft's members and quorums. */
struct layout *move_layout_of(const struct core *core, const struct draft *draft);
void move_choose(struct core *core);
bool move_proposes_first(const struct core *core);
/* erasure_coding_change.c */
/* Notes a request for the stripe `word`, or says in `message` why it is refused. */
enum toystore_status move_stripe_request(struct core *core, struct slice word, char *message,
                                         size_t message_size);
/* Returns false, with the reason, if the cluster's stripe would not fit without `leaver`, or with
 * `copies` replicas. Either may be 0. */
bool move_stripe_allows(const struct core *core, node_id leaver, uint32_t copies, char *error,
                        size_t error_size);
/* Takes the changes out of `draft` with which the cluster's stripe would not fit. Returns true, with
 * the reason, if there were any. */
bool move_stripe_postpone(const struct core *core, struct draft *draft, char *reason,
                          size_t reason_size);
/* The stripe of the next layout, if it has these members. */
uint32_t move_stripe_next(const struct core *core, const struct layout_member *members,
                          size_t count, uint32_t copies);
/* replication_factor_change.c */
/* Those of the next layout, if it has the members of `draft`. */
struct copies move_copies_next(const struct core *core, const struct draft *draft);
void move_copies_look(struct core *core); /* asks how many are wanted, when that is due */
void move_copies_put(struct core *core, uint32_t copies, ask_done_fn *done, uint64_t handle);
/* witness_placement_rules.c */
/* Returns why no witness can join the ring now, or NULL. */
const char *move_witnesses_refused(const struct core *core);
/* Returns false, with the reason, if `copies` would put the witness of a single data node on
 * standby, which leaves one copy of everything. */
bool move_witness_allows_copies(const struct core *core, uint32_t copies, char *error,
                                size_t error_size);
/* move_change.c */
void move_changes_init(struct move *move);
/* forced_node_removal.c */
/* Returns OK, CONFLICT if the removal that was surveyed could lose data, or BUSY if that is not
 * known yet. */
enum toystore_status move_force_judge(const struct core *core, const struct survey_result *result,
                                      char *message, size_t size);
/* layout_quorum_guard.c */
/* Returns false, with the reason, if some partition would lose its quorum without `leaver`, or with
 * `copies` replicas, because members are down. Either may be 0. */
bool move_quorum_allows(const struct core *core, node_id leaver, uint32_t copies, char *reason,
                        size_t reason_size);
/* Takes the changes out of `draft` with which some partition could lose its quorum. Returns true,
 * with the reason, if there were any. */
bool move_quorum_postpone(const struct core *core, struct draft *draft, char *reason,
                          size_t reason_size);
/* move_wish.c */
void move_place_changed(struct core *core); /* after the layout, or at the start */
/* Has gossip say whether this node is outside the ring and has handed everything over. */
void move_announce_emptied(struct core *core);
void move_wishes_encode(struct core *core, struct buf *items, uint32_t *ret_count);
/* Writes place and removals; `resume` when they are durable. */
void move_save_changes(struct core *core, struct resume resume);
void move_wishes_hear(struct core *core, struct holder *holder, const struct wire_list *changes);
/* This node's own word, or what the member itself told for this layout; NULL: nothing. */
const struct wish *move_wish_to_be(const struct core *core, node_id id, struct wish *room);
/* move_tell.c */
void move_tell(struct core *core);
/* move_finish.c */
void move_check_finish(struct core *core);
bool move_everybody_holds(struct core *core, uint32_t partition);
/* move_hold.c */
void move_hold(struct core *core); /* begins what is due */
/* Returns true from the start of the partition's catch-up until its result is fsynced. */
bool move_is_catching_up(const struct core *core, uint32_t partition);
/* Makes a catch-up of the partition that is under way start again when it ends. */
void move_hold_repeat(struct core *core, uint32_t partition);
/* The same for all catch-ups, including those that only wait for their fsync. */
void move_holds_repeat_all(struct core *core);
void move_holds_init(struct move *move);
void move_holds_free(struct move *move);
/* move_give.c */
void move_give(struct core *core); /* starts to hand over the next partitions */
/* Of what it owns no more this node has nothing that the owners in reach, q of them at least, do
 * not have: it waits for dead ones alone. */
bool move_only_keeps(struct core *core, uint32_t partition);
void move_give_init(struct move *move);
void move_give_free(struct move *move);
/* move_raise.c */
void move_raises_init(struct move *move);
void move_raises_free(struct move *move);
/* partition_state_loss.c */
/* Extends the recovery of an older copy to the layouts that it learns meanwhile. */
void move_forget_on_view_changed(struct core *core);
/* Returns true if this node is the only replica in the layouts of an older copy, and a peer has
 * named a newer layout. The partition must then stay recovering. */
bool move_awaits_layout(const struct core *core, uint32_t partition);
/* Commits the loss that a forked recovery implies, unless this process has recorded one. */
void move_record_forked_loss(struct core *core);
/* move_recover.c */
void move_recover(struct core *core);
/* Voids all recoveries that are under way, because more state is lost than they assume. */
void move_recover_restart(struct core *core);
bool move_approved(const struct core *core, uint32_t partition);
void move_recover_free(struct move *move);

#endif
