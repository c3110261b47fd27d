/* Helpers for the list of snapshots in struct history_settings, private to the implementation of
 * snapshot_settings_edit.h. Pure. */
#ifndef TOYSTORE_RULES_SNAPSHOT_LIST_H
#define TOYSTORE_RULES_SNAPSHOT_LIST_H

#include "rules/snapshot_settings_edit.h"

#define SECOND_US 1000000ull

static inline uint64_t minus(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

struct snapshot *history_list_find(struct history_settings *settings, uint64_t at_us);
/* Returns the first wall-clock time from `time_us` on that is not yet the label of a snapshot. */
uint64_t history_list_free_label(const struct history_settings *settings, uint64_t time_us);
/* Inserts `snapshot` into settings->snapshots, which must have room, in ascending order of at_us.
 * Raises its label (time_us) until that is unique. Returns the inserted element. */
struct snapshot *history_list_insert(struct history_settings *settings, struct snapshot snapshot);
/* Removes the snapshots that are neither automatic, named nor pinned by a hold. */
void history_list_prune(struct history_settings *settings);
/* Removes the holds (pins against expiry) of `holder` on the snapshot `at_us`, or all holds on it
 * if `holder` is NULL. */
void history_list_remove_holds(struct history_settings *settings, const struct session *holder,
                               uint64_t at_us);
/* Like history_hold(), for a hold that no process renews. */
enum history_refusal history_hold_for_a_day(struct history_settings *settings,
                                            const struct session *holder, uint64_t at_us);
/* Returns the number of snapshots that are named or held, which the schedule alone might not
 * keep. */
size_t history_list_pinned(const struct history_settings *settings);
/* Makes room for one more snapshot: if the list is full, removes the unnamed, unheld snapshot with
 * the shortest lifetime. Returns false if there is none. Wrong clocks can leave more automatic
 * snapshots than the schedule's capacity. */
bool history_list_make_room(struct history_settings *settings);

#endif
