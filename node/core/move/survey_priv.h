/* survey_priv: what survey.c, survey_compare.c and survey_evidence.c share. */
#ifndef TOYSTORE_CORE_MOVE_SURVEY_PRIV_H
#define TOYSTORE_CORE_MOVE_SURVEY_PRIV_H

#include "core/move/survey.h"
#include "core/rpc/rpc.h"
#include "core/state/operation.h"

enum {
    SURVEY_TIMEOUT_MS = 3000, /* of one request of a thorough survey */
    COMPARE_CALLS_MAX = 256   /* partitions that one survey compares at a time */
};

enum node_answer {
    ANSWER_NONE,       /* the node is dead, or is the leaver */
    ANSWER_AWAITED,    /* it is asked */
    ANSWER_OTHER_VIEW, /* it has other live layouts, so nothing else is known */
    ANSWER_COUNTS,     /* it speaks protocol version 5 or lower, and has only counted its bodies */
    ANSWER_FULL
};

struct surveyed_node {
    node_id id;
    enum node_answer answer;
    uint64_t stuck, untried; /* chunks whose bodies it lacks */
    bool may_be_removed, is_hinted, is_full;
    struct slice entries; /* of an ANSWER_FULL, while that is read */
};

struct surveyed_partition {
    struct replica_evidence known; /* without `answering` and `has_bodies` */
    struct view view;              /* the newest that a replica has shown */
    uint64_t *buckets; /* NULL, or for each replica the bits of the buckets that are compared */
};

struct survey {
    struct operation op;
    enum survey_depth depth;
    node_id leaver;
    survey_done_fn *done;
    uint64_t done_handle;
    uint32_t oldest, newest;     /* the live layouts at the start */
    struct surveyed_node *nodes; /* sorted by id */
    size_t node_count;
    struct surveyed_partition *partitions;
    uint32_t partition_count;
    uint64_t began_us, asked_us;
    struct timer pause;
    /* survey_compare.c */
    unsigned rounds;
    uint32_t next_partition, open_calls;
};

struct compare_call {
    pool_handle survey;
    uint32_t partition;
};

struct surveys {
    struct pool running;
    struct pool calls; /* of struct compare_call */
    struct removal_note *notes;
    size_t note_count;
};

/* survey.c */
struct survey *survey_of(struct core *core, uint64_t handle);
void survey_on_round_end(struct core *core, struct survey *survey);

/* survey_evidence.c */
struct surveyed_node *survey_node(const struct survey *survey, node_id id); /* or NULL */
bool survey_is_current(const struct core *core, const struct survey *survey);
/* Returns the replicas that have answered in the survey's view, and count. */
uint32_t survey_answering(const struct survey *survey, const struct electorate *electorate);
/* Takes in the replies to Missing. */
void survey_absorb(struct core *core, struct survey *survey, const struct rpc_answer *answers,
                   size_t count);
struct survey_result survey_evaluate(const struct core *core, const struct survey *survey);

/* survey_compare.c */
bool survey_has_compared_all(const struct core *core, const struct survey *survey);
/* Compares the partitions that need it once, and then calls survey_on_round_end(), maybe from
 * inside. */
void survey_compare(struct core *core, struct survey *survey);

#endif
