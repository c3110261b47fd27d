/* snapshot_settings_edit: every change that can be made to the history settings
 * (protocol/snapshots.md#settings). Pure. The caller reads the record, calls history_begin_edit(),
 * applies a function and writes the record back with a conditional put.
 *
 * Invariant: a snapshot is only ever listed for a time that was after closed_us when it was added:
 * a full minute, a full second beyond the horizon of all older settings, or a time that all storage
 * nodes have confirmed. Nodes with older settings therefore keep its versions. */
#ifndef TOYSTORE_RULES_SNAPSHOT_SETTINGS_EDIT_H
#define TOYSTORE_RULES_SNAPSHOT_SETTINGS_EDIT_H

#include "rules/snapshot_settings.h"

/* The result of an edit of the snapshot settings. Any value but HISTORY_DONE leaves them
 * unchanged. */
enum history_refusal {
    HISTORY_DONE,
    HISTORY_IS_OFF,
    HISTORY_NAME_TAKEN,
    HISTORY_TOO_MANY_NAMES,
    HISTORY_TOO_MANY_VERSIONS, /* the schedule, names and holds together exceed SNAPSHOTS_MAX */
    HISTORY_TOO_MANY_HOLDS,
    HISTORY_CLOSED, /* the snapshot's time is not after closed_us; choose a later one */
    HISTORY_NO_SUCH_SNAPSHOT
};

/* Returns the message for a refused edit of the snapshot settings: the cause and the remedy, as a
 * phrase that follows the name of the object. */
const char *history_refusal_text(enum history_refusal refusal);

/* Prepares the snapshot settings for a change; call it before any other edit. Derives the snapshot
 * list of settings in the older format as of the wall-clock time `now_us`. Under protocol version 5
 * (`sealed`) it also raises the generation above its own value and `heard_generation`. */
void history_begin_edit(struct history_settings *settings, bool sealed, uint64_t now_us,
                        uint64_t heard_generation);

/* ---- the passing of time ---- */

/* Fills in the snapshot list of settings of protocol version 4, which store none: the snapshots
 * that the schedule keeps at the time `aged_us`, and the named ones. Minutes after `closed_us` stay
 * open. */
void history_derive(struct history_settings *settings, uint64_t aged_us, uint64_t closed_us);
/* Derives the snapshots that a node of protocol version 4 lists at the wall-clock time `now_us`. */
void history_derive_listed(struct history_settings *settings, uint64_t now_us);

/* Converts the wall-clock time `wall_us` to the logical snapshot clock, by adding `offset_us`. It
 * adds less of the offset once a clock that was set back has been corrected. */
uint64_t history_logical_us(uint64_t minute_us, uint64_t closed_us, uint64_t offset_us,
                            uint64_t wall_us);

struct history_clocks {
    uint64_t wall_us;    /* the cluster's wall clock */
    uint64_t aged_us;    /* wall clock used for expiry, which follows a forward jump only slowly */
    uint64_t highest_us; /* highest version timestamp of any storage node */
    /* Full minute that may become a snapshot, because enough replicas now refuse writes with
     * timestamps up to it; 0 if none. */
    uint64_t sealed_us;
};

/* Returns true if version timestamps (`highest_us`) or settings->closed_us are so far ahead of the
 * logical snapshot clock that its offset from the wall clock must grow, as happens after a wall
 * clock was wrong. */
bool history_is_behind(const struct history_settings *settings, uint64_t wall_us,
                       uint64_t highest_us);
/* Advances the settings to the current time: adds the automatic snapshots for the minutes up to
 * clocks->sealed_us, skips earlier minutes that could not be closed to writes (sealed), and expires
 * snapshots and holds. Returns false if there was nothing to do. */
bool history_advance(struct history_settings *settings, const struct history_clocks *clocks);

/* Returns the time of the last scheduled (SNAPSHOT_AWAITED) snapshot at a full second up to the
 * logical time `until_us`, or 0. */
uint64_t history_awaited_second(const struct history_settings *settings, uint64_t until_us);
/* Makes final and visible (seals) the scheduled snapshots (SNAPSHOT_AWAITED) at full seconds up to
 * `sealed_us`. Returns false if there are none. */
bool history_list_seconds(struct history_settings *settings, uint64_t sealed_us, uint64_t wall_us);

/* ---- named snapshots and holds ---- */

/* Identifies the reference that keeps a snapshot: a name or, if `name` is empty, a hold by
 * `holder`. */
struct snapshot_owner {
    const char *name;
    struct session holder;
};

#define HISTORY_NAME_RULE                                                                          \
    "a snapshot name has 1 to 64 bytes of UTF-8, no slash or control character, and does not "     \
    "begin with a digit or a dot"
bool history_name_is_valid(struct slice name);
/* Returns a scheduled (SNAPSHOT_AWAITED) snapshot for the first full minute after the logical time
 * `after_us` that every node keeps versions for. It does not add the snapshot. */
struct snapshot history_next_minute(const struct history_settings *settings, uint64_t after_us);
/* Returns a future snapshot at a full second, which even nodes with older settings keep versions
 * for: at least RETENTION_HORIZON_US plus `lead_us` after the logical time `now_us`. Shares an
 * already scheduled second after `now_us` instead, if that is not much later. A name and a hold (a
 * temporary pin) never share one, because releasing the name would end the hold. It does not add
 * the snapshot. */
struct snapshot history_next_second(const struct history_settings *settings,
                                    const struct snapshot_owner *owner, uint64_t now_us,
                                    uint64_t lead_us);
/* Returns HISTORY_DONE if history_add() has room for one more snapshot, or else the refusal. */
enum history_refusal history_check_add(const struct history_settings *settings,
                                       const struct snapshot_owner *owner);
/* Adds `snapshot`, which is not sealed yet, as a complete one, or shares the awaited one that has
 * its time. */
enum history_refusal history_add(struct history_settings *settings,
                                 const struct snapshot_owner *owner, struct snapshot snapshot);
/* Marks the confirmed snapshot at `at_us` as sealed, which makes it listed and readable. */
enum history_refusal history_seal(struct history_settings *settings, uint64_t at_us);
/* Marks the confirmed snapshot at `at_us` as awaited, so that the snapshot keeper seals it later.
 * Refuses unless `owner` still has it: after a release, another node may have recorded the same
 * second. */
enum history_refusal history_await(struct history_settings *settings,
                                   const struct snapshot_owner *owner, uint64_t at_us);
/* Removes a snapshot with its names and holds. */
void history_remove(struct history_settings *settings, uint64_t at_us);
/* Removes a snapshot name. With its last name, a snapshot loses its holds too, and is removed
 * unless it is automatic. */
enum history_refusal history_release(struct history_settings *settings, const char *name);
/* Ends all holds of the unnamed snapshot whose history_time_text() is `time_text`. */
enum history_refusal history_release_held(struct history_settings *settings, const char *time_text);
/* Like history_release(), but the snapshot keeps its holds, and stays until they end. */
enum history_refusal history_unname(struct history_settings *settings, const char *name);
/* Gives the sealed snapshot with the label `time_us` one more name. */
enum history_refusal history_add_name(struct history_settings *settings, const char *name,
                                      uint64_t time_us);

/* Adds or renews the hold of `holder` on the snapshot at `at_us`, which keeps it from expiring. */
enum history_refusal history_hold(struct history_settings *settings, const struct session *holder,
                                  uint64_t at_us);
void history_unhold(struct history_settings *settings, const struct session *holder,
                    uint64_t at_us);
/* Returns the number of minutes that a hold, which keeps a snapshot from expiring, lasts without
 * renewal. */
uint32_t history_hold_minutes(const struct history_settings *settings);

/* Returns true if one more snapshot may be pinned for undoing a tree removal. Such an *undo* is a
 * hold that no process renews, and that lasts for a day. Its holder is derived from the path of the
 * tree that was removed after the snapshot. Undos must leave room for other snapshots, and are
 * otherwise refused with HISTORY_TOO_MANY_VERSIONS. */
bool history_has_room_for_undo(const struct history_settings *settings);
enum history_refusal history_hold_for_undo(struct history_settings *settings, uint64_t at_us,
                                           struct slice path);
void history_release_undo(struct history_settings *settings, uint64_t at_us, struct slice path);
bool history_is_undo_of(const struct history_settings *settings, uint64_t at_us, struct slice path);

/* ---- settings ---- */

/* Sets the retention schedule, unless it would allow too many snapshots. It applies from the next
 * call of history_advance(). */
enum history_refusal history_set_schedule(struct history_settings *settings,
                                          const struct schedule *schedule);
/* Turns snapshot history on. Automatic snapshots begin after a delay, once no node can still have
 * cached that history is off. */
void history_turn_on(struct history_settings *settings, uint64_t logical_now_us);
/* Turns snapshot history off and removes all snapshots. Keeps the schedule and the size limit. */
void history_turn_off(struct history_settings *settings);
/* Expires one snapshot without a name: the oldest that is not held, or else with `held_too` the
 * oldest that is. Returns false if there is none. */
bool history_expire_oldest(struct history_settings *settings, bool held_too);

#endif
