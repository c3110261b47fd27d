/* forced_node_removal: decides whether the forced removal of a node is safe, from a survey of the
 * other nodes (protocol/fault-tolerance.md#permanent-removal). The removal is safe only if they
 * prove that they have all acknowledged data. If waiting cannot bring that proof, it is refused. */
#include "core/members/members.h"
#include "core/move/move_priv.h"

#include <stdio.h>

#define OR_ACCEPT_LOSS "if that is impossible, add --accept-loss"

static const char *name_of(const struct core *core, struct survey_finding finding)
{
    const struct member *member = members_find(core, finding.node);
    return member != NULL ? member->name : "a storage node";
}

static void explain_refusal(const struct core *core, const struct survey_result *result,
                            char *message, size_t size)
{
    const struct tolerance *best = &result->at_best;
    uint32_t partitions = view_partition_count(core);
    if (best->undecodable > 0)
        snprintf(message, size,
                 "erasure-coded data needs %u shards, and in %u of %u partitions fewer nodes "
                 "answer; start this member, or others that are down; " OR_ACCEPT_LOSS,
                 view_newest(core)->stripe, best->undecodable, view_ring_size(core));
    else if (best->unanswered > 0 && result->recovering.node != 0)
        snprintf(message, size,
                 "%u of %u partitions could lose the last copy of acknowledged writes, because %s "
                 "has lost state; start the members that are down, so that it can "
                 "recover; " OR_ACCEPT_LOSS,
                 best->unanswered, partitions, name_of(core, result->recovering));
    else if (best->unanswered == 0 && result->stuck.node == 0 && view_newest(core)->witnessed)
        snprintf(message, size,
                 "no other data node answers for some partitions, and a witness does not have the "
                 "contents of large files; start this member, or others that are "
                 "down; " OR_ACCEPT_LOSS);
    else if (best->unanswered > 0 || result->stuck.node == 0)
        snprintf(message, size,
                 "%u of %u partitions could lose the last copy of acknowledged writes; if the "
                 "members cannot be brought back, add --accept-loss",
                 (unsigned)max_u64(best->unanswered, 1), partitions);
    else
        snprintf(message, size,
                 "%s cannot get %llu of its chunks from the running nodes, or has a failing disk "
                 "or a stalled drain (see toystore status), so this member may have their last "
                 "copy; if it cannot be brought back, add --accept-loss",
                 name_of(core, result->stuck), (unsigned long long)result->stuck.chunks);
}

/* Returns false if there is nothing to wait for. */
static bool explain_wait(const struct core *core, const struct survey_result *result, char *message,
                         size_t size)
{
    if (result->other_view.node != 0)
        snprintf(message, size, "the layout changed during the check; repeat the command");
    else if (result->silent.node != 0)
        snprintf(message, size,
                 "cannot check that %s has all its chunks, because it does not answer; repeat "
                 "the command, or add --accept-loss",
                 name_of(core, result->silent));
    else if (result->fetching.node != 0)
        snprintf(message, size,
                 "%s has yet to fetch or verify %llu chunks, and this member may have the last "
                 "copy of some; wait until it has (see toystore disks); --accept-loss is only for "
                 "chunks that it cannot get",
                 name_of(core, result->fetching), (unsigned long long)result->fetching.chunks);
    else if (tolerance_keeps_all(&result->now))
        return false;
    else if (result->removed.node != 0)
        snprintf(message, size,
                 "another command may be removing %s, and the data does not survive the loss of "
                 "both; repeat the command in 30 seconds",
                 name_of(core, result->removed));
    else
        snprintf(message, size,
                 "the other replicas differ, so this member may have the last copy of some "
                 "writes; wait until they have caught up; --accept-loss is only for replicas that "
                 "cannot");
    return true;
}

enum toystore_status move_force_judge(const struct core *core, const struct survey_result *result,
                                      char *message, size_t size)
{
    if (result->other_view.node == 0 && !tolerance_keeps_all(&result->at_best)) {
        explain_refusal(core, result, message, size);
        return TOYSTORE_CONFLICT;
    }
    return explain_wait(core, result, message, size) ? TOYSTORE_BUSY : TOYSTORE_OK;
}
