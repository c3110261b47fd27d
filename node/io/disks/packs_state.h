/* packs_state: the state that the files of the body store on pack files share. node/README.md,
 * "Disks", describes the design. All of it belongs to the event loop; jobs get copies or counted
 * references.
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
 * - Once the node has started, the index is read in attempts (io/store/reader_threads.h).
 * - Files are changed only through a directory descriptor whose DISK file was checked. */
#ifndef TOYSTORE_IO_DISKS_PACKS_STATE_H
#define TOYSTORE_IO_DISKS_PACKS_STATE_H

#include "base/map.h"
#include "io/disks/body_store_backend.h"
#include "io/disks/body_index_row_io.h"
#include "io/disks/pack_file.h"
#include "io/disks/write_health.h"

enum {
    GIVE_UP_PROBES = 600,  /* probe intervals after which an absent disk has failed */
    STALLED_MS = 1000,     /* a disk whose job runs longer is stalled, and is not waited for */
    HUNG_MS = 30000,       /* a disk whose read or write runs longer counts as absent */
    HUNG_SYNC_MS = 300000, /* like HUNG_MS, for fsyncs and maintenance jobs, which may be large */
    BODY_SYNC_MS = 25000,  /* an unsynced body is fsynced after this time */
    /* How long a write with no other disk waits for an offline disk's probe. */
    PROBE_WAIT_MS = 4000,
    /* After an I/O call this slow, the event loop leaves such calls to threads. */
    INLINE_SLOW_MS = 10,
    BACKGROUND_SHARE = 20, /* background writes leave 1/20 of a disk free */
    /* Limits log lines about corrupt bodies, so that a dying disk does not flood the log. */
    CORRUPT_LINES_MAX = 20,
    DISK_READS_MAX = 256,    /* queued reads per disk; background reads may use a quarter */
    DISK_WRITES_MAX = 32,    /* queued writes per disk; background writes may use an eighth */
    STAGES_WAITING_MAX = 512 /* writes of each priority that may wait for a disk to be chosen */
};

#define DISK_WAS_REPLACED "another disk has taken its path"

/* The state and location of one body, which is the data of a chunk in a pack file. */
struct place {
    /* PLACE_BAD: the body is unreadable and listed as missing, but keeps its location. */
    enum { PLACE_NONE, PLACE_MISSING, PLACE_BAD, PLACE_GOOD } state;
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
    /* Descriptor of a pack file or a disk's directory; -1 for a pack that is not created yet, or a
     * directory that is only read by its path. */
    int fd;
    char path[];
};

struct freed_range {
    struct pack_range range;
    uint64_t generation; /* number of the store sync that makes the freeing commit durable */
};

enum pack_state {
    PACK_OPEN,       /* the pack takes new bodies */
    PACK_SEALED,     /* the pack takes no more bodies, and waits for its last fsync */
    PACK_UNVERIFIED, /* after a crash or an error: the bodies from `synced` on must be read back */
    PACK_STABLE
};

/* Why a pack's file may lack bodies that the index locates in it. The greater value prevails. */
enum pack_doubt {
    DOUBT_NONE,
    DOUBT_EDITED, /* another program has written to the file while the disk was in use */
    /* Written, and left complete, by a release that stored no inode, size and ctime. */
    DOUBT_UNSTAMPED,
    /* The file's state is unknown after a crash, a repair or an interrupted read-back. */
    DOUBT_UNKNOWN,
    DOUBT_REPLACED /* the file is gone, shorter or replaced, or changed while the disk was away */
};

/* The expected and the observed stamps (inode, size, ctime) of a pack file, by which a job detects
 * outside changes. */
struct pack_watch {
    struct pack_stamp known;
    /* The file's inode, size and ctime before and after the job, which sets `after` only if it
     * changes the file. */
    struct pack_stamp before, after;
    unsigned changes, adoptions;
    bool is_alone; /* true if the node was not writing or punching the file when the job began */
};

struct pack {
    struct disk *disk;
    uint32_t number;
    enum pack_state state;
    uint32_t bodies, bad; /* indexed bodies in the pack, and how many of them are unreadable */
    uint64_t bytes;
    /* File offsets up to which data is fsynced, written, and allocated. */
    uint32_t synced, written, end;
    /* File offset up to which the latest BODY_FLUSH request needs an fsync: `written` when that
     * request began. */
    uint32_t flush_upto;
    uint32_t verify_from;
    bool lost_writes; /* true if writes beyond `synced` may have been lost since the node started */
    bool is_own;      /* true if this process created the file, so the index knows all of it */
    /* True if the file may extend beyond what the index knows, and its unindexed ranges have not
     * been punched since. */
    bool has_tail;
    /* True if gaps between indexed bodies may hold bodies that the index has lost. */
    bool must_search;
    /* True if all ranges without an indexed body must be punched, as they may hold data that
     * `freed` does not list. */
    bool must_sweep;
    /* True while a job of packs_space_reclaim.c punches, searches or unlinks the file. */
    bool tidying;
    uint64_t sweep_generation, unsynced_since_ms;
    /* Numbers of written but uncommitted bodies, of running writes, and of running fsyncs and
     * read-backs. */
    unsigned tickets, writes, jobs;
    struct shared_fd *file; /* the file's descriptor, while the pack is open or sealed */
    struct freed_range *freed;
    size_t freed_count, freed_capacity;
    /* Requests that wait for an fsync of the pack, or for the read-back of its unsynced bodies. */
    struct list waiting;
    /* Links in the disk's lists of packs that are not yet stable, await space reclamation, and may
     * have changed. `untidy` is also the link in disk->kept. */
    struct list unstable, untidy, doubted;

    struct pack_stamp stamp; /* inode, size and ctime after the node's last change of the file */
    unsigned changes;        /* counts the writes and punches that have begun */
    /* How often a recheck of the file has accepted its actual inode, size and ctime as `stamp`. */
    unsigned adoptions;
    /* True if the file was compared with `stamp` since the disk came online. */
    bool is_compared;
    enum pack_doubt doubt;
    struct {
        enum { REVALIDATION_WAITING, REVALIDATION_STAMPING, REVALIDATION_READING } state;
        uint32_t next; /* file offset at which the read-back of a possibly changed pack continues */
        uint64_t since_ms;
        bool skims;
    } revalidation;
};

struct scrub {
    /* The scrub's position, and the pack number at which the pass ends; end_pack is 0 if no pass
     * runs. */
    uint32_t pack, offset, end_pack;
    uint64_t done_bytes;
    int64_t started_s, ended_s;
    int64_t credit; /* rate limit: bytes that the scrub may read now */
    uint64_t saved_ms;
    uint64_t read_began_ms;
    /* Time in this tick for which scrub reads have competed with other requests. */
    uint64_t contended_ms;
    unsigned pass; /* id of the current scrub pass; changes whenever the position is reset */
    bool asked;
};

struct drain {
    enum { DRAIN_OFF, DRAIN_ON, DRAIN_PAUSED /* until the next tick */, DRAIN_DONE } state;
    struct place next; /* position on the disk at which this pass continues */
    unsigned moving;
    int error; /* negative errno of the last body that could not be moved */
    /* True if removing the --disk option began the drain, which ends if the option returns. */
    bool is_implied;
};

/* The stages of a disk's serial number, from the index to the disk's file; see
 * packs_rollback_counter.c. */
struct disk_serial {
    /* The disk's commit counter (serial) in the index: as committed, as covered by the running
     * sync, and as durable. */
    uint64_t committed, syncing, durable;
    /* The commit counter (serial) in the disk's SERIAL file: as written, and as fsynced; 0: the
     * file is missing. */
    uint64_t written, synced;
    uint64_t next_sync_ms, retry_ms;
    /* Numbers of the oldest and newest store sync whose commits wait for an fsync of the disk's
     * SERIAL file; 0: none. */
    uint64_t first_awaited, last_awaited;
    bool has_grown; /* true if the disk's commit counter was raised since the disk came online */
};

/* The stages of handling an index that is older than the disks (packs_rollback.c). The values are
 * stored on disk. */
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
    HEALTH_UNREADABLE, /* offline: the disk is not at its path, hung, drained, or not probed yet */
    /* Offline, but read by its path: writes fail, or no --disk option names it. */
    HEALTH_READ_ONLY,
    HEALTH_SUSPECT, /* online; a job has failed, so the next probe also tests a write */
    HEALTH_GOOD     /* online and working */
};

/* How the --disk options relate to a disk. */
enum disk_option {
    OPTION_NONE,     /* no option names the disk's path */
    OPTION_REPLACED, /* another disk has taken the disk's path */
    /* An option names a path that has had no disk, so an empty directory is a new disk. */
    OPTION_FRESH,
    /* An option names the disk's path; for DATA_DISK, also if there are no options. */
    OPTION_KNOWN
};

/* The kinds of a disk's background jobs. Different kinds run at the same time. */
enum disk_work {
    WORK_PROBE,        /* checks that the disk's directory is present and works */
    WORK_SYNC,         /* fsyncs a pack, or verifies its tail */
    WORK_TIDY,         /* frees space, or searches for unindexed bodies (packs_space_reclaim.c) */
    WORK_PATROL,       /* checks the inode, size and ctime of packs for outside changes */
    WORK_REVALIDATION, /* fsyncs or reads back a pack whose file may have changed */
    WORK_SCRUB,
    WORK_SERIAL /* writes the file SERIAL */
};

struct disk {
    struct packs *packs;
    unsigned slot;   /* index of this disk in packs->disks */
    uint32_t number; /* the number in the disk's DISK file; 0 if it has no such file yet */
    char *path;
    enum disk_option option;
    bool unsaved; /* true if the disk's row has yet to be written to the index */

    enum disk_health health;
    struct shared_fd *dir; /* descriptor of the disk's directory; NULL while the disk is offline */
    unsigned work;         /* a bit for each enum disk_work that is running */
    bool must_list;        /* true if the directory may hold packs that the index does not know */
    bool paused;           /* true if background work has failed, and resumes at the next tick */
    int tidy_error;
    struct attempt tidy_reads; /* non-blocking index reads that find a pack's unused ranges */
    /* Number of the store sync that made durable the oldest freeing of a range being punched; 0
     * while all of a pack's unindexed ranges are processed. */
    uint64_t tidy_generation;
    size_t tickets;
    bool can_read_cached, cannot_punch, frees_whole_extents, writes_slowly;
    struct write_health write_health;
    /* True after a write error: each body is fsynced before it is accepted, until an fsync succeeds
     * while the disk is no longer failing. */
    bool syncs_each_write;
    uint64_t device; /* identifies the file system whose space the disk uses */
    uint64_t inode, absent_since_ms;
    /* The event loop tries no page-cache read before this time, because one has blocked it. */
    uint64_t cached_reads_from_ms;
    struct disk_space space;
    uint64_t writing_bytes; /* bytes of running writes, which `space` does not include yet */
    enum disk_state reported;
    char problem[sizeof((struct disk_report *)0)->problem];

    struct lane *lanes[DISK_LANES];
    struct list reads, writes; /* read and write requests that have a job on this disk */
    struct pack **table;       /* the disk's packs, sorted by number */
    size_t pack_count, pack_capacity;
    uint32_t next_pack;
    struct pack *open;
    /* Lists of the packs that, respectively, are not PACK_STABLE, await space reclamation, and must
     * not be reclaimed because they may hold unindexed bodies (pack_is_kept()). */
    struct list unstable, untidy, kept;
    struct list doubted; /* packs whose files may have changed, the latest first */
    uint64_t bodies, bad, bytes, corrupt, outdated;
    uint64_t revalidated_bytes; /* bytes read back from suspect packs since the node started */
    struct {
        uint32_t below; /* the next check for outside changes covers packs below this number */
        /* True in the first round of checks for outside changes, which does not wait for ticks. */
        bool hurries;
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

/* A request to write (stage), read (load) or check a chunk's data, from the core or a drain. */
struct request {
    struct list link;
    struct packs *packs;
    enum body_call_kind kind;
    unsigned flags;
    struct blob *key, *body; /* the chunk's key, and the buffer that holds `bytes` */
    struct slice bytes;
    /* Byte range of the body to load; size 0: all of it, with verification. */
    struct pack_range part;
    size_t limit; /* most keys that BODY_LIST_MISSING returns */
    struct resume resume;
    /* Completion callback; NULL: the result goes to the core. */
    void (*done)(struct request *request, int status);
    struct attempt index_reads;
    /* The job's pointer to this request, which request_detach() clears. */
    struct request **job_link;
    struct place place;  /* location that the body is read from, or was written to */
    struct place source; /* for a drain, the body's location on the disk being emptied */
    uint64_t ticket;
    uint64_t tried; /* a bit for each disk, by its slot, that has refused the write */
    bool saw_full, saw_short, has_probed, uses_reserve;
};

struct packs {
    struct bodies bodies;
    struct bodies_host host;
    enum {
        PACKS_STARTING,
        PACKS_REPAIRING,
        PACKS_IDLE /* until packs_allow() */,
        PACKS_ACTIVE,
        PACKS_CLOSED
    } state;
    struct disk *disks[DISKS_MAX]; /* all disks; the first is the data directory (DATA_DISK) */
    size_t disk_count;
    struct disk_label label; /* template for this node's DISK files, without a disk number */
    /* True if a quarantine directory (aside-DATE) exists, as after a database repair. */
    bool quarantine;
    /* True if snapshots were off at the last BODY_DRAIN, so drains need not leave space for
     * them. */
    bool history_is_off;
    /* The running BODY_DRAIN request, answered when its moves of bodies have ended. */
    struct request *drain_step;
    unsigned drain_step_open;
    bool was_repaired; /* true if the database was repaired at this start */
    enum index_standing standing;
    struct {
        enum rollback_state state;
        /* True if the state of an index rollback, or a disk's commit counter, has yet to be
         * stored. */
        bool unsaved;
        /* True if an unindexed body was found in a pack that may extend beyond what the index knows
         * (`has_tail`). */
        bool has_found;
        /* True if a disk or a cluster member has proven that the index was rolled back, in this run
         * or an earlier one. */
        bool is_certain;
        /* Whether the core has yet to be notified of a data loss to record. */
        enum { NOTICE_NOT_DUE, NOTICE_DUE, NOTICE_SHOWN } loss_notice;
        /* True if a cluster member has reported to this process that the index was rolled back. */
        bool is_reported;
        /* True if the recovery from other members may have missed chunk records, so unindexed
         * bodies stay; see packs_set_recovery_lossy(). */
        bool is_lossy;
        /* Non-blocking reads of the rows about unindexed bodies (ROW_UNKNOWN), to remove those
         * rows. */
        struct attempt reads;
    } rollback;
    struct mount_notes mounts;
    struct prng prng;
    uint32_t probe_interval_ms;
    int64_t wall_s;
    uint64_t reserve, opened_ms, ticked_ms;
    /* Numbers of the store's next sync, and of its last finished one. */
    uint64_t generation, durable;
    uint64_t missing; /* rows in the list of missing bodies */
    uint64_t scrubbed, replaced, adopted, last_ticket;
    struct map tickets;   /* id (ticket) of a written but uncommitted body -> struct staged */
    struct list listings; /* BODY_LIST_MISSING requests that wait for a search of the disks */
    struct list lookups;  /* loads and checks that wait for their row of the index */
    struct list stages[JOB_PRIORITIES];
    size_t stage_count[JOB_PRIORITIES];
    int refusal; /* negative errno if the node must not start; see `refusal_text` */
    char refusal_text[700];
};

/* Returns true if the index may have been rolled back, so unindexed chunks may still be needed. */
static inline bool rollback_is_open(const struct packs *packs)
{
    return packs->rollback.state != ROLLBACK_NONE && packs->rollback.state != ROLLBACK_ENDING;
}

#endif
