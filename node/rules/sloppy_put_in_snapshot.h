/* sloppy_put_in_snapshot: how a sloppy put enters snapshots, from protocol version 6
 * (protocol/snapshot-sealing.md#sloppy-puts). Pure.
 *
 * A sloppy put needs no majority, so no fence can stop it and it has no stamp. Snapshots read only
 * the register. When a sloppy put is the version that the key shows, a put or a Paxos round
 * *admits* it: the register gets a new stamp and a copy of that version, `reg.sibling`. */
#ifndef TOYSTORE_RULES_SLOPPY_PUT_IN_SNAPSHOT_H
#define TOYSTORE_RULES_SLOPPY_PUT_IN_SNAPSHOT_H

#include "rules/versions_kept_for_snapshots.h"

/* Returns true if the record's visible version differs from the one that a new snapshot would
 * show. */
bool shown_sibling_is_due(const struct record *record);
/* Sets `reg.sibling`, which snapshots show, to a copy of the sloppy put that is the key's visible
 * version, or to NULL if there is none. The record's register has just got its timestamp, and is
 * about to get a new ballot. */
void shown_sibling_set(struct arena *arena, struct record *record);
/* Copies the record's visible version, a sloppy put, into its Paxos register, so that snapshots
 * show it, and creates the register if there is none. Returns false, and leaves the record as it
 * is, if the copy *ret_copy must be stored first. */
bool shown_sibling_admit(struct arena *arena, const struct old_version_rules *rules, struct era era,
                         struct record *record, struct old_version_copy *ret_copy);

#endif
