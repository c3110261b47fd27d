/* quota: computes the usage of a quota from the last count and the mounts' reports since then
 * (PROTOCOL 15). A count takes time, and may or may not include concurrent changes. Doubt is
 * resolved towards the lower usage, so that no write is refused below the limit. */
#ifndef TOYSTORE_RULES_QUOTA_H
#define TOYSTORE_RULES_QUOTA_H

#include "wire/types.h"

enum quota_kind { QUOTA_BYTES, QUOTA_FILES, QUOTA_KINDS };
enum {
    QUOTA_REPORTERS_MAX = 256
}; /* concurrent mounts; additions by further ones wait for the next count */

struct quota_change {
    uint64_t added[QUOTA_KINDS], removed[QUOTA_KINDS];
};

struct quota_use {
    bool known;            /* if false, no write is refused */
    bool counting, spoilt; /* spoilt: a directory has moved in or out since the count began */
    uint64_t counted[QUOTA_KINDS];
    struct quota_change since;           /* added since the count ended, removed since it began */
    uint64_t removed_since[QUOTA_KINDS]; /* since the running count began */
    uint64_t doubtful[QUOTA_KINDS];      /* added, and left out because the count may include it */
    struct session
        tellers[QUOTA_REPORTERS_MAX]; /* sessions that have reported since the last count */
    size_t teller_count;
};

/* Records that a new count of the usage begins. */
void quota_begin(struct quota_use *use);
void quota_end(struct quota_use *use, const uint64_t counted[QUOTA_KINDS]);
void quota_add_report(struct quota_use *use, const struct session *teller,
                      const struct quota_change *change);
/* Marks the usage as unknown until the next count, because a directory of unknown size has moved in
 * or out. */
void quota_moved(struct quota_use *use);
/* Returns an upper bound of the usage, according to the mounts' reports. It decides when to count,
 * never whether to refuse a write. */
uint64_t quota_used_at_most(const struct quota_use *use, enum quota_kind kind);
uint64_t quota_used(const struct quota_use *use, enum quota_kind kind);

/* Returns true if `used` is at least 1% over `limit`, so that writes must be refused; a limit of 0
 * means none. The margin is for inline files that were renamed during a count, and counted
 * twice. */
static inline bool quota_is_full(uint64_t used, uint64_t limit)
{
    return limit != 0 && used >= limit && used - limit >= limit / 100;
}

#endif
