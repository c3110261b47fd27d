/* Decides which witnesses of a layout are active; see witness_roles.h. */
#include "rules/witness_roles.h"

static bool is_data_zone(const struct roles *roles, const char *zone)
{
    for (size_t i = 0; i < ARRAY_COUNT(roles->zones); i++)
        if (roles->zones[i] != NULL && strcmp(roles->zones[i], zone) == 0)
            return true;
    return false;
}

struct roles roles_of(const struct layout_member *members, size_t count, uint32_t copies)
{
    struct roles roles = {.use = WITNESSES_ON_STANDBY};
    size_t zone_count = 0; /* exact up to 2 */
    for (size_t i = 0; i < count; i++) {
        if (members[i].witness)
            continue;
        roles.data_count++;
        if (is_data_zone(&roles, members[i].zone))
            continue;
        if (zone_count < ARRAY_COUNT(roles.zones))
            roles.zones[zone_count] = members[i].zone;
        zone_count++;
    }
    /* A witness also stays when further data nodes are missing, as during a replacement. Without
     * any data node, it has the last copy of the records, whatever N is. */
    bool breaks_ties = copies >= 3 && copies % 2 == 1;
    if (roles.data_count == 0 || (breaks_ties && roles.data_count < copies))
        roles.use = WITNESSES_FILL_A_PLACE;
    else if (breaks_ties && zone_count == 2)
        roles.use = WITNESSES_ADD_A_ZONE;
    for (size_t i = 0; i < count; i++)
        roles.active_witnesses += roles_is_active_witness(&roles, &members[i]);
    return roles;
}

bool roles_is_active_witness(const struct roles *roles, const struct layout_member *member)
{
    return member->witness &&
           (roles->use == WITNESSES_FILL_A_PLACE ||
            (roles->use == WITNESSES_ADD_A_ZONE && !is_data_zone(roles, member->zone)));
}
