/* full_disk_deletes: see full_disk_deletes.h. */
#include "core/replica/full_disk_deletes.h"

#include "core/members/members_priv.h"
#include "core/view/view.h"
#include "rules/hidden_bucket_dirs.h"

static bool is_full(const struct core *core, node_id id)
{
    const struct member_entry *entry = members_get(core, id);
    return members_condition(core, id)->disk_full ||
           (entry != NULL && core->now_us < entry->refuses_until_us);
}

uint32_t full_replicas(const struct core *core, const struct electorate *electorate)
{
    uint32_t full = 0;
    for (unsigned i = 0; i < electorate->member_count; i++)
        if (is_full(core, electorate->members[i]))
            full |= 1U << i;
    return full;
}

/* A deletion reads the record, which a round may have to settle. It then puts a tombstone, or first
 * a changed directory, file record or version list. A replica that lacks the record cannot tell
 * such a change from a creation, so it relies on a coordinator that has had space for it. */
static bool may_serve_deletion(const struct accept_facts *accept)
{
    const struct version *version = accept->version;
    if (version->kind == TOYSTORE_TOMBSTONE || !op_id_equal(&version->op, &accept->on_behalf))
        return true;
    return !accept->is_own &&
           (version->kind != TOYSTORE_FILE || (version->attributes.flags & FLAG_VERSIONED) != 0);
}

bool full_replica_must_accept(const struct core *core, const struct accept_facts *accept)
{
    const struct electorate *electorate = accept->electorate;
    if (core->config.witness || electorate->member_count == 1 || !may_serve_deletion(accept))
        return false;
    uint32_t others = 0;
    for (unsigned i = 0; i < electorate->member_count; i++) {
        node_id id = electorate->members[i];
        if (id != core->id && view_reachable(core, accept->partition, id) && !is_full(core, id))
            others |= 1U << i;
    }
    return !electorate_has(electorate, others, QUORUM_ACCEPT);
}
