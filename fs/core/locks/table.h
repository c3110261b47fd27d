/* table: the locks on one file. As in Linux, flock(2) locks on the whole file and fcntl(2) locks on
 * ranges are independent of each other. Also defines the lock record, .toystore/locks/FILEID,
 * through which mounts share their locks (locks/locks.c). */
#ifndef TOYSTORE_FS_LOCKS_TABLE_H
#define TOYSTORE_FS_LOCKS_TABLE_H

#include "fs/core/store/keys.h"

#include "base/buf.h"

/* One lock. Its owner is an open file for flock, and a process or an open file for fcntl. */
struct lock {
    bool flock, exclusive;
    uint64_t owner;
    uint64_t first, last; /* first and last byte of the locked range */
    uint32_t pid;
    /* id of the file handle through which the lock was taken; not stored in lock records */
    uint64_t handle;
};

/* Locks are grouped by owner, in order of arrival, and sorted by first byte within an owner. The
 * kernel uses the same order, and F_GETLK reports the first conflict. */
struct lock_table {
    struct lock *items;
    size_t count, capacity;
};

void lock_table_free(struct lock_table *table);

/* Replaces the locks in `to` with a copy of those in `from`. */
void lock_table_copy(struct lock_table *to, const struct lock_table *from);

/* Returns true if different owners cannot hold both locks at once. */
bool locks_conflict(const struct lock *a, const struct lock *b);
/* Returns the first lock of another owner that conflicts with `wanted`, or NULL. */
const struct lock *lock_table_blocks(const struct lock_table *table, const struct lock *wanted);
/* Removes the range of `lock` from its owner's locks. */
void lock_table_drop(struct lock_table *table, const struct lock *lock);
/* Adds `lock`, replacing its owner's locks in that range. */
void lock_table_add(struct lock_table *table, const struct lock *lock);

/* ---- records ---- */

enum lock_entry_type {
    LOCK_HELD = 0,
    /* The mount holds the delegation; if exclusive, the delegation is pinned for as long as the
     * file has locks, and other mounts are refused. */
    LOCK_DELEGATED = 1,
    LOCK_WANTED = 2 /* the mount waits for a lock that other mounts hold */
};

struct lock_entry {
    enum lock_entry_type what;
    uint8_t session[12]; /* session of the mount that holds or wants the lock */
    struct lock lock;    /* the lock that is held or wanted; owner 0: unknown */
};

struct lock_record {
    struct lock_entry *items;
    size_t count;
};

enum { LOCK_ENTRIES_MAX = 16384 };

void lock_record_free(struct lock_record *record);
void lock_record_add(struct lock_record *record, const struct lock_entry *entry);
/* Grants waiting mounts the locks that are free, or the delegation if the record lists only one
 * waiting mount. Grants nothing to `giver`, the calling mount. */
void lock_record_grant(struct lock_record *record, const uint8_t giver[12]);
void lock_record_encode(struct buf *out, const struct lock_record *record);

/* Decodes a stored lock record into *ret, which the caller frees. Returns 0, or -EINVAL if the
 * bytes are malformed. */
int lock_record_decode(struct slice bytes, struct lock_record *ret);

#endif
