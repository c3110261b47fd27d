/* move: changing eras (protocol/rebalancing.md#layout-changes): choosing layouts, holding
 * partitions, finishing, giving up, recovering what was forgotten. */
#ifndef TOYSTORE_CORE_MOVE_H
#define TOYSTORE_CORE_MOVE_H

#include "core/rpc/rpc.h"
#include "core/state/member.h"
#include "core/state/pace.h"
#include "rules/version.h"

/* What a member wants of the next layout, told with what it holds. It counts for the layout after
 * the one that its teller knew: whoever has it still says it again then. */
enum wish_kind {
    WISH_BE = 1,   /* of itself: to be in it, with this weight and zone */
    WISH_AWAY = 2, /* of itself or another member: to be in it no more */
    WISH_GONE = 3, /* no wish but a fact: this member will never come back */
    WISH_WITNESS = 4 /* like WISH_BE, as a witness; an older member ignores it */
};

struct move;
struct move *move_new(struct core *core);
void move_free(struct move *move);

enum state_loss {
    STATE_INTACT,
    STATE_LOST_UNSYNCED, /* as in a power cut */
    STATE_SET_BACK       /* fsynced state may be gone too */
};
/* Makes every partition that has other replicas recover from `loss`
 * (protocol/recovery.md#ways-to-recover), and adds that to `batch`, which must be durable before
 * the first answer. Returns true if any is recovering. */
bool move_forgot(struct core *core, enum state_loss loss, struct batch *batch);
/* After STATE_SET_BACK: adds a loss to `batch` if this node is the only replica of a partition. */
void move_record_sole_loss(struct core *core, const char *cause, struct batch *batch);
/* Does both when a member, whose newest layout is `layout`, shows that this data directory is an
 * older copy. The partitions are recovering on return; `resume` runs when that is durable. */
void move_set_back(struct core *core, uint32_t layout, struct resume resume);
/* Adds to `batch` the loss of the writes that only `peer` knows, which is kept out or removed. */
void move_record_unmerged_loss(struct core *core, const char *peer, struct batch *batch);
/* `node`, which may be this one, has served from a data directory that was set back. The partitions
 * that this node shares with it are recovering on return, and await a merge. */
void move_on_fork(struct core *core, node_id node);
/* Prepares an orderly stop while another replica is dead. Returns false if there is nothing to do,
 * and otherwise calls `done` once, within 5 s. A repeated call changes nothing. */
bool move_fence(struct core *core, void (*done)(struct core *core));
/* Returns the id of a running replica for whose merge this node has waited for long, or 0. */
node_id move_stalled_merger(const struct core *core);
/* Returns the number of merges in which this process has taken part. */
uint64_t move_merges_ended(const struct core *core);
/* Returns true if `toystore resume` would end a wait of this node's recovery. */
bool move_can_resume(const struct core *core);
/* Returns the id of a replica that is down, and writes the cause to `text`, if a recovery waits for
 * that replica. Otherwise returns 0. */
node_id move_describe_recovery_wait(const struct core *core, char *text, size_t size);
/* Returns PACE_NORMAL if the partition's data only moves, since all its replicas of the previous
 * layout are running, and otherwise PACE_DEGRADED. */
enum pace_priority move_priority(struct core *core, uint32_t partition);
/* Returns a counter that grows while this node catches up on a partition. */
uint64_t move_records_taken(const struct core *core);
/* After the disk was read: founds a cluster, or waits to be taken into one; starts holds and
 * recoveries that are due. */
void move_wake(struct core *core); /* looks at what is due, soon */
void move_start(struct core *core);
/* founding.c: tells of options that are not what the cluster was founded with. */
void founding_compare(struct core *core);
/* Reads back "changes" of TOYSTORE_META. */
void move_restore(struct core *core, struct slice value);
void move_view_changed(struct core *core);
/* Leave, join again, or remove a member: CHANGE, and EVENT_CHANGE. */
void move_change(struct core *core, uint64_t call, const struct core_change *change);
void move_handle_change(struct core *core, const struct rpc_request *request);
/* The member with that name, id or address; else why not, in `error`. */
bool move_member_named(const struct core *core, struct slice word, node_id *ret, char *error,
                       size_t error_size);
/* Is `word` a number of copies that can be had? `message` says why not; with OK what there is to
 * know, if anything. */
enum toystore_status move_copies_judge(const struct core *core, struct slice word,
                                       uint32_t *ret_copies, char *message, size_t message_size);
/* How this node stands to the layout: "in", "joining", "leaving", "left" or "removed". */
const char *move_place(struct core *core);
/* Was this node out of the layout already when it started, so that somebody may wonder? */
bool move_came_outside(struct core *core);
/* Are there fewer storing members than copies, since some have left or were removed? */
bool move_shrunk(const struct core *core);
/* Returns true, with the reason, if a requested decommission, zone or replication factor is not
 * applied because the stripe would not fit. */
bool move_is_postponed(const struct core *core, char *reason, size_t reason_size);
/* The same for a change that would move partitions to members that are down. */
bool move_waits_for_members(const struct core *core, char *reason, size_t reason_size);
/* Returns a key that kept this node from handing over a partition in its last round, or an empty
 * slice. `*ret_replica` is the node that has not confirmed the key, or 0. */
struct slice move_give_wait(const struct core *core, node_id *ret_replica);
/* Returns why this node, a witness, cannot join the ring now, or NULL. */
const char *move_witness_obstacle(const struct core *core);
/* Is this member on its way out of the layout, as far as this node has heard? */
bool move_unwanted(const struct core *core, node_id id);
void move_on_member(struct core *core, const struct member *member);
void move_handle_empty(struct core *core, const struct rpc_request *request);
void move_handle_holding(struct core *core, const struct rpc_request *request);
void move_handle_raise(struct core *core, const struct rpc_request *request);
/* A stored record of this key was found damaged: the key (n = 1) or the partition recovers. */
void move_on_damage(struct core *core, struct slice key);

#endif
