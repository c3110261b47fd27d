/* quota: how much of a limit is used, from what a count has found and what mounts have told since
 * (PROTOCOL 15). A count takes a while, and what changes meanwhile may be in it or not: in doubt it
 * is not, so that nobody is refused below the limit. */
#ifndef TOYSTORE_RULES_QUOTA_H
#define TOYSTORE_RULES_QUOTA_H

#include "wire/types.h"

enum quota_kind { QUOTA_BYTES, QUOTA_FILES, QUOTA_KINDS };
enum {
    QUOTA_TELLERS_MAX = 256
}; /* mounts at once; what more of them add is seen by the next count */

struct quota_change {
    uint64_t added[QUOTA_KINDS], removed[QUOTA_KINDS];
};

struct quota_use {
    bool known;            /* else nobody is refused */
    bool counting, spoilt; /* something has moved in or out since the count began */
    uint64_t counted[QUOTA_KINDS];
    struct quota_change since;           /* the count ended; removed: since it began */
    uint64_t removed_since[QUOTA_KINDS]; /* the one that is under way began */
    uint64_t doubtful[QUOTA_KINDS];      /* added, and left out because the count may include it */
    struct session
        tellers[QUOTA_TELLERS_MAX]; /* who have told something since the last one ended */
    size_t teller_count;
};

void quota_begin(struct quota_use *use); /* a count begins */
void quota_end(struct quota_use *use, const uint64_t counted[QUOTA_KINDS]);
void quota_told(struct quota_use *use, const struct session *teller,
                const struct quota_change *change);
void quota_moved(struct quota_use *use); /* a directory, of unknown size */
/* What is used at most, as far as mounts have told. It decides when to count, never whom to refuse.
 */
uint64_t quota_used_at_most(const struct quota_use *use, enum quota_kind kind);
uint64_t quota_used(const struct quota_use *use, enum quota_kind kind);

/* Small files that are renamed while they are counted may count twice: the last hundredth is
 * theirs. */
static inline bool quota_is_full(uint64_t used, uint64_t limit)
{
    return limit != 0 && used >= limit && used - limit >= limit / 100;
}

#endif
