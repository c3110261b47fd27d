/* witness_roles: which witnesses of a layout own partitions, and which are on standby
 * (protocol/witnesses.md#placement). */
#ifndef TOYSTORE_RULES_WITNESS_ROLES_H
#define TOYSTORE_RULES_WITNESS_ROLES_H

#include "rules/layout.h"

struct roles {
    size_t data_count, active_witnesses;
    enum {
        WITNESSES_ON_STANDBY,
        WITNESSES_FILL_A_PLACE, /* fewer data nodes than replicas: every witness is active */
        WITNESSES_ADD_A_ZONE    /* data nodes span two zones: witnesses in other zones are active */
    } use;
    const char *zones[2]; /* first two zones of the data nodes; borrowed from the members */
};

struct roles roles_of(const struct layout_member *members, size_t count, uint32_t copies);
bool roles_is_active_witness(const struct roles *roles, const struct layout_member *member);

#endif
