/* firm: what is about to take the place of something becomes durable first, so that a power loss
 * leaves the old or the new and nothing in between. */
#ifndef TOYSTORE_FS_CHUNKS_FIRM_H
#define TOYSTORE_FS_CHUNKS_FIRM_H

#include "fs/core/chunks/extent_map.h"
#include "fs/core/chunks/segments.h"

#include <errno.h>

/* What a version names, for the store: keys, in the order in which they were added. */
struct firm;
struct firm *firm_new(struct fs *fs);
/* `version`: the one that must be durable, or one that came after it; none: what a quorum shows.
 * What is known to be durable is not asked for again. */
void firm_name(struct firm *firm, struct slice key, struct toystore_op version);
void firm_record(struct firm *firm, const struct toystore_op *file, struct toystore_op version);
void firm_segment(struct firm *firm, struct segment *segment); /* a chunk or a page */
/* The chunks and pages of `map` that are not known to be durable. */
void firm_map(struct firm *firm, const struct extent_map *map);
/* The record, and of the chunks and pages that it names those that no sync has covered. */
void firm_whole(struct firm *firm, const struct toystore_op *file, struct toystore_op version,
                const struct extent_map *map);

/* A durable put of a name or record has made this version. */
void firm_stands(struct fs *fs, struct slice key, struct toystore_op version);
/* This version of a file's record was made durable, and all that it names. */
bool firm_is_whole(const struct fs *fs, const struct toystore_op *file,
                   const struct toystore_op *version);
void firm_forget(struct fs *fs); /* which versions are known to be durable */

/* Makes all of it durable at its owners and frees `firm`. 0, or the error of the first request that
 * failed. `done` comes at once when there is nothing. */
void firm_sync(struct firm *firm, void (*done)(void *arg, int error), void *arg);
/* Two names are changing: who syncs one of them from now on, or what stands below, waits until that
 * is over. */
struct firm_hold {
    struct list link;
    struct slice names[2]; /* borrowed until firm_let */
    struct waitq waiters;
};
void firm_hold(struct fs *fs, struct firm_hold *hold);
void firm_let(struct fs *fs, struct firm_hold *hold);
/* False: the key is none of these names. Else `done` when that is over. */
bool firm_wait(struct fs *fs, struct slice key, void (*done)(void *arg, int error), void *arg);
/* Further results of firm_try() and firm_file(). */
enum {
    FIRM_SKIPPED = -EAGAIN,    /* nothing was asked */
    FIRM_VANISHED = -ENODATA,  /* the replicas have answered, and lack one of the versions */
    FIRM_UNREADABLE = -ENOLINK /* after a failed sync, new data could not be read either */
};
/* Returns true for the results after which the data must not replace anything. */
static inline bool firm_found_no_data(int error)
{
    return error == FIRM_VANISHED || error == FIRM_UNREADABLE;
}
/* The same for who goes on in any case: for some seconds after a failure nothing is asked, so that
 * not everything waits for owners that are away. */
void firm_try(struct firm *firm, void (*done)(void *arg, int error), void *arg);
/* Like firm_sync(), but reports a loss only as FIRM_VANISHED, and records none. */
void firm_attempt(struct firm *firm, void (*done)(void *arg, int error), void *arg);
/* Those seconds: a durable put would wait in vain as well. */
bool firm_pauses(const struct fs *fs);
void firm_pause(struct fs *fs); /* one has */

/* All that this value of the file's record names, and the record, become durable: what a rename is
 * about to put over something. */
void firm_file(struct fs *fs, const struct seen *seen, void (*done)(void *arg, int error),
               void *arg);

#endif
