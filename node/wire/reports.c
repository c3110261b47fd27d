/* The type descriptions of the JSON reports, and shared queries on them; see reports.h. */
#include "wire/reports.h"

#include <stdio.h>

REPORT_STRUCTS(REPORT_DEFINE)

const char *report_id(struct arena *arena, uint64_t id)
{
    return arena_format(arena, "%016llx", (unsigned long long)id);
}

const char *member_info_address(const struct member_info *member, char ret[MEMBER_ADDRESS_SIZE])
{
    snprintf(ret, MEMBER_ADDRESS_SIZE, strchr(member->host, ':') ? "[%s]:%llu" : "%s:%llu",
             member->host, member->rpc_port);
    return ret;
}

bool member_info_is_up(const struct member_info *member)
{
    return field_is(member->state, "alive") || field_is(member->state, "suspect");
}

bool role_is_witness(struct optional_text role)
{
    return field_is(role, "witness") || field_is(role, "standby");
}

const struct layout_info *ring_newest(const struct ring_report *ring)
{
    return ring && ring->layouts.count > 0 ? &ring->layouts.items[ring->layouts.count - 1] : NULL;
}

bool layout_info_has(const struct layout_info *layout, const char *id)
{
    for (size_t i = 0; layout != NULL && i < layout->members.count; i++)
        if (field_is(layout->members.items[i].id, id))
            return true;
    return false;
}

const struct trouble_info *status_trouble(const struct status_report *status, const char *what)
{
    for (size_t i = 0; status != NULL && i < status->troubles.count; i++)
        if (field_is(status->troubles.items[i].what, what))
            return &status->troubles.items[i];
    return NULL;
}
