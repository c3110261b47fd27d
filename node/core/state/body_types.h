/* body_types: the requests, batch changes and reports of the body store; see body_store.h. */
#ifndef TOYSTORE_CORE_BODY_TYPES_H
#define TOYSTORE_CORE_BODY_TYPES_H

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
    BODY_DURABLE = 1,    /* answer after an fsync of the body */
    BODY_BACKGROUND = 2, /* clients go first; a write leaves 5 % of the disk free */
    BODY_REPLACES = 4,   /* the commit frees a value file of this size, so the write may use the
                            reserve of the data directory if no disk has space */
    BODY_SPARES_SNAPSHOTS = 8, /* the write fails with -EDQUOT before a pool runs short */
    BODY_COUNTS_KEYS = 16      /* body_measure() counts the keys that share the body */
};

/* The two kinds of space that can run short on a node. One file system may be in both. */
enum space_pool {
    SPACE_METADATA, /* the file system of the data directory */
    SPACE_BODIES,   /* the file systems of the disks that take new bodies, together */
    SPACE_POOLS
};

enum { SPACE_SHORT_SHARE = 10 }; /* snapshots expire early in a pool with less than 1/10 free */

struct pool_space {
    uint64_t size, free; /* bytes, less the reserves; size 0: unknown, or no disk works */
};

/* The space that one body takes. */
struct body_usage {
    uint64_t bytes; /* 0 if it is missing, or on an absent disk */
    unsigned pools; /* a bit for each enum space_pool that gains by freeing it */
    uint32_t keys;  /* that share it; only with BODY_COUNTS_KEYS, and UINT32_MAX if unknown */
};

/* The arguments of ACTION_BODY. The action's `key` is the key, position or path, its `body` holds
 * `bytes`, and its `limit` bounds a list. */
struct body_call {
    enum body_call_kind kind;
    unsigned flags;
    struct slice bytes;
    uint64_t offset, size; /* of a load; size 0: the whole body */
    uint64_t ticket;
};

enum body_change_kind {
    BODY_UNCHANGED,
    BODY_ATTACH, /* the staged body becomes the key's; an earlier one is freed */
    BODY_WANT,   /* the body is listed as missing, unless the key has a body, even on an absent disk
                  */
    BODY_SHARE,  /* the key, which has nothing, now shares the body of all keys with this origin, or
                    with the origin as their key; if there is none, it is listed as missing */
    BODY_RENEW,  /* any body is freed, and the body is listed as missing */
    BODY_REMOVE  /* any body is freed, and the key is no longer listed */
};

struct body_change {
    enum body_change_kind kind;
    struct blob *key, *origin; /* owned; the origin only with BODY_SHARE */
    uint64_t ticket;
};

/* What the other members know about the age of the data directory, which has the body index. */
enum index_standing {
    INDEX_UNCONFIRMED, /* the node is starting or catching up, or a storage node is silent */
    INDEX_ALONE,       /* no other replica could restore what the directory lacks */
    INDEX_CONFIRMED,   /* all storage nodes have answered, and none knows a later state */
    INDEX_SET_BACK,    /* a member knows a later state, and the node is recovering */
    INDEX_RECOVERED    /* that recovery has finished */
};

/* In the data directory: the administrator removes it to free the chunks that a rollback has left.
 */
#define KEEP_FILE "KEEP-CHUNKS"

enum disk_state {
    DISK_OK,
    DISK_ABSENT,   /* not mounted, or failing; its bodies are unreadable, but not yet refetched */
    DISK_FAILED,   /* absent for ten minutes, or no longer configured; its bodies are refetched */
    DISK_DRAINING, /* its bodies move to other disks */
    DISK_DRAINED   /* empty, and takes no new bodies; it can be removed */
};

/* The contents of a directory. Each role but the first is that of the data directory. */
enum disk_role { ROLE_CHUNKS, ROLE_METADATA, ROLE_BOTH };

struct disk_report {
    char path[DISK_PATH_MAX];
    char problem[160]; /* why it is absent or failing, or why a drain stalls; otherwise empty */
    enum disk_state state;
    enum disk_role role;
    uint64_t file_system;        /* equal for disks that share their space; 0: unknown */
    int measure_error;           /* negative errno if the data directory cannot be measured */
    int write_error;             /* negative errno while its writes or fsyncs fail; otherwise 0 */
    uint64_t write_errors;       /* failed writes and fsyncs since the node started */
    uint64_t size, free;         /* of its file system, less the reserve; 0 while absent */
    uint64_t bodies, body_bytes; /* that the index locates on it */
    uint64_t corrupt;            /* unreadable bodies found on it since the node started */
    uint64_t outdated;           /* of `corrupt`, those that an older copy of the disk lacked */
    uint64_t unverified;         /* of `bodies`, those that may be gone, and have yet to be read */
    bool has_changed;            /* some of those are in files that changed while it was away */
    bool is_unconfigured;        /* no --disk option names it, or another disk has its path */
    int64_t scrubbed_s;          /* Unix time at which its last full scrub ended; 0: never */
    unsigned scrub_permille;     /* progress of the current scrub */
};

/* Part of EVENT_ROOM. The driver also sends that event unasked when bodies become missing or a disk
 * changes its state. */
struct body_report {
    uint64_t missing;     /* bodies that cannot be read here, including those of absent disks */
    uint64_t corrupt;     /* unreadable bodies found since the node started */
    uint64_t unverified;  /* the sum over the disks; none of these is in `missing` */
    uint64_t scrubbed;    /* bodies that scrubs have read since the node started */
    uint64_t adopted;     /* missing bodies that searches of the disks have found since then */
    bool scrub_asked;     /* the scrub that body_scrub() started, or such a search, is running */
    bool keeps_unknown;   /* the disks are newer than the index, and KEEP_FILE protects them */
    bool has_lost_writes; /* that is new, so the core must record a loss; set for about a second */
    struct pool_space pools[SPACE_POOLS]; /* all zero: the store has just one space */
    bool metadata_takes_bodies;           /* SPACE_BODIES includes SPACE_METADATA */
    size_t disk_count;                    /* the disks that take or have bodies come first */
    size_t idle_count; /* then a data directory without any, and disks that wait for an upgrade */
    struct disk_report disks[DISKS_MAX];
};

static inline size_t body_report_devices(const struct body_report *report)
{
    return report->disk_count + report->idle_count;
}

#endif
