/* ledger: what its files share. */
#ifndef TOYSTORE_IO_LEDGER_H
#define TOYSTORE_IO_LEDGER_H

#include "io/driver_priv.h"

void ledger_waiters_add(struct fifo *waiters, struct ledger_waiter waiter);
/* Logs a failed write or sync. While the errors go on, the pause between two lines grows to an hour. */
void ledger_complain(struct ledger *ledger, const char *what, int status);
/* Returns the key's newest write that is not yet in the store, or NULL. */
const struct batch_write *ledger_find_pending(struct ledger *ledger, enum toystore_space space,
                                              struct slice key);
/* Writes the commits so far if that needs no waiting, and returns NULL. Otherwise returns the last
 * of their groups, which then takes no more commits. */
struct ledger_group *ledger_last_unwritten(struct ledger *ledger);

/* async_store_reads.c: an action that reads the store. */
struct ledger_read {
    struct list link; /* in a group's followers, or one of the ledger's two lists */
    struct ledger *ledger;
    const struct action *action;
    /* Makes an attempt. Returns false if it has failed, and true once the action is carried out. */
    bool (*run)(struct ledger_read *read);
    struct attempt attempt;
    struct buf sharers; /* struct resume: the equal scans that get the result of this one */
};
/* Calls `run` until it returns true. The first call is made at once, unless `follows_commits` is
 * set and earlier commits have yet to be written. Copies the action if it has to wait; the action
 * must have no batch. */
void ledger_read_begin(struct ledger *ledger, const struct action *action, bool follows_commits,
                       bool (*run)(struct ledger_read *read));
/* For `run`: attempt_begin() on read->attempt. */
void ledger_read_attempt(struct ledger_read *read, enum job_priority priority);
bool ledger_reads_resume(struct ledger *ledger); /* runs the due reads; false: there was none */
void ledger_reads_free(struct ledger *ledger);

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

/* listing_index_rebuild.c: the listing could not be read. */
void ledger_names_init(struct ledger *ledger);
void ledger_names_unread(struct ledger *ledger);
/* All that was written before the sync began is on the disk. */
void ledger_names_synced(struct ledger *ledger);
void ledger_names_free(struct ledger *ledger);

void ledger_measure_room(struct ledger *ledger); /* sets room and reserve */
/* The same, unless the last measurement is recent and has found ample space. */
void ledger_refresh_room(struct ledger *ledger);
/* Returns the part of the reserve that must be free beside the reserve file. */
uint64_t ledger_free_reserve(const struct ledger *ledger);

/* chunk_body_commits.c */
/* Returns false if the change certainly needs no translation (io/disks/shared_chunk_bodies.h). */
bool ledger_body_may_share(struct ledger *ledger, const struct body_change *change);
/* Fills an empty batch with the translation of the change, and with its rows. Only reads. */
void ledger_body_translate(struct ledger *ledger, const struct body_change *change,
                           struct batch *ret);
/* Adds the batch's changes of bodies to the group, which must keep the batch. */
void ledger_body_changes(struct ledger_group *group, const struct batch *batch);
void ledger_body_refused(struct ledger *ledger, const struct body_change *change); /* its commit */
void ledger_bodies_before_commit(struct ledger *ledger, const struct action *action);
/* Completes an EVENT_ROOM that has the size of the data directory. `report` must be zeroed. */
void ledger_bodies_report(struct ledger *ledger, struct core_event *event,
                          struct body_report *report);
void ledger_report_soon(struct ledger *ledger); /* sends the core an EVENT_ROOM unasked */

/* data_disk_health.c */
void ledger_device_note_error(struct ledger *ledger, int status); /* of a write to the store */
/* The steps of each sync. The second runs on its thread, and only if the sync has succeeded. */
void ledger_device_before_sync(struct ledger *ledger);
void ledger_device_try(struct ledger *ledger);
void ledger_device_after_sync(struct ledger *ledger, int status);
/* Completes the data directory's entry in `report`, from an EVENT_ROOM that has its size. */
void ledger_device_report(const struct ledger *ledger, const struct core_event *measured,
                          struct body_report *report);

/* old_value_purge.c */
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
