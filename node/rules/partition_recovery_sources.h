/* partition_recovery_sources: chooses the replicas from which one that has lost state copies a
 * partition, or makes it wait (protocol/recovery.md#ways-to-recover). tests/model/recovery.c
 * explores these decisions. */
#ifndef TOYSTORE_RULES_PARTITION_RECOVERY_SOURCES_H
#define TOYSTORE_RULES_PARTITION_RECOVERY_SOURCES_H

#include "rules/electorate.h"

/* Stands for the last era in which a replica may have voted, if a rollback has made that
 * unknown. */
#define ERA_UNKNOWN ((struct era){UINT32_MAX, UINT32_MAX})

static inline bool era_is_unknown(struct era era)
{
    return era.layout == UINT32_MAX;
}

/* How a replica recovers a partition, from the best case to the worst. */
enum recovery_kind {
    /* Copy from a quorum (F) of healthy replicas, which has every chosen write. */
    RECOVERY_FROM_QUORUM,
    /* Copy from one healthy replica that has caught up since this one last voted. */
    RECOVERY_FROM_ONE,
    /* No healthy quorum exists, but the sources together have every fsynced write. */
    RECOVERY_JOINT,
    RECOVERY_MERGE,  /* the sources have every fsynced write, in two diverged histories */
    RECOVERY_FORKED, /* so many replicas were rolled back that fsynced writes may be lost */
    RECOVERY_WAITS
};

/* The replicas' answers to a recovering replica. Each mask has one bit per member of the
 * partition's electorate. */
struct recovery_answers {
    uint32_t self;
    uint32_t sound;      /* replicas that have answered and are not recovering */
    uint32_t recovering; /* replicas that are recovering, including `self` */
    /* Recovering replicas that were rolled back, and may have lost fsynced state. */
    uint32_t set_back;
    uint32_t ahead;  /* healthy replicas that have every write that this replica has voted for */
    uint32_t gone;   /* replicas that were permanently removed */
    uint32_t forked; /* recovering replicas that wait for a merge of diverged histories */
    /* The replica that served requests after its rollback, even if it has not answered. */
    uint32_t culprit;
    /* True if an administrator lets absent replicas count as crashed, giving up unsynced writes. */
    bool gives_up_unsynced;
};

struct recovery_plan {
    enum recovery_kind kind;
    uint32_t sources; /* mask of the replicas to copy from; never includes this replica */
    unsigned met; /* mask of the partition's live layouts in which the sources have every write */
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
