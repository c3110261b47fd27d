/* entropy_priv: what entropy*.c share. */
#ifndef TOYSTORE_CORE_ENTROPY_PRIV_H
#define TOYSTORE_CORE_ENTROPY_PRIV_H

#include "core/repair/entropy.h"
#include "core/repair/scrub_key_progress.h"
#include "core/replica/sync.h"
#include "core/state/state.h"
#include "rules/electorate.h"

enum {
    ENTROPY_SYNCS_MAX = 4,      /* comparisons under way */
    ENTROPY_BUSY_TICKS = 10,    /* a partition that is written all the time is compared so often */
    ENTROPY_FULL_TICKS = 300,   /* and one that is not, this seldom */
    ENTROPY_RECHECKS_MAX = 256, /* refused keys that wait for their second look */
    ENTROPY_BEHIND_MS = 60000,  /* after a start, as long as comparing may be waited for */
    ENTROPY_RETURN_MS = 3000,   /* for the hints to reach a replica that has returned */
    TREES_VERIFY_DAYS = 7,
    ENTROPY_PAUSE_MS = 200,     /* before it */
    ENTROPY_TRANSIT_MS = 30000, /* as long as a new chunk may be on its way to a replica */
    ENTROPY_KEYS_MAX = ENTROPY_SYNCS_MAX * SYNC_OPEN_MAX, /* differences being dealt with */
    SCRUB_TICK_KEYS = 32,       /* records read again in one tick, and in one scan */
    SCRUB_ASKED_KEYS = 512,     /* in one scan of a requested pass */
    SCRUB_LOAD_BYTES = 2048,    /* half a block of the database */
    SCRUB_TICK_BYTES = 2 << 20, /* what was read beyond these is paid by ticks without */
    SCRUB_READS_MAX = 16,       /* records that are read at a time */
    SCRUB_SAVE_SCANS = 16, /* the background pass stores its position after so many */
    SCRUB_REST_TICKS = 60, /* between two passes */
    SCRUB_START_TICKS = 2, /* before the first step, which opens tables all over a large store */
    SCRUB_DAYS = 25 /* longest time from the end of a pass to the end of the next, with a margin
                       for restarts and busy disks within 30 days */
};

/* Peers are bits: places in the partition's electorate. */
struct entropy_partition {
    struct hash128 root;  /* at the last tick */
    struct hash128 equal; /* when it was last found equal to a peer's */
    uint32_t equal_with;  /* the peers that had this very one */
    uint32_t due, tried;  /* peers to compare with; those of them asked since the last tick */
    uint32_t probed;      /* peers that were sent the root in a Roots, and have not replied */
    uint32_t asked;       /* those of `due` that somebody's round waits for */
    uint64_t compared_us; /* when it was last found equal to all that can be reached */
    uint16_t busy;        /* ticks in which the root changed */
    bool comparing;
    bool caught_up; /* compared with one peer since the start */
};

/* A comparison with one peer. */
struct entropy_sync {
    pool_handle handle;
    uint32_t partition;
    node_id peer;        /* not its place, which a new layout may give to another node */
    struct hash128 root; /* ours when it began */
    bool differed;
};

/* The result of the scan with which a step of the scrub begins. */
struct scrub_page {
    struct blob *keys[SCRUB_ASKED_KEYS]; /* of the records to load */
    size_t first, count;
    size_t rows;       /* of a scan of records */
    struct blob *last; /* the last key or token that the scan has covered, or NULL */
    bool is_last;      /* no rows follow */
    bool failed;       /* the step is repeated at the next tick */
};

/* Where the scrub is (entropy_scrub.c). */
struct scrub {
    struct scrub_keys by_key;
    struct hash128 after; /* the last token that has been read */
    struct scrub_page page;
    struct pace_step step;
    bool running;        /* a step waits for its turn, or reads */
    bool asked, restart; /* `repair` has requested a pass; it begins with the next step */
    bool has_stored_keys; /* META_SCRUB_KEYS may exist */
    unsigned rest, unsaved, reads;
    uint64_t bytes, keys_read, passes;
    size_t unloaded_bytes; /* of the records that were only scanned since the last load */
    double owed; /* the share of all tokens still to read now, to end this pass within SCRUB_DAYS;
                    negative: ahead */
};

struct entropy {
    struct timer tick;
    uint64_t started_us;
    uint64_t returned_us; /* when this node or another replica last came back */
    uint64_t verified_us; /* when the trees were last checked against the stored keys */
    uint64_t round_fetch_passes; /* the filler's passes when a repair last asked for one */
    uint64_t round_unrepaired;   /* see count_unrepaired(), when the open round began */
    uint64_t round_tick_us;      /* when round_tick() last ran */
    bool has_joined_round;       /* the last command has continued the round of an earlier one */
    unsigned ticks;
    uint32_t cursor, partition_count;
    uint32_t layout; /* the only one that is live, when the view changed last; or 0 */
    struct entropy_partition *partitions;
    struct pool syncs, keys, rechecks;
    struct pool probes;  /* struct entropy_probe */
    struct map unsent;   /* node id -> the probe that this tick is filling */
    bool started;
    struct scrub scrub;
};

/* The partition and its peers, while owners compare it. */
bool entropy_compares(struct core *core, uint32_t partition, struct electorate *ret);
/* The same, and also while this owner recovers the partition, which is compared behind that. */
bool entropy_shares(struct core *core, uint32_t partition, struct electorate *ret);
uint32_t entropy_peers(const struct core *core, const struct electorate *electorate);
void entropy_pump(struct core *core);
/* The round that somebody asked for compares the partition, again if it has, and also where this
 * owner has to recover it first. */
void entropy_ask(struct core *core, uint32_t partition);
/* Like entropy_ask() for every partition, but a peer that confirms the root in a new probe needs no
 * comparison. */
void entropy_ask_all(struct core *core);

/* Records that the `peer` (a bit) had the Merkle root `root`, as this node did at that time. */
void entropy_note_equal(struct core *core, uint32_t partition, uint32_t peer,
                        const struct hash128 *root);

/* merkle_root_comparison.c: asks peers whether their Merkle roots are equal, for many partitions at
 * once. */
void entropy_probes_init(struct entropy *entropy);
void entropy_probes_free(struct entropy *entropy);
/* Adds the partition to this tick's Roots for each of `peers`. Those that do not confirm the root,
 * or cannot be asked, become due. */
void entropy_probe(struct core *core, uint32_t partition, const struct electorate *electorate,
                   uint32_t peers);
/* Sends the Roots of this tick. */
void entropy_probes_send(struct core *core);

/* entropy_round.c: records the work of the open round. */
void round_tick(struct core *core);

void scrub_tick(struct core *core);
void scrub_begin(struct core *core); /* a pass from the beginning, without rests */
unsigned scrub_permille(const struct scrub *scrub);
void scrub_free(struct scrub *scrub);

/* A key that differs: stored here, sent there (entropy_key.c). */
struct entropy_key;
extern const size_t entropy_key_size;
sync_differ_fn entropy_differs;
void entropy_key_clear(struct entropy_key *key);

/* A key whose register was refused by a promise: a put may just be under way. After a pause it is
 * looked at once more, and settled by a round if it still differs (entropy_recheck.c). */
struct entropy_recheck;
extern const size_t entropy_recheck_size;
void entropy_recheck(struct core *core, struct slice key, node_id peer);
void entropy_recheck_clear(struct entropy_recheck *recheck);

#endif
