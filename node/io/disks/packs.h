/* packs: the state that the files of the body store on pack files share. node/README.md, "Disks",
 * describes the design. All of it belongs to the event loop; jobs get copies or counted references.
 *
 * Invariants:
 * - A range is punched only when a durable index has no body in it, and no ticket names it.
 * - Nothing is freed on the word of an index that may be older than the disks; see pack_is_kept().
 * - A body counts as durable only below its pack's `synced`, or in a stable pack.
 * - A body is confirmed only if its pack's file has the stamp that the node left, or after a read.
 * - After a write error, a disk accepts a body only with an fsync, until one such fsync succeeds
 *   while the disk is no longer failing.
 * - A disk has a directory descriptor exactly while it is online. Only a probe brings it online.
 * - A disk runs at most one job of each enum disk_work. Only a probe begins while it is offline.
 * - A read error never frees a location. Only a commit, or a verified copy, does.
 * - Files are changed only through a directory descriptor whose DISK file was checked. */
#ifndef TOYSTORE_IO_DISKS_PACKS_H
#define TOYSTORE_IO_DISKS_PACKS_H

#include "base/map.h"
#include "io/disks/bodies.h"
#include "io/disks/index_page.h"
#include "io/disks/pack_file.h"
#include "io/disks/write_health.h"

enum {
    GIVE_UP_PROBES = 600,    /* probe intervals after which an absent disk has failed */
    STALLED_MS = 1000,       /* a disk that takes longer for one job is not waited for */
    HUNG_MS = 30000,         /* and after this time it is absent */
    HUNG_SYNC_MS = 300000,   /* the same for fsyncs and chores, which may be large */
    BODY_SYNC_MS = 25000,    /* an unsynced body is fsynced after this time */
    PROBE_WAIT_MS = 4000,    /* for a write that has no other disk */
    INLINE_SLOW_MS = 10,     /* after a call this slow, the loop leaves such calls to the threads */
    BACKGROUND_SHARE = 20,   /* background writes leave this share of a disk free */
    CORRUPT_LINES_MAX = 20,  /* a dying disk must not flood the log */
    DISK_READS_MAX = 256,    /* queued on one disk; a quarter of them for background work */
    DISK_WRITES_MAX = 32,    /* the same, with an eighth */
    STAGES_WAITING_MAX = 512 /* for each priority, before a disk is chosen */
};

#define DISK_WAS_REPLACED "another disk has taken its path"

/* The state and location of one body. */
struct place {
    enum { PLACE_NONE, PLACE_MISSING, PLACE_BAD, PLACE_GOOD } state; /* BAD: missing, but located */
    uint32_t disk, pack, offset, size;
};

static inline bool place_located(const struct place *place)
{
    return place->state == PLACE_BAD || place->state == PLACE_GOOD;
}

static inline bool place_same(const struct place *a, const struct place *b)
{
    return place_located(a) && place_located(b) && a->disk == b->disk && a->pack == b->pack &&
           a->offset == b->offset;
}

/* A descriptor that jobs share. It is closed on a thread, since even that may block. */
struct shared_fd {
    struct job job;
    unsigned refs;
    int fd; /* -1: a pack that is not created yet, or a directory that is only read by its path */
    char path[];
};

struct freed_range {
    struct pack_range range;
    uint64_t generation; /* of the sync that makes the freeing commit durable */
};

enum pack_state {
    PACK_OPEN,       /* takes new bodies */
    PACK_SEALED,     /* takes none, and waits for its last fsync */
    PACK_UNVERIFIED, /* after a crash or an error: the bodies from `synced` on must be read back */
    PACK_STABLE
};

/* Why a pack's file may lack bodies that the index locates in it. The greater value prevails. */
enum pack_doubt {
    DOUBT_NONE,
    DOUBT_EDITED,    /* another program has written to the file while the disk was in use */
    DOUBT_UNSTAMPED, /* a release without stamps has written it, and left it complete */
    DOUBT_UNKNOWN,   /* after a crash, a repair, or a revalidation that was cut short */
    DOUBT_REPLACED   /* it is gone, shorter or another file, or changed while the disk was away */
};

/* What a job knew and saw of a pack's file. */
struct pack_watch {
    struct pack_stamp known;
    struct pack_stamp before, after; /* the job fills these in; `after` only if it changes it */
    unsigned changes, adoptions;
    bool is_alone; /* no change by the node was under way when the job began */
};

struct pack {
    struct disk *disk;
    uint32_t number;
    enum pack_state state;
    uint32_t bodies, bad; /* in the index; `bad` is a part of `bodies` */
    uint64_t bytes;
    uint32_t synced, written, end; /* offsets: fsynced <= handed to the kernel <= given out */
    uint32_t flush_upto;           /* `written` when the last flush began */
    uint32_t verify_from;
    bool lost_writes; /* since the node started, writes from `synced` on may have been lost */
    bool is_own;      /* this process has created the file, so the index knows all of it */
    bool has_tail;    /* the index does not know where it ends, and it has not been swept since */
    bool must_search; /* its gaps may hold bodies that the index has lost */
    bool must_sweep;  /* its gaps may hold data that `freed` does not list */
    bool tidying;     /* a chore runs on it */
    uint64_t sweep_generation, unsynced_since_ms;
    unsigned tickets, writes, jobs; /* `jobs`: fsyncs and inspections */
    struct shared_fd *file;         /* while it is open or sealed */
    struct freed_range *freed;
    size_t freed_count, freed_capacity;
    struct list waiting;                   /* requests that wait for an fsync or the verification */
    struct list unstable, untidy, doubted; /* in the disk's lists */

    struct pack_stamp stamp; /* as the node has left the file */
    unsigned changes;        /* counts the writes and punches that have begun */
    unsigned adoptions;      /* counts the stamps that revalidations have taken over */
    bool is_compared;        /* with its stamp, since the disk came online */
    enum pack_doubt doubt;
    struct {
        enum { REVALIDATION_WAITING, REVALIDATION_STAMPING, REVALIDATION_READING } state;
        uint32_t next; /* the offset to read from */
        uint64_t since_ms;
        bool skims;
    } revalidation;
};

struct scrub {
    uint32_t pack, offset, end_pack; /* the cursor; no pass is running if end_pack is 0 */
    uint64_t done_bytes;
    int64_t started_s, ended_s;
    int64_t credit; /* bytes that it may read now */
    uint64_t saved_ms;
    unsigned pass; /* changes when the cursor is reset */
    bool asked;
};

struct drain {
    enum { DRAIN_OFF, DRAIN_ON, DRAIN_PAUSED /* until the next tick */, DRAIN_DONE } state;
    struct place next; /* the cursor of this pass */
    unsigned moving;
    int error;       /* of the last body that could not be moved */
    bool is_implied; /* by dropping the --disk option, so it ends if the option returns */
};

/* The stages of a disk's serial number, from the index to the disk's file; see packs_serial.c. */
struct disk_serial {
    uint64_t committed, syncing, durable; /* in the index */
    uint64_t written, synced;             /* in the file; 0: it is missing */
    uint64_t next_sync_ms, retry_ms;
    /* The oldest and the newest sync of the store whose commits wait for the file; 0: none. */
    uint64_t first_awaited, last_awaited;
    bool has_grown; /* since the disk came online */
};

/* See packs_rollback.c. These numbers are stored. */
enum rollback_state {
    ROLLBACK_NONE,
    ROLLBACK_POSSIBLE,
    ROLLBACK_PROVEN,
    ROLLBACK_RECOVERING,
    ROLLBACK_UNRESOLVED,
    ROLLBACK_ENDING
};

enum disk_lane { LANE_READ, LANE_WRITE, LANE_SYNC, LANE_CHORE, LANE_SERIAL, DISK_LANES };

/* What a disk can do now, from worst to best. disk_state() derives the reported state from it. */
enum disk_health {
    HEALTH_UNREADABLE, /* offline: not in its place, hung, drained, or not probed yet */
    HEALTH_READ_ONLY,  /* offline, but read by its path: writes fail, or it is dropped */
    HEALTH_SUSPECT,    /* online; a job has failed, so the next probe also tests a write */
    HEALTH_GOOD        /* online */
};

/* How the --disk options relate to a disk. */
enum disk_option {
    OPTION_NONE,     /* none names its path */
    OPTION_REPLACED, /* another disk has taken its path */
    OPTION_FRESH,    /* one names a path that has had no disk, so an empty directory is a new one */
    OPTION_KNOWN     /* one names its path; for DATA_DISK, also if there are no options */
};

/* The kinds of a disk's background jobs. Different kinds run at the same time. */
enum disk_work {
    WORK_PROBE,        /* checks the directory */
    WORK_SYNC,         /* fsyncs a pack, or verifies its tail */
    WORK_TIDY,         /* a chore of packs_tidy.c */
    WORK_PATROL,       /* compares stamps */
    WORK_REVALIDATION, /* stamps or reads a pack that is in doubt */
    WORK_SCRUB,
    WORK_SERIAL /* writes the file SERIAL */
};

struct disk {
    struct packs *packs;
    unsigned slot;   /* its index in packs->disks */
    uint32_t number; /* 0: a path that has no DISK file yet */
    char *path;
    enum disk_option option;
    bool unsaved; /* its row could not be written */

    enum disk_health health;
    struct shared_fd *dir; /* while it is online */
    unsigned work;         /* a bit for each enum disk_work that is running */
    bool must_list;        /* its directory may hold packs that the index does not know */
    bool paused;           /* background work has failed, and goes on at the next tick */
    int tidy_error;
    uint64_t tidy_generation; /* the oldest among the ranges of the running chore */
    size_t tickets;
    bool can_read_cached, cannot_punch, frees_whole_extents, writes_slowly;
    struct write_health write_health;
    bool syncs_each_write; /* see the invariants */
    uint64_t device;       /* identifies the file system whose space it uses */
    uint64_t inode, absent_since_ms;
    uint64_t cached_reads_from_ms; /* one has blocked the loop, so none is tried until then */
    struct disk_space space;
    uint64_t writing_bytes; /* of the writes that `space` does not show yet */
    enum disk_state reported;
    char problem[sizeof((struct disk_report *)0)->problem];

    struct lane *lanes[DISK_LANES];
    struct list reads, writes; /* requests that have a job */
    struct pack **table;       /* sorted by number */
    size_t pack_count, pack_capacity;
    uint32_t next_pack;
    struct pack *open;
    struct list unstable, untidy, kept; /* packs; for the last ones see pack_is_kept() */
    struct list doubted;                /* packs, the latest first */
    uint64_t bodies, bad, bytes, corrupt, outdated;
    uint64_t revalidated_bytes; /* since the node started */
    struct {
        uint32_t below; /* the next one compares the packs with lower numbers */
        bool hurries;   /* the first round does not wait for ticks */
    } patrol;
    struct scrub scrub;
    struct drain drain;
    struct disk_serial serial;
};

static inline bool disk_is_online(const struct disk *disk)
{
    assert((disk->health >= HEALTH_SUSPECT) == (disk->dir != NULL));
    return disk->health >= HEALTH_SUSPECT;
}

static inline bool disk_is_configured(const struct disk *disk)
{
    return disk->option == OPTION_FRESH || disk->option == OPTION_KNOWN;
}

static inline bool disk_runs(const struct disk *disk, enum disk_work work)
{
    return (disk->work & 1U << work) != 0;
}

/* A stage, load or check, of the core or of a drain. */
struct request {
    struct list link;
    struct packs *packs;
    enum body_call_kind kind;
    unsigned flags;
    struct blob *key, *body; /* `body` holds `bytes` */
    struct slice bytes;
    struct pack_range part; /* of the body, for a load; size 0: all of it, verified */
    size_t limit;           /* of a list */
    struct resume resume;
    void (*done)(struct request *request, int status); /* NULL: the core is answered */
    struct request **job_link; /* where its job points to it; see request_detach() */
    struct place place;        /* that it reads, or has been written to */
    struct place source;       /* of a drain */
    uint64_t ticket;
    uint64_t tried; /* a bit for each slot whose disk has refused the write */
    bool saw_full, saw_short, has_probed, uses_reserve;
};

struct packs {
    struct bodies bodies;
    struct bodies_host host;
    enum {
        PACKS_STARTING,
        PACKS_REPAIRING,
        PACKS_IDLE /* see packs_allow() */,
        PACKS_ACTIVE,
        PACKS_CLOSED
    } state;
    struct disk *disks[DISKS_MAX]; /* the first one is DATA_DISK */
    size_t disk_count;
    struct disk_label label; /* of this node's disks, without a number */
    bool quarantine;         /* aside-DATE exists */
    bool history_is_off;     /* as of the last BODY_DRAIN, so drains have no snapshots to spare */
    struct request *drain_step; /* answered when the moves that it began have ended */
    unsigned drain_step_open;
    bool was_repaired; /* at this start */
    enum index_standing standing;
    struct {
        enum rollback_state state;
        bool unsaved;    /* the state, or a disk's serial */
        bool has_found;  /* an unknown body, in a pack that `has_tail` */
        bool is_certain; /* a disk or a member has shown it, before or since the start */
        enum { NOTICE_NOT_DUE, NOTICE_DUE, NOTICE_SHOWN } loss_notice; /* for the core to record */
        bool is_reported; /* by a member, to this process */
        bool is_lossy;    /* see packs_set_recovery_lossy() */
    } rollback;
    struct mount_notes mounts;
    struct prng prng;
    uint32_t probe_interval_ms;
    int64_t wall_s;
    uint64_t reserve, opened_ms, ticked_ms;
    uint64_t generation, durable; /* of the next sync of the store, and of the last finished one */
    uint64_t missing;             /* rows in the list of missing bodies */
    uint64_t scrubbed, replaced, adopted, last_ticket;
    struct map tickets;   /* ticket -> struct staged */
    struct list listings; /* requests BODY_LIST_MISSING that wait for a search */
    struct list stages[JOB_PRIORITIES];
    size_t stage_count[JOB_PRIORITIES];
    int refusal; /* why the node must not start */
    char refusal_text[700];
};

/* Whether the index may be old, and may still get the heads of bodies that it does not know. */
static inline bool rollback_is_open(const struct packs *packs)
{
    return packs->rollback.state != ROLLBACK_NONE && packs->rollback.state != ROLLBACK_ENDING;
}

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
/* Starts what has waited for the end of such a search, if it has ended. */
void packs_resume_after_search(struct packs *packs);

/* ---- packs_report.c ---- */

bool disk_is_reported(const struct disk *disk);
void packs_report(struct bodies *bodies, struct body_report *ret);

/* ---- packs_space.c ---- */

/* Returns the space of the disk's file system, less the reserve. */
struct pool_space disk_space_usable(const struct disk *disk);
/* Return the bytes that background work may write to one disk, or to all but `except`, before
 * snapshots would expire early. Negative: they are beyond that point. */
int64_t disk_headroom(const struct disk *disk);
int64_t packs_headroom(const struct packs *packs, const struct disk *except);
/* Returns the bytes that background work may write to all disks but `except` with history off. */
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
/* Record that a background job has been submitted, and that it has ended. */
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
    struct map latest; /* key -> struct place */
};

/* Read and write a row of `kind` that maps the key to a place. PLACE_NONE stands for no row. */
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

/* ---- index_tables.c ---- */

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

/* ---- packs_serial.c ---- */

/* Compares the index with a disk that has come online. `on_disk` is its serial, or 0. */
void serial_compare(struct disk *disk, uint64_t on_disk, bool has_packs);
void serial_row(struct batch *rows, const struct disk *disk, uint64_t serial);
/* A commit that adds bodies to the disk stores serial_next(), and on success calls the second. */
uint64_t serial_next(const struct disk *disk);
void serial_committed(struct disk *disk);
/* Notes that a writer waits for a body on the disk to be durable; see packs_serials_lag(). Call
 * it once the body is committed. */
void serial_await(struct disk *disk);
/* Copies the last durable serial to the disk, if that is due. */
void serial_advance(struct disk *disk);

/* ---- packs_rollback.c ---- */

int rollback_load(struct packs *packs); /* after tables_load() */
void rollback_row(struct batch *rows, const struct packs *packs);
/* Writes the state and all serials to the index. rollback_advance() repeats a failed write. */
void rollback_save(struct packs *packs);
/* Stops the freeing of space in older packs, and has them searched. ROLLBACK_POSSIBLE replaces no
 * other open state. */
void rollback_suspect(struct packs *packs, enum rollback_state state);
void rollback_advance(struct packs *packs);
/* Fills in `keeps_unknown` and `has_lost_writes`. */
void rollback_report(struct packs *packs, struct body_report *ret);
/* Stops reporting `has_lost_writes` if a report has had it. The core has stored the loss by then.
 */
void rollback_end_notice(struct packs *packs);
/* Whether a read has probably failed only because a newer index has freed or moved the body. */
bool rollback_explains(const struct pack *pack, int status);
/* Notes a body that is kept at `place`, although the index does not locate it there. */
void unknown_add(struct index_update *update, struct slice key, const struct place *place);
/* Returns the place of such a body and removes the note, or returns PLACE_MISSING. */
struct place unknown_take(struct index_update *update, struct slice key);

/* ---- disk_probe.c ---- */

void disk_probe(struct disk *disk);
/* Records a failed write or fsync. The disk is failing until its probes' trial writes succeed. */
void disk_note_write_error(struct disk *disk, int status);
/* Makes the next probe of an online disk test a write. That of an offline disk does so anyway. */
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
/* Requeues the pending writes of a stalled disk with stage_again(), if another disk is ready for
 * them. */
void stages_evade(struct disk *disk);
/* Consumes the ticket of a staged body, and returns the body's location. Its state is PLACE_BAD if
 * the write may have been lost since. */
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
/* Like inspect_begin(), but takes a good body for readable if the file has no hole there, unless it
 * is the pack's last. That finds an older copy: a pack only grows, so such a copy lacks its end. */
int skim_begin(struct pack *pack, uint32_t offset,
               void (*done)(struct pack *pack, const struct inspection_result *result));

/* ---- packs_confirm.c ---- */

/* Answers a check of the body at request->place, like read_begin(). */
void confirm_begin(struct request *request, struct disk *disk);

/* ---- packs_revalidate.c ---- */

/* Has the pack read back. Until then its bodies are confirmed only by reading them. */
void pack_doubt(struct pack *pack, enum pack_doubt doubt);
void pack_trust(struct pack *pack);
/* Begin a job that only examines the pack's file, or one that changes it. Call the second before
 * the job is counted in `writes` or `tidying`. */
struct pack_watch pack_watch(const struct pack *pack);
struct pack_watch pack_watch_change(struct pack *pack);
/* Whether watch->before is what the node expected. Any thread may call it. */
bool pack_watch_matches(const struct pack_watch *watch);
/* End those jobs: they doubt the pack if watch->before is not what the node has left. The second
 * also records watch->after. stages_dispatch() must follow. */
void pack_compare(struct pack *pack, const struct pack_watch *watch);
void pack_changed(struct pack *pack, const struct pack_watch *watch);
/* Compares the stamp of a pack on an online disk, if that is possible without blocking. Returns
 * true if it was, and the pack is not in doubt. */
bool pack_compare_cached(struct pack *pack);
/* Makes all packs of a disk that has come online count as unverified until they are compared. */
void revalidation_restart(struct disk *disk);
/* Starts to compare the stamps of the disk's next packs. */
void revalidation_patrol(struct disk *disk);
void revalidation_advance(struct disk *disk);
/* Fills in `outdated`, `unverified` and `has_changed`. */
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
/* Starts a BODY_FLUSH. Ends with request_finish(), possibly before it returns. */
void flush_begin(struct request *request);
void sync_advance(struct disk *disk);

/* ---- packs_tidy.c ---- */

void pack_free_range(struct pack *pack, struct pack_range range);
void pack_want_sweep(struct pack *pack);
void pack_want_tidy(struct pack *pack);
/* Whether the pack must be neither swept nor unlinked, since the index may lack bodies in it. */
bool pack_is_kept(const struct pack *pack);
/* Queues the disk's packs that need not be kept any more. */
void tidy_release(struct disk *disk);
/* Whether an online disk has yet to be listed, or has packs to search. */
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
/* Serves BODY_DRAIN without a path: see body_continue_drains(). */
void drain_step_begin(struct request *request);
/* Serves BODY_DRAIN with a path. Its `flags` apply to all drains. */
int drain_begin(struct packs *packs, struct slice path, unsigned flags);
/* Writes to `text` why the disk's drain cannot finish. Leaves `text` alone if nothing hinders
 * it. */
void drain_problem(const struct disk *disk, char *text, size_t size);
void drain_advance(struct disk *disk);

#endif
