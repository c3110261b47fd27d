/* snapshot_late_put: keeps a sealed snapshot unchanged when a put that was stamped before it turns
 * up afterwards (protocol/snapshot-sealing.md#late-puts). Pure.
 *
 * A coordinator that stalls or dies can leave a put on a minority of the replicas. Reads of the
 * snapshot may have missed that put, so the round that completes it must not keep its stamp. */
#ifndef TOYSTORE_RULES_SNAPSHOT_LATE_PUT_H
#define TOYSTORE_RULES_SNAPSHOT_LATE_PUT_H

#include "rules/versions_kept_for_snapshots.h"
#include "rules/tally.h"

/* Returns true if a replica must refuse to accept `incoming` over its `own` record, because the new
 * version has a timestamp at or before `fence_us`, up to which the replica has closed snapshots to
 * new puts, and its coordinator, which knew only the earlier `known_fence_us`, has not checked that
 * timestamp. */
bool late_put_is_fenced(const struct record *incoming, const struct record *own, uint64_t fence_us,
                        uint64_t known_fence_us);
/* Returns true if `incoming`, sent by `from`, must go through a Paxos round instead of being copied
 * over `own`: it is newer, has a timestamp at or before `fence_us`, up to which snapshots are
 * closed to new puts, and is not known to be chosen. */
bool late_put_needs_round(const struct electorate *electorate, node_id from,
                          const struct record *incoming, const struct record *own,
                          uint64_t fence_us);

/* ---- from protocol version 6 ---- */

/* How far a replica has audited its copy of a partition for snapshots, as its Paxos promise
 * reports. */
struct audit_progress {
    /* Snapshot time up to which the replica has audited the partition: compared it with a majority,
     * and settled the puts that were in flight. */
    uint64_t audited_us;
    /* Snapshots up to this time may have been published without this replica's audit, its
     * comparison of the partition with a majority. */
    uint64_t unaudited_us;
    /* True if the replica has caught up in the Paxos round's era (layout and epoch). */
    bool caught_up;
    bool recovering; /* true if the replica has lost state, and so has promised nothing */
};

/* Returns true if a replica that has settled its puts with a majority (audited) up to `audited_us`
 * must not put `incoming` in place of its `own` record, because that would change a snapshot. */
bool late_put_is_audited_out(const struct record *incoming, const struct record *own,
                             uint64_t audited_us);
/* Returns true if the comparison of replicas (audit) for snapshots up to `at_us` can leave this
 * replica's `own` record as it is, although another replica has `theirs`. `chosen`: the own
 * register is known to be chosen. */
bool late_put_agrees(const struct record *own, bool chosen, const struct record *theirs,
                     uint64_t at_us);

enum late_verdict {
    LATE_PROVEN, /* the round's base record was chosen, and its timestamp is now final */
    /* The base record may be accepted, but no put may build on it until it is chosen. */
    LATE_UNPROVEN,
    LATE_UNDECIDED /* more replicas must promise before the round can decide */
};

/* The inputs of late_put_judge() besides the replicas' records. `progress` is indexed like the
 * tally's votes. */
struct late_evidence {
    const struct audit_progress *progress;
    struct era era;
    uint64_t fence_us;
    struct ballot chosen; /* a ballot that the coordinator has seen chosen, or zero */
};

/* Decides whether a Paxos round's merged record, tally->base, is known to be chosen. Gives it a new
 * timestamp if a replica has audited its old one without finding the record. */
enum late_verdict late_put_judge(struct tally *tally, const struct late_evidence *evidence,
                                 const struct old_version_rules *rules);

/* ---- protocol version 5 ---- */

/* Returns true if a Paxos round's merged record, tally->base, may keep its snapshot timestamp
 * (stamp): the stamp is after `fence_us`, up to which snapshots are closed to new puts, or the
 * promises show that the record was chosen. A chosen record's stamp is marked final, since
 * accepting it again would destroy that evidence. After false, more promises may still decide
 * it. */
bool late_put_check(struct tally *tally, uint64_t fence_us);
/* Gives a Paxos round's merged record, tally->base, which late_put_check() has found too late for
 * its snapshot, a new timestamp and the history that snapshots have shown so far. */
void late_put_resolve(struct tally *tally, const struct old_version_rules *rules);

#endif
