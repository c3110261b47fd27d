/* snapshot_delay_cause: the observed reason why a snapshot is not listed yet, and its remedy
 * (protocol/snapshot-durability.md#keys-that-cannot-be-repaired). Each step reports the reply or
 * timeout that has stopped it. Nothing here guesses a cause. */
#ifndef TOYSTORE_CORE_HISTORY_SNAPSHOT_DELAY_CAUSE_H
#define TOYSTORE_CORE_HISTORY_SNAPSHOT_DELAY_CAUSE_H

#include "core/state/state.h"

enum obstacle_step {
    STEP_NONE, /* no failure has been observed */
    STEP_READ,
    STEP_CONFIRM,
    STEP_AUDIT,
    STEP_FENCE,
    STEP_BARRIER,
    STEP_LIST
};

/* Reasons why a snapshot is delayed. The numbers are part of the wire protocol. */
enum obstacle_cause {
    CAUSE_UNKNOWN = 0,
    CAUSE_DOWN = 1,
    CAUSE_DISK_ERROR = 2,
    CAUSE_DISK_ABSENT = 3,
    CAUSE_NO_SPACE = 4,
    CAUSE_SILENT = 5,
    CAUSE_OVERLOADED = 6,
    CAUSE_RECOVERING = 7,
    CAUSE_FETCHING = 8,
    CAUSE_LACKS_WRITE = 9,
    CAUSE_SLOPPY = 10,
    CAUSE_COMPARING = 11,
    CAUSE_VERIFYING = 12,
    CAUSE_LAYOUT = 13,
    CAUSE_RETURNED = 14,
    CAUSE_MALFORMED = 15,
    CAUSE_COUNT
};

struct obstacle {
    enum obstacle_cause cause;
    node_id member; /* member that causes the delay; 0: not known */
};

/* The reason why a snapshot is delayed, and the step of taking it that has stopped. */
struct stoppage {
    enum obstacle_step step;
    struct obstacle obstacle;
};

/* Replaces *kept, a reason for a delayed snapshot, with `other` if that is more specific, or more
 * likely to need an administrator. */
void obstacle_prefer(struct obstacle *kept, struct obstacle other);
/* Decodes another node's reason for a delayed snapshot. An unknown number gives CAUSE_UNKNOWN. */
struct obstacle obstacle_from_wire(uint32_t cause, node_id member);
/* Returns the reason why `member` delays a snapshot, given the status of a failed request to it. */
struct obstacle obstacle_of_status(const struct core *core, node_id member,
                                   enum toystore_status status);
/* Returns the reason why a read or put of the snapshot settings has failed with `status`. */
struct obstacle obstacle_of_settings(const struct core *core, enum toystore_status status);

enum { STOPPAGE_TEXT_SIZE = 400 };

struct stoppage_text {
    char problem[STOPPAGE_TEXT_SIZE]; /* a clause that names the step, the member and the cause */
    char remedy[STOPPAGE_TEXT_SIZE];
};

void stoppage_describe(const struct core *core, struct stoppage stoppage,
                       struct stoppage_text *ret);

#endif
