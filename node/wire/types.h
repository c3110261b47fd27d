/* types: the words of the protocol (op, view, ballot, record) as values, and their order.
 * A record decoded is a tree of borrowed slices: the bytes that it was decoded from must live as
 * long as it does; its arrays live in the arena that was given. */
#ifndef TOYSTORE_WIRE_TYPES_H
#define TOYSTORE_WIRE_TYPES_H

#include <toystore/toystore.h>

#include "base/arena.h"
#include "base/base.h"
#include "base/buf.h"
#include "base/hash.h"

typedef uint64_t node_id; /* 0: none */

enum {
    SESSION_SIZE = 12,
    REPLICAS_MAX = 16,            /* N at most */
    STRIPE_MAX = 15,              /* data shards of an erasure-coded chunk */
    RECENT_MAX = 16,              /* sessions remembered in a register's chain */
    PAST_VERSIONS_MAX = 128,      /* kept versions of a register */
    RECORD_SIZE_MAX = 1100 * 1024 /* an encoded record: a value and what stands around it */
};

struct session {
    uint8_t bytes[SESSION_SIZE];
};

struct op_id {
    struct session session;
    uint64_t sequence; /* 0: no op */
};

struct era {
    uint32_t layout, epoch;
};

/* How far a data directory has come (core/members/rollback_detection.h). All zero: unknown. */
struct node_progress {
    uint64_t start;  /* the nonce of a start */
    uint64_t syncs;  /* survives a power cut */
    uint64_t writes; /* survives kill -9 */
};

/* What a member knows of snapshots, passed on with every view
 * (protocol/snapshot-sealing.md#sealing). No field ever decreases. All are zero before protocol
 * version 5. */
struct snapshot_marks {
    uint64_t clock_us;   /* the highest stamp */
    uint64_t fence_us;   /* the newest sealed time: no new put is stamped at or before it */
    uint64_t generation; /* of the newest history settings */
};

struct view {
    uint32_t oldest, newest, epoch; /* live layouts, and the partition's epoch */
    struct era collected;           /* and the era in which its tombstones were collected last */
    struct snapshot_marks marks;    /* not compared: they never make a request stale */
};

/* protocol/terms.md#eras-views-and-ballots: compared in this order. All zero: none. */
struct ballot {
    struct era era;
    uint64_t counter;
    node_id node;
    uint64_t turn;
};

/* An operation as it travels: its name, its asker's time (microseconds) and era. */
struct op {
    struct op_id id;
    uint64_t time_us;
    struct era era;
};

struct cover {
    struct session session;
    uint64_t sequence;
    struct era era;
};

struct recent {
    struct session session;
    uint64_t sequence;
    uint64_t time_us;
    struct era era;
    uint8_t answer; /* enum toystore_status: OK or CONFLICT or another refusal */
};

/* One version: the register's, or a sloppy sibling. */
struct version {
    struct op_id op;
    uint8_t kind; /* enum toystore_kind */
    struct toystore_attributes attributes;
    struct slice value, extra;
    uint64_t checksum; /* hash64 of value and extra */
    uint64_t time_us;
    node_id node;         /* who coordinated it, for display */
    struct cover *covers; /* sorted by session */
    size_t cover_count;
};

/* A version that a register has replaced, and that some moment still shows
 * (protocol/snapshots.md#mutable-keys). */
enum past_how {
    PAST_WHOLE,
    PAST_COPY, /* its value and extra are in a copy; see old_version_copy_name() */
    PAST_GAP   /* it could not be kept */
};

struct past {
    uint64_t since_us;
    uint8_t how;
    struct version version; /* without covers */
};

struct reg {
    struct ballot ballot;
    struct version version;
    struct recent recent[RECENT_MAX]; /* oldest first */
    size_t recent_count;
    uint64_t floor; /* highest op time that has left recent */
    struct era born;
    uint64_t since_us;       /* when it took its place; 0: before the past was kept */
    const struct past *past; /* oldest first */
    size_t past_count;
    bool has_final_stamp; /* it was accepted again after it was known to be chosen */
    const struct past
        *sibling; /* snapshots show it in place of `version`: rules/sloppy_put_in_snapshot.h */
};

struct sloppy {
    struct version version;
    struct ballot sees;
    uint64_t since_us; /* its stamp (protocol/snapshots.md#stamps); 0: it has none */
    uint64_t first_us; /* the earliest stamp among it and the sloppy puts that it replaced */
};

/* Both stamps of a sloppy put from protocol version 6 on. It is later than every snapshot. */
#define SLOPPY_UNSTAMPED (1ULL << 62)

static inline bool sloppy_is_unstamped(const struct sloppy *sloppy)
{
    return sloppy->since_us == SLOPPY_UNSTAMPED;
}

/* The fields that only records of immutable keys have, from protocol version 5
 * (protocol/chunks.md#heads-and-bodies). All are zero in a *plain* record, which has its value and
 * is not deleted. */
struct chunk_fields {
    uint64_t body_size;   /* not 0: the record is a head, and the value is a body of this size */
    uint64_t deleted_us;  /* not 0: deleted at this stamp, and kept only for snapshots */
    struct hash128 plain; /* for Merkle trees: the hash of the plain record, if there was one */
    struct slice
        frames; /* not empty: the value is framed, and this is its table (compression_frames.h) */
    uint32_t
        stripe; /* not 0: a body is a shard, and this many give the value (reed_solomon_shards.h) */
    struct slice origin;  /* not empty: the key of the chunk whose body this one shares */
};

/* What members exchange for a key. Zeroed: no record. */
struct record {
    bool has_register;
    struct reg reg;
    struct sloppy *sloppy; /* sorted by op id */
    size_t sloppy_count;
    struct chunk_fields chunk;
};

/* ---- order ---- */

static inline int compare_u64(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

static inline int session_compare(const struct session *a, const struct session *b)
{
    return memcmp(a->bytes, b->bytes, SESSION_SIZE);
}

static inline bool op_id_equal(const struct op_id *a, const struct op_id *b)
{
    return a->sequence == b->sequence && session_compare(&a->session, &b->session) == 0;
}

static inline int op_id_compare(const struct op_id *a, const struct op_id *b)
{
    int order = session_compare(&a->session, &b->session);
    return order ? order : compare_u64(a->sequence, b->sequence);
}

static inline int era_compare(struct era a, struct era b)
{
    int order = compare_u64(a.layout, b.layout);
    return order ? order : compare_u64(a.epoch, b.epoch);
}

static inline struct era view_era(struct view view)
{
    return (struct era){view.newest, view.epoch};
}

static inline bool ballot_none(const struct ballot *b)
{
    return b->era.layout == 0 && b->counter == 0;
}

static inline struct slice slice_public(struct toystore_bytes bytes)
{
    return slice_of(bytes.data, bytes.size);
}
static inline struct toystore_bytes slice_to_public(struct slice slice)
{
    return (struct toystore_bytes){slice.data, slice.size};
}

static inline struct op_id op_from_public(struct toystore_op op)
{
    struct op_id id = {.sequence = op.sequence};
    memcpy(id.session.bytes, op.session, SESSION_SIZE);
    return id;
}

static inline struct toystore_op op_to_public(struct op_id id)
{
    struct toystore_op op = {.sequence = id.sequence};
    memcpy(op.session, id.session.bytes, SESSION_SIZE);
    return op;
}

static inline struct slice session_slice(const struct session *session)
{
    return slice_of(session->bytes, SESSION_SIZE);
}

static inline bool view_equal(const struct view *a, const struct view *b)
{
    return a->oldest == b->oldest && a->newest == b->newest && a->epoch == b->epoch;
}

#endif
