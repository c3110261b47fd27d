/* packs: the state that the files of the body store on pack files share. node/README.md, "Disks",
 * describes the design. All of it belongs to the event loop; jobs get copies or counted references.
 *
 * Invariants:
 * - A range is punched only when a durable index has no body in it, and no ticket names it.
 * - A body counts as durable only below its pack's `synced`, or in a stable pack.
 * - A read error never frees a location. Only a commit, or a verified copy, does.
 * - Files are changed only through a directory descriptor whose DISK file was checked. */
#ifndef TOYSTORE_IO_DISKS_PACKS_H
#define TOYSTORE_IO_DISKS_PACKS_H

#include "base/map.h"
#include "io/disks/bodies.h"
#include "io/disks/index_page.h"
#include "io/disks/pack_file.h"

enum {
    DATA_DISK = 1,           /* the number of the place below the data directory */
    GIVE_UP_PROBES = 600,    /* probe intervals after which an absent disk has failed */
    STALLED_MS = 1000,       /* a disk that takes longer for one job is not waited for */
    HUNG_MS = 30000,         /* and after this time it is absent */
    HUNG_SYNC_MS = 300000,   /* the same for fsyncs and chores, which may be large */
    BODY_SYNC_MS = 25000,    /* an unsynced body is fsynced after this time */
    PROBE_WAIT_MS = 4000,    /* for a write that has no other disk */
    INLINE_SLOW_MS = 10,     /* after a call this slow, the loop leaves such calls to the threads */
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

struct pack {
    struct disk *disk;
    uint32_t number;
    enum pack_state state;
    uint32_t bodies, bad; /* in the index; `bad` is a part of `bodies` */
    uint64_t bytes;
    uint32_t synced, written, end; /* offsets: fsynced <= handed to the kernel <= given out */
    uint32_t verify_from;
    bool lost_writes; /* since the node started, writes from `synced` on may have been lost */
    bool is_own;      /* created since the node started, so a repair has orphaned nothing in it */
    bool must_search; /* its gaps may hold bodies that the index has lost */
    bool must_sweep;  /* its gaps may hold data that `freed` does not list */
    bool tidying;     /* a chore runs on it */
    uint64_t sweep_generation, unsynced_since_ms;
    unsigned tickets, writes, jobs; /* `jobs`: fsyncs and inspections */
    struct shared_fd *file;         /* while it is open or sealed */
    struct freed_range *freed;
    size_t freed_count, freed_capacity;
    struct list waiting;          /* requests that wait for an fsync or the verification */
    struct list unstable, untidy; /* in the disk's lists */
};

struct scrub {
    uint32_t pack, offset, end_pack; /* the cursor; no pass is running if end_pack is 0 */
    uint64_t done_bytes;
    int64_t started_s, ended_s;
    int64_t credit; /* bytes that it may read now */
    uint64_t saved_ms;
    unsigned pass; /* changes when the cursor is reset */
    bool asked, reading;
};

struct drain {
    enum { DRAIN_OFF, DRAIN_ON, DRAIN_PAUSED /* until the next tick */, DRAIN_DONE } state;
    struct place next; /* the cursor of this pass */
    unsigned moving;
    int error; /* of the last body that could not be moved */
};

enum disk_lane { LANE_READ, LANE_WRITE, LANE_SYNC, LANE_CHORE, DISK_LANES };

struct disk {
    struct packs *packs;
    unsigned slot;   /* its index in packs->disks */
    uint32_t number; /* 0: a path that has no DISK file yet */
    char *path;
    bool configured; /* the options name its path */
    bool replaced;   /* another disk has taken its path */
    bool unsaved;    /* its row could not be written */
    bool is_fresh;   /* no disk has been at its path, so an empty directory is a new disk */

    struct shared_fd *dir; /* not NULL: the disk is online */
    bool readable;         /* it is in its place, even if writes fail */
    bool suspect;          /* a read has failed: the next probe also tests a write */
    bool probing, syncing, tidying, must_list;
    bool paused; /* background work has failed, and goes on at the next tick */
    int tidy_error;
    uint64_t tidy_generation; /* the oldest among the ranges of the running chore */
    size_t tickets;
    bool can_read_cached, cannot_punch, writes_slowly;
    uint64_t device, inode, absent_since_ms;
    uint64_t cached_reads_from_ms; /* one has blocked the loop, so none is tried until then */
    struct disk_space space;
    enum disk_state reported;
    char problem[sizeof((struct disk_report *)0)->problem];

    struct lane *lanes[DISK_LANES];
    struct list reads, writes; /* requests that have a job */
    struct pack **table;       /* sorted by number */
    size_t pack_count, pack_capacity;
    uint32_t next_pack;
    struct pack *open;
    struct list unstable, untidy, quarantined; /* packs; the last ones wait for aside-DATE to go */
    uint64_t bodies, bad, bytes, corrupt;
    struct scrub scrub;
    struct drain drain;
};

/* A stage, load or check, of the core or of a drain. */
struct request {
    struct list link;
    struct packs *packs;
    enum body_call_kind kind;
    unsigned flags;
    struct blob *key, *body; /* `body` holds `bytes` */
    struct slice bytes;
    struct pack_range part; /* of the body, for a load; size 0: all of it, verified */
    struct resume resume;
    void (*done)(struct request *request, int status); /* NULL: the core is answered */
    struct request **job_link; /* where its job points to it; see request_detach() */
    struct place place;        /* that it reads, or has been written to */
    struct place source;       /* of a drain */
    uint64_t ticket;
    uint64_t tried; /* a bit for each slot whose disk has refused the write */
    bool saw_full, has_probed, uses_reserve;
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
    struct mount_notes mounts;
    struct prng prng;
    uint32_t probe_interval_ms;
    int64_t wall_s;
    uint64_t reserve, opened_ms, ticked_ms;
    uint64_t generation, durable; /* of the next sync of the store, and of the last finished one */
    uint64_t missing;             /* rows in the list of missing bodies */
    uint64_t scrubbed, replaced, last_ticket;
    struct map tickets; /* ticket -> struct staged */
    struct list stages[JOB_PRIORITIES];
    size_t stage_count[JOB_PRIORITIES];
    int refusal; /* why the node must not start */
    char refusal_text[700];
};

/* ---- packs.c ---- */

__attribute__((format(printf, 3, 4))) void packs_log(struct packs *packs, int level,
                                                     const char *format, ...);
struct request *request_new(struct packs *packs, enum body_call_kind kind, struct slice key,
                            unsigned flags);
void request_finish(struct request *request, int status); /* and frees it */
void request_detach(struct request *request);             /* from its job and its list */
/* Starts whatever background work the disk has next. */
void disk_advance(struct disk *disk);

/* ---- packs_report.c ---- */

bool disk_is_reported(const struct disk *disk);
void packs_report(struct bodies *bodies, struct body_report *ret);

/* ---- disk_table.c ---- */

struct disk *disk_add(struct packs *packs, uint32_t number, const char *path); /* NULL: too many */
struct disk *disk_by_number(struct packs *packs, uint32_t number);
void disk_destroy(struct disk *disk);
enum disk_state disk_state(const struct disk *disk);
bool disk_takes_bodies(const struct disk *disk);
uint64_t disk_reserve(const struct disk *disk);
size_t pack_position(const struct disk *disk, uint32_t number); /* of the first one not below it */
struct pack *pack_find(struct disk *disk, uint32_t number);
struct pack *pack_insert(struct disk *disk, uint32_t number, enum pack_state state);
/* Like pack_find(), but adds a pack about which nothing is known, and which must be examined. */
struct pack *pack_ensure(struct disk *disk, uint32_t number);
void pack_count(struct pack *pack, uint32_t bodies, uint32_t bad, uint64_t bytes); /* sets them */
void pack_destroy(struct pack *pack);
/* For a job. `dir` must outlive the name. */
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

int body_find(struct packs *packs, struct slice key, struct place *ret);
int update_find(struct index_update *update, struct slice key, struct place *ret);
void update_set(struct index_update *update, struct slice key, const struct place *before,
                const struct place *after);
/* Writes the update, with `writes`, unless `status` is an error. Frees it in any case. */
int update_commit(struct index_update *update, int status, const struct toystore_write *writes,
                  size_t count);

/* Reads the bodies of a disk in the order of their locations, from `from` up to the pack `end`. */
int bodies_page(struct disk *disk, const struct place *from, uint32_t end, struct index_page *page);
bool place_decode(struct slice value, struct place *ret);
bool location_decode(struct scan_pair row, struct place *ret_place, struct slice *ret_key);
int missing_page(struct packs *packs, struct slice after, struct index_page *page);

/* ---- index_tables.c ---- */

enum index_row { ROW_PLACE = 0x10, ROW_MISSING, ROW_LOCATION, ROW_PACK, ROW_DISK, ROW_OWNER };

int tables_load(struct packs *packs);
/* Like disk_by_number(), but adds a disk whose row is lost, without a path. */
struct disk *disk_ensure(struct packs *packs, uint32_t number);
void pack_row(struct batch *rows, const struct pack *pack, bool frees);
/* A failed write of these rows is harmless: the stored ones only cause more checking. */
void pack_save(const struct pack *pack);
void pack_forget(struct pack *pack); /* removes its row, and destroys it */
void disk_save(struct disk *disk);
void disk_forget(struct disk *disk); /* removes its rows */

/* ---- index_rebuild.c ---- */

int index_rebuild(struct packs *packs);

/* ---- disk_probe.c ---- */

void disk_probe(struct disk *disk);
/* Takes the disk offline until a probe finds it well. Its requests go elsewhere, or fail. */
void disk_fail(struct disk *disk, const char *what, int status);
void disk_release(struct disk *disk); /* the same without a problem */

/* ---- packs_write.c ---- */

void stage_begin(struct request *request);
/* Queues the request for another disk; stages_dispatch() must follow. `not_on` may be NULL. */
void stage_again(struct request *request, const struct disk *not_on, int status);
void stages_dispatch(struct packs *packs);
void stages_evade(struct disk *disk); /* stage_again() for its writes, if another disk is ready */
/* Uses up the ticket. The body is bad if its write may have been lost since. */
struct place ticket_take(struct packs *packs, uint64_t ticket);
void ticket_discard(struct packs *packs, uint64_t ticket);
int packs_write(struct bodies *bodies, const struct toystore_write *writes, size_t count,
                const struct body_change *changes, size_t change_count);

/* ---- packs_read.c ---- */

void read_begin(struct request *request); /* a load or a check */
bool read_error_is_passing(int status);
/* Reads some bodies of one pack from the platter, from `offset` on, and notes the results. With
 * `verifies` the pack is fsynced first. `done` gets the offset to go on from, or PACK_SIZE_MAX. */
struct inspection_result {
    int status;
    uint32_t next, bodies, unreadable;
    uint64_t bytes;
    unsigned tag;
};
int inspect_begin(struct pack *pack, uint32_t offset, bool verifies, unsigned tag,
                  void (*done)(struct pack *pack, const struct inspection_result *result));

/* ---- packs_sync.c ---- */

void pack_seal(struct pack *pack);
void pack_set_state(struct pack *pack, enum pack_state state);
void pack_distrust(struct pack *pack); /* its unsynced writes may be lost */
bool pack_has_synced(const struct pack *pack, uint32_t offset);
/* Goes on with the request when the body at its place is fsynced or verified, or is lost. */
void pack_wait(struct pack *pack, struct request *request);
void sync_advance(struct disk *disk);

/* ---- packs_tidy.c ---- */

void pack_free_range(struct pack *pack, struct pack_range range);
void pack_want_sweep(struct pack *pack);
void pack_want_tidy(struct pack *pack);
void tidy_advance(struct disk *disk);
int disk_purged(const struct disk *disk, uint64_t generation); /* see packs_purged() */

/* ---- packs_scrub.c, packs_drain.c ---- */

void scrub_ask(struct disk *disk);
void scrub_on_tick(struct disk *disk, uint64_t elapsed_ms);
void scrub_advance(struct disk *disk);
int drain_begin(struct packs *packs, struct slice path);
void drain_problem(const struct disk *disk, char *text, size_t size); /* if there is one */
void drain_advance(struct disk *disk);

#endif
