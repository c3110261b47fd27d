/* snapshot_retention: decides whether a replaced version is still needed by a snapshot
 * (protocol/snapshots.md#settings). Pure.
 *
 * A stale plan is safe, because it only keeps more: every snapshot that later settings can add is
 * an open minute of the plan, a full second beyond its *horizon*, or a time that the node has
 * confirmed and added to it.
 *
 * A *transient* file is one that only *complete* snapshots show. All those times count as complete,
 * because later settings may make them so. A listed snapshot never becomes complete. */
#ifndef TOYSTORE_RULES_SNAPSHOT_RETENTION_H
#define TOYSTORE_RULES_SNAPSHOT_RETENTION_H

#include "wire/types.h"

enum {
    /* Most instant snapshots in progress that one node has confirmed. */
    RETENTION_CONFIRMED_MAX = 16,
    RETENTION_TIMES_MAX = PAST_VERSIONS_MAX + RETENTION_CONFIRMED_MAX
};

#define RETENTION_SECOND_US 1000000ULL
/* A plan's horizon is this far after the logical clock that its read of the settings has carried.
 * All nodes of a cluster must agree on it. */
#define RETENTION_HORIZON_US 3000000ULL

/* Bit that marks the FILEID of a transient file, above the 40 bits of its counter. */
#define FILE_TRANSIENT (1ULL << 55)

static inline bool file_is_transient(uint64_t sequence)
{
    return sequence >> 40 == FILE_TRANSIENT >> 40;
}

/* Which snapshots show an item: all, or only complete ones, which include transient files. */
enum shown_by { SHOWN_BY_ALL, SHOWN_BY_COMPLETE };

static inline enum shown_by file_shown_by(const struct op_id *file)
{
    return file_is_transient(file->sequence) ? SHOWN_BY_COMPLETE : SHOWN_BY_ALL;
}

/* A version or a file that `history --forget` has removed from the snapshots. */
struct forgotten {
    struct op_id id;   /* op id of the forgotten version, or FILEID of the forgotten file */
    uint64_t until_us; /* only versions and chunks that were replaced by this time are forgotten */
    /* Snapshots before this time do not show the file at all. 0 if written under protocol version
     * 4, where `id` matches a small file only by the op id of its version. */
    uint64_t visible_from_us;
};

/* A retention plan: the snapshot times for which old versions must be kept. A zeroed plan keeps
 * everything, as a node must that does not know the settings. */
struct retention {
    bool known;
    /* Length of a snapshot "minute", which tests shorten; 0 if history is off. */
    uint64_t minute_us;
    uint64_t closed_us; /* every full minute after this time may still become a snapshot */
    /* Every full second after this time may become a snapshot; 0 if none may. */
    uint64_t horizon_us;
    uint64_t times[RETENTION_TIMES_MAX]; /* logical times of the snapshots, ascending */
    /* True if the snapshot at that index of `times` omits the files that are excluded from
     * automatic snapshots. */
    bool incomplete[RETENTION_TIMES_MAX];
    size_t time_count;
    const struct forgotten *forgotten; /* items removed by `history --forget`; borrowed */
    size_t forgotten_count;
};

/* The times of the first and the last snapshot that show a version. Both are 0 if the retention
 * plan is unknown. */
struct snapshot_span {
    uint64_t first_us, last_us;
};

/* Adds a snapshot time, unless the plan has it already. The plan must have room. */
void retention_insert(struct retention *plan, uint64_t at_us, bool complete);
/* Adds the time of a complete snapshot to the plan. Such a snapshot also keeps the files of
 * directories that are excluded from automatic snapshots. */
void retention_add(struct retention *plan, uint64_t at_us);
/* Returns true if the plan keeps no old versions, so that puts need no snapshot timestamp. */
bool retention_is_off(const struct retention *plan);
/* Returns true if a snapshot may show a version that was current in [from_us, to_us).
 * `ret_span` may be NULL. */
bool retention_needs(const struct retention *plan, uint64_t from_us, uint64_t to_us,
                     struct snapshot_span *ret_span);
/* Like retention_needs(), but with SHOWN_BY_COMPLETE counts only the snapshots that also have the
 * files that automatic ones omit. */
bool retention_needs_for(const struct retention *plan, enum shown_by shown_by, uint64_t from_us,
                         uint64_t to_us, struct snapshot_span *ret_span);
/* Returns true if `history --forget` has removed from the snapshots the version `op` of the file
 * `file`, which was replaced at `to_us`. */
bool retention_forgets(const struct retention *plan, const struct op_id *op,
                       const struct op_id *file, uint64_t to_us);
/* Returns the time before which snapshots hide the file because of `history --forget`, or 0 if it
 * was never forgotten. */
uint64_t retention_visible_from(const struct retention *plan, const struct op_id *file);

#endif
