/* reports: the structs of reports.def, and queries that their readers share. */
#ifndef TOYSTORE_WIRE_REPORTS_H
#define TOYSTORE_WIRE_REPORTS_H

#include "wire/report_codec.h"
#include "wire/reports.def"

REPORT_STRUCTS(REPORT_DECLARE)

enum { MEMBER_ADDRESS_SIZE = 300 };

/* Formats a member id or another 64-bit value as 16 hexadecimal digits. */
const char *report_id(struct arena *arena, uint64_t id);
/* Formats the member's RPC address as HOST:PORT, and returns `ret`. */
const char *member_info_address(const struct member_info *member, char ret[MEMBER_ADDRESS_SIZE]);
/* Returns true if gossip takes the member to be running: it is alive or suspect. */
bool member_info_is_up(const struct member_info *member);
/* Returns true if a member with this role is a witness, active or on standby. */
bool role_is_witness(struct optional_text role);
/* Returns the newest layout, or NULL if `ring` is NULL or the node is in no cluster yet. */
const struct layout_info *ring_newest(const struct ring_report *ring);
/* Returns true if `layout`, which may be NULL, has the member with this id. */
bool layout_info_has(const struct layout_info *layout, const char *id);
/* Returns the first health warning of the kind `what`, or NULL. `status` may be NULL. */
const struct trouble_info *status_trouble(const struct status_report *status, const char *what);

#endif
