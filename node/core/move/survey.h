/* survey: asks the storage nodes of the live layouts what they really have, as evidence for
 * rules/tolerance.h (PROTOCOL 7, "Fault tolerance"). */
#ifndef TOYSTORE_CORE_MOVE_SURVEY_H
#define TOYSTORE_CORE_MOVE_SURVEY_H

#include "core/state/state.h"
#include "rules/tolerance.h"

/* In the `partitions` of a survey_reply, each partition has this state and 8 bytes of its root. */
enum replica_state { REPLICA_BEHIND, REPLICA_CAUGHT_UP, REPLICA_RECOVERING };
enum { SURVEY_ENTRY_SIZE = 1 + sizeof(uint64_t) };

/* One node that keeps the evidence from being complete. */
struct survey_finding {
    node_id node; /* 0: there is none */
    uint64_t chunks;
};

struct survey_result {
    struct tolerance now;     /* what the answers prove */
    struct tolerance at_best; /* once the nodes that answer have done all that they can do alone */
    struct survey_finding down;       /* is not asked, because it is dead */
    struct survey_finding silent;     /* seems alive, but has not answered */
    struct survey_finding other_view; /* has other live layouts */
    struct survey_finding recovering;
    struct survey_finding stuck;    /* lacks chunks that it cannot get now */
    struct survey_finding fetching; /* lacks chunks that it has yet to ask for */
    struct survey_finding older;    /* of those: may have them on an absent disk instead */
    struct survey_finding removed;  /* does not count, because it may be removed too */
};

enum survey_depth {
    SURVEY_QUICK,   /* one request to each node */
    SURVEY_THOROUGH /* counts only replicas that have been compared, and waits a little for that */
};

typedef void survey_done_fn(struct core *core, uint64_t handle, const struct survey_result *result);

/* Surveys all nodes but `leaver`, which is about to be removed, or 0. Calls `done` exactly once,
 * never from inside. Returns false, and calls nothing, without a layout or with too many surveys.
 */
bool survey_start(struct core *core, enum survey_depth depth, node_id leaver, survey_done_fn *done,
                  uint64_t handle);

/* At a node that answers a survey: notes that `leaver`, unless it is 0, may be removed shortly.
 * Appends to `ids` the members of live layouts that are removed or may be, and returns their
 * number. */
uint32_t survey_note_removal(struct core *core, node_id leaver, struct buf *ids);

struct surveys *surveys_new(void);
void surveys_free(struct surveys *surveys);

#endif
