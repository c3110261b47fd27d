/* firm: makes new data durable before it replaces old data, so that a power loss leaves either the
 * old or the new version. */
#ifndef TOYSTORE_FS_CHUNKS_FIRM_H
#define TOYSTORE_FS_CHUNKS_FIRM_H

#include "chunks/extent_map.h"
#include "chunks/segments.h"

/* A batch of keys to make durable, in the order in which they were added. */
struct firm;
struct firm *firm_new(struct fs *fs);
/* Adds the directory entry at `key` to the batch, unless `version` is already known to be durable.
 * The sync covers `version` or a later one; if `version` is none, the one that a quorum returns. */
void firm_name(struct firm *firm, struct slice key, struct toystore_op version);
void firm_record(struct firm *firm, const struct toystore_op *file, struct toystore_op version);
void firm_segment(struct firm *firm, struct segment *segment); /* a chunk or a page */
/* Adds to the batch this version of the file's record, and those chunks and pages of `map` that no
 * sync has covered. */
void firm_whole(struct firm *firm, const struct toystore_op *file, struct toystore_op version,
                const struct extent_map *map);

/* Records that `version` of the name or record at `key` is durable, because it was put durably.
 * Later syncs skip it. */
void firm_stands(struct fs *fs, struct slice key, struct toystore_op version);
/* Returns true if this version of the file's record, and all its chunks and pages, are known to be
 * durable. */
bool firm_is_whole(const struct fs *fs, const struct toystore_op *file,
                   const struct toystore_op *version);
void firm_forget(struct fs *fs); /* clears the cache of versions known to be durable */

/* Makes all keys of the batch durable on their replicas, and frees `firm`. `done` gets 0, or the
 * error of the first request that failed. For an empty batch it is called before this returns. */
void firm_sync(struct firm *firm, void (*done)(void *arg, int error), void *arg);
/* A hold on the two names of a rename. From firm_hold() until firm_let(), a sync of either name, or
 * of a key below it, waits. */
struct firm_hold {
    struct list link;
    struct slice names[2]; /* borrowed until firm_let */
    struct waitq waiters;
};
void firm_hold(struct fs *fs, struct firm_hold *hold);
void firm_let(struct fs *fs, struct firm_hold *hold);
/* If a hold covers exactly `key`, arranges for `done` to be called when that hold ends, and returns
 * true. Otherwise returns false, and does not call `done`. */
bool firm_wait(struct fs *fs, struct slice key, void (*done)(void *arg, int error), void *arg);
/* Like firm_sync(), for a caller that continues even if the sync fails. For 10 s after a failure,
 * it sends nothing and fails with -EAGAIN, so that callers do not all wait for unavailable
 * replicas. */
void firm_try(struct firm *firm, void (*done)(void *arg, int error), void *arg);
/* Returns true during the 10 s after a failed firm_try() or a call of firm_pause(), when a durable
 * put would probably time out as well. */
bool firm_pauses(const struct fs *fs);
void firm_pause(struct fs *fs); /* starts that pause, after a durable put has failed */

/* Makes a whole file durable, before a rename lets it replace another: loads the file record in
 * `seen`, and syncs its chunks, its pages and the record with firm_try(). Calls `done` with the
 * result. */
void firm_file(struct fs *fs, const struct seen *seen, void (*done)(void *arg, int error),
               void *arg);

#endif
