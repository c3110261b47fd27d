/* upgrade_blockers: why a process delays the next protocol version, in the words of
 * `protocol_waits_for` in the status report. Commands compare these words, also in the reports of
 * other releases. */
#ifndef TOYSTORE_WIRE_UPGRADE_BLOCKERS_H
#define TOYSTORE_WIRE_UPGRADE_BLOCKERS_H

#define BLOCKER_SILENT  "does not answer"
#define BLOCKER_OLDER   "speaks no newer version" /* followed by " than N" */
#define BLOCKER_HOLDS   "holds the upgrade"
#define BLOCKER_ACCEPTS "still lets older ones in"

#endif
