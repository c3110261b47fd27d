/* usage_count_coordinator: the state of one directory usage count. It is shared by
 * usage_count_coordinator.c (its states), usage_count_replica_choice.c (choice of replicas),
 * usage_count_requests.c (requests), usage_count_entry_lookup.c (gets) and usage_count_rename_log.c
 * (renames). */
#ifndef TOYSTORE_CORE_COORD_USAGE_USAGE_COUNT_COORDINATOR_H
#define TOYSTORE_CORE_COORD_USAGE_USAGE_COUNT_COORDINATOR_H

#include "core/coord/coord_priv.h"
#include "core/coord/usage/directory_usage_totals.h"
#include "core/coord/usage/directory_usage_and_quotas.h"
#include "core/state/scratch_file_job.h"

enum { SUMS_MAX = 64 /* most usage counts that run at once */ };

/* A storage node that computes the usage for a subset of the partitions. */
struct sum_member {
    node_id id;
    struct blob *partitions; /* bitmap of the partitions that the member counts */
};

struct coord_sum {
    struct operation op;
    ask_done_fn *done;
    uint64_t done_handle;
    struct blob *key;
    enum pace_priority priority;
    unsigned deadline_ms;
    bool is_deadline_fixed; /* false if the deadline restarts whenever the count makes progress */
    struct timer pause, deadline;

    /* Storage nodes that compute the usage; none after a failure, until they are chosen again. */
    struct sum_member *members;
    size_t member_count;
    unsigned failures;   /* pauses after failed requests since the last progress */
    node_id last_failed; /* node whose request failed last; avoided if the others suffice */

    uint64_t log_read_us; /* when the last read of the rename logs (TASK_LOG) began */

    struct buf asked; /* array of pointers to the tasks sent in this round */
    size_t open;      /* number of this round's requests that are still pending */

    /* The background job, and the usage count's bookkeeping (census) that it advances. In state
     * SUM_CENSUS, only the job may use them. */
    struct scratch_job job;
    struct census census;
    char file_problem[240]; /* why the count runs without its temporary file, or "" */
};

enum { SUM_NEW, SUM_CENSUS, SUM_WHO, SUM_ASK, SUM_PAUSE, SUM_DONE };

static inline struct coord_sum *sum_of(struct operation *operation)
{
    return container_of(operation, struct coord_sum, op);
}

/* ---- usage_count_coordinator.c ---- */
void sum_move(struct core *core, struct coord_sum *sum, unsigned state);
void sum_on_progress(struct core *core, struct coord_sum *sum);

/* ---- usage_count_replica_choice.c ---- */
void sum_select_members(struct core *core, struct operation *operation);
void sum_clear_members(struct coord_sum *sum);
/* Splits each unassigned task of a usage count among the storage nodes chosen to compute it. */
void sum_assign_tasks(struct core *core, struct coord_sum *sum);

/* ---- usage_count_requests.c ---- */
void sum_ask(struct core *core, struct operation *operation);
/* Ends the request for one task of a usage count. The request has failed unless task->reply is
 * set. */
void sum_request_end(struct core *core, struct coord_sum *sum, struct sum_task *task);

/* ---- usage_count_rename_log.c ---- */
/* Starts a request that finds directories renamed during a usage count (TASK_LOG,
 * TASK_LOCATIONS). */
void sum_changes_start(struct core *core, struct coord_sum *sum, const struct sum_task *task);

/* ---- usage_count_entry_lookup.c ---- */
void sum_lookups_init(struct coord *coord);
void sum_lookups_free(struct coord *coord);
/* Starts the gets that read one directory entry (TASK_LOOKUP) or find a renamed directory
 * (TASK_LOCATE) for a usage count. Returns false if too many are running. */
bool sum_lookup_start(struct core *core, struct coord_sum *sum, struct sum_task *task);

#endif
