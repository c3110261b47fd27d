/* chunk_body_types: the requests, batch changes and reports of the body store; see
 * chunk_body_store.h. */
#ifndef TOYSTORE_CORE_STATE_CHUNK_BODY_TYPES_H
#define TOYSTORE_CORE_STATE_CHUNK_BODY_TYPES_H

#include "base/buf.h"

enum { DISKS_MAX = 64, DISK_PATH_MAX = 256 };

enum body_call_kind {
    BODY_STAGE,
    BODY_UNSTAGE,
    BODY_LOAD,
    BODY_CHECK,
    BODY_FLUSH,
    BODY_LIST_MISSING,
    BODY_SCRUB,
    BODY_DRAIN,
    BODY_MEASURE
};

enum body_flag {
    BODY_DURABLE = 1,    /* reply only after an fsync of the body */
    BODY_BACKGROUND = 2, /* client requests go first; a write leaves 5 % of the disk free */
    /* The commit frees a value file of the same size, so the write may use the reserve of the data
     * directory if no disk has space. */
    BODY_REPLACES = 4,
    /* The write fails with -EDQUOT before low space would expire snapshots early. */
    BODY_SPARES_SNAPSHOTS = 8,
    BODY_COUNTS_KEYS = 16 /* body_measure() counts the keys that share the body */
};

/* The two kinds of space that can run short on a node. One file system may be in both. */
enum space_pool {
    SPACE_METADATA, /* the file system of the data directory */
    SPACE_BODIES,   /* the file systems of the disks that take new bodies, together */
    SPACE_POOLS
};

enum { SPACE_SHORT_SHARE = 10 }; /* snapshots expire early in a pool with less than 1/10 free */

struct pool_space {
    /* Total and free bytes, less the reserves; size 0: unknown, or no disk works. */
    uint64_t size, free;
};

/* The space that one body takes. */
struct body_usage {
    uint64_t bytes; /* bytes on disk; 0 if the body is missing, or on an absent disk */
    unsigned pools; /* a bit for each enum space_pool that gains space if the body is freed */
    /* Number of keys that share the body; set only with BODY_COUNTS_KEYS, and UINT32_MAX if
     * unknown. */
    uint32_t keys;
};

/* The arguments of ACTION_BODY. The action's `key` is the key, position or path, its `body` holds
 * `bytes`, and its `limit` bounds a list. */
struct body_call {
    enum body_call_kind kind;
    unsigned flags;
    struct slice bytes;
    uint64_t offset, size; /* byte range that BODY_LOAD reads; size 0: the whole body */
    uint64_t ticket;
};

enum body_change_kind {
    BODY_UNCHANGED,
    BODY_ATTACH, /* the staged body becomes the key's body; an earlier one is freed */
    BODY_WANT,   /* lists the key's body as missing, unless it has one, even on an absent disk */
    /* The key, which has no body yet, shares that of the key `origin` and its other clones; if
     * there is none, the body is listed as missing. */
    BODY_SHARE,
    BODY_RENEW, /* frees the key's body, if any, and lists it as missing */
    BODY_REMOVE /* frees the key's body, if any, and no longer lists it as missing */
};

struct body_change {
    enum body_change_kind kind;
    /* The chunk's key and, only for BODY_SHARE, the key whose body it shares; this struct owns
     * both. */
    struct blob *key, *origin;
    uint64_t ticket;
};

/* Whether the other members confirm that the data directory, which has the body index, is current
 * and not rolled back. */
enum index_standing {
    INDEX_UNCONFIRMED, /* the node is starting or catching up, or a storage node is silent */
    INDEX_ALONE,       /* no other replica could restore what the directory lacks */
    INDEX_CONFIRMED,   /* all storage nodes have answered, and none knows a later state */
    /* A member knows a later state of the directory, and the node is recovering. */
    INDEX_SET_BACK,
    INDEX_RECOVERED /* the recovery from a rollback has finished */
};

/* A file in the data directory that protects the unindexed chunks that a rollback has left. The
 * administrator removes it to free them. */
#define KEEP_FILE "KEEP-CHUNKS"

enum disk_state {
    DISK_OK,
    DISK_ABSENT,   /* not mounted, or failing; its bodies are unreadable, but not yet refetched */
    DISK_FAILED,   /* absent for ten minutes, or no longer configured; its bodies are refetched */
    DISK_DRAINING, /* the disk's bodies are being moved to other disks */
    DISK_DRAINED   /* empty, and takes no new bodies; it can be removed */
};

/* Whether a disk holds chunk bodies, metadata, or both. Only the data directory holds metadata. */
enum disk_role { ROLE_CHUNKS, ROLE_METADATA, ROLE_BOTH };

struct disk_report {
    char path[DISK_PATH_MAX];
    /* Why the disk is absent or failing, or why its drain stalls; otherwise empty. */
    char problem[160];
    enum disk_state state;
    enum disk_role role;
    uint64_t file_system;  /* file system id, equal for disks that share space; 0: unknown */
    int measure_error;     /* negative errno if the data directory cannot be measured */
    int write_error;       /* negative errno while the disk's writes or fsyncs fail; otherwise 0 */
    uint64_t write_errors; /* failed writes and fsyncs since the node started */
    /* Total and free bytes of the disk's file system, less the reserve; 0 while the disk is
     * absent. */
    uint64_t size, free;
    uint64_t bodies, body_bytes; /* number and size of the chunk bodies indexed on this disk */
    uint64_t corrupt;            /* unreadable bodies found on the disk since the node started */
    /* How many of the unreadable bodies (`corrupt`) were missing because the disk is an older
     * copy. */
    uint64_t outdated;
    /* How many of `bodies` may be lost, and have yet to be read back. */
    uint64_t unverified;
    /* True if some unverified bodies are in files that changed while the disk was away. */
    bool has_changed;
    /* True if no --disk option names this disk, or another disk has its path. */
    bool is_unconfigured;
    int64_t scrubbed_s;      /* Unix time at which the disk's last full scrub ended; 0: never */
    unsigned scrub_permille; /* progress of the current scrub, in thousandths */
};

/* The state of the body store and its disks, as part of EVENT_ROOM. The driver also sends that
 * event without a request when bodies become missing or a disk changes its state. */
struct body_report {
    uint64_t missing; /* bodies that cannot be read here, including those of absent disks */
    uint64_t corrupt; /* unreadable bodies found since the node started */
    /* Chunk bodies on all disks that may be lost, and have yet to be read back; none is in
     * `missing`. */
    uint64_t unverified;
    uint64_t scrubbed; /* bodies that scrubs have read since the node started */
    uint64_t adopted;  /* missing bodies that disk searches have found since the node started */
    bool scrub_asked;  /* true while a body_scrub() or a disk search for missing bodies runs */
    /* True if the disks are newer than the index, and the marker file KEEP_FILE keeps their
     * unindexed chunk bodies from being freed. */
    bool keeps_unknown;
    /* True for about a second after the disks were found newer than the index, so that the core
     * records a data loss. */
    bool has_lost_writes;
    /* Space for metadata and for bodies; all zero if the store does not separate them. */
    struct pool_space pools[SPACE_POOLS];
    /* True if the data directory's file system also stores bodies, so SPACE_BODIES includes
     * SPACE_METADATA. */
    bool metadata_takes_bodies;
    /* Number of leading entries of `disks`: the disks that take or have bodies. */
    size_t disk_count;
    /* Number of further entries of `disks`: a data directory without bodies, and disks that wait
     * for a protocol upgrade. */
    size_t idle_count;
    struct disk_report disks[DISKS_MAX];
};

static inline size_t body_report_devices(const struct body_report *report)
{
    return report->disk_count + report->idle_count;
}

#endif
