/* fault_tolerance_survey: asks the storage nodes of the live layouts which data they really have,
 * so that rules/fault_tolerance.h can compute how many more failures the cluster survives
 * (protocol/fault-tolerance.md#surveys). */
#ifndef TOYSTORE_CORE_MOVE_FAULT_TOLERANCE_SURVEY_H
#define TOYSTORE_CORE_MOVE_FAULT_TOLERANCE_SURVEY_H

#include "core/state/state.h"
#include "rules/fault_tolerance.h"

/* In the `partitions` of a survey_reply, each partition has this state and 8 bytes of its root. */
enum replica_state { REPLICA_BEHIND, REPLICA_CAUGHT_UP, REPLICA_RECOVERING };
enum { SURVEY_ENTRY_SIZE = 1 + sizeof(uint64_t) };

/* One node that keeps a survey from proving the full fault tolerance. */
struct survey_finding {
    node_id node; /* id of the node with this problem; 0: no node has it */
    uint64_t chunks;
};

struct survey_result {
    struct tolerance now; /* fault tolerance that the answers prove */
    /* Fault tolerance once the answering nodes have repaired all that they can. */
    struct tolerance at_best;
    struct survey_finding down;       /* a node that was not asked, because it is dead */
    struct survey_finding silent;     /* a node that seems alive, but has not answered */
    struct survey_finding other_view; /* a node that has other live layouts */
    struct survey_finding recovering;
    struct survey_finding stuck;    /* a node that lacks chunks which it cannot fetch now */
    struct survey_finding fetching; /* a node that lacks chunks which it has yet to request */
    /* A node of an old protocol version that reports chunks yet to fetch, which may instead be on
     * an absent disk. */
    struct survey_finding older;
    /* A node whose copies do not count, because it may be removed too. */
    struct survey_finding removed;
};

enum survey_depth {
    SURVEY_QUICK, /* sends one request to each node */
    /* Counts only replicas whose Merkle trees were compared; waits briefly for that. */
    SURVEY_THOROUGH
};

typedef void survey_done_fn(struct core *core, uint64_t handle, const struct survey_result *result);

/* Asks all storage nodes which data they have, to compute the fault tolerance. Leaves out `leaver`,
 * which is about to be removed, or 0. Calls `done` exactly once, never before it returns. Returns
 * false, and calls nothing, without a layout or with too many surveys. */
bool survey_start(struct core *core, enum survey_depth depth, node_id leaver, survey_done_fn *done,
                  uint64_t handle);

/* At a node that answers a fault tolerance survey: notes that `leaver`, unless it is 0, may be
 * removed shortly. Appends to `ids` the members of live layouts that are removed or may be, and
 * returns their number. */
uint32_t survey_note_removal(struct core *core, node_id leaver, struct buf *ids);

struct surveys *surveys_new(void);
void surveys_free(struct surveys *surveys);

#endif
