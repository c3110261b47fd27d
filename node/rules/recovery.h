/* recovery: from which replicas one that has lost state copies a partition, or that it must wait
 * (PROTOCOL 7, "Recovery after lost state"). tests/model/recovery.c explores these decisions. */
#ifndef TOYSTORE_RULES_RECOVERY_H
#define TOYSTORE_RULES_RECOVERY_H

#include "rules/electorate.h"

/* The last era in which a replica may have voted, if it was set back and so cannot know. */
#define ERA_UNKNOWN ((struct era){UINT32_MAX, UINT32_MAX})

static inline bool era_is_unknown(struct era era)
{
    return era.layout == UINT32_MAX;
}

/* How a replica recovers a partition, from the best case to the worst. */
enum recovery_kind {
    RECOVERY_FROM_QUORUM, /* F sound replicas have every chosen write */
    RECOVERY_FROM_ONE,    /* one sound replica has caught up since this one last voted */
    RECOVERY_JOINT,       /* no better data exists: the sources have every fsynced write */
    RECOVERY_MERGE,       /* the same, but two histories of the partition exist */
    RECOVERY_FORKED,      /* so many replicas were set back that fsynced writes may be lost */
    RECOVERY_WAITS
};

/* What the replicas have answered. Each field is a mask of the electorate. */
struct recovery_answers {
    uint32_t self;
    uint32_t sound;         /* not recovering */
    uint32_t recovering;    /* including `self` */
    uint32_t set_back;      /* those of `recovering` that may have lost fsynced state */
    uint32_t ahead;         /* those of `sound` that have all that this replica has voted for */
    uint32_t gone;          /* permanently removed */
    uint32_t forked;        /* those of `recovering` that await a merge */
    uint32_t culprit;       /* the replica that has served after its rollback, answering or not */
    bool gives_up_unsynced; /* an administrator lets the absent replicas count as crashed */
};

struct recovery_plan {
    enum recovery_kind kind;
    uint32_t sources; /* never includes the replica itself */
    unsigned met;     /* bits of the electorate's layouts in which the sources have every write */
};

/* Returns true if the recovery merges diverged replicas, which must stop serving meanwhile. */
static inline bool recovery_merges(enum recovery_kind kind)
{
    return kind == RECOVERY_MERGE || kind == RECOVERY_FORKED;
}

/* Returns true if a healthy replica that caught up in the era (layout and epoch) `caught_up` has
 * all writes that another accepted up to the era `voted`. `newest` is the newest layout. */
bool recovery_is_ahead(struct era caught_up, struct era voted, uint32_t newest);

struct recovery_plan recovery_plan(const struct electorate *electorate,
                                   const struct recovery_answers *answers);

#endif
