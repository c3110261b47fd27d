/* trash_snapshot_holds: the holds for the *trash snapshot* of a removal
 * (protocol/trees.md#trash-snapshots). Pure; the rules of snapshot_settings_edit.h apply.
 *
 * The *undo snapshot* of `toystore rm -r` precedes the removal, so it lacks the last changes of the
 * tree. The trash snapshot follows the move into the trash, and precedes the first deletion. A hold
 * on the undo snapshot, the *marker*, says whether the trash snapshot is settled; a second hold
 * keeps the trash snapshot. Both holders consist of a tag and the tree's id in the trash. */
#ifndef TOYSTORE_RULES_TRASH_SNAPSHOT_HOLDS_H
#define TOYSTORE_RULES_TRASH_SNAPSHOT_HOLDS_H

#include "rules/snapshot_settings_edit.h"

/* The progress of the snapshot of a tree in the trash. In the states DUE, UNSEALED and UNCOMPARED,
 * no process may delete anything from the tree. */
enum trash_snapshot_state {
    TRASH_SNAPSHOT_DUE,
    TRASH_SNAPSHOT_UNSEALED,
    TRASH_SNAPSHOT_UNCOMPARED,
    TRASH_SNAPSHOT_KEPT,   /* the tree has changed since the undo snapshot */
    TRASH_SNAPSHOT_MISSED, /* the tree may have changed, and there is no trash snapshot */
    TRASH_SNAPSHOT_NONE    /* the tree has not changed, or its removal has no undo */
};

struct trash_snapshot_status {
    enum trash_snapshot_state state;
    /* Wall-clock labels of the snapshots before and after the move to the trash; 0 if absent. */
    uint64_t undo_time_us, trash_time_us;
};

struct trash_snapshot_status history_trash_status(const struct history_settings *settings,
                                                  uint64_t id);
/* Returns the trash id of the removed tree if `hold` is its marker: the pin on the snapshot from
 * before the removal that tracks the snapshot after it. Otherwise returns 0. */
uint64_t history_trash_marked_id(const struct snapshot_hold *hold);
/* Returns true if a snapshot taken after a tree's move to the trash may still be released, because
 * the tree has not yet been compared with the snapshot from before the move. */
bool history_trash_may_release(const struct history_settings *settings);

/* Puts the marker on the undo snapshot `at_us`, which makes the state DUE. */
enum history_refusal history_trash_mark(struct history_settings *settings, uint64_t id,
                                        uint64_t at_us);
/* Makes `at_us` the trash snapshot. Refuses with HISTORY_CLOSED unless the state is DUE. */
enum history_refusal history_trash_hold(struct history_settings *settings, uint64_t id,
                                        uint64_t at_us);
/* Records the outcome `state` (KEPT, MISSED or NONE) of the snapshot that follows the move of the
 * tree `id` to the trash. Returns false unless that was DUE, UNSEALED or UNCOMPARED. */
bool history_trash_settle(struct history_settings *settings, uint64_t id,
                          enum trash_snapshot_state state);
/* For the trees removed after the undo snapshot `at_us`, releases the snapshots taken after their
 * move to the trash, and the holds (markers) that track those. */
void history_trash_release(struct history_settings *settings, uint64_t at_us);

#endif
