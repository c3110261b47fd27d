/* roles: which witnesses of a layout own partitions, and which are on standby (PROTOCOL 25). */
#ifndef TOYSTORE_RULES_ROLES_H
#define TOYSTORE_RULES_ROLES_H

#include "rules/layout.h"

struct roles {
    size_t data_count, active_witnesses;
    enum {
        WITNESSES_ON_STANDBY,
        WITNESSES_FILL_A_PLACE, /* there are fewer data nodes than places: every witness is active
                                 */
        WITNESSES_ADD_A_ZONE    /* those outside `zones` are active */
    } use;
    const char *zones[2]; /* of the data nodes; borrowed from the members */
};

struct roles roles_of(const struct layout_member *members, size_t count, uint32_t copies);
bool roles_is_active_witness(const struct roles *roles, const struct layout_member *member);

#endif
