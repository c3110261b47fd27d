/* delegating_mount_registration: this mount's entry in KEY_DELEGATORS, through which a snapshot and
 * `toystore status` find it (protocol/delegations.md#snapshots). The table answers only while the
 * entry is fresh. The entry is deleted soon after the last delegation, so that a mount that is
 * merely asleep fails no backup. */
#include "core/delegate/directory_delegation_priv.h"

#include <stdio.h>

enum {
    VALID_MS = REGISTRATION_TERM_MS * 2 / 3, /* the rest of the term allows for clock errors */
    RENEW_MS = REGISTRATION_TERM_MS / 3,     /* it is put again when this much is left */
    LINGER_MS = 5000,                        /* after the last delegation */
    FAILURE_PAUSE_MS = 1000
};

bool registration_is_valid(const struct core *core)
{
    return core->now_us < core->delegations->registration.until_us;
}

static void registration_on_put(struct core *core, uint64_t is_delete,
                                const struct toystore_result *result)
{
    struct registration *registration = &core->delegations->registration;
    registration->busy = false;
    if (is_delete) {
        registration->may_exist = false; /* if it remains, a snapshot deletes it */
    } else if (result->status == TOYSTORE_OK) {
        registration->until_us = registration->asked_us + VALID_MS * 1000ULL;
    } else {
        registration->again_us = core->now_us + FAILURE_PAUSE_MS * 1000ULL;
        if (!registration_is_valid(core))
            trees_end(core);
    }
    calls_wake(core);
}

static void registration_put(struct core *core, enum toystore_kind kind)
{
    struct registration *registration = &core->delegations->registration;
    char key[sizeof KEY_DELEGATORS + 20];
    snprintf(key, sizeof key, KEY_DELEGATORS "/%016llx", (unsigned long long)core->id);
    struct toystore_version version = {
        .kind = kind, .attributes.mtime_ns = (int64_t)core_cluster_us(core) * 1000};
    struct toystore_request put = put_of_version(slice_str(key), &version, NULL);
    put.condition = TOYSTORE_ALWAYS;
    put.deadline_ms = LEASE_TERM_MS;
    registration->busy = registration->may_exist = true;
    registration->asked_us = core->now_us;
    ask_put(core, &put, NULL, registration_on_put, kind == TOYSTORE_TOMBSTONE);
}

void registration_update(struct core *core)
{
    struct delegations *all = core->delegations;
    struct registration *registration = &all->registration;
    if (all->trees.count > 0 || (conflicts_exist(core) && all->unmounts == 0))
        registration->wanted_until_us = core->now_us + LINGER_MS * 1000ULL;
    else if (all->unmounts > 0)
        registration->wanted_until_us = 0;
    if (registration->busy)
        return;
    if (core->now_us < registration->wanted_until_us) {
        if (registration->until_us < core->now_us + RENEW_MS * 1000ULL &&
            core->now_us >= registration->again_us)
            registration_put(core, TOYSTORE_INTERNAL);
    } else if (registration->may_exist) {
        registration->until_us = 0;
        registration_put(core, TOYSTORE_TOMBSTONE);
    }
}
