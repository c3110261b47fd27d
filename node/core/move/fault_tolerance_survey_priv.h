/* fault_tolerance_survey_priv: the state of a fault tolerance survey, shared by the survey*.c
 * files. */
#ifndef TOYSTORE_CORE_MOVE_FAULT_TOLERANCE_SURVEY_PRIV_H
#define TOYSTORE_CORE_MOVE_FAULT_TOLERANCE_SURVEY_PRIV_H

#include "core/move/fault_tolerance_survey.h"
#include "core/rpc/rpc.h"
#include "core/state/operation.h"

enum {
    SURVEY_TIMEOUT_MS = 3000, /* timeout of one request of a thorough survey */
    COMPARE_CALLS_MAX = 256   /* partitions that one survey compares at a time */
};

enum node_answer {
    ANSWER_NONE,       /* the node was not asked: it is dead, or about to be removed */
    ANSWER_AWAITED,    /* the node was asked, and has not answered */
    ANSWER_OTHER_VIEW, /* the node has other live layouts, so nothing else is known */
    /* The node has protocol version 5 or lower, and only counted its missing chunks. */
    ANSWER_COUNTS,
    ANSWER_FULL
};

struct surveyed_node {
    node_id id;
    enum node_answer answer;
    /* The node's missing chunks: those that it cannot fetch now, and those not yet requested. */
    uint64_t stuck, untried;
    bool may_be_removed, is_hinted, is_full;
    /* Unread per-partition states in the node's reply (ANSWER_FULL), while that is parsed. */
    struct slice entries;
};

struct surveyed_partition {
    /* The replicas' reported states; its fields `answering` and `has_bodies` are not set. */
    struct replica_evidence known;
    struct view view;  /* newest view of the partition that a replica has reported */
    uint64_t *buckets; /* for each replica, a bit mask of the Merkle buckets found equal; or NULL */
};

struct survey {
    struct operation op;
    enum survey_depth depth;
    node_id leaver;
    survey_done_fn *done;
    uint64_t done_handle;
    uint32_t oldest, newest;     /* numbers of the live layouts when the survey began */
    struct surveyed_node *nodes; /* the storage nodes, sorted by id */
    size_t node_count;
    struct surveyed_partition *partitions;
    uint32_t partition_count;
    uint64_t began_us, asked_us;
    struct timer pause;
    /* fault_tolerance_survey_compare.c */
    unsigned rounds; /* number of finished rounds of Merkle tree comparisons */
    uint32_t next_partition, open_calls;
};

struct compare_call {
    pool_handle survey;
    uint32_t partition;
};

struct surveys {
    struct pool running;
    struct pool calls; /* pending Merkle tree comparisons (struct compare_call) */
    struct removal_note *notes;
    size_t note_count;
};

/* fault_tolerance_survey.c */
struct survey *survey_of(struct core *core, uint64_t handle);
void survey_on_round_end(struct core *core, struct survey *survey);

/* fault_tolerance_survey_evidence.c */
/* Returns the survey's entry for node `id`, or NULL. */
struct surveyed_node *survey_node(const struct survey *survey, node_id id);
bool survey_is_current(const struct core *core, const struct survey *survey);
/* Returns the mask of the replicas that have answered under the survey's layouts, and whose copies
 * count. */
uint32_t survey_answering(const struct survey *survey, const struct electorate *electorate);
/* Records in `survey` the nodes' replies to the RPC method Missing, which reports the data that
 * they lack. */
void survey_absorb(struct core *core, struct survey *survey, const struct rpc_answer *answers,
                   size_t count);
struct survey_result survey_evaluate(const struct core *core, const struct survey *survey);

/* fault_tolerance_survey_compare.c */
bool survey_has_compared_all(const struct core *core, const struct survey *survey);
/* Runs one round of Merkle tree comparisons for the partitions that need it. Then calls
 * survey_on_round_end(), possibly before it returns. */
void survey_compare(struct core *core, struct survey *survey);

#endif
