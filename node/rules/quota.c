/* quota: usage accounting between counts; see quota.h. */
#include "rules/quota.h"

void quota_begin(struct quota_use *use)
{
    use->counting = true;
    use->spoilt = false;
    memset(use->removed_since, 0, sizeof use->removed_since);
}

void quota_end(struct quota_use *use, const uint64_t counted[QUOTA_KINDS])
{
    for (int k = 0; k < QUOTA_KINDS; k++) {
        use->counted[k] = counted[k];
        use->since.added[k] = use->doubtful[k] = 0;
        use->since.removed[k] = use->removed_since[k];
    }
    use->teller_count = 0;
    use->counting = false;
    use->known = !use->spoilt;
}

/* Records a report from the session, and returns whether it has reported before since the last
 * count ended. If so, its new report covers only changes after that count. */
static bool note_reporter(struct quota_use *use, const struct session *reporter)
{
    for (size_t i = 0; i < use->teller_count; i++)
        if (session_compare(&use->tellers[i], reporter) == 0)
            return true;
    if (use->teller_count < QUOTA_REPORTERS_MAX)
        use->tellers[use->teller_count++] = *reporter;
    return false;
}

void quota_add_report(struct quota_use *use, const struct session *reporter,
                      const struct quota_change *change)
{
    bool counts = note_reporter(use, reporter);
    for (int k = 0; k < QUOTA_KINDS; k++) {
        if (counts)
            use->since.added[k] += change->added[k];
        else
            use->doubtful[k] += change->added[k];
        use->since.removed[k] += change->removed[k];
        use->removed_since[k] += change->removed[k];
    }
}

void quota_moved(struct quota_use *use)
{
    use->known = false;
    use->spoilt = true;
}

uint64_t quota_used_at_most(const struct quota_use *use, enum quota_kind kind)
{
    return quota_used(use, kind) + use->doubtful[kind];
}

uint64_t quota_used(const struct quota_use *use, enum quota_kind kind)
{
    uint64_t most = use->counted[kind] + use->since.added[kind];
    return most - min_u64(most, use->since.removed[kind]);
}
