/* ledger: what its files share. */
#ifndef TOYSTORE_IO_LEDGER_H
#define TOYSTORE_IO_LEDGER_H

#include "io/driver_priv.h"

void ledger_waiters_add(struct fifo *waiters, struct ledger_waiter waiter);
/* Logs a failed write or sync. While the errors go on, the pause between two lines grows to an hour. */
void ledger_complain(struct ledger *ledger, const char *what, int status);
/* Whether a commit that is not yet in the store writes this key. */
bool ledger_is_pending(struct ledger *ledger, enum toystore_space space, struct slice key);
/* ledger_read.c: returns true if the load has gone to a thread, and will be answered later. */
bool ledger_read_begin(struct ledger *ledger, const struct action *action);
/* ledger_stage.c: large values on their way to the disk, before the write that names them. */
bool ledger_stages(const struct ledger *ledger, const struct batch_write *write);
/* The group's last write, whose value is `parts`. */
void ledger_stage(struct ledger *ledger, struct ledger_group *group,
                  const struct toystore_bytes parts[2]);
void ledger_stage_begin(struct ledger *ledger); /* a turn's last values need not wait for more */
bool ledger_staged(struct ledger *ledger, struct ledger_group *group); /* all of them are there */
void ledger_stage_wait(struct ledger *ledger, struct ledger_group *group);
/* Hands what was staged to the writes. Not 0: what went wrong with one of them. */
int ledger_stage_take(struct ledger_group *group);
/* After the write; not written: the values are given back. */
void ledger_stage_end(struct ledger *ledger, struct ledger_group *group, bool written);

/* ledger_names.c: the listing could not be read. */
void ledger_names_init(struct ledger *ledger);
void ledger_names_unread(struct ledger *ledger);
/* All that was written before the sync began is on the disk. */
void ledger_names_synced(struct ledger *ledger);
void ledger_names_free(struct ledger *ledger);

void ledger_measure_room(struct ledger *ledger); /* sets room and reserve */

/* ledger_bodies.c */
/* Adds the batch's changes of bodies to the group, which must keep the batch. */
/* Translates a batch whose body is shared. If it returns true, the batch must be written at once.
 */
bool ledger_share_bodies(struct ledger *ledger, struct batch *batch);
void ledger_body_changes(struct ledger_group *group, const struct batch *batch);
void ledger_body_refused(struct ledger *ledger, const struct body_change *change); /* its commit */
void ledger_bodies_before_commit(struct ledger *ledger, const struct action *action);
/* Completes an EVENT_ROOM that has the size of the data directory. `report` must be zeroed. */
void ledger_bodies_report(struct ledger *ledger, struct core_event *event,
                          struct body_report *report);
void ledger_report_soon(struct ledger *ledger); /* sends the core an EVENT_ROOM unasked */

/* ledger_device.c */
void ledger_device_note_error(struct ledger *ledger, int status); /* of a write to the store */
/* The steps of each sync. The second runs on its thread, and only if the sync has succeeded. */
void ledger_device_before_sync(struct ledger *ledger);
void ledger_device_try(struct ledger *ledger);
void ledger_device_after_sync(struct ledger *ledger, int status);
/* Completes the data directory's entry in `report`, from an EVENT_ROOM that has its size. */
void ledger_device_report(const struct ledger *ledger, const struct core_event *measured,
                          struct body_report *report);

/* ledger_purge.c */
void ledger_purge_resume(struct ledger *ledger); /* freed bodies have left the disks */
/* Starts a compaction if replaced records take space that is needed. Cheap; call it regularly. */
void ledger_reclaim_if_due(struct ledger *ledger);
void ledger_purge_synced(struct ledger_purge *purge, int status);
void ledger_purge_cancel(struct ledger *ledger); /* the node stops */
void ledger_purge_free(struct ledger *ledger);   /* after the loop has ended */

void ledger_sync_init(struct ledger *ledger);
void ledger_soil(struct ledger *ledger);        /* something was written */
/* Moves the held commits whose disks have fsynced their serials to `done`. */
void ledger_sync_release(struct ledger *ledger);
void ledger_sync_wanted(struct ledger *ledger); /* somebody may wait for a sync */

#endif
