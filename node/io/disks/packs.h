/* packs: the internal functions of the body store on pack files, grouped by source file. Their
 * state and its invariants are in packs_state.h. */
#ifndef TOYSTORE_IO_DISKS_PACKS_H
#define TOYSTORE_IO_DISKS_PACKS_H

#include "io/disks/packs_state.h"

/* ---- packs.c ---- */

__attribute__((format(printf, 3, 4))) void packs_log(struct packs *packs, int level,
                                                     const char *format, ...);
struct request *request_new(struct packs *packs, enum body_call_kind kind, struct slice key,
                            unsigned flags);
/* Reports `status` to the request's callback or to the core, and frees the request. */
void request_finish(struct request *request, int status);
/* Unlinks the request from its job and from the list that it is in. */
void request_detach(struct request *request);
/* Starts the disk's next background work: fsyncs, freeing of space, scrub and drain. */
void disk_advance(struct disk *disk);
/* Whether a search of the disks is running, which may find bodies that are listed as missing. */
bool packs_search_runs(const struct packs *packs);
/* Resumes the work that waited for a search of the disks for missing bodies, if it has ended. */
void packs_resume_after_search(struct packs *packs);

/* ---- packs_report.c ---- */

bool disk_is_reported(const struct disk *disk);
void packs_report(struct bodies *bodies, struct body_report *ret);

/* ---- packs_space.c ---- */

/* Returns the space of the disk's file system, less the reserve. */
struct pool_space disk_space_usable(const struct disk *disk);
/* These return the bytes that background work may write to one disk, or to all but `except`, before
 * snapshots would expire early. Negative if the free space is already below that point. */
int64_t disk_headroom(const struct disk *disk);
int64_t packs_headroom(const struct packs *packs, const struct disk *except);
/* Returns the bytes that background work may write to all disks but `except` if snapshots are
 * off. */
int64_t packs_background_space(const struct packs *packs, const struct disk *except);
/* Returns the bytes that draining the disk adds to the file systems of the others. */
uint64_t disk_bytes_to_move(const struct disk *disk);
int packs_measure(struct bodies *bodies, struct slice key, struct body_usage *ret,
                  struct blob **ret_group);

/* ---- disk_table.c ---- */

/* Adds a disk to the table in memory, and returns it. Returns NULL if the table is full. */
struct disk *disk_add(struct packs *packs, uint32_t number, const char *path);
struct disk *disk_by_number(struct packs *packs, uint32_t number);
void disk_destroy(struct disk *disk);
enum disk_state disk_state(const struct disk *disk);
/* Whether the disk still has bodies, although no --disk option names it. */
bool disk_is_dropped(const struct disk *disk);
bool disk_takes_bodies(const struct disk *disk);
/* These record that a background job of the disk has been submitted, and that it has ended. */
void disk_work_begin(struct disk *disk, enum disk_work work);
void disk_work_end(struct disk *disk, enum disk_work work);
uint64_t disk_reserve(const struct disk *disk);
/* Returns the index in disk->table of the first pack whose number is at least `number`. */
size_t pack_position(const struct disk *disk, uint32_t number);
struct pack *pack_find(struct disk *disk, uint32_t number);
struct pack *pack_insert(struct disk *disk, uint32_t number, enum pack_state state);
/* Returns the disk's pack with this number. If there is none, adds an entry for it, marked so that
 * the file will be examined. */
struct pack *pack_ensure(struct disk *disk, uint32_t number);
/* Sets the pack's counts of bodies, unreadable bodies and bytes. */
void pack_count(struct pack *pack, uint32_t bodies, uint32_t bad, uint64_t bytes);
void pack_destroy(struct pack *pack);
/* Returns the name by which a worker thread opens the disk's pack number `pack`. `dir` must outlive
 * the name. */
struct pack_name pack_name_of(const struct disk *disk, const struct shared_fd *dir, uint32_t pack);
struct shared_fd *shared_fd_new(int fd, const char *path);
struct shared_fd *shared_fd_ref(struct shared_fd *shared);
void shared_fd_unref(struct disk *disk, struct shared_fd **shared);

/* ---- body_index.c ---- */

/* Changes of bodies that are written together. The counts in memory change at once, and are
 * restored if the write fails. */
struct index_update {
    struct packs *packs;
    struct batch rows;
    struct index_step *steps;
    size_t count, capacity;
    struct map latest; /* key -> struct place: each body's location after the changes so far */
};

/* These read and write an index row of `kind` (enum index_row) that maps a key to its body's
 * location. PLACE_NONE stands for no row. */
int place_read(struct packs *packs, uint8_t kind, struct slice key, struct place *ret);
void place_row(struct batch *rows, uint8_t kind, struct slice key, const struct place *place);
int body_find(struct packs *packs, struct slice key, struct place *ret);
int update_find(struct index_update *update, struct slice key, struct place *ret);
void update_set(struct index_update *update, struct slice key, const struct place *before,
                const struct place *after);
/* Writes the update's index rows to the store in one batch with `writes`, unless `status` is an
 * error. Undoes the counts in memory on failure. Frees the update in any case. */
int update_commit(struct index_update *update, int status, const struct toystore_write *writes,
                  size_t count);

/* Reads one page of the index rows of a disk's bodies, in the order of their locations, starting at
 * `from` and stopping before the pack number `end`. */
int bodies_page(struct disk *disk, const struct place *from, uint32_t end, struct index_page *page);
bool place_decode(struct slice value, struct place *ret);
bool location_decode(struct scan_pair row, struct place *ret_place, struct slice *ret_key);
int missing_page(struct packs *packs, struct slice after, struct index_page *page);

/* ---- disk_and_pack_catalog.c ---- */

enum index_row {
    ROW_PLACE = 0x10,
    ROW_MISSING,
    ROW_LOCATION,
    ROW_PACK,
    ROW_DISK,
    ROW_OWNER,
    ROW_SERIAL,
    ROW_ROLLBACK,
    ROW_UNKNOWN
};

int tables_load(struct packs *packs);
/* Returns the disk with this number. If its row is lost, adds the disk, without a path. */
struct disk *disk_ensure(struct packs *packs, uint32_t number);
void pack_row(struct batch *rows, const struct pack *pack, bool frees);
/* Writes the pack's row to the index. A failed write of a pack's or a disk's row is harmless: the
 * older stored row only causes more checking. */
void pack_save(const struct pack *pack);
/* Removes the pack's row from the index, and destroys the pack in memory. */
void pack_forget(struct pack *pack);
void disk_save(struct disk *disk);
/* Removes the rows of the disk and of its packs from the index. */
void disk_forget(struct disk *disk);

/* ---- index_rebuild.c ---- */

int index_rebuild(struct packs *packs, bool is_witness);

/* ---- packs_rollback_counter.c ---- */

/* Reads a disk's serial, the counter that reveals a rolled-back index, from the index. If the row
 * is missing or unreadable, the result is below the serial of any disk that has had a body. */
uint64_t serial_stored(struct packs *packs, uint32_t number);
/* Checks whether the index is older than a disk that has come online, by comparing their serials
 * (commit counters). `on_disk` is the number in the disk's SERIAL file, or 0. */
void serial_compare(struct disk *disk, uint64_t on_disk, bool has_packs);
void serial_row(struct batch *rows, const struct disk *disk, uint64_t serial);
/* Returns the serial (commit counter) to store for the disk in a commit that adds bodies to it.
 * Call serial_committed() if the commit succeeds. */
uint64_t serial_next(const struct disk *disk);
void serial_committed(struct disk *disk);
/* Notes that a writer waits for a body on the disk to be durable; see packs_serials_lag(). Call
 * it once the body is committed. */
void serial_await(struct disk *disk);
/* Writes the disk's last durable serial (commit counter) from the index to its SERIAL file, if that
 * is due. */
void serial_advance(struct disk *disk);

/* ---- packs_rollback.c ---- */

/* Loads the stored state of a suspected rollback of the index; call it after tables_load(). */
int rollback_load(struct packs *packs);
void rollback_row(struct batch *rows, const struct packs *packs);
/* Writes to the index whether it is suspected to be rolled back, and all disks' serials (commit
 * counters). rollback_advance() repeats a failed write. */
void rollback_save(struct packs *packs);
/* Records that the index may be older than the disks: stops freeing space in older packs, and
 * schedules their search for unindexed bodies. A `state` of ROLLBACK_POSSIBLE does not replace that
 * of a rollback still being handled. */
void rollback_suspect(struct packs *packs, enum rollback_state state);
void rollback_advance(struct packs *packs);
/* Reports the effects of an index that is older than the disks: whether unindexed bodies are kept
 * (ret->keeps_unknown), and whether a data loss must be recorded (ret->has_lost_writes). */
void rollback_report(struct packs *packs, struct body_report *ret);
/* Stops reporting the data loss from a rolled-back index (body_report.has_lost_writes) once a
 * report has included it. The core has stored the loss by then. */
void rollback_end_notice(struct packs *packs);
/* Whether a read has probably failed only because the index was rolled back, and its lost newer
 * version had freed or moved the body. */
bool rollback_explains(const struct pack *pack, int status);
/* Records an unindexed body that was found at `place`, so that a recovery can add it to the index
 * later. */
void unknown_add(struct index_update *update, struct slice key, const struct place *place);
/* Returns the location that unknown_add() has recorded for the key, and removes that row. Returns
 * PLACE_MISSING if there is none. */
struct place unknown_take(struct index_update *update, struct slice key);

/* ---- disk_probe.c ---- */

void disk_probe(struct disk *disk);
/* Records a failed write or fsync. The disk is failing until its probes' trial writes succeed. */
void disk_note_write_error(struct disk *disk, int status);
/* Makes the next probe of an online disk test a write. Probes of offline disks always do. */
void disk_suspect(struct disk *disk);
/* Takes the disk offline until a probe succeeds, and records `what` and `status` as its problem.
 * Its health becomes `at_best`, unless it is worse already. Its requests go to other disks, or
 * fail. */
void disk_fail(struct disk *disk, enum disk_health at_best, const char *what, int status);
/* Takes the disk offline like disk_fail(), but records no problem. */
void disk_release(struct disk *disk, enum disk_health at_best);

/* ---- packs_write.c ---- */

void stage_begin(struct request *request);
/* Puts a write request back at the front of the queue, to be retried on a disk other than `not_on`,
 * which may be NULL. `status` is the error of the last attempt. stages_dispatch() must follow. */
void stage_again(struct request *request, const struct disk *not_on, int status);
void stages_dispatch(struct packs *packs);
/* Requeues the pending writes of a stalled disk with stage_again(), if another disk can take
 * them. */
void stages_evade(struct disk *disk);
/* Consumes `ticket`, the id of a body that is written but not yet committed, and returns the body's
 * location. Its state is PLACE_BAD if the write may have been lost since. */
struct place ticket_take(struct packs *packs, uint64_t ticket);
void ticket_discard(struct packs *packs, uint64_t ticket);
int packs_write(struct bodies *bodies, const struct toystore_write *writes, size_t count,
                const struct body_change *changes, size_t change_count);

/* ---- packs_read.c ---- */

/* Starts a load or a check of a body: looks up its location, and then reads the body or checks that
 * it is stored. Ends with request_finish(), possibly before it returns. */
void read_begin(struct request *request);
bool read_error_is_passing(int status);
/* Marks a body as good or bad in the index, according to the `status` of a read of it at `place`.
 * Returns 0, a negative errno, or 1 if the body has moved or gone since the read began. */
int body_note_read(struct disk *disk, struct slice key, const struct place *place, int status);
/* The outcome of inspect_begin(). `next` is the offset to go on from, or PACK_SIZE_MAX at the end
 * of the pack. */
struct inspection_result {
    int status;
    uint32_t next, bodies, unreadable;
    uint64_t bytes;
    unsigned tag;
};
/* Starts a job that reads some bodies of the pack from `offset` on, bypassing the page cache, and
 * records in the index which are readable. With `verifies` the pack is fsynced first. Calls `done`
 * with the result, unless it returns an error or the store closes first. */
int inspect_begin(struct pack *pack, uint32_t offset, bool verifies, unsigned tag,
                  void (*done)(struct pack *pack, const struct inspection_result *result));
/* Like inspect_begin(), but assumes that a good body is readable if the file has no hole there,
 * unless it is the pack's last. That detects an older copy of the file: a pack only grows, so such
 * a copy lacks its end. */
int skim_begin(struct pack *pack, uint32_t offset,
               void (*done)(struct pack *pack, const struct inspection_result *result));

/* ---- packs_presence_check.c ---- */

/* Checks that the body at request->place is still stored. Ends with request_finish(), like
 * read_begin(). */
void confirm_begin(struct request *request, struct disk *disk);

/* ---- packs_external_change_check.c ---- */

/* Marks the pack's file as possibly changed, and schedules reading it back. Until then its bodies
 * are confirmed only by reading them. */
void pack_doubt(struct pack *pack, enum pack_doubt doubt);
void pack_trust(struct pack *pack);
/* Captures the pack file's expected inode, size and ctime, for a job that only examines the
 * file. */
struct pack_watch pack_watch(const struct pack *pack);
/* Like pack_watch(), for a job that changes the file. Call it before the job is counted in `writes`
 * or `tidying`. */
struct pack_watch pack_watch_change(struct pack *pack);
/* Whether the pack file's observed inode, size and ctime (watch->before) are the expected ones. Any
 * thread may call this. */
bool pack_watch_matches(const struct pack_watch *watch);
/* Ends a job that began with pack_watch(): calls pack_doubt() if the pack file was changed outside
 * the node. stages_dispatch() must follow. */
void pack_compare(struct pack *pack, const struct pack_watch *watch);
/* Like pack_compare(), after pack_watch_change(). Also records watch->after as the pack's stamp. */
void pack_changed(struct pack *pack, const struct pack_watch *watch);
/* Compares the inode, size and ctime of a pack on an online disk with the recorded ones, if that is
 * possible without blocking. Returns true if it was, and the pack is not in doubt. */
bool pack_compare_cached(struct pack *pack);
/* Makes all packs of a disk that has come online count as unverified until their inode, size and
 * ctime are compared with the recorded ones. */
void revalidation_restart(struct disk *disk);
/* Starts a job that checks the disk's next pack files for outside changes, by their inode, size and
 * ctime. */
void revalidation_patrol(struct disk *disk);
void revalidation_advance(struct disk *disk);
/* Fills in the fields of *ret about pack files that something other than this node has changed:
 * `outdated`, `unverified` and `has_changed`. */
void revalidation_report(const struct disk *disk, struct disk_report *ret);

/* ---- packs_sync.c ---- */

void pack_seal(struct pack *pack);
void pack_set_state(struct pack *pack, enum pack_state state);
/* Marks the pack as unverified because its unsynced writes may be lost. They will be read back, and
 * write requests that wait for them are requeued for another disk. */
void pack_distrust(struct pack *pack);
bool pack_has_synced(const struct pack *pack, uint32_t offset);
/* Suspends the request until the body at its place is fsynced or verified, or is lost, and then
 * resumes it. */
void pack_wait(struct pack *pack, struct request *request);
/* Starts to fsync all committed bodies (BODY_FLUSH). Ends with request_finish(), possibly before it
 * returns. */
void flush_begin(struct request *request);
void sync_advance(struct disk *disk);

/* ---- packs_space_reclaim.c ---- */

void pack_free_range(struct pack *pack, struct pack_range range);
void pack_want_sweep(struct pack *pack);
void pack_want_tidy(struct pack *pack);
/* Whether the pack's gaps (ranges without an indexed body) must not be punched, nor its file
 * unlinked, because it may hold bodies that the index lacks. */
bool pack_is_kept(const struct pack *pack);
/* Schedules the freeing of space in the disk's packs that pack_is_kept() no longer protects. */
void tidy_release(struct disk *disk);
/* Whether an online disk must still be listed for unknown packs, or searched for unindexed
 * bodies. */
bool disk_must_search(const struct disk *disk);
void tidy_advance(struct disk *disk);
/* Checks whether the bodies freed before the sync `generation` are erased from this disk. Returns 0
 * if so, -EAGAIN if not yet, -EINPROGRESS while packs are kept because the index may be old, or
 * -EIO if the disk is offline or fails to erase them. */
int disk_purged(const struct disk *disk, uint64_t generation);

/* ---- packs_scrub.c, packs_drain.c ---- */

void scrub_ask(struct disk *disk);
void scrub_on_tick(struct disk *disk, uint64_t elapsed_ms);
void scrub_advance(struct disk *disk);
/* Moves a few bodies off each draining disk (BODY_DRAIN without a path); see
 * body_continue_drains(). */
void drain_step_begin(struct request *request);
/* Starts to drain the disk at `path` (BODY_DRAIN with a path). `flags` apply to all drains. */
int drain_begin(struct packs *packs, struct slice path, unsigned flags);
/* Writes to `text` why the disk's drain cannot finish. Leaves `text` alone if nothing hinders
 * it. */
void drain_problem(const struct disk *disk, char *text, size_t size);
void drain_advance(struct disk *disk);

#endif
