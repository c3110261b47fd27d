/* versions_kept_for_snapshots: the replaced versions that a register keeps for snapshots
 * (protocol/snapshots.md#mutable-keys). Pure; results borrow from their inputs and from the
 * arena. */
#ifndef TOYSTORE_RULES_VERSIONS_KEPT_FOR_SNAPSHOTS_H
#define TOYSTORE_RULES_VERSIONS_KEPT_FOR_SNAPSHOTS_H

#include "rules/snapshot_retention.h"
#include "rules/version.h"

enum {
    OLD_VERSION_INLINE_MAX = 256, /* an old value is *large* if it has more bytes */
    /* A register keeps its large old values while it has at most this many bytes. With the fixed
     * fields it stays below VALUE_FILE_MIN, so the database replaces it atomically. Of a tombstone,
     * only the values count: deleting an inline file must not need a copy. */
    OLD_VERSIONS_CARRIED_MAX = 32 * 1024,
    OLD_VERSIONS_LARGE_MAX = 15, /* large old values in a register; bounds the copies of a put */
    /* Each put writes the whole register, so a leader moves the large values to copies once in this
     * many puts of a key. It is prime, or else a cycle of puts might always be at its deletion. */
    OLD_VERSIONS_TURNS_MAX = 61,
    /* Limit for all values in one record. The rest is for other fields. */
    OLD_VERSIONS_RECORD_MAX = RECORD_SIZE_MAX - 64 * 1024,
    /* Protocol 4: most by which a timestamp follows a clock that is ahead. */
    STAMP_AHEAD_MAX_US = 5000000,
};

/* A coordinator's inputs for deciding which old versions of one key to keep. */
struct old_version_rules {
    const struct retention *plan;
    uint64_t now_us; /* snapshot timestamp for the new version; 0 if the key keeps no history */
    bool monotonic;  /* true from protocol 5: timestamps are logical, and never decrease */
    /* True if snapshots include the key, and replicas compare (audit) their copies before a
     * snapshot is published, as they do from protocol 6. */
    bool audited;
    bool carries; /* true from protocol 9: a live key's register may keep large old values inline */
    struct op_id file; /* FILEID if the key is a file record's; else zero */
    /* Old values that were stored as separate keys for this put. */
    const struct old_version_copy *copies;
    size_t copy_count;
    /* True if the replaced value is corrupt, so the history records it as lost (a gap). */
    bool unread;
};

/* An old version that is stored as an immutable key, so that later puts need not carry it. */
struct old_version_copy {
    struct op_id op;   /* op id of the old version */
    struct op_id name; /* name of the chunk that holds the copy (old_version_copy_name()) */
    bool lost;         /* true if the copy could not be stored */
    /* Interval in which the version was current; until_us is 0 if this put ends it. */
    uint64_t since_us, until_us;
    const struct version *version;
    const struct old_version_copy *next; /* another copy that the put needs; else NULL */
};

/* Gives `reg`, which is about to replace `base`, its snapshot timestamp and the old versions of
 * `base` that snapshots need. `asker_us` is the time of the op. Returns false if *ret_copy and the
 * copies that follow it must be stored first. */
bool old_versions_on_put(struct arena *arena, const struct old_version_rules *rules,
                         const struct record *base, uint64_t asker_us, struct reg *reg,
                         struct old_version_copy *ret_copy);
/* Sets the snapshot timestamps of a new sloppy put made over `base`. Its list of the puts that it
 * supersedes must be complete. */
void old_versions_stamp_sloppy(const struct old_version_rules *rules, const struct record *base,
                               struct sloppy *sloppy);

/* Gives a new snapshot timestamp to a Paxos register that reached too few replicas before its old
 * timestamp was closed to writes, and was certainly never chosen. Rebuilds its history from
 * `chosen`, which snapshots go on showing. */
void old_versions_restamp(struct arena *arena, const struct old_version_rules *rules,
                          const struct record *chosen, struct reg *reg);
/* Gives a new snapshot timestamp to a Paxos register that reached too few replicas before its old
 * timestamp was closed to writes, but may have been chosen. Adds a gap (an unknown version) to its
 * history, so that reading the key in the affected snapshots is an error. */
void old_versions_restamp_with_gap(struct arena *arena, const struct old_version_rules *rules,
                                   const struct record *older, struct reg *reg);

/* Gives a put that turned up too late for a snapshot a timestamp just after `audited_us`. Its
 * history until then comes from `audited_copy`, the record of a replica that has every chosen put
 * up to that time. */
void old_versions_restamp_after(struct arena *arena, const struct old_version_rules *rules,
                                const struct record *audited_copy, uint64_t audited_us,
                                struct reg *reg);

/* Removes from the register's history the old versions that no snapshot needs. */
void old_versions_expire(struct arena *arena, const struct old_version_rules *rules,
                         struct reg *reg);
/* Returns true if a snapshot needs the old version reg->past[index] as it is. *ret_span then has
 * the first and the last such snapshot. */
bool old_version_is_needed(const struct old_version_rules *rules, const struct reg *reg,
                           size_t index, struct snapshot_span *ret_span);

/* Returns which snapshots can show an old version: all, or for a transient file only complete
 * ones. */
enum shown_by old_version_shown_by(const struct old_version_rules *rules, const struct past *entry);

enum old_version_result {
    OLD_VERSION_ABSENT, /* the key did not exist in the snapshot */
    OLD_VERSION_FOUND,  /* *ret_version is the version, with its value */
    /* *ret_version is the version, but its value and extra are in a separate key. */
    OLD_VERSION_COPIED,
    OLD_VERSION_LOST /* the snapshot's version was not kept, or is lost */
};
/* Finds the version of the record that the snapshot at the logical time `at_us` shows. */
enum old_version_result old_version_at(struct arena *arena, const struct old_version_rules *rules,
                                       const struct record *record, uint64_t at_us,
                                       const struct version **ret_version);
/* Finds the version that a snapshot taken now would show. */
enum old_version_result old_version_newest(struct arena *arena, const struct record *record,
                                           const struct version **ret_version);
/* Replaces the large old values of a register by gaps (entries without a value), except the one
 * that the snapshot at `at_us` shows. If that snapshot is older than the register, also removes the
 * current value. `at_us` is 0 for a read of the current version. Returns false if the register has
 * no large old value, and is unchanged. A *reduced* register serves that one read, and must never
 * be stored. */
bool old_versions_reduce(struct arena *arena, uint64_t at_us, struct reg *reg);
/* Returns true if the register's history has a gap, an entry without its value. That holds for
 * every register that old_versions_reduce() has changed with `at_us` 0. */
bool old_versions_have_gap(const struct reg *reg);
/* Returns the NAME in "OP/NAME", the chunk that holds the copy of an OLD_VERSION_COPIED version
 * with this op and value. */
struct op_id old_version_copy_name(const struct op_id *op, struct slice value);

#endif
