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
 * - Once the node has started, the index is read in attempts (io/store/readers.h).
 * - Files are changed only through a directory descriptor whose DISK file was checked. */
#ifndef TOYSTORE_IO_DISKS_PACKS_STATE_H
#define TOYSTORE_IO_DISKS_PACKS_STATE_H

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

/* The state and location of one body, which is the data of a chunk in a pack file. */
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

/* The expected and the observed stamps of a pack file, by which a job detects outside changes. */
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
    uint64_t read_began_ms;
    uint64_t contended_ms; /* in this tick, its reads have competed with other requests so long */
    unsigned pass;         /* changes when the cursor is reset */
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

/* The handling of an index that is older than the disks (packs_rollback.c). These are stored. */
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
    struct attempt tidy_reads; /* of the gaps of a pack */
    uint64_t tidy_generation;  /* the oldest among the ranges of the running chore */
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

/* A request to write (stage), read (load) or check a chunk's data, from the core or a drain. */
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
    struct attempt index_reads;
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
        bool is_reported;     /* by a member, to this process */
        bool is_lossy;        /* see packs_set_recovery_lossy() */
        struct attempt reads; /* of the rows that are to be removed */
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
    struct list lookups;  /* loads and checks that wait for their row of the index */
    struct list stages[JOB_PRIORITIES];
    size_t stage_count[JOB_PRIORITIES];
    int refusal; /* why the node must not start */
    char refusal_text[700];
};

/* Returns true if the index may have been rolled back, so unindexed chunks may still be needed. */
static inline bool rollback_is_open(const struct packs *packs)
{
    return packs->rollback.state != ROLLBACK_NONE && packs->rollback.state != ROLLBACK_ENDING;
}

#endif
