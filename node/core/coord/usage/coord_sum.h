/* coord_sum: the state of one directory usage count. It is shared by coord_sum.c (its states),
 * coord_sum_members.c (who counts), coord_sum_round.c (requests), coord_sum_lookup.c (gets) and
 * coord_sum_changes.c (renames). */
#ifndef TOYSTORE_CORE_COORD_USAGE_COORD_SUM_H
#define TOYSTORE_CORE_COORD_USAGE_COORD_SUM_H

#include "core/coord/coord_priv.h"
#include "core/coord/usage/census.h"
#include "core/coord/usage/usage.h"
#include "core/state/scratch_job.h"

enum { SUMS_MAX = 64 /* concurrent counts */ };

/* A member that counts for a subset of the partitions. */
struct sum_member {
    node_id id;
    struct blob *partitions; /* a bitmap */
};

struct coord_sum {
    struct operation op;
    ask_done_fn *done;
    uint64_t done_handle;
    struct blob *key;
    enum pace_priority priority;
    unsigned deadline_ms;
    bool is_deadline_fixed; /* otherwise it counts from the last progress */
    struct timer pause, deadline;

    struct sum_member *members; /* none after a failure, until they are chosen again */
    size_t member_count;
    unsigned failures;   /* pauses since the last progress */
    node_id last_failed; /* avoided if the others suffice */

    uint64_t log_read_us; /* when the last TASK_LOG began */

    struct buf asked; /* the tasks of this round, as pointers */
    size_t open;      /* their requests that have not ended */

    /* In SUM_CENSUS, only the job uses these. */
    struct scratch_job job;
    struct census census;
    char file_problem[240]; /* why the count does without its temporary file, or "" */
};

enum { SUM_NEW, SUM_CENSUS, SUM_WHO, SUM_ASK, SUM_PAUSE, SUM_DONE };

static inline struct coord_sum *sum_of(struct operation *operation)
{
    return container_of(operation, struct coord_sum, op);
}

/* ---- coord_sum.c ---- */
void sum_move(struct core *core, struct coord_sum *sum, unsigned state);
void sum_on_progress(struct core *core, struct coord_sum *sum);

/* ---- coord_sum_members.c ---- */
void sum_select_members(struct core *core, struct operation *operation);
void sum_clear_members(struct coord_sum *sum);
/* Divides each task without a member among the members. */
void sum_assign_tasks(struct core *core, struct coord_sum *sum);

/* ---- coord_sum_round.c ---- */
void sum_ask(struct core *core, struct operation *operation);
/* Ends the request of a task, which has failed unless the task has a reply. */
void sum_request_end(struct core *core, struct coord_sum *sum, struct sum_task *task);

/* ---- coord_sum_changes.c ---- */
/* Starts the request of a TASK_LOG or TASK_LOCATIONS. */
void sum_changes_start(struct core *core, struct coord_sum *sum, const struct sum_task *task);

/* ---- coord_sum_lookup.c ---- */
void sum_lookups_init(struct coord *coord);
void sum_lookups_free(struct coord *coord);
/* Starts the gets of a TASK_LOOKUP or TASK_LOCATE. Returns false if too many are running. */
bool sum_lookup_start(struct core *core, struct coord_sum *sum, struct sum_task *task);

#endif
