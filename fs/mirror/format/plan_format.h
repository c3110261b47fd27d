/* What the encoder and the decoder of plans share; plan.h describes the format. */
#ifndef TOYSTORE_FS_MIRROR_FORMAT_PLAN_FORMAT_H
#define TOYSTORE_FS_MIRROR_FORMAT_PLAN_FORMAT_H

#include "client/codec.h"
#include "mirror/format/plan.h"

/* Sent and stored: never renumber. */
enum plan_action { PLAN_REMOVE, PLAN_REUSE, PLAN_UPDATE, PLAN_CREATE, PLAN_LINK };

/* The entries of a directory in the base that have not been visited yet. */
struct inherited {
    uint32_t at, end;
};

static inline struct inherited inherited_of(const struct tree *base, uint32_t origin)
{
    if (origin == TREE_NONE)
        return (struct inherited){0, 0};
    const struct tree_entry *directory = &base->entries[origin];
    return (struct inherited){directory->first_child,
                              directory->first_child + directory->child_count};
}

#endif
