/* Turns the receiver's directory into the plan's tree, once all new objects are staged.
 *
 *   gather   brings each object that lacks one of its names into the slot for that name
 *   remove   removes the entries that the plan's tree does not have
 *   update   sets the new attributes of the objects that stay
 *   attach   renames each slot to its name, parents first
 *   finish   removes the staging directory, and sets times
 *
 * Every move passes through a slot, so swaps, cycles and a directory that moves into its former
 * child need no special order. No step drops the last name of an object that the plan needs, so
 * after a kill a new comparison and a new application complete the work. */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_APPLY_PLAN_H
#define TOYSTORE_FS_MIRROR_RECEIVE_APPLY_PLAN_H

#include "mirror/receive/local_change_check.h"

/* Changes the receiver's live directory into the planned tree, reverting any local changes.
 * `comparison` must have compared the two in mode COMPARISON_UNDER_WAY. */
void apply_plan(const struct comparison *comparison);

#endif
